//! The end mark: a position up to which the log is durable, and the state of each group at that position.
//!
//! If a disk loses the last writes of a log, the log looks as if they had never happened, and the node would forget
//! votes and entries that it has acknowledged. The mark is kept outside of the segments, so that the proof of a write
//! does not vanish with that write. Recovery treats anything unreadable before the mark as damage, and not as a torn
//! write. A mark must therefore never name a write that is not durable.
//!
//! ```text
//! magic | version | bytes of the content | CRC32C of the content | content
//! content: sequence number | segment: id, salt, length | end | checksum of the last write | all segments
//!        | groups, each: id, vote, note, purge, terms of its entries | unknown losses | known damage
//! ```
//!
//! A [copy](copy) of the next write can follow the content.
//!
//! A mark says nothing about later writes. So an old mark stays true, whatever has been appended or truncated since.
//!
//! The [glossary](crate#glossary) explains *end mark*, *note*, *purge*, *seed* and *unknown loss*.

pub(crate) mod copy;
pub(crate) mod files;
pub(crate) mod marker;

use std::collections::BTreeMap;

use bytes::Bytes;

use crate::entry_ids::{EntryId, EntryIds, TermRun};
use crate::fields::{put_count, put_list, put_u32, put_u64, take_list, take_u32, take_u64};
use crate::record::{GroupId, Record, Stored};
use crate::segment::{SegmentHeader, SegmentId};
use crate::write_batch::checksum_at;

const MAGIC: &[u8; 8] = b"ZONEMQEM";
const VERSION: u32 = 1;

/// The content of an end mark: where the log ended at some moment, and what it contained then.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct EndMark {
    pub(crate) segment: MarkedSegment,
    /// The end of the last durable write in that segment.
    pub(crate) end: u64,
    /// The checksum at the start of the last durable write. After damage, a release without marks may have put another
    /// write at the same position, and the checksum shows that.
    pub(crate) last_write: u32,
    /// All segments that must exist, in order.
    pub(crate) segments: Vec<SegmentId>,
    pub(crate) groups: BTreeMap<GroupId, MarkedGroup>,
    /// Segments that have lost writes which no mark covered, until [`crate::Wal::clear_unknown_loss`] is called or the
    /// intact file is put back.
    pub(crate) unknown_losses: Vec<MarkedSegment>,
    /// The segment and offset of up to 256 damaged places that were reported when the log was opened.
    pub(crate) known_damage: Vec<(SegmentId, u64)>,
}

/// The header and length that a segment must have.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct MarkedSegment {
    pub(crate) header: SegmentHeader,
    /// The length of its file in bytes.
    pub(crate) length: u64,
}

/// The latest vote, note and purge of a group, and the ids of its entries.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct MarkedGroup {
    pub(crate) vote: Option<Bytes>,
    pub(crate) note: Option<Bytes>,
    /// The index of the last purged entry, and the payload of the purge record.
    pub(crate) purged: Option<(u64, Bytes)>,
    pub(crate) ids: EntryIds,
}

impl MarkedGroup {
    fn apply(&mut self, record: &Record) {
        match record {
            &Record::Entry { term, index, .. } => self.ids.push(EntryId { term, index }),
            Record::Vote { payload, .. } => self.vote = Some(payload.clone()),
            Record::Note { payload, .. } => self.note = Some(payload.clone()),
            Record::TruncateAfter { index, .. } => {
                self.ids.truncate_from(index.map_or(0, |index| index + 1));
            }
            Record::PurgeThrough { index, payload, .. } => {
                self.ids.purge_through(*index);
                self.purged = Some((*index, payload.clone()));
            }
            Record::Retained { .. } => {}
        }
    }

    /// The vote, the note and the purge as records.
    pub(crate) fn records(&self, group: GroupId) -> impl Iterator<Item = Record> {
        let vote = self.vote.clone();
        let note = self.note.clone();
        let purged = self.purged.clone();
        let records = [
            vote.map(|payload| Record::Vote { group, payload }),
            note.map(|payload| Record::Note { group, payload }),
            purged.map(|(index, payload)| Record::PurgeThrough { group, index, payload }),
        ];
        records.into_iter().flatten()
    }
}

