//! Writes batches to the current segment, makes each durable with one fdatasync, and adds them to the index. Also
//! starts and retires segments.
//!
//! The [glossary](crate#glossary) explains the terms of this crate.

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::sleep;
use zonemq_bug_injection::{Bug, is_injected};
use zonemq_world::{Clock, Disk, DiskFile, World, copy_file, is_lack_of_space, link_or_copy};

use crate::end_mark::copy::CopyPolicy;
use crate::end_mark::files::{FileState, MarkFiles, OldCopies};
use crate::end_mark::marker::Marker;
use crate::end_mark::{EndMark, MarkedSegment};
use crate::error::{DiskError, OpenError, WalFailed};
use crate::live_data::{LiveData, is_garbage};
use crate::options::{Marking, Options};
use crate::preallocation::{Blocks, LARGE_WRITES_THRESHOLD, OnFullDisk, Preallocator};
use crate::record::{GroupId, Record, Stored};
use crate::recovery::{self, Access};
use crate::replay::Recovered;
use crate::segment::{RECORDS_START, SegmentId};
use crate::segment_file::{Current, Sealed};
use crate::shared_index::SharedIndex;
use crate::stats::Stats;
use crate::write_batch;

/// The largest write buffer that is kept for the next batch. A larger one costs little beside its write, and an idle node
/// would hold it for nothing.
const MAX_KEPT_BUFFER_BYTES: usize = 256 << 10;
/// The number of full segments that stay in the page cache: half a GiB with segments of 16 MiB. Older ones are dropped,
/// because writing to recently freed memory is faster than to unused memory (up to 1.5 times on a virtual machine), and
/// because other nodes on the same machine need memory as well. Reading a segment brings it back into the cache.
const CACHED_SEGMENTS: usize = 32;

/// The pause before another attempt if the disk is full.
const FULL_DISK_RETRY_PAUSE: Duration = Duration::from_secs(1);

pub(crate) struct Writer<W: World> {
    world: W,
    directory: PathBuf,
    stats: Arc<Stats>,
    failure: watch::Sender<Option<WalFailed>>,
    preallocator: Preallocator<W>,
    sealed: Vec<Sealed>,
    current: Current<File<W>>,
    /// The number of writes to the current segment. A log that was just opened counts as having small writes.
    writes: u64,
    /// The buffer for the next batch, reused because fresh memory is slower.
    buffer: Vec<u8>,
    /// The newest damaged segment. It gets no summary, which would lack entries if an operator put the intact file
    /// back.
    damaged: Option<SegmentId>,
    /// The groups that have lost entries, and have not appended or truncated since. Damaged segments are kept for them.
    unrepaired: BTreeSet<GroupId>,
    marker: Marker<W::Disk>,
    marking: Marking,
    /// Whether the last batch has a durable copy in place of a mark.
    is_last_copied: bool,
    copy_policy: CopyPolicy,
    shared: Arc<SharedIndex<W::Disk>>,
}

type File<W> = <<W as World>::Disk as Disk>::File;

