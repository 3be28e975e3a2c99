//! What the home of a spread queue sends to the other groups.

use serde::{Deserialize, Serialize};

use super::Spread;
use crate::messages::redrive::move_task::MoveTask;
use crate::queues::entry::CatalogEntry;

/// All that a partition needs to know of its queue.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Settings {
    /// The id of the queue, and the revision of these settings.
    pub spread: Spread,
    pub(super) entry: CatalogEntry,
    /// Whether its policy is from before rules 8, and from before rules 10.
    pub(super) legacy_policy: [bool; 2],
}

/// What a home tells the other groups of a queue. New variants go at the end.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) enum QueueCopy {
    Settings(Settings),
    Deleted,
    /// Each partition runs a part of it.
    MoveTask(MoveTask),
}

impl QueueCopy {
    /// An upper estimate of the encoded size.
    pub(crate) fn encoded_bytes(&self) -> usize {
        match self {
            QueueCopy::Settings(settings) => 32 + settings.entry.size_bytes(),
            QueueCopy::Deleted | QueueCopy::MoveTask(_) => 512,
        }
    }
}
