//! The locations of the retained parts of one group. A node that has copied a backlog has millions, and the writer waits
//! for each operation, so none scans them all.

use std::collections::BTreeMap;
use std::ops::{Range, RangeInclusive};

use super::RecordLocation;
use crate::segment::SegmentId;

#[derive(Debug, Default)]
pub(super) struct RetainedIndex {
    by_index: BTreeMap<u64, RecordLocation>,
    /// Covers the indexes in each segment. Parts are copied in the order of the log, so these rarely overlap.
    spans: BTreeMap<SegmentId, RangeInclusive<u64>>,
}

impl RetainedIndex {
    pub(super) fn get(&self, index: u64) -> Option<RecordLocation> {
        self.by_index.get(&index).copied()
    }

    pub(super) fn insert(&mut self, index: u64, location: RecordLocation) {
        self.by_index.insert(index, location);
        let span = self.spans.entry(location.segment).or_insert(index..=index);
        *span = index.min(*span.start())..=index.max(*span.end());
    }

    pub(super) fn remove(&mut self, index: u64) {
        self.by_index.remove(&index);
    }

    pub(super) fn remove_range(&mut self, indexes: Range<u64>) {
        self.by_index
            .extract_if(indexes, |_, _| true)
            .for_each(drop);
    }

    pub(super) fn remove_segment(&mut self, id: SegmentId) {
        if let Some(span) = self.spans.remove(&id) {
            self.by_index
                .extract_if(span, |_, it| it.segment == id)
                .for_each(drop);
        }
    }

    /// The indexes in a segment, in order, with their offsets.
    pub(super) fn in_segment(&self, id: SegmentId) -> impl Iterator<Item = (u64, u32)> {
        let own = self.in_span(id).filter(move |(_, it)| it.segment == id);
        own.map(|(index, location)| (*index, location.offset))
    }

    fn in_span(&self, id: SegmentId) -> impl Iterator<Item = (&u64, &RecordLocation)> {
        let span = self.spans.get(&id).cloned();
        span.into_iter().flat_map(|span| self.by_index.range(span))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn work_on_a_segment_touches_only_the_retained_parts_in_its_span() {
        let location = |segment| RecordLocation {
            segment: SegmentId(segment),
            offset: 7,
        };
        let mut retained = RetainedIndex::default();
        for index in (0..1_000).rev() {
            retained.insert(index, location(index / 5));
        }
        assert_eq!(retained.in_span(SegmentId(2)).count(), 5);
        assert_eq!(retained.in_span(SegmentId(200)).count(), 0);
        retained.insert(11, location(200));
        retained.remove_range(12..14);
        let left: Vec<_> = retained.in_segment(SegmentId(2)).collect();
        assert_eq!(left, [(10, 7), (14, 7)]);
        retained.remove_segment(SegmentId(2));
        assert_eq!(retained.get(11), Some(location(200)));
        assert_eq!((retained.by_index.len(), retained.spans.len()), (996, 200));
    }
}
