//! The index in memory: the segment and offset of each entry.
//!
//! The entries of a group are appended in the order of their indexes, so the index stores *runs*: a first index, a
//! segment, and a 4-byte offset for each consecutive entry. For example, entry 102 is the third offset of a run that
//! begins at 100. The runs of a group never overlap, because a new entry first truncates all entries from its index on.
//! Retained parts are sparse, and have an index of their own (`retained.rs`).
//!
//! The [glossary](crate#glossary) explains *batch*, *live*, *retained*, *seed* and *summary*.

mod retained;

use std::collections::BTreeMap;

use self::retained::RetainedIndex;
use crate::live_data::LiveData;
use crate::record::{GroupId, Record, Seed};
use crate::segment::SegmentId;
use crate::summary::{GroupSummary, Summary};

/// The checksum seed of a segment, and the totals that decide when it can be removed.
#[derive(Debug)]
struct Segment {
    seed: Seed,
    /// The size in bytes of all entries and retained parts in the segment.
    payload_bytes: u64,
    /// The highest index of each group that has entries or retained parts in the segment.
    last_indexes: BTreeMap<GroupId, u64>,
}

/// The location of a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RecordLocation {
    pub(crate) segment: SegmentId,
    pub(crate) offset: u32,
}

/// Where an entry is stored, and whether it is still whole.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum EntryLocation {
    /// The whole entry.
    Entry(RecordLocation),
    /// The parts that were still live.
    Retained(RecordLocation),
}

impl EntryLocation {
    pub(crate) fn location(self) -> RecordLocation {
        match self {
            EntryLocation::Entry(location) | EntryLocation::Retained(location) => location,
        }
    }
}

/// A full segment from the point of view of one group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SealedSegment {
    /// The id of the segment.
    pub id: SegmentId,
    /// The size in bytes of all entries and retained parts in the segment, including those of other groups.
    pub payload_bytes: u64,
    /// The highest index that the group has in the segment.
    pub last_index: u64,
    /// The live bytes of all other groups in the segment. `None` until each of them has reported live data that covers
    /// it.
    pub live_bytes_of_others: Option<u64>,
}

/// Consecutive entries in one segment: four bytes for each.
#[derive(Debug)]
struct Run {
    segment: SegmentId,
    offsets: Vec<u32>,
}

impl Run {
    /// Frees the spare capacity of a run that has stopped growing. The offsets are copied, because the allocator does
    /// not shrink a block that is more than half full.
    fn trim(&mut self) {
        if self.offsets.len() < self.offsets.capacity() {
            self.offsets = self.offsets.as_slice().into();
        }
    }
}

#[derive(Debug, Default)]
struct GroupIndex {
    /// The runs by the index of their first entry. Runs do not overlap.
    runs: BTreeMap<u64, Run>,
    retained: RetainedIndex,
}

/// All segments, and the locations of their entries.
#[derive(Debug, Default)]
pub(crate) struct EntryIndex {
    segments: BTreeMap<SegmentId, Segment>,
    groups: BTreeMap<GroupId, GroupIndex>,
    /// The live data that each group has last reported.
    pub(crate) live: BTreeMap<GroupId, LiveData>,
}

impl EntryIndex {
    pub(crate) fn add_segment(&mut self, id: SegmentId, seed: Seed) {
        let segment = Segment { seed, payload_bytes: 0, last_indexes: BTreeMap::new() };
        self.segments.insert(id, segment);
    }

    /// The seed of the checksums in a segment, if the segment exists.
    pub(crate) fn seed(&self, id: SegmentId) -> Option<Seed> {
        Some(self.segments.get(&id)?.seed)
    }

    /// The highest index of each group in a segment.
    pub(crate) fn last_indexes(&self, id: SegmentId) -> Option<&BTreeMap<GroupId, u64>> {
        let segment = self.segments.get(&id)?;
        Some(&segment.last_indexes)
    }

    /// The full segments in which a group has data.
    pub(crate) fn sealed(&self, group: GroupId) -> Vec<SealedSegment> {
        let current = self.current();
        let sealed = self.segments.range(..current);
        let sealed = sealed.filter_map(|(id, segment)| {
            let others = segment.last_indexes.iter().filter(|(it, _)| **it != group);
            let others = others.map(|(other, last)| self.live.get(other)?.bytes_in(*id, *last));
            Some(SealedSegment {
                id: *id,
                payload_bytes: segment.payload_bytes,
                last_index: *segment.last_indexes.get(&group)?,
                live_bytes_of_others: others.sum(),
            })
        });
        sealed.collect()
    }

    /// The segment that is being written.
    pub(crate) fn current(&self) -> SegmentId {
        let last = self.segments.last_key_value();
        last.map_or(SegmentId(0), |(id, _)| *id)
    }

