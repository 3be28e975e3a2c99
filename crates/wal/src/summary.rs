//! The summary of a full segment: a small file with the locations of its entries. A log with a large backlog is opened
//! by reading summaries instead of all messages.
//!
//! ```text
//! magic | version | salt of the segment | its length | end of its last write | bytes of payloads
//!       | groups, each: id, last index, runs of entries, retained parts | CRC32C
//! ```
//!
//! A summary is optional. It is written in the background when its segment is full. If it is missing, damaged or
//! belongs to another file, the segment itself is read.
//!
//! The [glossary](crate#glossary) explains *batch*, *retained*, *seed* and *summary*.

use std::collections::BTreeMap;

use crate::fields::{put_count, put_u32, take_u32, take_u64};
use crate::record::GroupId;
use crate::segment::SegmentHeader;

const MAGIC: &[u8; 8] = b"ZONEMQSU";
const VERSION: u32 = 1;

/// The summary of a full segment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Summary {
    /// The length of the file in bytes.
    pub(crate) length: u64,
    /// The end of the last batch.
    pub(crate) end: u64,
    /// The size of all entries and retained parts.
    pub(crate) payload_bytes: u64,
    pub(crate) groups: BTreeMap<GroupId, GroupSummary>,
}

/// The data of a group in a segment.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct GroupSummary {
    pub(crate) last_index: u64,
    /// Runs of consecutive entries: the index of the first one, and the offset of each.
    pub(crate) runs: Vec<(u64, Vec<u32>)>,
    /// Retained parts: the index of the entry, and the offset of the record.
    pub(crate) retained: Vec<(u64, u32)>,
}

impl Summary {
    /// Encodes the summary for this segment.
    pub(crate) fn encode(&self, segment: &SegmentHeader) -> Vec<u8> {
        let mut bytes = MAGIC.to_vec();
        put_u32(&mut bytes, VERSION);
        bytes.extend(segment.salt().to_le_bytes());
        for number in [self.length, self.end, self.payload_bytes] {
            bytes.extend(number.to_le_bytes());
        }
        put_count(&mut bytes, self.groups.len());
        for (id, group) in &self.groups {
            put_u32(&mut bytes, id.0);
            bytes.extend(group.last_index.to_le_bytes());
            put_count(&mut bytes, group.runs.len());
            for (first, offsets) in &group.runs {
                bytes.extend(first.to_le_bytes());
                put_count(&mut bytes, offsets.len());
                for offset in offsets {
                    put_u32(&mut bytes, *offset);
                }
            }
            put_count(&mut bytes, group.retained.len());
            for (index, offset) in &group.retained {
                bytes.extend(index.to_le_bytes());
                put_u32(&mut bytes, *offset);
            }
        }
        let checksum = crc32c::crc32c(&bytes);
        put_u32(&mut bytes, checksum);
        bytes
    }

    /// The reverse of [`Summary::encode`]. Returns `None` if the bytes are invalid.
    pub(crate) fn decode(bytes: &[u8], segment: &SegmentHeader) -> Option<Summary> {
        let (body, checksum) = bytes.split_last_chunk::<4>()?;
        if crc32c::crc32c(body).to_le_bytes() != *checksum {
            return None;
        }
        let mut rest = body.strip_prefix(MAGIC)?;
        let rest = &mut rest;
        if take_u32(rest)? != VERSION || take_u64(rest)? != segment.salt() {
            return None;
        }
        let length = take_u64(rest)?;
        let end = take_u64(rest)?;
        let payload_bytes = take_u64(rest)?;
        let mut groups = BTreeMap::new();
        for _ in 0..take_u32(rest)? {
            let id = GroupId(take_u32(rest)?);
            let mut group = GroupSummary { last_index: take_u64(rest)?, ..GroupSummary::default() };
            for _ in 0..take_u32(rest)? {
                let first = take_u64(rest)?;
                let count = take_u32(rest)?;
                let offsets = (0..count).map(|_| take_u32(rest)).collect::<Option<_>>()?;
                group.runs.push((first, offsets));
            }
            for _ in 0..take_u32(rest)? {
                group.retained.push((take_u64(rest)?, take_u32(rest)?));
            }
            groups.insert(id, group);
        }
        rest.is_empty().then_some(Summary { length, end, payload_bytes, groups })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::segment::SegmentId;

    fn segment(salt: u64) -> SegmentHeader {
        SegmentHeader::with_salt(SegmentId(1), salt)
    }

    fn summary() -> Summary {
        let group = GroupSummary { last_index: 9, runs: vec![(3, vec![0x10, 0x20])], retained: vec![(2, 0x30)] };
        Summary { length: 0x4000, end: 0x3000, payload_bytes: 0x200, groups: BTreeMap::from([(GroupId(5), group)]) }
    }

    #[test]
    fn segment_summary_encoding_is_stable() {
        let golden: [&[u8]; 11] = [
            b"ZONEMQSU\x01\0\0\0",
            b"\x07\0\0\0\0\0\0\0",
            b"\0\x40\0\0\0\0\0\0",
            b"\0\x30\0\0\0\0\0\0",
            b"\0\x02\0\0\0\0\0\0",
            b"\x01\0\0\0\x05\0\0\0",
            b"\x09\0\0\0\0\0\0\0",
            b"\x01\0\0\0\x03\0\0\0\0\0\0\0",
            b"\x02\0\0\0\x10\0\0\0\x20\0\0\0",
            b"\x01\0\0\0\x02\0\0\0\0\0\0\0",
            b"\x30\0\0\0",
        ];
        let bytes = summary().encode(&segment(7));
        assert_eq!(bytes[..bytes.len() - 4], golden.concat());
        assert_eq!(Summary::decode(&bytes, &segment(7)), Some(summary()));
    }

    #[test]
    fn invalid_segment_summaries_are_ignored() {
        let bytes = summary().encode(&segment(7));
        assert_eq!(Summary::decode(&bytes, &segment(8)), None);
        for end in 0..bytes.len() {
            assert_eq!(Summary::decode(&bytes[..end], &segment(7)), None, "{end}");
        }
        for bit in 0..bytes.len() * 8 {
            let mut flipped = bytes.clone();
            flipped[bit / 8] ^= 1 << (bit % 8);
            assert_eq!(Summary::decode(&flipped, &segment(7)), None, "{bit}");
        }
    }
}
