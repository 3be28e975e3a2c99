//! Decides what damage has cost. The end mark tells exactly what each group had before it. Of writes that are lost
//! after it, not even the group is known.

use std::collections::BTreeMap;

use crate::damage::{DamageKind, DamagedWrite};
use crate::end_mark::{EndMark, MarkedSegment};
use crate::record::{GroupId, Record, Stored};
use crate::replay::Recovered;
use crate::segment::{RECORDS_START, SegmentHeader, SegmentId};
use crate::write_batch::{Condition, WriteBatch};

/// Further places are reported as new each time, so that the mark stays small.
const MAX_KNOWN_DAMAGE: usize = 256;

/// The findings of a recovery so far.
#[derive(Default)]
pub(super) struct Losses {
    /// The mark, until the replay has reached it.
    mark: Option<EndMark>,
    pub(super) damage: Vec<DamagedWrite>,
    known_damage: Vec<(SegmentId, u64)>,
    /// Unknown losses that were found before, and that the groups have not recorded yet.
    earlier: Vec<MarkedSegment>,
    /// Whether the file of one of those has been put back.
    is_restored: bool,
    /// Segments with lost writes that the mark has not accounted for.
    unknown: Vec<MarkedSegment>,
    since_loss: SinceLoss,
}

impl Losses {
    /// Begins with the mark of a log whose newest segment is this one.
    pub(super) fn new(mark: Option<EndMark>, newest: Option<SegmentId>) -> Losses {
        let Some(mark) = mark else {
            return Losses::default();
        };
        let mut next = mark.segment.header.id.next();
        if mark.unknown_losses.contains(&mark.segment) {
            // The log skips a number after a truncated segment.
            next = next.next();
        }
        // Otherwise a release without marks has run since, and may have removed segments that follow the mark.
        let is_recent = newest <= Some(next);
        Losses {
            known_damage: mark.known_damage.clone(),
            earlier: mark.unknown_losses.clone(),
            mark: is_recent.then_some(mark),
            ..Losses::default()
        }
    }

    /// The header of the segment that has the mark.
    pub(super) fn marked_header(&self) -> Option<SegmentHeader> {
        Some(self.mark.as_ref()?.segment.header)
    }

    /// The marked end, if it is in this segment.
    pub(super) fn marked_end(&self, header: SegmentHeader) -> Option<usize> {
        let mark = self
            .mark
            .as_ref()
            .filter(|it| it.segment.header == header)?;
        usize::try_from(mark.end).ok()
    }

    /// The length that a segment must have according to the mark. Such a segment must be read.
    pub(super) fn marked_length(&self, header: SegmentHeader) -> Option<u64> {
        let marked = self.mark.iter().map(|mark| &mark.segment);
        let mut marked = marked.chain(&self.earlier);
        Some(marked.find(|it| it.header.stands_for(header))?.length)
    }

    /// Adds a damaged place.
    pub(super) fn report(&mut self, segment: SegmentId, offset: u64, kind: DamageKind) {
        let mut damage = DamagedWrite {
            segment,
            offset,
            kind,
            is_known: false,
        };
        damage.is_known = self.known_damage.contains(&place_of(&damage));
        self.damage.push(damage);
    }

    /// Notes that a segment has lost writes of unknown content.
    pub(super) fn add_unknown(&mut self, segment: MarkedSegment) {
        if !self.unknown.contains(&segment) {
            self.unknown.push(segment);
        }
    }

    /// To be called when the damage of a segment has been reported, before its writes are replayed.
    pub(super) fn before_replay(&mut self, header: SegmentHeader) {
        if self.damage.iter().all(|it| it.segment != header.id) {
            let before = self.earlier.len();
            self.earlier.retain(|it| !it.header.stands_for(header));
            self.is_restored |= self.earlier.len() < before;
        }
    }

