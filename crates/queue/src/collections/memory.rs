//! The sizes of heap allocations, for estimates of memory.
//!
//! The server's allocator, mimalloc, rounds each request up to a size class, and these functions model that. For example,
//! 64 bytes take 64, 100 bytes take 112, and 96 bytes also take 112, because of the room for alignment.

use std::hash::{Hash, Hasher};

/// The memory of an allocation. mimalloc adds room for alignment, unless the size class is a power of two.
pub(crate) const fn allocation_bytes(size: usize) -> usize {
    let class = size_class(size);
    if size == 0 || class.is_power_of_two() { class } else { size_class(size + align_of::<u64>() - 1) }
}

/// Rounds a size up to its class. Classes are multiples of 16, and above 64 there are four for each power of two.
const fn size_class(size: usize) -> usize {
    let step = size.next_power_of_two() / 8;
    size.next_multiple_of(if step > 16 { step } else { 16 })
}

/// The memory of an `Arc` with a value of this size, including its two reference counts.
pub(crate) const fn arc_bytes(size: usize) -> usize {
    allocation_bytes(size + 2 * size_of::<usize>())
}

/// The memory of a `BTreeMap`. A node has room for 11 entries, and keeps 6 when it is split.
pub(crate) const fn tree_bytes<Entry>(len: usize) -> usize {
    let nodes = if len > 0 && len <= 11 { 1 } else { len.div_ceil(6) };
    nodes * allocation_bytes(11 * size_of::<Entry>() + 16)
}

/// A running total of memory. Comparisons and hashes ignore it, because equal states can differ in spare capacity.
#[derive(Clone, Copy, Debug, Default, Eq)]
pub(crate) struct MemoryCounter(usize);

impl MemoryCounter {
    pub(crate) fn bytes(self) -> usize {
        self.0
    }

    pub(crate) fn add(&mut self, bytes: usize) {
        self.0 += bytes;
    }

    pub(crate) fn subtract(&mut self, bytes: usize) {
        // A wrong estimate must not stop all replicas.
        debug_assert!(bytes <= self.0, "the memory was counted");
        self.0 = self.0.saturating_sub(bytes);
    }

    /// Records that an allocation has changed from `before` to `after` bytes.
    pub(crate) fn replace(&mut self, before: usize, after: usize) {
        self.add(after);
        self.subtract(before);
    }

    /// Records that the capacity of a list of `T` has changed from `before` to `after` elements.
    pub(crate) fn resize<T>(&mut self, before: usize, after: usize) {
        if before != after {
            let bytes = |capacity| allocation_bytes(capacity * size_of::<T>());
            self.replace(bytes(before), bytes(after));
        }
    }
}

impl PartialEq for MemoryCounter {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Hash for MemoryCounter {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}
