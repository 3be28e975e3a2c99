//! Preallocates segments, and removes those that are not needed any more.
//!
//! A small write becomes durable in half the time if its blocks are already allocated and written, because the sync
//! then changes no metadata of the file. So while one segment fills up, a background thread fills the next one with
//! zeros. Large writes gain nothing by that, and the disk would write everything twice: for these the blocks are only
//! allocated. A file gets the name of a segment only when its header and its zeros are durable. Old files are not
//! reused, because recovery relies on unwritten sectors being zero.
//!
//! The [glossary](crate#glossary) explains *summary*.

mod removals;
mod worker;

use std::io;
use std::path::Path;
use std::sync::Arc;

use tokio::sync::{mpsc, oneshot};
use zonemq_bug_injection::{Bug, is_injected};
use zonemq_world::{Disk, Urgency, World};

use crate::error::DiskError;
use crate::open_files::Readable;
use crate::segment::{RECORDS_START, SegmentHeader, SegmentId};
use crate::segment_file::{Current, Prepared};
use crate::stats::Stats;
use worker::Worker;

/// If fewer writes than this have filled a segment, they count as large: above 64 KiB on average with segments of 16
/// MiB. Then a sync takes hardly longer on blocks that were never written, and writing zeros would be wasted.
pub(crate) const LARGE_WRITES_THRESHOLD: u64 = 256;
type PreparedSender<F> = oneshot::Sender<Result<Prepared<F>, DiskError>>;
type PreparedReceiver<F> = oneshot::Receiver<Result<Prepared<F>, DiskError>>;

/// How the blocks of a segment are prepared. They read as zeros in both cases.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Blocks {
    /// The blocks are written with zeros, which speeds up small writes.
    Written,
    /// The blocks are only allocated, which is sufficient for large writes.
    Allocated,
}

impl Blocks {
    /// Chooses by the number of writes that have filled the last segment.
    pub(crate) fn after(writes: u64) -> Blocks {
        if writes < LARGE_WRITES_THRESHOLD { Blocks::Allocated } else { Blocks::Written }
    }
}

/// Work for the background thread.
enum Job<F> {
    Prepare(Preparation<F>),
    Remove { id: SegmentId },
    Summarize { id: SegmentId, summary: Vec<u8> },
    Uncache { id: SegmentId, length: u64 },
}

/// A file that is to be prepared.
struct Preparation<F> {
    id: SegmentId,
    length: u64,
    blocks: Blocks,
    contents: Contents<F>,
    on_full_disk: OnFullDisk,
    reply: PreparedSender<F>,
}

/// What to do if the disk is full.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum OnFullDisk {
    /// Try again until there is space. Meanwhile, the log can fill what is left of the current segment.
    Wait,
    /// Return the error, because there is no log yet.
    Fail,
}

/// The content of the prepared file.
enum Contents<F> {
    /// The header of a new segment.
    Header,
    /// A copy of a segment up to `end`.
    Copy { header: SegmentHeader, segment: Arc<Readable<F>>, end: u64 },
}

/// Submits work to the thread that prepares and removes segments.
pub(crate) struct Preallocator<W: World> {
    jobs: mpsc::UnboundedSender<Job<File<W>>>,
    /// Receives the next segment when it is prepared.
    next: PreparedReceiver<File<W>>,
    segment_bytes: u64,
    /// Resolves when the background thread has ended.
    ended: oneshot::Receiver<()>,
}

type File<W> = <<W as World>::Disk as Disk>::File;

impl<W: World> Preallocator<W> {
    /// Starts the thread, and prepares the segment `first`.
    pub(crate) fn start(
        world: &W,
        directory: &Path,
        segment_bytes: u64,
        first: SegmentId,
        on_full_disk: OnFullDisk,
        stats: Arc<Stats>,
    ) -> Result<Self, DiskError> {
        let (jobs, queue) = mpsc::unbounded_channel();
        let (end, ended) = oneshot::channel();
        let worker = Worker { world: world.clone(), directory: directory.to_owned(), stats };
        let work = async move {
            worker.run(queue).await;
            drop(end);
        };
        world
            .disk()
            .spawn("log-segments", Urgency::Foreground, work)
            .map_err(|source| DiskError::new(directory, source))?;
        let blocks = Blocks::Written;
        let contents = Contents::Header;
        let next = submit_with(&jobs, first, segment_bytes, blocks, contents, on_full_disk);
        Ok(Preallocator { jobs, next, segment_bytes, ended })
    }

    /// Waits until the background thread has ended, so that nothing changes in the directory afterwards.
    pub(crate) async fn close(self) {
        drop(self.jobs);
        // No value is ever sent: the error means that the thread has ended.
        let _ = self.ended.await;
    }

    /// Returns the segment `id` with room for at least `record_bytes`, after durably giving it its final name. Also
    /// begins to prepare the segment after it, in the way that `blocks` says.
    pub(crate) async fn take(
        &mut self,
        world: &W,
        directory: &Path,
        id: SegmentId,
        record_bytes: u64,
        blocks: Blocks,
    ) -> Result<Prepared<File<W>>, DiskError> {
        let needed = RECORDS_START + record_bytes;
        if needed > self.segment_bytes {
            // The prepared file is too short, so it is prepared again with the length that this write needs.
            self.next = submit(&self.jobs, id, needed, blocks);
        }
        let next = submit(&self.jobs, id.next(), self.segment_bytes, blocks);
        let next = std::mem::replace(&mut self.next, next);
        let prepared = put_in_place(world, directory, next).await?;
        assert_eq!(prepared.header.id, id, "segments are used in order");
        debug_assert!(prepared.length >= needed, "the segment has room for the write");
        Ok(prepared)
    }

