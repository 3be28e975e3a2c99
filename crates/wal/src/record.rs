//! The records of the log and their format.
//!
//! ```text
//!  0  header CRC32C, of the bytes 4 to 48
//!  4  payload CRC32C
//!  8  payload length        12  kind         16  group       20  zero
//! 24  the offset in the segment at which the write with this record began
//! 32  term                  40  index
//! 48  payload, then zeros up to the next multiple of 8
//! ```
//!
//! All numbers are little-endian. Both checksums start from the segment's [`Seed`], so a stray record from another
//! segment fails them.
//!
//! The [glossary](crate#glossary) explains the terms of this crate.

use bytes::Bytes;

use crate::segment::SegmentId;

/// The id of a Raft group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct GroupId(pub u32);

impl GroupId {
    /// The group that every node has. It holds the data of the cluster itself, such as its members.
    pub const CLUSTER: GroupId = GroupId(0);
}

/// A record of the log.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "plain data")]
pub enum Record {
    /// An entry of a group's log, which replaces any entries of that group from its index on.
    Entry {
        group: GroupId,
        /// The Raft term of the entry.
        term: u64,
        /// The Raft index of the entry.
        index: u64,
        payload: Bytes,
    },
    /// A vote of a group. The latest one counts.
    Vote { group: GroupId, payload: Bytes },
    /// Removes all entries of a group after an index, or all entries if it is `None`.
    TruncateAfter {
        group: GroupId,
        /// The last entry that stays.
        index: Option<u64>,
    },
    /// The entries of a group up to an index are in a snapshot, so they are not needed as entries any more. Their
    /// payloads stay until they are garbage: see [`crate::Wal::retire`].
    PurgeThrough {
        group: GroupId,
        /// The last purged entry.
        index: u64,
        /// Data about the last purged entry for the caller.
        payload: Bytes,
    },
    /// A note of a group: a small piece of the caller's data that must not be lost. The latest one counts.
    Note { group: GroupId, payload: Bytes },
    /// Parts of an entry that are still live, copied from a segment that is to be removed, or received from a peer.
    /// They replace any parts that were retained of this entry before. Other parts can be read only as long as the log
    /// still has the entry itself.
    Retained {
        group: GroupId,
        /// The index of the entry.
        index: u64,
        /// The parts, ordered by offset.
        parts: Vec<Part>,
    },
}

/// A part of an entry's payload.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Part {
    /// The offset in the entry's payload, in bytes.
    pub offset: u32,
    /// The content of the part.
    pub bytes: Bytes,
}

/// A record as it is stored in a segment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Stored {
    /// The first record of a segment: how far the previous segment was written, and which segments exist, including
    /// this one.
    Opening { previous_end: u64, segments: Vec<SegmentId> },
    /// These segments are not needed any more.
    Retired { segments: Vec<SegmentId> },
    /// An appended record.
    Record(Record),
}

/// The start value of all checksums in a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Seed(pub(crate) u32);

pub(crate) const HEADER_BYTES: usize = 48;
pub(crate) const ALIGNMENT: usize = 8;
/// The maximum size of a payload in bytes. [`encode`] panics on a longer one.
pub(crate) const PAYLOAD_LIMIT: usize = 1 << 30;

/// The number of a record kind. New numbers are added; a number is never reused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u32)]
pub(crate) enum Kind {
    Entry = 1,
    Vote = 2,
    TruncateAfter = 3,
    TruncateAll = 4,
    PurgeThrough = 5,
    Opening = 7,
    Retired = 8,
    Note = 9,
    Retained = 10,
    /// The head of a batch: see `write_batch`.
    Write = 11,
}

impl Kind {
    fn of(number: u32) -> Option<Kind> {
        match number {
            1 => Some(Kind::Entry),
            2 => Some(Kind::Vote),
            3 => Some(Kind::TruncateAfter),
            4 => Some(Kind::TruncateAll),
            5 => Some(Kind::PurgeThrough),
            7 => Some(Kind::Opening),
            8 => Some(Kind::Retired),
            9 => Some(Kind::Note),
            10 => Some(Kind::Retained),
            11 => Some(Kind::Write),
            _ => None,
        }
    }
}

