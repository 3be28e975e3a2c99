//! Recovery: opens a log, replays the entries that are not purged, and prepares the last segment for new records. Only
//! a torn write at the end is changed, so opening a log twice has the same result as opening it once.
//!
//! Of a segment with purged entries alone, only the message bodies matter, and they are read when they are needed: the
//! summary of the segment has their locations. So the time to open a log does not grow with the backlog.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use zonemq_world::{Disk, DiskFile, OpenMode, World};

use crate::entry_index::EntryIndex;
use crate::error::{DiskError, OpenError};
use crate::open_files::Readable;
use crate::options::Progress;
use crate::record::{GroupId, Record, Stored};
use crate::replay::{DamagedWrite, Recovered};
use crate::segment::{self, Contents, HeaderError, SegmentHeader, SegmentId};
use crate::segment_file::{Current, Sealed, fill_with_zeros, is_leftover};
use crate::summary::Summary;
use crate::write_batch::{self, BatchRead, Tail};

/// The opening record of a segment is within this many bytes.
const OPENING_BYTES: usize = 256 << 10;

/// What recovery may do besides reading.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Access {
    /// Everything that is needed to continue the log.
    ReadWrite,
    /// Nothing. The whole log is read, even if there are summaries.
    ReadOnly,
}

/// The position from which the writer continues.
pub(crate) struct Position<F> {
    pub(crate) sealed: Vec<Sealed>,
    /// `None` if the directory is empty.
    pub(crate) current: Option<Current<F>>,
    /// How far the segment before the current one was written.
    pub(crate) previous_end: u64,
    pub(crate) entry_index: EntryIndex,
    /// Encoded summaries that were missing.
    pub(crate) summaries: Vec<(SegmentId, Vec<u8>)>,
}

type File<W> = <<W as World>::Disk as Disk>::File;

/// What is known of a segment before its records are read.
struct SegmentStart {
    id: SegmentId,
    header: SegmentHeader,
    length: u64,
    /// Whether both copies of the header are intact.
    header_is_intact: bool,
    /// `None` if the opening cannot be read, or does not exist yet.
    opening: Option<Opening>,
}

struct Opening {
    previous_end: u64,
    segments: Vec<SegmentId>,
    /// The last purged entry of each group at that time.
    purged: BTreeMap<GroupId, u64>,
}

/// Reads the log.
pub(crate) async fn recover<W: World>(
    world: &W,
    directory: &Path,
    access: Access,
    progress: &Progress,
) -> Result<(Recovered, Position<File<W>>), OpenError> {
    let ids = list_segments(world, directory, access)
        .await
        .map_err(|source| DiskError::new(directory, source))?;
    let mut recovery = Recovery {
        world,
        directory,
        access,
        recovered: Recovered::default(),
        position: Position {
            sealed: Vec::new(),
            current: None,
            previous_end: 0,
            entry_index: EntryIndex::default(),
            summaries: Vec::new(),
        },
        latest: None,
        expected: BTreeSet::new(),
        without_summary: Vec::new(),
    };
    let mut segments = VecDeque::new();
    for id in ids {
        segments.push_back(recovery.read_head(id).await?);
    }
    let latest = segments.back().and_then(|latest| latest.opening.as_ref());
    let purged = latest.map_or_else(BTreeMap::new, |opening| opening.purged.clone());
    progress.add_total(segments.iter().map(|segment| segment.length).sum());
    // After the first segment with entries that are not purged, all segments are read, because a truncation may remove
    // entries.
    let mut all_is_purged = access == Access::ReadWrite;
    while let Some(segment) = segments.pop_front() {
        let (id, length) = (segment.id, segment.length);
        if !segment.header_is_intact && access == Access::ReadOnly {
            let (segment, offset) = (id, 0);
            let damage = &mut recovery.recovered.damage;
            damage.push(DamagedWrite { segment, offset });
        }
        let Some(next) = segments.front() else {
            recovery.take_last(segment).await?;
            progress.add_done(length);
            break;
        };
        let opening = next.opening.as_ref().filter(|_| next.id == id.next());
        let end = opening.and_then(|opening| usize::try_from(opening.previous_end).ok());
        match load_summary(world, directory, &segment).await {
            Some(summary) if all_is_purged && is_purged(&summary, &purged) => {
                recovery.pass(segment, summary);
            }
            summary => {
                let damage = recovery.recovered.damage.len();
                let header = segment.header;
                recovery.take(segment, Tail::Durable { end }).await?;
                if summary.is_none() && recovery.recovered.damage.len() == damage {
                    recovery.without_summary.push(header);
                }
                all_is_purged &= recovery.position.is_purged(id, &purged);
            }
        }
        recovery.seal();
        progress.add_done(length);
    }
    recovery.remove_what_was_retired().await?;
    recovery.summarize();
    for log in recovery.recovered.groups.values_mut() {
        log.finish();
    }
    Ok((recovery.recovered, recovery.position))
}