    /// Updates the index for a record at this offset of a segment.
    pub(crate) fn note(&mut self, record: &Record, segment: SegmentId, offset: usize) {
        if let (Some((group, index, bytes)), Some(segment)) = (payload_of(record), self.segments.get_mut(&segment)) {
            segment.payload_bytes += bytes as u64;
            let last = segment.last_indexes.entry(group).or_default();
            *last = (*last).max(index);
        }
        // Offsets fit into 32 bits, since a segment is longer than configured only if a single batch needs it.
        let offset = u32::try_from(offset).unwrap_or(u32::MAX);
        match record {
            Record::Entry { group, index, .. } => {
                let group = self.groups.entry(*group).or_default();
                group.truncate_from(*index);
                group.retained.remove(*index);
                group.push(*index, segment, offset);
            }
            Record::TruncateAfter { group, index } => {
                let group = self.groups.entry(*group).or_default();
                group.truncate_from(index.map_or(0, |index| index + 1));
            }
            Record::Retained { group, index, .. } => {
                let group = self.groups.entry(*group).or_default();
                group.retained.insert(*index, RecordLocation { segment, offset });
            }
            Record::Vote { .. } | Record::Note { .. } | Record::PurgeThrough { .. } => {}
        }
    }

    /// Returns the summary of a full segment. The file has `length` bytes and is written up to `end`.
    pub(crate) fn summarize(&self, id: SegmentId, length: u64, end: u64) -> Option<Summary> {
        let segment = self.segments.get(&id)?;
        let mut groups = BTreeMap::new();
        for (group, last_index) in &segment.last_indexes {
            let entries = self.groups.get(group)?;
            let runs = entries.runs.iter().filter(|(_, run)| run.segment == id);
            let summary = GroupSummary {
                last_index: *last_index,
                runs: runs.map(|(first, run)| (*first, run.offsets.clone())).collect(),
                retained: entries.retained.in_segment(id).collect(),
            };
            groups.insert(*group, summary);
        }
        Some(Summary { length, end, payload_bytes: segment.payload_bytes, groups })
    }

    /// Adds a segment from its summary, after all earlier segments.
    pub(crate) fn note_summary(&mut self, id: SegmentId, summary: Summary) {
        debug_assert!(self.segments.contains_key(&id), "a segment is added before its summary");
        let Some(segment) = self.segments.get_mut(&id) else {
            return;
        };
        segment.payload_bytes = summary.payload_bytes;
        for (group, summary) in summary.groups {
            segment.last_indexes.insert(group, summary.last_index);
            let group = self.groups.entry(group).or_default();
            for (first, offsets) in summary.runs {
                group.truncate_from(first);
                let last = first + offsets.len() as u64;
                group.retained.remove_range(first..last);
                let segment = id;
                group.begin_run(first, Run { segment, offsets });
            }
            for (index, offset) in summary.retained {
                let segment = id;
                group.retained.insert(index, RecordLocation { segment, offset });
            }
        }
    }

    /// Removes segments from the index.
    pub(crate) fn remove_segments(&mut self, segments: &[SegmentId]) {
        for id in segments {
            self.segments.remove(id);
        }
        for group in self.groups.values_mut() {
            group.runs.retain(|_, run| !segments.contains(&run.segment));
            for id in segments {
                group.retained.remove_segment(*id);
            }
        }
    }

    /// Removes a single entry, which splits its run. Recovery does this for entries whose truncation record was lost.
    pub(crate) fn forget(&mut self, group: GroupId, index: u64) {
        let runs = &mut self.groups.entry(group).or_default().runs;
        let Some((first, run)) = runs.range_mut(..=index).next_back() else {
            return;
        };
        let at = usize::try_from(index - first).unwrap_or(usize::MAX);
        if at >= run.offsets.len() {
            return;
        }
        let segment = run.segment;
        let offsets = run.offsets.split_off(at + 1);
        run.offsets.pop();
        if at == 0 {
            runs.remove(&index);
        }
        if !offsets.is_empty() {
            runs.insert(index + 1, Run { segment, offsets });
        }
    }

    /// Returns the location of an entry or of its retained parts.
    pub(crate) fn locate(&self, group: GroupId, index: u64) -> Option<EntryLocation> {
        if let Some(location) = self.groups.get(&group)?.retained.get(index) {
            return Some(EntryLocation::Retained(location));
        }
        self.locate_entry(group, index).map(EntryLocation::Entry)
    }

