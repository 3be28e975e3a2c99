//! The files of MiniStack in the folder of a local cluster.

use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use crate::{Error, NAME};

/// The paths of these files, which may not exist.
#[derive(Clone, Debug)]
pub struct Files {
    home: PathBuf,
}

impl Files {
    /// The files in this folder of a cluster.
    pub fn in_folder(cluster: &Path) -> Files {
        Files { home: cluster.join(NAME) }
    }

    /// The folder with the bridge and the state.
    pub fn home(&self) -> &Path {
        &self.home
    }

    /// The file whose first byte the process locks while it runs.
    pub fn lock(&self) -> PathBuf {
        self.home.with_extension("pid")
    }

    /// The standard error of a detached process.
    pub fn log(&self) -> PathBuf {
        self.home.with_extension("log")
    }

    /// The folder with the data of all services.
    pub fn state(&self) -> PathBuf {
        self.home.join("state")
    }

    /// Whether an earlier start has saved anything.
    pub fn has_state(&self) -> bool {
        self.state().exists()
    }

    /// Fails if the process that has just ended has lost something.
    pub fn check_stop(&self) -> Result<(), Error> {
        match fs::read_to_string(self.losses()) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
            Err(error) => Err(Error::Read(self.losses(), error)),
            Ok(losses) => Err(Error::Losses(losses)),
        }
    }

    pub(crate) fn bridge(&self) -> PathBuf {
        self.home.join("bridge")
    }

    pub(crate) fn temporary(&self) -> PathBuf {
        self.home.join("tmp")
    }

    /// The process writes this file when it begins to serve, and removes it after a stop that has lost nothing.
    pub(crate) fn losses(&self) -> PathBuf {
        self.bridge().join("losses")
    }
}