/// Lists the segments in order. Unfinished files, and summaries without a segment, are removed.
async fn list_segments<W: World>(
    world: &W,
    directory: &Path,
    access: Access,
) -> io::Result<Vec<SegmentId>> {
    let disk = world.disk();
    if access == Access::ReadWrite {
        disk.create_dir_all(directory).await?;
    }
    let names = disk.list(directory).await?;
    let mut ids: Vec<SegmentId> = names
        .iter()
        .filter_map(|name| SegmentId::of_file_name(name))
        .collect();
    ids.sort_unstable();
    let is_useless = |name: &&String| {
        let summarized = SegmentId::of_summary_name(name);
        is_leftover(name) || summarized.is_some_and(|id| ids.binary_search(&id).is_err())
    };
    for name in names.iter().filter(is_useless) {
        if access == Access::ReadWrite {
            disk.remove(&directory.join(name)).await?;
        }
    }
    Ok(ids)
}

/// Loads the summary of a segment, if there is a valid one.
async fn load_summary<W: World>(
    world: &W,
    directory: &Path,
    segment: &SegmentStart,
) -> Option<Summary> {
    let path = directory.join(segment.id.summary_name());
    let file = world.disk().open(&path, OpenMode::Read).await.ok()?;
    let length = usize::try_from(file.len().await.ok()?).ok()?;
    let summary = Summary::decode(&file.read_at(0, length).await.ok()?, &segment.header)?;
    (summary.length == segment.length).then_some(summary)
}

/// Whether all entries of a segment are purged.
fn is_purged(summary: &Summary, purged: &BTreeMap<GroupId, u64>) -> bool {
    let mut groups = summary.groups.iter();
    groups.all(|(id, group)| purged.get(id) >= Some(&group.last_index))
}

impl<F> Position<F> {
    /// The same for a segment that was read.
    fn is_purged(&self, segment: SegmentId, purged: &BTreeMap<GroupId, u64>) -> bool {
        let last_indexes = self.entry_index.last_indexes(segment).into_iter().flatten();
        last_indexes
            .into_iter()
            .all(|(group, last)| purged.get(group) >= Some(last))
    }
}

/// Returns the opening of a segment, if it has one.
fn opening_of(header: &SegmentHeader, begin: &Bytes) -> Option<Opening> {
    let start = segment::records_start();
    let records = match write_batch::read(begin, start, header.seed(), Tail::MayBeTorn) {
        BatchRead::Nothing => Vec::new(),
        BatchRead::Complete(write) | BatchRead::Damaged(write) => write.records,
    };
    let purged = records.iter().filter_map(|(_, stored)| match stored {
        Stored::Record(Record::PurgeThrough { group, index, .. }) => Some((*group, *index)),
        Stored::Opening { .. } | Stored::Retired { .. } | Stored::Record(_) => None,
    });
    let purged: BTreeMap<GroupId, u64> = purged.collect();
    records.into_iter().find_map(|(_, stored)| match stored {
        Stored::Opening {
            previous_end,
            segments,
        } => Some(Opening {
            previous_end,
            segments,
            purged: purged.clone(),
        }),
        Stored::Retired { .. } | Stored::Record(_) => None,
    })
}