/// The size of a record with a payload of this length.
pub(crate) fn padded(payload_bytes: usize) -> usize {
    (HEADER_BYTES + payload_bytes).next_multiple_of(ALIGNMENT)
}

impl Stored {
    /// How many copies of the record are written. Entries are written once, because peers have them too. The small
    /// records exist only on this node, so they are written twice to survive damage in one location.
    pub(crate) fn copies(&self) -> usize {
        match self {
            Stored::Record(Record::Entry { .. } | Record::Retained { .. }) => 1,
            Stored::Opening { .. } | Stored::Retired { .. } | Stored::Record(_) => 2,
        }
    }

    fn payload_bytes(&self) -> usize {
        match self {
            Stored::Opening { segments, .. } => 8 + 8 * segments.len(),
            Stored::Retired { segments } => 8 * segments.len(),
            Stored::Record(record) => match record {
                Record::Entry { payload, .. }
                | Record::Vote { payload, .. }
                | Record::PurgeThrough { payload, .. }
                | Record::Note { payload, .. } => payload.len(),
                Record::TruncateAfter { .. } => 0,
                Record::Retained { parts, .. } => {
                    let bytes: usize = parts.iter().map(|part| part.bytes.len()).sum();
                    4 + PART_BYTES * parts.len() + bytes
                }
            },
        }
    }

    /// The size of all copies of the record in a segment, in bytes.
    pub(crate) fn bytes(&self) -> u64 {
        (padded(self.payload_bytes()) * self.copies()) as u64
    }
}

/// The size of one row in the table of a [`Record::Retained`]: the offset and length of a part.
pub(crate) const PART_BYTES: usize = 8;

#[expect(clippy::cast_possible_truncation, reason = "at most PAYLOAD_LIMIT")]
fn length_field(length: usize) -> [u8; 4] {
    assert!(length <= PAYLOAD_LIMIT, "a record of more than 1 GiB");
    (length as u32).to_le_bytes()
}

fn put_parts(parts: &[Part], into: &mut Vec<u8>) {
    into.extend(length_field(parts.len()));
    for part in parts {
        into.extend(part.offset.to_le_bytes());
        into.extend(length_field(part.bytes.len()));
    }
    for part in parts {
        into.extend_from_slice(&part.bytes);
    }
}

fn put_segments(segments: &[SegmentId], into: &mut Vec<u8>) {
    for segment in segments {
        into.extend(segment.0.to_le_bytes());
    }
}

/// A function that appends the payload of a record to a buffer.
type PayloadWriter<'r> = &'r dyn Fn(&mut Vec<u8>);

/// The fields of a header that depend on the kind.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Fields {
    pub(crate) kind: Kind,
    pub(crate) group: GroupId,
    pub(crate) term: u64,
    pub(crate) index: u64,
}

/// Appends one copy of a record to a batch that starts at `write_start` of its segment.
pub(crate) fn encode(stored: &Stored, seed: Seed, write_start: u64, into: &mut Vec<u8>) {
    let fields = |kind, group, term, index| Fields { kind, group, term, index };
    let no_group = GroupId(0);
    let (fields, put): (Fields, PayloadWriter<'_>) = match stored {
        Stored::Opening { previous_end, segments } => (fields(Kind::Opening, no_group, 0, 0), &|into| {
            into.extend(previous_end.to_le_bytes());
            put_segments(segments, into);
        }),
        Stored::Retired { segments } => (fields(Kind::Retired, no_group, 0, 0), &|into| {
            put_segments(segments, into);
        }),
        Stored::Record(record) => match record {
            Record::Entry { group, term, index, payload } => (fields(Kind::Entry, *group, *term, *index), &|into| {
                into.extend_from_slice(payload);
            }),
            Record::Vote { group, payload } => (fields(Kind::Vote, *group, 0, 0), &|into| {
                into.extend_from_slice(payload);
            }),
            Record::Note { group, payload } => (fields(Kind::Note, *group, 0, 0), &|into| {
                into.extend_from_slice(payload);
            }),
            Record::TruncateAfter { group, index } => match index {
                Some(index) => (fields(Kind::TruncateAfter, *group, 0, *index), &|_| {}),
                None => (fields(Kind::TruncateAll, *group, 0, 0), &|_| {}),
            },
            Record::PurgeThrough { group, index, payload } => {
                (fields(Kind::PurgeThrough, *group, 0, *index), &|into| {
                    into.extend_from_slice(payload);
                })
            }
            Record::Retained { group, index, parts } => (fields(Kind::Retained, *group, 0, *index), &|into| {
                put_parts(parts, into);
            }),
        },
    };
    let start = into.len();
    encode_as(fields, seed, write_start, put, into);
    debug_assert_eq!(into.len() - start, padded(stored.payload_bytes()), "the size was predicted");
}

