//! The buffer that holds the recent events of a node.

use std::collections::{BTreeMap, VecDeque};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use crate::event::{ElectionStep, Event, EventKind, Role};

/// How long events are kept.
pub const KEPT_MILLIS: u64 = 60_000;
/// [`KEPT_MILLIS`] as a duration.
pub const KEPT: Duration = Duration::from_millis(KEPT_MILLIS);
/// The maximum memory for the events of a node. Under load, the events therefore cover less time than [`KEPT`].
const MAX_BYTES: usize = 8 << 20;
/// The maximum number of events in one answer. The latest events are returned.
const MAX_RETURNED_EVENTS: usize = 50_000;

/// Records the events of a node. Clones share the buffer, and so do the recorders of all Raft groups. The default
/// records nothing.
#[derive(Clone, Default)]
pub struct Recorder {
    shared: Option<Arc<Shared>>,
    group: u32,
}

struct Shared {
    clock: Box<dyn Fn() -> Duration + Send + Sync>,
    buffer: Mutex<Buffer>,
}

#[derive(Default)]
struct Buffer {
    /// The events, each with the id of its Raft group.
    events: VecDeque<(u32, Event)>,
    bytes: usize,
    /// The highest id of a group that has recorded an event.
    last_group: u32,
    /// The state of each group before the first event.
    before: BTreeMap<u32, NodeState>,
    /// The faults that were active before the first event.
    faults_before: ActiveFaults,
    /// The time from which no event is missing: that of the last dropped event, or the start of the recording.
    complete_from: u64,
}

/// The `FaultBegan` event of each active fault, by the fault's number.
#[derive(Clone, Default)]
struct ActiveFaults(BTreeMap<u64, EventKind>);

impl ActiveFaults {
    fn update(&mut self, kind: &EventKind) {
        match kind {
            EventKind::FaultBegan { number, .. } => drop(self.0.insert(*number, kind.clone())),
            EventKind::FaultEnded(number) => drop(self.0.remove(number)),
            _ => {}
        }
    }
}

/// The state of a node at one moment.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct NodeState {
    pub(crate) role: Role,
    pub(crate) term: u64,
    pub(crate) last: u64,
    pub(crate) durable: u64,
    pub(crate) committed: u64,
    pub(crate) applied: u64,
    /// The term and the candidate of the node's latest vote.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) vote: Option<(u64, u64)>,
}

impl NodeState {
    pub(crate) fn update(&mut self, kind: &EventKind) {
        match kind {
            EventKind::Role(role, term) => (self.role, self.term) = (*role, *term),
            EventKind::Opened(last) => {
                self.last = *last;
                self.durable = *last;
                // The commit index is not stored, so a node forgets it with its process.
                self.committed = 0;
                self.applied = 0;
            }
            EventKind::Appended { to, .. } => self.last = *to,
            EventKind::Removed(entries) => {
                let first = entries.iter().map(|entry| entry.index).min();
                self.last = first.map_or(self.last, |first| first.saturating_sub(1));
                self.durable = self.durable.min(self.last);
            }
            EventKind::Durable(index) => self.durable = self.durable.max(*index),
            EventKind::Committed(index) => self.committed = self.committed.max(*index),
            EventKind::Applied(index) => self.applied = self.applied.max(*index),
            EventKind::Election(term, ElectionStep::Votes { candidate }) => {
                self.vote = Some((*term, *candidate));
            }
            _ => {}
        }
    }
}

/// The recorded events of one node, as it sends them to other nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Recorded {
    /// The time of the answer. Like all times here, it is in microseconds on the node's monotonic clock.
    pub now: u64,
    /// From this time on, no event is missing.
    pub complete_from: u64,
    pub(crate) before: NodeState,
    /// The `FaultBegan` events of the faults that were active at `complete_from`.
    #[serde(default)]
    pub(crate) faults_before: Vec<EventKind>,
    /// The events, ordered by time.
    pub events: Vec<Event>,
    /// The events about elections, which have a list of their own on the wire.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) elections: Vec<Event>,
}

