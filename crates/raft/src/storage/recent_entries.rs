//! Summaries of the last log entries for operators. They are cached between requests, until the log is truncated.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;

use openraft::RaftLogReader;
use parking_lot::Mutex;

use crate::storage::entry::EntrySummary;
use crate::storage::log_store::LogStore;

/// The most entries that are shown.
pub const MAX_RECENT_ENTRIES: u64 = 200;

/// The cached summaries. Entries do not change until the log is truncated.
#[derive(Clone, Debug, Default)]
pub(crate) struct RecentEntries(Arc<Mutex<Cache>>);

#[derive(Debug, Default)]
struct Cache {
    truncations: u64,
    entries: BTreeMap<u64, EntrySummary>,
}

impl RecentEntries {
    /// The cached entries from `first` on, if the log was not truncated since.
    fn cached(&self, first: u64, truncations: u64) -> BTreeMap<u64, EntrySummary> {
        let cache = self.0.lock();
        if cache.truncations == truncations {
            let cached = cache.entries.range(first..);
            cached.map(|(at, entry)| (*at, entry.clone())).collect()
        } else {
            BTreeMap::new()
        }
    }

    /// Caches the latest entries, up to the limit.
    fn store(&self, entries: &BTreeMap<u64, EntrySummary>, truncations: u64) {
        let mut cache = self.0.lock();
        if cache.truncations != truncations {
            cache.entries.clear();
            cache.truncations = truncations;
        }
        let new = entries.iter();
        cache.entries.extend(new.map(|(at, entry)| (*at, entry.clone())));
        while cache.entries.len() as u64 > MAX_RECENT_ENTRIES {
            cache.entries.pop_first();
        }
    }

    /// Returns the last entries of the log, and reads those that are not cached.
    pub(crate) async fn last(&self, mut log: LogStore, count: u64) -> io::Result<Vec<EntrySummary>> {
        let truncations = log.truncations();
        let until = log.last().map_or(0, |last| last.index + 1);
        let (first_kept, _) = log.durable_range();
        let first = until.saturating_sub(count.min(MAX_RECENT_ENTRIES)).max(first_kept);
        let mut entries = self.cached(first, truncations);
        let end_index = |entries: &BTreeMap<u64, EntrySummary>| {
            let last = entries.last_key_value();
            last.map_or(first, |(at, _)| at + 1)
        };
        // After a longer pause between requests, the cache has a gap.
        if entries.len() as u64 != end_index(&entries) - first {
            entries.clear();
        }
        let mut next = end_index(&entries);
        while next < until {
            // Read in chunks: entries may be large, while their summaries are small.
            let read = log.limited_get_log_entries(next, until).await?;
            if read.is_empty() {
                break;
            }
            next += read.len() as u64;
            let summaries = read.iter().map(EntrySummary::of);
            entries.extend(summaries.map(|entry| (entry.index, entry)));
        }
        // If the log was truncated meanwhile, the next request reads the entries again.
        if log.truncations() == truncations {
            self.store(&entries, truncations);
        }
        entries.retain(|at, _| (first..until).contains(at));
        Ok(entries.into_values().collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::storage::entry::EntryKind;

    fn entry(index: u64, term: u64) -> EntrySummary {
        EntrySummary { index, term, bytes: 0, kind: EntryKind::Blank }
    }

    fn entries(range: std::ops::Range<u64>, term: u64) -> BTreeMap<u64, EntrySummary> {
        range.map(|at| (at, entry(at, term))).collect()
    }

    #[test]
    fn log_entry_summaries_are_cached_until_the_log_is_truncated() {
        let cache = RecentEntries::default();
        cache.store(&entries(1..5, 1), 0);
        assert_eq!(cache.cached(3, 0), entries(3..5, 1));
        assert_eq!(cache.cached(3, 1), BTreeMap::new());
        cache.store(&entries(4..6, 2), 1);
        assert_eq!(cache.cached(0, 1), entries(4..6, 2), "the old ones are gone");
    }

    #[test]
    fn only_the_latest_log_entry_summaries_are_cached() {
        let cache = RecentEntries::default();
        cache.store(&entries(0..MAX_RECENT_ENTRIES + 7, 1), 0);
        assert_eq!(cache.cached(0, 0), entries(7..MAX_RECENT_ENTRIES + 7, 1));
    }
}
