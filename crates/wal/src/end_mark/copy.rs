//! The copy of a batch behind an end mark, with which a write waits for one sync instead of two.
//!
//! A mark may name a batch only once that is durable, which takes a second sync after the first. Without the mark, recovery could
//! not tell whether a missing last batch was torn by a crash or lost by the disk. But it need not tell if it still has the data.
//! So the mark file gets the mark as it was *before* the batch, and a copy of the batch, and is synced at the same time as the
//! segment. This is a doublewrite buffer, as in InnoDB.
//!
//! ```text
//! mark | bytes of the batch | CRC32C of the mark and the batch | batch
//! ```
//!
//! The mark says where the batch belongs. The checksum covers both, so a copy that remains behind another mark is invalid.
//!
//! The [glossary](crate#glossary) explains *batch* and *end mark*.

use std::time::Duration;

use bytes::Bytes;

use crate::fields::{put_count, put_u32, take_u32};
use crate::segment::SegmentHeader;

/// A larger batch is marked after its sync. On a fast disk, writing it twice would take as long as the second sync.
pub(crate) const MAX_BYTES: usize = 128 << 10;
/// A batch up to this size is always copied.
const SMALL_BYTES: usize = 8 << 10;
/// The number of larger batches that are copied before one is marked after its sync, which measures the disk again.
const COPIES_PER_PROBE: u32 = 31;

/// Decides which batches are copied. A copy saves the latency of a sync, but takes bandwidth, so it would halve the rate of a disk
/// that is limited by its bandwidth.
#[derive(Debug, Default)]
pub(crate) struct CopyPolicy {
    copies_left: u32,
}

impl CopyPolicy {
    /// Whether the next batch, which has this size, is copied.
    pub(crate) fn copies(&mut self, bytes: usize) -> bool {
        let is_due = (SMALL_BYTES + 1..=MAX_BYTES).contains(&bytes) && self.copies_left > 0;
        self.copies_left -= u32::from(is_due);
        is_due || bytes <= SMALL_BYTES
    }

    /// Notes how long the sync of a batch without a copy took, and its mark afterwards. The mark is tiny, so its time is the disk's
    /// latency, and the rest of the batch's time is what a copy would have cost.
    pub(crate) fn note_times(&mut self, batch: Duration, mark: Duration) {
        self.copies_left = if batch.saturating_sub(mark) <= mark { COPIES_PER_PROBE } else { 0 };
    }
}

/// A batch as it was written, or was about to be.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct BatchCopy {
    pub(crate) segment: SegmentHeader,
    /// Its offset in the segment.
    pub(crate) start: usize,
    pub(crate) bytes: Bytes,
}

impl BatchCopy {
    pub(crate) fn end(&self) -> usize {
        self.start + self.bytes.len()
    }

    /// Puts the copy in its place, as far as it lies in these bytes of its segment, which begin at `offset`.
    pub(crate) fn overlay(&self, offset: usize, bytes: &mut [u8]) {
        let (from, until) = (self.start.max(offset), self.end().min(offset + bytes.len()));
        if from < until {
            bytes[from - offset..until - offset].copy_from_slice(&self.bytes[from - self.start..until - self.start]);
        }
    }
}

fn checksum(mark: &[u8], batch: &[u8]) -> u32 {
    crc32c::crc32c_append(crc32c::crc32c(mark), batch)
}

/// Appends a batch to an encoded mark.
pub(super) fn append(mark: &mut Vec<u8>, batch: &[u8]) {
    let checksum = checksum(mark, batch);
    put_count(mark, batch.len());
    put_u32(mark, checksum);
    mark.extend_from_slice(batch);
}

/// The batch in the bytes after an encoded mark, if they have an intact one.
pub(super) fn decode<'b>(mark: &[u8], mut rest: &'b [u8]) -> Option<&'b [u8]> {
    let length = take_u32(&mut rest)? as usize;
    let stored = take_u32(&mut rest)?;
    rest.get(..length).filter(|batch| !batch.is_empty() && checksum(mark, batch) == stored)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn medium_batches_are_copied_only_while_that_takes_less_than_a_sync() {
        let mut policy = CopyPolicy::default();
        for (batch_millis, copies) in [(3, COPIES_PER_PROBE), (5, 0)] {
            policy.note_times(Duration::from_millis(batch_millis), Duration::from_millis(2));
            assert!(!policy.copies(MAX_BYTES + 1));
            assert_eq!((0..100).map(|_| u32::from(policy.copies(MAX_BYTES))).sum::<u32>(), copies);
            assert!(policy.copies(SMALL_BYTES));
        }
    }

    #[test]
    fn copy_has_a_stable_encoding_and_belongs_to_its_mark() {
        let mut file = b"mark".to_vec();
        append(&mut file, b"batch");
        let checksum = crc32c::crc32c(b"markbatch").to_le_bytes();
        assert_eq!(file, [&b"mark\x05\0\0\0"[..], &checksum, b"batch"].concat());
        assert_eq!(decode(b"mark", &file[4..]), Some(&b"batch"[..]));
        assert_eq!(decode(b"next", &file[4..]), None);
    }
}
