//! A world whose disk can lose its power. For each sector that was not synced, the test decides whether it survives.

use std::collections::BTreeMap;
use std::future::Future;
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use tokio::time::Instant;
use zonemq_world::real::{RealWorld, Tcp};
use zonemq_world::{Clock, Disk, DiskFile, OpenMode, Urgency, World};

use crate::random_source::RandomSource;

pub(crate) const SECTOR: usize = 512;

#[derive(Clone, Debug)]
pub(crate) struct FakeWorld {
    real: RealWorld,
    clock: FakeClock,
    disk: FakeDisk,
    random: RandomSource,
}

impl FakeWorld {
    pub(crate) fn new(seed: u64) -> Self {
        FakeWorld {
            real: RealWorld::new(),
            clock: FakeClock(Instant::now()),
            disk: FakeDisk::default(),
            random: RandomSource::new(seed),
        }
    }

    /// Returns the same machine after the power is back. Tasks of the earlier process cannot reach its disk.
    pub(crate) fn restarted(&self) -> Self {
        let mut world = self.clone();
        let mut platter = world.disk.platter();
        platter.life += 1;
        platter.power_off_after = None;
        platter.failing_syncs = false;
        platter.failing_operation = None;
        let life = platter.life;
        drop(platter);
        world.disk.life = life;
        world
    }

    pub(crate) fn fake_disk(&self) -> &FakeDisk {
        &self.disk
    }
}

/// The paused time of tokio since the world began, so that what the log measures is the same in each run.
#[derive(Clone, Debug)]
pub(crate) struct FakeClock(Instant);

impl Clock for FakeClock {
    fn now_millis(&self) -> u64 {
        self.elapsed().as_millis().try_into().unwrap()
    }

    fn elapsed(&self) -> Duration {
        self.0.elapsed()
    }
}

impl World for FakeWorld {
    type Clock = FakeClock;
    type Disk = FakeDisk;
    type Network = Tcp;
    type Random = RandomSource;

    fn clock(&self) -> &FakeClock {
        &self.clock
    }
    fn disk(&self) -> &FakeDisk {
        &self.disk
    }
    fn network(&self) -> &Tcp {
        self.real.network()
    }
    fn random(&self) -> &RandomSource {
        &self.random
    }
}

#[derive(Clone, Debug, Default)]
pub(crate) struct FakeDisk {
    platter: Arc<Mutex<DiskState>>,
    life: u64,
}

#[derive(Debug, Default)]
struct DiskState {
    life: u64,
    files: Vec<FileState>,
    names: BTreeMap<PathBuf, usize>,
    durable_names: BTreeMap<PathBuf, usize>,
    /// How many more operations succeed.
    power_off_after: Option<u64>,
    failing_syncs: bool,
    /// After how many more operations a single one fails like this.
    failing_operation: Option<(u64, io::ErrorKind)>,
    /// Whether a segment was replaced by another file.
    has_replaced_a_segment: bool,
    operations: u64,
    /// If the disk is full: how long it takes until a new file is refused.
    refuses_new_files_after: Option<Duration>,
    sync_time: Duration,
}

#[derive(Clone, Debug, Default)]
struct FileState {
    durable: Vec<u8>,
    /// The content that readers see.
    current: Vec<u8>,
    /// Writes since the last sync, in order. A failed sync clears this list: the data can still be read, but no later
    /// sync makes it durable.
    pending: Vec<(usize, Vec<u8>)>,
    /// Whether the whole file was dropped from the page cache.
    is_uncached: bool,
}

fn put(bytes: &mut Vec<u8>, offset: usize, written: &[u8]) {
    let end = offset + written.len();
    if bytes.len() < end {
        bytes.resize(end, 0);
    }
    bytes[offset..end].copy_from_slice(written);
}

fn is_segment(path: &Path) -> bool {
    path.extension().is_some_and(|name| name == "log")
}

impl DiskState {
    fn segments(&self) -> Vec<usize> {
        let names = self.names.iter();
        let segments = names.filter(|(name, _)| is_segment(name));
        segments.map(|(_, number)| *number).collect()
    }
}

