//! The options for opening a log, and the progress of opening it.
//!
//! The [glossary](crate#glossary) explains *end mark*.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

/// The location and the limits of a log.
#[derive(Clone, Debug)]
pub struct Options {
    /// The directory for the files of the log and nothing else. Created if it is missing.
    pub directory: PathBuf,
    /// The size of a segment, unless a single batch needs a larger one. Segments are preallocated, and space is freed in
    /// this unit.
    pub segment_bytes: u64,
    /// The maximum number of full segments that are kept open for readers, at least one. Others are opened when they are
    /// read.
    pub open_segments: usize,
    /// Reports how much of the log was read while it is opened.
    pub progress: Progress,
}

/// When the end mark is written. If a disk loses a write that the mark does not cover yet, that looks like a torn write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Marking {
    /// Within 100 ms after each write, if a sync takes less than 50 ms and the disk has room for the mark.
    Background,
    /// Before each write is acknowledged. A small write is copied behind the mark, and both files are synced at once. A large
    /// one waits for a second sync. If the disk has no room for the mark, the write is acknowledged without it.
    EachWrite,
}

/// The number of bytes that must be read before a node can serve, and the number that were read. Clones share the
/// counters.
#[derive(Clone, Debug, Default)]
pub struct Progress(Arc<Counts>);

#[derive(Debug, Default)]
struct Counts {
    done: AtomicU64,
    total: AtomicU64,
}

impl Progress {
    /// Adds to the bytes that must be read.
    pub fn add_total(&self, bytes: u64) {
        self.0.total.fetch_add(bytes, Ordering::Relaxed);
    }

    /// Adds to the bytes that were read.
    pub fn add_done(&self, bytes: u64) {
        self.0.done.fetch_add(bytes, Ordering::Relaxed);
    }

    /// The number of bytes that were read.
    pub fn done_bytes(&self) -> u64 {
        self.0.done.load(Ordering::Relaxed)
    }

    /// The number of bytes that must be read, as far as it is known. It may grow.
    pub fn total_bytes(&self) -> u64 {
        self.0.total.load(Ordering::Relaxed)
    }
}