impl<W: World> Writer<W> {
    pub(crate) async fn open(
        world: W,
        options: Options,
        marking: Marking,
        stats: Arc<Stats>,
        failure: watch::Sender<Option<WalFailed>>,
    ) -> Result<(Self, Arc<SharedIndex<W::Disk>>, Recovered), OpenError> {
        let (recovered, position) = recovery::recover(&world, &options, Access::ReadWrite).await?;
        let directory = options.directory;
        let first_new = match &position.current {
            // An id is skipped, because the opening of a direct successor would state where the truncated segment
            // ended, which is unknown.
            Some(current) if position.is_truncated => current.id().next().next(),
            Some(current) => current.id().next(),
            None => SegmentId(1),
        };
        let mut preallocator = Preallocator::start(
            &world,
            &directory,
            options.segment_bytes,
            first_new,
            if position.current.is_some() { OnFullDisk::Wait } else { OnFullDisk::Fail },
            stats.clone(),
        )?;
        let mut entry_index = position.entry_index;
        let current = if let Some(current) = position.current {
            current
        } else {
            let first = preallocator.take(&world, &directory, first_new, 0, Blocks::Written);
            let first = Current::from(first.await?);
            entry_index.add_segment(first.id(), first.header.seed());
            first
        };
        let max_open_segments = options.open_segments;
        let shared = SharedIndex::new(world.disk(), directory.clone(), entry_index, max_open_segments);
        shared.set_current_file(&current);
        let shared = Arc::new(shared);
        for (id, summary) in position.summaries {
            preallocator.summarize(id, summary);
        }
        let groups = recovered.groups.iter();
        let mark = EndMark {
            segment: marked_segment(&current),
            end: current.end,
            last_write: position.last_write,
            segments: position.sealed.iter().map(|it| it.id).chain([current.id()]).collect(),
            groups: groups.map(|(id, log)| (*id, log.marked())).collect(),
            unknown_losses: position.unknown_losses,
            known_damage: position.known_damage,
        };
        let mut writer = Writer {
            marker: Marker::start(world.disk(), &directory, marking, position.mark_files, mark)?,
            marking,
            is_last_copied: false,
            copy_policy: CopyPolicy::default(),
            world,
            directory,
            stats,
            failure,
            preallocator,
            sealed: position.sealed,
            current,
            writes: LARGE_WRITES_THRESHOLD,
            buffer: Vec::new(),
            unrepaired: recovered.groups.iter().filter_map(|(id, log)| log.lost.map(|_| *id)).collect(),
            damaged: recovered.damage.last().map(|it| it.segment),
            shared: shared.clone(),
        };
        writer.resume(&recovered, position.is_truncated, position.previous_end, first_new).await?;
        Ok((writer, shared, recovered))
    }

    /// Prepares the recovered log for appends, and writes the end mark. The segment `first_new` is being preallocated.
    async fn resume(
        &mut self,
        recovered: &Recovered,
        is_truncated: bool,
        previous_end: u64,
        first_new: SegmentId,
    ) -> Result<(), DiskError> {
        if recovered.has_unknown_loss {
            // The loss must be in the end mark first, because the next write may hide its evidence.
            self.marker.flush(OldCopies::Erase).await?;
        }
        // A damaged segment is not continued, so that an operator can still replace its file by an intact copy.
        let is_damaged = self.damaged == Some(self.current.id());
        if is_truncated || (is_damaged && self.stats.has_room_for(first_new).await) {
            self.begin_segment(first_new, &[]).await?;
        } else if self.current.end == RECORDS_START {
            let opening = self.opening(self.current.id(), previous_end);
            self.write_in_current_segment(&opening, false).await?;
        } else if recovered.damage.iter().any(|damage| !damage.is_known)
            || recovered.groups.values().any(|log| log.is_vote_restored)
        {
            // The end mark may have the only copy of some votes, notes and purges, so they are written again.
            self.write(&self.votes_notes_and_purges(), false).await?;
        }
        self.mark_if_space().await
    }

    /// Makes records durable, and then removes the segments that the reports in `live` show to be garbage. After an
    /// error the log must not be written any more.
    pub(crate) async fn write_and_retire(
        &mut self,
        records: &[Stored],
        live: Vec<(GroupId, LiveData)>,
    ) -> Result<(), DiskError> {
        if !records.is_empty() {
            let is_protected = self.marking == Marking::EachWrite;
            let sync_time = self.write(records, is_protected).await?;
            if is_protected && !self.is_last_copied {
                let began = self.world.clock().elapsed();
                unless_full(self.marker.flush(OldCopies::Keep).await)?;
                self.copy_policy.note_times(sync_time, self.world.clock().elapsed().saturating_sub(began));
            }
        }
        if !live.is_empty() {
            self.shared.index_mut().entry_index.live.extend(live);
            self.retire_garbage().await?;
        }
        Ok(())
    }

