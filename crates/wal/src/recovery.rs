//! Recovery: opens a log, replays the entries that are not purged, and prepares the last segment for new records.
//!
//! Segments are replayed in order. The last one first gets the batches that it lacks from the copies behind the end marks
//! (`recovery/write_back.rs`). An unreadable batch at the very end, after the end mark, may be a torn write, which
//! `write_batch.rs` decides. A torn write is overwritten with zeros. Any other unreadable batch is damage, and stays in
//! place: `recovery/losses.rs` decides which records are lost. No durable record is removed from a segment that is
//! still needed, so a crash during recovery loses nothing.
//!
//! If all entries of a segment are purged, only its message bodies matter, and they are read when they are needed. Up
//! to the first segment with entries that are not purged, recovery therefore reads only the start of each segment and
//! its summary, which has the locations of the entries. So a large backlog hardly delays the start.
//!
//! The [glossary](crate#glossary) explains the terms of this crate.

mod losses;
mod segment_files;
mod write_back;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use zonemq_bug_injection::{Bug, is_injected};
use zonemq_world::{Disk, DiskFile, World};

use crate::damage::{DamageKind, DamagedWrite};
use crate::end_mark::MarkedSegment;
use crate::end_mark::copy::BatchCopy;
use crate::end_mark::files::{self, FileState, Loaded};
use crate::entry_index::EntryIndex;
use crate::error::{DiskError, OpenError};
use crate::open_files::Readable;
use crate::options::Options;
use crate::record::{GroupId, HEADER_BYTES, Stored};
use crate::replay::Recovered;
use crate::segment::{self, Contents, SegmentHeader, SegmentId};
use crate::segment_file::{Current, Sealed, fill_with_zeros};
use crate::summary::Summary;
use crate::write_batch::{self, Tail};
use losses::Losses;
use segment_files::{SegmentFiles, SegmentStart};
use write_back::WriteBack;

/// Whether recovery may change files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Access {
    /// Recovery repairs and removes files as needed to continue the log.
    ReadWrite,
    /// Recovery changes nothing, and reads every segment in full, even if it has a summary.
    ReadOnly,
}

/// The state of the log after recovery, from which the writer continues.
pub(crate) struct Position<F> {
    pub(crate) sealed: Vec<Sealed>,
    /// The last segment. `None` if the log has none yet.
    pub(crate) current: Option<Current<F>>,
    /// Whether the end of the current segment is missing, so that it must not be continued.
    pub(crate) is_truncated: bool,
    /// The offset at which the last batch of the previous segment ends.
    pub(crate) previous_end: u64,
    pub(crate) entry_index: EntryIndex,
    /// Encoded summaries for the undamaged full segments that lacked one. The writer stores them.
    pub(crate) summaries: Vec<(SegmentId, Vec<u8>)>,
    pub(crate) mark_files: FileState,
    /// The checksum of the last batch. This and the following fields are for the next [mark](crate::end_mark::EndMark).
    pub(crate) last_write: u32,
    pub(crate) unknown_losses: Vec<MarkedSegment>,
    pub(crate) known_damage: Vec<(SegmentId, u64)>,
}

type File<W> = <<W as World>::Disk as Disk>::File;

