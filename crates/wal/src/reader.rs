//! Reads entries and parts of entries from the segments, concurrently with the writer.
//!
//! The [glossary](crate#glossary) explains *retained*.

use std::sync::Arc;

use bytes::Bytes;
use tokio::sync::{mpsc, oneshot};
use zonemq_world::{Disk, DiskFile};

use crate::entry_index::{EntryIndex, EntryLocation, RecordLocation};
use crate::open_files::Readable;
use crate::record::{GroupId, HEADER_BYTES, Header, Kind, PART_BYTES, part_table};
use crate::replay::RecoveredEntry;
use crate::segment::SegmentId;
use crate::shared_index::SharedIndex;

/// Why data cannot be read.
#[derive(Clone, Debug, thiserror::Error)]
#[allow(missing_docs, reason = "plain data")]
pub enum ReadError {
    /// The data is damaged, or the disk reports an error.
    #[error("segment {:016x} cannot be read at byte {offset}: {reason}", segment.0)]
    Damaged { segment: SegmentId, offset: u64, reason: String },
    /// The log has no such entry.
    #[error("entry {0} is not in the log")]
    NotHere(u64),
    /// The log was closed.
    #[error("the log was closed")]
    Closed,
}

/// The location of a part of an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PartLocation {
    /// The index of the entry.
    pub index: u64,
    /// The offset in the entry's payload, in bytes.
    pub offset: u32,
    /// The length in bytes.
    pub length: u32,
}

/// A request to the readers.
pub(crate) enum ReadRequest {
    Entries {
        group: GroupId,
        from: u64,
        until: u64,
        limit_bytes: usize,
        reply: oneshot::Sender<Result<Vec<RecoveredEntry>, ReadError>>,
    },
    Parts {
        group: GroupId,
        locations: Vec<PartLocation>,
        reply: oneshot::Sender<Vec<Result<Bytes, ReadError>>>,
    },
}

/// Handles requests until no more can come.
pub(crate) async fn run<D: Disk>(shared: Arc<SharedIndex<D>>, mut requests: mpsc::Receiver<ReadRequest>) {
    while let Some(request) = requests.recv().await {
        // The receiver is gone if the caller has stopped waiting.
        match request {
            ReadRequest::Entries { group, from, until, limit_bytes, reply } => {
                let entries = read_entries(&shared, group, from, until, limit_bytes).await;
                let _ = reply.send(entries);
            }
            ReadRequest::Parts { group, locations, reply } => {
                let _ = reply.send(read_parts(&shared, group, &locations).await);
            }
        }
    }
}

/// Looks up the entry with index `entry` by calling `find`, and opens its segment.
async fn locate<D: Disk>(
    shared: &SharedIndex<D>,
    entry: u64,
    find: impl Fn(&EntryIndex) -> Option<EntryLocation>,
) -> Result<(EntryLocation, Arc<Readable<D::File>>), ReadError> {
    let not_here = || ReadError::NotHere(entry);
    let (entry_location, open) = {
        let index = shared.index();
        let entry_location = find(&index.entry_index).ok_or_else(not_here)?;
        (entry_location, index.files.get(entry_location.location().segment))
    };
    if let Some(segment) = open {
        return Ok((entry_location, segment));
    }
    let opened = shared.open(entry_location.location().segment).await;
    let segment = opened.ok_or_else(not_here)?;
    let segment = segment.map_err(|error| damaged(entry_location.location(), &error))?;
    Ok((entry_location, segment))
}

async fn locate_entry<D: Disk>(
    shared: &SharedIndex<D>,
    group: GroupId,
    index: u64,
) -> Result<(RecordLocation, Arc<Readable<D::File>>), ReadError> {
    let entry = |entry_index: &EntryIndex| entry_index.locate_entry(group, index).map(EntryLocation::Entry);
    let (entry_location, segment) = locate(shared, index, entry).await?;
    Ok((entry_location.location(), segment))
}

