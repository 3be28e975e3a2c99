//! Reads and writes the two files of the end mark.
//!
//! The files are overwritten alternately (double buffering), and each mark has a sequence number and a checksum. The
//! valid mark with the higher number counts. The file with the latest durable mark is never written, so a torn write
//! leaves the previous mark.
//!
//! The [glossary](crate#glossary) explains *end mark*.

use std::io;
use std::path::{Path, PathBuf};

use zonemq_bug_injection::{Bug, is_injected};
use zonemq_world::{Disk, DiskFile, OpenMode};

use super::EndMark;
use crate::error::DiskError;
use crate::segment_file::fill_with_zeros;

/// The names of the files with the end mark, in the directory of the log.
pub const END_MARK_FILES: [&str; 2] = ["end-mark-0", "end-mark-1"];
/// The preallocated size of each file, so that it can be written on a full disk. A group needs about 100 bytes.
const RESERVED_BYTES: u64 = 16 << 10;
/// The maximum number of bytes that are read of a file, whatever its length is.
const MAX_BYTES: usize = 16 << 20;

/// Reads the latest valid mark, and its sequence number.
pub(crate) async fn load(disk: &impl Disk, directory: &Path) -> Result<Option<(u64, EndMark)>, DiskError> {
    let mut marks = Vec::new();
    let mut failure = None;
    for path in END_MARK_FILES.map(|name| directory.join(name)) {
        let read = async {
            let file = disk.open(&path, OpenMode::Read).await?;
            let length = usize::try_from(file.len().await?).unwrap_or(MAX_BYTES);
            file.read_at(0, length.min(MAX_BYTES)).await
        };
        match read.await {
            Ok(bytes) => marks.extend(EndMark::decode(&bytes)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => failure = Some(DiskError::new(&path, error)),
        }
    }
    match failure {
        Some(error) if marks.is_empty() => return Err(error),
        Some(error) => tracing::warn!(%error, "one end mark cannot be read: using the other"),
        None => {}
    }
    Ok(marks.into_iter().max_by_key(|(sequence, _)| *sequence))
}

/// Writes marks to the two files alternately.
pub(crate) struct MarkFiles<D: Disk> {
    disk: D,
    directory: PathBuf,
    /// The sequence number of the latest durable mark.
    sequence: u64,
    /// The open files. `None` before the first write, and after a failed one.
    open: Option<[D::File; 2]>,
}

impl<D: Disk> MarkFiles<D> {
    /// Continues after the mark with this sequence number.
    pub(crate) fn new(disk: &D, directory: &Path, sequence: u64) -> Self {
        MarkFiles { disk: disk.clone(), directory: directory.to_owned(), sequence, open: None }
    }

    /// Replaces the older mark, durably. After an error, the next call writes all of the same file again.
    pub(crate) async fn write(&mut self, mark: &EndMark) -> Result<(), DiskError> {
        let sequence = self.sequence.wrapping_add(1);
        let file_index = usize::from(sequence % 2 == 1);
        let open = self.open.take();
        let written = async {
            let files = match open {
                Some(files) => files,
                None => self.open_both().await?,
            };
            files[file_index].write_at(0, &mark.encode(sequence)).await?;
            let synced = files[file_index].sync_data().await;
            // An error here would stop the node before its acknowledgement, and so hide the injected bug.
            if !is_injected(Bug::SyncErrorIgnored) {
                synced?;
            }
            Ok(files)
        };
        let failed = |source| DiskError::new(&self.directory.join(END_MARK_FILES[file_index]), source);
        self.open = Some(written.await.map_err(failed)?);
        self.sequence = sequence;
        Ok(())
    }

    async fn open_both(&self) -> io::Result<[D::File; 2]> {
        let mut is_new = false;
        let first = self.open_one(END_MARK_FILES[0], &mut is_new).await?;
        let second = self.open_one(END_MARK_FILES[1], &mut is_new).await?;
        if is_new || self.sequence == 0 {
            self.disk.sync_dir(&self.directory).await?;
        }
        Ok([first, second])
    }

    async fn open_one(&self, name: &str, is_new: &mut bool) -> io::Result<D::File> {
        let path = self.directory.join(name);
        let file = match self.disk.open(&path, OpenMode::ReadWrite).await {
            Err(error) if error.kind() == io::ErrorKind::NotFound => self.disk.open(&path, OpenMode::CreateNew).await?,
            opened => opened?,
        };
        let length = file.len().await?;
        if length < RESERVED_BYTES {
            *is_new = true;
            fill_with_zeros(&file, length, RESERVED_BYTES).await?;
            file.sync_data().await?;
        }
        Ok(file)
    }
}
