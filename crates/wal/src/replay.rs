//! Replays records to the state of each group's log: the result of a recovery, and what the writer must carry from
//! segment to segment.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;

use crate::record::{GroupId, Record};
use crate::segment::SegmentId;
use crate::write_batch::LastEntry;

/// What the log had when it was opened.
#[derive(Debug, Default)]
pub struct Recovered {
    /// The logs by group. A group without any record is missing.
    pub groups: BTreeMap<GroupId, RecoveredGroup>,
    /// Batches that were durable and are damaged now. Live data in them is either reported in [`RecoveredGroup::lost`],
    /// or belongs to purged entries.
    pub damage: Vec<DamagedWrite>,
}

/// The start of a damaged batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DamagedWrite {
    /// The segment.
    pub segment: SegmentId,
    /// The offset in it, in bytes.
    pub offset: u64,
}

/// The log of one group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[allow(missing_docs, reason = "plain data")]
pub struct RecoveredGroup {
    pub vote: Option<Bytes>,
    pub note: Option<Bytes>,
    /// The latest purge: index and payload.
    pub purged: Option<(u64, Bytes)>,
    /// The entries that are neither purged nor truncated, without gaps.
    pub entries: VecDeque<EntryId>,
    /// The last entry that this log ever had, if it is not the last of `entries`. The entries between are damaged. They
    /// were durable, so they may have been acknowledged.
    pub lost: Option<EntryId>,
    /// The last entry according to the heads of the batches.
    last_entry: Option<EntryId>,
}

/// Identifies an entry of a group's log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[allow(missing_docs, reason = "plain data")]
pub struct EntryId {
    pub term: u64,
    pub index: u64,
}

/// An entry of a group's log.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "plain data")]
pub struct RecoveredEntry {
    pub term: u64,
    pub index: u64,
    pub payload: Bytes,
}

impl RecoveredGroup {
    /// Replays a record. Replaying it twice in a row has no further effect.
    pub fn replay(&mut self, record: &Record) {
        match record {
            Record::Entry { term, index, .. } => {
                self.truncate_from(*index);
                let (term, index) = (*term, *index);
                self.entries.push_back(EntryId { term, index });
            }
            Record::Vote { payload, .. } => self.vote = Some(payload.clone()),
            Record::Note { payload, .. } => self.note = Some(payload.clone()),
            Record::TruncateAfter { index, .. } => {
                self.truncate_from(index.map_or(0, |index| index + 1));
                self.last_entry = None;
            }
            Record::PurgeThrough { index, payload, .. } => {
                while let Some(first) = self.entries.front()
                    && first.index <= *index
                {
                    self.entries.pop_front();
                }
                self.purged = Some((*index, payload.clone()));
            }
            Record::Retained { .. } => {}
        }
    }

    /// Records the last entry of a batch.
    pub(crate) fn note_last_entry(&mut self, last_entry: LastEntry) {
        let (term, index) = (last_entry.term, last_entry.index);
        self.last_entry = Some(EntryId { term, index });
    }

    fn truncate_from(&mut self, index: u64) {
        while let Some(last) = self.entries.back()
            && last.index >= index
        {
            self.entries.pop_back();
        }
    }

    /// Cuts the log before the first missing entry, after everything was replayed. Gaps below the purged index are
    /// fine, because those segments may have been removed.
    pub(crate) fn finish(&mut self) {
        let purged = self.purged.as_ref().map(|(index, _)| *index);
        while let Some(first) = self.entries.front()
            && Some(first.index) <= purged
        {
            self.entries.pop_front();
        }
        let mut expected = purged.map_or(0, |purged| purged + 1);
        let is_next = |entry: &&EntryId| {
            let is_next = entry.index == expected;
            expected += 1;
            is_next
        };
        let whole = self.entries.iter().take_while(is_next).count();
        let beyond = self.entries.split_off(whole);
        let end = self.entries.back().map(|last| last.index).or(purged);
        self.lost = [self.last_entry, beyond.back().copied()]
            .into_iter()
            .flatten()
            .filter(|last| Some(last.index) > end)
            .max_by_key(|last| last.index);
    }
}

impl Record {
    pub(crate) fn group(&self) -> GroupId {
        match self {
            Record::Entry { group, .. }
            | Record::Vote { group, .. }
            | Record::TruncateAfter { group, .. }
            | Record::PurgeThrough { group, .. }
            | Record::Note { group, .. }
            | Record::Retained { group, .. } => *group,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GROUP: GroupId = GroupId(1);

    fn entry(term: u64, index: u64) -> Record {
        Record::Entry {
            group: GROUP,
            term,
            index,
            payload: Bytes::new(),
        }
    }

    fn purge(index: u64) -> Record {
        Record::PurgeThrough {
            group: GROUP,
            index,
            payload: Bytes::new(),
        }
    }

    fn finished(records: &[Record], last_entry: Option<(u64, u64)>) -> (Vec<u64>, Option<u64>) {
        let mut log = RecoveredGroup::default();
        for record in records {
            log.replay(record);
        }
        if let Some((term, index)) = last_entry {
            let group = GROUP;
            log.note_last_entry(LastEntry { group, term, index });
        }
        log.finish();
        let indexes = log.entries.iter().map(|entry| entry.index).collect();
        (indexes, log.lost.map(|lost| lost.index))
    }

    #[test]
    fn the_log_is_cut_before_the_first_missing_entry() {
        let records = [entry(1, 0), entry(1, 1), entry(1, 3), entry(1, 4)];
        assert_eq!(finished(&records, Some((1, 4))), (vec![0, 1], Some(4)));
        assert_eq!(finished(&records[1..2], None), (vec![], Some(1)));
    }

    #[test]
    fn lost_log_tail_is_detected_from_the_last_index_in_later_writes() {
        let records = [entry(1, 0), entry(1, 1)];
        assert_eq!(finished(&records, Some((1, 3))), (vec![0, 1], Some(3)));
        assert_eq!(finished(&records, Some((1, 1))), (vec![0, 1], None));
    }

    #[test]
    fn purged_entries_do_not_count_as_missing() {
        let records = [entry(1, 0), entry(1, 7), entry(1, 8), purge(6)];
        assert_eq!(finished(&records, None), (vec![7, 8], None));
        // A snapshot that is ahead of the log.
        assert_eq!(finished(&[entry(1, 0), purge(9)], None), (vec![], None));
    }

    #[test]
    fn an_entry_replaces_all_entries_from_its_index_on() {
        let records = [entry(1, 0), entry(1, 1), entry(1, 2), entry(2, 1)];
        assert_eq!(finished(&records, Some((2, 1))), (vec![0, 1], None));
    }

    #[test]
    fn truncated_entries_do_not_count_as_missing() {
        let mut log = RecoveredGroup::default();
        log.replay(&entry(1, 0));
        log.replay(&entry(1, 1));
        let (group, term, index) = (GROUP, 1, 1);
        log.note_last_entry(LastEntry { group, term, index });
        let index = Some(0);
        log.replay(&Record::TruncateAfter { group, index });
        log.finish();
        assert_eq!((log.entries.len(), log.lost), (1, None));
    }
}
