//! Tracks the memory use of all nodes, and the queues and topics whose sends are slowed down or refused because of it.
//!
//! The memory of a state is [estimated](State::memory_bytes), not measured. So it falls at once after a purge, whatever
//! the allocator keeps, and a leader knows what an entry costs its followers before they get it.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

use parking_lot::{Mutex, RwLock};
use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use zonemq_admin::memory::MemoryUse;
use zonemq_bug_injection::{Bug, Limit, is_injected, limit};
use zonemq_queue::command::{Command, Request};
use zonemq_queue::ids::{QueueKey, TopicKey};
use zonemq_queue::state::State;
use zonemq_raft::{Group, GroupId};

use super::memory_levels::Levels;

/// The range of the limit for the bytes of one receive. Ten of the largest messages fit into 11 MiB, so if a receive
/// may take that much, no limit is set.
const RECEIVE_BYTES: Range<u32> = 2 << 20..11 << 20;
/// The size of ten messages of 256 KiB. Spare memory raises the limit of a receive no further, since XML can make a
/// response six times as large.
const FULL_RECEIVE_BYTES: u64 = 10 * (260 << 10);
/// A receive may always take a node's capacity divided by this number.
const RECEIVE_CAPACITY_DIVISOR: u64 = 32;
/// A receive may take a node's spare memory divided by this number, which leaves room for the copies of its response.
const RECEIVE_SPARE_DIVISOR: u64 = 8;

/// A node's report of its memory use to the other nodes. It is part of the format on the link.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct MemoryReport {
    pub(crate) capacity_bytes: u64,
    /// The estimated size of the state of each group that the node stores, by group number.
    pub(crate) group_bytes: BTreeMap<u32, u64>,
    /// The size of the log entries that wait for a slow disk.
    pub(crate) unwritten_bytes: u64,
    /// With queue groups: the largest queues for which this node, as their leader, refuses sends. Topics in other
    /// groups need to know them.
    pub(crate) refused: Vec<QueueKey>,
    /// The queues in `refused` whose sends are slowed down instead of refused.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) slowed: Vec<QueueKey>,
}

/// The latest report of each node, by node id. The leader of the cluster's own group collects them and passes them on.
pub(crate) type MemoryReports = BTreeMap<u64, MemoryReport>;

/// The queues, topics and groups that accept no messages for lack of memory.
#[derive(Debug, Default)]
pub(crate) struct Refused {
    pub(crate) queues: BTreeSet<QueueKey>,
    /// FIFO topics whose deduplication ids take too much memory.
    pub(crate) topics: BTreeSet<TopicKey>,
    /// Dead-letter queues that must not grow through dead letters either, so sends to their source queues are refused
    /// too.
    pub(crate) with_sources: BTreeSet<QueueKey>,
    /// Groups in which all sends and publishes are refused.
    pub(crate) groups: BTreeSet<GroupId>,
    /// The members of `queues` whose sends are only slowed down, provided that the queue is being consumed.
    pub(crate) with_room: BTreeSet<QueueKey>,
    /// Queues that the leaders of other groups know to be consumed.
    consumed: BTreeSet<QueueKey>,
}

/// How a send or publish is treated, given the memory that is left.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    Accept,
    /// The request is accepted after [a wait](super::slowdown).
    SlowDown,
    Refuse,
}

impl Refused {
    /// Adds the refused queues that the leaders of queue groups report. Queues that this node stores (`is_stored`) are
    /// skipped, since its own state is more current than any report.
    pub(crate) fn add_reported(&mut self, reports: &MemoryReports, is_stored: impl Fn(&QueueKey) -> bool) {
        // The partitions of a spread queue have several leaders, and the strictest counts.
        let mut has_room: BTreeMap<&QueueKey, bool> = BTreeMap::new();
        for report in reports.values() {
            let slowed: BTreeSet<&QueueKey> = report.slowed.iter().collect();
            for queue in report.refused.iter().filter(|it| !is_stored(it)) {
                *has_room.entry(queue).or_insert(true) &= slowed.contains(queue);
            }
            self.consumed.extend(slowed.into_iter().cloned());
        }
        for (queue, has_room) in has_room {
            self.queues.insert(queue.clone());
            self.with_room.extend(has_room.then(|| queue.clone()));
        }
    }

