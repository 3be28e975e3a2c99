//! The real world: system clocks, files, TCP and random numbers.

mod tcp;

use std::fs::{DirBuilder, File, OpenOptions};
use std::future::Future;
use std::io;
#[cfg(target_os = "linux")]
use std::io::IoSliceMut;
#[cfg(target_os = "linux")]
use std::num::NonZeroU64;
use std::ops::Range;
use std::os::unix::fs::{DirBuilderExt, FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use rand::RngExt;
use rand::rand_core::UnwrapErr;
use rand::rngs::SysRng;
use rustix::fs::{Mode, OFlags, fsync};
use rustix::io::{Errno, retry_on_intr};
use rustix::time::{ClockId, clock_gettime};
use tokio::time::sleep;

pub use self::tcp::Tcp;
use crate::os_errors::{has_no_folder_syncs, is_lack_of_files};
use crate::ownership::give_to_folder_owner;
use crate::{Clock, Disk, DiskFile, OpenMode, Random, Urgency, Usage, World};

/// The pause before another attempt if there are too many open files.
const OPEN_RETRY_PAUSE: Duration = Duration::from_millis(50);
/// Only the owner may read or write in a directory.
const OWNER_ONLY_MODE: u32 = 0o700;
/// The clock that continues while the machine sleeps. The clock of `Instant` stands still, on Linux and on macOS.
#[cfg(target_os = "linux")]
const SINCE_BOOT: ClockId = ClockId::Boottime;
#[cfg(not(target_os = "linux"))]
const SINCE_BOOT: ClockId = ClockId::Monotonic;

/// The machine on which this process runs.
#[derive(Clone, Debug, Default)]
pub struct RealWorld {
    clock: SystemClock,
    disk: FileSystem,
    network: Tcp,
    random: OsRandom,
}

impl RealWorld {
    /// Creates the world.
    pub fn new() -> Self {
        Self::default()
    }

    /// Creates a world whose syncs do nothing, for data that is never read after the machine has stopped.
    pub fn without_syncs() -> Self {
        let mut world = Self::default();
        world.disk.skips_syncs = true;
        world
    }
}

impl World for RealWorld {
    type Clock = SystemClock;
    type Disk = FileSystem;
    type Network = Tcp;
    type Random = OsRandom;

    fn clock(&self) -> &SystemClock {
        &self.clock
    }
    fn disk(&self) -> &FileSystem {
        &self.disk
    }
    fn network(&self) -> &Tcp {
        &self.network
    }
    fn random(&self) -> &OsRandom {
        &self.random
    }
    fn trusted_certificates(&self) -> Vec<Vec<u8>> {
        let found = rustls_native_certs::load_native_certs();
        for error in found.errors {
            tracing::warn!(%error, "cannot read the certificates that this machine trusts");
        }
        let certificates = found.certs.into_iter();
        certificates.map(|it| it.as_ref().to_vec()).collect()
    }
    async fn compute<T: Send + 'static>(&self, work: impl FnOnce() -> T + Send + 'static) -> Option<T> {
        tokio::task::spawn_blocking(work).await.ok()
    }
    fn usage(&self) -> Option<Usage> {
        let cpu = clock_gettime(ClockId::ProcessCPUTime);
        let open_files = std::fs::read_dir("/dev/fd").map_or(0, Iterator::count);
        Some(Usage {
            cpu: Duration::try_from(cpu).unwrap_or_default(),
            resident_bytes: resident_bytes().unwrap_or(0),
            open_files: open_files as u64,
        })
    }
}

/// Reads the resident memory from a file that only Linux has.
fn resident_bytes() -> Option<u64> {
    let status = std::fs::read_to_string("/proc/self/status").ok()?;
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"))?;
    let kibibytes: u64 = line.trim().strip_suffix(" kB")?.parse().ok()?;
    Some(kibibytes * 1024)
}

/// The system clocks.
#[derive(Clone, Debug, Default)]
pub struct SystemClock;

