//! The files that a recovery finds: their names, the start of each segment, and the summaries.
//!
//! The [glossary](crate#glossary) explains the terms of this crate.

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use zonemq_world::{Disk, DiskFile, OpenMode};

use super::Access;
use crate::error::{DiskError, OpenError};
use crate::record::{GroupId, Record, Stored};
use crate::segment::{self, HeaderError, SegmentHeader, SegmentId};
use crate::segment_file::is_leftover;
use crate::summary::Summary;
use crate::write_batch::{self, Tail};

/// The number of bytes that are read at the start of a segment to find its opening.
const OPENING_BYTES: usize = 256 << 10;

/// The header, length and opening of a segment, which are read before its records.
pub(super) struct SegmentStart {
    pub(super) header: SegmentHeader,
    /// The length of the file in bytes. `None` if the file is missing.
    pub(super) length: Option<u64>,
    /// Whether both copies of the header are intact.
    pub(super) header_is_intact: bool,
    /// `None` if the opening cannot be read, or does not exist yet.
    pub(super) opening: Option<Opening>,
}

/// The content of a segment's first batch.
pub(super) struct Opening {
    /// The offset at which the last batch of the previous segment ends.
    pub(super) previous_end: u64,
    /// All segments that existed when this one was started.
    pub(super) segments: Vec<SegmentId>,
    /// The index of each group's last purged entry when the segment was started.
    pub(super) purged: BTreeMap<GroupId, u64>,
}

impl SegmentStart {
    pub(super) fn id(&self) -> SegmentId {
        self.header.id
    }

    pub(super) fn bytes(&self) -> u64 {
        self.length.unwrap_or(0)
    }
}

/// The directory of a log.
pub(super) struct SegmentFiles<'d, D> {
    pub(super) disk: &'d D,
    pub(super) directory: &'d Path,
    pub(super) access: Access,
}

