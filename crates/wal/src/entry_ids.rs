//! The terms and indexes of the entries that a group's log should have, run-length encoded.
//!
//! A term usually has many entries, so each term is stored as one range of indexes: the entries 1 to 900 of term 3 and
//! 901 to 950 of term 4 are two runs. This is small enough for the end mark to repeat it, and recovery compares it with
//! the entries that it can read.
//!
//! The [glossary](crate#glossary) explains *end mark*.

/// Identifies an entry of a group's log.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[allow(missing_docs, reason = "plain data")]
pub struct EntryId {
    pub term: u64,
    pub index: u64,
}

/// Consecutive entries of one term.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct TermRun {
    pub(crate) term: u64,
    pub(crate) first: u64,
    pub(crate) last: u64,
}

/// Runs in the order of their indexes. The term of an entry between two runs is unknown.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct EntryIds(pub(crate) Vec<TermRun>);

impl EntryIds {
    /// Appends an entry, and removes any entries from its index on. Terms never decrease, so if the previous run has the
    /// same term, all entries between have that term too, even if they were never pushed.
    pub(crate) fn push(&mut self, EntryId { term, index }: EntryId) {
        self.truncate_from(index);
        match self.0.last_mut() {
            Some(run) if run.term == term => run.last = index,
            _ => self.0.push(TermRun { term, first: index, last: index }),
        }
    }

    pub(crate) fn truncate_from(&mut self, index: u64) {
        while self.0.pop_if(|run| run.first >= index).is_some() {}
        if let Some(run) = self.0.last_mut() {
            run.last = run.last.min(index - 1);
        }
    }

    pub(crate) fn purge_through(&mut self, index: u64) {
        self.0.retain(|run| run.last > index);
        if let Some(run) = self.0.first_mut() {
            run.first = run.first.max(index + 1);
        }
    }

    pub(crate) fn contains(&self, entry: EntryId) -> bool {
        let at = self.0.partition_point(|run| run.last < entry.index);
        let run = self.0.get(at);
        run.is_some_and(|run| run.first <= entry.index && run.term == entry.term)
    }

    pub(crate) fn last(&self) -> Option<EntryId> {
        self.0.last().map(|run| EntryId { term: run.term, index: run.last })
    }
}
