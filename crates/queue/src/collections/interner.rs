//! Interning: lets equal values share one allocation.
//!
//! The interner keeps an `Arc` of each value. A value is unused when that is its only reference. Unused values are
//! dropped whenever the set has about doubled since the last time, which takes amortized constant time for each new
//! value.

use std::collections::BTreeSet;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

/// The interned values. This is a cache and not part of the replicated state, so comparisons and hashes ignore it.
#[derive(Clone, Debug, Eq)]
pub(crate) struct Interner<T> {
    values: BTreeSet<Arc<T>>,
    /// The number of values at which the unused ones are dropped next.
    prune_at: usize,
}

impl<T> Default for Interner<T> {
    fn default() -> Self {
        Interner { values: BTreeSet::new(), prune_at: 0 }
    }
}

impl<T: Ord + Clone> Interner<T> {
    /// The shared copy of a value.
    pub(crate) fn intern(&mut self, value: &T) -> Arc<T> {
        if let Some(known) = self.values.get(value) {
            return Arc::clone(known);
        }
        if self.values.len() >= self.prune_at {
            self.values.retain(|it| Arc::strong_count(it) > 1);
            self.prune_at = 2 * self.values.len() + 4;
        }
        let shared = Arc::new(value.clone());
        self.values.insert(Arc::clone(&shared));
        shared
    }
}

impl<T> PartialEq for Interner<T> {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl<T> Hash for Interner<T> {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn interner_keeps_values_in_use_and_drops_the_others() {
        let mut interner = Interner::default();
        let used = interner.intern(&0);
        for value in 1..1_000 {
            interner.intern(&value);
        }
        assert!(Arc::ptr_eq(&used, &interner.intern(&0)));
        assert!(interner.values.len() < 10);
    }
}
