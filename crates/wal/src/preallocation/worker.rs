//! The thread that prepares new segments, removes old ones and writes summaries of full ones.
//!
//! The [glossary](crate#glossary) explains *summary*.

use std::collections::VecDeque;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::mpsc;
use tokio::time::timeout;
use zonemq_world::{Disk, DiskFile, OpenMode, World, is_lack_of_space};

use super::removals::Removals;
use super::{Blocks, Contents, File, Job, OnFullDisk, Preparation};
use crate::error::DiskError;
use crate::segment::{RECORDS_START, SegmentHeader, SegmentId};
use crate::segment_file::{Prepared, fill_with_zeros};
use crate::stats::Stats;

/// The pause before another attempt to prepare a segment if the disk is full.
const RETRY_PAUSE: Duration = Duration::from_secs(1);
/// The number of zero bytes between two syncs.
const SYNCED_CHUNK_BYTES: u64 = 1 << 20;

/// Does the submitted work, one job after the other.
pub(super) struct Worker<W> {
    pub(super) world: W,
    pub(super) directory: PathBuf,
    pub(super) stats: Arc<Stats>,
}

impl<W: World> Worker<W> {
    pub(super) async fn run(self, mut queue: mpsc::UnboundedReceiver<Job<File<W>>>) {
        // Jobs that found the disk full. Removing segments may free space for them.
        let mut waiting: VecDeque<Job<File<W>>> = VecDeque::new();
        let mut removals = Removals::new();
        while let Some(job) = self.next_job(&mut queue, &mut waiting, &mut removals).await {
            match job {
                // The writer may have stopped, or submitted another job instead.
                Job::Prepare(preparation) if preparation.reply.is_closed() => {}
                Job::Prepare(preparation) => {
                    let path = self.directory.join(preparation.id.unfinished_name());
                    let prepared = self.prepare(&path, &preparation).await;
                    let lacks_space = prepared.as_ref().is_err_and(is_lack_of_space);
                    let has_changed = self.stats.note_attempt(preparation.id, lacks_space);
                    if lacks_space && preparation.on_full_disk == OnFullDisk::Wait {
                        if has_changed {
                            let segment = preparation.id.0;
                            tracing::warn!(segment, "the disk is full: waiting for space for a segment");
                        }
                        waiting.push_back(Job::Prepare(preparation));
                    } else {
                        let failed = |source| DiskError::new(&path, source);
                        let _ = preparation.reply.send(prepared.map_err(failed));
                    }
                }
                Job::Remove { id } => removals.add(id),
                Job::Uncache { id, length } => {
                    let path = self.directory.join(id.file_name());
                    // If the file cannot be opened, it stays in the page cache.
                    if let Ok(file) = self.world.disk().open(&path, OpenMode::Read).await {
                        file.uncache(0..length);
                    }
                }
                Job::Summarize { id, summary } => {
                    let path = self.directory.join(id.summary_name());
                    if let Err(error) = self.write_summary(&path, &summary).await {
                        tracing::debug!(segment = id.0, %error, "cannot write the summary of a segment");
                        // Half a summary would only take up space.
                        let _ = self.world.disk().remove(&path).await;
                    }
                }
            }
        }
        while let Some(id) = removals.next() {
            self.remove(id).await;
        }
    }

    /// Returns the next job, or a waiting job to retry, or `None` when no more jobs can come. While it waits, it
    /// removes the segments that are due.
    async fn next_job(
        &self,
        queue: &mut mpsc::UnboundedReceiver<Job<File<W>>>,
        waiting: &mut VecDeque<Job<File<W>>>,
        removals: &mut Removals,
    ) -> Option<Job<File<W>>> {
        loop {
            match (removals.due_in(), waiting.is_empty()) {
                (None, true) => return queue.recv().await,
                (None, false) => {
                    let next = timeout(RETRY_PAUSE, queue.recv()).await;
                    return next.unwrap_or_else(|_| waiting.pop_front());
                }
                (Some(due), true) if !due.is_zero() => {
                    if let Ok(job) = timeout(due, queue.recv()).await {
                        return job;
                    }
                }
                // A removal comes first if it is due, even if jobs keep coming, and at once if a job waits for space.
                (Some(_), _) => {}
            }
            if let Some(id) = removals.next() {
                self.remove(id).await;
            }
            if !waiting.is_empty() {
                return waiting.pop_front();
            }
        }
    }

    async fn remove(&self, id: SegmentId) {
        let path = self.directory.join(id.file_name());
        if let Err(error) = self.world.disk().remove(&path).await {
            // Only space is lost: the removal is tried again when the log is opened.
            tracing::warn!(segment = id.0, %error, "cannot remove an old segment");
        }
        // There may be no summary. A summary that stays is removed when the log is opened.
        let summary = self.directory.join(id.summary_name());
        let _ = self.world.disk().remove(&summary).await;
    }

    async fn write_summary(&self, path: &Path, summary: &[u8]) -> io::Result<()> {
        let disk = self.world.disk();
        match disk.remove(path).await {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => {}
        }
        let file = disk.open(path, OpenMode::CreateNew).await?;
        // No sync: the checksum shows whether the summary is complete.
        file.write_at(0, summary).await
    }

    async fn prepare(&self, path: &Path, preparation: &Preparation<File<W>>) -> io::Result<Prepared<File<W>>> {
        let disk = self.world.disk();
        let (header, contents) = match &preparation.contents {
            Contents::Header => {
                let header = SegmentHeader::new(preparation.id, self.world.random());
                (header, header.encode())
            }
            Contents::Copy { header, segment, end } => {
                let bytes = usize::try_from(*end).unwrap_or(usize::MAX);
                (*header, segment.file.read_at(0, bytes).await?)
            }
        };
        let file = match disk.open(path, OpenMode::CreateNew).await {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
                disk.remove(path).await?;
                disk.open(path, OpenMode::CreateNew).await?
            }
            opened => opened?,
        };
        let length = preparation.length;
        let filled = async {
            let allocated = match preparation.blocks {
                Blocks::Written => false,
                Blocks::Allocated => allocate(&file, length).await?,
            };
            if !allocated {
                write_zeros(&file, length).await?;
            }
            file.write_at(0, &contents).await?;
            file.sync_data().await
        };
        if let Err(error) = filled.await {
            // Half a segment would take up space that is needed to free some.
            let _ = disk.remove(path).await;
            return Err(error);
        }
        Ok(Prepared { header, file, length, end: RECORDS_START.max(contents.len() as u64) })
    }
}

/// Allocates the blocks. Returns `false` if the file system does not support it.
async fn allocate(file: &impl DiskFile, length: u64) -> io::Result<bool> {
    match file.allocate(length).await {
        Err(error) if error.kind() == io::ErrorKind::Unsupported => Ok(false),
        allocated => allocated.map(|()| true),
    }
}

/// Fills a new file with zeros, durably.
async fn write_zeros(file: &impl DiskFile, length: u64) -> io::Result<()> {
    let mut end = 0;
    while end < length {
        let start = end;
        end = length.min(start + SYNCED_CHUNK_BYTES);
        fill_with_zeros(file, start, end).await?;
        // Each chunk is synced by itself. One sync at the end would delay the syncs of the log by a tenth of a second.
        file.sync_data().await?;
    }
    Ok(())
}
