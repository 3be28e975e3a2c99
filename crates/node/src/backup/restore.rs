//! Restores a backup file into the data folder of the first node of a new cluster.

use std::collections::BTreeSet;
use std::path::Path;

use zonemq_keys::{ClusterKey, Sealer};
use zonemq_queue::cluster::access_keys::AccessKeys;
use zonemq_queue::ids::QueueKey;
use zonemq_queue::state::State;
use zonemq_raft::backup::{BackupError, BackupSummary, CheckedBackup};
use zonemq_wal::{Options, Progress};
use zonemq_world::{DiskFile, World};

use crate::config::{log_folder, snapshots_folder};
use crate::encryption::keyring::unwraps;

/// Why a backup is not restored.
#[derive(Debug, thiserror::Error)]
pub enum RestoreError {
    /// The file cannot be used, or the folder cannot be written.
    #[error(transparent)]
    Backup(#[from] BackupError),
    /// None of the given cluster keys decrypts the backup.
    #[error("it needs {}, and {}", described("the cluster key of its original", needed), given_keys(given))]
    WrongKey {
        /// The fingerprints of the keys that decrypt the backup, as far as the file names them.
        needed: Vec<String>,
        /// The fingerprints of the given keys.
        given: Vec<String>,
    },
}

fn described(unknown: &str, fingerprints: &[String]) -> String {
    match fingerprints {
        [] => unknown.to_owned(),
        _ => format!("the cluster key with the fingerprint {}", fingerprints.join(" or ")),
    }
}

fn given_keys(given: &[String]) -> String {
    match given {
        [] => "none was named with --cluster-key".to_owned(),
        _ => format!("--cluster-key names {}", given.join(" and ")),
    }
}

/// A backup file that is complete and intact. Its methods block on a real disk.
#[derive(Debug)]
pub struct Restore<F> {
    backup: CheckedBackup<F>,
}

impl<F: DiskFile> Restore<F> {
    /// Reads and verifies the whole file, and changes nothing. `progress` counts the bytes that were read.
    pub async fn check(file: F, progress: Progress) -> Result<Restore<F>, RestoreError> {
        let backup = CheckedBackup::read(file, &progress).await?;
        Ok(Restore { backup })
    }

    /// A summary of the file's contents.
    pub fn summary(&self) -> &BackupSummary {
        self.backup.summary()
    }

    /// The queues and their number of messages. A spread queue is listed once for each partition.
    pub fn queues(&self) -> Vec<(QueueKey, u64)> {
        let queues = self.states().flat_map(|state| state.queue_keys().map(move |key| (key, state)));
        let queues = queues.filter(|(key, _)| !key.is_outbox());
        queues.map(|(key, state)| (key.clone(), state.messages_in(key))).collect()
    }

    fn states(&self) -> impl Iterator<Item = &State> {
        self.backup.states()
    }

    fn access_keys(&self) -> Option<&AccessKeys> {
        self.states().next().map(State::access_keys)
    }

    /// Whether the restored cluster requires clients to sign their requests, unless its nodes are configured otherwise.
    pub fn requires_signatures(&self) -> bool {
        self.access_keys().is_some_and(AccessKeys::requires_signatures)
    }

    /// The URLs of the HTTP endpoints that are subscribed.
    pub fn webhook_urls(&self) -> BTreeSet<String> {
        self.states().flat_map(State::webhook_urls).collect()
    }

    /// The first of these keys that decrypts the backup; `None` if nothing in it is encrypted.
    pub fn key_among<'k>(&self, keys: &'k [ClusterKey]) -> Result<Option<&'k ClusterKey>, RestoreError> {
        let wrapped_keys = self.access_keys().map_or(&[][..], AccessKeys::wrapped_keys);
        let key = keys.iter().find(|key| unwraps(&Sealer::of_cluster(key), wrapped_keys));
        if key.is_some() || wrapped_keys.is_empty() {
            return Ok(key);
        }
        Err(RestoreError::WrongKey {
            needed: self.summary().header.key_fingerprints.clone(),
            given: keys.iter().map(ClusterKey::fingerprint).collect(),
        })
    }

    /// Writes the [data folder](crate::NodeConfig::data) of node [`RESTORED_NODE`](crate::RESTORED_NODE), which must not
    /// exist. After an error, the caller must delete it. The new cluster does not call
    /// [these URLs](Restore::webhook_urls) until an operator says so.
    pub async fn write<W: World>(
        self,
        world: &W,
        data: &Path,
        segment_bytes: u64,
        progress: Progress,
    ) -> Result<(), RestoreError> {
        let paused = Vec::from_iter(self.webhook_urls());
        let log = Options { directory: log_folder(data), segment_bytes, open_segments: 1, progress };
        let snapshots = snapshots_folder(data);
        Ok(Box::pin(self.backup.restore(world, log, &snapshots, &paused)).await?)
    }
}
