//! An estimate of the memory of the state, from counters. It takes time for each queue and topic, not for each message.

use super::State;
use crate::ids::QueueKey;

/// An empty queue, in the catalog and as a partition.
const QUEUE_BYTES: u64 = 1_500;
const MESSAGE_BYTES: u64 = 160;
/// With a message group of its own.
const FIFO_MESSAGE_BYTES: u64 = 280;
const DEDUPLICATION_ID_BYTES: u64 = 100;
const CHANNEL_ITEM_BYTES: u64 = 600;

impl State {
    /// The approximate memory of the whole state.
    pub fn memory_bytes(&self) -> u64 {
        let queues = self.memory_of_queues().map(|(_, it)| QUEUE_BYTES + it);
        queues.sum::<u64>() + self.channels.len() * CHANNEL_ITEM_BYTES
    }

    /// The approximate memory of the messages and deduplication ids of each queue, including the outboxes of HTTP
    /// endpoints. It is 0 for a queue that has none.
    pub fn memory_of_queues(&self) -> impl Iterator<Item = (&QueueKey, u64)> {
        self.partitions.iter().map(|(key, partition)| {
            let each = match partition.attributes.fifo {
                Some(_) => FIFO_MESSAGE_BYTES,
                None => MESSAGE_BYTES,
            };
            let ids = partition.deduplication.len() * DEDUPLICATION_ID_BYTES;
            (key, partition.messages.len() * each + ids)
        })
    }
}
