//! Rebuilds the state of each group's log from its records, which is the result of a recovery.
//!
//! Two lists are kept for each group: the entries that could be read, and the entries that the log should have. The
//! second also learns from the end mark and from the heads of damaged batches. A readable entry that is not in the
//! second list was truncated by a lost record, and is dropped. An entry that is only in the second list is lost. The
//! group gets its entries up to the first gap, and the id of the last entry that it should have.
//!
//! The [glossary](crate#glossary) explains *batch*, *end mark*, *live* and *purge*.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;

use crate::damage::DamagedWrite;
use crate::end_mark::MarkedGroup;
use crate::entry_ids::{EntryId, EntryIds};
use crate::record::{GroupId, Record};
use crate::write_batch::LastEntry;

/// The content of the log when it was opened.
#[derive(Debug, Default)]
pub struct Recovered {
    /// The logs by group. A group without any record is missing.
    pub groups: BTreeMap<GroupId, RecoveredGroup>,
    /// Places that were durable and are damaged now. Unless the loss is unknown, live data in them is either reported
    /// in [`RecoveredGroup::lost`], or belongs to purged entries.
    pub damage: Vec<DamagedWrite>,
    /// Durable writes that were damaged, and that the copies behind the end marks replace. Nothing of them is lost.
    pub restored: Vec<DamagedWrite>,
    /// Whether writes may be lost that no end mark has covered. Any group may then lack entries and votes.
    pub has_unknown_loss: bool,
    /// Whether an end mark could be read. Releases before 0.4.0 write none.
    pub has_end_mark: bool,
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
    /// The last entry that this log should have, if that is not the last of `entries`. Some of the entries up to it are
    /// damaged. They were durable, so they may have been acknowledged.
    pub lost: Option<EntryId>,
    /// The intact entries after the first damaged one. They can be read until an earlier entry is appended.
    pub after_gap: VecDeque<EntryId>,
    /// Whether the segments have lost the latest vote, so that `vote` is from the end mark.
    pub is_vote_restored: bool,
    /// The entries that the log should have.
    ids: EntryIds,
    /// Whether unknown records were lost after the last entry. One of them may have replaced that entry.
    is_last_in_doubt: bool,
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
                let term = *term;
                let index = *index;
                // After lost records, the previous entry may have been replaced unnoticed. It is trusted only if this
                // entry has the same term, which proves that both are from one leader's log.
                if std::mem::take(&mut self.is_last_in_doubt)
                    && let Some(last) = self.ids.last()
                    && last.term != term
                    && last.index + 1 == index
                {
                    self.ids.truncate_from(last.index);
                }
                self.ids.push(EntryId { term, index });
                self.entries.push_back(EntryId { term, index });
            }
            Record::Vote { payload, .. } => {
                self.vote = Some(payload.clone());
                self.is_vote_restored = false;
                // A vote shows an election, which explains why the next entry has another term.
                self.is_last_in_doubt = false;
            }
            Record::Note { payload, .. } => self.note = Some(payload.clone()),
            Record::TruncateAfter { index, .. } => {
                self.truncate_from(index.map_or(0, |index| index + 1));
                self.is_last_in_doubt = false;
            }
            Record::PurgeThrough { index, payload, .. } => {
                while let Some(first) = self.entries.front()
                    && first.index <= *index
                {
                    self.entries.pop_front();
                }
                self.ids.purge_through(*index);
                self.purged = Some((*index, payload.clone()));
            }
            Record::Retained { .. } => {}
        }
    }

    /// Whether the log is known to have had this entry, whether or not it can be read.
    pub fn should_have(&self, entry: EntryId) -> bool {
        self.ids.contains(entry)
    }

    /// Replays records that were appended to repair this log, and updates what is missing.
    pub fn replay_repair(&mut self, records: &[Record]) {
        self.entries.append(&mut self.after_gap);
        self.is_last_in_doubt = false;
        for record in records {
            self.replay(record);
        }
        self.find_gap();
    }

    /// The index of the last entry that the log should have, even if it is purged.
    pub(crate) fn last_index(&self) -> Option<u64> {
        let purged = self.purged.as_ref().map(|(index, _)| *index);
        self.ids.last().map(|last| last.index).or(purged)
    }

    /// Records that the log should have this entry, which the head of a damaged batch names.
    pub(crate) fn note_last_entry(&mut self, LastEntry { term, index, .. }: LastEntry) {
        self.ids.push(EntryId { term, index });
    }

    /// Notes that records of unknown content are lost at this point of the replay.
    pub(crate) fn doubt_last_entry(&mut self) {
        self.is_last_in_doubt = true;
    }

    /// Takes over the group's state from the end mark. Called when the replay has reached the position of the mark.
    pub(crate) fn apply_mark(&mut self, group: GroupId, marked: MarkedGroup) {
        let is_vote_lost = self.vote != marked.vote;
        marked.records(group).for_each(|record| self.replay(&record));
        self.is_vote_restored = is_vote_lost;
        self.is_last_in_doubt = false;
        self.ids = marked.ids;
    }

    /// The state for the next end mark.
    pub(crate) fn marked(&self) -> MarkedGroup {
        MarkedGroup {
            vote: self.vote.clone(),
            note: self.note.clone(),
            purged: self.purged.clone(),
            ids: self.ids.clone(),
        }
    }

    fn truncate_from(&mut self, index: u64) {
        self.ids.truncate_from(index);
        while let Some(last) = self.entries.back()
            && last.index >= index
        {
            self.entries.pop_back();
        }
    }

    /// Removes and returns the entries that a lost record has truncated, after everything was replayed.
    pub(crate) fn remove_stale(&mut self) -> Vec<EntryId> {
        let purged = self.purged.as_ref().map(|(index, _)| *index);
        self.entries.retain(|entry| Some(entry.index) > purged);
        let entries = self.entries.iter().copied();
        let stale = entries.filter(|entry| !self.ids.contains(*entry)).collect();
        self.entries.retain(|entry| self.ids.contains(*entry));
        stale
    }

    /// Cuts the log before the first missing entry. Gaps below the purged index are fine, because those segments may
    /// have been removed.
    pub(crate) fn find_gap(&mut self) {
        let purged = self.purged.as_ref().map(|(index, _)| *index);
        let mut expected = purged.map_or(0, |purged| purged + 1);
        let is_next = |entry: &&EntryId| {
            let is_next = entry.index == expected;
            expected += 1;
            is_next
        };
        let contiguous = self.entries.iter().take_while(is_next).count();
        self.after_gap = self.entries.split_off(contiguous);
        let end = self.entries.back().map(|last| last.index).or(purged);
        self.lost = self.ids.last().filter(|last| Some(last.index) > end);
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
        Record::Entry { group: GROUP, term, index, payload: Bytes::new() }
    }

    fn purge(index: u64) -> Record {
        Record::PurgeThrough { group: GROUP, index, payload: Bytes::new() }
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
        log.find_gap();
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
        let group = GROUP;
        let term = 1;
        let index = 1;
        log.note_last_entry(LastEntry { group, term, index });
        let index = Some(0);
        log.replay(&Record::TruncateAfter { group, index });
        log.find_gap();
        assert_eq!((log.entries.len(), log.lost), (1, None));
    }
}
