//! Combines the buffers of all nodes.

use std::collections::BTreeMap;

use crate::buffer::{NodeState, Recorded};
use crate::clocks::ClockOffset;
use crate::event::{EntryCommand, Event, EventKind};
use crate::messages::{Messages, Transfer};
use crate::recording::{
    ClientCall, Entry, Fault, HandOver, Node, Progress, Recording, RoleChange, Rpc,
};

/// The buffer of a node, or none if it did not answer.
#[derive(Clone, Debug)]
#[allow(missing_docs, reason = "plain data")]
pub struct NodeBuffer {
    /// Its id, which other nodes use in their events.
    pub id: u64,
    pub node: Node,
    pub recorded: Option<Recorded>,
    pub offset: ClockOffset,
    /// Commands of entries that are in its log.
    pub commands: Vec<EntryCommand>,
}

/// How many entries of each log are shown that are older than the recording.
const MAX_OLD_ENTRIES: usize = 10;

/// Events of one node on the common time scale.
struct Track<'a> {
    index: usize,
    buffer: &'a NodeBuffer,
    recorded: &'a Recorded,
    start: u64,
}

impl Track<'_> {
    fn time(&self, theirs: u64) -> u64 {
        let own = self.buffer.offset.to_own(theirs);
        own.saturating_sub(self.start)
    }

    fn events(&self) -> impl Iterator<Item = (u64, &EventKind)> {
        let events = self.recorded.events.iter();
        events.map(|Event(at, what)| (self.time(*at), what))
    }
}

/// Combines the buffers. The recording starts and ends at these times of the clock to which the offsets refer.
pub fn merge(buffers: &[NodeBuffer], start: u64, end: u64) -> Recording {
    let tracks = buffers.iter().enumerate().filter_map(|(index, buffer)| {
        let recorded = buffer.recorded.as_ref()?;
        Some(Track {
            index,
            buffer,
            recorded,
            start,
        })
    });
    let tracks: Vec<Track<'_>> = tracks.collect();
    let mut complete_from = vec![None; buffers.len()];
    let mut recording = Recording {
        nodes: buffers.iter().map(|buffer| buffer.node.clone()).collect(),
        end: end.saturating_sub(start),
        clock_error: tracks
            .iter()
            .map(|track| track.buffer.offset.error())
            .max()
            .unwrap_or(0),
        faults: faults(&tracks),
        ..Recording::default()
    };
    let commands = commands(&tracks);
    for track in &tracks {
        complete_from[track.index] = Some(track.time(track.recorded.complete_from));
        add_log(track, &commands, &mut recording);
        recording.calls.extend(calls(track));
    }
    recording.complete_from = complete_from;
    recording.rpcs = messages(&tracks, recording.clock_error);
    recording.roles.sort_by_key(|change| change.at);
    recording.progress.sort_by_key(|progress| progress.at);
    recording.entries.sort_by_key(|entry| entry.at);
    recording.hand_overs.sort_by_key(|hand_over| hand_over.at);
    recording.calls.sort_by_key(|call| call.to);
    recording
}

