//! An ordered map with cheap clones, by copy-on-write pages.
//!
//! A snapshot clones the whole state while no commands are applied, so it must not copy millions of entries. Entries
//! are therefore stored in sorted pages of up to 64, like the leaves of a B+ tree, and a `BTreeMap` finds the page of a
//! key. A clone copies only that map. The pages are behind `Arc`s, and a shared page is copied before it is changed, so
//! a change is never visible in a clone. A full page is split in half, except that a key above all others begins a new
//! page. An empty page is removed, and pages are never merged.

use std::borrow::Borrow;
use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};
use std::ops::Bound;
use std::sync::Arc;

use super::memory::{MemoryCounter, arc_bytes, tree_bytes};

/// The maximum number of entries on a page.
const MAX_PAGE_ENTRIES: usize = 64;

/// An ordered map.
#[derive(Clone, Debug)]
pub(crate) struct PagedMap<K, V> {
    /// The pages by start key. The keys on a page are at least its start key, and the keys on earlier pages are less.
    /// No page is empty.
    pages: PagesByStart<K, V>,
    len: usize,
    /// The heap memory of the entries of all pages, including spare capacity.
    memory: MemoryCounter,
}

type PagesByStart<K, V> = BTreeMap<K, Arc<Page<K, V>>>;
/// The entries of a page, sorted by key.
type Page<K, V> = Vec<(K, V)>;

impl<K, V> Default for PagedMap<K, V> {
    fn default() -> Self {
        PagedMap { pages: BTreeMap::new(), len: 0, memory: MemoryCounter::default() }
    }
}

fn find<K: Borrow<Q>, V, Q: Ord + ?Sized>(page: &Page<K, V>, key: &Q) -> Result<usize, usize> {
    page.binary_search_by(|(other, _)| other.borrow().cmp(key))
}

/// Makes a page writable, by copying it if a clone shares it. The copy has the same capacity, so that the memory of a
/// map does not depend on its clones.
pub(super) fn unshared<K: Clone, V: Clone>(page: &mut Arc<Page<K, V>>) -> &mut Page<K, V> {
    if Arc::strong_count(page) > 1 {
        let mut copy = Vec::with_capacity(page.capacity());
        copy.extend_from_slice(page);
        *page = Arc::new(copy);
    }
    Arc::make_mut(page)
}

fn insert_at<K, V>(page: &mut Page<K, V>, at: usize, entry: (K, V), memory: &mut MemoryCounter) {
    let len = page.len();
    debug_assert!(len < MAX_PAGE_ENTRIES, "the page has room");
    if len == page.capacity() {
        // Doubling would leave a third of the pages' memory unused if keys are random.
        page.reserve_exact(len.clamp(4, 16).min(MAX_PAGE_ENTRIES - len));
        memory.resize::<(K, V)>(len, page.capacity());
    }
    page.insert(at, entry);
}

/// The page to which a key belongs, with room for one more entry. A full page is split first. If the page is new, it is
/// empty, and the caller must insert the key.
fn page_for<'p, K: Ord + Clone, V: Clone>(
    pages: &'p mut PagesByStart<K, V>,
    key: &K,
    memory: &mut MemoryCounter,
) -> &'p mut Page<K, V> {
    // Most keys are times or numbers that only grow, so they need no search.
    let last = pages.last_key_value();
    if last.is_some_and(|(start, page)| start <= key && page.len() < MAX_PAGE_ENTRIES) {
        return unshared(pages.last_entry().expect("it was just seen").into_mut());
    }
    let greatest = last.and_then(|(_, page)| page.last());
    if greatest.is_some_and(|(greatest, _)| greatest < key) {
        // Keys that only grow would leave both halves of a split page half empty, so the full page stays as it is.
        let page = Vec::with_capacity(MAX_PAGE_ENTRIES);
        memory.resize::<(K, V)>(0, page.capacity());
        return unshared(pages.entry(key.clone()).or_insert(Arc::new(page)));
    }
    match pages.range(..=key).next_back() {
        Some((_, page)) if page.len() < MAX_PAGE_ENTRIES => {}
        Some((start, _)) => split_page(pages, &start.clone(), memory),
        None => {
            // The key is less than all others: the first page now starts with it.
            let first = pages.pop_first();
            let first = first.map_or_default(|(_, page)| page);
            pages.insert(key.clone(), first);
            return page_for(pages, key, memory);
        }
    }
    let page = pages.range_mut(..=key).next_back();
    let (_, page) = page.expect("a page begins there or before");
    unshared(page)
}

/// Splits a page in two.
fn split_page<K: Ord + Clone, V: Clone>(pages: &mut PagesByStart<K, V>, start: &K, memory: &mut MemoryCounter) {
    let page = pages.get_mut(start).expect("a page begins there");
    let page = unshared(page);
    let capacity = page.capacity();
    let upper = page.split_off(page.len() / 2);
    page.shrink_to_fit();
    memory.resize::<(K, V)>(capacity, page.capacity());
    memory.resize::<(K, V)>(0, upper.capacity());
    pages.insert(upper[0].0.clone(), Arc::new(upper));
}

