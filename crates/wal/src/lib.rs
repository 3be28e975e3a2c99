//! The write-ahead log that all Raft groups of a node share.
//!
//! [`Wal::append`] only queues records. A writer thread puts the waiting records, up to about 2 MiB, into one batch,
//! makes it durable with one fdatasync (group commit), and then calls the completions in order. [`Wal::open`] replays
//! the log. It distinguishes a write that was torn by a crash, which was never acknowledged and is cut off, from damage
//! to durable data, which it reports to the Raft group. An end mark outside of the segments shows how far the log
//! reached.
//!
//! The README of this crate describes the files and the rules. To see them at work, read `record`, `segment` and
//! `recovery`, in this order.
//!
//! # Glossary
//!
//! | term | meaning |
//! |---|---|
//! | segment | One file of the log. The newest is *current*, and is written at its end. |
//! | sealed | A segment is sealed, or *full*, once the log has continued in the next one. It is only read. |
//! | batch | Records that are written with one call and one sync. Also called a *write*. |
//! | entry | A Raft log entry of one group. Its payload contains the bodies of messages. |
//! | note | A small record of which only the latest counts, like a vote. The caller decides what it contains. |
//! | purge | A record that a group's entries up to an index are in a snapshot. Their message bodies may still be needed. |
//! | live | Data of purged entries is live as long as a group's snapshot refers to it ([`LiveData`]). |
//! | retained | Live parts of an entry that were written again, so that an old segment can go ([`Record::Retained`]). |
//! | retire | To record in the log that a segment is not needed any more. Its file is removed afterwards. |
//! | opening | The first batch of a segment. It lists all segments, and repeats the latest votes, notes and purges. |
//! | summary | A file beside a sealed segment with the offsets of its entries. |
//! | seed | The initial value of the checksums in a segment, derived from its id and its random *salt*. |
//! | end mark | A separate file that records how far the log was durable, and each group's state there. Also *mark*. |
//! | copy | The bytes of a small batch behind the end mark, which is synced at the same time as the segment. |
//! | unknown loss | Durable writes are lost, and neither the end mark nor the rest of the log shows what they contained. |

mod damage;
mod end_mark;
mod entry_ids;
mod entry_index;
mod error;
mod fields;
mod layout;
mod live_data;
mod offline;
mod open_files;
mod options;
mod preallocation;
mod reader;
mod record;
mod recovery;
mod replay;
mod segment;
mod segment_file;
mod shared_index;
mod stats;
mod summary;
mod write_batch;
mod write_queue;
mod writer;

use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use bytes::Bytes;
use tokio::sync::{mpsc, oneshot, watch};
use zonemq_world::{Disk, Urgency, World};

pub use crate::damage::{DamageKind, DamagedWrite};
pub use crate::end_mark::files::END_MARK_FILES;
pub use crate::entry_ids::EntryId;
pub use crate::entry_index::SealedSegment;
pub use crate::error::{DiskError, OpenError, WalFailed};
pub use crate::layout::{Region, RegionKind, regions};
pub use crate::live_data::LiveData;
pub use crate::offline::OfflineLog;
pub use crate::options::{Marking, Options, Progress};
use crate::reader::ReadRequest;
pub use crate::reader::{PartLocation, ReadError};
use crate::record::Stored;
pub use crate::record::{GroupId, Part, Record};
pub use crate::recovery::DAMAGE_FOUND;
pub use crate::replay::{Recovered, RecoveredEntry, RecoveredGroup};
pub use crate::segment::SegmentId;
use crate::shared_index::SharedIndex;
pub use crate::stats::{Stats, SyncTimes};
pub use crate::write_queue::Completion;
use crate::write_queue::{CopyRequest, Message};
use crate::writer::Writer;

/// The number of reader threads; each blocks while it waits for the disk.
const READERS: usize = 4;
/// The maximum number of reads that wait for one reader thread. When its queue is full, callers wait.
const MAX_QUEUED_READS: usize = 256;

/// The log of a node. Clones share it.
#[derive(Clone, Debug)]
pub struct Wal {
    // This queue to the writer is unbounded. The proposer and openraft's replication limit the entries that are not
    // durable yet.
    messages: mpsc::UnboundedSender<Message>,
    failure: watch::Receiver<Option<WalFailed>>,
    stats: Arc<Stats>,
    readers: Arc<Readers>,
    index: Arc<dyn AnyIndex>,
    /// The latest note of each group when the log was opened.
    notes: Arc<BTreeMap<GroupId, Bytes>>,
    had_damage: bool,
    had_unknown_loss: bool,
}

/// The request queues of the reader threads, which are used in round-robin order.
#[derive(Debug)]
struct Readers {
    queues: Vec<mpsc::Sender<ReadRequest>>,
    next: AtomicUsize,
}

