//! Tests of the combination of buffers.

use super::*;
use crate::event::{MessageStep, Role, RpcSummary};

fn buffer(id: u64, offset: ClockOffset, events: Vec<Event>) -> NodeBuffer {
    NodeBuffer {
        id,
        node: Node { name: format!("n{id}"), zone: "a".to_owned() },
        recorded: Some(Recorded { events, ..Recorded::default() }),
        offset,
        commands: Vec::new(),
    }
}

fn message(step: MessageStep, peer: u64, part: u32) -> EventKind {
    EventKind::Message { step, peer, service: "Append".into(), exchange: 4, part }
}

#[test]
fn sent_and_received_rpcs_are_paired_despite_clock_offsets() {
    // The second clock is a second ahead, and may be wrong by 20 µs.
    let offset = ClockOffset::measured(0, 40, 1_000_020);
    let content = EventKind::Content {
        peer: 2,
        service: "Append".into(),
        is_reply: false,
        says: RpcSummary::Vote { granted: true, why: None },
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
    let at = |index, term, command: &str| EntryCommand { index, term, command: command.into() };
    let appended = |at, index, term| {
        let what = EventKind::Appended { from: index, to: index, term };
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
    let new = NodeBuffer { commands: vec![at(15, 2, "new term")], ..buffer(2, ClockOffset::default(), Vec::new()) };
    let merged = merge(&[old, new], 0, 9);
    let commands: Vec<&str> = merged.entries.iter().map(|it| it.command.as_str()).collect();
    assert_eq!(commands, ["SendMessages", "new term"]);
    let durable = merged.progress.iter().filter(|it| it.node == 0);
    let durable: Vec<_> = durable.map(|it| (it.last, it.durable)).collect();
    let expected = [(0, 0), (15, 0), (15, 15), (14, 14), (15, 14)];
    assert_eq!(durable, expected.map(|(last, durable)| (last, Some(durable))));
    assert_eq!(merged.roles[1].role, Role::Leader);
}

#[test]
fn log_state_at_the_start_of_a_recording_is_derived_from_later_events() {
    let at = |index| EntryCommand { index, term: 1, command: "SendMessages".into() };
    let mut one = buffer(
        1,
        ClockOffset::default(),
        vec![Event(3, EventKind::Removed(vec![at(8)])), Event(4, EventKind::Appended { from: 8, to: 9, term: 2 })],
    );
    if let Some(recorded) = &mut one.recorded {
        recorded.before.last = 8;
    }
    one.commands = vec![at(6), at(7), EntryCommand { term: 2, ..at(8) }];
    let merged = merge(&[one], 0, 9);
    let entries = merged.entries.iter().map(|it| (it.index, it.term));
    assert_eq!(entries.collect::<Vec<_>>(), [(6, 1), (7, 1), (8, 1), (8, 2), (9, 2)]);
}

#[test]
fn merged_recording_shows_a_fault_until_it_has_ended_on_every_node() {
    let began = |at| {
        let what = EventKind::FaultBegan { number: 3, words: "isolate n1".into(), cut: vec![(1, 2)] };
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

#[test]
fn earlier_releases_get_no_event_that_they_cannot_read() {
    let recorder = crate::Recorder::new(|| std::time::Duration::ZERO);
    let step = ElectionStep::Votes { candidate: 2 };
    recorder.record(EventKind::Election(3, step));
    let own = recorder.last(crate::KEPT);
    assert_eq!(own.events, []);
    let buffer = NodeBuffer { recorded: Some(own), ..buffer(1, ClockOffset::default(), Vec::new()) };
    assert_eq!(merge(&[buffer], 0, 1).elections, [Election { at: 0, node: 0, term: 3, step }]);
}
