//! Decides whether recovery knows what damaged writes contained.
//!
//! The end mark has the exact state of each group at its position. So a loss before the mark is *known*: when the
//! replay reaches the mark, each group learns its vote and which entries it should have. If several records are lost
//! after the mark, not even their groups are known. Such a loss is *unknown*, and any group may lack votes and entries.
//! Later writes that the same replay finds can settle it (see [`SinceLoss`]). Otherwise each new end mark carries it
//! over, so that a restart does not hide it, until the file is put back or the caller clears it.
//!
//! The [glossary](crate#glossary) explains *end mark*, *note*, *summary* and *unknown loss*.

use std::collections::BTreeMap;

use crate::damage::{DamageKind, DamagedWrite};
use crate::end_mark::{EndMark, MarkedSegment};
use crate::record::{GroupId, Record, Stored};
use crate::replay::Recovered;
use crate::segment::{RECORDS_START, SegmentHeader, SegmentId};
use crate::write_batch::{Condition, WriteBatch};

/// The maximum number of damaged places that the end mark remembers, so that it stays small. Further places are
/// reported as new at each start.
const MAX_KNOWN_DAMAGE: usize = 256;

/// The findings of a recovery so far.
#[derive(Default)]
pub(super) struct Losses {
    /// The end mark. `None` once the replay has reached it, or if there is no usable one.
    mark: Option<EndMark>,
    pub(super) damage: Vec<DamagedWrite>,
    /// The segment and offset of each damaged place that an earlier start has reported.
    known_damage: Vec<(SegmentId, u64)>,
    /// The segments with unknown losses that an earlier start found, and that the caller has not cleared yet.
    from_earlier_starts: Vec<MarkedSegment>,
    /// Whether a segment in `from_earlier_starts` is intact again, because an operator has put its file back.
    is_restored: bool,
    /// Segments with lost writes that the mark has not accounted for.
    newly_found: Vec<MarkedSegment>,
    since_loss: SinceLoss,
}

impl Losses {
    /// Begins a recovery with the end mark, if any, and the id of the newest segment file.
    pub(super) fn new(mark: Option<EndMark>, newest: Option<SegmentId>) -> Losses {
        let Some(mark) = mark else {
            return Losses::default();
        };
        let mut next = mark.segment.header.id.next();
        if mark.unknown_losses.contains(&mark.segment) {
            // The log skips a number after a truncated segment.
            next = next.next();
        }
        // If there are segments beyond the next one, a release without marks has run since. It may have removed
        // segments that follow the mark, so the mark is not used.
        let is_recent = newest <= Some(next);
        Losses {
            known_damage: mark.known_damage.clone(),
            from_earlier_starts: mark.unknown_losses.clone(),
            mark: is_recent.then_some(mark),
            ..Losses::default()
        }
    }

    /// The end mark, as long as the replay has not reached it.
    pub(super) fn mark(&mut self) -> Option<&mut EndMark> {
        self.mark.as_mut()
    }

    /// The header of the segment in which the marked position lies.
    pub(super) fn marked_header(&self) -> Option<SegmentHeader> {
        Some(self.mark.as_ref()?.segment.header)
    }

    /// The offset up to which the end mark says that this segment is durable. `None` if the mark is in another segment.
    pub(super) fn marked_end(&self, header: SegmentHeader) -> Option<usize> {
        let mark = self.mark.as_ref().filter(|it| it.segment.header == header)?;
        usize::try_from(mark.end).ok()
    }

    /// The length that the end mark states for a segment, if it is the marked one or has an unknown loss. Such a
    /// segment must be read in full, and not by its summary.
    pub(super) fn marked_length(&self, header: SegmentHeader) -> Option<u64> {
        let marked = self.mark.iter().map(|mark| &mark.segment);
        let mut marked = marked.chain(&self.from_earlier_starts);
        Some(marked.find(|it| it.header.describes(header))?.length)
    }

    /// Adds a damaged place.
    pub(super) fn report(&mut self, segment: SegmentId, offset: u64, kind: DamageKind) {
        let mut damage = DamagedWrite { segment, offset, kind, is_known: false };
        damage.is_known = self.known_damage.contains(&location_of(&damage));
        self.damage.push(damage);
    }

