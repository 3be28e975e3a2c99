//! Damage that no peer has repaired yet: what a recovery would give up, and the copy of the files that it keeps.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use tokio::sync::OnceCell;
use zonemq_queue::time::Millis;
use zonemq_wal::{RecoveredGroup, Wal};

use crate::snapshots::transfer::SnapshotReceiver;
use crate::types::LogId;

/// What a damaged log has lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LogDamage {
    /// The last entry that it is known to have had.
    pub last_index: u64,
    /// How many entries are intact, but of no use because they follow a damaged one.
    pub intact_entries: u64,
    /// Whether it may have had later entries as well.
    pub is_end_unknown: bool,
}

/// A log that was damaged when its group started.
#[derive(Debug)]
pub(crate) struct DamagedLog {
    pub(crate) damage: LogDamage,
    /// The last usable entry at that time.
    pub(crate) last: Option<LogId>,
    /// The folder with the log and the snapshots.
    store: PathBuf,
    /// Set once the files of all groups are copied.
    kept_files: Arc<OnceCell<()>>,
}

impl DamagedLog {
    /// Returns `None` if the log has lost nothing.
    pub(crate) fn of(
        wal: &Wal,
        log: &RecoveredGroup,
        last: Option<LogId>,
        snapshots: &Path,
        kept_files: &Arc<OnceCell<()>>,
    ) -> Option<DamagedLog> {
        let is_end_unknown = wal.had_unknown_loss() && (last.is_some() || log.lost.is_some());
        let last_index = log.lost.map(|it| it.index).or(last.map(|it| it.index));
        (is_end_unknown || log.lost.is_some()).then(|| DamagedLog {
            damage: LogDamage {
                last_index: last_index.unwrap_or(0),
                intact_entries: log.after_gap.len() as u64,
                is_end_unknown,
            },
            last,
            store: snapshots.parent().unwrap_or(snapshots).to_owned(),
            kept_files: kept_files.clone(),
        })
    }

    /// Copies the log and all snapshots into a new folder beside them.
    pub(crate) async fn keep(
        &self,
        files: &SnapshotReceiver,
        now: Millis,
    ) -> Result<(), KeepError> {
        let folder = self.store.join(format!("before-recovery-{}", now.0));
        let keep = || async {
            // The log first: it must not begin after a snapshot.
            let copied = files.wal.copy_into(&folder).await;
            copied.map_err(io::Error::other)?;
            files.snapshot_store.copy_all_into(&folder).await?;
            tracing::warn!(folder = %folder.display(), "kept the damaged files: delete them when you are done with them");
            Ok(())
        };
        let kept = self.kept_files.get_or_try_init(keep).await;
        kept.copied().map_err(|source| KeepError { folder, source })
    }
}

/// The damaged files could not be copied, so nothing was given up.
#[derive(Debug, thiserror::Error)]
#[error("the damaged files cannot be kept in {}: {source}. Delete that folder, make room, and try again", folder.display())]
pub struct KeepError {
    folder: PathBuf,
    source: io::Error,
}
