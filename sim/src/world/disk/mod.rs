//! A simulated disk. It tracks exactly which bytes survive a loss of power, and can fail.

mod damage;
mod file;
mod file_damage;
mod open_file;
mod sparse;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::io;
use std::num::NonZero;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use rand::RngExt;
use tokio::time::sleep;
use zonemq_scenario::DiskSettings;
use zonemq_wal::END_MARK_FILES;
use zonemq_world::{Disk, OpenMode, Urgency};

pub(crate) use self::damage::DiskSnapshot;
use self::file::FileState;
pub(crate) use self::open_file::SimFile;
use super::SimRandom;
use crate::world::coverage::Coverage;

/// A disk writes a sector of this size atomically.
pub(crate) const SECTOR_BYTES: u64 = 512;
/// How often an operation on a stalled disk checks whether it may continue.
const STALL_POLL_INTERVAL: Duration = Duration::from_millis(1);

/// What happens to unsynced data when the power fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PowerLoss {
    /// All unsynced data is lost.
    LosesUnsynced,
    /// Some unsynced sectors survive, and the others are lost.
    TearsUnsynced,
}

/// The active faults of a disk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "faults that are at work or not, each by itself")]
pub(crate) struct DiskFaults {
    pub(crate) reads_fail: bool,
    pub(crate) writes_fail: bool,
    /// Syncs report an error, and the data that they cover never becomes durable.
    pub(crate) syncs_fail: bool,
    pub(crate) is_full: bool,
    /// No operation begins while the disk is stalled.
    pub(crate) is_stalled: bool,
    /// Each operation takes this much longer.
    pub(crate) delay: Duration,
    /// The limit on the write rate of all files together. A sync waits for the writes before it.
    pub(crate) bytes_per_second: Option<NonZero<u64>>,
    /// The next write goes to a random sector of its file.
    pub(crate) misdirects_next_write: bool,
}

impl DiskFaults {
    /// Combines two sets of faults, with the more severe value of each.
    pub(crate) fn and(self, other: DiskFaults) -> DiskFaults {
        DiskFaults {
            reads_fail: self.reads_fail || other.reads_fail,
            writes_fail: self.writes_fail || other.writes_fail,
            syncs_fail: self.syncs_fail || other.syncs_fail,
            is_full: self.is_full || other.is_full,
            is_stalled: self.is_stalled || other.is_stalled,
            delay: self.delay.max(other.delay),
            bytes_per_second: self.bytes_per_second.into_iter().chain(other.bytes_per_second).min(),
            misdirects_next_write: self.misdirects_next_write || other.misdirects_next_write,
        }
    }
}

/// One host's disk. Clones share it.
#[derive(Clone, Debug)]
pub(crate) struct SimDisk {
    state: Arc<Mutex<DiskState>>,
    random: SimRandom,
    coverage: Coverage,
}

#[derive(Debug, Default)]
struct DiskState {
    settings: DiskSettings,
    faults: DiskFaults,
    /// The bytes that a throttled disk has yet to write, times 1,000. Each millisecond subtracts `bytes_per_second`.
    backlog: u64,
    /// The last millisecond in which the backlog was reduced.
    backlog_reduced_at: Duration,
    /// Whether files remember their confirmed writes, which costs time and memory.
    records_writes: bool,
    /// The number of syncs of files and directories so far.
    syncs: u64,
    /// The number of the sync that fails, counted from 1.
    failing_sync: Option<u64>,
    files: BTreeMap<u64, FileState>,
    next_file: u64,
    directories: BTreeSet<PathBuf>,
    names: BTreeMap<PathBuf, u64>,
    durable_names: BTreeMap<PathBuf, u64>,
    /// The capacity in bytes, or `None` if it is unlimited.
    size: Option<u64>,
    /// Changes of names that no `sync_dir` has covered, in order.
    renamings: Vec<Renaming>,
}

