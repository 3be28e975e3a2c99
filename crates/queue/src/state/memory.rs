//! An estimate of the memory of the state. It adds up counters, so its cost grows with the number of queues and topics,
//! and not with the number of messages.
//!
//! Replicas can differ a little, because loading a snapshot changes the spare capacity and which messages are packed.
//! So no command may depend on the estimate.
//!
//! The [glossary](crate#glossary) explains *outbox*, *rules* and *stamp*.

use super::State;
use crate::ids::{QueueKey, TopicKey};
use crate::time::Millis;

/// How long expired deduplication ids and receive attempts may stay before the leader proposes a command to drop them.
/// A send, receive, delete or publish on the same queue or topic in that time drops them without an extra log entry.
const EXPIRED_ID_GRACE_MILLIS: u64 = 30_000;

impl State {
    /// The approximate memory of the whole state, in bytes.
    pub fn memory_bytes(&self) -> u64 {
        let queues: usize = self.catalog.iter().map(|(_, it)| it.memory_bytes()).sum();
        let grants = self.guarded_queues.iter().map(|(_, it)| it.size_bytes());
        let others = grants.sum::<usize>()
            + self.topics.memory_bytes()
            + self.channels.memory_bytes()
            + self.sessions.memory_bytes();
        let partitions = self.partitions.iter();
        let messages = partitions.map(|(_, it)| it.memory_bytes());
        messages.sum::<u64>() + (queues + others) as u64
    }

    /// The extra memory that the state needs if all messages in queues with a redrive policy become dead letters.
    pub fn reserved_bytes(&self) -> u64 {
        let partitions = self.partitions.iter();
        let per_queue = partitions.map(|(_, it)| it.reserved_bytes());
        per_queue.sum()
    }

    /// The approximate memory of the messages, deduplication ids and receive attempts of each queue, including the
    /// outboxes of HTTP endpoints, with its [reserve](Self::reserved_bytes). It is 0 for a queue that has none.
    pub fn memory_of_queues(&self) -> impl Iterator<Item = (&QueueKey, u64)> {
        let partitions = self.partitions.iter();
        partitions.map(|(key, it)| (key, it.memory_bytes() + it.reserved_bytes()))
    }

    /// The FIFO queues with deduplication ids or receive attempts that expired at least 30 seconds before `stamp`. A
    /// GetQueueAttributes command drops those ids.
    pub fn queues_with_expired_ids(&self, stamp: Millis) -> impl Iterator<Item = &QueueKey> {
        let time = self.start_of_grace(stamp);
        self.partitions.iter().filter_map(move |(key, it)| {
            (it.deduplication.has_expired(time) || it.messages.has_expired_attempts(time)).then_some(key)
        })
    }

    /// The FIFO topics with deduplication ids that expired at least 30 seconds before `stamp`. A publish without
    /// messages drops those ids.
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