    /// Makes the end mark durable.
    async fn mark_if_space(&self) -> Result<(), DiskError> {
        unless_full(self.marker.flush(OldCopies::Erase).await)
    }

    /// Makes the end mark durable before the log is closed, and leaves no copy of a batch behind.
    pub(crate) async fn mark_for_close(&self) -> Result<(), DiskError> {
        unless_full(self.marker.flush_and_erase().await)
    }

    /// Resolves if the end mark cannot be written any more.
    pub(crate) async fn marker_failed(&mut self) -> DiskError {
        self.marker.failed().await
    }

    /// See [`crate::Wal::clear_unknown_loss`].
    pub(crate) async fn clear_unknown_loss(&mut self) -> Result<(), DiskError> {
        self.marker.update(|mark| mark.unknown_losses.clear());
        self.mark_if_space().await
    }

    /// See [`crate::Wal::copy_into`].
    pub(crate) async fn copy_into(&self, folder: &Path) -> Result<(), DiskError> {
        let disk = self.world.disk();
        let copy = folder.join(self.directory.file_name().unwrap_or_default());
        let copied = async {
            disk.create_dir_all(&copy).await?;
            for sealed in &self.sealed {
                let name = sealed.id.file_name();
                link_or_copy(disk, &self.directory.join(&name), &copy.join(name)).await?;
            }
            let name = self.current.id().file_name();
            copy_file(disk, &self.directory.join(&name), &copy.join(name)).await?;
            disk.sync_dir(&copy).await
        };
        copied.await.map_err(|source| DiskError::new(&copy, source))?;
        let mark = self.marker.read(Clone::clone);
        MarkFiles::new(disk, &copy, Marking::Background, FileState::default()).write(&mark, OldCopies::Keep).await
    }

    /// Publishes the failure of the log.
    pub(crate) fn fail(&self, failure: &WalFailed) {
        tracing::error!(%failure, "the log has failed");
        self.failure.send_replace(Some(failure.clone()));
    }

    /// Closes the files.
    pub(crate) async fn close(self) {
        self.preallocator.close().await;
    }

    /// Writes records durably, in a new segment if they do not fit. Returns the time of their sync.
    async fn write(&mut self, stored: &[Stored], may_copy: bool) -> Result<Duration, DiskError> {
        if self.current.end + encoded_bytes(stored, self.current.end) > self.current.length {
            self.begin_segment(self.current.id().next(), stored).await?;
        }
        self.write_in_current_segment(stored, may_copy).await
    }

    /// Continues in a new segment with room for these records.
    async fn begin_segment(&mut self, id: SegmentId, stored: &[Stored]) -> Result<(), DiskError> {
        debug_assert!(id > self.current.id(), "segment ids only grow");
        // Recovery writes copies back only into the newest segment.
        if self.is_last_copied {
            self.mark_if_space().await?;
        }
        let opening = self.opening(id, self.current.end);
        let opening_end = RECORDS_START + encoded_bytes(&opening, RECORDS_START);
        let needed_bytes = opening_end + encoded_bytes(stored, opening_end) - RECORDS_START;
        let blocks = Blocks::after(std::mem::take(&mut self.writes));
        let prepared = self.preallocator.take(&self.world, &self.directory, id, needed_bytes, blocks).await?;
        let full = std::mem::replace(&mut self.current, prepared.into());
        self.shared.add_segment(&self.current);
        if self.damaged != Some(full.id()) {
            self.summarize(&full);
        }
        self.sealed.push(full.seal());
        self.uncache_old();
        self.write_in_current_segment(&opening, false).await?;
        // Without a new end mark, recovery could not notice if the file of this segment vanished.
        self.mark_if_space().await
    }

    /// Drops the oldest cached segment from the page cache.
    fn uncache_old(&self) {
        let Some(old) = self.sealed.iter().nth_back(CACHED_SEGMENTS) else {
            return;
        };
        self.preallocator.uncache(old.id, old.length);
    }