const EVENT_BYTES: usize = size_of::<(u32, Event)>();

fn event_bytes(event: &Event) -> usize {
    EVENT_BYTES + event.1.heap_bytes()
}

/// A time in microseconds, as events have it.
pub fn micros(at: Duration) -> u64 {
    u64::try_from(at.as_micros()).unwrap_or(u64::MAX)
}

impl Buffer {
    fn push(&mut self, group: u32, event: Event) {
        let oldest = event.0.saturating_sub(micros(KEPT));
        self.bytes += event_bytes(&event);
        self.last_group = self.last_group.max(group);
        // No answer could have more events than these.
        let max_events = MAX_RETURNED_EVENTS.saturating_mul(self.last_group as usize + 1).min(MAX_BYTES / EVENT_BYTES);
        while let Some((group, first)) = self.events.front()
            && (first.0 < oldest || self.bytes > MAX_BYTES || self.events.len() >= max_events)
        {
            self.bytes -= event_bytes(first);
            self.before.entry(*group).or_default().update(&first.1);
            self.faults_before.update(&first.1);
            self.complete_from = first.0 + 1;
            self.events.pop_front();
        }
        // A ring buffer uses all of its capacity in turn, so that must neither double past the limit nor outlast the load.
        let length = self.events.len();
        if length == self.events.capacity() {
            self.events.reserve_exact(length.clamp(1, max_events - length));
        } else if length < self.events.capacity() / 4 {
            self.events.shrink_to(2 * length);
        }
        self.events.push_back((group, event));
    }
}

impl Recorder {
    /// Creates an empty buffer. `clock` is the monotonic clock of the node.
    pub fn new(clock: impl Fn() -> Duration + Send + Sync + 'static) -> Recorder {
        let buffer = Buffer { complete_from: micros(clock()), ..Buffer::default() };
        let shared = Shared { clock: Box::new(clock), buffer: Mutex::new(buffer) };
        Recorder { shared: Some(Arc::new(shared)), group: 0 }
    }

    /// The recorder for a Raft group. A new recorder records for group 0.
    #[must_use]
    pub fn of_group(&self, group: u32) -> Recorder {
        Recorder { shared: self.shared.clone(), group }
    }

    /// Records an event that happens now.
    pub fn record(&self, kind: EventKind) {
        if let Some(shared) = &self.shared {
            let at = micros((shared.clock)());
            shared.buffer.lock().push(self.group, Event(at, kind));
        }
    }

    /// The events of this group and of the whole node within the last `time`, which is capped at [`KEPT`].
    pub fn last(&self, time: Duration) -> Recorded {
        let Some(shared) = &self.shared else {
            return Recorded::default();
        };
        let now = micros((shared.clock)());
        let buffer = shared.buffer.lock();
        let from = now.saturating_sub(micros(time));
        let is_relevant = |(group, event): &&(u32, Event)| *group == self.group || event.1.is_of_whole_node();
        let relevant: Vec<&Event> = buffer.events.iter().filter(is_relevant).map(|(_, event)| event).collect();
        let first = relevant.partition_point(|event| event.0 < from);
        let (omitted, events) = relevant.split_at(first.max(relevant.len().saturating_sub(MAX_RETURNED_EVENTS)));
        let mut before = buffer.before.get(&self.group).copied().unwrap_or_default();
        let mut faults = buffer.faults_before.clone();
        for event in omitted {
            before.update(&event.1);
            faults.update(&event.1);
        }
        let events = events.iter().copied().cloned();
        let (elections, events) = events.partition(|it| matches!(it.1, EventKind::Election(..)));
        Recorded {
            now,
            complete_from: buffer.complete_from.max(from).max(omitted.last().map_or(0, |last| last.0 + 1)),
            before,
            faults_before: faults.0.into_values().collect(),
            events,
            elections,
        }
    }
}