impl Clock for SystemClock {
    fn now_millis(&self) -> u64 {
        // A clock before 1970 reads as 1970. The state machine makes sure that stamps never go back.
        let since = SystemTime::now().duration_since(UNIX_EPOCH);
        u64::try_from(since.unwrap_or_default().as_millis()).unwrap_or(u64::MAX)
    }

    fn elapsed(&self) -> Duration {
        // The time since boot is never negative.
        Duration::try_from(clock_gettime(SINCE_BOOT)).unwrap_or_default()
    }
}

/// Random numbers of the kernel. A generator in this process would repeat its numbers if the virtual machine was cloned
/// or reset with its memory. Panics if the kernel provides none.
#[derive(Clone, Debug, Default)]
pub struct OsRandom;

impl Random for OsRandom {
    fn next_u64(&self) -> u64 {
        UnwrapErr(SysRng).random()
    }

    fn next_u128(&self) -> u128 {
        let mut number = [0_u128];
        UnwrapErr(SysRng).fill(&mut number);
        number[0]
    }

    fn fill(&self, numbers: &mut [u64]) {
        UnwrapErr(SysRng).fill(numbers);
    }

    fn next_label(&self) -> u128 {
        rand::random()
    }
}

/// The file system. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct FileSystem {
    /// Whether it was logged that directories cannot be synced.
    is_logged: Arc<AtomicBool>,
    skips_syncs: bool,
}

impl FileSystem {
    /// [`Disk::create_dir_all`] without a runtime.
    pub fn create_folder(&self, path: &Path) -> io::Result<()> {
        let parents = create_missing(path)?;
        parents.iter().try_for_each(|parent| self.sync_folder(parent))
    }

    /// [`Disk::sync_dir`] without a runtime. If the file system does not support this, it is logged once and the call
    /// succeeds.
    pub fn sync_folder(&self, path: &Path) -> io::Result<()> {
        if self.skips_syncs {
            return Ok(());
        }
        match File::open(path).and_then(|folder| or_fsync(folder.sync_all(), &folder)) {
            Err(error) if has_no_folder_syncs(&error) => {
                if !self.is_logged.swap(true, Ordering::Relaxed) {
                    tracing::warn!(
                        folder = %path.display(),
                        %error,
                        "this file system cannot sync directories: new files may be lost if the power fails"
                    );
                }
                Ok(())
            }
            synced => synced,
        }
    }
}

/// Creates a directory and its missing parents, accessible only for this user, because they will contain messages.
/// Returns the directories that have a new entry.
fn create_missing(path: &Path) -> io::Result<Vec<PathBuf>> {
    let is_missing = |folder: &&Path| !folder.as_os_str().is_empty() && !folder.exists();
    let missing: Vec<&Path> = path.ancestors().take_while(is_missing).collect();
    let parents = missing.iter().filter_map(|folder| {
        let parent = folder.parent()?;
        // The parent of a relative path.
        let is_current_dir = parent.as_os_str().is_empty();
        Some(if is_current_dir { Path::new(".") } else { parent }.to_owned())
    });
    let parents = parents.collect();
    DirBuilder::new().recursive(true).mode(OWNER_ONLY_MODE).create(path)?;
    // From the top down, so that each directory gets the owner of the one above.
    for folder in missing.iter().rev() {
        // The owner of the parent directory may have replaced this one by a link, which must not be followed.
        let flags = OFlags::DIRECTORY | OFlags::NOFOLLOW | OFlags::CLOEXEC;
        if let Ok(created) = rustix::fs::open(*folder, flags, Mode::empty()) {
            give_to_folder_owner(created, folder);
        }
    }
    Ok(parents)
}

/// Retries an operation that opens a file while there are too many open files.
async fn when_files_are_free<T>(mut open: impl FnMut() -> io::Result<T>) -> io::Result<T> {
    let mut is_logged = false;
    loop {
        match open() {
            Err(error) if is_lack_of_files(&error) => {
                if !is_logged {
                    tracing::warn!(%error, "too many open files: waiting until one is closed");
                }
                is_logged = true;
                sleep(OPEN_RETRY_PAUSE).await;
            }
            opened => return opened,
        }
    }
}