    fn summarize(&self, full: &Current<File<W>>) {
        let index = self.shared.index();
        let summary = index.entry_index.summarize(full.id(), full.length, full.end);
        drop(index);
        debug_assert!(summary.is_some(), "a full segment is in the index");
        if let Some(summary) = summary {
            let encoded = summary.encode(&full.header);
            self.preallocator.summarize(full.id(), encoded);
        }
    }

    /// The first records of a segment: the end of the previous segment, the list of all segments, and the latest votes,
    /// notes and purges, which would otherwise be lost when earlier segments are removed.
    fn opening(&self, id: SegmentId, previous_end: u64) -> Vec<Stored> {
        let mut segments: Vec<SegmentId> = self.sealed.iter().map(|sealed| sealed.id).collect();
        if self.current.id() != id {
            segments.push(self.current.id());
        }
        segments.push(id);
        let mut opening = vec![Stored::Opening { previous_end, segments }];
        opening.extend(self.votes_notes_and_purges());
        opening
    }

    /// The latest vote, note and purge of each group.
    fn votes_notes_and_purges(&self) -> Vec<Stored> {
        self.marker.read(|mark| {
            let records = mark.groups.iter().flat_map(|(id, it)| it.records(*id));
            records.map(Stored::Record).collect()
        })
    }

    /// Writes a batch with one write and one fdatasync, whose time it returns. If it `may_copy` the batch, and the policy
    /// agrees, the end mark is written with a copy at the same time.
    async fn write_in_current_segment(&mut self, stored: &[Stored], may_copy: bool) -> Result<Duration, DiskError> {
        let start = self.current.end;
        let seed = self.current.header.seed();
        let last_entries = write_batch::last_entries_of(records_of(stored));
        // A segment fits into memory, so its offsets do as well.
        let at = usize::try_from(start).unwrap_or(usize::MAX);
        let mut bytes = std::mem::take(&mut self.buffer);
        let offsets = write_batch::encode(stored, &last_entries, seed, at, &mut bytes);
        let end = start + bytes.len() as u64;
        assert!(end <= self.current.length, "a batch fits into its segment");
        let copying = if may_copy && self.copy_policy.copies(bytes.len()) {
            Some(self.marker.begin_copy(&bytes).await)
        } else {
            None
        };
        let sync_time = loop {
            match self.make_durable(&bytes).await {
                Err(error) if is_lack_of_space(&error) => self.continue_in_copy(&error).await?,
                durable => {
                    break durable.map_err(|source| {
                        let path = self.directory.join(self.current.id().file_name());
                        DiskError::new(&path, source)
                    })?;
                }
            }
        };
        self.is_last_copied = match copying {
            Some(copying) => self.marker.end_copy(copying).await?,
            None => false,
        };
        self.stats.count_write(bytes.len(), sync_time);
        self.writes += 1;
        self.current.end = end;
        self.marker.update(|mark| {
            debug_assert!(
                mark.segment.header.id < self.current.id() || mark.end == start,
                "a batch begins at the marked end"
            );
            mark.segment = marked_segment(&self.current);
            mark.end = start;
            mark.advance(&bytes, stored.iter());
        });
        if bytes.capacity() <= MAX_KEPT_BUFFER_BYTES {
            bytes.clear();
            self.buffer = bytes;
        }
        self.index_records(stored, &offsets);
        Ok(sync_time)
    }

    /// Writes at the end of the segment. Returns how long the sync took.
    async fn make_durable(&self, bytes: &[u8]) -> io::Result<Duration> {
        let file = &self.current.file.file;
        let clock = self.world.clock();
        file.write_at(self.current.end, bytes).await?;
        let sync_start = clock.elapsed();
        if !is_injected(Bug::SyncSkipped) {
            let synced = file.sync_data().await;
            if !is_injected(Bug::SyncErrorIgnored) {
                synced?;
            }
        }
        Ok(clock.elapsed().saturating_sub(sync_start))
    }

