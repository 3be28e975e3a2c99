//! A packed list of the locations of message bodies, for work that passes over a whole backlog: compaction, transfers,
//! backups and the scrub.
//!
//! Each location is three numbers of variable length: the distance from the previous entry, the offset, and the length.
//! Within an entry, the offset counts from the end of the previous body. In the order of the log, that makes three to
//! five bytes instead of 16. The bytes are in small blocks, so the list grows without a copy, and shrinks while it is
//! consumed.
//!
//! This is delta coding with LEB128 integers. A body of 100 bytes that directly follows the previous one in its entry
//! is the three bytes 0, 0, 100. Sorting is a merge sort: [`Sorter`] packs sorted runs, and [`Merge`] is their k-way
//! merge.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::iter::Peekable;
use std::sync::Arc;

use zonemq_queue::message::ContentLocation;

/// A block ends with the first location that reaches this size, so it fits into an allocation of 4 KiB.
const BLOCK_BYTES: usize = 4_050;
/// How many locations a [`Sorter`] holds unpacked: 256 KiB.
const MAX_UNSORTED: usize = 1 << 14;
/// The location to which the first location of a list is relative.
const ORIGIN: ContentLocation = ContentLocation { index: 0, offset: 0, length: 0 };

/// Locations in the order in which they were added.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct LocationList {
    full_blocks: Vec<Arc<[u8]>>,
    open_block: Vec<u8>,
    last: Option<ContentLocation>,
}

/// The base for the offset of a location in the entry `index`: the end of `previous` if that is in the same entry, or
/// else 0.
fn base_offset(previous: ContentLocation, index: u64) -> u32 {
    if previous.index == index { previous.offset.wrapping_add(previous.length) } else { 0 }
}

impl LocationList {
    /// Sorts locations in the order of the log, without duplicates.
    pub(crate) fn in_log_order(locations: impl Iterator<Item = ContentLocation>) -> LocationList {
        let mut sorter = Sorter::default();
        sorter.extend(locations);
        sorter.finish()
    }

    pub(crate) fn push(&mut self, location: ContentLocation) {
        let previous = self.last.replace(location).unwrap_or(ORIGIN);
        let base = base_offset(previous, location.index);
        self.put_varint(location.index.wrapping_sub(previous.index));
        self.put_varint(location.offset.wrapping_sub(base).into());
        self.put_varint(location.length.into());
        if self.open_block.len() >= BLOCK_BYTES {
            self.full_blocks.push(self.open_block.as_slice().into());
            self.open_block.clear();
        }
    }

    /// Appends a number in LEB128: seven bits in each byte, lowest first, and the eighth bit says that more bytes
    /// follow.
    fn put_varint(&mut self, mut number: u64) {
        while number >= 0x80 {
            self.open_block.push(number.to_le_bytes()[0] | 0x80);
            number >>= 7;
        }
        self.open_block.push(number.to_le_bytes()[0]);
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.last.is_none()
    }

    /// Reads the list, whose blocks the iterator shares.
    pub(crate) fn iter(&self) -> Locations {
        self.clone().into_iter()
    }

    /// Consumes a sorted list, one entry at a time.
    pub(crate) fn into_entries(self) -> Entries {
        Merge::of(vec![self]).into_entries()
    }
}

impl Extend<ContentLocation> for LocationList {
    fn extend<I: IntoIterator<Item = ContentLocation>>(&mut self, locations: I) {
        for location in locations {
            self.push(location);
        }
    }
}

impl FromIterator<ContentLocation> for LocationList {
    fn from_iter<I: IntoIterator<Item = ContentLocation>>(locations: I) -> LocationList {
        let mut list = LocationList::default();
        list.extend(locations);
        list
    }
}

impl IntoIterator for LocationList {
    type Item = ContentLocation;
    type IntoIter = Locations;

    fn into_iter(mut self) -> Locations {
        self.full_blocks.push(self.open_block.into());
        Locations { blocks: self.full_blocks.into_iter(), block: Arc::default(), at: 0, previous: ORIGIN }
    }
}

/// Unpacks a list, and drops each block that it has read.
#[derive(Debug)]
pub(crate) struct Locations {
    blocks: std::vec::IntoIter<Arc<[u8]>>,
    block: Arc<[u8]>,
    at: usize,
    previous: ContentLocation,
}

impl Locations {
    fn read_varint(&mut self) -> u64 {
        debug_assert!(self.at < self.block.len(), "no location is split between two blocks");
        let mut number = 0;
        let mut shift = 0;
        loop {
            let byte = self.block[self.at];
            self.at += 1;
            number |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return number;
            }
            shift += 7;
        }
    }
}

