//! Lists the byte ranges of a segment with their meaning, for tests that damage a segment and must know what they hit.
//!
//! The [glossary](crate#glossary) explains *batch* and *retire*.

use std::ops::Range;

use bytes::Bytes;

use crate::record::{HEADER_BYTES, Header, Record, Stored};
use crate::segment::{self, SegmentHeader, SegmentId};
use crate::write_batch::{TRAILER_BYTES, Tail};

/// A part of a segment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Region {
    /// The range in the file.
    pub bytes: Range<usize>,
    /// The kind of data.
    pub what: RegionKind,
}

/// The kind of data in a region. If something is written twice, each copy is a region.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RegionKind {
    /// The header of the segment.
    Header,
    /// The head of a batch.
    Head,
    /// The trailer of a batch, which is read only if the batch is damaged.
    End,
    /// A list of existing or retired segments, which the log writes itself.
    Segments,
    /// An appended record.
    Record(Record),
}

/// Returns the regions of an intact segment. Everything else is zeros, which pad records to a multiple of 8 bytes.
/// Returns `None` if the file is not a segment.
pub fn regions(name: &str, bytes: &Bytes) -> Option<Vec<Region>> {
    let id = SegmentId::of_file_name(name)?;
    let (header, _) = SegmentHeader::decode(id, bytes).ok()?;
    let mut regions: Vec<Region> =
        segment::header_copies().map(|bytes| Region { bytes, what: RegionKind::Header }).collect();
    let contents = segment::read(&header, bytes, Tail::UNMARKED);
    let mut start = segment::records_start();
    for write in contents.writes {
        let mut put = |start: usize, bytes: usize, what| {
            let bytes = start..start + bytes;
            regions.push(Region { bytes, what });
        };
        let unpadded = |start| {
            let header = Header::at(bytes, start, header.seed());
            header.map_or(0, |header| HEADER_BYTES + header.payload_bytes)
        };
        put(start, unpadded(start), RegionKind::Head);
        for (start, stored) in write.records {
            let what = match stored {
                Stored::Opening { .. } | Stored::Retired { .. } => RegionKind::Segments,
                Stored::Record(record) => RegionKind::Record(record),
            };
            put(start, unpadded(start), what);
        }
        put(write.end - TRAILER_BYTES, TRAILER_BYTES, RegionKind::End);
        start = write.end;
    }
    Some(regions)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::record::{ALIGNMENT, GroupId, Seed};
    use crate::write_batch;

    fn vote() -> Record {
        Record::Vote { group: GroupId(1), payload: Bytes::from_static(b"for n2") }
    }

    #[test]
    fn segment_layout_covers_every_byte_and_both_copies_of_a_vote() {
        let header = SegmentHeader::with_salt(SegmentId(3), 7);
        let entry = Record::Entry { group: GroupId(1), term: 1, index: 1, payload: Bytes::from_static(b"a message") };
        let stored = [entry.clone(), vote()].map(Stored::Record);
        let mut bytes = header.encode();
        let start = segment::records_start();
        bytes.resize(start, 0);
        let last_entries = write_batch::last_entries_of([&entry].into_iter());
        let seed: Seed = header.seed();
        let mut written = Vec::new();
        write_batch::encode(&stored, &last_entries, seed, start, &mut written);
        bytes.extend(written);
        let end = bytes.len();
        bytes.resize(end + 512, 0);
        let bytes = Bytes::from(bytes);
        let name = SegmentId(3).file_name();
        let found = regions(&name, &bytes).unwrap();
        let what: Vec<RegionKind> = found.iter().map(|region| region.what.clone()).collect();
        let vote = RegionKind::Record(vote());
        let header = RegionKind::Header;
        assert_eq!(
            what,
            [header.clone(), header, RegionKind::Head, RegionKind::Record(entry), vote.clone(), vote, RegionKind::End]
        );
        let from_records = &found[2..];
        assert_eq!(from_records[0].bytes.start, start);
        assert_eq!(from_records[4].bytes.end, end);
        let is_padded = |pair: &[Region]| {
            let padding = pair[0].bytes.end..pair[1].bytes.start;
            padding.len() < ALIGNMENT && bytes[padding].iter().all(|byte| *byte == 0)
        };
        assert!(from_records.windows(2).all(is_padded), "{found:?}");
        assert_eq!(from_records[1].bytes.len(), HEADER_BYTES + b"a message".len());
        assert_eq!(regions("0000000000000003.summary", &bytes), None);
    }
}
