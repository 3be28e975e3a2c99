//! Encodes and decodes the fields of summaries and end marks. Numbers are little-endian. Each `take_` function consumes
//! its field from the front of a slice, and returns `None` if the slice is too short.
//!
//! The [glossary](crate#glossary) explains *end mark* and *summary*.

pub(crate) fn put_u32(into: &mut Vec<u8>, number: u32) {
    into.extend(number.to_le_bytes());
}

pub(crate) fn put_u64(into: &mut Vec<u8>, number: u64) {
    into.extend(number.to_le_bytes());
}

pub(crate) fn put_count(into: &mut Vec<u8>, count: usize) {
    debug_assert!(u32::try_from(count).is_ok(), "a count fits into 32 bits");
    // Summaries and end marks are smaller than 4 GiB, and each counted item takes at least a byte, so the count fits.
    put_u32(into, u32::try_from(count).unwrap_or(u32::MAX));
}

/// Appends the number of items, and each of them.
pub(crate) fn put_list<T>(into: &mut Vec<u8>, items: impl ExactSizeIterator<Item = T>, put: impl Fn(&mut Vec<u8>, T)) {
    put_count(into, items.len());
    items.for_each(|item| put(into, item));
}

pub(crate) fn take_u32(from: &mut &[u8]) -> Option<u32> {
    let (number, rest) = from.split_first_chunk()?;
    *from = rest;
    Some(u32::from_le_bytes(*number))
}

pub(crate) fn take_u64(from: &mut &[u8]) -> Option<u64> {
    let (number, rest) = from.split_first_chunk()?;
    *from = rest;
    Some(u64::from_le_bytes(*number))
}

/// The reverse of [`put_list`].
pub(crate) fn take_list<T>(from: &mut &[u8], take: impl Fn(&mut &[u8]) -> Option<T>) -> Option<Vec<T>> {
    (0..take_u32(from)?).map(|_| take(from)).collect()
}