impl Disk for FileSystem {
    type File = OpenFile;

    async fn create_dir_all(&self, path: &Path) -> io::Result<()> {
        for parent in create_missing(path)? {
            self.sync_dir(&parent).await?;
        }
        Ok(())
    }

    async fn list(&self, path: &Path) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        for entry in when_files_are_free(|| std::fs::read_dir(path)).await? {
            // No file of ours has a name that is not UTF-8.
            if let Ok(name) = entry?.file_name().into_string() {
                names.push(name);
            }
        }
        names.sort();
        Ok(names)
    }

    async fn open(&self, path: &Path, mode: OpenMode) -> io::Result<OpenFile> {
        let mut options = OpenOptions::new();
        match mode {
            OpenMode::Read => options.read(true),
            OpenMode::ReadWrite => options.read(true).write(true),
            OpenMode::CreateNew => options.read(true).write(true).create_new(true),
        };
        let file = when_files_are_free(|| options.open(path)).await?;
        if mode == OpenMode::CreateNew {
            give_to_folder_owner(&file, path);
            disable_copy_on_write(&file);
        }
        Ok(OpenFile { file, skips_syncs: self.skips_syncs })
    }

    async fn is_at(&self, path: &Path, file: &OpenFile) -> io::Result<bool> {
        let at_path = match std::fs::metadata(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(false),
            at_path => at_path?,
        };
        let open = file.file.metadata()?;
        Ok((at_path.dev(), at_path.ino()) == (open.dev(), open.ino()))
    }

    async fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        std::fs::rename(from, to)
    }

    async fn hard_link(&self, from: &Path, to: &Path) -> io::Result<()> {
        std::fs::hard_link(from, to)
    }

    async fn remove(&self, path: &Path) -> io::Result<()> {
        std::fs::remove_file(path)
    }

    async fn free_bytes(&self, path: &Path) -> io::Result<u64> {
        let space = rustix::fs::statvfs(path)?;
        Ok(space.f_bavail.saturating_mul(space.f_frsize))
    }

    async fn sync_dir(&self, path: &Path) -> io::Result<()> {
        when_files_are_free(|| self.sync_folder(path)).await
    }

    fn spawn(&self, name: &str, urgency: Urgency, task: impl Future<Output = ()> + Send + 'static) -> io::Result<()> {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build()?;
        std::thread::Builder::new()
            .name(name.to_owned())
            // Half of the default: `ulimit -d` counts unused stack too.
            .stack_size(1 << 20)
            .spawn(move || {
                match urgency {
                    Urgency::Foreground => {}
                    Urgency::Background => lower_thread_priority(),
                }
                runtime.block_on(task);
            })?;
        Ok(())
    }
}

/// Disables copy-on-write for a new file on btrfs. Otherwise each overwrite needs new space, and the log could not be
/// written on a full disk although its blocks are allocated. This also disables the checksums of btrfs; the log has its
/// own.
#[cfg(target_os = "linux")]
fn disable_copy_on_write(file: &File) {
    use rustix::fs::{IFlags, ioctl_getflags, ioctl_setflags};
    // Other file systems do not support this flag, and do not need it.
    if let Ok(flags) = ioctl_getflags(file) {
        let _ = ioctl_setflags(file, flags | IFlags::NOCOW);
    }
}

#[cfg(not(target_os = "linux"))]
fn disable_copy_on_write(_file: &File) {}

/// Lowers the priority of this thread. Only Linux can do this for a single thread.
fn lower_thread_priority() {
    const NICENESS: i32 = 10;
    if cfg!(target_os = "linux") {
        // If the system refuses, the thread has the normal priority.
        let _ = rustix::process::setpriority_process(None, NICENESS);
    }
}

/// Falls back to `fsync` if the file system does not support the sync that was tried: on macOS that is `F_FULLFSYNC`,
/// which SMB shares reject. Other errors are returned, because a second sync could succeed although data was lost.
pub fn or_fsync(synced: io::Result<()>, file: &File) -> io::Result<()> {
    let unsupported = [Errno::NOTSUP, Errno::OPNOTSUPP, Errno::NOTTY];
    match synced.as_ref().err().and_then(Errno::from_io_error) {
        Some(number) if unsupported.contains(&number) => Ok(retry_on_intr(|| fsync(file))?),
        _ => synced,
    }
}