impl<K: Ord + Clone, V: Clone> PagedMap<K, V> {
    pub(crate) fn len(&self) -> usize {
        self.len
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.len == 0
    }

    /// The approximate memory, without allocations that keys and values own.
    pub(crate) fn memory_bytes(&self) -> usize {
        let pages = self.pages.len();
        self.memory.bytes() + pages * arc_bytes(size_of::<Page<K, V>>()) + tree_bytes::<(K, usize)>(pages)
    }

    pub(crate) fn first(&self) -> Option<(&K, &V)> {
        let (_, page) = self.pages.first_key_value()?;
        page.first().map(|(key, value)| (key, value))
    }

    /// The range of start keys in which the last page is the one that may hold `key`.
    fn search_range<'q, Q: ?Sized>(&self, key: &'q Q) -> (Bound<&'q Q>, Bound<&'q Q>) {
        // Most maps have one page, and names are expensive to compare.
        match self.pages.len() {
            1 => (Bound::Unbounded, Bound::Unbounded),
            _ => (Bound::Unbounded, Bound::Included(key)),
        }
    }

    /// Returns the stored key, which can be another value that is equal to `key`.
    pub(crate) fn get_key_value<Q: Ord + ?Sized>(&self, key: &Q) -> Option<(&K, &V)>
    where
        K: Borrow<Q>,
    {
        let (_, page) = self.pages.range::<Q, _>(self.search_range(key)).next_back()?;
        let (key, value) = page.get(find(page, key).ok()?)?;
        Some((key, value))
    }

    pub(crate) fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        Some(self.get_key_value(key)?.1)
    }

    pub(crate) fn get_mut<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        let range = self.search_range(key);
        let (_, page) = self.pages.range_mut::<Q, _>(range).next_back()?;
        let at = find(page, key).ok()?;
        let (_, value) = unshared(page).get_mut(at)?;
        Some(value)
    }

    /// Returns the previous value of the key.
    pub(crate) fn insert(&mut self, key: K, value: V) -> Option<V> {
        let page = page_for(&mut self.pages, &key, &mut self.memory);
        match find(page, &key) {
            Ok(at) => Some(std::mem::replace(&mut page[at].1, value)),
            Err(at) => {
                insert_at(page, at, (key, value), &mut self.memory);
                self.len += 1;
                None
            }
        }
    }

    /// The value of the key. Inserts the default if there is none.
    pub(crate) fn get_or_default(&mut self, key: &K) -> &mut V
    where
        V: Default,
    {
        let page = page_for(&mut self.pages, key, &mut self.memory);
        let at = find(page, key).unwrap_or_else(|at| {
            insert_at(page, at, (key.clone(), V::default()), &mut self.memory);
            self.len += 1;
            at
        });
        &mut page[at].1
    }

    pub(crate) fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        let range = self.search_range(key);
        let (start, page) = self.pages.range_mut::<Q, _>(range).next_back()?;
        let at = find(page, key).ok()?;
        let page = unshared(page);
        let capacity = page.capacity();
        let (_, value) = page.remove(at);
        if page.is_empty() {
            let start = start.clone();
            self.pages.remove(start.borrow());
            self.memory.resize::<(K, V)>(capacity, 0);
        } else if page.len() < capacity / 4 {
            page.shrink_to(capacity / 2);
            self.memory.resize::<(K, V)>(capacity, page.capacity());
        }
        self.len -= 1;
        Some(value)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&K, &V)> {
        let all = self.pages.values().flat_map(|page| page.iter());
        all.map(|(key, value)| (key, value))
    }

    /// The entries up to and including this key, in reverse order.
    pub(crate) fn down_from(&self, last: K) -> impl Iterator<Item = &(K, V)> {
        let pages = self.pages.range(..=&last).rev();
        pages.flat_map(move |(_, page)| page[..page.partition_point(|(key, _)| *key <= last)].iter().rev())
    }

    /// The entries from this bound on, in order.
    pub(crate) fn range_from(&self, from: Bound<K>) -> impl Iterator<Item = (&K, &V)> {
        let start = match &from {
            Bound::Included(key) | Bound::Excluded(key) => self.pages.range(..=key).next_back(),
            Bound::Unbounded => None,
        };
        let start = start.map_or(Bound::Unbounded, |(start, _)| Bound::Included(start));
        let pages = self.pages.range((start, Bound::Unbounded));
        let all = pages.flat_map(|(_, page)| page.iter());
        // Skips entries of one page at most.
        let is_before = move |key: &K| match &from {
            Bound::Included(from) => key < from,
            Bound::Excluded(from) => key <= from,
            Bound::Unbounded => false,
        };
        all.map(|(key, value)| (key, value)).skip_while(move |(key, _)| is_before(key))
    }

    #[cfg(test)]
    pub(crate) fn pages(&self) -> Pages {
        let pages = || self.pages.values();
        Pages {
            all: pages().count(),
            shared: pages().filter(|page| Arc::strong_count(page) > 1).count(),
            sound: pages().filter(|page| (1..=MAX_PAGE_ENTRIES).contains(&page.len())).count(),
        }
    }
}

