//! Tracks the spread FIFO queues for which this node is retrying a part of a batch that an overloaded partition has
//! refused. New batches for several partitions of such a queue are refused meanwhile.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;
use zonemq_queue::ids::QueueKey;

/// The pause before a refused part of a batch is sent again.
pub(super) const REPEAT_PAUSE: Duration = Duration::from_millis(200);

/// For each queue, the time until which new batches are refused: two pauses after a part was last refused. By then, its
/// retry has usually been admitted or refused again.
#[derive(Debug, Default)]
pub(super) struct UnfinishedBatches(Mutex<BTreeMap<QueueKey, Instant>>);

impl UnfinishedBatches {
    pub(super) fn note(&self, queue: &QueueKey) {
        let now = Instant::now();
        let mut queues = self.0.lock();
        queues.retain(|_, until| now < *until);
        queues.insert(queue.clone(), now + 2 * REPEAT_PAUSE);
    }

    pub(super) fn exist_for(&self, queue: &QueueKey) -> bool {
        self.0.lock().get(queue).is_some_and(|until| Instant::now() < *until)
    }
}