/// Appends a header, and the payload that `put` appends.
pub(crate) fn encode_as(fields: Fields, seed: Seed, write_start: u64, put: PayloadWriter<'_>, into: &mut Vec<u8>) {
    let start = into.len();
    into.resize(start + HEADER_BYTES, 0);
    put(into);
    let payload = &into[start + HEADER_BYTES..];
    let length = length_field(payload.len());
    let payload_checksum = crc32c::crc32c_append(seed.0, payload);
    let header = &mut into[start..start + HEADER_BYTES];
    header[4..8].copy_from_slice(&payload_checksum.to_le_bytes());
    header[8..12].copy_from_slice(&length);
    header[12..16].copy_from_slice(&(fields.kind as u32).to_le_bytes());
    header[16..20].copy_from_slice(&fields.group.0.to_le_bytes());
    header[24..32].copy_from_slice(&write_start.to_le_bytes());
    header[32..40].copy_from_slice(&fields.term.to_le_bytes());
    header[40..48].copy_from_slice(&fields.index.to_le_bytes());
    let checksum = crc32c::crc32c_append(seed.0, &header[4..]);
    header[..4].copy_from_slice(&checksum.to_le_bytes());
    into.resize(into.len().next_multiple_of(ALIGNMENT), 0);
}

/// The header of a record, with a valid checksum.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Header {
    payload_checksum: u32,
    pub(crate) payload_bytes: usize,
    pub(crate) write_start: u64,
    pub(crate) fields: Fields,
}

impl Header {
    /// Returns the header at `offset`, if there is one.
    pub(crate) fn at(bytes: &[u8], offset: usize, seed: Seed) -> Option<Header> {
        let header: &[u8; HEADER_BYTES] = bytes.get(offset..)?.first_chunk()?;
        // Check the kind first: it rules out most other data before the checksum is computed.
        let kind = Kind::of(u32_at(header, 12))?;
        if u32_at(header, 0) != crc32c::crc32c_append(seed.0, &header[4..]) {
            return None;
        }
        Some(Header {
            payload_checksum: u32_at(header, 4),
            payload_bytes: u32_at(header, 8) as usize,
            write_start: u64_at(header, 24),
            fields: Fields {
                kind,
                group: GroupId(u32_at(header, 16)),
                term: u64_at(header, 32),
                index: u64_at(header, 40),
            },
        })
    }

    /// The size of the record, including its payload and padding.
    pub(crate) fn stored_bytes(&self) -> usize {
        padded(self.payload_bytes)
    }

    /// Returns the payload of the record at `offset` if its checksum is valid.
    pub(crate) fn payload(&self, bytes: &Bytes, offset: usize, seed: Seed) -> Option<Bytes> {
        let start = offset + HEADER_BYTES;
        let end = start.checked_add(self.payload_bytes)?;
        if offset.checked_add(self.stored_bytes())? > bytes.len() {
            return None;
        }
        let payload = bytes.slice(start..end);
        self.matches_checksum(&payload, seed).then_some(payload)
    }

    /// Whether the payload has the checksum in this header.
    pub(crate) fn matches_checksum(&self, payload: &[u8], seed: Seed) -> bool {
        crc32c::crc32c_append(seed.0, payload) == self.payload_checksum
    }

