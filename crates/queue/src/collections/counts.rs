//! A multiset: counts how often each key occurs.

use std::borrow::Borrow;
use std::hash::Hash;
use std::ops::Bound;

use super::paged_map::PagedMap;

/// The count of each key. A key is removed when its count reaches 0.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Counts<K: Ord + Clone + Hash>(PagedMap<K, u64>);

impl<K: Ord + Clone + Hash> Default for Counts<K> {
    fn default() -> Self {
        Counts(PagedMap::default())
    }
}

impl<K: Ord + Clone + Hash> Counts<K> {
    /// Adds `change`, which may be negative, to the count of a key. Does nothing if the key is `None`.
    pub(crate) fn change(&mut self, key: Option<K>, change: i64) {
        let Some(key) = key else { return };
        let count = self.0.get_or_default(&key);
        debug_assert!(count.checked_add_signed(change).is_some(), "a count does not fall below 0");
        *count = count.saturating_add_signed(change);
        if *count == 0 {
            self.0.remove(&key);
        }
    }

    pub(crate) fn of<Q: Ord + ?Sized>(&self, key: &Q) -> u64
    where
        K: Borrow<Q>,
    {
        self.0.get(key).copied().unwrap_or(0)
    }

    /// The stored key that is equal to this one.
    pub(crate) fn key<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&K>
    where
        K: Borrow<Q>,
    {
        Some(self.0.get_key_value(key)?.0)
    }

    /// The number of different keys.
    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        self.0.memory_bytes()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The keys that occur, in order, beginning at the bound `first`.
    pub(crate) fn from(&self, first: Bound<K>) -> impl Iterator<Item = &K> {
        self.0.range_from(first).map(|(key, _)| key)
    }
}
