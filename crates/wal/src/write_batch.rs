//! A batch: records that are written together and become durable together.
//!
//! ```text
//! | head: bytes of the write; last entry of each group; checksum of each sector | records | trailer |
//! ```
//!
//! At the end of the log, recovery must distinguish a *torn write*, which was never acknowledged and is dropped as a
//! whole, from *damage* to a batch that was durable, which is reported, and whose readable records still count.
//!
//! The file was full of zeros before the write. So if a crash has kept a sector from the disk, that sector is still
//! zero, although the head has the checksum of other data for it. If the write ended early, the trailer is missing.
//! Other wrong data, such as a flipped bit, is damage. A batch is written only when the previous one is durable, so a
//! batch that has a successor, or that the end mark covers, is never torn. In any other batch, a sector that damage has
//! turned into zeros looks like a torn write.
//!
//! The [glossary](crate#glossary) explains *batch*, *end mark* and *seed*.

use std::iter::successors;
use std::ops::Range;

use bytes::Bytes;
use zonemq_bug_injection::{Bug, is_injected};

use crate::record::{self, ALIGNMENT, Fields, GroupId, HEADER_BYTES, Header, Kind, Record, Seed, Stored};

/// The size of a disk sector. After a crash, a sector is assumed to be written completely, not at all, or only in its
/// first bytes.
pub(crate) const SECTOR_BYTES: usize = 512;
/// The trailer of a batch. None of its bytes is zero.
const TRAILER: [u8; 8] = *b"\xe7zq-end\xe7";
pub(crate) const TRAILER_BYTES: usize = TRAILER.len();
/// The encoded size of a [`LastEntry`]: group, term and index.
const LAST_ENTRY_BYTES: usize = 4 + 8 + 8;

/// The last entry of a group after a batch, which shows whether entries are missing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct LastEntry {
    pub(crate) group: GroupId,
    pub(crate) term: u64,
    pub(crate) index: u64,
}

/// Encodes a batch into `bytes`, which must be empty. Returns the offset of each record in the segment.
pub(crate) fn encode(
    stored: &[Stored],
    last_entries: &[LastEntry],
    seed: Seed,
    start: usize,
    bytes: &mut Vec<u8>,
) -> Vec<usize> {
    assert!(bytes.is_empty(), "a batch starts with its head");
    let (head_bytes, sectors_count) = head_size(stored, last_entries.len(), start);
    bytes.reserve(head_bytes + body_bytes(stored));
    // The head has checksums of what follows, so it is encoded last.
    bytes.resize(head_bytes, 0);
    let mut offsets = Vec::with_capacity(stored.len());
    for stored in stored {
        offsets.push(start + bytes.len());
        for _ in 0..stored.copies() {
            record::encode(stored, seed, start as u64, bytes);
        }
    }
    bytes.extend(TRAILER);
    debug_assert_eq!(bytes.len(), head_bytes + body_bytes(stored), "the size of the batch was predicted");

    let checksums = sectors(start + head_bytes..start + bytes.len())
        .map(|sector| crc32c::crc32c(&bytes[sector.start - start..sector.end - start]));
    let mut checksums: Vec<u32> = checksums.collect();
    debug_assert!(checksums.len() <= sectors_count, "the head has a checksum for each sector");
    // Spare checksums are not zero, so that a written sector of the head never looks like an unwritten one.
    checksums.resize(sectors_count, u32::MAX);
    // The head reuses two fields of a record header: `term` is the length of the batch, and `index` the number of last
    // entries.
    let fields =
        Fields { kind: Kind::Write, group: GroupId(0), term: bytes.len() as u64, index: last_entries.len() as u64 };
    let mut head = Vec::with_capacity(head_bytes);
    let put = |into: &mut Vec<u8>| {
        for last_entry in last_entries {
            into.extend(last_entry.group.0.to_le_bytes());
            into.extend(last_entry.term.to_le_bytes());
            into.extend(last_entry.index.to_le_bytes());
        }
        for checksum in &checksums {
            into.extend(checksum.to_le_bytes());
        }
    };
    record::encode_as(fields, seed, start as u64, &put, &mut head);
    // This panics if the head does not have the expected length.
    bytes[..head_bytes].copy_from_slice(&head);
    offsets
}

/// The size of a batch in a segment.
pub(crate) fn encoded_bytes(stored: &[Stored], last_entries: usize, start: usize) -> usize {
    head_size(stored, last_entries, start).0 + body_bytes(stored)
}

