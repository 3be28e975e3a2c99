//! Storage: entries and message bodies in the node's write-ahead log, the repair of bodies, and log compaction.
//!
//! Compaction runs after each snapshot. It keeps the bodies of the messages that still exist, and the entries that the
//! snapshot does not cover.

pub(crate) mod compaction;
pub(crate) mod content_repair;
pub(crate) mod entry;
pub(crate) mod location_list;
pub(crate) mod log_store;
pub(crate) mod message_bodies;
pub(crate) mod recent_entries;
pub(crate) mod segment_lookup;
#[cfg(test)]
mod tests;
