//! Writes batches to the current segment, makes each durable with one fdatasync, and adds them to the index. Also
//! starts and retires segments.

use std::collections::BTreeMap;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::watch;
use tokio::time::sleep;
use zonemq_bug_injection::{Bug, is_injected};
use zonemq_world::{Clock, Disk, DiskFile, World, is_lack_of_space};

use crate::error::{DiskError, OpenError, WalFailed};
use crate::live_data::{LiveData, is_garbage};
use crate::options::Options;
use crate::preallocation::{Blocks, FEW_WRITES, OnFullDisk, Preallocator};
use crate::record::{GroupId, Record, Stored};
use crate::recovery::{self, Access};
use crate::replay::Recovered;
use crate::segment::{RECORDS_START, SegmentId};
use crate::segment_file::{Current, Sealed};
use crate::shared_index::SharedIndex;
use crate::stats::Stats;
use crate::write_batch;

/// The buffer of a larger batch, which is rare, is freed.
const BUFFER_BYTES: usize = 4 << 20;
/// How many full segments stay in the page cache: half a GiB with segments of 16 MiB. Writing to recently freed memory
/// is faster than to unused memory, up to 1.5 times on a virtual machine that requests each page from its host. And
/// with three nodes on one machine, the others need memory as well. A client that reads older messages brings their
/// segments back into the cache.
const CACHED_SEGMENTS: usize = 32;

/// The pause before another attempt if the disk is full.
const SPACE_PAUSE: Duration = Duration::from_secs(1);

/// The latest small records of a group. A new segment repeats them, because the previous segments may be removed.
#[derive(Default)]
struct RepeatedRecords {
    vote: Option<Bytes>,
    note: Option<Bytes>,
    purged: Option<(u64, Bytes)>,
}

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
    carried: BTreeMap<GroupId, RepeatedRecords>,
    shared: Arc<SharedIndex<W::Disk>>,
}

type File<W> = <<W as World>::Disk as Disk>::File;

