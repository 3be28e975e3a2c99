//! What this node knows of the memory of all nodes, and the queues that take no messages because of it.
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
use zonemq_raft::{Group, GroupId};

use super::memory_levels::Levels;

/// The least that a receive may take, and the size from which ten of the largest messages fit.
const RECEIVE_BYTES: Range<u32> = 2 << 20..11 << 20;
/// Ten messages of 256 KiB. Unused memory allows no more than that, since XML can make a response six times as large.
const FULL_RECEIVE_BYTES: u64 = 10 * (260 << 10);

/// What a node tells the others. It is part of the format on the link.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct MemoryReport {
    pub(crate) capacity_bytes: u64,
    /// The state of each group that it stores.
    pub(crate) group_bytes: BTreeMap<u32, u64>,
    /// Log entries that wait for a slow disk.
    pub(crate) unwritten_bytes: u64,
    /// With queue groups: the largest queues that it refuses as their leader, for the topics of other groups.
    pub(crate) refused: Vec<QueueKey>,
}

/// The reports of all nodes, which the leader of the cluster's own group collects and passes on.
pub(crate) type MemoryReports = BTreeMap<u64, MemoryReport>;

/// What takes no messages.
#[derive(Debug, Default)]
pub(crate) struct Refused {
    pub(crate) queues: BTreeSet<QueueKey>,
    /// FIFO topics, because of their deduplication ids.
    pub(crate) topics: BTreeSet<TopicKey>,
    /// Queues that take no messages by way of dead letters either, so their sources are refused too.
    pub(crate) with_sources: BTreeSet<QueueKey>,
    /// With all their queues and topics.
    pub(crate) groups: BTreeSet<GroupId>,
}

/// The results of the last [check](crate::full_nodes::memory_check).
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
        let is_any =
            !(refused.queues.is_empty() && refused.topics.is_empty() && refused.groups.is_empty());
        *self.refused.write() = refused;
        self.is_any_refused
            .store(is_any && !is_injected(Bug::MemoryNotLimited), Relaxed);
    }

    /// Whether a request would add a message for which there is no memory. Dead letters and other deliveries between
    /// groups are acknowledged already, and always pass.
    pub(crate) fn refuses(&self, request: &Request, group: &Group) -> bool {
        if !self.is_any_refused.load(Relaxed) {
            return false;
        }
        let refused = self.refused.read();
        let is_full = refused.groups.contains(&group.id());
        group.read(|state| {
            let is_refused = |queue: &QueueKey| {
                refused.queues.contains(queue)
                    || state
                        .redrive_target(queue)
                        .is_some_and(|it| refused.with_sources.contains(it))
            };
            let adds_too_much = match &request.command {
                Command::SendMessages { queue, .. } => is_full || is_refused(queue),
                Command::Publish { topic, messages } => {
                    is_full
                        || refused.topics.contains(&**topic)
                        || state
                            .matching_queues(topic, messages, is_refused)
                            .next()
                            .is_some()
                }
                _ => false,
            };
            adds_too_much && !state.has_reply(request.id)
        })
    }

    /// The size of the messages that a receive may take, unless every response fits. A response has several copies on its
    /// way, each needs contiguous memory, and any node may pass it on. Memory that no backlog takes is free for that.
    pub(crate) fn receive_bytes(&self) -> Option<u32> {
        let smallest = self
            .reports
            .lock()
            .values()
            .map(|it| {
                let used = it.group_bytes.values().sum::<u64>() + it.unwritten_bytes;
                let spare = it.capacity_bytes.saturating_sub(used) / 8;
                (it.capacity_bytes / 32).max(spare.min(FULL_RECEIVE_BYTES))
            })
            .min()?;
        let share = smallest.clamp(RECEIVE_BYTES.start.into(), RECEIVE_BYTES.end.into());
        let bytes = limit(Limit::BytesInAReceive, usize::try_from(share).ok()?);
        u32::try_from(bytes)
            .ok()
            .filter(|it| *it < RECEIVE_BYTES.end)
    }

    /// Whether a node is known to run a release with a memory budget, which has brought the errors for throttling.
    pub(crate) fn has_report_of(&self, node: u64) -> bool {
        self.reports.lock().contains_key(&node)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::memory_budget::MemoryBudget;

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
