//! The faults that have killed or paused processes of a local cluster. `zonemq fault` writes them to a file, which the
//! console reads.

#![allow(missing_docs, reason = "plain data")]

use serde::{Deserialize, Serialize};

/// The contents of `faults.json`.
#[derive(Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    /// The last number that was assigned to a fault.
    pub last_number: u64,
    pub stopped: Vec<Stopped>,
    /// All copies of the application's processes, which faults can hit too.
    #[serde(default)]
    pub copies: Vec<PlacedCopy>,
}

/// A copy of a process in a Procfile.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlacedCopy {
    /// The name of the process with the number of the copy: `worker.1`.
    pub name: String,
    pub zone: String,
}

impl PlacedCopy {
    /// The name of its process: `worker`.
    pub fn process(&self) -> &str {
        self.name.split('.').next().unwrap_or_default()
    }

    /// Whether this is the name of the copy, or of its process.
    pub fn is_named(&self, name: &str) -> bool {
        self.name == name || self.process() == name
    }
}

impl Record {
    /// Assigns the next fault number, which is higher than `highest_in_use`, the highest number that any node uses.
    pub fn next_number(&mut self, highest_in_use: u64) -> u64 {
        self.last_number = self.last_number.max(highest_in_use) + 1;
        self.last_number
    }
}

/// Processes that were stopped by a fault.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stopped {
    pub number: u64,
    pub words: String,
    pub how: StopKind,
    /// Nodes that are still stopped.
    pub nodes: Vec<u64>,
    /// Copies of the application that are still stopped. Their supervisor reads this.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub copies: Vec<String>,
    pub until_unix_millis: Option<u64>,
}

/// How processes were stopped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum StopKind {
    /// By SIGKILL; undone by a restart.
    Killed,
    /// By SIGSTOP; undone by SIGCONT.
    Paused,
}