    /// Notes that a segment has lost writes of unknown content.
    pub(super) fn add_unknown(&mut self, segment: MarkedSegment) {
        if !self.newly_found.contains(&segment) {
            self.newly_found.push(segment);
        }
    }

    /// Forgets an earlier unknown loss of this segment if it is intact now. Must be called after the damage of the
    /// segment has been reported, and before its writes are replayed.
    pub(super) fn before_replay(&mut self, header: SegmentHeader) {
        if self.damage.iter().all(|it| it.segment != header.id) {
            let count_before = self.from_earlier_starts.len();
            self.from_earlier_starts.retain(|it| !it.header.describes(header));
            self.is_restored |= self.from_earlier_starts.len() < count_before;
        }
    }

    /// Must be called after each replayed write. If the write reaches the position of the end mark, and the mark is
    /// still valid, the groups take their state from the mark, and the mark's list of segments is returned.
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
            self.newly_found.clear();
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
        } else if !self.newly_found.is_empty() && self.since_loss.is_settled_by(write, recovered) {
            self.newly_found.clear();
        }
        segments
    }

    /// Whether the mark still describes this log, given the write that reaches its position. A release without marks
    /// may have run since, taken a lost end for a torn write, and overwritten it.
    fn is_valid(&self, mark: &EndMark, write: &WriteBatch, recovered: &Recovered) -> bool {
        match write.condition {
            // A file has been put back, and has entries that the mark does not know.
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
        let new = self.newly_found.iter().filter(|it| !self.from_earlier_starts.contains(it));
        self.from_earlier_starts.iter().chain(new).copied().collect()
    }

    /// Up to [`MAX_KNOWN_DAMAGE`] damaged places in segments that still exist, for the next mark.
    pub(super) fn known_damage(&self, exists: impl Fn(SegmentId) -> bool) -> Vec<(SegmentId, u64)> {
        let new = self.damage.iter().filter(|it| !it.is_known).map(location_of);
        let all = self.known_damage.iter().copied().chain(new);
        all.filter(|(id, _)| exists(*id)).take(MAX_KNOWN_DAMAGE).collect()
    }
}

/// Tracks the writes after an unknown loss, to see whether they settle it. Damage stays in the log after its repair,
/// and must not count as a loss at every start.
///
/// A loss is settled by a later truncation, or by a later vote once the log of every group has grown.
#[derive(Default)]
struct SinceLoss {
    /// The groups whose logs have not grown since the loss, with their last indexes. In the others, lost entries show
    /// as a gap.
    unchanged: BTreeMap<GroupId, u64>,
    /// Whether any group has written a vote since the loss.
    has_vote: bool,
}

impl SinceLoss {
    fn begin(recovered: &Recovered) -> SinceLoss {
        let groups = recovered.groups.iter();
        SinceLoss {
            unchanged: groups.filter_map(|(id, log)| Some((*id, log.last_index()?))).collect(),
            has_vote: false,
        }
    }

    /// Takes the next write into account, and returns whether the loss is settled.
    fn is_settled_by(&mut self, write: &WriteBatch, recovered: &Recovered) -> bool {
        for (_, stored) in &write.records {
            match stored {
                // A truncation counts as the repair of the loss. A release without marks also writes one when it finds
                // the loss.
                Stored::Record(Record::TruncateAfter { .. }) => return true,
                Stored::Record(Record::Vote { .. }) => self.has_vote = true,
                _ => {}
            }
        }
        self.unchanged.retain(|id, last| recovered.groups[id].last_index() <= Some(*last));
        self.has_vote && self.unchanged.is_empty()
    }
}

/// The segment and offset at which the next start will find this damage. A missing or very short file gets a new
/// header, so its damage then begins after that.
fn location_of(damage: &DamagedWrite) -> (SegmentId, u64) {
    let offset = match damage.kind {
        DamageKind::Truncated | DamageKind::Missing => damage.offset.max(RECORDS_START),
        DamageKind::Unreadable => damage.offset,
    };
    (damage.segment, offset)
}