/// The operations of [`SharedIndex`] as a trait object, so that [`Wal`] is not generic over the disk.
trait AnyIndex: std::fmt::Debug + Send + Sync {
    fn read_cached(&self, group: GroupId, location: PartLocation) -> Option<Bytes>;
    fn segment_of(&self, group: GroupId, index: u64) -> Option<SegmentId>;
    fn current(&self) -> SegmentId;
    fn sealed(&self, group: GroupId) -> Vec<SealedSegment>;
    fn missing(&self) -> Pin<Box<dyn Future<Output = Option<PathBuf>> + Send + '_>>;
}

impl<D: Disk> AnyIndex for SharedIndex<D> {
    fn read_cached(&self, group: GroupId, location: PartLocation) -> Option<Bytes> {
        reader::read_cached(self, group, location)
    }

    fn segment_of(&self, group: GroupId, index: u64) -> Option<SegmentId> {
        let entry = self.index().entry_index.locate(group, index)?;
        Some(entry.location().segment)
    }

    fn current(&self) -> SegmentId {
        self.index().entry_index.current()
    }

    fn sealed(&self, group: GroupId) -> Vec<SealedSegment> {
        self.index().entry_index.sealed(group)
    }

    fn missing(&self) -> Pin<Box<dyn Future<Output = Option<PathBuf>> + Send + '_>> {
        Box::pin(SharedIndex::missing(self))
    }
}

impl Wal {
    /// Opens the log, or creates it, and replays it. The end mark is written in the background.
    pub async fn open<W: World>(world: &W, options: Options) -> Result<(Wal, Recovered), OpenError> {
        Wal::open_with(world, options, Marking::Background).await
    }

    /// Like [`Wal::open`], with a choice of when the end mark is written.
    pub async fn open_with<W: World>(
        world: &W,
        options: Options,
        marking: Marking,
    ) -> Result<(Wal, Recovered), OpenError> {
        let (messages, waiting) = mpsc::unbounded_channel();
        let (failure_sender, failure) = watch::channel(None);
        let stats = Arc::new(Stats::default());
        let (opened_sender, opened) = oneshot::channel();

        let directory = options.directory.clone();
        let spawned = world.disk().spawn("log-writer", Urgency::Foreground, {
            let world = world.clone();
            let stats = stats.clone();
            async move {
                match Writer::open(world, options, marking, stats, failure_sender).await {
                    Ok((writer, shared, recovered)) => {
                        // If the caller is gone, no records will be appended.
                        let _ = opened_sender.send(Ok((shared, recovered)));
                        write_queue::run(writer, waiting).await;
                    }
                    Err(error) => drop(opened_sender.send(Err(error))),
                }
            }
        });
        spawned.map_err(|source| DiskError::new(&directory, source))?;
        let (shared, recovered) =
            opened.await.map_err(|_| DiskError::new(&directory, io::Error::other("the log's thread has ended")))??;
        let mut queues = Vec::with_capacity(READERS);
        for _ in 0..READERS {
            let (sender, receiver) = mpsc::channel(MAX_QUEUED_READS);
            world
                .disk()
                .spawn("log-reader", Urgency::Foreground, reader::run(shared.clone(), receiver))
                .map_err(|source| DiskError::new(&directory, source))?;
            queues.push(sender);
        }
        let groups = recovered.groups.iter();
        let notes = groups.filter_map(|(group, log)| Some((*group, log.note.clone()?)));
        let wal = Wal {
            messages,
            failure,
            stats,
            readers: Arc::new(Readers { queues, next: AtomicUsize::new(0) }),
            index: shared,
            notes: Arc::new(notes.collect()),
            had_damage: !recovered.damage.is_empty(),
            had_unknown_loss: recovered.has_unknown_loss,
        };
        Ok((wal, recovered))
    }

    /// The latest note of a group when the log was opened.
    pub fn note_at_opening(&self, group: GroupId) -> Option<Bytes> {
        self.notes.get(&group).cloned()
    }

    /// Whether [damage](Recovered::damage) was found when the log was opened.
    pub fn had_damage(&self) -> bool {
        self.had_damage
    }

    /// Whether the log had [an unknown loss](Recovered::has_unknown_loss) when it was opened.
    pub fn had_unknown_loss(&self) -> bool {
        self.had_unknown_loss
    }

    /// Clears the unknown loss, once each group has durably recorded that it may have lost data. Until then, the loss
    /// is reported each time the log is opened. If the disk is full, this succeeds although the change is not durable
    /// yet.
    pub async fn clear_unknown_loss(&self) -> Result<(), WalFailed> {
        let (done, cleared) = oneshot::channel();
        let done = Box::new(|result| drop(done.send(result)));
        // If the writer has ended, the completion is dropped.
        let _ = self.messages.send(Message::ClearUnknownLoss(done));
        cleared.await.unwrap_or(Err(WalFailed::Closed))
    }

    /// Copies the segments and the end mark, durably, into a subdirectory of `folder` that is named like the log's
    /// directory. Full segments become hard links if the file system supports them. Appends wait meanwhile.
    pub async fn copy_into(&self, folder: &Path) -> Result<(), DiskError> {
        let (done, copied) = oneshot::channel();
        let request = CopyRequest { folder: folder.to_owned(), done };
        // If the writer has ended, the request is dropped.
        let _ = self.messages.send(Message::Copy(request));
        let closed = |_| DiskError::new(folder, io::Error::other(WalFailed::Closed));
        copied.await.map_err(closed)?
    }

