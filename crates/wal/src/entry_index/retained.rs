//! The locations of one group's `Retained` records, which hold the parts of old entries that are still needed.
//!
//! A node that has copied a backlog has millions of them, and the writer waits for each operation, so the index must be
//! small and must not scan them all. Entry indexes are divided into blocks of 4,096. For each block and segment, a
//! sorted list has a 6-byte slot for each record: the position in the block, and the offset in the segment. For
//! example, entry 10,000 has the position 1,808 in the block that begins at 8,192. A lookup is a binary search in each
//! list of one block. An entry is in at most one list, since a newer record replaces the older one.
//!
//! The [glossary](crate#glossary) explains *retained*.

use std::collections::BTreeMap;
use std::ops::{Range, RangeInclusive};

use super::RecordLocation;
use crate::segment::SegmentId;

/// The number of indexes in a block. An insert moves at most this many slots.
const BLOCK: u64 = 4096;

/// The location of one entry's record in a segment.
#[derive(Clone, Copy, Debug)]
#[repr(C, packed(2))]
struct Slot {
    /// The position of the entry's index in its block.
    position: u16,
    offset: u32,
}

/// The slots of one block in one segment, sorted by position. Entries without a record take no memory.
#[derive(Debug, Default)]
struct Run(Vec<Slot>);

/// The first index of a block, and a segment.
type RunKey = (u64, SegmentId);

#[derive(Debug, Default)]
pub(super) struct RetainedIndex {
    /// The lists of slots by block and segment. No list is empty, and an entry is in at most one.
    runs: BTreeMap<RunKey, Run>,
    /// For each segment, a range that includes all entry indexes in it, so that its lists are found without a full
    /// scan. Parts are copied in the order of the log, so the ranges rarely overlap.
    spans: BTreeMap<SegmentId, RangeInclusive<u64>>,
}

/// The first index of the block of an index, and the position in that block.
fn split(index: u64) -> (u64, u16) {
    let position = (index % BLOCK) as u16;
    (index - u64::from(position), position)
}

/// The keys of all runs that may have these indexes.
fn keys_of(indexes: RangeInclusive<u64>) -> RangeInclusive<RunKey> {
    let (first, last) = indexes.into_inner();
    (split(first).0, SegmentId(0))..=(split(last).0, SegmentId(u64::MAX))
}

impl Run {
    fn find(&self, position: u16) -> Result<usize, usize> {
        self.0.binary_search_by_key(&position, |slot| slot.position)
    }

    fn insert(&mut self, slot: Slot) {
        let slots = &mut self.0;
        if slots.len() == slots.capacity() {
            // Doubling would leave up to half of the memory unused.
            slots.reserve_exact(slots.len() / 8 + 1);
        }
        let at = slots.partition_point(|it| it.position < slot.position);
        debug_assert!(slots.get(at).is_none_or(|it| it.position > slot.position), "an entry has one slot");
        slots.insert(at, slot);
    }

    fn remove(&mut self, block: u64, indexes: &RangeInclusive<u64>) {
        let slots = &mut self.0;
        let index = |slot: &Slot| block + u64::from(slot.position);
        let from = slots.partition_point(|slot| index(slot) < *indexes.start());
        let until = slots.partition_point(|slot| index(slot) <= *indexes.end());
        slots.drain(from..until);
        if slots.len() < slots.capacity() / 2 {
            slots.shrink_to_fit();
        }
    }
}

impl RetainedIndex {
    pub(super) fn get(&self, index: u64) -> Option<RecordLocation> {
        let (_, position) = split(index);
        let mut runs = self.runs.range(keys_of(index..=index));
        runs.find_map(|(&(_, segment), run)| {
            let offset = run.0[run.find(position).ok()?].offset;
            Some(RecordLocation { segment, offset })
        })
    }

    pub(super) fn insert(&mut self, index: u64, location: RecordLocation) {
        self.remove(index);
        let RecordLocation { segment, offset } = location;
        let (block, position) = split(index);
        let run = self.runs.entry((block, segment)).or_default();
        run.insert(Slot { position, offset });
        let span = self.spans.entry(segment).or_insert(index..=index);
        *span = index.min(*span.start())..=index.max(*span.end());
    }

    pub(super) fn remove(&mut self, index: u64) {
        self.remove_all(&(index..=index));
    }

    pub(super) fn remove_range(&mut self, indexes: Range<u64>) {
        if !indexes.is_empty() {
            self.remove_all(&(indexes.start..=indexes.end - 1));
        }
    }

    fn remove_all(&mut self, indexes: &RangeInclusive<u64>) {
        let emptied = self.runs.extract_if(keys_of(indexes.clone()), |(block, _), run| {
            run.remove(*block, indexes);
            run.0.is_empty()
        });
        emptied.for_each(drop);
    }

