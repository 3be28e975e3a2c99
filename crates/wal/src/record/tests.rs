//! Golden bytes of records.

use super::*;

const SEED: Seed = Seed(0xdead_beef);

fn all_kinds() -> Vec<Stored> {
    let group = GroupId(7);
    let parts = vec![
        Part { offset: 3, bytes: Bytes::from_static(b"one") },
        Part { offset: 90, bytes: Bytes::from_static(b"other") },
    ];
    let records = [
        Record::Entry { group, term: 2, index: 3, payload: Bytes::from_static(b"entry") },
        Record::Vote { group, payload: Bytes::from_static(b"vote") },
        Record::TruncateAfter { group, index: Some(9) },
        Record::TruncateAfter { group, index: None },
        Record::PurgeThrough { group, index: 5, payload: Bytes::from_static(b"purged!!") },
        Record::Note { group, payload: Bytes::from_static(b"note") },
        Record::Retained { group, index: 4, parts },
    ];
    let segments = vec![SegmentId(2), SegmentId(5)];
    let mut all =
        vec![Stored::Opening { previous_end: 4096, segments: segments.clone() }, Stored::Retired { segments }];
    all.extend(records.map(Stored::Record));
    all
}

fn encoded(stored: &Stored) -> Bytes {
    let mut bytes = Vec::new();
    encode(stored, SEED, 4096, &mut bytes);
    bytes.into()
}

fn decoded(bytes: &Bytes, seed: Seed) -> Option<Stored> {
    let header = Header::at(bytes, 0, seed)?;
    header.record(header.payload(bytes, 0, seed)?)
}

#[test]
fn records_round_trip() {
    for stored in all_kinds() {
        let bytes = encoded(&stored);
        assert_eq!(decoded(&bytes, SEED), Some(stored.clone()));
        assert_eq!((bytes.len() * stored.copies()) as u64, stored.bytes());
    }
}

#[test]
fn record_encoding_is_stable() {
    let golden: [&[u8]; 3] = [
        // Checksums, length, kind, group.
        b"\x5f\x26\x82\x98\xb0\x42\xfb\x71\x05\x00\x00\x00\x01\x00\x00\x00\x07\x00\x00\x00\x00\x00\x00\x00",
        // Start of the batch, term, index.
        b"\x00\x10\x00\x00\x00\x00\x00\x00\x02\x00\x00\x00\x00\x00\x00\x00\x03\x00\x00\x00\x00\x00\x00\x00",
        b"\x65\x6e\x74\x72\x79\x00\x00\x00",
    ];
    assert_eq!(encoded(&all_kinds()[2]), golden.concat());
    let payloads = all_kinds();
    let payloads = payloads.iter().map(|stored| encoded(stored).slice(HEADER_BYTES..));
    let golden: [&[u8]; 9] = [
        b"\0\x10\0\0\0\0\0\0\x02\0\0\0\0\0\0\0\x05\0\0\0\0\0\0\0",
        b"\x02\0\0\0\0\0\0\0\x05\0\0\0\0\0\0\0",
        b"entry\0\0\0",
        b"vote\0\0\0\0",
        b"",
        b"",
        b"purged!!",
        b"note\0\0\0\0",
        b"\x02\0\0\0\x03\0\0\0\x03\0\0\0\x5a\0\0\0\x05\0\0\0oneother\0\0\0\0",
    ];
    for (payload, golden) in payloads.zip(golden) {
        assert_eq!(payload, golden);
    }
}

#[test]
fn damaged_records_are_rejected() {
    for stored in all_kinds() {
        let bytes = encoded(&stored);
        for bit in 0..bytes.len() * 8 {
            let mut flipped = bytes.to_vec();
            flipped[bit / 8] ^= 1 << (bit % 8);
            let read = decoded(&flipped.into(), SEED);
            // The padding after a payload has no meaning, so it may be anything.
            assert!(read.is_none() || read.as_ref() == Some(&stored));
        }
    }
}

#[test]
fn record_left_from_an_earlier_use_of_a_segment_file_is_rejected() {
    let bytes = encoded(&all_kinds()[2]);
    assert_eq!(decoded(&bytes, Seed(1)), None);
}
