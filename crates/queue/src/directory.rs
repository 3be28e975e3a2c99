//! Which Raft group holds a queue or topic. Its name decides, so nothing has to be looked up.

use std::hash::Hasher;

use serde::{Deserialize, Serialize};

use crate::ids::{GroupNumber, QueueKey, TopicKey};
use crate::state::hash::StableHasher;

/// Assigns names to groups. It never changes, so each group keeps a copy in its own state, and all replicas agree on
/// it at every entry.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Directory {
    /// Queues and topics are spread over the groups from 1 to this number. If it is 0, the cluster's own group holds
    /// all of them.
    pub queue_groups: u32,
}

impl Directory {
    /// The group that holds a queue, or would hold it.
    pub fn group_of_queue(self, queue: &QueueKey) -> GroupNumber {
        self.group_of(&queue.account, &queue.region, &queue.name)
    }

    /// The group that holds a topic with its subscriptions, or would hold it.
    pub fn group_of_topic(self, topic: &TopicKey) -> GroupNumber {
        self.group_of(&topic.account, &topic.region, &topic.name)
    }

    /// The groups that hold queues and topics.
    pub fn groups(self) -> impl Iterator<Item = GroupNumber> {
        (self.queue_groups.min(1)..=self.queue_groups).map(GroupNumber)
    }

    fn group_of(self, account: &str, region: &str, name: &str) -> GroupNumber {
        if self.queue_groups == 0 {
            return GroupNumber::CLUSTER;
        }
        let mut hasher = StableHasher::default();
        hasher.write(account.as_bytes());
        hasher.write(region.as_bytes());
        for byte in stem(name) {
            hasher.write_u8(byte.to_ascii_lowercase());
        }
        // The high bits of this hash are the well mixed ones. The result is less than a `u32`.
        let index = (((hasher.finish() >> 32) * u64::from(self.queue_groups)) >> 32) as u32;
        GroupNumber(1 + index)
    }
}

/// A name without the endings that set a dead-letter queue apart from its source. So most dead letters stay in their
/// group.
fn stem(name: &str) -> &[u8] {
    let name = name.strip_suffix(".fifo").unwrap_or(name).as_bytes();
    match name.split_last_chunk::<4>() {
        Some((stem, [b'-' | b'_', ending @ ..])) if ending.eq_ignore_ascii_case(b"dlq") => stem,
        _ => name,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn group_of(name: &str) -> u32 {
        let directory = Directory { queue_groups: 12 };
        directory.group_of("000000000000", "us-east-1", name).0
    }

    #[test]
    fn the_group_of_a_name_never_changes() {
        // Worked out by a second program.
        assert_eq!(["orders", "invoices", "a"].map(group_of), [2, 3, 10]);
    }

    #[test]
    fn a_dead_letter_queue_with_a_usual_name_shares_the_group_of_its_source() {
        for number in 0..100 {
            let source = group_of(&format!("orders{number}"));
            for ending in [".fifo", "-dlq", "_DLQ", "-dlq.fifo"] {
                assert_eq!(group_of(&format!("Orders{number}{ending}")), source);
            }
        }
    }

    #[test]
    fn numbered_names_are_spread_evenly() {
        let mut counts = [0; 13];
        for number in 0..12_000 {
            counts[group_of(&format!("tenant-{number}")) as usize] += 1;
        }
        assert_eq!(counts[0], 0);
        let is_even = |count: &u32| (900..1100).contains(count);
        assert!(counts[1..].iter().all(is_even), "{counts:?}");
    }
}