/// The number of pages, of pages that are shared with clones, and of pages with a valid number of entries.
#[cfg(test)]
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Pages {
    pub(crate) all: usize,
    pub(crate) shared: usize,
    pub(crate) sound: usize,
}

impl<K: Ord + Clone, V: Clone> IntoIterator for PagedMap<K, V> {
    type Item = (K, V);
    type IntoIter = std::iter::FlatMap<
        std::collections::btree_map::IntoValues<K, Arc<Page<K, V>>>,
        Page<K, V>,
        fn(Arc<Page<K, V>>) -> Page<K, V>,
    >;

    /// The entries in the order of their keys.
    fn into_iter(self) -> Self::IntoIter {
        self.pages.into_values().flat_map(Arc::unwrap_or_clone)
    }
}

/// Two maps with the same entries are equal, however these are distributed over pages.
impl<K: Ord + Clone, V: Clone + PartialEq> PartialEq for PagedMap<K, V> {
    fn eq(&self, other: &Self) -> bool {
        self.len == other.len && self.iter().eq(other.iter())
    }
}

impl<K: Ord + Clone, V: Clone + Eq> Eq for PagedMap<K, V> {}

/// Hashes the entries in order, like a `BTreeMap`, however they are distributed over pages.
impl<K: Ord + Clone + Hash, V: Clone + Hash> Hash for PagedMap<K, V> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_usize(self.len);
        for entry in self.iter() {
            entry.hash(state);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::hash::DefaultHasher;

    use proptest::prelude::*;

    use super::*;

    fn hash(value: impl Hash) -> u64 {
        let mut hasher = DefaultHasher::new();
        value.hash(&mut hasher);
        hasher.finish()
    }

    fn of(values: impl IntoIterator<Item = (u32, u8)>) -> PagedMap<u32, u8> {
        let mut map = PagedMap::default();
        for (key, value) in values {
            map.insert(key, value);
        }
        map
    }

    proptest! {
        #[test]
        fn paged_map_behaves_like_an_ordered_map(
            steps in prop::collection::vec((0..5, 0..600_u32, any::<u8>()), 0..2_000),
            from in 0..600_u32,
        ) {
            let mut map = PagedMap::default();
            let mut expected = BTreeMap::new();
            for (step, key, value) in steps {
                // The map grows, so that pages are split.
                match step {
                    0 => prop_assert_eq!(map.remove(&key), expected.remove(&key)),
                    1 => {
                        let own = map.get_or_default(&key);
                        *own ^= value;
                        *expected.entry(key).or_default() ^= value;
                    }
                    2 => {
                        prop_assert_eq!(map.get_key_value(&key), expected.get_key_value(&key));
                        prop_assert_eq!(map.get_mut(&key), expected.get_mut(&key));
                    }
                    _ => prop_assert_eq!(map.insert(key, value), expected.insert(key, value)),
                }
                prop_assert_eq!(map.len(), expected.len());
                prop_assert_eq!(map.is_empty(), expected.is_empty());
                prop_assert_eq!(map.first(), expected.first_key_value());
                prop_assert_eq!(map.pages().sound, map.pages().all);
            }
            prop_assert!(map.iter().eq(&expected));
            let down = map.down_from(from).map(|(key, value)| (key, value));
            prop_assert!(down.eq(expected.range(..=from).rev()));
            let mut memory = MemoryCounter::default();
            for page in map.pages.values() {
                memory.resize::<(u32, u8)>(0, page.capacity());
            }
            prop_assert_eq!(map.memory.bytes(), memory.bytes());
            for from in [Bound::Unbounded, Bound::Included(from), Bound::Excluded(from)] {
                let rest = expected.range((from, Bound::Unbounded));
                prop_assert!(map.range_from(from).eq(rest));
            }
            prop_assert!(map.clone().into_iter().eq(expected.clone()));
            // Whatever was in the map before, and in whichever order entries were inserted.
            let backwards = of(expected.iter().rev().map(|(key, value)| (*key, *value)));
            prop_assert_eq!(hash(&map), hash(&backwards));
            prop_assert_eq!(hash(&map), hash(&expected), "as of a map on no pages");
            prop_assert_eq!(map, backwards);
        }
    }

    #[test]
    fn paged_maps_with_different_keys_or_values_are_not_equal() {
        assert_ne!(of((0..100).map(|key| (key, 0))), of((1..101).map(|key| (key, 0))));
        assert_ne!(of((0..100).map(|key| (key, 0))), of((0..101).map(|key| (key, 0))));
        assert_ne!(of([(0, 0)]), of([(0, 1)]));
    }

    #[test]
    fn clones_of_paged_map_share_all_unchanged_pages() {
        let mut map = of((0..100_000).map(|key| (key, 0)));
        let snapshot = map.clone();
        map.insert(100_000, 0);
        map.remove(&0);
        *map.get_or_default(&50_000) = 1;
        let Pages { all, shared, .. } = snapshot.pages();
        assert_eq!((all - shared, all), (3, 1_563));
    }
}