/// An open file.
#[derive(Debug)]
pub struct OpenFile {
    file: File,
    skips_syncs: bool,
}

impl DiskFile for OpenFile {
    async fn len(&self) -> io::Result<u64> {
        Ok(self.file.metadata()?.len())
    }

    async fn read_at(&self, offset: u64, length: usize) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; length];
        self.file.read_exact_at(&mut bytes, offset)?;
        Ok(bytes)
    }

    #[cfg(target_os = "linux")]
    fn read_cached(&self, offset: u64, length: usize) -> Option<Vec<u8>> {
        let mut bytes = vec![0; length];
        let into = &mut [IoSliceMut::new(&mut bytes)];
        let flags = rustix::io::ReadWriteFlags::NOWAIT;
        // On an error the caller reads the file normally.
        let read = rustix::io::preadv2(&self.file, into, offset, flags).ok()?;
        (read == length).then_some(bytes)
    }

    #[cfg(not(target_os = "linux"))]
    fn read_cached(&self, _offset: u64, _length: usize) -> Option<Vec<u8>> {
        None
    }

    async fn write_at(&self, offset: u64, bytes: &[u8]) -> io::Result<()> {
        self.file.write_all_at(bytes, offset)
    }

    #[cfg(target_os = "linux")]
    async fn allocate(&self, length: u64) -> io::Result<()> {
        let flags = rustix::fs::FallocateFlags::empty();
        let allocate = || rustix::fs::fallocate(&self.file, flags, 0, length);
        Ok(retry_on_intr(allocate)?)
    }

    #[cfg(not(target_os = "linux"))]
    async fn allocate(&self, _length: u64) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    async fn sync_data(&self) -> io::Result<()> {
        if self.skips_syncs {
            return Ok(());
        }
        or_fsync(self.file.sync_data(), &self.file)
    }

    #[cfg(target_os = "linux")]
    fn uncache(&self, bytes: Range<u64>) {
        let length = NonZeroU64::new(bytes.end.saturating_sub(bytes.start));
        // A length of zero would mean the whole file.
        if length.is_some() {
            let advice = rustix::fs::Advice::DontNeed;
            // This is only a hint, so errors do not matter.
            let _ = rustix::fs::fadvise(&self.file, bytes.start, length, advice);
        }
    }

    #[cfg(not(target_os = "linux"))]
    fn uncache(&self, _bytes: Range<u64>) {}
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn only_an_unsupported_sync_falls_back_to_fsync() {
        let file = tempfile::tempfile().expect("a file");
        let succeeds = |error: Errno| or_fsync(Err(error.into()), &file).is_ok();
        assert_eq!([Errno::NOTSUP, Errno::NOTTY].map(succeeds), [true; 2]);
        assert_eq!([Errno::IO, Errno::NOSPC].map(succeeds), [false; 2]);
        // A pipe cannot be synced, so this shows that `fsync` is called.
        let pipe = File::from(std::os::fd::OwnedFd::from(io::pipe().expect("a pipe").0));
        assert!(or_fsync(Err(Errno::NOTSUP.into()), &pipe).is_err());
    }

    #[test]
    fn new_directories_are_private_and_existing_ones_unchanged() {
        let home = tempfile::tempdir().expect("a folder");
        let mode = |name: &str| {
            let metadata = home.path().join(name).metadata().expect("it is there");
            metadata.permissions().mode() & 0o777
        };
        let there = home.path().join("there");
        std::fs::create_dir(&there).expect("made");
        std::fs::set_permissions(&there, PermissionsExt::from_mode(0o755)).expect("changed");
        let disk = RealWorld::new().disk().clone();
        disk.create_folder(&there.join("new/newer")).expect("made");
        assert_eq!(["there", "there/new", "there/new/newer"].map(mode), [0o755, 0o700, 0o700]);
    }
}