    /// Returns the location of an entry, even if parts of it were retained. That happens when parts arrive with a
    /// snapshot which is then not installed.
    pub(crate) fn locate_entry(&self, group: GroupId, index: u64) -> Option<RecordLocation> {
        let group = self.groups.get(&group)?;
        let (first, run) = group.runs.range(..=index).next_back()?;
        let at = usize::try_from(index - first).ok()?;
        let offset = *run.offsets.get(at)?;
        Some(RecordLocation { segment: run.segment, offset })
    }
}

/// The group, the index and the payload size of a record that holds an entry or parts of one.
fn payload_of(record: &Record) -> Option<(GroupId, u64, usize)> {
    match record {
        Record::Entry { group, index, payload, .. } => Some((*group, *index, payload.len())),
        Record::Retained { group, index, parts } => {
            let bytes = parts.iter().map(|part| part.bytes.len()).sum();
            Some((*group, *index, bytes))
        }
        Record::Vote { .. } | Record::Note { .. } | Record::TruncateAfter { .. } | Record::PurgeThrough { .. } => None,
    }
}

impl GroupIndex {
    fn push(&mut self, index: u64, segment: SegmentId, offset: u32) {
        if let Some((first, run)) = self.runs.last_entry().map(|last| (*last.key(), last.into_mut()))
            && run.segment == segment
            && first + run.offsets.len() as u64 == index
        {
            run.offsets.push(offset);
            return;
        }
        let offsets = vec![offset];
        self.begin_run(index, Run { segment, offsets });
    }

    /// Adds a run after all others.
    fn begin_run(&mut self, first: u64, run: Run) {
        if let Some(mut previous) = self.runs.last_entry() {
            debug_assert!(*previous.key() + previous.get().offsets.len() as u64 <= first, "runs do not overlap");
            previous.get_mut().trim();
        }
        self.runs.insert(first, run);
    }

    fn truncate_from(&mut self, index: u64) {
        while let Some(mut last) = self.runs.last_entry() {
            let first = *last.key();
            if first < index {
                let kept = usize::try_from(index - first).unwrap_or(usize::MAX);
                last.get_mut().offsets.truncate(kept);
                return;
            }
            last.remove();
        }
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::*;

    const GROUP: GroupId = GroupId(1);

    fn entries(records: &[(u64, usize)]) -> EntryIndex {
        let mut entries = EntryIndex::default();
        for (index, offset) in records {
            note(&mut entries, *index, *index / 10, *offset);
        }
        entries
    }

    fn note(entries: &mut EntryIndex, index: u64, segment: u64, offset: usize) {
        let record = Record::Entry { group: GROUP, term: 1, index, payload: Bytes::new() };
        entries.note(&record, SegmentId(segment), offset);
    }

    fn found(entries: &EntryIndex, index: u64) -> Option<(u64, u32)> {
        let location = entries.locate(GROUP, index)?.location();
        Some((location.segment.0, location.offset))
    }

    #[test]
    fn entries_are_found_in_their_segment() {
        let entries = entries(&[(8, 100), (9, 200), (10, 50), (11, 60)]);
        assert_eq!(found(&entries, 9), Some((0, 200)));
        assert_eq!(found(&entries, 10), Some((1, 50)));
        assert_eq!(found(&entries, 7), None);
        assert_eq!(found(&entries, 12), None);
    }

    #[test]
    fn entry_in_a_full_segment_takes_four_bytes() {
        let records: Vec<_> = (0..=100).map(|index| (index, 7)).collect();
        let entries = entries(&records);
        let full = entries.groups[&GROUP].runs.range(..100);
        let slots: usize = full.map(|(_, run)| run.offsets.capacity()).sum();
        assert_eq!(slots, 100);
    }

    #[test]
    fn rewritten_entries_replace_truncated_ones() {
        let mut entries = entries(&[(8, 100), (9, 200), (10, 50)]);
        let truncate = Record::TruncateAfter { group: GROUP, index: Some(8) };
        entries.note(&truncate, SegmentId(1), 0);
        assert_eq!(found(&entries, 9), None);
        note(&mut entries, 9, 1, 70);
        assert_eq!(found(&entries, 9), Some((1, 70)));
        assert_eq!(found(&entries, 10), None);
    }

    #[test]
    fn index_points_to_the_compacted_copy_after_the_original_segment_is_removed() {
        let mut entries = entries(&[(8, 100), (10, 50)]);
        let retained = Record::Retained { group: GROUP, index: 8, parts: Vec::new() };
        entries.note(&retained, SegmentId(1), 90);
        entries.remove_segments(&[SegmentId(0)]);
        let location = RecordLocation { segment: SegmentId(1), offset: 90 };
        assert_eq!(entries.locate(GROUP, 8), Some(EntryLocation::Retained(location)));
        entries.remove_segments(&[SegmentId(1)]);
        assert_eq!(entries.locate(GROUP, 8), None);
        assert_eq!(entries.locate(GROUP, 10), None);
    }
}
