//! Partitions: the messages that this Raft group holds of each queue, with the deduplication memory of FIFO queues.
//!
//! A partition has a copy of the attributes of its queue, so it does not depend on the
//! [catalog](crate::queues::catalog).
//!
//! The [glossary](crate#glossary) explains *partition*.

use std::ops::Bound;
use std::sync::Arc;

use crate::collections::paged_map::PagedMap;
use crate::command::CommandError;
use crate::ids::{QueueId, QueueKey};
use crate::messages::Messages;
use crate::messages::deduplication::Deduplication;
use crate::queues::attributes::QueueAttributes;
use crate::state::garbage::Garbage;

/// All partitions: one for each queue.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Partitions {
    /// Partitions are shared with clones of the state until one of them changes a partition.
    by_queue: PagedMap<QueueKey, Arc<Partition>>,
}

/// The messages of a queue.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Partition {
    pub(crate) queue: QueueId,
    /// The attributes of the queue, shared with its entry in the catalog.
    pub(crate) attributes: Arc<QueueAttributes>,
    pub(crate) messages: Messages,
    /// Empty in a standard queue.
    pub(crate) deduplication: Deduplication,
}

impl Partition {
    /// An empty partition.
    pub(crate) fn new(key: &QueueKey, queue: QueueId, attributes: Arc<QueueAttributes>) -> Partition {
        Partition { queue, attributes, messages: Messages::new(key), deduplication: Deduplication::default() }
    }

    /// The approximate memory of the messages and deduplication ids, in bytes.
    pub(crate) fn memory_bytes(&self) -> u64 {
        (self.messages.memory_bytes() + self.deduplication.memory_bytes()) as u64
    }

    /// The memory that is kept free so that all messages can become dead letters. It is 0 without a redrive policy.
    pub(crate) fn reserved_bytes(&self) -> u64 {
        let policy = self.attributes.redrive_policy.as_ref();
        policy.map_or(0, |_| self.messages.dead_letter_growth_bytes())
    }

    /// Removes all messages, and clears the deduplication memory.
    pub(crate) fn purge(&mut self, key: &QueueKey, garbage: &mut Garbage) {
        let messages = self.messages.purge(key);
        garbage.add(messages, std::mem::take(&mut self.deduplication));
    }
}

impl Partitions {
    pub(crate) fn find(&self, key: &QueueKey) -> Result<&Partition, CommandError> {
        let partition = self.by_queue.get(key).map(Arc::as_ref);
        partition.ok_or(CommandError::QueueDoesNotExist)
    }

    pub(crate) fn find_mut(&mut self, key: &QueueKey) -> Result<&mut Partition, CommandError> {
        let partition = self.by_queue.get_mut(key).map(Arc::make_mut);
        partition.ok_or(CommandError::QueueDoesNotExist)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&QueueKey, &Partition)> {
        let partitions = self.by_queue.iter();
        partitions.map(|(key, partition)| (key, partition.as_ref()))
    }

    /// The partitions after this queue, in the order of keys.
    pub(crate) fn after(&self, key: Option<&QueueKey>) -> impl Iterator<Item = (&QueueKey, &Partition)> {
        let from = key.map_or(Bound::Unbounded, |key| Bound::Excluded(key.clone()));
        let partitions = self.by_queue.range_from(from);
        partitions.map(|(key, partition)| (key, partition.as_ref()))
    }

    pub(crate) fn insert(&mut self, key: QueueKey, partition: Partition) {
        self.by_queue.insert(key, Arc::new(partition));
    }

    pub(crate) fn remove(&mut self, key: &QueueKey, garbage: &mut Garbage) {
        if let Some(partition) = self.by_queue.remove(key).map(Arc::unwrap_or_clone) {
            garbage.add(partition.messages, partition.deduplication);
        }
    }

    /// The partitions for a snapshot, in the order of their keys. They are yielded, and thus freed, one by one.
    pub(crate) fn into_parts(self) -> impl Iterator<Item = Partition> + Send {
        let partitions = self.by_queue.into_iter();
        partitions.map(|(_, partition)| Arc::unwrap_or_clone(partition))
    }

    /// Applies a change to every partition. Used by tests and injected bugs.
    pub(crate) fn change_each(&mut self, change: impl Fn(&mut Partition)) {
        let queues: Vec<QueueKey> = self.iter().map(|(key, _)| key.clone()).collect();
        for key in queues {
            if let Ok(partition) = self.find_mut(&key) {
                change(partition);
            }
        }
    }

    /// Clears the deduplication memory of all queues. Only an injected bug does this.
    pub(crate) fn forget_duplicates(&mut self) {
        self.change_each(|it| it.deduplication = Deduplication::default());
    }
}