impl<D: Disk> SegmentFiles<'_, D> {
    pub(super) fn path(&self, id: SegmentId) -> PathBuf {
        self.directory.join(id.file_name())
    }

    /// Returns a function that adds the path of a segment to an error.
    pub(super) fn error(&self, id: SegmentId) -> impl Fn(io::Error) -> DiskError {
        move |source| DiskError::new(&self.path(id), source)
    }

    /// Lists the segments in order. Unless access is read-only, unfinished files and summaries without a segment are
    /// removed.
    pub(super) async fn list(&self) -> io::Result<Vec<SegmentId>> {
        if self.access == Access::ReadWrite {
            self.disk.create_dir_all(self.directory).await?;
        }
        let names = self.disk.list(self.directory).await?;
        let mut ids: Vec<SegmentId> = names.iter().filter_map(|name| SegmentId::of_file_name(name)).collect();
        ids.sort_unstable();
        let is_obsolete = |name: &&String| {
            let summarized = SegmentId::of_summary_name(name);
            is_leftover(name) || summarized.is_some_and(|id| ids.binary_search(&id).is_err())
        };
        for name in names.iter().filter(is_obsolete) {
            if self.access == Access::ReadWrite {
                self.disk.remove(&self.directory.join(name)).await?;
            }
        }
        Ok(ids)
    }

    /// Opens a segment temporarily, because there may be more segments than a process may have open.
    pub(super) async fn open(&self, id: SegmentId) -> io::Result<D::File> {
        let mode = match self.access {
            Access::ReadWrite => OpenMode::ReadWrite,
            Access::ReadOnly => OpenMode::Read,
        };
        self.disk.open(&self.path(id), mode).await
    }

    /// Reads the start of a segment, and repairs a damaged header unless access is read-only. `marked` is the header in
    /// the end mark, which serves as a third copy. If no copy is left, a segment that `may_lack_header` gets a
    /// placeholder.
    pub(super) async fn read_start(
        &self,
        id: SegmentId,
        marked: Option<SegmentHeader>,
        may_lack_header: bool,
    ) -> Result<SegmentStart, OpenError> {
        let path = self.path(id);
        let load = async {
            let file = self.open(id).await?;
            let length = file.len().await?;
            let first_bytes = usize::try_from(length).map_or(OPENING_BYTES, |length| length.min(OPENING_BYTES));
            let first_bytes = file.read_at(0, first_bytes).await?;
            Ok((file, length, Bytes::from(first_bytes)))
        };
        let (file, length, first_bytes) = load.await.map_err(self.error(id))?;
        let marked = marked.filter(|header| header.id == id);
        let (header, header_is_intact) = match (SegmentHeader::decode(id, &first_bytes), marked) {
            (Ok((found, _)), Some(marked)) if !marked.describes(found) => {
                return Err(OpenError::ForeignSegment { path });
            }
            (Ok(decoded), _) => decoded,
            (Err(HeaderError::NotASegment), Some(marked)) => (marked, false),
            (Err(HeaderError::NotASegment), None) if may_lack_header => (SegmentHeader::placeholder(id), false),
            (Err(HeaderError::NotASegment), None) => return Err(OpenError::NotASegment { path }),
            (Err(HeaderError::Version(version)), _) => {
                return Err(OpenError::Version { path, version });
            }
        };
        let header_is_intact = header_is_intact && length >= segment::RECORDS_START;
        if !header_is_intact && self.access == Access::ReadWrite {
            tracing::warn!(segment = %path.display(), "the header is damaged: writing it again");
            write_header(&file, header).await.map_err(self.error(id))?;
        }
        // Records cannot be verified without the salt in the lost header. They stay in the file, which counts as
        // truncated before them.
        let length = if header.is_placeholder() { segment::RECORDS_START } else { length };
        Ok(SegmentStart { header, length: Some(length), header_is_intact, opening: opening_of(&header, &first_bytes) })
    }

    /// Creates an empty segment in place of a missing one, so that its id stays a part of the log, and an operator can
    /// still put the file back. With read-only access, no file is created.
    pub(super) async fn replace_missing(&self, header: SegmentHeader) -> Result<SegmentStart, DiskError> {
        if self.access == Access::ReadWrite {
            let unfinished = self.directory.join(header.id.unfinished_name());
            let create = async {
                let file = self.disk.open(&unfinished, OpenMode::CreateNew).await?;
                write_header(&file, header).await?;
                self.disk.rename(&unfinished, &self.path(header.id)).await
            };
            create.await.map_err(self.error(header.id))?;
        }
        Ok(SegmentStart { header, length: None, header_is_intact: true, opening: None })
    }

    /// Reads a whole segment.
    pub(super) async fn read(&self, segment: &SegmentStart) -> Result<Bytes, DiskError> {
        let Some(length) = segment.length else {
            return Ok(Bytes::new());
        };
        let read = async { read_all(&self.open(segment.id()).await?, length).await };
        Ok(read.await.map_err(self.error(segment.id()))?.into())
    }

    /// Loads the summary of a segment, if there is a valid one.
    pub(super) async fn summary(&self, segment: &SegmentStart) -> Option<Summary> {
        let path = self.directory.join(segment.id().summary_name());
        let file = self.disk.open(&path, OpenMode::Read).await.ok()?;
        let bytes = read_all(&file, file.len().await.ok()?).await.ok()?;
        Summary::decode(&bytes, &segment.header)
    }
}

/// Reads a whole file. Offsets in a segment have 32 bits, so a larger length is damage, and might not fit into memory.
async fn read_all(file: &impl DiskFile, length: u64) -> io::Result<Vec<u8>> {
    let length = u32::try_from(length).map_err(|_| io::ErrorKind::FileTooLarge)?;
    file.read_at(0, length as usize).await
}

async fn write_header(file: &impl DiskFile, header: SegmentHeader) -> io::Result<()> {
    let mut block = header.encode();
    block.resize(segment::records_start(), 0);
    file.write_at(0, &block).await?;
    file.sync_data().await
}

/// Returns the opening of a segment, if it has one.
fn opening_of(header: &SegmentHeader, first_bytes: &Bytes) -> Option<Opening> {
    let start = segment::records_start();
    let records = write_batch::read(first_bytes, start, header.seed(), Tail::UNMARKED)?.records;
    let purged = records.iter().filter_map(|(_, stored)| match stored {
        Stored::Record(Record::PurgeThrough { group, index, .. }) => Some((*group, *index)),
        Stored::Opening { .. } | Stored::Retired { .. } | Stored::Record(_) => None,
    });
    let purged: BTreeMap<GroupId, u64> = purged.collect();
    records.into_iter().find_map(|(_, stored)| match stored {
        Stored::Opening { previous_end, segments } => Some(Opening { previous_end, segments, purged: purged.clone() }),
        Stored::Retired { .. } | Stored::Record(_) => None,
    })
}