impl Iterator for Locations {
    type Item = ContentLocation;

    #[expect(clippy::cast_possible_truncation, reason = "written from 32 bits")]
    fn next(&mut self) -> Option<ContentLocation> {
        while self.at == self.block.len() {
            self.block = self.blocks.next()?;
            self.at = 0;
        }
        let previous = self.previous;
        let index = previous.index.wrapping_add(self.read_varint());
        self.previous = ContentLocation {
            index,
            offset: base_offset(previous, index).wrapping_add(self.read_varint() as u32),
            length: self.read_varint() as u32,
        };
        Some(self.previous)
    }
}

/// An iterator that yields the locations of one log entry at a time. No item is empty.
pub(crate) type Entries = Peekable<ByEntry>;

/// See [`Entries`].
#[derive(Debug)]
pub(crate) struct ByEntry(Peekable<Merge>);

impl Iterator for ByEntry {
    type Item = Vec<ContentLocation>;

    fn next(&mut self) -> Option<Vec<ContentLocation>> {
        let index = self.0.peek()?.index;
        Some(std::iter::from_fn(|| self.0.next_if(|it| it.index == index)).collect())
    }
}

/// The size of these bodies.
pub(crate) fn bytes_of(locations: &[ContentLocation]) -> usize {
    locations.iter().map(|it| it.length as usize).sum()
}

/// Takes entries until their bodies have this size; `None` at the end. An entry is never split, because a copy replaces
/// the whole entry.
pub(crate) fn whole_entries(entries: &mut Entries, bytes: usize) -> Option<Vec<ContentLocation>> {
    let mut locations = entries.next()?;
    let mut sum = bytes_of(&locations);
    while let Some(entry) = entries.next_if(|_| sum < bytes) {
        sum += bytes_of(&entry);
        locations.extend(entry);
    }
    Some(locations)
}

/// Takes locations in any order, and returns them in the order of the log, without duplicates.
#[derive(Debug, Default)]
pub(crate) struct Sorter {
    unsorted: Vec<ContentLocation>,
    /// The packed runs, each of which is sorted. The messages of one queue are mostly in order, and make a single run.
    runs: Vec<LocationList>,
}

impl Extend<ContentLocation> for Sorter {
    fn extend<I: IntoIterator<Item = ContentLocation>>(&mut self, locations: I) {
        for location in locations {
            self.unsorted.push(location);
            if self.unsorted.len() == MAX_UNSORTED {
                self.pack();
            }
        }
    }
}

impl Sorter {
    fn pack(&mut self) {
        self.unsorted.sort_unstable();
        self.unsorted.dedup();
        let Some(first) = self.unsorted.first().copied() else {
            return;
        };
        let sorted = self.unsorted.drain(..);
        match self.runs.last_mut() {
            Some(run) if run.last < Some(first) => run.extend(sorted),
            _ => self.runs.push(sorted.collect()),
        }
    }

    fn finish(mut self) -> LocationList {
        self.pack();
        if self.runs.len() <= 1 {
            return self.runs.pop().unwrap_or_default();
        }
        Merge::of(self.runs).collect()
    }

    /// The sorted locations, one entry at a time. The runs are merged as they are read, so no step takes long.
    pub(crate) fn into_entries(mut self) -> Entries {
        self.pack();
        Merge::of(self.runs).into_entries()
    }
}

/// Consumes sorted lists together, in order and without duplicates.
#[derive(Debug)]
struct Merge {
    runs: Vec<Locations>,
    /// The next location of each run that has one, with the number of the run.
    heads: BinaryHeap<Reverse<(ContentLocation, usize)>>,
    last: Option<ContentLocation>,
}

impl Merge {
    fn of(runs: Vec<LocationList>) -> Merge {
        let mut runs: Vec<Locations> = runs.into_iter().map(IntoIterator::into_iter).collect();
        let heads = runs.iter_mut().enumerate();
        let heads = heads.filter_map(|(at, run)| Some(Reverse((run.next()?, at))));
        Merge { heads: heads.collect(), runs, last: None }
    }

    fn into_entries(self) -> Entries {
        ByEntry(self.peekable()).peekable()
    }
}

impl Iterator for Merge {
    type Item = ContentLocation;