impl<W: World> Writer<W> {
    pub(crate) async fn open(
        world: W,
        options: Options,
        stats: Arc<Stats>,
        failure: watch::Sender<Option<WalFailed>>,
    ) -> Result<(Self, Arc<SharedIndex<W::Disk>>, Recovered), OpenError> {
        let directory = options.directory;
        let access = Access::ReadWrite;
        let (recovered, position) =
            recovery::recover(&world, &directory, access, &options.progress).await?;
        let first_new = match &position.current {
            Some(current) => current.id().next(),
            None => SegmentId(1),
        };
        let mut preallocator = Preallocator::start(
            &world,
            &directory,
            options.segment_bytes,
            first_new,
            if position.current.is_some() {
                OnFullDisk::Wait
            } else {
                OnFullDisk::Fail
            },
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
        let most_open = options.open_segments;
        let shared = SharedIndex::new(world.disk(), directory.clone(), entry_index, most_open);
        shared.set_current_file(&current);
        let shared = Arc::new(shared);
        for (id, summary) in position.summaries {
            preallocator.summarize(id, summary);
        }
        let carried = recovered.groups.iter().map(|(group, log)| {
            let carried = RepeatedRecords {
                vote: log.vote.clone(),
                note: log.note.clone(),
                purged: log.purged.clone(),
            };
            (*group, carried)
        });
        let mut writer = Writer {
            carried: carried.collect(),
            world,
            directory,
            stats,
            failure,
            preallocator,
            sealed: position.sealed,
            current,
            writes: FEW_WRITES,
            buffer: Vec::new(),
            shared: shared.clone(),
        };
        if writer.current.end == RECORDS_START {
            let opening = writer.opening(writer.current.id(), position.previous_end);
            writer.write_out(&opening).await?;
        }
        Ok((writer, shared, recovered))
    }

    /// Makes records durable, and removes segments without live data. After an error the log must not be written any
    /// more.
    pub(crate) async fn work(
        &mut self,
        records: &[Stored],
        live: Vec<(GroupId, LiveData)>,
    ) -> Result<(), DiskError> {
        if !records.is_empty() {
            self.write(records).await?;
        }
        if !live.is_empty() {
            self.shared.index_mut().entry_index.live.extend(live);
            self.retire_dead().await?;
        }
        Ok(())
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

    /// Writes records durably, in a new segment if they do not fit.
    async fn write(&mut self, stored: &[Stored]) -> Result<(), DiskError> {
        if self.current.end + encoded_bytes(stored, self.current.end) > self.current.length {
            self.begin_segment(stored).await?;
        }
        self.write_out(stored).await
    }

    async fn begin_segment(&mut self, stored: &[Stored]) -> Result<(), DiskError> {
        let id = self.current.id().next();
        let opening = self.opening(id, self.current.end);
        let opened = RECORDS_START + encoded_bytes(&opening, RECORDS_START);
        let needed = opened + encoded_bytes(stored, opened) - RECORDS_START;
        let blocks = Blocks::after(std::mem::take(&mut self.writes));
        let prepared = self
            .preallocator
            .take(&self.world, &self.directory, id, needed, blocks)
            .await?;
        let full = std::mem::replace(&mut self.current, prepared.into());
        self.shared.add_segment(&self.current);
        self.summarize(&full);
        self.sealed.push(full.seal());
        self.uncache_old();
        self.write_out(&opening).await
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
        let summary = index
            .entry_index
            .summarize(full.id(), full.length, full.end);
        drop(index);
        if let Some(summary) = summary {
            let encoded = summary.encode(&full.header);
            self.preallocator.summarize(full.id(), encoded);
        }
    }

    /// The first records of a segment: the end of the previous segment, the list of all segments, and the small records
    /// that might be lost with earlier segments.
    fn opening(&self, id: SegmentId, previous_end: u64) -> Vec<Stored> {
        let mut segments: Vec<SegmentId> = self.sealed.iter().map(|sealed| sealed.id).collect();
        if self.current.id() != id {
            segments.push(self.current.id());
        }
        segments.push(id);
        let mut opening = vec![Stored::Opening {
            previous_end,
            segments,
        }];
        for (&group, carried) in &self.carried {
            if let Some(payload) = carried.vote.clone() {
                opening.push(Stored::Record(Record::Vote { group, payload }));
            }
            if let Some(payload) = carried.note.clone() {
                opening.push(Stored::Record(Record::Note { group, payload }));
            }
            if let Some((index, payload)) = carried.purged.clone() {
                opening.push(Stored::Record(Record::PurgeThrough {
                    group,
                    index,
                    payload,
                }));
            }
        }
        opening
    }

    /// Writes a batch with one write and one fdatasync.
    async fn write_out(&mut self, stored: &[Stored]) -> Result<(), DiskError> {
        let start = self.current.end;
        let seed = self.current.header.seed();
        let last_entries = write_batch::last_entries_of(records_of(stored));
        // A segment fits into memory, so its offsets do as well.
        let at = usize::try_from(start).unwrap_or(usize::MAX);
        let mut bytes = std::mem::take(&mut self.buffer);
        let offsets = write_batch::encode(stored, &last_entries, seed, at, &mut bytes);
        let end = start + bytes.len() as u64;
        assert!(end <= self.current.length, "a batch fits into its segment");
        let sync = loop {
            match self.make_durable(&bytes).await {
                Err(error) if is_lack_of_space(&error) => self.go_on_with_a_copy(&error).await?,
                durable => {
                    break durable.map_err(|source| {
                        let path = self.directory.join(self.current.id().file_name());
                        DiskError::new(&path, source)
                    })?;
                }
            }
        };
        self.stats.count_write(bytes.len(), sync);
        self.writes += 1;
        self.current.end = end;
        if bytes.capacity() <= BUFFER_BYTES {
            bytes.clear();
            self.buffer = bytes;
        }
        self.note(stored, &offsets);
        Ok(())
    }

    /// Writes at the end of the segment. Returns how long the sync took.
    async fn make_durable(&self, bytes: &[u8]) -> io::Result<Duration> {
        let file = &self.current.file.file;
        let clock = self.world.clock();
        file.write_at(self.current.end, bytes).await?;
        let written = clock.elapsed();
        if !is_injected(Bug::SyncSkipped) {
            let synced = file.sync_data().await;
            if !is_injected(Bug::SyncErrorIgnored) {
                synced?;
            }
        }
        Ok(clock.elapsed().saturating_sub(written))
    }

    /// Replaces the current segment by a copy, as soon as there is space for one. Overwriting preallocated blocks needs
    /// no space, except on some file systems. Everything before the end is durable, and the old file is not written
    /// again after the failure.
    async fn go_on_with_a_copy(&mut self, refusal: &io::Error) -> Result<(), DiskError> {
        let segment = self.current.id();
        tracing::warn!(segment = segment.0, %refusal, "the disk is full: waiting for space to write the log");
        sleep(SPACE_PAUSE).await;
        self.shared.index_mut().files.expect_copy();
        let copy = self
            .preallocator
            .copy(&self.world, &self.directory, &self.current)
            .await?;
        self.current = copy.into();
        self.shared.set_current_file(&self.current);
        Ok(())
    }

    fn note(&mut self, stored: &[Stored], offsets: &[usize]) {
        for record in records_of(stored) {
            let carried = self.carried.entry(record.group()).or_default();
            match record {
                Record::Vote { payload, .. } => carried.vote = Some(payload.clone()),
                Record::Note { payload, .. } => carried.note = Some(payload.clone()),
                Record::PurgeThrough { index, payload, .. } => {
                    carried.purged = Some((*index, payload.clone()));
                }
                Record::Entry { .. } => self.stats.count_entry(),
                Record::TruncateAfter { .. } | Record::Retained { .. } => {}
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

    /// Removes segments without live data. A record that retires them is made durable first, because otherwise a
    /// missing segment means damage.
    async fn retire_dead(&mut self) -> Result<(), DiskError> {
        let purged = |group| {
            let carried: &RepeatedRecords = self.carried.get(&group)?;
            carried.purged.as_ref().map(|(index, _)| *index)
        };
        let is_garbage = |segment: &Sealed| {
            let entry_index = &self.shared.index().entry_index;
            let last_indexes = entry_index.last_indexes(segment.id);
            last_indexes.is_some_and(|last| is_garbage(segment.id, last, &entry_index.live, purged))
        };
        let dead = self.sealed.iter().filter(|segment| is_garbage(segment));
        let segments: Vec<SegmentId> = dead.map(|segment| segment.id).collect();
        if segments.is_empty() {
            return Ok(());
        }
        let retired = Stored::Retired {
            segments: segments.clone(),
        };
        self.write(&[retired]).await?;
        self.sealed
            .retain(|segment| !segments.contains(&segment.id));
        self.shared.remove_segments(&segments);
        for id in segments {
            self.preallocator.remove(id);
        }
        Ok(())
    }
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