    /// To be called when a write has been replayed. If the mark follows it, the groups get their marked state, and the
    /// marked segments are returned.
    pub(super) fn after_write(
        &mut self,
        segment: MarkedSegment,
        write: &WriteBatch,
        recovered: &mut Recovered,
    ) -> Option<Vec<SegmentId>> {
        let mut segments = None;
        let end = write.end as u64;
        let is_reached = |it: &mut EndMark| it.segment.header == segment.header && it.end <= end;
        let mark = self.mark.take_if(is_reached);
        if let Some(mark) = mark.filter(|mark| self.is_valid(mark, write, recovered)) {
            self.unknown.clear();
            for (id, group) in mark.groups {
                let log = recovered.groups.entry(id).or_default();
                log.apply_mark(id, group);
            }
            segments = Some(mark.segments);
            if end == mark.end {
                return segments;
            }
        }
        if write.condition == Condition::RecordsLost {
            self.add_unknown(segment);
            self.since_loss = SinceLoss::begin(recovered);
            for log in recovered.groups.values_mut() {
                log.doubt_last_entry();
            }
        } else if !self.unknown.is_empty() && self.since_loss.is_settled_by(write, recovered) {
            self.unknown.clear();
        }
        segments
    }

    /// Whether the mark describes this log. A release without marks takes a lost end for a torn write, and overwrites it.
    fn is_valid(&self, mark: &EndMark, write: &WriteBatch, recovered: &Recovered) -> bool {
        match write.condition {
            // The mark does not know all entries of a file that has been put back.
            _ if self.is_restored && self.damage.is_empty() => false,
            Condition::Intact => (write.end as u64, write.checksum) == (mark.end, mark.last_write),
            Condition::OneRecordLost => write.end as u64 == mark.end,
            Condition::RecordsLost => recovered.groups.iter().all(|(id, log)| {
                let marked = mark.groups.get(id).and_then(|group| group.ids.last());
                marked.is_none_or(|marked| log.entries.back() <= Some(&marked))
            }),
        }
    }

    /// All unknown losses, for the next mark.
    pub(super) fn unknown_losses(&self) -> Vec<MarkedSegment> {
        let new = self.unknown.iter().filter(|it| !self.earlier.contains(it));
        self.earlier.iter().chain(new).copied().collect()
    }

    /// The damaged places in segments that still exist, for the next mark.
    pub(super) fn known_damage(&self, exists: impl Fn(SegmentId) -> bool) -> Vec<(SegmentId, u64)> {
        let new = self.damage.iter().filter(|it| !it.is_known).map(place_of);
        let all = self.known_damage.iter().copied().chain(new);
        all.filter(|(id, _)| exists(*id))
            .take(MAX_KNOWN_DAMAGE)
            .collect()
    }
}

/// What follows lost writes that no mark covers. Damage stays in the log after its repair, and must not count for ever.
#[derive(Default)]
struct SinceLoss {
    /// The groups whose logs have not grown since, with their last indexes. In the others, a loss shows as a gap.
    unchanged: BTreeMap<GroupId, u64>,
    has_vote: bool,
}

impl SinceLoss {
    fn begin(recovered: &Recovered) -> SinceLoss {
        let groups = recovered.groups.iter();
        SinceLoss {
            unchanged: groups
                .filter_map(|(id, log)| Some((*id, log.last_index()?)))
                .collect(),
            has_vote: false,
        }
    }

    /// Whether the loss is known or dealt with after this write.
    fn is_settled_by(&mut self, write: &WriteBatch, recovered: &Recovered) -> bool {
        for (_, stored) in &write.records {
            match stored {
                // A recovery writes this, and so does a release without marks when it finds the loss.
                Stored::Record(Record::TruncateAfter { .. }) => return true,
                Stored::Record(Record::Vote { .. }) => self.has_vote = true,
                _ => {}
            }
        }
        self.unchanged
            .retain(|id, last| recovered.groups[id].last_index() <= Some(*last));
        self.has_vote && self.unchanged.is_empty()
    }
}

/// Where damage is found again. A missing or very short file gets a new header.
fn place_of(damage: &DamagedWrite) -> (SegmentId, u64) {
    let offset = match damage.kind {
        DamageKind::Truncated | DamageKind::Missing => damage.offset.max(RECORDS_START),
        DamageKind::Unreadable => damage.offset,
    };
    (damage.segment, offset)
}
