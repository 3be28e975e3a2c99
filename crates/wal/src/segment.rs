//! The format of a segment file: its name, its header, and its batches.
//!
//! A segment starts with a block that has its id and a salt, twice. Batches follow without gaps, and after the last one
//! there are zeros.
//!
//! The [glossary](crate#glossary) explains *batch*, *seed* and *summary*.

use std::ops::Range;

use bytes::Bytes;
use zonemq_world::Random;

use crate::record::Seed;
use crate::write_batch::{self, Condition, Tail, WriteBatch};

/// Numbers the segments from 1 in the order in which they are written. A number is skipped after a truncated segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SegmentId(pub u64);

impl SegmentId {
    pub(crate) fn next(self) -> SegmentId {
        SegmentId(self.0 + 1)
    }

    /// The name of the segment's file.
    pub fn file_name(self) -> String {
        format!("{:016x}.log", self.0)
    }

    /// The name of the file while it is being prepared.
    pub(crate) fn unfinished_name(self) -> String {
        format!("{:016x}.unfinished", self.0)
    }

    /// The name of the summary file.
    pub(crate) fn summary_name(self) -> String {
        format!("{:016x}.summary", self.0)
    }

    pub(crate) fn of_file_name(name: &str) -> Option<SegmentId> {
        let id = u64::from_str_radix(name.strip_suffix(".log")?, 16).ok()?;
        (SegmentId(id).file_name() == name).then_some(SegmentId(id))
    }

    pub(crate) fn of_summary_name(name: &str) -> Option<SegmentId> {
        let id = u64::from_str_radix(name.strip_suffix(".summary")?, 16).ok()?;
        (SegmentId(id).summary_name() == name).then_some(SegmentId(id))
    }
}

/// The offset of the first batch. The header has a block of its own, so that no later write touches it.
pub(crate) const RECORDS_START: u64 = 4096;
const MAGIC: &[u8; 8] = b"ZONEMQWL";
const VERSION: u32 = 2;
/// The offset of the second copy of the header.
const SECOND_COPY_OFFSET: usize = 2048;
const HEADER_BYTES: usize = 32;

/// The header of a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct SegmentHeader {
    pub(crate) id: SegmentId,
    /// A random number from which the checksums start, so that no message body can contain something that passes as a
    /// record.
    salt: u64,
}

/// Why a file has no valid header.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum HeaderError {
    NotASegment,
    /// The header has this format version, which this release does not know.
    Version(u32),
}

impl SegmentHeader {
    pub(crate) fn new(id: SegmentId, random: &impl Random) -> Self {
        SegmentHeader { id, salt: random.next_u64() }
    }

    pub(crate) fn with_salt(id: SegmentId, salt: u64) -> Self {
        SegmentHeader { id, salt }
    }

    /// A header for a segment whose own header is lost. No record is written to such a segment.
    pub(crate) fn placeholder(id: SegmentId) -> Self {
        SegmentHeader { id, salt: 0 }
    }

    pub(crate) fn is_placeholder(&self) -> bool {
        *self == Self::placeholder(self.id)
    }

    /// Whether this header describes the file that has the header `file`: it is equal to that, or a placeholder with
    /// its id.
    pub(crate) fn describes(&self, file: SegmentHeader) -> bool {
        *self == file || *self == Self::placeholder(file.id)
    }

    /// The random salt, which also identifies the file.
    pub(crate) fn salt(&self) -> u64 {
        self.salt
    }

    pub(crate) fn seed(&self) -> Seed {
        let seed = crc32c::crc32c(&self.id.0.to_le_bytes());
        Seed(crc32c::crc32c_append(seed, &self.salt.to_le_bytes()))
    }