    /// Decodes the record. Returns `None` for the head of a batch, and for invalid data.
    pub(crate) fn record(&self, payload: Bytes) -> Option<Stored> {
        let Fields { kind, group, term, index } = self.fields;
        let record = match kind {
            Kind::Write => return None,
            Kind::Opening => {
                let (previous_end, segments) = payload.split_first_chunk::<8>()?;
                return Some(Stored::Opening {
                    previous_end: u64::from_le_bytes(*previous_end),
                    segments: segments_of(segments),
                });
            }
            Kind::Retired => {
                return Some(Stored::Retired { segments: segments_of(&payload) });
            }
            Kind::Entry => Record::Entry { group, term, index, payload },
            Kind::Vote => Record::Vote { group, payload },
            Kind::Note => Record::Note { group, payload },
            Kind::TruncateAfter => Record::TruncateAfter { group, index: Some(index) },
            Kind::TruncateAll => Record::TruncateAfter { group, index: None },
            Kind::PurgeThrough => Record::PurgeThrough { group, index, payload },
            Kind::Retained => Record::Retained { group, index, parts: parts_of(&payload)? },
        };
        Some(Stored::Record(record))
    }
}

/// Whether these damaged bytes were exactly one record: the length or the payload checksum in its header fits the rest.
/// Each possible amount of padding is tried.
pub(crate) fn is_one_record(bytes: &[u8], seed: Seed) -> bool {
    let Some((header, rest)) = bytes.split_first_chunk::<HEADER_BYTES>() else {
        return false;
    };
    (rest.len().saturating_sub(ALIGNMENT - 1)..=rest.len()).any(|length| {
        u32_at(header, 8) as usize == length || u32_at(header, 4) == crc32c::crc32c_append(seed.0, &rest[..length])
    })
}

fn segments_of(bytes: &[u8]) -> Vec<SegmentId> {
    let (ids, _) = bytes.as_chunks::<8>();
    ids.iter().map(|id| SegmentId(u64::from_le_bytes(*id))).collect()
}

/// Decodes the table of a [`Record::Retained`]: the offset in the entry and the length of each part. Also returns where
/// the first part starts.
pub(crate) fn part_table(payload: &[u8]) -> Option<(Vec<(u32, usize)>, usize)> {
    let (count, rest) = payload.split_first_chunk::<4>()?;
    let count = u32::from_le_bytes(*count) as usize;
    let table = rest.get(..count.checked_mul(PART_BYTES)?)?;
    let (rows, _) = table.as_chunks::<PART_BYTES>();
    let number = |bytes: &[u8]| {
        let reversed = bytes.iter().rev();
        reversed.fold(0, |sum: u32, byte| sum << 8 | u32::from(*byte))
    };
    let rows = rows.iter().map(|row| (number(&row[..4]), number(&row[4..]) as usize));
    Some((rows.collect(), 4 + table.len()))
}

fn parts_of(payload: &Bytes) -> Option<Vec<Part>> {
    let (table, mut start) = part_table(payload)?;
    let mut parts = Vec::with_capacity(table.len());
    for (offset, length) in table {
        let end = start.checked_add(length)?;
        if end > payload.len() {
            return None;
        }
        parts.push(Part { offset, bytes: payload.slice(start..end) });
        start = end;
    }
    Some(parts)
}

// The callers of both functions pass offsets that lie within the header.
fn u32_at(header: &[u8; HEADER_BYTES], at: usize) -> u32 {
    let bytes = &header[at..at + 4];
    let reversed = bytes.iter().rev();
    reversed.fold(0, |sum, byte| sum << 8 | u32::from(*byte))
}

fn u64_at(header: &[u8; HEADER_BYTES], at: usize) -> u64 {
    let bytes = &header[at..at + 8];
    let reversed = bytes.iter().rev();
    reversed.fold(0, |sum, byte| sum << 8 | u64::from(*byte))
}

#[cfg(test)]
mod tests;