impl EndMark {
    /// Adds the effect of a durable record.
    fn apply(&mut self, stored: &Stored) {
        match stored {
            Stored::Opening { segments, .. } => self.segments.clone_from(segments),
            Stored::Retired { segments } => self.segments.retain(|id| !segments.contains(id)),
            Stored::Record(record) => self.groups.entry(record.group()).or_default().apply(record),
        }
    }

    /// Moves the mark past the encoded batch at its end, which has these records.
    pub(crate) fn advance<'s>(&mut self, batch: &[u8], records: impl Iterator<Item = &'s Stored>) {
        self.end += batch.len() as u64;
        self.last_write = checksum_at(batch, 0);
        records.for_each(|record| self.apply(record));
    }

    /// Encodes the mark. Of two marks, the one with the higher sequence number counts.
    fn encode(&self, sequence: u64) -> Vec<u8> {
        let content = &mut Vec::new();
        put_u64(content, sequence);
        put_segment(content, &self.segment);
        put_u64(content, self.end);
        put_u32(content, self.last_write);
        put_segments(content, &self.segments);
        put_list(content, self.groups.iter(), put_group);
        put_list(content, self.unknown_losses.iter(), put_segment);
        put_list(content, self.known_damage.iter(), |into, (id, offset)| {
            put_u64(into, id.0);
            put_u64(into, *offset);
        });
        let mut bytes = MAGIC.to_vec();
        put_u32(&mut bytes, VERSION);
        put_count(&mut bytes, content.len());
        put_u32(&mut bytes, crc32c::crc32c(content));
        bytes.append(content);
        bytes
    }

    /// Decodes the mark at the start of a file: its sequence number, the mark, and the bytes after it. Returns `None` if the
    /// bytes are invalid.
    fn decode(bytes: &[u8]) -> Option<(u64, EndMark, &[u8])> {
        let rest = &mut bytes.strip_prefix(MAGIC)?;
        let version = take_u32(rest)?;
        let length = take_u32(rest)?;
        let checksum = take_u32(rest)?;
        let content = &mut rest.split_off(..length as usize)?;
        if version != VERSION || checksum != crc32c::crc32c(content) {
            return None;
        }
        let sequence = take_u64(content)?;
        let mark = EndMark {
            segment: take_segment(content)?,
            end: take_u64(content)?,
            last_write: take_u32(content)?,
            segments: take_segments(content)?,
            groups: take_list(content, take_group)?.into_iter().collect(),
            unknown_losses: take_list(content, take_segment)?,
            known_damage: take_list(content, |from| Some((SegmentId(take_u64(from)?), take_u64(from)?)))?,
        };
        Some((sequence, mark, rest))
    }
}

fn put_segment(into: &mut Vec<u8>, segment: &MarkedSegment) {
    put_u64(into, segment.header.id.0);
    put_u64(into, segment.header.salt());
    put_u64(into, segment.length);
}

fn take_segment(from: &mut &[u8]) -> Option<MarkedSegment> {
    Some(MarkedSegment {
        header: SegmentHeader::with_salt(SegmentId(take_u64(from)?), take_u64(from)?),
        length: take_u64(from)?,
    })
}

/// Encodes segment ids with run-length encoding: the first id and the length of each run of consecutive ids. A backlog
/// has thousands of segments, but few runs.
fn put_segments(into: &mut Vec<u8>, segments: &[SegmentId]) {
    let runs: Vec<_> = segments.chunk_by(|one, next| one.next() == *next).collect();
    put_list(into, runs.into_iter(), |into, run| {
        put_u64(into, run[0].0);
        put_count(into, run.len());
    });
}

fn take_segments(from: &mut &[u8]) -> Option<Vec<SegmentId>> {
    let runs = take_list(from, |from| {
        let first = take_u64(from)?;
        Some(first..first.checked_add(take_u32(from)?.into())?)
    })?;
    Some(runs.into_iter().flatten().map(SegmentId).collect())
}

