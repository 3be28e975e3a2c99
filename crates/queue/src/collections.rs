//! Ordered maps and sets with cheap clones, so that a snapshot of millions of entries does not block the node.

pub(crate) mod columns;
pub(crate) mod counts;
pub(crate) mod interner;
pub(crate) mod key_set;
pub(crate) mod memory;
pub(crate) mod paged_map;
pub(crate) mod paged_set;