    /// Encodes the first block of a segment up to the end of the second copy of the header. The rest of it is zeros.
    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut block = self.encode_copy();
        block.resize(SECOND_COPY_OFFSET, 0);
        block.extend(self.encode_copy());
        block
    }

    /// Encodes one copy: magic (8 bytes), version (4), id (8), salt (8), and a CRC32C of these (4).
    fn encode_copy(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(HEADER_BYTES);
        bytes.extend(MAGIC);
        bytes.extend(VERSION.to_le_bytes());
        bytes.extend(self.id.0.to_le_bytes());
        bytes.extend(self.salt.to_le_bytes());
        bytes.extend(crc32c::crc32c(&bytes).to_le_bytes());
        bytes
    }

    /// Decodes the header from a valid copy. Also returns whether both copies agree.
    pub(crate) fn decode(id: SegmentId, block: &[u8]) -> Result<(Self, bool), HeaderError> {
        let second = block.get(SECOND_COPY_OFFSET..).unwrap_or_default();
        match Self::decode_copy(id, block) {
            Err(HeaderError::NotASegment) => Self::decode_copy(id, second).map(|header| (header, false)),
            first => first.map(|header| {
                let agrees = Self::decode_copy(id, second) == Ok(header);
                (header, agrees)
            }),
        }
    }

    fn decode_copy(id: SegmentId, bytes: &[u8]) -> Result<Self, HeaderError> {
        let block = bytes.first_chunk::<HEADER_BYTES>().ok_or(HeaderError::NotASegment)?;
        let (body, checksum) = block.split_at(28);
        if crc32c::crc32c(body).to_le_bytes() != checksum || body[..8] != MAGIC[..] {
            return Err(HeaderError::NotASegment);
        }
        let number = |from: usize, to: usize| {
            let bytes = &body[from..to];
            bytes.iter().rev().fold(0, |sum: u64, byte| sum << 8 | u64::from(*byte))
        };
        let version = number(8, 12);
        if version != u64::from(VERSION) {
            // Four bytes were read, so it fits.
            return Err(HeaderError::Version(u32::try_from(version).unwrap_or(u32::MAX)));
        }
        if number(12, 20) != id.0 {
            return Err(HeaderError::NotASegment);
        }
        Ok(SegmentHeader { id, salt: number(20, 28) })
    }
}

/// The ranges of both copies of the header.
pub(crate) fn header_copies() -> impl Iterator<Item = Range<usize>> {
    [0, SECOND_COPY_OFFSET].into_iter().map(|at| at..at + HEADER_BYTES)
}

/// [`RECORDS_START`] as a `usize`.
pub(crate) fn records_start() -> usize {
    usize::try_from(RECORDS_START).unwrap_or(usize::MAX)
}

/// The readable content of a segment.
#[derive(Debug)]
pub(crate) struct Contents {
    pub(crate) writes: Vec<WriteBatch>,
    /// The start of the last batch.
    pub(crate) last_write_start: usize,
    /// The end of the last batch.
    pub(crate) end: usize,
    /// The offsets of batches that were durable and are damaged now.
    pub(crate) damaged: Vec<u64>,
}

/// Reads the batches of a whole segment.
pub(crate) fn read(header: &SegmentHeader, bytes: &Bytes, tail: Tail) -> Contents {
    let start = records_start();
    let mut contents = Contents { writes: Vec::new(), last_write_start: start, end: start, damaged: Vec::new() };
    loop {
        let start = contents.end;
        let Some(write) = write_batch::read(bytes, start, header.seed(), tail) else {
            return contents;
        };
        debug_assert!(write.end > start, "each batch advances the position");
        if write.condition != Condition::Intact {
            contents.damaged.push(start as u64);
        }
        contents.last_write_start = start;
        contents.end = write.end;
        contents.writes.push(write);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HEADER: SegmentHeader = SegmentHeader { id: SegmentId(0x1f), salt: 0x0102_0304_0506_0708 };

    #[test]
    fn segments_are_named_by_number() {
        assert_eq!(HEADER.id.file_name(), "000000000000001f.log");
        for name in ["000000000000001f.log", "1f.log", "000000000000001F.log", "x"] {
            let id = SegmentId::of_file_name(name);
            assert_eq!(id, (name == HEADER.id.file_name()).then_some(HEADER.id));
        }
    }

    #[test]
    fn header_encoding_is_stable() {
        let golden: [&[u8]; 4] =
            [b"ZONEMQWL\x02\0\0\0", b"\x1f\0\0\0\0\0\0\0", b"\x08\x07\x06\x05\x04\x03\x02\x01", b"\xe0\xda\x93\xc3"];
        let block = HEADER.encode();
        assert_eq!(block[..HEADER_BYTES], golden.concat());
        assert_eq!(block[SECOND_COPY_OFFSET..], golden.concat());
        assert_eq!(SegmentHeader::decode(HEADER.id, &block), Ok((HEADER, true)));
    }

    #[test]
    fn a_damaged_header_is_read_from_its_copy() {
        let block = HEADER.encode();
        for byte in (0..HEADER_BYTES).chain(SECOND_COPY_OFFSET..block.len()) {
            for bit in 0..8 {
                let mut flipped = block.clone();
                flipped[byte] ^= 1 << bit;
                let read = SegmentHeader::decode(HEADER.id, &flipped);
                assert_eq!(read, Ok((HEADER, false)), "byte {byte}");
            }
        }
    }

    #[test]
    fn header_that_belongs_to_another_segment_is_rejected() {
        let read = SegmentHeader::decode(SegmentId(1), &HEADER.encode());
        assert_eq!(read, Err(HeaderError::NotASegment));
    }
}