/// Reads the log. Returns the state of each group, and the position from which the writer continues.
pub(crate) async fn recover<W: World>(
    world: &W,
    options: &Options,
    access: Access,
) -> Result<(Recovered, Position<File<W>>), OpenError> {
    let disk = world.disk();
    let directory = &*options.directory;
    let progress = &options.progress;
    let files = SegmentFiles { disk, directory, access };
    let ids = files.list().await;
    let ids = ids.map_err(|source| DiskError::new(directory, source))?;
    let Loaded { state: mark_files, mark, copies } = files::load(disk, directory).await?;
    let mut recovery = Recovery {
        world,
        files,
        recovered: Recovered { has_end_mark: mark.is_some(), ..Recovered::default() },
        losses: Losses::new(mark.filter(|_| checks_for_lost_end()), ids.last().copied()),
        position: Position {
            sealed: Vec::new(),
            current: None,
            is_truncated: false,
            previous_end: 0,
            entry_index: EntryIndex::default(),
            summaries: Vec::new(),
            mark_files,
            last_write: 0,
            unknown_losses: Vec::new(),
            known_damage: Vec::new(),
        },
        copies,
        expected: BTreeSet::new(),
        without_summary: Vec::new(),
    };
    let mut segments = recovery.read_starts(ids).await?;
    let latest = segments.iter().rev().find_map(|it| it.opening.as_ref());
    let purged = latest.map_or_else(BTreeMap::new, |opening| opening.purged.clone());
    progress.add_total(segments.iter().map(SegmentStart::bytes).sum());
    // After the first segment with entries that are not purged, all segments are read, because a truncation may remove
    // entries.
    let mut is_all_purged = access == Access::ReadWrite;
    while let Some(segment) = segments.pop_front() {
        if !segment.header_is_intact && access == Access::ReadOnly {
            recovery.losses.report(segment.id(), 0, DamageKind::Unreadable);
        }
        recovery.begin(&segment);
        if let Some(next) = segments.front() {
            let purged_indexes = is_all_purged.then_some(&purged);
            recovery.replay_sealed(&segment, next, purged_indexes).await?;
            is_all_purged &= recovery.position.is_purged(segment.id(), &purged);
        } else {
            recovery.replay_last(&segment, options.segment_bytes).await?;
        }
        progress.add_done(segment.bytes());
    }
    recovery.remove_retired_segments().await?;
    let (recovered, position) = recovery.finish();
    if access == Access::ReadWrite {
        log_damage(directory, &recovered);
    }
    Ok((recovered, position))
}

/// The message that is logged for a damaged write when a log is opened. Damage that was reported before is logged again
/// only while the log lacks data.
pub const DAMAGE_FOUND: &str = "a write that was durable is damaged";

fn log_damage(directory: &Path, recovered: &Recovered) {
    let directory = directory.display();
    let lacks_data = recovered.has_unknown_loss || recovered.groups.values().any(|log| log.lost.is_some());
    for damage in &recovered.damage {
        if lacks_data || !damage.is_known {
            tracing::error!(%directory, %damage, "{DAMAGE_FOUND}");
        }
    }
    for damage in &recovered.restored {
        tracing::error!(%directory, %damage, "{DAMAGE_FOUND}, and was restored from its copy");
    }
    if !recovered.has_end_mark && !recovered.groups.is_empty() {
        tracing::info!(%directory, "the log has no readable end mark: writing a new one");
    }
}

/// Whether recovery checks for a lost end of the log. This is always true, except with injected bugs that lose writes:
/// the check would hide their effect.
fn checks_for_lost_end() -> bool {
    let bugs =
        [Bug::LostEndUnnoticed, Bug::DamageCutOff, Bug::DirectorySyncSkipped, Bug::SyncErrorIgnored, Bug::SyncSkipped];
    !bugs.into_iter().any(is_injected)
}

/// Whether all entries in a segment's summary are purged. `purged` has the last purged index of each group.
fn is_purged(summary: &Summary, purged: &BTreeMap<GroupId, u64>) -> bool {
    let mut groups = summary.groups.iter();
    groups.all(|(id, group)| purged.get(id) >= Some(&group.last_index))
}

impl<F> Position<F> {
    /// Whether all entries that the index has for a segment are purged.
    fn is_purged(&self, segment: SegmentId, purged: &BTreeMap<GroupId, u64>) -> bool {
        let last_indexes = self.entry_index.last_indexes(segment).into_iter().flatten();
        last_indexes.into_iter().all(|(group, last)| purged.get(group) >= Some(last))
    }
}

/// The state of the recovery.
struct Recovery<'w, W: World> {
    world: &'w W,
    files: SegmentFiles<'w, W::Disk>,
    recovered: Recovered,
    losses: Losses,
    position: Position<File<W>>,
    /// The copies behind the end marks.
    copies: Vec<BatchCopy>,
    /// The segments that must exist: those in the latest opening or mark, except for those that were retired since.
    expected: BTreeSet<SegmentId>,
    without_summary: Vec<SegmentHeader>,
}

