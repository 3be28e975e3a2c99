//! The node to which a data folder belongs permanently: a log must not be used in another cluster.

use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use zonemq_world::real::FileSystem;

use crate::failure::Failure;
use crate::files::durable_file;

/// The node to which a data folder belongs.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Identity {
    pub(crate) cluster: String,
    pub(crate) id: u64,
    pub(crate) zone: String,
}

impl Identity {
    /// A restored folder, which gets the name of its cluster and its zone at its first start.
    pub(crate) fn unclaimed(id: u64) -> Identity {
        Identity { cluster: String::new(), id, zone: String::new() }
    }

    pub(crate) fn is_unclaimed(&self) -> bool {
        self.cluster.is_empty()
    }

    /// Reads the identity in a folder; `None` if it has none yet.
    pub(crate) fn read(folder: &Path) -> Result<Option<Identity>, Failure> {
        durable_file::read_json(&identity_file(folder), "is not a valid identity file")
    }

    /// Writes the identity durably.
    pub(crate) fn write(&self, disk: &FileSystem, folder: &Path) -> anyhow::Result<()> {
        let text = serde_json::to_string(self)? + "\n";
        // This must be durable before the first log entry, because a log without an identity is rejected.
        durable_file::write(disk, &identity_file(folder), &text)
    }
}

pub(crate) fn identity_file(folder: &Path) -> PathBuf {
    folder.join("identity.json")
}