    fn next(&mut self) -> Option<ContentLocation> {
        loop {
            let Reverse((location, at)) = self.heads.pop()?;
            if let Some(next) = self.runs[at].next() {
                self.heads.push(Reverse((next, at)));
            }
            debug_assert!(self.last <= Some(location), "only sorted lists are merged");
            if self.last.replace(location) != Some(location) {
                return Some(location);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;
    use std::collections::BTreeSet;
    use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

    use super::*;

    fn location(index: u64, offset: u64, length: u64) -> ContentLocation {
        ContentLocation { index, offset: u32::try_from(offset).unwrap(), length: u32::try_from(length).unwrap() }
    }

    /// Numbers below a limit, which depend only on the seed.
    fn random(seed: u64) -> impl FnMut(u64) -> u64 {
        let mut drawn = 0_u64;
        move |limit| {
            drawn += 1;
            BuildHasherDefault::<DefaultHasher>::default().hash_one((seed, drawn)) % limit
        }
    }

    /// Numbers of all widths, with duplicates, overlaps and extremes.
    fn arbitrary(seed: u64, count: usize) -> Vec<ContentLocation> {
        let mut below = random(seed);
        let mut up_to = |most: u64| match below(4) {
            0 => most - below(2),
            1 => below(most) >> below(64),
            _ => below(3),
        };
        let most = u64::from(u32::MAX);
        let one = |_| location(up_to(u64::MAX), up_to(most), up_to(most));
        (0..count).map(one).collect()
    }

    /// Bodies of 200 to 2,000 bytes, as senders leave them in the log.
    fn backlog(count: u64, per_entry: u64) -> Vec<ContentLocation> {
        let mut below = random(per_entry);
        let mut end = 0;
        let one = |body| {
            let offset = if body % per_entry == 0 { 150 } else { end + 40 };
            let length = 200 + below(1_800);
            end = offset + length;
            location(5_000_000_000 + body / per_entry, offset, length)
        };
        (0..count).map(one).collect()
    }

    fn bytes(list: &LocationList) -> usize {
        let blocks = list.full_blocks.iter().map(|block| block.len() + 16);
        blocks.sum::<usize>() + list.full_blocks.capacity() * size_of::<Arc<[u8]>>() + list.open_block.capacity()
    }

    #[test]
    fn list_returns_any_locations_as_they_were_added() {
        for (seed, count) in (0..).zip((0..2_000).step_by(37)) {
            let model = arbitrary(seed, count);
            let list: LocationList = model.iter().copied().collect();
            assert_eq!(list.is_empty(), model.is_empty());
            assert!(list.iter().eq(model), "seed {seed}");
        }
        let one_block = vec![ORIGIN; BLOCK_BYTES.div_ceil(3)];
        let list: LocationList = one_block.iter().copied().collect();
        assert!(list.open_block.is_empty() && list.iter().eq(one_block));
    }

    #[test]
    fn sorted_list_agrees_with_a_set() {
        let counts = [0, 1, 500, MAX_UNSORTED, MAX_UNSORTED * 7 / 2];
        for (seed, count) in (0..).zip(counts) {
            let mut locations = arbitrary(seed, count);
            let model: BTreeSet<_> = locations.iter().copied().collect();
            for _shuffled_then_sorted in 0..2 {
                let list = LocationList::in_log_order(locations.iter().copied());
                assert!(list.iter().eq(model.iter().copied()), "seed {seed}");
                let mut sorter = Sorter::default();
                sorter.extend(locations.iter().copied());
                let entries = sorter.into_entries();
                assert!(entries.flatten().eq(list), "seed {seed}");
                locations.sort_unstable();
            }
        }
    }

    #[test]
    fn location_takes_about_five_bytes_also_while_the_list_is_sorted() {
        const BODIES: usize = 120_000;
        for (per_entry, queues) in [(1, 1), (10, 1), (1, 20), (640, 20)] {
            let all = backlog(BODIES as u64, per_entry);
            let mut sorter = Sorter::default();
            for queue in 0..queues {
                sorter.extend(all.iter().copied().skip(queue).step_by(queues));
            }
            assert!(sorter.unsorted.capacity() <= MAX_UNSORTED);
            assert!(sorter.runs.iter().map(bytes).sum::<usize>() <= BODIES * 6);
            let list = sorter.finish();
            assert!(bytes(&list) <= BODIES * 52 / 10, "{per_entry}, {queues}");
            assert!(list.iter().eq(all));
        }
    }

    #[test]
    fn entries_are_never_split() {
        let places = [(1, 0), (1, 10), (1, 20), (2, 0), (3, 0)];
        let locations = places.map(|(index, offset)| location(index, offset, 10));
        let cut = |locations: &[ContentLocation], bytes| -> Vec<usize> {
            let mut entries = LocationList::in_log_order(locations.iter().copied()).into_entries();
            std::iter::from_fn(|| Some(whole_entries(&mut entries, bytes)?.len())).collect()
        };
        assert_eq!(cut(&locations, 15), [3, 2]);
        assert_eq!(cut(&locations, 10), [3, 1, 1]);
        assert_matches!(cut(&[], 10)[..], []);
    }
}
