//! Files of clusters and nodes: locks, keys, identities, and texts that must survive a loss of power.

pub(crate) mod durable_file;
pub(crate) mod folder_owner;
pub(crate) mod identity;
pub(crate) mod key_file;
pub(crate) mod lock;
pub(crate) mod node_folder;
pub(crate) mod report_file;
pub(crate) mod text_file;
