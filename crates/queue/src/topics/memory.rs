//! The memory of topics and subscriptions.

use super::Topics;
use crate::ids::TopicKey;
use crate::time::Millis;

/// The approximate memory of a topic with a name of usual length. This and the next figure are fixed, because counting
/// attributes and filter policies would take time for each subscription.
const TOPIC_BYTES: usize = 600;
const SUBSCRIPTION_BYTES: usize = 500;

impl Topics {
    /// The FIFO topics with deduplication ids that had expired at `time`.
    pub(crate) fn with_expired_ids(&self, time: Millis) -> impl Iterator<Item = &TopicKey> {
        let orders = self.orders.iter();
        orders.filter_map(move |(key, it)| it.deduplication().has_expired(time).then_some(key))
    }

    /// The approximate memory of the deduplication ids of each FIFO topic.
    pub fn memory_of_ids(&self) -> impl Iterator<Item = (&TopicKey, u64)> {
        self.orders.iter().map(|(key, it)| (key, it.deduplication().memory_bytes() as u64))
    }

    /// The approximate memory, with the deduplication ids of FIFO topics.
    pub(crate) fn memory_bytes(&self) -> usize {
        let ids = self.orders.iter().map(|(_, it)| it.deduplication().memory_bytes());
        let subscriptions = self.subscriptions.len() + self.ended.len();
        self.by_key.len() * TOPIC_BYTES + subscriptions * SUBSCRIPTION_BYTES + ids.sum::<usize>()
    }
}