pub(crate) async fn read_entries<D: Disk>(
    shared: &SharedIndex<D>,
    group: GroupId,
    from: u64,
    until: u64,
    limit_bytes: usize,
) -> Result<Vec<RecoveredEntry>, ReadError> {
    let mut entries = Vec::new();
    let mut bytes = 0;
    for index in from..until {
        let (location, segment) = locate_entry(shared, group, index).await?;
        let (header, payload) = read_record(&segment, location).await?;
        let fields = header.fields;
        if fields.kind != Kind::Entry || fields.index != index || fields.group != group {
            return Err(damaged(location, "there is another record at this location"));
        }
        bytes += payload.len();
        if bytes > limit_bytes && !entries.is_empty() {
            break;
        }
        entries.push(RecoveredEntry { term: fields.term, index, payload });
    }
    Ok(entries)
}

fn damaged(location: RecordLocation, reason: &(impl ToString + ?Sized)) -> ReadError {
    ReadError::Damaged { segment: location.segment, offset: location.offset.into(), reason: reason.to_string() }
}

async fn read_header<F: DiskFile>(segment: &Readable<F>, location: RecordLocation) -> Result<Header, ReadError> {
    let bytes =
        segment.read_at(location.offset.into(), HEADER_BYTES).await.map_err(|error| damaged(location, &error))?;
    Header::at(&bytes, 0, segment.seed).ok_or_else(|| damaged(location, "the header is damaged"))
}

async fn read_record<F: DiskFile>(
    segment: &Readable<F>,
    location: RecordLocation,
) -> Result<(Header, Bytes), ReadError> {
    let header = read_header(segment, location).await?;
    let start = payload_start(location);
    let payload = segment.read_at(start, header.payload_bytes).await.map_err(|error| damaged(location, &error))?;
    if header.matches_checksum(&payload, segment.seed) {
        Ok((header, payload.into()))
    } else {
        Err(damaged(location, "the checksum does not match"))
    }
}

/// Reads parts of entries; the caller has to check their content. Adjacent parts, such as the messages of one entry,
/// are read at once.
pub(crate) async fn read_parts<D: Disk>(
    shared: &SharedIndex<D>,
    group: GroupId,
    wanted: &[PartLocation],
) -> Vec<Result<Bytes, ReadError>> {
    let mut parts = Vec::with_capacity(wanted.len());
    for wanted in wanted.chunk_by(|one, next| one.index == next.index) {
        let located = async {
            let index = wanted[0].index;
            let find_location = |entry_index: &EntryIndex| entry_index.locate(group, index);
            let (entry_location, segment) = locate(shared, index, find_location).await?;
            let found = find(&segment, entry_location, wanted).await?;
            Ok((entry_location, segment, found))
        };
        match located.await {
            Ok((entry_location, segment, found)) => {
                for adjacent in found.chunk_by(FoundPart::is_followed_by) {
                    // A part that was not retained may still be in the entry.
                    if let [FoundPart { part, start: None }] = adjacent
                        && let Ok((location, segment)) = locate_entry(shared, group, part.index).await
                    {
                        let found = FoundPart::in_entry(location, *part);
                        parts.extend(read_found(&segment, location, &[found]).await);
                    } else {
                        parts.extend(read_found(&segment, entry_location.location(), adjacent).await);
                    }
                }
            }
            Err(error) => parts.extend(wanted.iter().map(|_| Err(ReadError::clone(&error)))),
        }
    }
    debug_assert_eq!(parts.len(), wanted.len(), "each part has a result");
    parts
}

/// Reads a part of an entry if its segment is open and the data is in the page cache. Retained parts are not read.
pub(crate) fn read_cached<D: Disk>(shared: &SharedIndex<D>, group: GroupId, wanted: PartLocation) -> Option<Bytes> {
    let (location, segment) = {
        let index = shared.index();
        match index.entry_index.locate(group, wanted.index)? {
            EntryLocation::Entry(location) => (location, index.files.get(location.segment)?),
            // Retained parts are old, so they are rarely cached, and their table of parts would have to be read first.
            EntryLocation::Retained(_) => return None,
        }
    };
    let start = FoundPart::in_entry(location, wanted).start?;
    let read = segment.file.read_cached(start, wanted.length as usize);
    read.map(Bytes::from)
}

/// The position of a part in its segment.
#[derive(Clone, Copy)]
struct FoundPart {
    part: PartLocation,
    /// The offset in the segment. `None` if the record of retained parts does not have this part.
    start: Option<u64>,
}