    /// Judges a command for `group`. Dead letters and other deliveries between groups are already acknowledged, and
    /// always pass.
    fn verdict(
        &self,
        request: &Request,
        group: GroupId,
        state: &State,
        is_consumed: impl Fn(&QueueKey) -> bool,
    ) -> Verdict {
        let verdict_for_queue = |queue: &QueueKey| {
            let target = state.redrive_target(queue);
            let causes = [self.queues.get(queue), target.and_then(|it| self.with_sources.get(it))];
            if causes == [None, None] {
                Verdict::Accept
            } else if causes.into_iter().flatten().all(|it| self.with_room.contains(it))
                && (self.consumed.contains(queue) || is_consumed(queue))
            {
                Verdict::SlowDown
            } else {
                Verdict::Refuse
            }
        };
        match &request.command {
            Command::SendMessages { .. } | Command::Publish { .. } if self.groups.contains(&group) => Verdict::Refuse,
            Command::SendMessages { queue, .. } => verdict_for_queue(queue),
            Command::Publish { topic, .. } if self.topics.contains(&**topic) => Verdict::Refuse,
            Command::Publish { topic, messages } => {
                let has_copy = |verdict: &Verdict| {
                    let decisions = request.decisions.as_deref();
                    let mut queues = state.matching_queues(topic, messages, decisions);
                    queues.any(|(queue, _)| verdict_for_queue(queue) == *verdict)
                };
                let worst = [Verdict::Refuse, Verdict::SlowDown].into_iter().find(has_copy);
                worst.unwrap_or(Verdict::Accept)
            }
            _ => Verdict::Accept,
        }
    }
}

/// This node's view of the memory of all nodes, as of the last [check](crate::full_nodes::memory_check).
#[derive(Debug, Default)]
pub(crate) struct MemoryMonitor {
    pub(crate) reports: Mutex<MemoryReports>,
    pub(crate) levels: watch::Sender<Levels>,
    pub(crate) own: Mutex<MemoryUse>,
    refused: RwLock<Refused>,
    is_any_refused: AtomicBool,
}

impl MemoryMonitor {
    pub(crate) fn set_refused(&self, refused: Refused) {
        let is_any = !(refused.queues.is_empty() && refused.topics.is_empty() && refused.groups.is_empty());
        *self.refused.write() = refused;
        self.is_any_refused.store(is_any && !is_injected(Bug::MemoryNotLimited), Relaxed);
    }

    /// Whether any queue, topic or group is refused. If not, no request needs a [`verdict`](Self::verdict).
    pub(crate) fn is_any_refused(&self) -> bool {
        self.is_any_refused.load(Relaxed)
    }

    /// Whether there is memory for the messages that a request would add. The retry of an executed request is always
    /// accepted.
    pub(crate) fn verdict(
        &self,
        request: &Request,
        group: &Group,
        is_consumed: impl Fn(&State, &QueueKey) -> bool,
    ) -> Verdict {
        let refused = self.refused.read();
        group.read(|state| {
            if state.has_reply(request.id) {
                return Verdict::Accept;
            }
            let is_consumed = |queue: &QueueKey| is_consumed(state, queue);
            refused.verdict(request, group.id(), state, is_consumed)
        })
    }

    /// The maximum number of bytes of messages that one receive may take, or `None` for no limit. A response is copied
    /// several times on its way, and any node may forward it, so the node with the least memory decides. Each node
    /// allows a 32nd of its capacity, or an eighth of its spare memory up to `FULL_RECEIVE_BYTES` if that is more.
    pub(crate) fn receive_bytes(&self) -> Option<u32> {
        let smallest = self
            .reports
            .lock()
            .values()
            .map(|it| {
                let used = it.group_bytes.values().sum::<u64>() + it.unwritten_bytes;
                let spare = it.capacity_bytes.saturating_sub(used) / RECEIVE_SPARE_DIVISOR;
                (it.capacity_bytes / RECEIVE_CAPACITY_DIVISOR).max(spare.min(FULL_RECEIVE_BYTES))
            })
            .min()?;
        let share = smallest.clamp(RECEIVE_BYTES.start.into(), RECEIVE_BYTES.end.into());
        let bytes = limit(Limit::BytesInAReceive, usize::try_from(share).ok()?);
        u32::try_from(bytes).ok().filter(|it| *it < RECEIVE_BYTES.end)
    }
}