    pub(super) fn remove_segment(&mut self, id: SegmentId) {
        if let Some(span) = self.spans.remove(&id) {
            self.runs.extract_if(keys_of(span), |(_, segment), _| *segment == id).for_each(drop);
        }
    }

    /// The indexes in a segment, in order, with their offsets.
    pub(super) fn in_segment(&self, id: SegmentId) -> impl Iterator<Item = (u64, u32)> {
        let runs = self.in_span(id).filter(move |(key, _)| key.1 == id);
        runs.flat_map(|(&(block, _), run)| {
            let slots = run.0.iter();
            slots.map(move |slot| (block + u64::from(slot.position), slot.offset))
        })
    }

    fn in_span(&self, id: SegmentId) -> impl Iterator<Item = (&RunKey, &Run)> {
        let span = self.spans.get(&id).cloned();
        span.into_iter().flat_map(|span| self.runs.range(keys_of(span)))
    }
}

#[cfg(test)]
mod tests {
    use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

    use super::*;

    fn location(segment: u64, offset: u64) -> RecordLocation {
        RecordLocation { segment: SegmentId(segment), offset: u32::try_from(offset).unwrap() }
    }

    /// Counts the nodes of the map as half full.
    fn bytes(retained: &RetainedIndex) -> usize {
        let slots = |run: &Run| run.0.capacity() * size_of::<Slot>();
        let runs = retained.runs.values();
        runs.map(|run| slots(run) + 2 * size_of::<(RunKey, Run)>()).sum()
    }

    #[test]
    fn work_on_a_segment_touches_only_the_retained_parts_in_its_span() {
        let mut retained = RetainedIndex::default();
        for block in (0..1_000).rev() {
            retained.insert(block * BLOCK, location(block / 5, 7));
        }
        assert_eq!(retained.in_span(SegmentId(2)).count(), 5);
        assert_eq!(retained.in_span(SegmentId(200)).count(), 0);
        retained.insert(11 * BLOCK, location(200, 7));
        retained.remove_range(12 * BLOCK..14 * BLOCK);
        let left: Vec<_> = retained.in_segment(SegmentId(2)).collect();
        assert_eq!(left, [(10 * BLOCK, 7), (14 * BLOCK, 7)]);
        retained.remove_segment(SegmentId(2));
        assert_eq!(retained.get(11 * BLOCK), Some(location(200, 7)));
        assert_eq!((retained.runs.len(), retained.spans.len()), (996, 200));
    }

    #[test]
    fn retained_index_agrees_with_a_map() {
        for seed in 0..60_u64 {
            let mut drawn = 0_u64;
            let mut below = |limit: u64| {
                drawn += 1;
                BuildHasherDefault::<DefaultHasher>::default().hash_one((seed, drawn)) % limit
            };
            let width = [40, 3 * BLOCK][usize::from(seed % 2 == 0)];
            let first = [0, BLOCK - 20, u64::MAX - width][(seed % 3) as usize];
            let mut retained = RetainedIndex::default();
            let mut model = BTreeMap::new();
            for _ in 0..1_000 {
                let index = first + below(width + 1);
                let segment = below(4);
                match below(50) {
                    0 => {
                        retained.remove_segment(SegmentId(segment));
                        model.retain(|_, it: &mut RecordLocation| it.segment.0 != segment);
                    }
                    1 | 2 => {
                        let indexes = index..index.saturating_add(below(width / 2));
                        model.retain(|index, _| !indexes.contains(index));
                        retained.remove_range(indexes);
                    }
                    3..10 => {
                        retained.remove(index);
                        model.remove(&index);
                    }
                    _ => {
                        let location = location(segment, below(1 << 32));
                        retained.insert(index, location);
                        model.insert(index, location);
                    }
                }
                let own = model.iter().filter(|(_, it)| it.segment.0 == segment);
                let own: Vec<_> = own.map(|(index, it)| (*index, it.offset)).collect();
                let found: Vec<_> = retained.in_segment(SegmentId(segment)).collect();
                assert_eq!(found, own, "seed {seed}");
            }
            for index in first..=first + width {
                let expected = model.get(&index).copied();
                assert_eq!(retained.get(index), expected, "seed {seed}");
            }
        }
    }

    #[test]
    fn retained_entry_takes_at_most_eight_bytes_also_with_gaps_and_after_another_copy() {
        const ENTRIES: u64 = 100_000;
        for step in [1, 3, 20] {
            let mut retained = RetainedIndex::default();
            for entry in 0..ENTRIES {
                retained.insert(entry * step, location(entry / 30_000, entry));
            }
            assert!(bytes(&retained) as u64 <= ENTRIES * 15 / 2, "{step}");
            for entry in (0..ENTRIES).step_by(3) {
                retained.insert(entry * step, location(9, entry));
            }
            (0..4).for_each(|segment| retained.remove_segment(SegmentId(segment)));
            assert!(bytes(&retained) as u64 <= ENTRIES / 3 * 8, "{step}");
        }
    }
}
