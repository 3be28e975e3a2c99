//! The node to which a data folder belongs permanently: a log must not be used in another cluster.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use anyhow::{Context, anyhow};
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
        Identity {
            cluster: String::new(),
            id,
            zone: String::new(),
        }
    }

    pub(crate) fn is_unclaimed(&self) -> bool {
        self.cluster.is_empty()
    }

    /// Reads the identity in a folder; `None` if it has none yet.
    pub(crate) fn read(folder: &Path) -> Result<Option<Identity>, Failure> {
        let file = identity_file(folder);
        match fs::read(&file) {
            Ok(text) => serde_json::from_slice(&text).map(Some).map_err(|error| {
                Failure::Usage(format!(
                    "{} is not a valid identity file: {error}",
                    file.display()
                ))
            }),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(anyhow!(error)
                .context(format!("{} cannot be read", file.display()))
                .into()),
        }
    }

    /// Writes the identity durably.
    pub(crate) fn write(&self, disk: &FileSystem, folder: &Path) -> anyhow::Result<()> {
        let text = serde_json::to_string(self)? + "\n";
        let file = identity_file(folder);
        // This must be durable before the first log entry, because a log without an identity is rejected.
        durable_file::replace(disk, &file, &text)
            .with_context(|| format!("{} cannot be written", file.display()))
    }
}

pub(crate) fn identity_file(folder: &Path) -> PathBuf {
    folder.join("identity.json")
}
