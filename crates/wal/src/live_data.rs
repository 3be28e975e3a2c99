//! Decides which segments can be removed: those without live data of any group.
//!
//! Message bodies stay in the log after their entries are purged, so the log cannot tell by itself which data is
//! needed. Each group reports how many bytes of each segment its latest snapshot refers to. A segment is garbage if,
//! for every group with data in it, the report covers the segment and lists no bytes there, and the group's entries in
//! it are purged. A segment that a report does not cover is kept.
//!
//! The [glossary](crate#glossary) explains *live* and *purge*.

use std::collections::BTreeMap;

use crate::record::GroupId;
use crate::segment::SegmentId;

/// The live data of a group besides entries that are not purged: the message bodies that its latest snapshot refers to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LiveData {
    /// The last entry that the report covers.
    pub through: u64,
    /// The first segment that the report does not cover.
    pub before: SegmentId,
    /// The live bytes in each segment; segments without live data are left out.
    pub bytes: BTreeMap<SegmentId, u64>,
}

impl LiveData {
    /// The live bytes in a segment in which the group's highest index is `last`. `None` if the report does not cover
    /// it.
    pub(crate) fn bytes_in(&self, segment: SegmentId, last: u64) -> Option<u64> {
        let is_covered = last <= self.through && segment < self.before;
        is_covered.then(|| self.bytes.get(&segment).copied().unwrap_or(0))
    }
}

/// Whether no group needs a segment any more.
pub(crate) fn is_garbage(
    segment: SegmentId,
    last_indexes: &BTreeMap<GroupId, u64>,
    live: &BTreeMap<GroupId, LiveData>,
    purged: impl Fn(GroupId) -> Option<u64>,
) -> bool {
    let is_unneeded_by = |(group, last): (&GroupId, &u64)| {
        let bytes = live.get(group).and_then(|it| it.bytes_in(segment, *last));
        bytes == Some(0) && Some(*last) <= purged(*group)
    };
    last_indexes.iter().all(is_unneeded_by)
}

#[cfg(test)]
mod tests {
    use super::*;

    const GROUP: GroupId = GroupId(1);

    #[test]
    fn purged_segments_without_live_data_are_removed() {
        let last = BTreeMap::from([(GROUP, 50)]);
        let dead = |live, purged| is_garbage(SegmentId(4), &last, &live, |_| purged);
        let live = |through, before, bytes| {
            let live = LiveData { through, before: SegmentId(before), bytes: BTreeMap::from([(SegmentId(4), bytes)]) };
            BTreeMap::from([(GROUP, live)])
        };
        assert!(dead(live(50, 5, 0), Some(50)));
        assert!(!dead(live(50, 5, 1), Some(50)));
        assert!(!dead(live(49, 5, 0), Some(50)));
        assert!(!dead(live(50, 4, 0), Some(50)));
        assert!(!dead(live(50, 5, 0), Some(49)));
        assert!(!dead(live(50, 5, 0), None));
        assert!(!dead(BTreeMap::new(), Some(50)));
    }
}
