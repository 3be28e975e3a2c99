//! Caches the latest message counts of the partitions of spread queues, so that this node can show each as one queue. A
//! spread queue has a partition in every queue group. `spread/readings.rs` polls the counts.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::RwLock;
use serde::{Deserialize, Serialize};
use zonemq_queue::ids::QueueKey;
use zonemq_queue::state::inspect::QueueStatistics;
use zonemq_queue::time::Millis;

use super::message_counts::Counts;
use super::queue_history::Rates;

/// The state of one partition, as its leader sees it: the messages that it `holds`, and those that have `moved` through it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct PartitionReading {
    pub(crate) holds: QueueStatistics,
    pub(crate) moved: Counts,
    pub(crate) rates: Rates,
    /// The number of nodes on which receivers wait.
    pub(crate) waiting_nodes: usize,
    pub(crate) last_receive: Option<Millis>,
    pub(crate) can_receive: bool,
}

/// The readings of the partitions in one group, by queue. Partitions that have nothing to report are left out.
pub(crate) type GroupReadings = Vec<(QueueKey, PartitionReading)>;

/// A partition as it was last read.
#[derive(Clone, Copy, Debug)]
pub(crate) struct KnownPartition {
    pub(crate) group: u32,
    /// Whether the partition's group has a leader that answered the last poll. Otherwise the reading is old.
    pub(crate) is_available: bool,
    /// Whether there is any reading of the group, from this node or from a peer. Otherwise `reading` is zero, whatever the
    /// partition holds.
    pub(crate) is_counted: bool,
    pub(crate) reading: PartitionReading,
}

#[derive(Debug, Default)]
struct GroupEntry {
    is_available: bool,
    /// The readings by queue; `None` until the group has answered.
    by_queue: Option<BTreeMap<QueueKey, PartitionReading>>,
}

/// The latest readings of all groups. Clones share them.
#[derive(Clone, Debug, Default)]
pub(crate) struct PartitionReadings(Arc<RwLock<BTreeMap<u32, GroupEntry>>>);

impl PartitionReadings {
    /// The last reading of a queue's partition in one group. A group that has not been asked yet counts as available.
    pub(crate) fn of(&self, queue: &QueueKey, group: u32) -> KnownPartition {
        let groups = self.0.read();
        let known = groups.get(&group);
        let by_queue = known.and_then(|it| it.by_queue.as_ref());
        KnownPartition {
            group,
            is_available: known.is_none_or(|it| it.is_available),
            is_counted: by_queue.is_some(),
            reading: by_queue.and_then(|it| it.get(queue).copied()).unwrap_or_default(),
        }
    }

    pub(crate) fn were_asked(&self) -> bool {
        !self.0.read().is_empty()
    }

    /// The number of groups that were asked but have never answered, so that their partitions are missing from all counts.
    pub(crate) fn uncounted_groups(&self) -> usize {
        self.0.read().values().filter(|it| it.by_queue.is_none()).count()
    }

    /// The last readings of a group, however old.
    pub(crate) fn last_of(&self, group: u32) -> Option<GroupReadings> {
        Some(self.0.read().get(&group)?.by_queue.clone()?.into_iter().collect())
    }

    /// Stores the result of a poll. A group that has not answered keeps its last readings, since zero would hide its
    /// messages.
    pub(crate) fn update(&self, group: u32, readings: Option<GroupReadings>, has_leader: bool) {
        let mut groups = self.0.write();
        let known = groups.entry(group).or_default();
        known.is_available = has_leader && readings.is_some();
        if let Some(readings) = readings {
            known.by_queue = Some(readings.into_iter().collect());
        }
    }
}

#[cfg(test)]
mod tests {
    use zonemq_queue::testing::queue_key;

    use super::*;

    #[test]
    fn partition_counts_as_last_seen_only_if_its_group_has_ever_answered() {
        let readings = PartitionReadings::default();
        let queue = queue_key("orders");
        let known = || {
            let known = readings.of(&queue, 2);
            (known.is_available, known.is_counted)
        };
        readings.update(2, None, false);
        assert_eq!(known(), (false, false));
        readings.update(2, Some(Vec::new()), true);
        assert_eq!(known(), (true, true));
        readings.update(2, None, false);
        assert_eq!(known(), (false, true));
    }
}
