//! What the partitions of spread queues last reported, so that this node can show each of them as one queue.

use std::collections::BTreeMap;
use std::sync::{Arc, PoisonError, RwLock};

use serde::{Deserialize, Serialize};
use zonemq_queue::ids::QueueKey;

use zonemq_queue::state::inspect::QueueStatistics;
use zonemq_queue::time::Millis;

use super::message_counts::Counts;
use super::queue_history::Rates;

/// One partition, as its leader sees it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct PartitionReading {
    pub(crate) holds: QueueStatistics,
    pub(crate) moved: Counts,
    pub(crate) rates: Rates,
    /// The nodes on which receivers wait.
    pub(crate) waiting_nodes: usize,
    pub(crate) last_receive: Option<Millis>,
    pub(crate) can_receive: bool,
}

/// The partitions in one group. Those that have nothing to report are left out.
pub(crate) type GroupReadings = Vec<(QueueKey, PartitionReading)>;

/// A partition as it was last read.
#[derive(Clone, Copy, Debug)]
pub(crate) struct KnownPartition {
    pub(crate) group: u32,
    /// Whether its group has a leader that has just answered. Otherwise the reading is old.
    pub(crate) is_available: bool,
    pub(crate) reading: PartitionReading,
}

#[derive(Debug, Default)]
struct OfGroup {
    is_available: bool,
    by_queue: BTreeMap<QueueKey, PartitionReading>,
}

/// The latest readings of all groups. Clones share them.
#[derive(Clone, Debug, Default)]
pub(crate) struct PartitionReadings(Arc<RwLock<BTreeMap<u32, OfGroup>>>);

impl PartitionReadings {
    /// A group that has not been asked yet counts as empty.
    pub(super) fn of(&self, queue: &QueueKey, group: u32) -> KnownPartition {
        let all = self.0.read().unwrap_or_else(PoisonError::into_inner);
        let known = all.get(&group);
        KnownPartition {
            group,
            is_available: known.is_none_or(|it| it.is_available),
            reading: known
                .and_then(|it| it.by_queue.get(queue).copied())
                .unwrap_or_default(),
        }
    }

    /// A group that has not answered keeps its last readings: zero would hide its messages.
    pub(crate) fn update(&self, group: u32, readings: Option<GroupReadings>, has_leader: bool) {
        let mut all = self.0.write().unwrap_or_else(PoisonError::into_inner);
        let known = all.entry(group).or_default();
        known.is_available = has_leader && readings.is_some();
        if let Some(readings) = readings {
            known.by_queue = readings.into_iter().collect();
        }
    }
}