impl FakeDisk {
    fn platter(&self) -> MutexGuard<'_, DiskState> {
        self.platter.lock().unwrap()
    }

    /// Starts an operation, which fails if the power is off.
    fn operate(&self) -> io::Result<MutexGuard<'_, DiskState>> {
        let mut platter = self.platter();
        if platter.life != self.life {
            return Err(io::Error::other("this machine has crashed"));
        }
        match &mut platter.power_off_after {
            Some(0) => return Err(io::Error::other("the power is off")),
            Some(left) => *left -= 1,
            None => {}
        }
        platter.operations += 1;
        Ok(platter)
    }

    /// Whether the current operation is the one that fails.
    fn fails(platter: &mut DiskState) -> io::Result<()> {
        match &mut platter.failing_operation {
            None => Ok(()),
            Some((0, kind)) => {
                let error = (*kind).into();
                platter.failing_operation = None;
                Err(error)
            }
            Some((left, _)) => {
                *left -= 1;
                Ok(())
            }
        }
    }

    /// After this many more operations, a single one fails.
    pub(crate) fn fail_operation_after(&self, operations: u64, kind: io::ErrorKind) {
        self.platter().failing_operation = Some((operations, kind));
    }

    /// Whether the name of a segment was given to another file.
    pub(crate) fn has_replaced_a_segment(&self) -> bool {
        self.platter().has_replaced_a_segment
    }

    /// Whether the injected failure has happened.
    pub(crate) fn has_failed(&self) -> bool {
        self.platter().failing_operation.is_none()
    }

    /// The number of operations so far.
    pub(crate) fn operations(&self) -> u64 {
        self.platter().operations
    }

    pub(crate) fn power_off_after(&self, operations: u64) {
        self.platter().power_off_after = Some(operations);
    }

    pub(crate) fn refuse_new_files_after(&self, time: Duration) {
        self.platter().refuses_new_files_after = Some(time);
    }

    pub(crate) fn slow_syncs(&self, time: Duration) {
        self.platter().sync_time = time;
    }

    pub(crate) fn fail_syncs(&self) {
        self.platter().failing_syncs = true;
    }

    pub(crate) fn heal(&self) {
        self.platter().failing_syncs = false;
    }

    /// Cuts the power. `keep` decides for each unsynced sector of each write whether it survives.
    pub(crate) fn lose_power(&self, mut keep: impl FnMut() -> bool) {
        let mut platter = self.platter();
        for file in &mut platter.files {
            for (offset, written) in std::mem::take(&mut file.pending) {
                let mut at = 0;
                while at < written.len() {
                    let to_boundary = SECTOR - (offset + at) % SECTOR;
                    let next = (at + to_boundary).min(written.len());
                    if keep() {
                        put(&mut file.durable, offset + at, &written[at..next]);
                    }
                    at = next;
                }
            }
        }
        for file in &mut platter.files {
            file.current.clone_from(&file.durable);
        }
        if keep() {
            platter.durable_names = platter.names.clone();
        } else {
            platter.names = platter.durable_names.clone();
        }
    }

    /// Cuts the power. Only this many unsynced bytes of segments survive.
    pub(crate) fn lose_power_after_bytes(&self, bytes: usize) {
        let mut left = bytes;
        let mut platter = self.platter();
        for number in platter.segments() {
            let file = &mut platter.files[number];
            for (offset, written) in std::mem::take(&mut file.pending) {
                let kept = written.len().min(left);
                put(&mut file.durable, offset, &written[..kept]);
                left -= kept;
            }
        }
        for file in &mut platter.files {
            file.pending.clear();
            file.current.clone_from(&file.durable);
        }
        platter.names = platter.durable_names.clone();
    }

    /// The number of unsynced sectors in all files.
    pub(crate) fn pending_sectors(&self) -> usize {
        let platter = self.platter();
        let pending = platter.files.iter().flat_map(|it| &it.pending);
        pending.map(|(offset, written)| (offset + written.len()).div_ceil(SECTOR) - offset / SECTOR).sum()
    }

    /// The number of unsynced bytes in segments.
    pub(crate) fn pending_bytes(&self) -> usize {
        let platter = self.platter();
        let segments = platter.segments();
        segments.iter().flat_map(|number| &platter.files[*number].pending).map(|(_, written)| written.len()).sum()
    }

    /// Returns an independent copy.
    pub(crate) fn copy(&self) -> FakeDisk {
        let platter = self.platter();
        let copy = DiskState {
            life: platter.life,
            files: platter.files.clone(),
            names: platter.names.clone(),
            durable_names: platter.durable_names.clone(),
            power_off_after: None,
            failing_syncs: false,
            failing_operation: None,
            has_replaced_a_segment: false,
            operations: 0,
            refuses_new_files_after: None,
            sync_time: Duration::ZERO,
        };
        FakeDisk { platter: Arc::new(Mutex::new(copy)), life: self.life }
    }

    /// Changes the content of a file, durably.
    pub(crate) fn edit<T>(&self, path: &Path, edit: impl FnOnce(&mut Vec<u8>) -> T) -> T {
        let mut platter = self.platter();
        let number = platter.names[path];
        let file = &mut platter.files[number];
        let result = edit(&mut file.current);
        file.durable.clone_from(&file.current);
        result
    }

    pub(crate) fn durable_len(&self, path: &Path) -> usize {
        let platter = self.platter();
        platter.files[platter.names[path]].durable.len()
    }

    /// The files that were dropped from the page cache.
    pub(crate) fn uncached(&self) -> Vec<PathBuf> {
        let platter = self.platter();
        let files = platter.names.iter();
        let uncached = files.filter(|(_, number)| platter.files[**number].is_uncached);
        uncached.map(|(path, _)| path.clone()).collect()
    }

    pub(crate) fn paths(&self) -> Vec<PathBuf> {
        self.platter().names.keys().cloned().collect()
    }

    /// The paths of the segment files, in order.
    pub(crate) fn segments(&self) -> Vec<PathBuf> {
        let paths = self.paths().into_iter();
        paths.filter(|path| is_segment(path)).collect()
    }

    pub(crate) fn forget(&self, path: &Path) {
        self.platter().names.remove(path);
    }
}