fn body_bytes(stored: &[Stored]) -> usize {
    let records: u64 = stored.iter().map(Stored::bytes).sum();
    // The records are in memory, so their size fits into a `usize`.
    usize::try_from(records).unwrap_or(usize::MAX) + TRAILER.len()
}

/// The size of the head in bytes, and the number of sector checksums in it. More checksums make the head longer, which
/// moves the records, which may then touch another sector. So this repeats until the number is sufficient.
fn head_size(stored: &[Stored], last_entries: usize, start: usize) -> (usize, usize) {
    let body = body_bytes(stored);
    let mut count = 0;
    loop {
        let head = record::padded(LAST_ENTRY_BYTES * last_entries + 4 * count);
        let from = start + head;
        let needed = sectors(from..from + body).count();
        if needed <= count {
            return (head, count);
        }
        count = needed;
    }
}

/// Splits a range of a segment at the boundaries of its sectors.
fn sectors(region: Range<usize>) -> impl Iterator<Item = Range<usize>> {
    let end = region.end;
    let mut next = region.start;
    std::iter::from_fn(move || {
        let start = next;
        next = end.min((start / SECTOR_BYTES + 1) * SECTOR_BYTES);
        (start < end).then_some(start..next)
    })
}

/// What the reader knows about the end of a segment, which decides whether an unreadable batch can be a torn write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Tail {
    /// This is the last segment, so its last batch may be torn by a crash. Batches that begin before `marked`, the
    /// position of the end mark, were durable.
    MayBeTorn { marked: usize },
    /// A later segment exists, so all batches were durable. `end` is where they end, if that was recorded.
    Durable { end: Option<usize> },
}

impl Tail {
    /// The last segment, without an end mark in it.
    pub(crate) const UNMARKED: Tail = Tail::MayBeTorn { marked: 0 };
}

/// How much of a durable batch can be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Condition {
    Intact,
    /// Exactly one record is unreadable, and the rest of the batch shows what is missing: small records have a second
    /// copy, and the head names the last entries.
    OneRecordLost,
    /// Anything may be missing, including further batches.
    RecordsLost,
}

/// A batch that was read.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct WriteBatch {
    /// The position of the next batch.
    pub(crate) end: usize,
    pub(crate) condition: Condition,
    /// The checksum that identifies the batch. See [`checksum_at`].
    pub(crate) checksum: u32,
    last_entries: Vec<LastEntry>,
    /// The records with the offsets of their headers, including both copies of records that are written twice.
    pub(crate) records: Vec<(usize, Stored)>,
}

impl WriteBatch {
    /// The entries that the head names, and that are not among the records.
    pub(crate) fn unreadable_last_entries(&self) -> impl Iterator<Item = &LastEntry> {
        let is_readable = |last: &LastEntry| {
            self.records.iter().any(|(_, stored)| {
                matches!(*stored, Stored::Record(Record::Entry { group, term, index, .. })
                    if LastEntry { group, term, index } == *last)
            })
        };
        let last_entries = self.last_entries.iter();
        last_entries.filter(move |last| self.condition != Condition::Intact && !is_readable(last))
    }
}

/// The checksum of the head of the batch at `start`. The head has the checksums of all sectors, so this identifies the
/// whole batch.
pub(crate) fn checksum_at(bytes: &[u8], start: usize) -> u32 {
    let checksum = bytes.get(start..).and_then(<[u8]>::first_chunk);
    checksum.map_or(0, |checksum| u32::from_le_bytes(*checksum))
}

/// The decoded head of a batch.
struct Head {
    /// The size of the head itself.
    bytes: usize,
    /// The offset in the segment at which the batch ends.
    end: usize,
    /// The last entry of each group, and the checksum of each sector. `None` if the payload of the head is damaged.
    table: Option<(Vec<LastEntry>, Vec<u32>)>,
}

