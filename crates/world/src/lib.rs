//! The outside world of a node: clocks, a disk, a network and random numbers.
//!
//! All code below the `zonemq` binary uses these traits, and tokio's timers, for everything outside the process.
//! [`real`] implements them for the real machine. The simulator has its own implementation, and so runs exactly the
//! same node. [`faulty`] wraps another world to inject faults, and [`AnyWorld`] hides which one it is.

mod address;
mod any;
mod copy;
pub mod faulty;
#[cfg(unix)]
mod os_errors;
#[cfg(unix)]
mod ownership;
#[cfg(unix)]
pub mod real;
mod ticks;

use std::future::Future;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::ops::Range;
use std::path::Path;
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite};

pub use address::{Address, Host, InvalidAddress};
pub use any::{AnyClock, AnyDisk, AnyFile, AnyListener, AnyNetwork, AnyRandom, AnyStream, AnyWorld, Stream};
pub use copy::{copy_file, link_or_copy};
#[cfg(unix)]
pub use ownership::give_to_folder_owner;
pub use ticks::Ticks;

/// A duration in whole milliseconds.
pub const fn millis(duration: Duration) -> u64 {
    duration.as_secs() * 1_000 + duration.subsec_millis() as u64
}

/// Whether the disk is full, or the quota of this user is used up. This ends when files are removed.
pub fn is_lack_of_space(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)
}

/// Everything outside the process: clocks, a disk, a network and random numbers.
pub trait World: Clone + Send + Sync + 'static {
    /// The clocks.
    type Clock: Clock;
    /// The durable files.
    type Disk: Disk;
    /// The connections to other nodes and to clients.
    type Network: Network;
    /// The random numbers.
    type Random: Random;

    /// The clocks of this node.
    fn clock(&self) -> &Self::Clock;
    /// The disk of this node.
    fn disk(&self) -> &Self::Disk;
    /// The network as this node sees it.
    fn network(&self) -> &Self::Network;
    /// This node's source of random numbers.
    fn random(&self) -> &Self::Random;
    /// The certificates (DER) of the authorities that this machine trusts. May block.
    fn trusted_certificates(&self) -> Vec<Vec<u8>> {
        Vec::new()
    }
    /// Runs CPU-intensive work on another thread, so that it does not delay requests. The simulator runs it at once,
    /// because its runs must not depend on threads. Returns `None` if the work panics.
    fn compute<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> impl Future<Output = Option<T>> + Send {
        async { Some(work()) }
    }
    /// The resources that the node's process uses, if it has a process of its own.
    fn usage(&self) -> Option<Usage> {
        None
    }
}

/// The resources that a process uses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Usage {
    /// The CPU time of all threads since the start.
    pub cpu: Duration,
    /// The resident memory; 0 if the system does not report it.
    pub resident_bytes: u64,
    /// The number of open files, including connections.
    pub open_files: u64,
}

/// The clocks of a machine. The wall clock may jump and drift, so no guarantee may depend on it.
pub trait Clock: Clone + Send + Sync + 'static {
    /// Milliseconds since the Unix epoch.
    fn now_millis(&self) -> u64;

    /// The time since some fixed moment before the start of this process. Never goes back, and includes the time
    /// in which the machine slept.
    fn elapsed(&self) -> Duration;
}

/// A source of random numbers.
pub trait Random: Clone + Send + Sync + 'static {
    /// 64 random bits.
    fn next_u64(&self) -> u64;

    /// 128 random bits.
    fn next_u128(&self) -> u128 {
        u128::from(self.next_u64()) << 64 | u128::from(self.next_u64())
    }

    /// Many random numbers at once, which costs less than drawing each.
    fn fill(&self, numbers: &mut [u64]) {
        numbers.fill_with(|| self.next_u64());
    }

    /// 128 cheap random bits for a label on which nothing depends: a cloned machine may repeat them.
    fn next_label(&self) -> u128 {
        self.next_u128()
    }
}

/// How a file is opened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OpenMode {
    /// An existing file, read-only.
    Read,
    /// An existing file, for reading and writing.
    ReadWrite,
    /// A new file, for reading and writing. It is durable only after the directory was synced as well.
    CreateNew,
}

/// The priority of a task with disk work.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Urgency {
    /// Clients wait for the task.
    Foreground,
    /// Nobody waits for the task. Clients have priority if there are not enough processors.
    Background,
}