impl FakeWorld {
    /// The same machine with another disk.
    pub(crate) fn with_disk(&self, disk: FakeDisk) -> Self {
        FakeWorld { disk, ..self.clone() }
    }
}

impl Disk for FakeDisk {
    type File = FakeFile;

    async fn create_dir_all(&self, _path: &Path) -> io::Result<()> {
        self.operate().map(drop)
    }

    async fn list(&self, path: &Path) -> io::Result<Vec<String>> {
        let platter = self.operate()?;
        let inside = platter.names.keys().filter_map(|name| name.strip_prefix(path).ok());
        Ok(inside.map(|name| name.display().to_string()).collect())
    }

    async fn open(&self, path: &Path, mode: OpenMode) -> io::Result<FakeFile> {
        let refused_after = self.platter().refuses_new_files_after;
        if let Some(time) = refused_after.filter(|_| mode == OpenMode::CreateNew) {
            tokio::time::sleep(time).await;
            return Err(io::ErrorKind::StorageFull.into());
        }
        let mut platter = self.operate()?;
        Self::fails(&mut platter)?;
        let known = platter.names.get(path).copied();
        let number = match (mode, known) {
            (OpenMode::CreateNew, Some(_)) => return Err(io::ErrorKind::AlreadyExists.into()),
            (OpenMode::CreateNew, None) => {
                platter.files.push(FileState::default());
                let number = platter.files.len() - 1;
                platter.names.insert(path.to_owned(), number);
                number
            }
            (_, Some(number)) => number,
            (_, None) => return Err(io::ErrorKind::NotFound.into()),
        };
        drop(platter);
        Ok(FakeFile { disk: self.clone(), number })
    }

