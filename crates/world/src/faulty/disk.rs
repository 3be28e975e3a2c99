//! A disk with slow syncs, with little bandwidth, or without free space.

use std::future::Future;
use std::io;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use zonemq_faults::{DiskRule, FaultRules};

use super::rules::SharedFaultRules;
use crate::{Disk, DiskFile, OpenMode, Urgency};

/// A disk with injected faults.
#[derive(Clone, Debug)]
pub struct FaultyDisk<D> {
    inner: D,
    faults: Option<SharedFaultRules>,
    backlog: Arc<Backlog>,
}

impl<D> FaultyDisk<D> {
    pub(super) fn new(inner: D, faults: Option<SharedFaultRules>) -> Self {
        FaultyDisk { inner, faults, backlog: Arc::default() }
    }
}

/// The bytes written to all files of a throttled disk for which no sync has been delayed yet.
#[derive(Debug, Default)]
pub(super) struct Backlog {
    bytes: AtomicU64,
    /// Syncs take turns, so that they share the bandwidth.
    turn: tokio::sync::Mutex<()>,
}

impl Backlog {
    pub(super) fn add(&self, write: &[u8], faults: &SharedFaultRules) {
        if faults.read(|rules| rules.disk.bytes_per_second.is_some()) {
            self.bytes.fetch_add(DiskRule::throttled_bytes(write), Ordering::Relaxed);
        }
    }

    /// Takes as long as the disk needs for the backlog, or until the fault ends.
    pub(super) async fn write_out(&self, faults: &SharedFaultRules) {
        let _turn = self.turn.lock().await;
        let micros = self.bytes.swap(0, Ordering::Relaxed).saturating_mul(1_000_000);
        let time =
            |rules: &FaultRules| Duration::from_micros(rules.disk.bytes_per_second.map_or(0, |rate| micros / rate));
        faults.pause(time).await;
    }
}

/// The rules, if any fault is active.
fn active(faults: Option<&SharedFaultRules>) -> Option<&SharedFaultRules> {
    faults.filter(|faults| !faults.is_calm())
}

fn sync_pause(rules: &FaultRules) -> Duration {
    Duration::from_millis(rules.disk.fsync_millis)
}

async fn before_sync(faults: Option<&SharedFaultRules>) {
    if let Some(faults) = active(faults) {
        faults.pause(sync_pause).await;
    }
}

fn is_full(faults: Option<&SharedFaultRules>) -> bool {
    active(faults).is_some_and(|faults| faults.read(|rules| rules.disk.is_full))
}

fn no_space() -> io::Error {
    io::ErrorKind::StorageFull.into()
}

impl<D: Disk> Disk for FaultyDisk<D> {
    type File = FaultyFile<D::File>;

    async fn create_dir_all(&self, path: &Path) -> io::Result<()> {
        self.inner.create_dir_all(path).await
    }

    async fn list(&self, path: &Path) -> io::Result<Vec<String>> {
        self.inner.list(path).await
    }

    async fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Self::File> {
        if mode == OpenMode::CreateNew && is_full(self.faults.as_ref()) {
            return Err(no_space());
        }
        Ok(FaultyFile {
            inner: self.inner.open(path, mode).await?,
            faults: self.faults.clone(),
            backlog: self.backlog.clone(),
        })
    }

    async fn is_at(&self, path: &Path, file: &Self::File) -> io::Result<bool> {
        self.inner.is_at(path, &file.inner).await
    }

    async fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.inner.rename(from, to).await
    }

    async fn hard_link(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.inner.hard_link(from, to).await
    }

    async fn remove(&self, path: &Path) -> io::Result<()> {
        self.inner.remove(path).await
    }

    async fn free_bytes(&self, path: &Path) -> io::Result<u64> {
        if is_full(self.faults.as_ref()) {
            return Ok(0);
        }
        self.inner.free_bytes(path).await
    }

    async fn sync_dir(&self, path: &Path) -> io::Result<()> {
        before_sync(self.faults.as_ref()).await;
        self.inner.sync_dir(path).await
    }

    fn spawn(&self, name: &str, urgency: Urgency, task: impl Future<Output = ()> + Send + 'static) -> io::Result<()> {
        self.inner.spawn(name, urgency, task)
    }
}

/// A file on a disk with injected faults.
#[derive(Debug)]
pub struct FaultyFile<F> {
    inner: F,
    faults: Option<SharedFaultRules>,
    backlog: Arc<Backlog>,
}

impl<F: DiskFile> DiskFile for FaultyFile<F> {
    async fn len(&self) -> io::Result<u64> {
        self.inner.len().await
    }

    async fn read_at(&self, offset: u64, length: usize) -> io::Result<Vec<u8>> {
        self.inner.read_at(offset, length).await
    }

    fn read_cached(&self, offset: u64, length: usize) -> Option<Vec<u8>> {
        self.inner.read_cached(offset, length)
    }

    async fn write_at(&self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        // A full disk still accepts writes to blocks that a file already has.
        if is_full(self.faults.as_ref()) {
            let end = offset.saturating_add(bytes.len() as u64);
            if end > self.inner.len().await? {
                return Err(no_space());
            }
        }
        if let Some(faults) = active(self.faults.as_ref()) {
            self.backlog.add(bytes, faults);
        }
        self.inner.write_at(offset, bytes).await
    }

    async fn allocate(&self, length: u64) -> io::Result<()> {
        if is_full(self.faults.as_ref()) && length > self.inner.len().await? {
            return Err(no_space());
        }
        self.inner.allocate(length).await
    }

    async fn sync_data(&self) -> io::Result<()> {
        if let Some(faults) = active(self.faults.as_ref()) {
            Box::pin(self.backlog.write_out(faults)).await;
        }
        before_sync(self.faults.as_ref()).await;
        self.inner.sync_data().await
    }

    fn uncache(&self, bytes: Range<u64>) {
        self.inner.uncache(bytes);
    }
}
