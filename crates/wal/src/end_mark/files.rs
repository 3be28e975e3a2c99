//! Reads and writes the two files of the end mark.
//!
//! The files are overwritten alternately (double buffering), and each mark has a sequence number and a checksum. The
//! valid mark with the higher number counts. The file with the latest durable mark is never written, so a torn write
//! leaves the previous mark. For the same reason, a [copy](super::copy) is overwritten only when the other file has a durable
//! mark that covers its batch.
//!
//! The [glossary](crate#glossary) explains *end mark*.

use std::io;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use zonemq_bug_injection::{Bug, is_injected};
use zonemq_world::{Disk, DiskFile, OpenMode, is_lack_of_space};

use super::EndMark;
use super::copy::{self, BatchCopy};
use crate::error::DiskError;
use crate::options::Marking;
use crate::segment_file::fill_with_zeros;
use crate::write_batch::checksum_at;

/// The names of the files with the end mark, in the directory of the log.
pub const END_MARK_FILES: [&str; 2] = ["end-mark-0", "end-mark-1"];
/// The preallocated size of each file, so that it can be written on a full disk. A group needs about 100 bytes.
const RESERVED_BYTES: usize = 16 << 10;
/// The same for files that carry copies.
const RESERVED_WITH_COPY: usize = RESERVED_BYTES + copy::MAX_BYTES;
/// The maximum number of bytes that are read of a file, whatever its length is.
const MAX_BYTES: usize = 16 << 20;

/// What a writer must know about the two files.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct FileState {
    /// The sequence number of the latest durable mark; 0 if there is none.
    sequence: u64,
    /// For each file, the offset up to which it may have remains of copies; 0 if it has none.
    copies_end: [usize; 2],
}

/// The content of the two files.
#[derive(Debug, Default)]
pub(crate) struct Loaded {
    pub(crate) state: FileState,
    /// The latest valid mark.
    pub(crate) mark: Option<EndMark>,
    /// The last batch that the mark covers, and the one after it, as far as there are copies of them.
    pub(crate) copies: Vec<BatchCopy>,
}

pub(crate) async fn load(disk: &impl Disk, directory: &Path) -> Result<Loaded, DiskError> {
    let mut state = FileState::default();
    let mut marks = Vec::new();
    let mut failure = None;
    for (path, copies_end) in END_MARK_FILES.map(|name| directory.join(name)).iter().zip(&mut state.copies_end) {
        let read = async {
            let file = disk.open(path, OpenMode::Read).await?;
            let length = usize::try_from(file.len().await?).unwrap_or(MAX_BYTES);
            file.read_at(0, length.min(MAX_BYTES)).await
        };
        match read.await {
            Ok(bytes) => marks.extend(decode(&bytes, copies_end)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => failure = Some(DiskError::new(path, error)),
        }
    }
    match failure {
        Some(error) if marks.is_empty() => return Err(error),
        Some(error) => tracing::warn!(%error, "one end mark cannot be read: using the other"),
        None => {}
    }
    marks.sort_by_key(|(sequence, ..)| *sequence);
    let Some((sequence, mark, next)) = marks.pop() else {
        return Ok(Loaded { state, ..Loaded::default() });
    };
    // The older file's batch may have been torn and replaced, under a release that ignores copies.
    let is_marked = |it: &BatchCopy| {
        (it.segment, it.end() as u64, checksum_at(&it.bytes, 0)) == (mark.segment.header, mark.end, mark.last_write)
    };
    let last = marks.pop().and_then(|(.., copy)| copy).filter(is_marked);
    Ok(Loaded {
        state: FileState { sequence, ..state },
        mark: Some(mark),
        copies: last.into_iter().chain(next).collect(),
    })
}

/// The sequence number, the mark and the copy in a file. Sets `copies_end` for it.
fn decode(bytes: &[u8], copies_end: &mut usize) -> Option<(u64, EndMark, Option<BatchCopy>)> {
    let decoded = EndMark::decode(bytes);
    let rest = decoded.as_ref().map_or(bytes, |(.., rest)| rest);
    let mark_bytes = bytes.len() - rest.len();
    if bytes.len() > RESERVED_BYTES {
        *copies_end = rest.iter().rposition(|byte| *byte != 0).map_or(0, |last| mark_bytes + last + 1);
    }
    let (sequence, mark, _) = decoded?;
    let batch = copy::decode(&bytes[..mark_bytes], rest).zip(usize::try_from(mark.end).ok());
    let copy = batch.map(|(batch, start)| BatchCopy {
        segment: mark.segment.header,
        start,
        bytes: Bytes::copy_from_slice(batch),
    });
    Some((sequence, mark, copy))
}

/// What becomes of the remains of copies behind a new mark. They are invalid there, but may have message bodies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum OldCopies {
    Erase,
    Keep,
}