/// The state of the recovery.
struct Recovery<'w, W: World> {
    world: &'w W,
    directory: &'w Path,
    access: Access,
    recovered: Recovered,
    position: Position<File<W>>,
    /// The segment that was read last.
    latest: Option<Sealed>,
    /// The segments that must exist: those in the latest opening, except for those that were retired since.
    expected: BTreeSet<SegmentId>,
    without_summary: Vec<SegmentHeader>,
}

/// The last batch of a segment. It can be read, but may not be durable: after a failed fdatasync, the page cache shows
/// the data until the power fails.
struct LastWrite {
    start: u64,
    bytes: Bytes,
}

impl<W: World> Recovery<'_, W> {
    fn path(&self, id: SegmentId) -> PathBuf {
        self.directory.join(id.file_name())
    }

    /// Opens a segment temporarily, because there may be more segments than a process may have open.
    async fn open(&self, id: SegmentId) -> io::Result<File<W>> {
        let mode = match self.access {
            Access::ReadWrite => OpenMode::ReadWrite,
            Access::ReadOnly => OpenMode::Read,
        };
        self.world.disk().open(&self.path(id), mode).await
    }

    /// Reads the start of a segment.
    async fn read_head(&self, id: SegmentId) -> Result<SegmentStart, OpenError> {
        let path = self.path(id);
        let load = async {
            let file = self.open(id).await?;
            let length = file.len().await?;
            let begin =
                usize::try_from(length).map_or(OPENING_BYTES, |length| length.min(OPENING_BYTES));
            let begin = file.read_at(0, begin).await?;
            Ok((file, length, Bytes::from(begin)))
        };
        let (file, length, begin) = load.await.map_err(|source| DiskError::new(&path, source))?;
        let (header, header_is_intact) =
            SegmentHeader::decode(id, &begin).map_err(|error| match error {
                HeaderError::NotASegment => OpenError::NotASegment { path: path.clone() },
                HeaderError::Version(version) => OpenError::Version {
                    path: path.clone(),
                    version,
                },
            })?;
        if !header_is_intact && self.access == Access::ReadWrite {
            tracing::warn!(segment = %path.display(), "one copy of the header is damaged: restoring it");
            let repair = async {
                file.write_at(0, &header.encode()).await?;
                file.sync_data().await
            };
            repair
                .await
                .map_err(|source| DiskError::new(&path, source))?;
        }
        Ok(SegmentStart {
            id,
            header,
            length,
            header_is_intact,
            opening: opening_of(&header, &begin),
        })
    }

    /// Replays the last segment, which will be continued.
    async fn take_last(&mut self, segment: SegmentStart) -> Result<(), OpenError> {
        let header = segment.header;
        let (file, last_write) = self.take(segment, Tail::MayBeTorn).await?;
        let Some(latest) = self.latest.take() else {
            return Ok(());
        };
        if self.access == Access::ReadWrite {
            let durable = self.make_durable(&file, &last_write, &latest).await;
            durable.map_err(|source| DiskError::new(&self.path(latest.id), source))?;
        }
        let seed = header.seed();
        self.position.current = Some(Current {
            header,
            length: latest.length,
            file: Arc::new(Readable { file, seed }),
            end: latest.end,
        });
        Ok(())
    }

    /// Replays a segment, which becomes the latest one.
    async fn take(
        &mut self,
        segment: SegmentStart,
        tail: Tail,
    ) -> Result<(File<W>, LastWrite), OpenError> {
        let id = segment.id;
        let length = usize::try_from(segment.length).unwrap_or(usize::MAX);
        let load = async {
            let file = self.open(id).await?;
            let bytes = file.read_at(0, length).await?;
            Ok((file, Bytes::from(bytes)))
        };
        let path = self.path(id);
        let (file, bytes) = load.await.map_err(|source| DiskError::new(&path, source))?;
        let contents = segment::read(&segment.header, &bytes, tail);
        for &offset in &contents.damaged {
            tracing::error!(segment = %path.display(), offset, "a write that was durable is damaged");
            self.recovered.damage.push(DamagedWrite {
                segment: id,
                offset,
            });
        }
        let last_write = LastWrite {
            start: contents.last_write_start as u64,
            bytes: bytes.slice(contents.last_write_start..contents.end),
        };
        self.begin(segment, contents.end as u64);
        self.replay(contents, id);
        Ok((file, last_write))
    }

    /// Skips a segment that is not needed now.
    fn pass(&mut self, segment: SegmentStart, summary: Summary) {
        let id = segment.id;
        self.begin(segment, summary.end);
        self.position.entry_index.note_summary(id, summary);
    }

    /// Makes a segment the latest one.
    fn begin(&mut self, segment: SegmentStart, end: u64) {
        if let Some(opening) = segment.opening {
            self.expected = opening.segments.into_iter().collect();
            if self
                .position
                .sealed
                .last()
                .is_some_and(|last| last.id.next() == segment.id)
            {
                self.position.previous_end = opening.previous_end;
            }
        }
        self.expected.insert(segment.id);
        let seed = segment.header.seed();
        self.position.entry_index.add_segment(segment.id, seed);
        self.latest = Some(Sealed {
            id: segment.id,
            length: segment.length,
            end,
        });
    }

    fn replay(&mut self, contents: Contents, segment: SegmentId) {
        for write in contents.writes {
            for (offset, stored) in write.records {
                match stored {
                    Stored::Opening { .. } => {}
                    Stored::Retired { segments } => {
                        for id in segments {
                            self.expected.remove(&id);
                        }
                    }
                    Stored::Record(record) => {
                        self.position.entry_index.note(&record, segment, offset);
                        let log = self.recovered.groups.entry(record.group()).or_default();
                        log.replay(&record);
                    }
                }
            }
            for last_entry in write.last_entries {
                let log = self.recovered.groups.entry(last_entry.group).or_default();
                log.note_last_entry(last_entry);
            }
        }
    }

    fn seal(&mut self) {
        if let Some(latest) = self.latest.take() {
            self.position.previous_end = latest.end;
            self.position.sealed.push(latest);
        }
    }

    /// Makes the recovered data durable, and fills the rest with zeros, so that nothing of a torn write can be taken
    /// for a part of a later one. The last batch is written again, because a sync alone does nothing after a failed
    /// sync. The directory is synced as well, since that may have failed for a new segment.
    async fn make_durable(
        &self,
        file: &File<W>,
        last_write: &LastWrite,
        latest: &Sealed,
    ) -> io::Result<()> {
        file.write_at(last_write.start, &last_write.bytes).await?;
        fill_with_zeros(file, latest.end, latest.length).await?;
        file.sync_data().await?;
        self.world.disk().sync_dir(self.directory).await
    }

    /// Removes retired segments. A crash may have happened between the record that retires a segment and the removal of
    /// its file.
    async fn remove_what_was_retired(&mut self) -> Result<(), OpenError> {
        let is_there = |id: &SegmentId| self.position.entry_index.seed(*id).is_some();
        if let Some(missing) = self.expected.iter().find(|id| !is_there(id)) {
            return Err(OpenError::SegmentMissing {
                path: self.path(*missing),
            });
        }
        let (sealed, retired): (Vec<Sealed>, Vec<Sealed>) =
            std::mem::take(&mut self.position.sealed)
                .into_iter()
                .partition(|segment| self.expected.contains(&segment.id));
        self.position.sealed = sealed;
        for segment in retired {
            let path = self.path(segment.id);
            self.position.entry_index.remove_segments(&[segment.id]);
            if self.access == Access::ReadWrite {
                let removed = self.world.disk().remove(&path).await;
                removed.map_err(|source| DiskError::new(&path, source))?;
            }
        }
        Ok(())
    }

    /// Creates summaries that are missing because of a crash or damage.
    fn summarize(&mut self) {
        for header in std::mem::take(&mut self.without_summary) {
            let Position {
                sealed,
                entry_index,
                ..
            } = &mut self.position;
            let Some(sealed) = sealed.iter().find(|sealed| sealed.id == header.id) else {
                continue;
            };
            let summary = entry_index.summarize(header.id, sealed.length, sealed.end);
            let encoded = summary.map(|summary| (header.id, summary.encode(&header)));
            self.position.summaries.extend(encoded);
        }
    }
}