    /// Copies the current segment to a new file, which durably replaces it.
    pub(crate) async fn copy(
        &self,
        world: &W,
        directory: &Path,
        current: &Current<File<W>>,
    ) -> Result<Prepared<File<W>>, DiskError> {
        let contents = Contents::Copy { header: current.header, segment: current.file.clone(), end: current.end };
        let id = current.id();
        let length = current.length;
        let blocks = Blocks::Written;
        let on_full_disk = OnFullDisk::Wait;
        let copy = submit_with(&self.jobs, id, length, blocks, contents, on_full_disk);
        put_in_place(world, directory, copy).await
    }

    /// Writes the summary of a segment next to it.
    pub(crate) fn summarize(&self, id: SegmentId, summary: Vec<u8>) {
        // Without a summary, the segment is read when the log is opened.
        let _ = self.jobs.send(Job::Summarize { id, summary });
    }

    /// Drops a durable segment from the page cache.
    pub(crate) fn uncache(&self, id: SegmentId, length: u64) {
        // Dropping a segment from the cache is optional, so it does not matter if the thread has ended.
        let _ = self.jobs.send(Job::Uncache { id, length });
    }

    /// Removes a segment that is not needed any more.
    pub(crate) fn remove(&self, id: SegmentId) {
        // If this fails, the thread has ended after a failure, which the writer is about to notice.
        let _ = self.jobs.send(Job::Remove { id });
    }
}

/// Waits for a file, and renames it to the name of its segment.
async fn put_in_place<W: World>(
    world: &W,
    directory: &Path,
    prepared: PreparedReceiver<File<W>>,
) -> Result<Prepared<File<W>>, DiskError> {
    let prepared = prepared.await.map_err(|_| {
        let source = io::Error::other("the thread that preallocates segments has ended");
        DiskError::new(directory, source)
    })??;
    let id = prepared.header.id;
    let path = directory.join(id.file_name());
    let rename = async {
        let from = directory.join(id.unfinished_name());
        world.disk().rename(&from, &path).await?;
        if is_injected(Bug::DirectorySyncSkipped) {
            return Ok(());
        }
        world.disk().sync_dir(directory).await
    };
    rename.await.map_err(|source| DiskError::new(&path, source))?;
    Ok(prepared)
}

fn submit<F>(jobs: &mpsc::UnboundedSender<Job<F>>, id: SegmentId, length: u64, blocks: Blocks) -> PreparedReceiver<F> {
    let contents = Contents::Header;
    let on_full_disk = OnFullDisk::Wait;
    submit_with(jobs, id, length, blocks, contents, on_full_disk)
}

fn submit_with<F>(
    jobs: &mpsc::UnboundedSender<Job<F>>,
    id: SegmentId,
    length: u64,
    blocks: Blocks,
    contents: Contents<F>,
    on_full_disk: OnFullDisk,
) -> PreparedReceiver<F> {
    let (reply, prepared) = oneshot::channel();
    // If the thread has ended, the reply is dropped and the receiver is notified.
    let _ = jobs.send(Job::Prepare(Preparation { id, length, blocks, contents, on_full_disk, reply }));
    prepared
}

#[cfg(test)]
mod tests {
    use tokio::time::{interval, timeout};
    use zonemq_world::real::RealWorld;

    use super::removals::REMOVAL_PAUSE;
    use super::*;

    #[tokio::test]
    async fn continuous_background_work_does_not_starve_segment_removal() {
        let folder = tempfile::tempdir().unwrap();
        let world = RealWorld::new();
        let old = SegmentId(1);
        let path = folder.path().join(old.file_name());
        std::fs::write(&path, "old").unwrap();
        let preallocator =
            Preallocator::start(&world, folder.path(), 1 << 16, SegmentId(2), OnFullDisk::Wait, Arc::default());
        let preallocator = preallocator.unwrap();
        preallocator.remove(old);
        let removed = async {
            let mut jobs = interval(REMOVAL_PAUSE / 10);
            while path.exists() {
                jobs.tick().await;
                preallocator.summarize(SegmentId(3), b"a summary".to_vec());
            }
        };
        timeout(REMOVAL_PAUSE * 40, removed).await.unwrap();
        preallocator.close().await;
    }

    #[tokio::test]
    async fn segment_allocation_does_not_wait_for_segment_deletion() {
        let folder = tempfile::tempdir().unwrap();
        let world = RealWorld::new();
        let old = || (1..=100).map(SegmentId);
        for id in old() {
            std::fs::write(folder.path().join(id.file_name()), "old").unwrap();
        }
        let left = || {
            let is_there = |id: &SegmentId| folder.path().join(id.file_name()).exists();
            old().filter(is_there).count()
        };
        let first = SegmentId(101);
        let preallocator = Preallocator::start(&world, folder.path(), 1 << 16, first, OnFullDisk::Wait, Arc::default());
        let mut preallocator = preallocator.unwrap();
        old().for_each(|id| preallocator.remove(id));
        let taken = preallocator.take(&world, folder.path(), first, 0, Blocks::Written);
        assert_eq!(taken.await.unwrap().header.id, first);
        // Removing the segments takes more than 20 seconds, preparing one of 64 KiB far less.
        assert!(left() > 0);
        preallocator.close().await;
        assert_eq!(left(), 0);
    }
}
