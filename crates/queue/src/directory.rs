//! Assigns queues and topics to Raft groups, by hash partitioning.
//!
//! The account, the region and the name are hashed, and the range of hashes is divided evenly among the queue groups. For
//! example, with four groups, the second quarter belongs to group 2. The number of groups never changes, so every node
//! finds the same group without a lookup. The hash ignores the case of the name and the endings `.fifo`, `-dlq` and
//! `_dlq`, so `orders` and `orders-dlq` share a group. Names that were in use before the cluster got queue groups are
//! *pinned* to the cluster's own group.
//!
//! The [glossary](crate#glossary) explains *home*, *partition*, *queue group* and *spread queue*.

use std::collections::BTreeSet;
use std::hash::Hasher;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::ids::{GroupId, QueueKey, TopicKey};
use crate::state::hash::StableHasher;

/// The limit for queue groups: two for each node of the largest cluster.
pub const MAX_QUEUE_GROUPS: u32 = 64;

/// Assigns names to groups. It never changes once it is in force, so each group keeps a copy in its own state, and all
/// replicas agree on it at every entry. By default, the cluster's own group holds everything.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Directory {
    /// Queues and topics are divided among the groups from 1 to this number.
    pub(crate) queue_groups: u32,
    /// Hashes of the names that were in use when the cluster got queue groups. They stay in the cluster's own group.
    pub(crate) pinned_names: Arc<BTreeSet<u64>>,
}

impl Directory {
    /// The directory of a cluster that had no queues or topics before.
    pub fn new(queue_groups: u32) -> Directory {
        let pinned_names = Arc::default();
        Directory { queue_groups, pinned_names }
    }

    /// The directory of a cluster whose own group keeps these queues and topics.
    pub(crate) fn with_pinned_names<'k>(
        queue_groups: u32,
        queues: impl Iterator<Item = &'k QueueKey>,
        topics: impl Iterator<Item = &'k TopicKey>,
    ) -> Directory {
        let queues = queues.map(|it| hash(&it.account, &it.region, &it.name));
        let topics = topics.map(|it| hash(&it.account, &it.region, &it.name));
        Directory { queue_groups, pinned_names: Arc::new(queues.chain(topics).collect()) }
    }

    /// Whether there are queue groups.
    pub fn is_in_force(&self) -> bool {
        self.queue_groups > 0
    }

    /// The group that holds a queue, or would hold it.
    pub fn group_of_queue(&self, queue: &QueueKey) -> GroupId {
        self.group_of(&queue.account, &queue.region, &queue.name)
    }

    /// The group that holds a topic with its subscriptions, or would hold it.
    pub fn group_of_topic(&self, topic: &TopicKey) -> GroupId {
        self.group_of(&topic.account, &topic.region, &topic.name)
    }

    /// The groups that hold queues and topics.
    pub fn groups(&self) -> impl Iterator<Item = GroupId> + use<> {
        let first = u32::from(self.is_in_force() && self.pinned_names.is_empty());
        (first..=self.queue_groups).map(GroupId)
    }

    /// All groups of the cluster, including the cluster's own group.
    pub fn all_groups(&self) -> impl DoubleEndedIterator<Item = GroupId> + use<> {
        (0..=self.queue_groups).map(GroupId)
    }

    /// The groups that hold the partitions of a queue once it is [spread](crate::spread), in the order of their message
    /// keys: its home first.
    pub fn partitions_of(&self, queue: &QueueKey) -> impl Iterator<Item = GroupId> + use<> {
        let home = self.group_of_queue(queue);
        let others = self.all_groups().skip(1).filter(move |it| *it != home);
        std::iter::once(home).chain(others)
    }

    /// The queue group that owns a message group of a spread FIFO queue.
    pub fn owner_of(&self, message_group: &str) -> GroupId {
        let mut hasher = StableHasher::default();
        hasher.write(message_group.as_bytes());
        self.queue_group_of(hasher.finish())
    }

    fn group_of(&self, account: &str, region: &str, name: &str) -> GroupId {
        if !self.is_in_force() {
            return GroupId::CLUSTER;
        }
        let hash = hash(account, region, name);
        if self.pinned_names.contains(&hash) {
            return GroupId::CLUSTER;
        }
        self.queue_group_of(hash)
    }

    fn queue_group_of(&self, hash: u64) -> GroupId {
        // Scales the high 32 bits of the hash, which are the well mixed ones, to the number of groups. The result fits a
        // `u32`.
        let index = (((hash >> 32) * u64::from(self.queue_groups)) >> 32) as u32;
        GroupId(1 + index)
    }
}

/// The hash of a queue's or topic's name. Names with the same hash share a group, so a collision does no harm.
fn hash(account: &str, region: &str, name: &str) -> u64 {
    let mut hasher = StableHasher::default();
    hasher.write(account.as_bytes());
    hasher.write(region.as_bytes());
    for byte in stem(name) {
        hasher.write_u8(byte.to_ascii_lowercase());
    }
    hasher.finish()
}

/// A name without `.fifo`, and without the ending that sets a dead-letter queue apart from its source. So most dead
/// letters stay in their group.
fn stem(name: &str) -> &[u8] {
    let name = name.trim_suffix(".fifo").as_bytes();
    match name.split_last_chunk::<4>() {
        Some((stem, [b'-' | b'_', ending @ ..])) if ending.eq_ignore_ascii_case(b"dlq") => stem,
        _ => name,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn group_of(name: &str) -> u32 {
        let directory = Directory::new(12);
        directory.group_of("000000000000", "us-east-1", name).0
    }

    #[test]
    fn mapping_from_queue_names_to_raft_groups_is_stable() {
        // The expected values were computed by an independent implementation.
        assert_eq!(["orders", "invoices", "a"].map(group_of), [2, 3, 10]);
    }

    #[test]
    fn dead_letter_queue_with_a_conventional_suffix_is_in_the_raft_group_of_its_source() {
        for number in 0..100 {
            let source = group_of(&format!("orders{number}"));
            for ending in [".fifo", "-dlq", "_DLQ", "-dlq.fifo"] {
                assert_eq!(group_of(&format!("Orders{number}{ending}")), source);
            }
        }
    }

    #[test]
    fn numbered_queue_names_are_spread_evenly_over_raft_groups() {
        let mut counts = [0; 13];
        for number in 0..12_000 {
            counts[group_of(&format!("tenant-{number}")) as usize] += 1;
        }
        assert_eq!(counts[0], 0);
        let is_even = |count: &u32| (900..1100).contains(count);
        assert!(counts[1..].iter().all(is_even), "{counts:?}");
    }
}
