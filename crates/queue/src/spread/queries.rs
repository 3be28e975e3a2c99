//! Read-only queries about spread queues.
//!
//! The [glossary](crate#glossary) explains *home*, *outbox*, *partition*, *queue group* and *spread queue*.

use serde::{Deserialize, Serialize};

use super::settings::QueueCopy;
use super::{Spread, Spreading};
use crate::ids::QueueKey;
use crate::queues::attributes::FifoThroughputLimit;
use crate::state::State;

/// The kind of change that the home of a spread queue sends to its partitions, as shown to operators. The names are part
/// of the API.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ChangeKind {
    /// The queue was spread, which creates its partitions.
    Spreading,
    /// The attributes, permissions or tags have changed.
    Settings,
    /// A move task has started.
    MoveTask,
    /// The queue was deleted.
    Deletion,
}

impl QueueCopy {
    pub(crate) fn kind(&self) -> ChangeKind {
        match self {
            QueueCopy::Settings(it) if it.spread.is_first_copy() => ChangeKind::Spreading,
            QueueCopy::Settings(_) | QueueCopy::WithdrawnGrants(_) => ChangeKind::Settings,
            QueueCopy::MoveTask(_) => ChangeKind::MoveTask,
            QueueCopy::Deleted => ChangeKind::Deletion,
        }
    }
}

impl State {
    /// The facts about a spread queue. `None` unless this group knows that the queue is spread.
    pub fn spread_of(&self, queue: &QueueKey) -> Option<Spread> {
        self.spread.by_queue.get(queue).copied()
    }

    /// All spread queues that this group knows, in the order of their keys.
    pub fn spread_queues(&self) -> impl Iterator<Item = (&QueueKey, Spread)> {
        let all = self.spread.by_queue.iter();
        all.map(|(queue, spread)| (queue, *spread))
    }

    /// The number of spread queues that this group knows.
    pub fn spread_count(&self) -> usize {
        self.spread.by_queue.len()
    }

    /// In the cluster's own group: which queues are spread automatically. `None` if that has not been chosen.
    pub fn spreading(&self) -> Option<Spreading> {
        self.spread.spreading
    }

    /// Whether this group holds a partition of a queue whose home is another group.
    pub fn is_guest(&self, queue: &QueueKey) -> bool {
        self.spread_of(queue).is_some() && !self.is_home_of(queue) && self.partitions.find(queue).is_ok()
    }

    /// Whether a queue can be spread: it is a standard queue or a high-throughput FIFO queue, and not an outbox. Other
    /// FIFO queues deduplicate across all their messages.
    pub fn can_be_spread(&self, queue: &QueueKey) -> bool {
        let partition = self.partitions.find(queue);
        !queue.is_outbox()
            && partition.is_ok_and(|it| {
                let limit = it.attributes.fifo.map(|fifo| fifo.throughput_limit);
                limit != Some(FifoThroughputLimit::PerQueue)
            })
    }
}
