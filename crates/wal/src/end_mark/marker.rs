//! Keeps the end mark in memory, and writes it to its files.
//!
//! The log's writer updates the mark after each durable batch, so the mark on disk may lag behind the log, but is never ahead of
//! it. The writer flushes the mark itself when it must wait for that anyway. A task on another thread writes the mark in the
//! background, and with the [copy](super::copy) of a batch while the writer syncs the segment.
//!
//! The [glossary](crate#glossary) explains *batch* and *end mark*.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Mutex, mpsc, oneshot, watch};
use tokio::time::{Instant, sleep_until};
use zonemq_world::{Disk, Urgency, is_lack_of_space};

use super::EndMark;
use super::files::{FileState, MarkFiles, OldCopies};
use crate::error::DiskError;
use crate::options::Marking;

/// The time between two marks while the log grows. [`Marking::Background`](crate::Marking::Background) promises 100 ms,
/// and this leaves half of that for the mark's own sync.
const MARK_INTERVAL: Duration = Duration::from_millis(50);
/// Copies are erased once the log has been idle for this long, so that no deleted message stays in them. A batch that arrives
/// meanwhile waits for that sync, so the time is longer than an election, and is no usual period of a client.
const IDLE_TIME: Duration = Duration::from_secs(7);
/// The pause before another attempt if the disk is full.
const FULL_DISK_RETRY_PAUSE: Duration = Duration::from_secs(1);

/// A batch to copy, and the channel for whether that was done.
type CopyRequest = (Vec<u8>, oneshot::Sender<bool>);

/// The writer's handle on the mark.
pub(crate) struct Marker<D: Disk> {
    directory: PathBuf,
    mark: watch::Sender<EndMark>,
    stored: Arc<Mutex<StoredMark<D>>>,
    copies: mpsc::Sender<CopyRequest>,
    failure: watch::Receiver<Option<DiskError>>,
}

/// The files, with what is known to be in them.
struct StoredMark<D: Disk> {
    files: MarkFiles<D>,
    /// The latest durable mark, unless it has a copy behind it.
    written: Option<EndMark>,
    lacks_space: bool,
}

impl<D: Disk> Marker<D> {
    /// Starts the task.
    pub(crate) fn start(
        disk: &D,
        directory: &Path,
        marking: Marking,
        state: FileState,
        mark: EndMark,
    ) -> Result<Marker<D>, DiskError> {
        let (mark, mut marks) = watch::channel(mark);
        let (copies, waiting) = mpsc::channel(1);
        let (fail, failure) = watch::channel(None);
        let files = MarkFiles::new(disk, directory, marking, state);
        if files.has_copies() {
            marks.mark_changed();
        }
        let stored = Arc::new(Mutex::new(StoredMark { files, written: None, lacks_space: false }));
        let running = run(stored.clone(), marking, marks, waiting);
        let work = async move { drop(fail.send_replace(running.await)) };
        disk.spawn("log-end-mark", Urgency::Foreground, work).map_err(|source| DiskError::new(directory, source))?;
        Ok(Marker { directory: directory.to_owned(), mark, stored, copies, failure })
    }

    pub(crate) fn read<T>(&self, read: impl FnOnce(&EndMark) -> T) -> T {
        read(&self.mark.borrow())
    }

    /// Changes the mark. It must never name a write that is not durable.
    pub(crate) fn update(&self, change: impl FnOnce(&mut EndMark)) {
        self.mark.send_modify(change);
    }

    /// Makes the current mark durable now. If the disk is full, this fails, and may be called again.
    pub(crate) async fn flush(&self, old_copies: OldCopies) -> Result<(), DiskError> {
        let mut stored = self.stored.lock().await;
        let mark = self.read(Clone::clone);
        if stored.written.as_ref() == Some(&mark) { Ok(()) } else { stored.write(mark, old_copies).await }
    }