    /// Replaces the current segment by a copy of its durable part, as soon as there is space for one. This is needed on
    /// copy-on-write file systems, where even overwriting preallocated blocks can fail for lack of space. The old file
    /// is not written again after such a failure.
    async fn continue_in_copy(&mut self, refusal: &io::Error) -> Result<(), DiskError> {
        let segment = self.current.id();
        tracing::warn!(segment = segment.0, %refusal, "the disk is full: waiting for space to write the log");
        sleep(FULL_DISK_RETRY_PAUSE).await;
        self.shared.index_mut().files.expect_copy();
        let copy = self.preallocator.copy(&self.world, &self.directory, &self.current).await?;
        self.current = copy.into();
        self.shared.set_current_file(&self.current);
        Ok(())
    }

    /// Adds durable records to the index and the statistics.
    fn index_records(&mut self, stored: &[Stored], offsets: &[usize]) {
        debug_assert_eq!(stored.len(), offsets.len(), "each record has an offset");
        for record in records_of(stored) {
            if let Record::Entry { group, .. } | Record::TruncateAfter { group, .. } = record {
                self.unrepaired.remove(group);
            }
            if matches!(record, Record::Entry { .. }) {
                self.stats.count_entry();
            }
        }
        let segment = self.current.id();
        let entry_index = &mut self.shared.index_mut().entry_index;
        for (stored, offset) in stored.iter().zip(offsets) {
            if let Stored::Record(record) = stored {
                entry_index.note(record, segment, *offset);
            }
        }
    }

    /// Removes segments without live data, except damaged ones that await repair. A record that retires them is made
    /// durable first, because otherwise recovery would take a missing segment for damage.
    async fn retire_garbage(&mut self) -> Result<(), DiskError> {
        let mark = self.marker.read(Clone::clone);
        let purged = |group| Some(mark.groups.get(&group)?.purged.as_ref()?.0);
        let awaits_repair = |id| {
            let is_damaged = mark.known_damage.iter().any(|(it, _)| *it == id);
            (is_damaged && !self.unrepaired.is_empty()) || mark.unknown_losses.iter().any(|it| it.header.id == id)
        };
        let is_garbage = |segment: &Sealed| {
            let entry_index = &self.shared.index().entry_index;
            let last_indexes = entry_index.last_indexes(segment.id);
            last_indexes.is_some_and(|last| is_garbage(segment.id, last, &entry_index.live, purged))
        };
        let garbage = self.sealed.iter().filter(|it| is_garbage(it) && !awaits_repair(it.id));
        let segments: Vec<SegmentId> = garbage.map(|segment| segment.id).collect();
        if segments.is_empty() {
            return Ok(());
        }
        let retired = Stored::Retired { segments: segments.clone() };
        self.write(&[retired], false).await?;
        self.mark_if_space().await?;
        self.sealed.retain(|segment| !segments.contains(&segment.id));
        self.shared.remove_segments(&segments);
        for id in segments {
            self.preallocator.remove(id);
        }
        Ok(())
    }
}

/// A disk that is too full for the end mark is no error: the previous mark is still true, and the log must be able to free space.
fn unless_full(marked: Result<(), DiskError>) -> Result<(), DiskError> {
    match marked {
        Err(error) if is_lack_of_space(&error.source) => Ok(()),
        marked => marked,
    }
}

fn marked_segment<F>(current: &Current<F>) -> MarkedSegment {
    MarkedSegment { header: current.header, length: current.length }
}

fn records_of(stored: &[Stored]) -> impl Iterator<Item = &Record> {
    stored.iter().filter_map(|stored| match stored {
        Stored::Record(record) => Some(record),
        Stored::Opening { .. } | Stored::Retired { .. } => None,
    })
}

/// The size of a batch that starts at `start` of a segment.
fn encoded_bytes(stored: &[Stored], start: u64) -> u64 {
    let last_entries = write_batch::last_entries_of(records_of(stored)).len();
    let start = usize::try_from(start).unwrap_or(usize::MAX);
    write_batch::encoded_bytes(stored, last_entries, start) as u64
}
