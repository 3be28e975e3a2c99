//! Damage that no peer has repaired yet: what a recovery would give up, and the copy of the files that it keeps.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use tokio::sync::OnceCell;
use zonemq_wal::RecoveredGroup;

use crate::snapshots::transfer::SnapshotReceiver;
use crate::storage::content_repair::ContentRepair;
use crate::types::LogId;

/// What a damaged log has lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogDamage {
    /// The last entry that it is known to have had.
    pub last_index: u64,
    /// How many entries are intact, but of no use because they follow a damaged one.
    pub intact_entries: u64,
    /// How many messages in its snapshot have lost their bodies.
    pub missing_bodies: u64,
    /// Whether it may have had later entries as well.
    pub is_end_unknown: bool,
}

/// The one copy that a process makes of the files of all its groups.
#[derive(Debug)]
pub(crate) struct KeptFiles {
    name: String,
    done: OnceCell<()>,
}

impl KeptFiles {
    /// `started` is in milliseconds since the Unix epoch.
    pub(crate) fn new(started: u64) -> Arc<KeptFiles> {
        Arc::new(KeptFiles {
            name: format!("before-recovery-{started}"),
            done: OnceCell::new(),
        })
    }
}

/// A log that was damaged when its group started.
#[derive(Debug)]
pub(crate) struct DamagedLog {
    pub(crate) damage: LogDamage,
    /// The last usable entry at that time.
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
        let (wal, last) = (&repair.wal, repair.log.last());
        let missing_bodies = if wal.had_damage() {
            repair.count_missing()
        } else {
            0
        };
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
            // The log first: it must not begin after a snapshot.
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
