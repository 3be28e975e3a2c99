//! The task that writes the end mark.
//!
//! The log's writer updates the mark in memory after each durable batch. This task writes the latest value at most
//! every 50 ms, or at once if the writer asks for a flush. The mark on disk may therefore lag behind the log, but is
//! never ahead of it.
//!
//! The [glossary](crate#glossary) explains *batch* and *end mark*.

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::{Instant, sleep_until};
use zonemq_world::{Disk, Urgency, is_lack_of_space};

use super::EndMark;
use super::files::MarkFiles;
use crate::error::DiskError;
use crate::options::Marking;

/// The time between two marks while the log grows. [`Marking::Background`](crate::Marking::Background) promises 100 ms,
/// and this leaves half of that for the mark's own sync.
const MARK_INTERVAL: Duration = Duration::from_millis(50);
/// The pause before another attempt if the disk is full.
const FULL_DISK_RETRY_PAUSE: Duration = Duration::from_secs(1);

type Reply = oneshot::Sender<Result<(), DiskError>>;

/// The writer's handle on the task. It holds the current mark, whose changes the task writes to disk.
pub(crate) struct Marker {
    directory: PathBuf,
    mark: watch::Sender<EndMark>,
    requests: mpsc::Sender<Reply>,
    failure: watch::Receiver<Option<DiskError>>,
}

impl Marker {
    /// Starts the task, from the writer's thread. `sequence` is the number of the latest mark on the disk.
    pub(crate) fn start(
        disk: &impl Disk,
        directory: &Path,
        marking: Marking,
        sequence: u64,
        mark: EndMark,
    ) -> Result<Marker, DiskError> {
        let (mark, marks) = watch::channel(mark);
        let (requests, waiting) = mpsc::channel(1);
        let (fail, failure) = watch::channel(None);
        let files = MarkFiles::new(disk, directory, sequence);
        let work = async move { drop(fail.send_replace(run(files, marks, waiting).await)) };
        match marking {
            // The writer waits for each mark, so another thread would only add two wake-ups to each write.
            Marking::EachWrite => drop(tokio::spawn(work)),
            Marking::Background => disk
                .spawn("log-end-mark", Urgency::Foreground, work)
                .map_err(|source| DiskError::new(directory, source))?,
        }
        Ok(Marker { directory: directory.to_owned(), mark, requests, failure })
    }

    pub(crate) fn read<T>(&self, read: impl FnOnce(&EndMark) -> T) -> T {
        read(&self.mark.borrow())
    }

    /// Changes the mark. It must never name a write that is not durable.
    pub(crate) fn update(&self, change: impl FnOnce(&mut EndMark)) {
        self.mark.send_modify(change);
    }

    /// Makes the current mark durable now. If the disk is full, this fails, and may be called again.
    pub(crate) async fn flush(&mut self) -> Result<(), DiskError> {
        let (reply, result) = oneshot::channel();
        // If the task has ended, the reply is dropped.
        let _ = self.requests.send(reply).await;
        match result.await {
            Ok(result) => result,
            Err(_) => Err(self.failed().await),
        }
    }

    /// Waits until a mark could not be written for a reason other than a full disk, and returns the error.
    pub(crate) async fn failed(&mut self) -> DiskError {
        let failure = self.failure.wait_for(Option::is_some).await;
        failure.ok().and_then(|it| it.clone()).unwrap_or_else(|| {
            let source = io::Error::other("the task that writes the end mark has ended");
            DiskError::new(&self.directory, source)
        })
    }
}

/// Writes marks until the [`Marker`] is dropped, or until an error, which it returns.
async fn run(
    mut files: MarkFiles<impl Disk>,
    mut marks: watch::Receiver<EndMark>,
    mut requests: mpsc::Receiver<Reply>,
) -> Option<DiskError> {
    let mut due = Instant::now() + MARK_INTERVAL;
    let mut written = None;
    let mut lacks_space = false;
    loop {
        let changed = async {
            sleep_until(due).await;
            marks.changed().await
        };
        let reply = tokio::select! {
            biased;
            reply = requests.recv() => Some(reply?),
            Ok(()) = changed => None,
        };
        let mark = marks.borrow_and_update().clone();
        let mut result = Ok(());
        if written.as_ref() != Some(&mark) {
            due = Instant::now() + MARK_INTERVAL;
            result = files.write(&mark).await;
        }
        match &result {
            Ok(()) => written = Some(mark),
            Err(error) if is_lack_of_space(&error.source) => {
                if !lacks_space {
                    tracing::warn!(%error, "the disk is full: the end of the log is not marked until there is space");
                }
                due = Instant::now() + FULL_DISK_RETRY_PAUSE;
                marks.mark_changed();
            }
            Err(_) => return result.err(),
        }
        lacks_space = result.is_err();
        if let Some(reply) = reply {
            // The writer may have ended.
            let _ = reply.send(result);
        }
    }
}
