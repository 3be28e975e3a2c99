//! A queue in the catalog.
//!
//! The [glossary](crate#glossary) explains *partition* and *spread queue*.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::collections::memory::tree_bytes;
use crate::ids::QueueId;
use crate::queues::attributes::{QueueAttributes, Tags};
use crate::time::Millis;

/// An upper estimate of the encoded size of an entry without its policy and tags.
const FIXED_ENCODED_BYTES: usize = 2048;
/// The approximate memory of an empty queue without its policy and tags.
const FIXED_MEMORY_BYTES: usize = 1536;

/// A queue without its messages.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct CatalogEntry {
    pub(crate) id: QueueId,
    /// Shared with the [partition](crate::messages::partition) of the queue.
    pub(crate) attributes: Arc<QueueAttributes>,
    pub(crate) tags: Tags,
    pub(crate) created_at: Millis,
    pub(crate) last_modified_at: Millis,
    pub(super) purged_at: Option<Millis>,
}

impl CatalogEntry {
    /// An upper estimate of the encoded size.
    pub(crate) fn size_bytes(&self) -> usize {
        FIXED_ENCODED_BYTES + self.text_bytes()
    }

    /// The approximate memory of the queue in bytes, with its name and its empty partition.
    pub(crate) fn memory_bytes(&self) -> usize {
        FIXED_MEMORY_BYTES + self.text_bytes() + tree_bytes::<(String, String)>(self.tags.len())
    }

    /// The size of the policy and the tags.
    fn text_bytes(&self) -> usize {
        let tags = self.tags.iter();
        let tags = tags.map(|(key, value)| 8 + key.len() + value.len());
        let policy = self.attributes.policy.as_ref().map_or(0, String::len);
        policy + tags.sum::<usize>()
    }

    /// A copy of the entry without the time of the last purge, which each partition of a spread queue keeps for itself.
    pub(crate) fn without_purge(&self) -> CatalogEntry {
        CatalogEntry { purged_at: None, ..self.clone() }
    }
}
