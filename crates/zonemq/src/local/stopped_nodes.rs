//! Records the faults that have killed or paused a process, because such a process cannot report them. `faults.json` in the
//! data folder says which processes were stopped on purpose, and until when. It also assigns the numbers of faults.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use anyhow::{Context, anyhow};
pub(crate) use zonemq_admin::stopped_nodes::{PlacedCopy, Record, StopKind, Stopped};
use zonemq_console::StoppedNodes;

use crate::files::durable_file::ignore_missing;
use crate::files::lock::{self, Held};
use crate::http::now_millis;
use crate::local::cluster::DataFolder;

/// How long to wait for the lock of the file. A change holds it for milliseconds.
const LOCK_TIMEOUT: Duration = Duration::from_secs(10);
/// How long to wait for another command that changes faults. It may be waiting for a node that starts slowly.
const CHANGE_TIMEOUT: Duration = Duration::from_mins(1);
const POLL_INTERVAL: Duration = Duration::from_millis(5);

/// The remaining time of a fault; `None` if it has no end.
pub(crate) fn left(stopped: &Stopped) -> Option<Duration> {
    let until = stopped.until_unix_millis?;
    Some(Duration::from_millis(until.saturating_sub(now_millis())))
}

/// The end of a period that starts now.
pub(crate) fn until(lasts: Duration) -> u64 {
    now_millis().saturating_add(u64::try_from(lasts.as_millis()).unwrap_or(u64::MAX))
}

/// Reads the file. A missing or damaged file counts as empty, because undoing faults must always work.
pub(crate) fn read(folder: &DataFolder) -> Record {
    FaultsFile(Some(folder.faults_file())).read()
}

/// The place of the file. Only the nodes of a local cluster have one.
pub(crate) struct FaultsFile(pub(crate) Option<PathBuf>);

impl StoppedNodes for FaultsFile {
    fn read(&self) -> Record {
        let text = self.0.as_ref().and_then(|path| fs::read(path).ok());
        text.and_then(|text| serde_json::from_slice(&text).ok()).unwrap_or_default()
    }
}

/// Changes the file under its lock.
pub(crate) async fn change<T>(folder: &DataFolder, change: impl FnOnce(&mut Record) -> T) -> anyhow::Result<T> {
    let _held = take_lock(&folder.faults_lock(), LOCK_TIMEOUT).await?;
    let mut record = read(folder);
    let done = change(&mut record);
    record.stopped.retain(|stopped| !(stopped.nodes.is_empty() && stopped.copies.is_empty()));
    let file = folder.faults_file();
    let new = file.with_extension("json.new");
    fs::write(&new, serde_json::to_string_pretty(&record)? + "\n")
        .and_then(|()| fs::rename(&new, &file))
        .with_context(|| format!("{} cannot be written", file.display()))?;
    Ok(done)
}

/// Locks the cluster for a command that injects or undoes faults. Otherwise a command that undoes an expired fault
/// could start a node with faults that a `heal` is undoing at the same time.
pub(crate) async fn lock_for_change(folder: &DataFolder) -> anyhow::Result<Held> {
    take_lock(&folder.fault_change_lock(), CHANGE_TIMEOUT).await
}

async fn take_lock(path: &Path, within: Duration) -> anyhow::Result<Held> {
    let deadline = Instant::now() + within;
    loop {
        let taken = lock::take(path);
        if let Some(held) = taken.with_context(|| format!("{} cannot be locked", path.display()))? {
            return Ok(held);
        }
        if Instant::now() > deadline {
            let holder = lock::holder(path).ok().flatten();
            let pid = holder.map_or(String::new(), |pid| format!(" (pid {pid})"));
            return Err(anyhow!(
                "another `zonemq fault`{pid} has been running for {} s: stop it, and try again",
                within.as_secs()
            ));
        }
        // Poll, because waiting for a file lock would block the thread.
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Removes nodes that run again, or were removed from the cluster.
pub(crate) async fn no_longer_stopped(folder: &DataFolder, nodes: &[u64]) -> anyhow::Result<()> {
    change(folder, |record| {
        for stopped in &mut record.stopped {
            stopped.nodes.retain(|id| !nodes.contains(id));
        }
    })
    .await
}

/// Lets the supervisor start or resume these copies of the application.
pub(crate) async fn release_copies(folder: &DataFolder, names: &[String]) -> anyhow::Result<()> {
    change(folder, |record| {
        for stopped in &mut record.stopped {
            stopped.copies.retain(|name| !names.contains(name));
        }
    })
    .await
}

/// Nodes that were stopped by a fault, and have not been restarted.
pub(crate) fn stopped_nodes(folder: &DataFolder) -> Vec<u64> {
    let stopped = read(folder).stopped.into_iter();
    stopped.flat_map(|stopped| stopped.nodes).collect()
}

/// Removes the file, because the whole cluster starts or stops.
pub(crate) fn forget(folder: &DataFolder) -> anyhow::Result<()> {
    ignore_missing(fs::remove_file(folder.faults_file())).context("the list of faults cannot be removed")
}
