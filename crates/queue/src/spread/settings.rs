//! The changes that the home of a spread queue sends to the other groups.
//!
//! The [glossary](crate#glossary) explains *home*, *partition*, *queue group*, *rules* and *spread queue*.

use serde::{Deserialize, Serialize};

use super::Spread;
use crate::messages::redrive::move_task::MoveTask;
use crate::queues::entry::CatalogEntry;
use crate::queues::withdrawn_grants::WithdrawnGrants;

/// The settings of a spread queue, from which a group creates or updates its partition.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Settings {
    /// The id of the queue, and the revision of these settings.
    pub spread: Spread,
    pub(super) entry: CatalogEntry,
    /// Whether the access policy was set before rules 8, and whether it was set before rules 10.
    pub(super) legacy_policy: [bool; 2],
}

/// A change of a spread queue, as its home sends it to the other groups. New variants go at the end.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) enum QueueCopy {
    Settings(Settings),
    Deleted,
    /// A move task has started. Each partition runs a part of it.
    MoveTask(MoveTask),
    /// Precedes the settings of a guarded queue. Since rules 17.
    WithdrawnGrants(WithdrawnGrants),
}

impl QueueCopy {
    /// An upper estimate of the encoded size.
    pub(crate) fn encoded_bytes(&self) -> usize {
        match self {
            QueueCopy::Settings(settings) => 32 + settings.entry.size_bytes(),
            QueueCopy::WithdrawnGrants(grants) => grants.size_bytes(),
            QueueCopy::Deleted | QueueCopy::MoveTask(_) => 512,
        }
    }
}