impl Head {
    fn at(bytes: &Bytes, start: usize, seed: Seed) -> Option<Head> {
        let header = Header::at(bytes, start, seed)?;
        if header.fields.kind != Kind::Write || header.write_start != start as u64 {
            return None;
        }
        let length = usize::try_from(header.fields.term).ok()?;
        let end = start.checked_add(length)?;
        if end > bytes.len() || length < header.stored_bytes() + TRAILER_BYTES {
            return None;
        }
        let payload = header.payload(bytes, start, seed);
        let table = payload.and_then(|payload| {
            let last_entries = usize::try_from(header.fields.index).ok()?;
            let (last_entries, checksums) = payload.split_at_checked(last_entries.checked_mul(LAST_ENTRY_BYTES)?)?;
            let last_entries = last_entries.as_chunks::<LAST_ENTRY_BYTES>().0.iter().map(last_entry_at);
            let checksums = checksums.as_chunks::<4>().0.iter();
            Some((last_entries.collect(), checksums.map(|bytes| u32::from_le_bytes(*bytes)).collect()))
        });
        Some(Head { bytes: header.stored_bytes(), end, table })
    }
}

fn last_entry_at(bytes: &[u8; LAST_ENTRY_BYTES]) -> LastEntry {
    let number = |range: Range<usize>| {
        let reversed = bytes[range].iter().rev();
        reversed.fold(0, |sum: u64, byte| sum << 8 | u64::from(*byte))
    };
    LastEntry {
        // Four bytes were read, so it fits.
        group: GroupId(u32::try_from(number(0..4)).unwrap_or(u32::MAX)),
        term: number(4..12),
        index: number(12..20),
    }
}

/// Reads the batch at `start`, given the whole segment. Returns `None` if there is none, or only a torn write that was
/// never acknowledged. In a truncated file, a damaged batch can end after `bytes`.
pub(crate) fn read(bytes: &Bytes, start: usize, seed: Seed, tail: Tail) -> Option<WriteBatch> {
    if let Tail::Durable { end: Some(end) } = tail
        && start >= end
    {
        return None;
    }
    let checksum = checksum_at(bytes, start);
    let head = Head::at(bytes, start, seed);
    if let Some(Head { bytes: head_bytes, end, table: Some((last_entries, _)) }) = &head
        && let Some(records) = all_records(bytes, start, start + head_bytes..*end, seed)
    {
        return Some(WriteBatch {
            end: *end,
            condition: Condition::Intact,
            checksum,
            last_entries: last_entries.clone(),
            records,
        });
    }
    let next_batch = next_batch_start(bytes, start, seed);
    let was_durable = match tail {
        Tail::Durable { end: Some(_) } => true,
        Tail::MayBeTorn { marked } if start < marked => true,
        _ if start >= bytes.len() => false,
        Tail::Durable { end: None } => next_batch.is_some() || !is_zero(bytes, start..bytes.len()),
        Tail::MayBeTorn { .. } => next_batch.is_some() || !is_torn(bytes, start, head.as_ref()),
    };
    if !was_durable || is_injected(Bug::DamageCutOff) {
        return None;
    }
    let end = next_batch.or(head.as_ref().map(|head| head.end));
    let end = end.unwrap_or_else(|| match tail {
        Tail::Durable { end } => end.unwrap_or_else(|| end_of_written_data(bytes, start)),
        Tail::MayBeTorn { marked } => marked.max(end_of_written_data(bytes, start)),
    });
    Some(WriteBatch {
        end,
        condition: condition_of(bytes, start..end, seed),
        checksum,
        last_entries: head.and_then(|head| head.table).unwrap_or_default().0,
        records: readable_records(bytes, start, end.min(bytes.len()), seed),
    })
}

/// Finds out whether the unreadable part of a damaged batch is a single record, as after a flipped bit.
fn condition_of(bytes: &Bytes, batch: Range<usize>, seed: Seed) -> Condition {
    let after_record = |offset| {
        let header = Header::at(bytes, offset, seed)?;
        header.payload(bytes, offset, seed)?;
        (header.write_start == batch.start as u64).then_some(offset + header.stored_bytes())
    };
    let after_records = |offset| successors(Some(offset), |at| after_record(*at)).last().unwrap_or(offset);
    let trailer = batch.end.saturating_sub(TRAILER_BYTES);
    // The unreadable part lies between the records that can be read from the start and the next readable record.
    let from = after_records(batch.start);
    let mut offsets = (from..trailer.min(bytes.len())).step_by(ALIGNMENT);
    let until = offsets.find(|at| after_record(*at).is_some()).unwrap_or(trailer);
    let is_single_record = bytes.get(from..until).is_some_and(|it| record::is_one_record(it, seed));
    if is_single_record && after_records(until) == trailer { Condition::OneRecordLost } else { Condition::RecordsLost }
}