/// An atomic change of directory entries. Each path then refers to the file with this number, or to no file.
#[derive(Debug)]
struct Renaming {
    changes: Vec<(PathBuf, Option<u64>)>,
}

impl Renaming {
    fn apply(self, names: &mut BTreeMap<PathBuf, u64>) {
        for (name, file) in self.changes {
            match file {
                Some(file) => names.insert(name, file),
                None => names.remove(&name),
            };
        }
    }

    fn is_in(&self, directory: &Path) -> bool {
        let mut names = self.changes.iter().map(|(name, _)| name);
        names.any(|name| name.parent() == Some(directory))
    }
}

impl DiskState {
    fn rename(&mut self, changes: Vec<(PathBuf, Option<u64>)>) {
        Renaming { changes: changes.clone() }.apply(&mut self.names);
        self.renamings.push(Renaming { changes });
    }

    /// Counts a sync.
    fn begin_sync(&mut self) -> Sync {
        self.syncs += 1;
        if self.failing_sync == Some(self.syncs) { Sync::Fails } else { Sync::Normal }
    }

    /// Whether a file lies in the folder of the log.
    fn is_log_file(&self, file: u64) -> bool {
        let mut names = self.names.iter().filter(|(_, number)| **number == file);
        names.any(|(name, _)| name.parent().is_some_and(is_log))
    }

    /// The total size of the files that have a name.
    fn used(&self) -> u64 {
        let named: BTreeSet<u64> = self.names.values().copied().collect();
        let files = named.iter().filter_map(|number| self.files.get(number));
        files.map(FileState::len).sum()
    }

    /// The free space in bytes.
    fn free(&self) -> u64 {
        if self.faults.is_full {
            return 0;
        }
        // Counting takes long if there are many files.
        self.size.map_or(u64::MAX, |size| size.saturating_sub(self.used()))
    }

    /// Forgets the files that have no name any more.
    fn drop_unnamed_files(&mut self) {
        let named: BTreeSet<u64> = self.names.values().copied().collect();
        self.files.retain(|number, _| named.contains(number));
    }
}

/// Whether a sync is the one that was chosen to fail, or depends only on the disk's faults.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Sync {
    Fails,
    Normal,
}

/// Whether a directory is that of the log.
fn is_log(directory: &Path) -> bool {
    directory.ends_with("log")
}

pub(crate) fn is_end_mark(file: &Path) -> bool {
    END_MARK_FILES.iter().any(|name| file.ends_with(name))
}

impl SimDisk {
    pub(crate) fn new(random: SimRandom, coverage: &Coverage) -> SimDisk {
        SimDisk { state: Arc::default(), random, coverage: coverage.clone() }
    }

