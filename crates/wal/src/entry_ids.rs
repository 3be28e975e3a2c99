//! The ids of the entries that a group's log should have. They are few numbers, so the end mark can repeat them far from
//! the entries themselves.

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
    /// Makes this the last entry. Terms never decrease, so all entries between two of one term have that term.
    pub(crate) fn push(&mut self, EntryId { term, index }: EntryId) {
        self.truncate_from(index);
        match self.0.last_mut() {
            Some(run) if run.term == term => run.last = index,
            _ => self.0.push(TermRun {
                term,
                first: index,
                last: index,
            }),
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
        self.0.last().map(|run| EntryId {
            term: run.term,
            index: run.last,
        })
    }
}
