//! Combines the buffers of all nodes.

use std::collections::BTreeMap;

use crate::buffer::{NodeState, Recorded};
use crate::clocks::ClockOffset;
use crate::event::{ElectionStep, EntryCommand, Event, EventKind};
use crate::messages::{Messages, Transfer};
use crate::recording::{
    ClientCall, Election, Entry, Fault, FaultEffect, HandOver, Node, Progress, Recording, RoleChange, Rpc,
};

/// The buffer of a node, or none if it did not answer.
#[derive(Clone, Debug)]
#[allow(missing_docs, reason = "plain data")]
pub struct NodeBuffer {
    /// The node's id, which other nodes use in their events.
    pub id: u64,
    pub node: Node,
    pub recorded: Option<Recorded>,
    pub offset: ClockOffset,
    /// The commands of the entries in the node's log.
    pub commands: Vec<EntryCommand>,
}

/// The maximum number of entries of each log that are shown although they are older than the recording.
const MAX_OLD_ENTRIES: usize = 10;

/// Events of one node on the common time scale.
struct Track<'a> {
    index: usize,
    buffer: &'a NodeBuffer,
    recorded: &'a Recorded,
    start: u64,
}

impl Track<'_> {
    fn time(&self, remote_time: u64) -> u64 {
        let own = self.buffer.offset.to_own(remote_time);
        own.saturating_sub(self.start)
    }

    fn events(&self) -> impl Iterator<Item = (u64, &EventKind)> {
        let events = self.recorded.events.iter();
        events.map(|Event(at, kind)| (self.time(*at), kind))
    }
}

/// Combines the buffers. The recording starts and ends at these times of the clock to which the offsets refer.
pub fn merge(buffers: &[NodeBuffer], start: u64, end: u64) -> Recording {
    let tracks = buffers.iter().enumerate().filter_map(|(index, buffer)| {
        let recorded = buffer.recorded.as_ref()?;
        Some(Track { index, buffer, recorded, start })
    });
    let tracks: Vec<Track<'_>> = tracks.collect();
    let mut complete_from = vec![None; buffers.len()];
    let mut recording = Recording {
        nodes: buffers.iter().map(|buffer| buffer.node.clone()).collect(),
        end: end.saturating_sub(start),
        clock_error: tracks.iter().map(|track| track.buffer.offset.error()).max().unwrap_or(0),
        faults: faults(&tracks),
        ..Recording::default()
    };
    let commands = commands(&tracks);
    for track in &tracks {
        complete_from[track.index] = Some(track.time(track.recorded.complete_from));
        add_log(track, &commands, &mut recording);
        recording.calls.extend(calls(track));
        recording.elections.extend(elections(track));
    }
    recording.complete_from = complete_from;
    recording.rpcs = messages(&tracks, recording.clock_error);
    recording.roles.sort_by_key(|change| change.at);
    recording.progress.sort_by_key(|progress| progress.at);
    recording.entries.sort_by_key(|entry| entry.at);
    recording.hand_overs.sort_by_key(|hand_over| hand_over.at);
    recording.calls.sort_by_key(|call| call.to);
    recording.elections.sort_by_key(|election| election.at);
    recording
}