/// A disk, whose operations may fail.
///
/// The methods are asynchronous so that a simulated disk can be slow. The real ones block. Call them from a task that
/// was started with [`Disk::spawn`], never from one that serves requests.
pub trait Disk: Clone + Send + Sync + 'static {
    /// An open file.
    type File: DiskFile;

    /// Creates the directory and its missing parents, durably.
    fn create_dir_all(&self, path: &Path) -> impl Future<Output = io::Result<()>> + Send;
    /// The names of the files in a directory, sorted.
    fn list(&self, path: &Path) -> impl Future<Output = io::Result<Vec<String>>> + Send;
    /// Opens a file. If there are too many open files, it waits until one is closed.
    fn open(&self, path: &Path, mode: OpenMode) -> impl Future<Output = io::Result<Self::File>> + Send;
    /// Whether the file at this path is still the open one. It may have been removed or replaced.
    fn is_at(&self, path: &Path, file: &Self::File) -> impl Future<Output = io::Result<bool>> + Send;
    /// Renames a file, and replaces a file that has the new name. Durable after [`Disk::sync_dir`].
    fn rename(&self, from: &Path, to: &Path) -> impl Future<Output = io::Result<()>> + Send;
    /// Gives a file a second name. Durable after [`Disk::sync_dir`]. Fails if the disk has no hard links.
    fn hard_link(&self, _from: &Path, _to: &Path) -> impl Future<Output = io::Result<()>> + Send {
        std::future::ready(Err(io::ErrorKind::Unsupported.into()))
    }
    /// Removes a file. Durable after [`Disk::sync_dir`].
    fn remove(&self, path: &Path) -> impl Future<Output = io::Result<()>> + Send;
    /// The free space on the disk that has this directory, in bytes.
    fn free_bytes(&self, path: &Path) -> impl Future<Output = io::Result<u64>> + Send;
    /// Makes creations, renames and removals in this directory durable.
    fn sync_dir(&self, path: &Path) -> impl Future<Output = io::Result<()>> + Send;
    /// Starts a task with disk work: on a thread of its own on a real machine, as an ordinary task in the simulator.
    /// `name` is the name of the thread.
    fn spawn(&self, name: &str, urgency: Urgency, task: impl Future<Output = ()> + Send + 'static) -> io::Result<()>;
}

/// An open file, addressed by position.
#[expect(clippy::len_without_is_empty, reason = "no caller needs it")]
pub trait DiskFile: Send + Sync + 'static {
    /// The length in bytes.
    fn len(&self) -> impl Future<Output = io::Result<u64>> + Send;
    /// Reads exactly `length` bytes from `offset`. Returns `UnexpectedEof` if the file is shorter.
    fn read_at(&self, offset: u64, length: usize) -> impl Future<Output = io::Result<Vec<u8>>> + Send;
    /// Reads from the page cache. Returns `None` if it would have to wait for the disk.
    fn read_cached(&self, offset: u64, length: usize) -> Option<Vec<u8>>;
    /// Writes all bytes at `offset`, and extends the file if necessary. Durable after [`DiskFile::sync_data`].
    fn write_at(&self, offset: u64, bytes: &[u8]) -> impl Future<Output = io::Result<()>> + Send;
    /// Sets the length of the file and allocates its blocks, which read as zeros. Returns `Unsupported` if the system
    /// cannot do this.
    fn allocate(&self, length: u64) -> impl Future<Output = io::Result<()>> + Send;
    /// Calls fdatasync: everything written before is durable when it returns. After an error the data may never become
    /// durable, and the file must not be trusted or synced again.
    fn sync_data(&self) -> impl Future<Output = io::Result<()>> + Send;
    /// Drops durable data from the page cache, because it will not be read soon. Only a hint.
    fn uncache(&self, bytes: Range<u64>);
}

/// A network of stream connections.
pub trait Network: Clone + Send + Sync + 'static {
    /// A connection.
    type Stream: AsyncRead + AsyncWrite + Send + Unpin + 'static;
    /// A bound listener.
    type Listener: Listener<Stream = Self::Stream>;

    /// Listens on an address. Port 0 chooses a free one.
    fn bind(&self, address: SocketAddr) -> impl Future<Output = io::Result<Self::Listener>> + Send;
    /// Listens on all IPv6 addresses, and leaves this port of the IPv4 addresses to another listener.
    fn bind_ipv6_only(&self, _port: u16) -> io::Result<Self::Listener> {
        Err(io::ErrorKind::Unsupported.into())
    }
    /// Resolves a host name. For callers that must know the target before they connect.
    fn look_up(&self, address: &Address) -> impl Future<Output = io::Result<Vec<SocketAddr>>> + Send {
        let found = match &address.host {
            Host::Ip(ip) => Ok(vec![SocketAddr::new(*ip, address.port)]),
            Host::Name(_) => Err(io::Error::other("this network has no names")),
        };
        std::future::ready(found)
    }
    /// The address of this machine from which a connection to the given address would come, if it is known. Nothing is
    /// sent.
    fn source_address(&self, _to: SocketAddr) -> Option<IpAddr> {
        None
    }
    /// Opens a connection. The caller sets the deadline.
    fn connect(&self, address: &Address) -> impl Future<Output = io::Result<Self::Stream>> + Send;
    /// Like [`Network::connect`], but the connection is reset when it is dropped, so that undelivered data is not sent
    /// again. A network without resets closes the connection instead.
    fn connect_abortive(&self, address: &Address) -> impl Future<Output = io::Result<Self::Stream>> + Send {
        self.connect(address)
    }
}

/// Accepts connections.
pub trait Listener: Send + Sync + 'static {
    /// A connection.
    type Stream: AsyncRead + AsyncWrite + Send + Unpin + 'static;

    /// The local address.
    fn local_addr(&self) -> io::Result<SocketAddr>;
    /// Waits for the next connection.
    fn accept(&self) -> impl Future<Output = io::Result<(Self::Stream, SocketAddr)>> + Send;
}