/// The last batch of a segment. It can be read, but may not be durable: after a failed fdatasync, the page cache shows
/// the data until the power fails.
struct LastWrite<'b> {
    start: u64,
    bytes: &'b [u8],
}

impl<W: World> Recovery<'_, W> {
    /// Reads the header and the opening of each segment. If the newest segment is missing, an empty one takes its
    /// place.
    async fn read_starts(&self, ids: Vec<SegmentId>) -> Result<VecDeque<SegmentStart>, OpenError> {
        let marked = self.losses.marked_header();
        // After a crash between the start of a segment and its mark, the mark has no copy of its header.
        let unmarked = match (marked, &ids[..]) {
            (Some(marked), [.., previous, last]) if *previous == marked.id => Some(*last),
            _ => None,
        };
        let mut segments = VecDeque::new();
        for id in ids {
            let may_lack_header = Some(id) == unmarked;
            segments.push_back(self.files.read_start(id, marked, may_lack_header).await?);
        }
        let missing = match (marked, segments.back()) {
            (Some(marked), last) if Some(marked.id) > last.map(SegmentStart::id) => Some(marked),
            // A segment gets its summary only when the next one exists. So if the last one has a summary, its successor
            // is lost.
            (None, Some(last)) if checks_for_lost_end() && self.files.summary(last).await.is_some() => {
                Some(SegmentHeader::new(last.id().next(), self.world.random()))
            }
            _ => None,
        };
        if let Some(header) = missing {
            segments.push_back(self.files.replace_missing(header).await?);
        }
        Ok(segments)
    }

    /// Adds a segment to the index before its records are replayed.
    fn begin(&mut self, segment: &SegmentStart) {
        if let Some(opening) = &segment.opening {
            self.expected = opening.segments.iter().copied().collect();
        }
        self.expected.insert(segment.id());
        let seed = segment.header.seed();
        self.position.entry_index.add_segment(segment.id(), seed);
    }

    /// Replays a full segment, or only its summary if all its entries are purged. `purged_indexes` has the last purged
    /// index of each group, and is `None` if the segment must be read in any case.
    async fn replay_sealed(
        &mut self,
        segment: &SegmentStart,
        next: &SegmentStart,
        purged_indexes: Option<&BTreeMap<GroupId, u64>>,
    ) -> Result<(), OpenError> {
        let id = segment.id();
        let header = segment.header;
        let length = segment.bytes();
        let marked_length = self.losses.marked_length(header);
        // Without the next opening, the latest votes may be only in this segment.
        let purged_indexes = purged_indexes.filter(|_| marked_length.is_none() && next.opening.is_some());
        let end = match self.files.summary(segment).await {
            Some(summary) if summary.length == length && purged_indexes.is_some_and(|it| is_purged(&summary, it)) => {
                let end = summary.end;
                self.position.entry_index.note_summary(id, summary);
                end
            }
            summary => {
                let opening = next.opening.as_ref().filter(|_| next.id() == id.next());
                let end = opening.map(|opening| opening.previous_end);
                let end = end.or(summary.as_ref().map(|summary| summary.end));
                let end = end.and_then(|end| usize::try_from(end).ok());
                let bytes = self.files.read(segment).await?;
                let tail = match (end, self.losses.marked_end(header)) {
                    (None, Some(marked)) => Tail::MayBeTorn { marked },
                    _ => Tail::Durable { end },
                };
                let contents = segment::read(&header, &bytes, tail);
                let end = contents.end as u64;
                let damage_before = self.losses.damage.len();
                let full_length = marked_length.or(summary.as_ref().map(|it| it.length));
                self.replay(segment, full_length.unwrap_or(length), contents);
                if summary.is_none() && self.losses.damage.len() == damage_before {
                    self.without_summary.push(header);
                }
                end
            }
        };
        self.position.previous_end = end;
        self.position.sealed.push(Sealed { id, length, end });
        Ok(())
    }

    /// Replays the last segment, and makes it the current one. Its file is expected to have `usual_length` bytes,
    /// unless an end mark states its length.
    async fn replay_last(&mut self, segment: &SegmentStart, usual_length: u64) -> Result<(), OpenError> {
        let id = segment.id();
        let header = segment.header;
        let (bytes, copies) = self.read_with_copies(segment).await?;
        let marked = self.losses.marked_end(header).unwrap_or(0);
        let contents = segment::read(&header, &bytes, Tail::MayBeTorn { marked });
        let (start, end) = (contents.last_write_start, contents.end);
        let marked_length = self.losses.marked_length(header);
        let full_length = marked_length.unwrap_or(usual_length).max(end as u64);
        // A file that has lost only unused space can be continued.
        let is_truncated = segment.bytes() < full_length
            && !ends_with_unused_space(&bytes, end)
            && (checks_for_lost_end() || bytes.len() < end);
        let length = if is_truncated { full_length } else { segment.bytes() };
        self.replay(segment, marked_length.unwrap_or(length), contents);
        if is_truncated {
            self.losses.add_unknown(MarkedSegment { header, length });
        }
        self.position.is_truncated = is_truncated;
        self.position.last_write = write_batch::checksum_at(&bytes, start);
        if segment.length.is_none() && self.files.access == Access::ReadOnly {
            return Ok(());
        }
        let file = self.files.open(id).await.map_err(self.files.error(id))?;
        if self.files.access == Access::ReadWrite {
            let last_write = LastWrite { start: start as u64, bytes: bytes.get(start..end).unwrap_or_default() };
            let unused = if is_truncated { 0..0 } else { end as u64..length };
            let durable = self.make_durable(&file, &copies, &last_write, unused).await;
            durable.map_err(self.files.error(id))?;
        }
        let copies = if self.files.access == Access::ReadOnly { copies } else { Vec::new() };
        let file = Arc::new(Readable { file, seed: header.seed(), copies });
        self.position.current = Some(Current { header, length, file, end: end as u64 });
        Ok(())
    }

    /// Reads the last segment as it is with the copies that it lacks, and also returns those.
    async fn read_with_copies(&mut self, segment: &SegmentStart) -> Result<(Bytes, Vec<BatchCopy>), DiskError> {
        let bytes = self.files.read(segment).await?;
        let Some(mark) = self.losses.mark().filter(|it| it.segment.header == segment.header) else {
            return Ok((bytes, Vec::new()));
        };
        let marked = usize::try_from(mark.end).unwrap_or(usize::MAX);
        if let Some(copy) = self.copies.last().filter(|it| it.start == marked && it.end() > bytes.len()) {
            write_back::advance_mark(mark, copy);
        }
        let needed = write_back::needed(&self.copies, segment.header, &bytes, marked);
        let mut bytes = Vec::from(bytes);
        for WriteBack { copy, is_damage } in &needed {
            copy.overlay(0, &mut bytes);
            let (segment, offset) = (segment.id(), copy.start as u64);
            let damage = DamagedWrite { segment, offset, kind: DamageKind::Unreadable, is_known: false };
            self.recovered.restored.extend(is_damage.then_some(damage));
        }
        Ok((bytes.into(), needed.into_iter().map(|it| it.copy).collect()))
    }

    /// Reports the damage of a segment whose file should have `length` bytes, and replays its writes.
    fn replay(&mut self, segment: &SegmentStart, length: u64, contents: Contents) {
        let id = segment.id();
        let header = segment.header;
        for &offset in contents.damaged.iter().filter(|it| **it < segment.bytes()) {
            self.losses.report(id, offset, DamageKind::Unreadable);
        }
        match segment.length {
            None => self.losses.report(id, 0, DamageKind::Missing),
            Some(found) if found < length.max(contents.end as u64) => {
                self.losses.report(id, found, DamageKind::Truncated);
            }
            Some(_) => {}
        }
        self.losses.before_replay(header);
        for write in contents.writes {
            for (offset, stored) in &write.records {
                match stored {
                    Stored::Opening { .. } => {}
                    Stored::Retired { segments } => {
                        for id in segments {
                            self.expected.remove(id);
                        }
                    }
                    Stored::Record(record) => {
                        self.position.entry_index.note(record, id, *offset);
                        let log = self.recovered.groups.entry(record.group()).or_default();
                        log.replay(record);
                    }
                }
            }
            for last_entry in write.unreadable_last_entries() {
                let log = self.recovered.groups.entry(last_entry.group).or_default();
                log.note_last_entry(*last_entry);
            }
            if checks_for_lost_end() {
                let segment = MarkedSegment { header, length };
                let marked = self.losses.after_write(segment, &write, &mut self.recovered);
                if let Some(segments) = marked {
                    self.expected = segments.into_iter().collect();
                }
            }
        }
    }

    /// Writes the copies back, makes the recovered data durable, and fills the range `unused` with zeros, so that nothing of a torn write can
    /// be taken for a part of a later one. The last batch is written again, because a sync alone does nothing after a
    /// failed sync. The directory is synced as well, since that may have failed for a new segment.
    async fn make_durable(
        &self,
        file: &File<W>,
        copies: &[BatchCopy],
        last_write: &LastWrite<'_>,
        unused: Range<u64>,
    ) -> io::Result<()> {
        for copy in copies {
            file.write_at(copy.start as u64, &copy.bytes).await?;
        }
        if !last_write.bytes.is_empty() {
            file.write_at(last_write.start, last_write.bytes).await?;
        }
        fill_with_zeros(file, unused.start, unused.end).await?;
        file.sync_data().await?;
        self.world.disk().sync_dir(self.files.directory).await
    }

    /// Removes retired segments from the index and, unless the recovery is read-only, from the disk. Fails if a segment
    /// is missing that was not retired. A crash may have happened between the record that retires a segment and the
    /// removal of its file.
    async fn remove_retired_segments(&mut self) -> Result<(), OpenError> {
        let exists = |id: &SegmentId| self.position.entry_index.seed(*id).is_some();
        if let Some(missing) = self.expected.iter().find(|id| !exists(id)) {
            return Err(OpenError::SegmentMissing { path: self.files.path(*missing) });
        }
        let (sealed, retired): (Vec<Sealed>, Vec<Sealed>) = std::mem::take(&mut self.position.sealed)
            .into_iter()
            .partition(|segment| self.expected.contains(&segment.id));
        self.position.sealed = sealed;
        for segment in retired {
            let path = self.files.path(segment.id);
            self.position.entry_index.remove_segments(&[segment.id]);
            if self.files.access == Access::ReadWrite {
                let removed = self.world.disk().remove(&path).await;
                removed.map_err(|source| DiskError::new(&path, source))?;
            }
        }
        Ok(())
    }

    /// Completes the result: removes truncated entries, and finds the first gap in the log of each group.
    fn finish(mut self) -> (Recovered, Position<File<W>>) {
        let entry_index = &mut self.position.entry_index;
        for (group, log) in &mut self.recovered.groups {
            for stale in log.remove_stale().into_iter().rev() {
                entry_index.forget(*group, stale.index);
            }
            log.find_gap();
        }
        self.position.known_damage = self.losses.known_damage(|id| entry_index.seed(id).is_some());
        self.position.unknown_losses = self.losses.unknown_losses();
        self.summarize();
        self.recovered.has_unknown_loss = !self.position.unknown_losses.is_empty();
        self.recovered.damage = self.losses.damage;
        (self.recovered, self.position)
    }

    /// Creates summaries that are missing because of a crash or damage.
    fn summarize(&mut self) {
        for header in std::mem::take(&mut self.without_summary) {
            let Position { sealed, entry_index, .. } = &mut self.position;
            let Some(sealed) = sealed.iter().find(|sealed| sealed.id == header.id) else {
                continue;
            };
            let summary = entry_index.summarize(header.id, sealed.length, sealed.end);
            let encoded = summary.map(|summary| (header.id, summary.encode(&header)));
            self.position.summaries.extend(encoded);
        }
    }
}

/// Whether the file has room for a record header after `end`, and only zeros from there on.
fn ends_with_unused_space(segment: &Bytes, end: usize) -> bool {
    let rest = segment.get(end..).unwrap_or_default();
    rest.len() >= HEADER_BYTES && rest.iter().all(|byte| *byte == 0)
}
