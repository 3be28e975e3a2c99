//! Errors of the log, with advice for the operator.
//!
//! The [glossary](crate#glossary) explains *end mark*.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

/// An error of the file system.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{}: {source}", path.display())]
pub struct DiskError {
    /// The file or directory.
    pub path: PathBuf,
    /// The error of the system.
    pub source: Arc<io::Error>,
}

impl DiskError {
    pub(crate) fn new(path: &Path, source: io::Error) -> Self {
        DiskError { path: path.to_owned(), source: Arc::new(source) }
    }
}

/// The log cannot be written any more. Records that were not acknowledged may or may not exist when it is opened again.
#[derive(Clone, Debug, thiserror::Error)]
pub enum WalFailed {
    /// A write or an fdatasync has failed. It is never retried: the kernel may have dropped the data and report success
    /// the next time.
    #[error("the log cannot be written: {0}")]
    Disk(DiskError),
    /// The files were removed: new records would be lost with the process.
    #[error(
        "{} is gone: the data directory of this node was removed or replaced while it was running",
        .0.display()
    )]
    Removed(PathBuf),
    /// [`Wal::close`](crate::Wal::close) was called.
    #[error("the log was closed")]
    Closed,
}

impl From<DiskError> for WalFailed {
    fn from(error: DiskError) -> Self {
        match error.source.kind() {
            // The log never removes files that it needs.
            io::ErrorKind::NotFound => WalFailed::Removed(error.path),
            _ => WalFailed::Disk(error),
        }
    }
}

/// Why the log cannot be opened.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "plain data")]
pub enum OpenError {
    /// The file system reported an error.
    #[error("cannot open the log: {0}")]
    Disk(#[from] DiskError),
    /// A file has the name of a segment, but no valid header. The votes in it may be lost.
    #[error(
        "the log is damaged: {} is no longer a segment; replace this node's data by a copy, or remove it and let the \
         node rejoin",
        path.display()
    )]
    NotASegment { path: PathBuf },
    /// The newest segment is not the file that the end mark describes. Its records must not be mistaken for this node's
    /// records.
    #[error(
        "the log is damaged: {} belongs to another log than the files end-mark-* beside it; restore the file, or remove \
         this node's data and let the node rejoin. If a release before 0.4.0 has run last, delete only end-mark-*",
        path.display()
    )]
    ForeignSegment { path: PathBuf },
    /// A segment is missing that is still needed.
    #[error(
        "the log is damaged: {} is missing; restore the file, or remove this node's data and let the node rejoin",
        path.display()
    )]
    SegmentMissing {
        /// The path of the segment.
        path: PathBuf,
    },
    /// Another release of zonemq wrote this log.
    #[error(
        "{} has log format {version}, which this release does not know: start the release that wrote it, or a later \
         one",
        path.display()
    )]
    Version { path: PathBuf, version: u32 },
}
