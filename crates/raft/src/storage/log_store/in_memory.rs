//! The part of a group's log that is in memory: its latest entries and its bounds.

use std::collections::VecDeque;
use std::ops::Range;
use std::time::Duration;

use openraft::EntryPayload;
use zonemq_recording::EntryCommand;

use crate::storage::entry::EntrySummary;
use crate::types::{LogEntry, LogId, NodeId, Vote};

/// The most bytes of recent entries that are kept in memory. Entries that are not durable yet are kept beyond that.
pub(super) const TAIL_BYTES: usize = 16 << 20;
/// The memory that an entry needs beside its payload.
const ENTRY_BYTES: usize = 128;
/// The most entries that the flight recording describes when a truncation removes them.
const MAX_DESCRIBED: usize = 100;

/// The bounds and latest entries of one log.
#[derive(Debug, Default)]
pub(super) struct Log {
    pub(super) vote: Option<Vote>,
    /// How long it took to make the latest vote durable.
    pub(super) vote_took: Duration,
    pub(super) purged: Option<LogId>,
    /// The first entry that is not purged.
    pub(super) first: u64,
    pub(super) last: Option<LogId>,
    /// The first entry of each term in the log, in order. The earliest one may be purged.
    term_starts: Vec<LogId>,
    /// The latest entries, without gaps, up to the last one.
    pub(super) tail: VecDeque<LogEntry>,
    tail_bytes: usize,
    tail_limit: usize,
    /// All entries below this index are durable.
    pub(super) durable_until: u64,
    /// How often the log was truncated. An append from before a truncation does not make the new entries durable.
    pub(super) truncations: u64,
    /// The indexes of the entries that this process has appended as a leader, in order, until they are committed.
    proposed: VecDeque<u64>,
}

pub(super) fn payload_bytes(entry: &LogEntry) -> usize {
    match &entry.payload {
        EntryPayload::Normal(payload) => payload.0.len(),
        EntryPayload::Blank | EntryPayload::Membership(_) => 0,
    }
}

fn memory_bytes(entry: &LogEntry) -> usize {
    payload_bytes(entry) + ENTRY_BYTES
}

impl Log {
    /// The state after recovery: everything is durable, and no entry is in memory.
    pub(super) fn recovered(vote: Option<Vote>, purged: Option<LogId>, entries: impl Iterator<Item = LogId>) -> Log {
        let mut log = Log {
            vote,
            purged,
            first: purged.map_or(0, |purged| purged.index + 1),
            last: purged,
            tail_limit: TAIL_BYTES,
            ..Log::default()
        };
        entries.for_each(|entry| log.extend_to(entry));
        log.durable_until = log.next_index();
        log
    }

    fn extend_to(&mut self, entry: LogId) {
        let term = self.term_starts.last().map(|start| start.leader_id.term);
        if term != Some(entry.leader_id.term) {
            self.term_starts.push(entry);
        }
        self.last = Some(entry);
    }

    /// The term of an entry, even if it is only on disk. `None` if the log does not have the entry.
    pub(super) fn term_at(&self, index: u64) -> Option<u64> {
        let start = self.term_starts.iter().rfind(|start| start.index <= index)?;
        (self.first..self.next_index()).contains(&index).then_some(start.leader_id.term)
    }

    pub(super) fn next_index(&self) -> u64 {
        self.last.map_or(0, |last| last.index + 1)
    }

    pub(super) fn push(&mut self, entry: LogEntry, me: NodeId) {
        if let Some(last) = self.last {
            assert_eq!(entry.log_id.index, last.index + 1, "a gap in the log");
        } else {
            self.first = entry.log_id.index;
        }
        debug_assert!(
            self.proposed.back().is_none_or(|it| *it < entry.log_id.index),
            "the proposed entries are in order"
        );
        // The stored vote tells whether this node leads: openraft stores a leader's vote before the first of its
        // entries.
        if self.vote.is_none_or(|vote| vote.leader_id.voted_for == me) {
            self.proposed.push_back(entry.log_id.index);
        }
        debug_assert!(
            self.tail.back().is_none_or(|it| it.log_id.index + 1 == entry.log_id.index),
            "the entries in memory reach to the end of the log"
        );
        self.tail_bytes += memory_bytes(&entry);
        self.extend_to(entry.log_id);
        self.tail.push_back(entry);
        self.shorten_tail();
    }

