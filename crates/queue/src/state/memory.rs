//! An estimate of the memory of the state, from counters. It takes time for each queue and topic, not for each message.
//!
//! Replicas can differ a little, because loading a snapshot leaves less spare capacity, and other messages open. So no
//! command may depend on it.

use super::State;
use crate::ids::{QueueKey, TopicKey};
use crate::time::Millis;

/// Expired ids wait this long for a command of a client, which drops them without a log entry of their own.
const EXPIRED_ID_GRACE_MILLIS: u64 = 30_000;

impl State {
    /// The approximate memory of the whole state. While the rules allow nodes that do not pack messages, it is the
    /// memory on such a node, so that none is overfilled during an upgrade or on the way back.
    pub fn memory_bytes(&self) -> u64 {
        let queues: usize = self.catalog.iter().map(|(_, it)| it.memory_bytes()).sum();
        let others = self.topics.memory_bytes()
            + self.channels.memory_bytes()
            + self.sessions.memory_bytes();
        let partitions = self.partitions.iter();
        let messages = partitions.map(|(_, it)| it.memory_bytes(self.cluster.rules));
        messages.sum::<u64>() + (queues + others) as u64
    }

    /// The memory that the state needs besides if all messages in queues with a redrive policy become dead letters.
    pub fn reserved_bytes(&self) -> u64 {
        let partitions = self.partitions.iter();
        let each = partitions.map(|(_, it)| it.reserved_bytes(self.cluster.rules));
        each.sum()
    }

    /// The approximate memory of the messages, deduplication ids and receive attempts of each queue, including the
    /// outboxes of HTTP endpoints, with its [reserve](Self::reserved_bytes). It is 0 for a queue that has none.
    pub fn memory_of_queues(&self) -> impl Iterator<Item = (&QueueKey, u64)> {
        let (partitions, rules) = (self.partitions.iter(), self.cluster.rules);
        partitions.map(move |(key, it)| (key, it.memory_bytes(rules) + it.reserved_bytes(rules)))
    }

    /// Idle FIFO queues that keep expired ids of messages or receive attempts. GetQueueAttributes drops them.
    pub fn queues_with_expired_ids(&self, stamp: Millis) -> impl Iterator<Item = &QueueKey> {
        let time = self.start_of_grace(stamp);
        self.partitions.iter().filter_map(move |(key, it)| {
            (it.deduplication.has_expired(time) || it.messages.has_expired_attempts(time))
                .then_some(key)
        })
    }

    /// Idle FIFO topics that keep expired deduplication ids. A publish without messages drops them.
    pub fn topics_with_expired_ids(&self, stamp: Millis) -> impl Iterator<Item = &TopicKey> {
        self.topics.with_expired_ids(self.start_of_grace(stamp))
    }

    fn start_of_grace(&self, stamp: Millis) -> Millis {
        let now = self.clock.at(stamp);
        Millis(now.0.saturating_sub(EXPIRED_ID_GRACE_MILLIS))
    }
}

#[cfg(test)]
mod tests;