/// Writes marks to the two files alternately.
pub(crate) struct MarkFiles<D: Disk> {
    disk: D,
    directory: PathBuf,
    marking: Marking,
    state: FileState,
    /// The open files, and the bytes that both have reserved. `None` before the first write, and after a failed one.
    open: Option<([D::File; 2], usize)>,
}

impl<D: Disk> MarkFiles<D> {
    /// Continues with files in this state.
    pub(crate) fn new(disk: &D, directory: &Path, marking: Marking, state: FileState) -> Self {
        MarkFiles { disk: disk.clone(), directory: directory.to_owned(), marking, state, open: None }
    }

    /// Whether either file may have a part of a copy.
    pub(crate) fn has_copies(&self) -> bool {
        self.state.copies_end != [0, 0]
    }

    /// Replaces the older mark, durably. After an error, the next call writes all of the same file again.
    pub(crate) async fn write(&mut self, mark: &EndMark, old_copies: OldCopies) -> Result<(), DiskError> {
        let (number, sequence) = self.next();
        let mut bytes = mark.encode(sequence);
        if old_copies == OldCopies::Keep {
            return self.put(&bytes).await;
        }
        bytes.resize(bytes.len().max(self.state.copies_end[number]), 0);
        self.put(&bytes).await?;
        self.state.copies_end[number] = 0;
        Ok(())
    }

    /// Like [`Self::write`], with a copy of the batch that follows the mark. Returns `false`, and writes nothing, if the files
    /// have no room for that.
    pub(crate) async fn write_with_copy(&mut self, mark: &EndMark, batch: &[u8]) -> Result<bool, DiskError> {
        let (number, sequence) = self.next();
        let mut bytes = mark.encode(sequence);
        if !is_injected(Bug::LastWriteNotCopied) {
            copy::append(&mut bytes, batch);
        }
        if self.open.as_ref().is_none_or(|(_, reserved)| bytes.len() > *reserved) {
            return Ok(false);
        }
        self.state.copies_end[number] = bytes.len().max(self.state.copies_end[number]);
        self.put(&bytes).await.map(|()| true)
    }

    /// The number of the file and the sequence number of the next mark.
    fn next(&self) -> (usize, u64) {
        let sequence = self.state.sequence.wrapping_add(1);
        (usize::from(sequence % 2 == 1), sequence)
    }

    async fn put(&mut self, bytes: &[u8]) -> Result<(), DiskError> {
        let (number, sequence) = self.next();
        let open = self.open.take();
        let written = async {
            let (files, reserved) = match open {
                Some(open) => open,
                None => self.open_both().await?,
            };
            files[number].write_at(0, bytes).await?;
            let synced = files[number].sync_data().await;
            // An error here would stop the node before its acknowledgement, and so hide the injected bug.
            if !is_injected(Bug::SyncErrorIgnored) {
                synced?;
            }
            Ok((files, reserved))
        };
        let failed = |source| DiskError::new(&self.directory.join(END_MARK_FILES[number]), source);
        self.open = Some(written.await.map_err(failed)?);
        self.state.sequence = sequence;
        Ok(())
    }

    async fn open_both(&self) -> io::Result<([D::File; 2], usize)> {
        let mut is_new = false;
        let (first, of_first) = self.open_one(END_MARK_FILES[0], &mut is_new).await?;
        let (second, of_second) = self.open_one(END_MARK_FILES[1], &mut is_new).await?;
        if is_new || self.state.sequence == 0 {
            self.disk.sync_dir(&self.directory).await?;
        }
        Ok(([first, second], of_first.min(of_second)))
    }

    /// Opens a file, and reserves its space. Returns the bytes that can be used for a mark with a copy.
    async fn open_one(&self, name: &str, is_new: &mut bool) -> io::Result<(D::File, usize)> {
        let path = self.directory.join(name);
        let file = match self.disk.open(&path, OpenMode::ReadWrite).await {
            Err(error) if error.kind() == io::ErrorKind::NotFound => self.disk.open(&path, OpenMode::CreateNew).await?,
            opened => opened?,
        };
        let length = file.len().await?;
        let mut is_changed = length < RESERVED_BYTES as u64;
        *is_new |= is_changed;
        fill_with_zeros(&file, length, RESERVED_BYTES as u64).await?;
        let mut room = if self.marking == Marking::EachWrite { RESERVED_WITH_COPY } else { 0 };
        if length < room as u64 {
            match fill_with_zeros(&file, length.max(RESERVED_BYTES as u64), room as u64).await {
                // Each batch is then marked after its sync.
                Err(error) if is_lack_of_space(&error) => room = 0,
                filled => is_changed = filled.map(|()| true)?,
            }
        }
        if is_changed {
            file.sync_data().await?;
        }
        Ok((file, room))
    }
}