    fn locked(&self) -> MutexGuard<'_, DiskState> {
        self.state.lock()
    }

    pub(crate) fn configure(&self, settings: DiskSettings) {
        self.locked().settings = settings;
    }

    /// How long a sync takes on the healthy disk; `None` if nodes do not sync.
    fn sync_time(&self) -> Option<Duration> {
        let DiskSettings { sync, sync_millis, .. } = self.locked().settings;
        sync.then(|| Duration::from_millis(sync_millis))
    }

    /// Makes everything durable, as an operating system does from time to time.
    pub(crate) fn write_back(&self) {
        let mut state = self.locked();
        let state = &mut *state;
        let now = state.records_writes.then(super::last_step);
        for file in state.files.values_mut() {
            file.sync(file.last_write(), now);
        }
        state.renamings.clear();
        state.durable_names.clone_from(&state.names);
    }

    pub(crate) fn reads_fail(&self) -> bool {
        self.locked().faults.reads_fail
    }

    /// Changes the active faults.
    pub(crate) fn set_faults(&self, change: impl FnOnce(&mut DiskFaults)) {
        change(&mut self.locked().faults);
    }

    /// Limits the capacity so that this many bytes are free now. `None` removes the limit.
    pub(crate) fn limit_free_space(&self, bytes: Option<u64>) {
        let mut state = self.locked();
        state.size = bytes.map(|bytes| state.used() + bytes);
    }

    /// Lets one sync fail, counted from 1 across all restarts of the node.
    pub(crate) fn fail_sync(&self, number: u64) {
        self.locked().failing_sync = Some(number);
    }

    /// The number of syncs so far.
    pub(crate) fn syncs(&self) -> u64 {
        self.locked().syncs
    }

    fn count_failed_sync(&self, is_log_file: bool) {
        if is_log_file {
            self.coverage.add("disk: syncs of the log failed", 1);
        }
    }

    /// Cuts the power, and decides which unsynced data survives. No node may be running.
    pub(crate) fn lose_power(&self, loss: PowerLoss) {
        let mut state = self.locked();
        let state = &mut *state;
        let mut dropped = 0;
        let mut torn = 0;
        for file in state.files.values_mut() {
            let outcome = file.lose_power(|| match loss {
                PowerLoss::LosesUnsynced => false,
                PowerLoss::TearsUnsynced => self.random.draw(|rng| rng.random_bool(0.5)),
            });
            dropped += outcome.lost_bytes;
            torn += outcome.torn_writes;
        }
        let renamings = std::mem::take(&mut state.renamings);
        let kept = match loss {
            PowerLoss::LosesUnsynced => 0,
            PowerLoss::TearsUnsynced => self.random.draw(|rng| rng.random_range(0..=renamings.len())),
        };
        let forgotten = renamings.len() - kept;
        for renaming in renamings.into_iter().take(kept) {
            renaming.apply(&mut state.durable_names);
        }
        state.names.clone_from(&state.durable_names);
        state.drop_unnamed_files();
        self.coverage.add("disk: unsynced bytes lost", dropped);
        self.coverage.add("disk: writes torn", torn);
        self.coverage.add("disk: unsynced names lost", forgotten as u64);
    }

    /// Waits for the duration of an operation. Returns the disk's state, or the error that `failure` derives from the
    /// active faults.
    async fn operate(
        &self,
        work: Duration,
        failure: impl FnOnce(&DiskFaults) -> Option<(&'static str, io::Error)>,
    ) -> io::Result<MutexGuard<'_, DiskState>> {
        while self.locked().faults.is_stalled {
            self.coverage.add("disk: milliseconds stalled", 1);
            sleep(STALL_POLL_INTERVAL).await;
        }
        let delay = self.locked().faults.delay;
        if !delay.is_zero() {
            self.coverage.add("disk: operations delayed", 1);
        }
        let takes = work + delay;
        if takes.is_zero() {
            // Lets other tasks run between any two operations.
            tokio::task::yield_now().await;
        } else {
            sleep(takes).await;
        }
        let state = self.locked();
        match failure(&state.faults) {
            Some((what, error)) => {
                self.coverage.add(what, 1);
                Err(error)
            }
            None => Ok(state),
        }
    }

    async fn begin_write(&self) -> io::Result<MutexGuard<'_, DiskState>> {
        self.operate(Duration::ZERO, write_failure).await
    }

    async fn begin_read(&self) -> io::Result<MutexGuard<'_, DiskState>> {
        self.operate(Duration::ZERO, |_| None).await
    }
}

fn input_output_error() -> io::Error {
    io::Error::other("input/output error")
}

fn write_failure(faults: &DiskFaults) -> Option<(&'static str, io::Error)> {
    let failure = ("disk: writes failed", input_output_error());
    faults.writes_fail.then_some(failure)
}

impl SimDisk {
    /// Fails unless more than `bytes` are free. A full disk refuses to create or extend files, but existing data can be
    /// overwritten.
    fn check_space(&self, state: &DiskState, bytes: u64) -> io::Result<()> {
        if state.free() > bytes {
            return Ok(());
        }
        self.coverage.add("disk: writes refused for lack of space", 1);
        Err(io::ErrorKind::StorageFull.into())
    }
}