    async fn is_at(&self, path: &Path, file: &FakeFile) -> io::Result<bool> {
        Ok(self.operate()?.names.get(path) == Some(&file.number))
    }

    async fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        let mut platter = self.operate()?;
        Self::fails(&mut platter)?;
        let number = platter.names.remove(from).ok_or(io::ErrorKind::NotFound)?;
        let replaced = platter.names.insert(to.to_owned(), number);
        platter.has_replaced_a_segment |= replaced.is_some();
        Ok(())
    }

    async fn remove(&self, path: &Path) -> io::Result<()> {
        let mut platter = self.operate()?;
        Self::fails(&mut platter)?;
        let removed = platter.names.remove(path);
        removed.map(drop).ok_or(io::ErrorKind::NotFound.into())
    }

    async fn free_bytes(&self, _path: &Path) -> io::Result<u64> {
        Ok(u64::MAX)
    }

    async fn sync_dir(&self, _path: &Path) -> io::Result<()> {
        let mut platter = self.operate()?;
        Self::fails(&mut platter)?;
        platter.durable_names = platter.names.clone();
        Ok(())
    }

    fn spawn(&self, _name: &str, _urgency: Urgency, task: impl Future<Output = ()> + Send + 'static) -> io::Result<()> {
        tokio::spawn(task);
        Ok(())
    }
}

#[derive(Debug)]
pub(crate) struct FakeFile {
    disk: FakeDisk,
    number: usize,
}

impl DiskFile for FakeFile {
    async fn len(&self) -> io::Result<u64> {
        let platter = self.disk.operate()?;
        Ok(platter.files[self.number].current.len() as u64)
    }

    async fn read_at(&self, offset: u64, length: usize) -> io::Result<Vec<u8>> {
        let platter = self.disk.operate()?;
        let offset = usize::try_from(offset).unwrap();
        let bytes = &platter.files[self.number].current;
        let read = bytes.get(offset..offset + length);
        read.map(<[u8]>::to_vec).ok_or(io::ErrorKind::UnexpectedEof.into())
    }

    fn read_cached(&self, offset: u64, length: usize) -> Option<Vec<u8>> {
        let platter = self.disk.operate().ok()?;
        let offset = usize::try_from(offset).unwrap();
        let bytes = &platter.files[self.number].current;
        bytes.get(offset..offset + length).map(<[u8]>::to_vec)
    }

    async fn write_at(&self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        // Let other tasks run between any two operations.
        tokio::task::yield_now().await;
        let mut platter = self.disk.operate()?;
        FakeDisk::fails(&mut platter)?;
        let offset = usize::try_from(offset).unwrap();
        let file = &mut platter.files[self.number];
        put(&mut file.current, offset, bytes);
        file.pending.push((offset, bytes.to_vec()));
        Ok(())
    }

    async fn allocate(&self, length: u64) -> io::Result<()> {
        let start = self.len().await?;
        let zeros = vec![0; usize::try_from(length.saturating_sub(start)).unwrap()];
        self.write_at(start, &zeros).await
    }

    async fn sync_data(&self) -> io::Result<()> {
        // Other tasks run while a real disk works.
        tokio::task::yield_now().await;
        let time = self.disk.platter().sync_time;
        if !time.is_zero() {
            tokio::time::sleep(time).await;
        }
        let mut platter = self.disk.operate()?;
        let mut synced = FakeDisk::fails(&mut platter);
        if platter.failing_syncs {
            synced = Err(io::Error::other("input/output error"));
        }
        let file = &mut platter.files[self.number];
        let pending = std::mem::take(&mut file.pending);
        synced?;
        for (offset, written) in pending {
            put(&mut file.durable, offset, &written);
        }
        Ok(())
    }

    fn uncache(&self, bytes: Range<u64>) {
        // Everything is in memory: only the call is recorded.
        let file = &mut self.disk.platter().files[self.number];
        file.is_uncached = bytes == (0..file.current.len() as u64);
    }
}
