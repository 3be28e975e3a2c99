//! An ordered set with cheap clones: a [`PagedMap`] without values.

use std::ops::Bound;

use crate::collections::paged_map::PagedMap;

/// An ordered set.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct PagedSet<T: Ord + Clone>(PagedMap<T, ()>);

impl<T: Ord + Clone> Default for PagedSet<T> {
    fn default() -> Self {
        PagedSet(PagedMap::default())
    }
}

impl<T: Ord + Clone> PagedSet<T> {
    pub(crate) fn len(&self) -> usize {
        self.0.len()
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        self.0.memory_bytes()
    }

    pub(crate) fn first(&self) -> Option<&T> {
        self.0.first().map(|(value, ())| value)
    }

    pub(crate) fn contains(&self, value: &T) -> bool {
        self.0.get(value).is_some()
    }

    #[cfg(test)]
    pub(crate) fn pages(&self) -> super::paged_map::Pages {
        self.0.pages()
    }

    /// The values in ascending order.
    pub(crate) fn iter(&self) -> impl Iterator<Item = &T> {
        self.range_from(Bound::Unbounded)
    }

    /// Adds a value. Returns whether it was not in the set.
    pub(crate) fn insert(&mut self, value: T) -> bool {
        self.0.insert(value, ()).is_none()
    }

    /// Removes a value. Returns whether it was in the set.
    pub(crate) fn remove(&mut self, value: &T) -> bool {
        self.0.remove(value).is_some()
    }

    /// The values up to and including `last`, in descending order.
    pub(crate) fn down_from(&self, last: T) -> impl Iterator<Item = &T> {
        self.0.down_from(last).map(|(value, ())| value)
    }

    /// The values from this bound on, in order.
    pub(crate) fn range_from(&self, from: Bound<T>) -> impl Iterator<Item = &T> {
        self.0.range_from(from).map(|(value, ())| value)
    }
}

impl<T: Ord + Clone> IntoIterator for PagedSet<T> {
    type Item = T;
    type IntoIter = std::iter::Map<<PagedMap<T, ()> as IntoIterator>::IntoIter, fn((T, ())) -> T>;

    /// The values in ascending order.
    fn into_iter(self) -> Self::IntoIter {
        self.0.into_iter().map(|(value, ())| value)
    }
}
