//! A segment file in each stage of its life: prepared, current and full.
//!
//! The [glossary](crate#glossary) explains *batch*.

use std::io;
use std::path::Path;
use std::sync::Arc;

use zonemq_world::DiskFile;

use crate::open_files::Readable;
use crate::segment::{SegmentHeader, SegmentId};

/// The number of zero bytes that are written with one call. Linux makes the folios of its page cache as large as the write,
/// and ext4 walks through all blocks of a folio for each later write and sync.
const ZERO_CHUNK_BYTES: usize = 64 << 10;

/// A full segment.
#[derive(Debug)]
pub(crate) struct Sealed {
    pub(crate) id: SegmentId,
    pub(crate) length: u64,
    /// The end of the last batch.
    pub(crate) end: u64,
}

/// The segment that is being written.
pub(crate) struct Current<F> {
    pub(crate) header: SegmentHeader,
    pub(crate) length: u64,
    pub(crate) file: Arc<Readable<F>>,
    /// The offset of the next batch.
    pub(crate) end: u64,
}

impl<F> Current<F> {
    pub(crate) fn id(&self) -> SegmentId {
        self.header.id
    }

    pub(crate) fn seal(&self) -> Sealed {
        Sealed { id: self.header.id, length: self.length, end: self.end }
    }
}

/// A prepared file with a durable header. It does not have the name of a segment yet.
pub(crate) struct Prepared<F> {
    pub(crate) header: SegmentHeader,
    pub(crate) file: F,
    pub(crate) length: u64,
    /// The offset of the next batch.
    pub(crate) end: u64,
}

impl<F> From<Prepared<F>> for Current<F> {
    fn from(prepared: Prepared<F>) -> Self {
        Current {
            length: prepared.length,
            file: Arc::new(Readable::new(prepared.file, prepared.header.seed())),
            header: prepared.header,
            end: prepared.end,
        }
    }
}

/// Whether a file is a segment that an earlier process did not finish preparing.
pub(crate) fn is_leftover(name: &str) -> bool {
    let extension = Path::new(name).extension();
    extension.is_some_and(|extension| extension == "unfinished")
}

/// Fills a range of a file with zeros, without a sync.
pub(crate) async fn fill_with_zeros(file: &impl DiskFile, from: u64, until: u64) -> io::Result<()> {
    let zeros = vec![0; ZERO_CHUNK_BYTES];
    let mut offset = from;
    while offset < until {
        let length = usize::try_from(until - offset).map_or(ZERO_CHUNK_BYTES, |left| left.min(ZERO_CHUNK_BYTES));
        file.write_at(offset, &zeros[..length]).await?;
        offset += length as u64;
    }
    Ok(())
}
