//! Describes damage to the log that no peer has repaired yet, and copies the damaged files before a recovery gives up
//! their data.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use tokio::sync::OnceCell;
use zonemq_wal::RecoveredGroup;

use crate::snapshots::transfer::SnapshotReceiver;
use crate::storage::content_repair::ContentRepair;
use crate::types::LogId;

/// The extent of the damage to a log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogDamage {
    /// The index of the last entry that the log is known to have had.
    pub last_index: u64,
    /// How many entries are intact, but of no use because they follow a damaged one.
    pub intact_entries: u64,
    /// How many messages in the snapshot have lost their bodies.
    pub missing_bodies: u64,
    /// Whether the log may have had entries after `last_index` as well.
    pub is_end_unknown: bool,
}

/// The copy of the files of all groups, which a process makes at most once.
#[derive(Debug)]
pub(crate) struct KeptFiles {
    name: String,
    done: OnceCell<()>,
}

impl KeptFiles {
    /// Names the copy after the start of the process, `started`, in milliseconds since the Unix epoch.
    pub(crate) fn new(started: u64) -> Arc<KeptFiles> {
        Arc::new(KeptFiles { name: format!("before-recovery-{started}"), done: OnceCell::new() })
    }
}

/// A log that was damaged when its group started.
#[derive(Debug)]
pub(crate) struct DamagedLog {
    pub(crate) damage: LogDamage,
    /// The last usable entry when the group started.
    pub(crate) last: Option<LogId>,
    /// The folder with the log and the snapshots.
    store: PathBuf,
    kept_files: Arc<KeptFiles>,
}

impl DamagedLog {
    /// Returns `None` if the log has lost nothing.
    pub(crate) fn of(
        repair: &ContentRepair,
        log: &RecoveredGroup,
        snapshots: &Path,
        kept_files: &Arc<KeptFiles>,
    ) -> Option<DamagedLog> {
        let wal = &repair.wal;
        let last = repair.log.last();
        let missing_bodies = if wal.had_damage() { repair.count_missing() } else { 0 };
        let is_end_unknown = wal.had_unknown_loss() && (last.is_some() || log.lost.is_some());
        let last_index = log.lost.map(|it| it.index).or(last.map(|it| it.index));
        (is_end_unknown || log.lost.is_some() || missing_bodies > 0).then(|| DamagedLog {
            damage: LogDamage {
                last_index: last_index.unwrap_or(0),
                intact_entries: log.after_gap.len() as u64,
                missing_bodies,
                is_end_unknown,
            },
            last,
            store: snapshots.parent().unwrap_or(snapshots).to_owned(),
            kept_files: kept_files.clone(),
        })
    }

    /// Copies the log and all snapshots into a new folder beside them.
    pub(crate) async fn keep(&self, files: &SnapshotReceiver) -> Result<(), KeepError> {
        let folder = self.store.join(&self.kept_files.name);
        let keep = || async {
            // Copy the log first, so that it cannot begin after the end of a copied snapshot.
            let copied = files.wal.copy_into(&folder).await;
            copied.map_err(io::Error::other)?;
            files.snapshot_store.copy_all_into(&folder).await?;
            tracing::warn!(folder = %folder.display(), "kept the damaged files: delete them when you are done with them");
            Ok(())
        };
        let kept = self.kept_files.done.get_or_try_init(keep).await;
        kept.copied().map_err(|source| KeepError { folder, source })
    }
}

/// The damaged files could not be copied, so nothing was given up.
#[derive(Debug, thiserror::Error)]
#[error("the damaged files cannot be kept in {}: {source}. Make room on that disk", folder.display())]
pub struct KeepError {
    folder: PathBuf,
    source: io::Error,
}
