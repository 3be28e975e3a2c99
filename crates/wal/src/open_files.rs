//! A cache of open segment files. A process may have only a few hundred open files, while a log can have thousands of
//! segments.
//!
//! The current segment is always open. The others are evicted by the CLOCK algorithm (second chance), which
//! approximates LRU. The files wait in a queue, and a read only sets a flag, so it needs no exclusive lock. When too
//! many are open, the first file of the queue is closed, unless its flag is set: then the flag is cleared, and the file
//! moves to the back. A file that was just added is never the one that is closed. Readers hold an `Arc`, so closing a
//! file never interrupts a read.
//!
//! The [glossary](crate#glossary) explains *seed*.

use std::collections::{BTreeMap, VecDeque};
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use zonemq_world::DiskFile;

use crate::end_mark::copy::BatchCopy;
use crate::record::Seed;
use crate::segment::SegmentId;

/// The open file of a segment, with the seed that is needed to verify its records.
pub(crate) struct Readable<F> {
    pub(crate) file: F,
    pub(crate) seed: Seed,
    /// The batches that the file lacks, and that a read-only recovery has not written back.
    pub(crate) copies: Vec<BatchCopy>,
}

impl<F> Readable<F> {
    pub(crate) fn new(file: F, seed: Seed) -> Self {
        Readable { file, seed, copies: Vec::new() }
    }
}

impl<F: DiskFile> Readable<F> {
    pub(crate) async fn read_at(&self, offset: u64, length: usize) -> io::Result<Vec<u8>> {
        let mut bytes = self.file.read_at(offset, length).await?;
        for copy in &self.copies {
            copy.overlay(usize::try_from(offset).unwrap_or(usize::MAX - length), &mut bytes);
        }
        Ok(bytes)
    }
}

struct Open<F> {
    segment: Arc<Readable<F>>,
    /// The reference bit: whether the file was read since it was opened or last considered for closing.
    was_read: AtomicBool,
}

/// The open files of a log's segments.
pub(crate) struct OpenFiles<F> {
    /// The maximum number of open files besides the current segment.
    max_open: usize,
    files: BTreeMap<SegmentId, Open<F>>,
    /// The current segment, which is never closed.
    current: Option<SegmentId>,
    /// The open files other than the current segment, in the order in which they are considered for closing.
    clock: VecDeque<SegmentId>,
}

impl<F> OpenFiles<F> {
    /// Keeps at most this many full segments open, at least one.
    pub(crate) fn new(max_open: usize) -> Self {
        OpenFiles { max_open: max_open.max(1), files: BTreeMap::new(), current: None, clock: VecDeque::new() }
    }

    /// Returns a segment if it is open.
    pub(crate) fn get(&self, id: SegmentId) -> Option<Arc<Readable<F>>> {
        let open = self.files.get(&id)?;
        if !open.was_read.load(Ordering::Relaxed) {
            open.was_read.store(true, Ordering::Relaxed);
        }
        Some(open.segment.clone())
    }

    /// Returns the current segment.
    pub(crate) fn current(&self) -> Option<(SegmentId, Arc<Readable<F>>)> {
        let id = self.current?;
        Some((id, self.files.get(&id)?.segment.clone()))
    }

    /// Sets the current segment. The previous one becomes an ordinary open file.
    pub(crate) fn set_current(&mut self, id: SegmentId, segment: Arc<Readable<F>>) {
        let previous = self.current.replace(id).filter(|previous| *previous != id);
        self.clock.extend(previous);
        self.put(id, segment);
    }

    /// Prepares for a copy that replaces the file of the current segment and is then set by [`OpenFiles::set_current`].
    /// Until then, the old file can be read, but is not reported as the current one. Otherwise its replacement would
    /// look like a removal.
    pub(crate) fn expect_copy(&mut self) {
        self.current = None;
    }

    /// Adds a file that was opened for reading, and returns it. If another reader has opened the segment in the
    /// meantime, that reader's file is returned instead.
    pub(crate) fn add(&mut self, id: SegmentId, segment: Readable<F>) -> Arc<Readable<F>> {
        if let Some(open) = self.get(id) {
            return open;
        }
        let segment = Arc::new(segment);
        self.clock.push_back(id);
        self.put(id, segment.clone());
        segment
    }

    /// Closes the file of a removed segment.
    pub(crate) fn close(&mut self, id: SegmentId) {
        debug_assert_ne!(self.current, Some(id), "the current segment is never removed");
        if self.files.remove(&id).is_some() {
            self.clock.retain(|open| *open != id);
        }
    }

    /// Adds or replaces a file, and closes others while too many are open.
    fn put(&mut self, id: SegmentId, segment: Arc<Readable<F>>) {
        let was_read = AtomicBool::new(false);
        self.files.insert(id, Open { segment, was_read });
        while self.clock.len() > self.max_open
            && let Some(next) = self.clock.pop_front()
        {
            let open = self.files.get(&next);
            debug_assert!(open.is_some(), "each file in the queue is open");
            if next == id || open.is_some_and(|open| open.was_read.swap(false, Ordering::Relaxed)) {
                self.clock.push_back(next);
            } else {
                self.files.remove(&next);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn file() -> Readable<()> {
        Readable::new((), Seed(0))
    }

    fn open(files: &OpenFiles<()>) -> Vec<u64> {
        files.files.keys().map(|id| id.0).collect()
    }

    #[test]
    fn the_current_and_recently_read_segments_stay_open() {
        let mut files = OpenFiles::new(2);
        for id in 1..=3 {
            files.set_current(SegmentId(id), Arc::new(file()));
        }
        assert_eq!(open(&files), [1, 2, 3]);
        assert!(files.get(SegmentId(1)).is_some());
        files.set_current(SegmentId(4), Arc::new(file()));
        assert_eq!(open(&files), [1, 3, 4]);
        assert!(files.get(SegmentId(2)).is_none());

        files.add(SegmentId(2), file());
        assert_eq!(open(&files), [1, 2, 4], "1 had its second turn behind 3");
        files.close(SegmentId(1));
        files.add(SegmentId(3), file());
        assert_eq!(open(&files), [2, 3, 4]);
        assert_eq!(files.current().map(|(id, _)| id), Some(SegmentId(4)));
    }

    #[test]
    fn full_file_cache_keeps_the_segment_that_was_just_opened() {
        let mut files = OpenFiles::new(1);
        files.add(SegmentId(1), file());
        assert!(files.get(SegmentId(1)).is_some());
        files.add(SegmentId(2), file());
        assert_eq!(open(&files), [2]);
    }
}
