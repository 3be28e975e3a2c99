//! An ordered set of message keys, stored as a sparse bitmap. Messages get consecutive keys, so 64 of them share a
//! word, and a million consecutive keys take about 250 KB. Only words with a bit set are stored.
//!
//! The words are grouped in pages of 64 (4,096 keys). For example, key 4,200 is bit 40 of word 1 on page 1. Pages are
//! copy-on-write: a clone of the set shares them until one of the two changes a page.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::memory::{MemoryCounter, allocation_bytes, arc_bytes, tree_bytes};
use super::paged_map::unshared;
use crate::ids::MessageKey;

/// The number of consecutive keys that share a word of a bitmap. A page of messages covers the same number of keys.
pub(crate) const KEYS_IN_A_WORD: u64 = 64;
const WORDS_ON_A_PAGE: u64 = 64;

/// An ordered set of message keys.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum KeySet {
    /// At most one key, without a page: most message groups have at most one message.
    One(Option<MessageKey>),
    /// At least two keys. Boxed, because each message group has sets of its own.
    Paged(Box<PagedKeys>),
}

/// The bitmap of a set with at least two keys. Neither empty words nor empty pages are stored.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct PagedKeys {
    pages: BTreeMap<u64, Arc<Page>>,
    len: u64,
    /// The heap memory of the words of all pages, including spare capacity.
    memory: MemoryCounter,
}

impl Default for KeySet {
    fn default() -> Self {
        KeySet::One(None)
    }
}

/// The words of a page that are not zero, in order, each after its index in the page.
type Page = Vec<(u8, u64)>;

/// The number of a key's page, the index of its word in that page, and the mask of its bit in that word.
fn split(key: MessageKey) -> (u64, u8, u64) {
    let word = key.0 / KEYS_IN_A_WORD;
    // The remainder is less than 64, so it fits.
    let slot = (word % WORDS_ON_A_PAGE) as u8;
    (word / WORDS_ON_A_PAGE, slot, 1 << (key.0 % KEYS_IN_A_WORD))
}

fn find(page: &Page, slot: u8) -> Result<usize, usize> {
    page.binary_search_by_key(&slot, |(slot, _)| *slot)
}

/// The keys of a page, in order.
fn keys_on(number: u64, page: &Page) -> impl Iterator<Item = MessageKey> {
    let first = number * WORDS_ON_A_PAGE;
    page.iter().flat_map(move |(slot, bits)| keys_in(first + u64::from(*slot), *bits))
}

/// The keys of a word, in order.
pub(crate) fn keys_in(word: u64, bits: u64) -> impl Iterator<Item = MessageKey> {
    let mut remaining_bits = bits;
    std::iter::from_fn(move || {
        let lowest = (remaining_bits != 0).then(|| remaining_bits.trailing_zeros())?;
        remaining_bits &= remaining_bits - 1;
        Some(MessageKey(word * KEYS_IN_A_WORD + u64::from(lowest)))
    })
}