    /// Reads durable entries of a group in the range `from..until`. It stops before their payloads exceed
    /// `limit_bytes`, but not before the first entry. Fails if an entry that it reaches is missing or damaged.
    pub async fn read_entries(
        &self,
        group: GroupId,
        from: u64,
        until: u64,
        limit_bytes: usize,
    ) -> Result<Vec<RecoveredEntry>, ReadError> {
        let (reply, entries) = oneshot::channel();
        let request = ReadRequest::Entries { group, from, until, limit_bytes, reply };
        self.send_to_reader(request).await?;
        entries.await.map_err(|_| ReadError::Closed)?
    }

    /// Reads parts of entries of a group. The caller has to check their content.
    pub async fn read_parts(
        &self,
        group: GroupId,
        locations: Vec<PartLocation>,
    ) -> Result<Vec<Result<Bytes, ReadError>>, ReadError> {
        let (reply, parts) = oneshot::channel();
        let request = ReadRequest::Parts { group, locations, reply };
        self.send_to_reader(request).await?;
        parts.await.map_err(|_| ReadError::Closed)
    }

    /// Reads a part without waiting for the disk. `None` if it is not in the page cache, its segment is not open, or it
    /// is a retained part.
    pub fn read_cached(&self, group: GroupId, location: PartLocation) -> Option<Bytes> {
        self.index.read_cached(group, location)
    }

    async fn send_to_reader(&self, request: ReadRequest) -> Result<(), ReadError> {
        let next = self.readers.next.fetch_add(1, Ordering::Relaxed);
        let reader = &self.readers.queues[next % READERS];
        reader.send(request).await.map_err(|_| ReadError::Closed)
    }

    /// The segment that has an entry or its retained parts.
    pub fn segment_of(&self, group: GroupId, index: u64) -> Option<SegmentId> {
        self.index.segment_of(group, index)
    }

    /// The segment that is being written.
    pub fn current_segment(&self) -> SegmentId {
        self.index.current()
    }

    /// Whether the disk has room for the segment after the current one. This waits for the attempt to preallocate it,
    /// because a fast writer could otherwise fill the current segment first. If the last segment is full, not even the
    /// records that free space can be written.
    pub async fn has_room(&self) -> bool {
        let next = self.current_segment().next();
        self.stats.has_room_for(next).await
    }

    /// The full segments in which a group has data.
    pub fn sealed_segments(&self, group: GroupId) -> Vec<SealedSegment> {
        self.index.sealed(group)
    }

    /// Sets the live data of a group. A full segment is removed once, for every group in it, its entries are purged and
    /// a report shows no live data there. A damaged segment is kept while the damage awaits repair.
    pub fn retire(&self, group: GroupId, live: LiveData) {
        // A log that has failed or was closed removes nothing.
        let _ = self.messages.send(Message::Live { group, live });
    }

    /// Appends records, in the order of the calls. They are durable when `done` is called with `Ok`.
    pub fn append(&self, records: Vec<Record>, done: Completion) {
        let records = records.into_iter().map(Stored::Record).collect();
        if let Err(mpsc::error::SendError(Message::Append { done, .. })) =
            self.messages.send(Message::Append { records, done })
        {
            let failure = self.failure.borrow().clone();
            done(Err(failure.unwrap_or(WalFailed::Closed)));
        }
    }

    /// Appends records and waits until they are durable.
    pub async fn append_durably(&self, records: Vec<Record>) -> Result<(), WalFailed> {
        let (done, durable) = oneshot::channel();
        // The caller may have stopped waiting.
        self.append(records, Box::new(|result| drop(done.send(result))));
        durable.await.unwrap_or(Err(WalFailed::Closed))
    }

    /// Watches for a failure of the log. The value becomes `Some` when the log has failed, and stays so.
    pub fn failure(&self) -> watch::Receiver<Option<WalFailed>> {
        self.failure.clone()
    }

    /// The statistics of the log.
    pub fn stats(&self) -> Arc<Stats> {
        self.stats.clone()
    }

    /// Checks that the file of the current segment still exists. If it was removed or replaced, the log fails with the
    /// returned error: records that are written now would be lost.
    pub async fn check_files(&self) -> Option<WalFailed> {
        let path = self.index.missing().await?;
        // If the writer has ended, the log takes no records anyway.
        let _ = self.messages.send(Message::Removed(path.clone()));
        Some(WalFailed::Removed(path))
    }

    /// Writes everything that was appended before, unless the log has failed, and closes the files. Later appends on
    /// clones fail.
    pub async fn close(self) {
        let (done, closed) = oneshot::channel();
        if self.messages.send(Message::Close { done }).is_ok() {
            // An error means that the writer has already ended.
            let _ = closed.await;
        }
    }
}

// Only the benchmarks use Criterion, but a development dependency cannot be optional.
#[cfg(feature = "benchmarks")]
use criterion as _;