/// Encodes the state of a group. An optional field is encoded as a list of at most one item.
fn put_group(into: &mut Vec<u8>, (id, group): (&GroupId, &MarkedGroup)) {
    put_u32(into, id.0);
    put_list(into, group.vote.iter(), put_payload);
    put_list(into, group.note.iter(), put_payload);
    put_list(into, group.purged.iter(), |into, (index, payload)| {
        put_u64(into, *index);
        put_payload(into, payload);
    });
    put_list(into, group.ids.0.iter(), |into, run| {
        for number in [run.term, run.first, run.last] {
            put_u64(into, number);
        }
    });
}

fn take_group(from: &mut &[u8]) -> Option<(GroupId, MarkedGroup)> {
    let id = GroupId(take_u32(from)?);
    let group = MarkedGroup {
        vote: take_list(from, take_payload)?.pop(),
        note: take_list(from, take_payload)?.pop(),
        purged: take_list(from, |from| Some((take_u64(from)?, take_payload(from)?)))?.pop(),
        ids: EntryIds(take_list(from, |from| {
            let term = take_u64(from)?;
            let first = take_u64(from)?;
            let last = take_u64(from)?;
            Some(TermRun { term, first, last })
        })?),
    };
    Some((id, group))
}

fn put_payload(into: &mut Vec<u8>, payload: &Bytes) {
    put_count(into, payload.len());
    into.extend_from_slice(payload);
}

fn take_payload(from: &mut &[u8]) -> Option<Bytes> {
    let length = take_u32(from)? as usize;
    from.split_off(..length).map(Bytes::copy_from_slice)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn end_mark_encoding_is_stable() {
        let segment = |id| MarkedSegment { header: SegmentHeader::with_salt(SegmentId(id), 7), length: 0x4000 };
        let term = 2;
        let first = 4;
        let last = 9;
        let group = MarkedGroup {
            vote: Some("v".into()),
            note: None,
            purged: Some((3, "p".into())),
            ids: EntryIds(vec![TermRun { term, first, last }]),
        };
        let mark = EndMark {
            segment: segment(3),
            end: 0x3000,
            last_write: 0xab,
            segments: [1, 2, 3].map(SegmentId).into(),
            groups: BTreeMap::from([(GroupId(5), group)]),
            unknown_losses: vec![segment(1)],
            known_damage: vec![(SegmentId(1), 0x1000)],
        };
        let content: [&[u8]; 10] = [
            b"\x06\0\0\0\0\0\0\0",
            b"\x03\0\0\0\0\0\0\0\x07\0\0\0\0\0\0\0\0\x40\0\0\0\0\0\0",
            b"\0\x30\0\0\0\0\0\0\xab\0\0\0",
            b"\x01\0\0\0\x01\0\0\0\0\0\0\0\x03\0\0\0",
            b"\x01\0\0\0\x05\0\0\0",
            b"\x01\0\0\0\x01\0\0\0v\0\0\0\0",
            b"\x01\0\0\0\x03\0\0\0\0\0\0\0\x01\0\0\0p",
            b"\x01\0\0\0\x02\0\0\0\0\0\0\0\x04\0\0\0\0\0\0\0\x09\0\0\0\0\0\0\0",
            b"\x01\0\0\0\x01\0\0\0\0\0\0\0\x07\0\0\0\0\0\0\0\0\x40\0\0\0\0\0\0",
            b"\x01\0\0\0\x01\0\0\0\0\0\0\0\0\x10\0\0\0\0\0\0",
        ];
        let content = content.concat();
        let checksum = crc32c::crc32c(&content).to_le_bytes();
        let golden = [&b"ZONEMQEM\x01\0\0\0\xae\0\0\0"[..], &checksum, &content].concat();
        assert_eq!(mark.encode(6), golden);
        let file = [&golden[..], b"the rest of a longer mark"].concat();
        assert_eq!(EndMark::decode(&file), Some((6, mark, &b"the rest of a longer mark"[..])));
    }
}