impl FoundPart {
    fn in_entry(location: RecordLocation, part: PartLocation) -> FoundPart {
        let start = Some(payload_start(location) + u64::from(part.offset));
        FoundPart { part, start }
    }

    fn is_followed_by(&self, next: &FoundPart) -> bool {
        let end = self.start.map(|start| start + u64::from(self.part.length));
        end.is_some() && end == next.start
    }
}

/// Reads adjacent parts with one call. A part that does not exist in its record is passed alone, and gives an error.
async fn read_found<F: DiskFile>(
    segment: &Readable<F>,
    location: RecordLocation,
    found: &[FoundPart],
) -> Vec<Result<Bytes, ReadError>> {
    let read = async |found: &[FoundPart]| {
        let start = found[0].start;
        let start = start.ok_or(ReadError::NotHere(found[0].part.index))?;
        let lengths = found.iter().map(|found| found.part.length as usize);
        let read = segment.read_at(start, lengths.sum()).await;
        read.map(Bytes::from).map_err(|error| damaged(location, &error))
    };
    match read(found).await {
        Ok(mut bytes) => {
            let lengths = found.iter().map(|found| found.part.length as usize);
            lengths.map(|length| Ok(bytes.split_to(length))).collect()
        }
        Err(error) if found.len() == 1 => vec![Err(error)],
        // Perhaps only one of the parts is damaged, so each is read by itself.
        Err(_) => {
            let mut parts = Vec::with_capacity(found.len());
            for single in found.chunks(1) {
                parts.push(read(single).await);
            }
            parts
        }
    }
}

/// Finds the positions of parts of one entry.
async fn find<F: DiskFile>(
    segment: &Readable<F>,
    entry_location: EntryLocation,
    wanted: &[PartLocation],
) -> Result<Vec<FoundPart>, ReadError> {
    let wanted = wanted.iter().copied();
    match entry_location {
        EntryLocation::Entry(location) => Ok(wanted.map(|part| FoundPart::in_entry(location, part)).collect()),
        EntryLocation::Retained(location) => {
            let retained = read_retained_table(segment, location).await?;
            let found = wanted.map(|part| {
                let wanted = (part.offset, part.length as usize);
                let retained = retained.iter().find(|retained| (retained.offset, retained.length) == wanted);
                let start = retained.map(|retained| payload_start(location) + retained.start);
                FoundPart { part, start }
            });
            Ok(found.collect())
        }
    }
}

/// The position of a record's payload in its segment.
fn payload_start(location: RecordLocation) -> u64 {
    u64::from(location.offset) + HEADER_BYTES as u64
}

/// One of the parts in a record of retained parts.
struct RetainedPart {
    /// The offset of the part in the original entry.
    offset: u32,
    length: usize,
    /// The offset of the part in the payload of this record.
    start: u64,
}

/// Reads the table at the start of a record of retained parts: a 4-byte count, and a row for each part.
async fn read_retained_table<F: DiskFile>(
    segment: &Readable<F>,
    location: RecordLocation,
) -> Result<Vec<RetainedPart>, ReadError> {
    let header = read_header(segment, location).await?;
    let payload = payload_start(location);
    let read = |length: usize| async move {
        segment.read_at(payload, length.min(header.payload_bytes)).await.map_err(|error| damaged(location, &error))
    };
    let count = read(4).await?;
    let count = count.first_chunk().map_or(0, |count| u32::from_le_bytes(*count)) as usize;
    let table_bytes = count
        .checked_mul(PART_BYTES)
        .and_then(|bytes| bytes.checked_add(4))
        .filter(|bytes| *bytes <= header.payload_bytes)
        .ok_or_else(|| damaged(location, "the table of parts is damaged"))?;
    let (table, start) =
        part_table(&read(table_bytes).await?).ok_or_else(|| damaged(location, "the table of parts is damaged"))?;
    let mut start = start as u64;
    let table = table.into_iter().map(|(offset, length)| {
        let retained = RetainedPart { offset, length, start };
        start += length as u64;
        retained
    });
    Ok(table.collect())
}