impl fmt::Debug for Recorder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Recorder")
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU64, Ordering};

    use super::*;

    /// A recorder with a clock that the test sets, in microseconds.
    fn recorder() -> (Recorder, Arc<AtomicU64>) {
        let clock = Arc::new(AtomicU64::new(0));
        let read = clock.clone();
        let now = move || Duration::from_micros(read.load(Ordering::Relaxed));
        (Recorder::new(now), clock)
    }

    #[test]
    fn recorded_events_expire_after_a_minute_but_the_resulting_state_is_kept() {
        let (recorder, clock) = recorder();
        recorder.record(EventKind::Role(Role::Leader, 7));
        clock.store(1_000_000, Ordering::Relaxed);
        recorder.record(EventKind::Durable(5));
        clock.store(60_500_000, Ordering::Relaxed);
        recorder.record(EventKind::Applied(5));
        let all = recorder.last(KEPT);
        let events: Vec<u64> = all.events.iter().map(|event| event.0).collect();
        assert_eq!(events, [1_000_000, 60_500_000]);
        assert_eq!((all.before.role, all.before.term), (Role::Leader, 7));
        assert_eq!((all.now, all.complete_from), (60_500_000, 500_000));

        let few = recorder.last(Duration::from_secs(1));
        assert_eq!((few.events.len(), few.before.durable), (1, 5));
    }

    #[test]
    fn recording_has_the_faults_that_began_before_it_and_have_not_ended() {
        let (recorder, clock) = recorder();
        let began = |number| EventKind::FaultBegan { number, words: "isolate n1".into(), cut: vec![(1, 2)] };
        for event in [began(1), began(2), EventKind::FaultEnded(1)] {
            recorder.record(event);
        }
        // At the second of these times, the buffer has dropped the events above.
        for now in [5_000_000, 90_000_000] {
            clock.store(now, Ordering::Relaxed);
            recorder.record(EventKind::Applied(1));
            assert_eq!(recorder.of_group(3).last(Duration::from_secs(1)).faults_before, [began(2)]);
        }
    }

    #[test]
    fn each_group_has_a_recording_of_its_own() {
        let (recorder, clock) = recorder();
        recorder.record(EventKind::Role(Role::Leader, 7));
        recorder.of_group(2).record(EventKind::Role(Role::Candidate, 3));
        clock.store(90_000_000, Ordering::Relaxed);
        recorder.of_group(2).record(EventKind::Durable(5));
        let own = recorder.last(KEPT);
        let second = recorder.of_group(2).last(KEPT);
        assert_eq!((own.before.term, own.events.len()), (7, 0));
        assert_eq!((second.before.term, second.events.len()), (3, 1));
    }

    #[test]
    fn the_buffer_takes_memory_only_for_events_that_an_answer_can_have() {
        let (recorder, clock) = recorder();
        let capacity = || recorder.shared.as_ref().unwrap().buffer.lock().events.capacity();
        for index in 0..2 * MAX_RETURNED_EVENTS as u64 {
            recorder.record(EventKind::Durable(index));
        }
        let all = recorder.last(KEPT);
        assert_eq!((all.events.len(), all.before.durable), (MAX_RETURNED_EVENTS, MAX_RETURNED_EVENTS as u64 - 1));
        assert_eq!(capacity(), MAX_RETURNED_EVENTS);
        clock.store(2 * micros(KEPT), Ordering::Relaxed);
        recorder.record(EventKind::Applied(1));
        assert!(capacity() < 10);
    }

    #[test]
    fn recording_buffer_is_limited_in_bytes() {
        let (recorder, clock) = recorder();
        let words: Box<str> = "w".repeat(1 << 20).into();
        for at in 1..=20 {
            clock.store(at, Ordering::Relaxed);
            recorder.record(EventKind::FaultBegan { number: at, words: words.clone(), cut: Vec::new() });
        }
        let all = recorder.last(KEPT);
        assert_eq!(all.events.len(), 7);
        assert_eq!(all.complete_from, 14);
    }
}