#[cfg(test)]
mod tests {
    use Verdict::{Accept, Refuse, SlowDown};
    use zonemq_edge::memory_budget::MemoryBudget;
    use zonemq_queue::cluster::rules::RulesVersion;
    use zonemq_queue::queues::attributes::Tags;
    use zonemq_queue::testing::{self, LoggedState, queue_key};
    use zonemq_queue::topics::command::{Part, Publication, TopicAttributes, TopicCommand};

    use super::*;

    fn keys<C: FromIterator<QueueKey>>(names: &[&str]) -> C {
        names.iter().map(|name| queue_key(name)).collect()
    }

    /// For a send to `a`, and for a publish to `a` and `b`.
    fn verdicts(refused: &Refused, consumed: &[&str]) -> [Verdict; 2] {
        let mut logged = LoggedState::new(RulesVersion::NEWEST);
        let topic = testing::topic_key("news");
        let create =
            TopicCommand::Create { topic: topic.clone(), attributes: TopicAttributes::default(), tags: Tags::new() };
        let subscribe =
            |name| TopicCommand::Subscribe { topic: topic.clone(), queue: queue_key(name), wanted: Box::default() };
        for command in [create, subscribe("a"), subscribe("b")] {
            logged.execute(Command::Topic(Box::new(command))).unwrap();
        }
        let message = testing::message("body");
        let send = Command::SendMessages { queue: queue_key("a"), messages: vec![message.clone()] };
        let part = Part::Message;
        let publish = Command::Publish { topic: Box::new(topic), messages: vec![Publication { message, part }] };
        let is_consumed = |queue: &QueueKey| consumed.contains(&queue.name.as_str());
        let requests = [send, publish].map(|it| testing::request(1, 1, 0, it));
        requests.map(|it| refused.verdict(&it, GroupId::CLUSTER, &logged.state, is_consumed))
    }

    #[test]
    fn request_is_slowed_down_if_all_its_full_queues_are_consumed_and_have_room() {
        let refused =
            |queues, with_room| Refused { queues: keys(queues), with_room: keys(with_room), ..Refused::default() };
        let (none, a, b, both): (&[&str], &[&str], &[&str], &[&str]) = (&[], &["a"], &["b"], &["a", "b"]);
        assert_eq!(verdicts(&refused(none, none), both), [Accept, Accept]);
        assert_eq!(verdicts(&refused(a, a), a), [SlowDown, SlowDown]);
        assert_eq!(verdicts(&refused(b, b), b), [Accept, SlowDown]);
        assert_eq!(verdicts(&refused(a, a), b), [Refuse, Refuse]);
        assert_eq!(verdicts(&refused(a, none), a), [Refuse, Refuse]);
        assert_eq!(verdicts(&refused(both, both), a), [SlowDown, Refuse]);
    }

    #[test]
    fn publish_to_a_queue_on_other_nodes_is_slowed_down_if_all_its_leaders_slow_down() {
        let publish = |slowed: [&[&str]; 2]| {
            let reports = slowed.map(|slowed| MemoryReport {
                refused: keys(&["b"]),
                slowed: keys(slowed),
                ..MemoryReport::default()
            });
            let mut refused = Refused::default();
            refused.add_reported(&(1..).zip(reports).collect(), |_| false);
            verdicts(&refused, &[])[1]
        };
        assert_eq!(publish([&["b"], &["b"]]), SlowDown);
        assert_eq!(publish([&["b"], &[]]), Refuse);
    }

    #[test]
    fn small_node_returns_ten_large_messages_unless_a_backlog_takes_its_memory() {
        let limit = |budget_mebibytes: u64, used_percent: u64| {
            let capacity_bytes = MemoryBudget(budget_mebibytes << 20).capacity_bytes();
            let report = MemoryReport {
                capacity_bytes,
                group_bytes: [(0, capacity_bytes * used_percent / 100)].into(),
                ..MemoryReport::default()
            };
            let monitor = MemoryMonitor::default();
            monitor.reports.lock().insert(1, report);
            monitor.receive_bytes()
        };
        assert!(limit(512 / 3, 10) > Some(10 * (257 << 10)));
        assert_eq!(limit(512 / 3, 80), Some(2 << 20));
        assert_eq!(limit(340, 0), limit(340, 80));
    }
}