impl Disk for SimDisk {
    type File = SimFile;

    async fn create_dir_all(&self, path: &Path) -> io::Result<()> {
        // For simplicity, directories are durable at once. A node has few, and creates them only once.
        let mut state = self.begin_write().await?;
        state.directories.extend(path.ancestors().map(Path::to_owned));
        Ok(())
    }

    async fn list(&self, path: &Path) -> io::Result<Vec<String>> {
        let state = self.begin_read().await?;
        if !state.directories.contains(path) {
            return Err(io::ErrorKind::NotFound.into());
        }
        let inside = state.names.keys().filter(|name| name.parent() == Some(path));
        let names = inside.filter_map(|name| name.file_name()?.to_str().map(str::to_owned));
        Ok(names.collect())
    }

    async fn open(&self, path: &Path, mode: OpenMode) -> io::Result<SimFile> {
        let mut state = match mode {
            OpenMode::CreateNew => self.begin_write().await?,
            OpenMode::Read | OpenMode::ReadWrite => self.begin_read().await?,
        };
        let known = state.names.get(path).copied();
        let number = match (mode, known) {
            (OpenMode::CreateNew, Some(_)) => return Err(io::ErrorKind::AlreadyExists.into()),
            (OpenMode::CreateNew, None) => {
                let parent = path.parent().is_some_and(|parent| state.directories.contains(parent));
                if !parent {
                    return Err(io::ErrorKind::NotFound.into());
                }
                self.check_space(&state, 0)?;
                let number = state.next_file;
                state.next_file += 1;
                state.files.insert(number, FileState::default());
                state.rename(vec![(path.to_owned(), Some(number))]);
                number
            }
            (_, Some(number)) => number,
            (_, None) => return Err(io::ErrorKind::NotFound.into()),
        };
        drop(state);
        Ok(SimFile { disk: self.clone(), number })
    }

    async fn is_at(&self, path: &Path, file: &SimFile) -> io::Result<bool> {
        Ok(self.begin_read().await?.names.get(path) == Some(&file.number))
    }

    async fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        let mut state = self.begin_write().await?;
        let number = *state.names.get(from).ok_or(io::ErrorKind::NotFound)?;
        state.rename(vec![(from.to_owned(), None), (to.to_owned(), Some(number))]);
        Ok(())
    }

    async fn remove(&self, path: &Path) -> io::Result<()> {
        let mut state = self.begin_write().await?;
        if !state.names.contains_key(path) {
            return Err(io::ErrorKind::NotFound.into());
        }
        state.rename(vec![(path.to_owned(), None)]);
        Ok(())
    }

    async fn free_bytes(&self, _path: &Path) -> io::Result<u64> {
        Ok(self.begin_read().await?.free())
    }

    async fn sync_dir(&self, path: &Path) -> io::Result<()> {
        let Some(time) = self.sync_time() else {
            return Ok(());
        };
        let sync = self.locked().begin_sync();
        let synced = self.operate(time, |faults| sync_failure(faults, sync));
        let mut state = match synced.await {
            Ok(state) => state,
            Err(error) => {
                self.count_failed_sync(is_log(path));
                return Err(error);
            }
        };

        let state = &mut *state;
        let (covered, rest) =
            std::mem::take(&mut state.renamings).into_iter().partition(|renaming| renaming.is_in(path));
        state.renamings = rest;
        let covered: Vec<Renaming> = covered;
        for renaming in covered {
            renaming.apply(&mut state.durable_names);
        }
        Ok(())
    }

    fn spawn(&self, _name: &str, _urgency: Urgency, task: impl Future<Output = ()> + Send + 'static) -> io::Result<()> {
        tokio::spawn(task);
        Ok(())
    }
}

fn sync_failure(faults: &DiskFaults, sync: Sync) -> Option<(&'static str, io::Error)> {
    let failure = ("disk: syncs failed", input_output_error());
    (faults.syncs_fail || sync == Sync::Fails).then_some(failure)
}
