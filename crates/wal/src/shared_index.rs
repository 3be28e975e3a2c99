//! The index of entries and the open segment files. The writer updates them, and readers look up locations in them.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use parking_lot::{RwLock, RwLockReadGuard, RwLockWriteGuard};
use zonemq_world::{Disk, OpenMode};

use crate::entry_index::EntryIndex;
use crate::open_files::{OpenFiles, Readable};
use crate::segment::SegmentId;
use crate::segment_file::Current;

/// The index that the writer and all readers share. Segments are opened when they are read.
pub(crate) struct SharedIndex<D: Disk> {
    disk: D,
    directory: PathBuf,
    index: RwLock<Index<D::File>>,
}

/// The index and the open files, behind one lock so that a read takes it only once.
pub(crate) struct Index<F> {
    pub(crate) entry_index: EntryIndex,
    pub(crate) files: OpenFiles<F>,
}

impl<D: Disk> std::fmt::Debug for SharedIndex<D> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("SharedIndex").finish_non_exhaustive()
    }
}

impl<D: Disk> SharedIndex<D> {
    /// Creates the index of a directory. At most `open_segments` full segments are kept open.
    pub(crate) fn new(disk: &D, directory: PathBuf, entry_index: EntryIndex, open_segments: usize) -> Self {
        let files = OpenFiles::new(open_segments);
        SharedIndex { disk: disk.clone(), directory, index: RwLock::new(Index { entry_index, files }) }
    }

    pub(crate) fn index(&self) -> RwLockReadGuard<'_, Index<D::File>> {
        self.index.read()
    }

    pub(crate) fn index_mut(&self) -> RwLockWriteGuard<'_, Index<D::File>> {
        self.index.write()
    }

    /// Adds a new segment, to which the writer has switched.
    pub(crate) fn add_segment(&self, current: &Current<D::File>) {
        let mut index = self.index_mut();
        let seed = current.header.seed();
        index.entry_index.add_segment(current.id(), seed);
        index.files.set_current(current.id(), current.file.clone());
    }

    /// Replaces the file of the current segment.
    pub(crate) fn set_current_file(&self, current: &Current<D::File>) {
        let mut index = self.index_mut();
        index.files.set_current(current.id(), current.file.clone());
    }

    /// Removes segments from the index, and closes their files.
    pub(crate) fn remove_segments(&self, segments: &[SegmentId]) {
        let mut index = self.index_mut();
        index.entry_index.remove_segments(segments);
        for id in segments {
            index.files.close(*id);
        }
    }

    /// Opens a segment that is not open. Returns `None` if it was removed.
    pub(crate) async fn open(&self, id: SegmentId) -> Option<io::Result<Arc<Readable<D::File>>>> {
        let path = self.directory.join(id.file_name());
        let opened = self.disk.open(&path, OpenMode::Read).await;
        let mut index = self.index_mut();
        // The segment may have been removed since the lookup.
        let seed = index.entry_index.seed(id)?;
        Some(opened.map(|file| index.files.add(id, Readable::new(file, seed))))
    }

    /// Returns the path of the current segment if the file is no longer there: the data directory was removed or
    /// replaced.
    pub(crate) async fn missing(&self) -> Option<PathBuf> {
        let (id, checked_file) = self.index().files.current()?;
        let path = self.directory.join(id.file_name());
        // If the check itself fails, the file is assumed to be there.
        if self.disk.is_at(&path, &checked_file.file).await.unwrap_or(true) {
            return None;
        }
        // The log itself may have replaced the file in the meantime.
        let (_, current_file) = self.index().files.current()?;
        Arc::ptr_eq(&current_file, &checked_file).then_some(path)
    }
}
