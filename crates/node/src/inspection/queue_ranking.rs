//! The order in which queues are listed, and the cache of the last ranking.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;
use zonemq_queue::ids::QueueKey;

use crate::cluster_query::queue_query::Show;
use crate::statistics::queue_history::QueueReading;

/// Caches for the list of queues: the latest ranking, and the latest sources of dead-letter queues.
#[derive(Debug, Default)]
pub(crate) struct QueueReadings {
    pub(super) ranked: Latest<Vec<Ranked>>,
    pub(super) sources: Latest<Sources>,
}

/// A cached value, with the time at which it was computed.
type Latest<T> = Mutex<Option<(Instant, Arc<T>)>>;

/// The sources of dead-letter queues that their own replicas cannot look up, by dead-letter queue.
#[derive(Debug, Default)]
pub(super) struct Sources {
    /// Source queues in other groups.
    pub(super) queues: BTreeMap<QueueKey, Vec<QueueKey>>,
    pub(super) topics: BTreeMap<QueueKey, Vec<SourceTopic>>,
}

/// A topic with a subscription that uses a dead-letter queue. Tools read it, so its format must stay stable.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct SourceTopic {
    pub(super) name: String,
    pub(super) arn: String,
    /// Why the subscription has not received its latest messages, if the leader knows the reason.
    pub(super) reason: Option<String>,
}

#[derive(Debug)]
pub(super) struct Ranked {
    pub(super) rank: Rank,
    pub(super) is_urgent: bool,
    pub(super) is_busy: bool,
    pub(super) is_dead_letter_queue: bool,
    pub(super) reading: QueueReading,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum Rank {
    Attention,
    Busy,
    HasMessages,
    Idle,
}

impl Ranked {
    pub(super) fn is_shown(&self, show: Show) -> bool {
        match show {
            Show::All => true,
            Show::Attention => self.rank == Rank::Attention,
            Show::Busy => self.is_busy,
            Show::DeadLetters => self.is_dead_letter_queue,
        }
    }

    pub(super) fn matches(&self, search: &str) -> bool {
        search.is_empty() || self.reading.key.name.to_lowercase().contains(search)
    }
}