/// The commands of all known entries. Entries with the same term and index are the same on all nodes.
fn commands(tracks: &[Track<'_>]) -> BTreeMap<(u64, u64), String> {
    let mut commands = BTreeMap::new();
    for track in tracks {
        let removed = track.events().filter_map(|(_, kind)| match kind {
            EventKind::Removed(entries) => Some(entries),
            _ => None,
        });
        let entries = removed.flatten().chain(&track.buffer.commands);
        for entry in entries.filter(|entry| !entry.command.is_empty()) {
            commands.insert((entry.term, entry.index), entry.command.to_string());
        }
    }
    commands
}

/// Adds the roles, positions and entries of one node.
fn add_log(track: &Track<'_>, commands: &BTreeMap<(u64, u64), String>, recording: &mut Recording) {
    let node = track.index;
    let mut state = track.recorded.before;
    let role = |at, state: NodeState| RoleChange { at, node, role: state.role, term: state.term };
    let progress = |at, state: NodeState| Progress {
        at,
        node,
        last: state.last,
        durable: Some(state.durable),
        committed: state.committed,
        applied: state.applied,
    };
    let first = track.time(track.recorded.complete_from);
    recording.roles.push(role(first, state));
    recording.progress.push(progress(first, state));
    let command_of = |term, index| commands.get(&(term, index)).cloned().unwrap_or_default();
    let known = |at, last| {
        let known = old_entries(track, last).into_values();
        known.map(move |entry| Entry {
            at,
            node,
            index: entry.index,
            term: entry.term,
            command: command_of(entry.term, entry.index),
        })
    };
    recording.entries.extend(known(first, state.last));
    for (at, kind) in track.events() {
        let before = state;
        state.update(kind);
        // After a restart, a node may have the role that it had before.
        if let EventKind::Role(..) = kind {
            recording.roles.push(role(at, state));
        } else if before != state {
            recording.progress.push(progress(at, state));
        }
        if let EventKind::HandsOver(words) = kind {
            let words = words.to_string();
            recording.hand_overs.push(HandOver { at, node, words });
        }
        if let EventKind::Opened(last) = *kind {
            // The node had these entries before it started.
            recording.entries.extend(known(first, last));
        }
        if let EventKind::Appended { from, to, term } = *kind {
            recording.entries.extend((from..=to).map(|index| Entry {
                at,
                node,
                index,
                term,
                command: command_of(term, index),
            }));
        }
    }
}

/// The last entries that a node's log had before its first event. `last` is the index at which the log then ended.
fn old_entries(track: &Track<'_>, last: u64) -> BTreeMap<u64, EntryCommand> {
    let mut log = BTreeMap::new();
    let mut replaced = u64::MAX;
    for (_, kind) in track.events() {
        match kind {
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
    track.events().filter_map(|(at, kind)| match kind {
        EventKind::Call { operation, queue, began, outcome } => Some(ClientCall {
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

fn elections(track: &Track<'_>) -> impl Iterator<Item = Election> {
    let Recorded { before, elections, complete_from, .. } = track.recorded;
    let earlier = before.vote.map(|(term, candidate)| (*complete_from, term, ElectionStep::Votes { candidate }));
    let steps = elections.iter().filter_map(|Event(at, kind)| match kind {
        EventKind::Election(term, step) => Some((*at, *term, *step)),
        _ => None,
    });
    earlier.into_iter().chain(steps).map(|(at, term, step)| Election {
        at: track.time(at),
        node: track.index,
        term,
        step,
    })
}

fn messages(tracks: &[Track<'_>], clock_error: u64) -> Vec<Rpc> {
    let events = tracks.iter().flat_map(|track| {
        let message_events =
            track.events().filter(|(_, kind)| matches!(kind, EventKind::Content { .. } | EventKind::Message { .. }));
        message_events.map(move |(at, kind)| (at, track.index, kind))
    });
    let mut events: Vec<(u64, usize, &EventKind)> = events.collect();
    // An arrival may seem to be earlier than its sending, by up to the error of the clocks.
    events.sort_by_key(|(at, _, kind)| match kind {
        EventKind::Message { step, .. } if !step.is_sent() => (at + clock_error, true),
        _ => (*at, false),
    });
    let mut messages = Messages::default();
    for (at, node, kind) in events {
        match kind {
            EventKind::Content { peer, service, is_reply, says } => {
                if let Some(peer) = index_of(tracks, *peer) {
                    messages.describe((node, peer), service, *is_reply, (says.to_string(), Some(*says)));
                }
            }
            EventKind::Message { step, peer, service, exchange, part } => {
                if let Some(peer) = index_of(tracks, *peer) {
                    let transfer = Transfer { node, peer, step: *step, service, exchange: *exchange, part: *part };
                    messages.add(at, transfer, clock_error);
                }
            }
            _ => {}
        }
    }
    messages.finish()
}

/// Merges the faults that the nodes have recorded. Every node is notified of a fault, so it begins and ends at slightly
/// different times on them.
fn faults(tracks: &[Track<'_>]) -> Vec<Fault> {
    let earlier = tracks.iter().flat_map(|track| &track.recorded.faults_before).map(|began| (0, began));
    let mut events: Vec<(u64, &EventKind)> = earlier.chain(tracks.iter().flat_map(Track::events)).collect();
    events.sort_by_key(|(at, _)| *at);
    let mut faults: Vec<Fault> = Vec::new();
    let mut active: BTreeMap<u64, usize> = BTreeMap::new();
    for (at, kind) in events {
        match kind {
            EventKind::FaultBegan { number, words, cut } => {
                let known = active.get(number).map(|index| &faults[*index]);
                let is_new = known.is_none_or(|known| known.to.is_some() || known.words != **words);
                if is_new {
                    active.insert(*number, faults.len());
                    let effect = effect_of(cut, tracks);
                    let cut =
                        cut.iter().filter_map(|(from, to)| Some((index_of(tracks, *from)?, index_of(tracks, *to)?)));
                    faults.push(Fault { words: words.to_string(), cut: cut.collect(), effect, from: at, to: None });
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

/// The isolation of one node, if a fault cuts exactly these links.
fn effect_of(cut: &[(u64, u64)], tracks: &[Track<'_>]) -> Option<FaultEffect> {
    let is_cut_off = |id: u64| {
        let mut others = tracks.iter().map(|it| it.buffer.id).filter(|it| *it != id);
        others.all(|other| cut.contains(&(id, other)) && cut.contains(&(other, id)))
            && cut.iter().all(|(from, to)| *from == id || *to == id)
    };
    let isolated = tracks.iter().find(|it| tracks.len() > 2 && is_cut_off(it.buffer.id))?;
    Some(FaultEffect::Isolate { node: isolated.buffer.node.name.clone(), holds: false })
}

#[cfg(test)]
mod tests;