    /// Returns the indexes within `entries` that this process has proposed, and forgets all proposals up to the end of
    /// that range.
    pub(super) fn take_proposed(&mut self, entries: &Range<u64>) -> Vec<u64> {
        let count = self.proposed.partition_point(|index| *index < entries.end);
        let taken = self.proposed.drain(..count);
        taken.filter(|index| entries.contains(index)).collect()
    }

    /// Marks the entries below `until` as durable, if the log was not truncated since they were appended. Returns the
    /// index after the last durable entry.
    pub(super) fn became_durable(&mut self, until: u64, truncations: u64) -> u64 {
        if truncations == self.truncations {
            debug_assert!(until <= self.next_index(), "only a truncation shortens the log");
            self.durable_until = self.durable_until.max(until);
            self.shorten_tail();
        }
        self.durable_until
    }

    /// Sets the limit for the entries in memory. Returns the bytes by which entries that are not durable yet still
    /// exceed it.
    pub(super) fn limit_tail(&mut self, bytes: usize) -> usize {
        self.tail_limit = bytes.min(TAIL_BYTES);
        self.shorten_tail();
        self.tail_bytes.saturating_sub(self.tail_limit)
    }

    fn shorten_tail(&mut self) {
        while self.tail_bytes > self.tail_limit
            && let Some(first) = self.tail.front()
            && first.log_id.index < self.durable_until
        {
            self.tail_bytes -= memory_bytes(first);
            self.tail.pop_front();
        }
        debug_assert_eq!(self.tail.is_empty(), self.tail_bytes == 0, "`tail_bytes` counts the entries in memory");
    }

    /// Describes the entries after `last` for a recording, at most [`MAX_DESCRIBED`]. An entry that is only on disk has
    /// an empty command.
    pub(super) fn commands_after(&self, last: Option<LogId>) -> Vec<EntryCommand> {
        let describe = |index| match self.get(index) {
            Some(entry) => Some(EntryCommand::from(&EntrySummary::of(entry))),
            None => Some(EntryCommand { index, term: self.term_at(index)?, command: Box::default() }),
        };
        let first = last.map_or(0, |last| last.index + 1).max(self.first);
        let indexes = (first..self.next_index()).take(MAX_DESCRIBED);
        indexes.filter_map(describe).collect()
    }

    /// Removes all entries after `last`.
    pub(super) fn truncate_after(&mut self, last: Option<LogId>) {
        let next = last.map_or(0, |last| last.index + 1);
        if next >= self.next_index() {
            return;
        }
        let kept = self.tail.partition_point(|entry| entry.log_id.index < next);
        let removed = self.tail.split_off(kept);
        self.tail_bytes -= removed.iter().map(memory_bytes).sum::<usize>();
        self.proposed.retain(|index| *index < next);
        self.truncations += 1;
        self.durable_until = self.durable_until.min(next);
        self.term_starts.retain(|start| start.index < next);
        self.last = last;
    }

    pub(super) fn purge_through(&mut self, log_id: LogId) {
        self.purged = Some(log_id);
        self.first = log_id.index + 1;
        // Keep the start of the term that contains the first remaining entry.
        let started_terms = self.term_starts.partition_point(|start| start.index <= self.first);
        self.term_starts.drain(..started_terms.saturating_sub(1));
        if self.last.is_none_or(|last| last.index < log_id.index) {
            // A snapshot has replaced the whole log.
            self.tail.clear();
            self.tail_bytes = 0;
            self.last = Some(log_id);
            self.durable_until = log_id.index + 1;
        }
    }

    /// Returns an entry if it is in memory.
    pub(super) fn get(&self, index: u64) -> Option<&LogEntry> {
        let first = self.tail.front()?.log_id.index;
        self.tail.get(usize::try_from(index.checked_sub(first)?).ok()?)
    }

    /// Reads entries in memory from `from` on, at least one and up to `limit` bytes.
    pub(super) fn read_tail(&self, from: u64, until: u64, limit: usize) -> Vec<LogEntry> {
        debug_assert!(from >= until || self.get(from).is_some(), "the caller has checked that the entry is in memory");
        let mut bytes = 0;
        (from..until)
            .map_while(|index| self.get(index))
            .take_while(|entry| {
                let fits = bytes == 0 || bytes + payload_bytes(entry) <= limit;
                // Count empty entries as well, so that only the first entry can exceed the limit.
                bytes += payload_bytes(entry).max(1);
                fits
            })
            .cloned()
            .collect()
    }
}
