//! Restores a backup file as the first node of a new cluster, for `zonemq restore` and `zonemq up --restore`.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, anyhow};
use tokio::sync::oneshot;
use zonemq_keys::ClusterKey;
use zonemq_node::{BackupError, NodeConfig, Progress, RESTORED_NODE, Restore, RestoreError};
use zonemq_world::real::{FileSystem, RealWorld};
use zonemq_world::{Disk, OpenMode, Urgency, World};

use super::download::describe;
use super::folder::check_empty;
use crate::failure::Failure;
use crate::files::identity::Identity;
use crate::files::key_file::{NONE, files_in, read_file};
use crate::files::node_folder::{
    key_fingerprint_file, lock_stopped, node_lock, node_pid, note_key, still_runs, store_folder,
};
use crate::terminal::output::print_line;
use crate::terminal::paragraph::for_terminal;
use crate::terminal::read_progress;

/// The contents of an intact backup file.
pub(crate) type Contents = Restore<<FileSystem as Disk>::File>;

/// A backup file that is intact, with the key that decrypts it.
pub(crate) struct CheckedFile {
    path: PathBuf,
    pub(crate) contents: Contents,
    /// `None` if nothing in it is encrypted.
    pub(crate) key: Option<ClusterKey>,
}

/// `zonemq restore` with a file.
pub(super) async fn run(file: &Path, node: &Path, key: Option<&Path>) -> Result<(), Failure> {
    if node_pid(node)?.is_some() {
        return Err(still_runs(node));
    }
    check_empty(node)?;
    let checked = CheckedFile::read(file, key).await?;
    let remarks = checked.remarks();
    let has_key = checked.key.is_some();
    checked.restore(node).await?;
    let key = if has_key { " and the same --cluster-key" } else { "" };
    let start = format!(
        "{} is the first node of a new cluster. Start it with --id {RESTORED_NODE}, the --member list of the new \
         cluster{key}. Start any other nodes with empty data folders and without --bootstrap.",
        node.display()
    );
    for sentence in remarks.iter().chain([&start]) {
        print_line!("{}", for_terminal(sentence));
    }
    Ok(())
}

/// Reads a whole backup file. The outer error means that it cannot be read, and the inner one that it is invalid.
pub(crate) async fn read_contents(file: &Path) -> Result<Result<Contents, RestoreError>, Failure> {
    let opened = RealWorld::new().disk().open(file, OpenMode::Read).await;
    let opened = opened.map_err(|error| Failure::Usage(format!("{} cannot be read: {error}", file.display())))?;
    let progress = Progress::default();
    Ok(in_thread("checking", &progress, Restore::check(opened, progress.clone())).await?)
}

/// Runs work in its own thread, because the real disk blocks.
async fn in_thread<T: Send + 'static>(
    label: &str,
    progress: &Progress,
    work: impl Future<Output = T> + Send + 'static,
) -> anyhow::Result<T> {
    let (done, result) = oneshot::channel();
    let work = async move { drop(done.send(work.await)) };
    let spawned = RealWorld::new().disk().spawn("restore", Urgency::Foreground, work);
    spawned.context("cannot start a thread")?;
    Ok(read_progress::shown_as(label, progress, result).await?)
}

impl CheckedFile {
    /// Checks the file and the key, and changes nothing.
    pub(crate) async fn read(file: &Path, key: Option<&Path>) -> Result<CheckedFile, Failure> {
        let key_files = key.into_iter().flat_map(files_in).filter(|it| it != Path::new(NONE));
        let keys: Vec<ClusterKey> = key_files.map(|it| read_file(&it)).collect::<Result<_, _>>()?;
        let refused = |error: RestoreError| {
            let sentence = format!("{} cannot be restored, and nothing was changed: {error}", file.display());
            match error {
                RestoreError::WrongKey { .. } | RestoreError::Backup(BackupError::NotABackup) => {
                    Failure::Usage(sentence)
                }
                RestoreError::Backup(_) => anyhow!(sentence).into(),
            }
        };
        let contents = read_contents(file).await?.map_err(refused)?;
        let key = contents.key_among(&keys).map_err(refused)?.cloned();
        Ok(CheckedFile { path: file.to_owned(), contents, key })
    }

    /// Sentences for the operator about the new cluster.
    pub(crate) fn remarks(&self) -> Vec<String> {
        let summary = self.contents.summary();
        let mut remarks = vec![format!("Restored {}: {}", self.path.display(), describe(summary))];
        if let count @ 1.. = self.contents.webhook_urls().len() {
            remarks.push(paused_webhooks(count, ""));
        }
        remarks.push("A backup has no options: if the original ran with --auth or --tls, give them again.".to_owned());
        if summary.header.needs_kms_keys {
            remarks.push(
                "Queues with a KmsMasterKeyId also need the original's file for `zonemq node --kms-keys`.".to_owned(),
            );
        }
        remarks
    }

    /// Writes the folder of the node, which must be empty. If this fails, it is empty again.
    pub(crate) async fn restore(self, node: &Path) -> Result<(), Failure> {
        let world = RealWorld::new();
        let existed = node.exists();
        let held = lock_stopped(node, world.disk())?;
        check_empty(node)?;
        let CheckedFile { contents, key, .. } = self;
        let written = async {
            let thread_world = world.clone();
            let store = store_folder(node);
            let progress = Progress::default();
            let thread_progress = progress.clone();
            let write =
                async move { contents.write(&thread_world, &store, NodeConfig::SEGMENT_BYTES, thread_progress).await };
            in_thread("restoring", &progress, Box::pin(write)).await??;
            if let Some(key) = key {
                note_key(world.disk(), node, &key.fingerprint())?;
            }
            // The identity is written last, so that no node starts with incomplete data.
            Identity::unclaimed(RESTORED_NODE).write(world.disk(), node)
        };
        let Err(error) = written.await else {
            return Ok(());
        };
        // The original error is more important.
        let _ = fs::remove_dir_all(store_folder(node));
        let _ = [key_fingerprint_file(node), node_lock(node)].map(fs::remove_file);
        drop(held);
        if !existed {
            let _ = fs::remove_dir(node);
        }
        Err(anyhow!("{} cannot be written, and is as it was before: {error:#}", node.display()).into())
    }
}

/// The notice that a restored cluster does not call `count` HTTP endpoints. `same_cluster` has the options with which
/// another command reaches that cluster.
pub(crate) fn paused_webhooks(count: usize, same_cluster: &str) -> String {
    format!(
        "HTTP endpoints of the original cluster that are not called: {count}. Their messages wait until you run \
         `zonemq webhooks resume{same_cluster}`."
    )
}