    /// Makes the current mark durable, and erases the copies in both files.
    pub(crate) async fn flush_and_erase(&self) -> Result<(), DiskError> {
        self.flush(OldCopies::Erase).await?;
        let mut stored = self.stored.lock().await;
        while stored.files.has_copies() {
            stored.write(self.read(Clone::clone), OldCopies::Erase).await?;
        }
        Ok(())
    }

    /// Begins to make the current mark durable on the other thread, with a copy of the batch that follows it. The mark must not
    /// be updated before [`Self::end_copy`] has returned.
    pub(crate) async fn begin_copy(&self, batch: &[u8]) -> oneshot::Receiver<bool> {
        let (reply, result) = oneshot::channel();
        // If the task has ended, the reply is dropped.
        let _ = self.copies.send((batch.to_vec(), reply)).await;
        result
    }

    /// Returns whether the copy is durable. It is not if the disk has no room for it.
    pub(crate) async fn end_copy(&mut self, result: oneshot::Receiver<bool>) -> Result<bool, DiskError> {
        match result.await {
            Ok(is_durable) => Ok(is_durable),
            Err(_) => Err(self.failed().await),
        }
    }

    /// Waits until the task could not write a mark for a reason other than a full disk, and returns the error.
    pub(crate) async fn failed(&mut self) -> DiskError {
        let failure = self.failure.wait_for(Option::is_some).await;
        failure.ok().and_then(|it| it.clone()).unwrap_or_else(|| {
            let source = io::Error::other("the task that writes the end mark has ended");
            DiskError::new(&self.directory, source)
        })
    }
}

impl<D: Disk> StoredMark<D> {
    async fn write(&mut self, mark: EndMark, old_copies: OldCopies) -> Result<(), DiskError> {
        let result = self.files.write(&mark, old_copies).await;
        if let Err(error) = &result
            && is_lack_of_space(&error.source)
            && !self.lacks_space
        {
            tracing::warn!(%error, "the disk is full: the end of the log is not marked until there is space");
        }
        self.lacks_space = result.is_err();
        self.written = result.is_ok().then_some(mark);
        result
    }
}

/// Writes marks until the [`Marker`] is dropped, or until an error, which it returns.
async fn run(
    stored: Arc<Mutex<StoredMark<impl Disk>>>,
    marking: Marking,
    mut marks: watch::Receiver<EndMark>,
    mut copies: mpsc::Receiver<CopyRequest>,
) -> Option<DiskError> {
    let pause = match marking {
        Marking::Background => MARK_INTERVAL,
        Marking::EachWrite => IDLE_TIME,
    };
    let mut due = Instant::now() + pause;
    loop {
        let changed = async {
            sleep_until(due).await;
            marks.changed().await
        };
        let request = tokio::select! {
            biased;
            request = copies.recv() => Some(request?),
            Ok(()) = changed => None,
        };
        let mut stored = stored.lock().await;
        let mark = marks.borrow_and_update().clone();
        if let Some((batch, reply)) = request {
            stored.written = None;
            let is_durable = match stored.files.write_with_copy(&mark, &batch).await {
                Err(error) if !is_lack_of_space(&error.source) => return Some(error),
                result => result.unwrap_or(false),
            };
            due = Instant::now() + pause;
            // The writer may have ended.
            let _ = reply.send(is_durable);
        } else if stored.written.as_ref() != Some(&mark) || stored.files.has_copies() {
            due = Instant::now() + pause;
            match stored.write(mark, OldCopies::Erase).await {
                Err(error) if !is_lack_of_space(&error.source) => return Some(error),
                Err(_) => due = Instant::now() + FULL_DISK_RETRY_PAUSE,
                // The other file follows at once.
                Ok(()) if stored.files.has_copies() => due = Instant::now(),
                Ok(()) => {}
            }
            if stored.lacks_space || stored.files.has_copies() {
                marks.mark_changed();
            }
        } else if marking == Marking::EachWrite {
            // The writer has flushed this mark, and may do so for each of its next batches.
            due = Instant::now() + pause;
        }
    }
}