/// Returns the records in a range that consists of records of this batch and its trailer. `None` if there is anything
/// else.
fn all_records(bytes: &Bytes, write_start: usize, region: Range<usize>, seed: Seed) -> Option<Vec<(usize, Stored)>> {
    let mut records = Vec::new();
    let mut offset = region.start;
    let end = region.end.checked_sub(TRAILER.len())?;
    while offset < end {
        let (record, next) = record_at(bytes, write_start, offset, seed)?;
        records.push((offset, record));
        offset = next;
    }
    (offset == end).then_some(records)
}

fn record_at(bytes: &Bytes, write_start: usize, offset: usize, seed: Seed) -> Option<(Stored, usize)> {
    let header = Header::at(bytes, offset, seed)?;
    if header.write_start != write_start as u64 {
        return None;
    }
    let record = header.record(header.payload(bytes, offset, seed)?)?;
    Some((record, offset + header.stored_bytes()))
}

/// Returns all records with valid checksums, and skips everything else. A message cannot contain a fake record, because
/// the seed of the checksums is random and never leaves the node.
fn readable_records(bytes: &Bytes, start: usize, end: usize, seed: Seed) -> Vec<(usize, Stored)> {
    let mut records = Vec::new();
    let mut offset = start;
    while offset < end {
        match record_at(bytes, start, offset, seed) {
            Some((record, next)) => {
                records.push((offset, record));
                offset = next;
            }
            None => offset += ALIGNMENT,
        }
    }
    records
}

/// Returns the start of the next readable head after `start`. A later batch exists only if the one at `start` was
/// durable.
fn next_batch_start(bytes: &Bytes, start: usize, seed: Seed) -> Option<usize> {
    (start + ALIGNMENT..bytes.len()).step_by(ALIGNMENT).find(|offset| {
        Header::at(bytes, *offset, seed)
            .is_some_and(|header| header.fields.kind == Kind::Write && header.write_start == *offset as u64)
    })
}

fn is_zero(bytes: &[u8], region: Range<usize>) -> bool {
    bytes[region].iter().all(|byte| *byte == 0)
}

/// Whether parts of the last batch were never written, so that it was never acknowledged. A flipped bit does not turn a
/// sector into zeros, nor remove the trailer.
fn is_torn(bytes: &Bytes, start: usize, head: Option<&Head>) -> bool {
    let limit = bytes.len();
    let Some(head) = head else {
        let header_end = (start + HEADER_BYTES).next_multiple_of(SECTOR_BYTES);
        let header = start..limit.min(header_end);
        let is_unwritten = |sector: Range<usize>| is_zero(bytes, sector);
        if sectors(header).any(is_unwritten) {
            return true;
        }
        // No sector of the header is missing. The write was torn within the header, unless the written bytes end with a
        // trailer.
        let written = bytes[start..].iter().rposition(|byte| *byte != 0);
        let end = start + written.map_or(0, |last| last + 1);
        return end < start + TRAILER.len() || bytes[end - TRAILER.len()..end] != TRAILER;
    };
    if is_zero(bytes, head.end - TRAILER.len()..head.end) {
        return true;
    }
    let body = start + head.bytes;
    if sectors(start..body).any(|sector| is_zero(bytes, sector)) {
        return true;
    }
    let Some((_, checksums)) = &head.table else {
        return false;
    };
    sectors(body..head.end)
        .zip(checksums)
        .any(|(sector, checksum)| is_zero(bytes, sector.clone()) && crc32c::crc32c(&bytes[sector]) != *checksum)
}

/// The aligned offset after the last byte that is not zero, from `start` on.
fn end_of_written_data(bytes: &[u8], start: usize) -> usize {
    let rest = bytes.get(start..).unwrap_or_default();
    let last = rest.iter().rposition(|byte| *byte != 0);
    let end = start + last.map_or(0, |last| last + 1);
    end.next_multiple_of(ALIGNMENT).min(bytes.len())
}

/// Returns the last entry of each group that has entries in a batch.
pub(crate) fn last_entries_of<'r>(records: impl Iterator<Item = &'r Record>) -> Vec<LastEntry> {
    let mut last_entries: Vec<LastEntry> = Vec::new();
    for record in records {
        let Record::Entry { group, term, index, .. } = *record else {
            continue;
        };
        let last_entry = LastEntry { group, term, index };
        match last_entries.iter_mut().find(|existing| existing.group == group) {
            Some(existing) => *existing = last_entry,
            None => last_entries.push(last_entry),
        }
    }
    last_entries
}
