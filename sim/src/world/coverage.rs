//! Counts the real effects of faults: a partition that blocked nothing has proved nothing.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;

/// The counters of a run. Clones share them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Coverage(Arc<Mutex<BTreeMap<String, u64>>>);

impl Coverage {
    /// Adds to a counter, named in plain words.
    pub(crate) fn add(&self, name: &str, count: u64) {
        let mut counters = self.0.lock();
        match counters.get_mut(name) {
            Some(counter) => *counter += count,
            None => {
                counters.insert(name.to_owned(), count);
            }
        }
    }

    /// All counters, by name.
    pub(crate) fn counts(&self) -> BTreeMap<String, u64> {
        self.0.lock().clone()
    }
}