/// The commands of all known entries. Entries with the same term and index are the same on all nodes.
fn commands(tracks: &[Track<'_>]) -> BTreeMap<(u64, u64), String> {
    let mut commands = BTreeMap::new();
    for track in tracks {
        let removed = track.events().filter_map(|(_, what)| match what {
            EventKind::Removed(entries) => Some(entries),
            _ => None,
        });
        for entry in removed.flatten().chain(&track.buffer.commands) {
            commands.insert((entry.term, entry.index), entry.command.to_string());
        }
    }
    commands
}

/// Adds the roles, positions and entries of one node.
fn add_log(track: &Track<'_>, commands: &BTreeMap<(u64, u64), String>, recording: &mut Recording) {
    let node = track.index;
    let mut now = track.recorded.before;
    let role = |at, now: NodeState| RoleChange {
        at,
        node,
        role: now.role,
        term: now.term,
    };
    let progress = |at, now: NodeState| Progress {
        at,
        node,
        last: now.last,
        durable: Some(now.durable),
        committed: now.committed,
        applied: now.applied,
    };
    let first = track.time(track.recorded.complete_from);
    recording.roles.push(role(first, now));
    recording.progress.push(progress(first, now));
    let known = |at, last| {
        let known = old_entries(track, last).into_values();
        known.map(move |entry| Entry {
            at,
            node,
            index: entry.index,
            term: entry.term,
            command: entry.command.to_string(),
        })
    };
    recording.entries.extend(known(first, now.last));
    for (at, what) in track.events() {
        let before = now;
        now.update(what);
        // After a restart, a node may have the role that it had before.
        if let EventKind::Role(..) = what {
            recording.roles.push(role(at, now));
        } else if before != now {
            recording.progress.push(progress(at, now));
        }
        if let EventKind::HandsOver(words) = what {
            let words = words.to_string();
            recording.hand_overs.push(HandOver { at, node, words });
        }
        if let EventKind::Opened(last) = *what {
            // It had them before.
            recording.entries.extend(known(first, last));
        }
        if let EventKind::Appended { from, to, term } = *what {
            recording.entries.extend((from..=to).map(|index| Entry {
                at,
                node,
                index,
                term,
                command: commands.get(&(term, index)).cloned().unwrap_or_default(),
            }));
        }
    }
}

/// The last entries that were in the log of a node before its events, while it ended at `last`.
fn old_entries(track: &Track<'_>, last: u64) -> BTreeMap<u64, EntryCommand> {
    let mut log = BTreeMap::new();
    let mut replaced = u64::MAX;
    for (_, what) in track.events() {
        match what {
            EventKind::Removed(entries) => {
                for entry in entries.iter().filter(|entry| entry.index < replaced) {
                    log.insert(entry.index, entry.clone());
                }
            }
            EventKind::Appended { from, .. } => replaced = replaced.min(*from),
            _ => {}
        }
    }
    for entry in &track.buffer.commands {
        if entry.index < replaced {
            log.entry(entry.index).or_insert_with(|| entry.clone());
        }
    }
    log.retain(|index, _| *index <= last);
    while log.len() > MAX_OLD_ENTRIES {
        log.pop_first();
    }
    log
}

fn index_of(tracks: &[Track<'_>], id: u64) -> Option<usize> {
    let known = tracks.iter().find(|track| track.buffer.id == id);
    known.map(|track| track.index)
}

fn calls(track: &Track<'_>) -> impl Iterator<Item = ClientCall> {
    track.events().filter_map(|(at, what)| match what {
        EventKind::Call {
            operation,
            queue,
            began,
            outcome,
        } => Some(ClientCall {
            node: track.index,
            operation: operation.to_string(),
            queue: queue.as_ref().map(ToString::to_string),
            from: track.time(*began),
            to: at,
            outcome: outcome.to_string(),
        }),
        _ => None,
    })
}

fn messages(tracks: &[Track<'_>], clock_error: u64) -> Vec<Rpc> {
    let events = tracks.iter().flat_map(|track| {
        let of_messages = track.events().filter(|(_, what)| {
            matches!(what, EventKind::Content { .. } | EventKind::Message { .. })
        });
        of_messages.map(move |(at, what)| (at, track.index, what))
    });
    let mut events: Vec<(u64, usize, &EventKind)> = events.collect();
    // An arrival may seem to be earlier than its sending, by the error of the clocks.
    events.sort_by_key(|(at, _, what)| match what {
        EventKind::Message { step, .. } if !step.is_sent() => (at + clock_error, true),
        _ => (*at, false),
    });
    let mut messages = Messages::default();
    for (at, node, what) in events {
        match what {
            EventKind::Content {
                peer,
                service,
                is_reply,
                says,
            } => {
                if let Some(peer) = index_of(tracks, *peer) {
                    messages.describe(node, peer, service, *is_reply, says.to_string());
                }
            }
            EventKind::Message {
                step,
                peer,
                service,
                exchange,
                part,
            } => {
                if let Some(peer) = index_of(tracks, *peer) {
                    let transfer = Transfer {
                        node,
                        peer,
                        step: *step,
                        service,
                        exchange: *exchange,
                        part: *part,
                    };
                    messages.add(at, transfer, clock_error);
                }
            }
            _ => {}
        }
    }
    messages.finish()
}

/// Every node is notified of a fault. It begins and ends at slightly different times on them.
fn faults(tracks: &[Track<'_>]) -> Vec<Fault> {
    let earlier = tracks
        .iter()
        .flat_map(|track| &track.recorded.faults_before)
        .map(|began| (0, began));
    let mut events: Vec<(u64, &EventKind)> = earlier
        .chain(tracks.iter().flat_map(Track::events))
        .collect();
    events.sort_by_key(|(at, _)| *at);
    let mut faults: Vec<Fault> = Vec::new();
    let mut active: BTreeMap<u64, usize> = BTreeMap::new();
    for (at, what) in events {
        match what {
            EventKind::FaultBegan { number, words, cut } => {
                let known = active.get(number).map(|index| &faults[*index]);
                let is_new = known.is_none_or(|known| known.to.is_some() || known.words != **words);
                if is_new {
                    active.insert(*number, faults.len());
                    let cut = cut.iter().filter_map(|(from, to)| {
                        Some((index_of(tracks, *from)?, index_of(tracks, *to)?))
                    });
                    faults.push(Fault {
                        words: words.to_string(),
                        cut: cut.collect(),
                        from: at,
                        to: None,
                    });
                }
            }
            EventKind::FaultEnded(number) => {
                if let Some(index) = active.get(number) {
                    faults[*index].to = Some(at);
                }
            }
            _ => {}
        }
    }
    faults
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::event::{MessageStep, Role, RpcSummary};

    fn buffer(id: u64, offset: ClockOffset, events: Vec<Event>) -> NodeBuffer {
        NodeBuffer {
            id,
            node: Node {
                name: format!("n{id}"),
                zone: "a".to_owned(),
            },
            recorded: Some(Recorded {
                events,
                ..Recorded::default()
            }),
            offset,
            commands: Vec::new(),
        }
    }

    fn message(step: MessageStep, peer: u64, part: u32) -> EventKind {
        EventKind::Message {
            step,
            peer,
            service: "Append".into(),
            exchange: 4,
            part,
        }
    }

    #[test]
    fn sent_and_received_rpcs_are_paired_despite_clock_offsets() {
        // The second clock is a second ahead, and may be wrong by 20 µs.
        let offset = ClockOffset::measured(0, 40, 1_000_020);
        let content = EventKind::Content {
            peer: 2,
            service: "Append".into(),
            is_reply: false,
            says: RpcSummary::Vote { granted: true },
        };
        let merged = merge(
            &[
                buffer(
                    1,
                    ClockOffset::default(),
                    vec![
                        Event(110, content),
                        Event(110, message(MessageStep::Ask, 2, 1)),
                        Event(130, message(MessageStep::Ask, 2, 2)),
                    ],
                ),
                buffer(
                    2,
                    offset,
                    vec![
                        // Sent before the first buffer begins.
                        Event(1_000_090, message(MessageStep::Asked, 1, 0)),
                        Event(1_000_100, message(MessageStep::Asked, 1, 1)),
                    ],
                ),
            ],
            100,
            200,
        );
        let found: Vec<_> = merged.rpcs.iter().collect();
        assert_eq!(found.len(), 2);
        assert_eq!((found[0].sent, found[0].received), (10, Some(10)));
        assert_eq!(found[0].words, "granted");
        assert_eq!((found[1].sent, found[1].received), (30, None));
        assert_eq!(merged.clock_error, 20);
    }

    #[test]
    fn recording_keeps_the_commands_of_entries_from_a_former_leader() {
        let at = |index, term, command: &str| EntryCommand {
            index,
            term,
            command: command.into(),
        };
        let appended = |at, index, term| {
            let what = EventKind::Appended {
                from: index,
                to: index,
                term,
            };
            Event(at, what)
        };
        let old = buffer(
            1,
            ClockOffset::default(),
            vec![
                Event(0, EventKind::Role(Role::Leader, 1)),
                appended(1, 15, 1),
                Event(2, EventKind::Durable(15)),
                Event(3, EventKind::Removed(vec![at(15, 1, "SendMessages")])),
                appended(4, 15, 2),
            ],
        );
        let new = NodeBuffer {
            commands: vec![at(15, 2, "new term")],
            ..buffer(2, ClockOffset::default(), Vec::new())
        };
        let merged = merge(&[old, new], 0, 9);
        let commands: Vec<&str> = merged
            .entries
            .iter()
            .map(|it| it.command.as_str())
            .collect();
        assert_eq!(commands, ["SendMessages", "new term"]);
        let durable = merged.progress.iter().filter(|it| it.node == 0);
        let durable: Vec<_> = durable.map(|it| (it.last, it.durable)).collect();
        let expected = [(0, 0), (15, 0), (15, 15), (14, 14), (15, 14)];
        assert_eq!(
            durable,
            expected.map(|(last, durable)| (last, Some(durable)))
        );
        assert_eq!(merged.roles[1].role, Role::Leader);
    }

    #[test]
    fn log_state_at_the_start_of_a_recording_is_derived_from_later_events() {
        let at = |index| EntryCommand {
            index,
            term: 1,
            command: "SendMessages".into(),
        };
        let mut one = buffer(
            1,
            ClockOffset::default(),
            vec![
                Event(3, EventKind::Removed(vec![at(8)])),
                Event(
                    4,
                    EventKind::Appended {
                        from: 8,
                        to: 9,
                        term: 2,
                    },
                ),
            ],
        );
        if let Some(recorded) = &mut one.recorded {
            recorded.before.last = 8;
        }
        one.commands = vec![at(6), at(7), EntryCommand { term: 2, ..at(8) }];
        let merged = merge(&[one], 0, 9);
        let entries = merged.entries.iter().map(|it| (it.index, it.term));
        assert_eq!(
            entries.collect::<Vec<_>>(),
            [(6, 1), (7, 1), (8, 1), (8, 2), (9, 2)]
        );
    }

    #[test]
    fn merged_recording_shows_a_fault_until_it_has_ended_on_every_node() {
        let began = |at| {
            let what = EventKind::FaultBegan {
                number: 3,
                words: "isolate n1".into(),
                cut: vec![(1, 2)],
            };
            Event(at, what)
        };
        let ended = |at| Event(at, EventKind::FaultEnded(3));
        let clock = ClockOffset::default();
        let one = buffer(1, clock, vec![began(5), ended(20), began(40)]);
        let two = buffer(2, clock, vec![began(7), ended(22), began(41)]);
        let faults = merge(&[one, two], 0, 50).faults;
        let times: Vec<_> = faults.iter().map(|fault| (fault.from, fault.to)).collect();
        assert_eq!(times, [(5, Some(22)), (40, None)]);
        assert_eq!(faults[0].cut, [(0, 1)]);
    }
}