impl KeySet {
    pub(crate) fn len(&self) -> u64 {
        match self {
            KeySet::One(key) => u64::from(key.is_some()),
            KeySet::Paged(keys) => keys.len,
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        *self == KeySet::One(None)
    }

    /// The approximate heap memory of the set, in bytes.
    pub(crate) fn memory_bytes(&self) -> usize {
        let KeySet::Paged(keys) = self else {
            return 0;
        };
        let pages = keys.pages.len();
        allocation_bytes(size_of::<PagedKeys>())
            + tree_bytes::<(u64, usize)>(pages)
            + pages * arc_bytes(size_of::<Page>())
            + keys.memory.bytes()
    }

    /// Adds a key. Returns whether it was not in the set.
    pub(crate) fn insert(&mut self, key: MessageKey) -> bool {
        match self {
            KeySet::One(None) => {
                *self = KeySet::One(Some(key));
                true
            }
            KeySet::One(Some(other)) if *other == key => false,
            KeySet::One(Some(other)) => {
                let mut keys = PagedKeys::default();
                keys.insert(*other);
                keys.insert(key);
                *self = KeySet::Paged(Box::new(keys));
                true
            }
            KeySet::Paged(keys) => keys.insert(key),
        }
    }

    /// Removes a key. Returns whether it was in the set.
    pub(crate) fn remove(&mut self, key: MessageKey) -> bool {
        match self {
            KeySet::One(Some(other)) if *other == key => {
                *self = KeySet::One(None);
                true
            }
            KeySet::One(_) => false,
            KeySet::Paged(keys) => {
                debug_assert!(keys.len >= 2, "a smaller set has no pages");
                let was_present = keys.remove(key);
                if keys.len == 1 {
                    *self = KeySet::One(keys.first());
                }
                was_present
            }
        }
    }

    pub(crate) fn first(&self) -> Option<MessageKey> {
        match self {
            KeySet::One(key) => *key,
            KeySet::Paged(keys) => keys.first(),
        }
    }

    /// The keys in ascending order.
    pub(crate) fn iter(&self) -> impl Iterator<Item = MessageKey> {
        let (one, paged) = match self {
            KeySet::One(key) => (*key, None),
            KeySet::Paged(keys) => (None, Some(keys.iter())),
        };
        one.into_iter().chain(paged.into_iter().flatten())
    }
}

impl PagedKeys {
    fn insert(&mut self, key: MessageKey) -> bool {
        let (number, slot, bit) = split(key);
        let page = unshared(self.pages.entry(number).or_default());
        let is_new = match find(page, slot) {
            Ok(at) => {
                let (_, bits) = &mut page[at];
                let is_new = *bits & bit == 0;
                *bits |= bit;
                is_new
            }
            Err(at) => {
                let capacity = page.capacity();
                page.insert(at, (slot, bit));
                self.memory.resize::<(u8, u64)>(capacity, page.capacity());
                true
            }
        };
        self.len += u64::from(is_new);
        is_new
    }

    fn remove(&mut self, key: MessageKey) -> bool {
        let (number, slot, bit) = split(key);
        let Some(page) = self.pages.get_mut(&number) else {
            return false;
        };
        let Some(at) = find(page, slot).ok().filter(|at| page[*at].1 & bit != 0) else {
            return false;
        };
        let page = unshared(page);
        page[at].1 &= !bit;
        if page[at].1 == 0 {
            page.remove(at);
        }
        if page.is_empty() {
            self.memory.resize::<(u8, u64)>(page.capacity(), 0);
            self.pages.remove(&number);
        }
        self.len -= 1;
        true
    }

    fn first(&self) -> Option<MessageKey> {
        let (number, page) = self.pages.first_key_value()?;
        keys_on(*number, page).next()
    }

    fn iter(&self) -> impl Iterator<Item = MessageKey> {
        let pages = self.pages.iter();
        pages.flat_map(|(number, page)| keys_on(*number, page))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn key_set_behaves_like_an_ordered_set(steps in prop::collection::vec((any::<bool>(), 4000..4300_u64), 0..300)) {
            let mut set = KeySet::default();
            let mut expected = BTreeSet::new();
            for (is_insert, key) in steps {
                let key = MessageKey(key);
                if is_insert {
                    prop_assert_eq!(set.insert(key), expected.insert(key));
                } else {
                    prop_assert_eq!(set.remove(key), expected.remove(&key));
                }
                prop_assert_eq!(set.len(), expected.len() as u64);
                prop_assert_eq!(set.is_empty(), expected.is_empty());
                prop_assert_eq!(set.first(), expected.first().copied());
            }
            prop_assert!(set.iter().eq(expected.iter().copied()));
            let collected = expected.into_iter().fold(KeySet::default(), |mut set, key| {
                set.insert(key);
                set
            });
            prop_assert_eq!(set, collected, "whatever was in it before");
        }
    }

    #[test]
    fn clones_of_key_set_share_all_unchanged_pages() {
        let mut set = KeySet::default();
        for key in (0..1_000_000).step_by(64) {
            set.insert(MessageKey(key));
        }
        let snapshot = set.clone();
        set.insert(MessageKey(1_000_000));
        let KeySet::Paged(keys) = snapshot else {
            unreachable!("there are many");
        };
        let pages = keys.pages.values();
        let own = pages.filter(|page| Arc::strong_count(page) == 1).count();
        assert_eq!((own, keys.pages.len()), (1, 245));
    }

    #[test]
    fn the_largest_key_can_be_inserted() {
        let mut set = KeySet::default();
        assert!(set.insert(MessageKey(u64::MAX)));
        assert_eq!(set.first(), Some(MessageKey(u64::MAX)));
    }
}
