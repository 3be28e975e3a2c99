//! The bits to flip, and the meaning of each.

use std::fmt;
use std::ops::Range;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use zonemq_wal::{Record, Region, RegionKind, regions};
use zonemq_world::World;

use super::fixture::Fixture;
use crate::world::disk::is_end_mark;

/// After its last byte that is not zero, a preallocated file only contains zeros. This number of them is also
/// damaged, because a stray header could be read there.
const PADDING_BYTES: u64 = 64;

/// A bit in a file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct BitPosition {
    pub(super) file: PathBuf,
    pub(super) byte: u64,
    pub(super) bit: u8,
    pub(super) kind: DataKind,
    /// Whether the next start reads the whole file. Of a segment whose entries are all purged, the node reads only the
    /// headers.
    pub(super) is_read: bool,
}

impl fmt::Display for BitPosition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let BitPosition { file, byte, bit, .. } = self;
        let file = file.display();
        write!(f, "bit {bit} of byte {byte} of {file} ({})", self.kind)
    }
}

impl BitPosition {
    /// Whether the file name has this suffix.
    pub(super) fn is_in(&self, end: &str) -> bool {
        self.file.to_string_lossy().ends_with(end)
    }

    /// Whether damage must be reported. For other data, only the state of the node is checked.
    pub(super) fn must_be_reported(&self) -> bool {
        match self.kind {
            DataKind::Header | DataKind::Entry | DataKind::LatestVote | DataKind::Snapshot => true,
            DataKind::End | DataKind::Zeros | DataKind::Summary | DataKind::NotBegun | DataKind::EndMark => false,
            DataKind::Head
            | DataKind::Segments
            | DataKind::PurgedEntry
            | DataKind::Kept
            | DataKind::OlderVote
            | DataKind::Other => self.is_read,
        }
    }
}

/// The data to which a bit belongs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum DataKind {
    /// One of the two headers of a segment.
    Header,
    /// The header of a write.
    Head,
    /// The marker at the end of a write, which is only used if the write cannot be read.
    End,
    /// One of two copies of the list of segments.
    Segments,
    /// An entry that is not purged.
    Entry,
    /// A purged entry. It can still contain data of existing messages.
    PurgedEntry,
    /// Retained contents of purged entries.
    Kept,
    /// One of the two copies of the current vote.
    LatestVote,
    /// A copy of an earlier vote.
    OlderVote,
    /// One of two copies of a note, purge or truncation.
    Other,
    /// No data: padding of records, the rest of a segment's first block, and the space after the end of the data.
    Zeros,
    /// The summary of a segment.
    Summary,
    /// A segment that is being prepared.
    NotBegun,
    /// One of the two end marks.
    EndMark,
    /// The snapshot.
    Snapshot,
}

impl fmt::Display for DataKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            DataKind::Header => "segment headers, both copies",
            DataKind::Head => "heads of writes",
            DataKind::End => "trailers of writes",
            DataKind::Segments => "lists of segments, both copies",
            DataKind::Entry => "entries that are not purged",
            DataKind::PurgedEntry => "purged entries",
            DataKind::Kept => "kept contents",
            DataKind::LatestVote => "the latest vote, both copies",
            DataKind::OlderVote => "earlier votes",
            DataKind::Other => "notes, purges, truncations",
            DataKind::Zeros => "zeros",
            DataKind::Summary => "summaries",
            DataKind::NotBegun => "the next segment",
            DataKind::EndMark => "end marks",
            DataKind::Snapshot => "snapshot",
        })
    }
}

/// A file to damage.
struct StoredFile {
    path: PathBuf,
    /// Number of bytes whose bits are flipped.
    bytes: u64,
    is_read: bool,
    /// The data at each range; `default_kind` applies to the rest.
    regions: Vec<(Range<usize>, DataKind)>,
    default_kind: DataKind,
}

/// All bits to flip, ordered by file and byte.
pub(super) struct Stored {
    files: Vec<StoredFile>,
}

impl Stored {
    pub(super) fn of(fixture: &Fixture) -> Stored {
        let disk = fixture.cluster.host(fixture.damaged).world.disk();
        let last = fixture.before.map_or(0, |before| before.last_log_index);
        // The log ends with its last entry, and has no gaps.
        let first = (last + 1).saturating_sub(fixture.intact.entries);
        let mut segments = Vec::new();
        for (path, bytes) in disk.files() {
            let bytes = Bytes::from(bytes);
            let regions = regions(&file_name(&path), &bytes);
            segments.push((path, bytes, regions));
        }
        let regions = segments.iter().filter_map(|(.., regions)| regions.as_ref());
        let last_vote = regions.clone().flatten().rev().find_map(vote_of).cloned();
        let purged_at_opening = regions.clone().next_back().and_then(|regions| purged_at(regions));
        let mut is_read = false;
        let files = segments.into_iter().map(|(path, bytes, regions)| {
            let end = bytes.iter().rposition(|byte| *byte != 0);
            let end = end.map_or(0, |last| last as u64 + 1);
            let kinds = regions.as_ref().map(|regions| {
                is_read |= regions.iter().any(|region| {
                    matches!(region.what, RegionKind::Record(Record::Entry { index, .. })
                        if purged_at_opening.is_none_or(|purged| index > purged))
                });
                let kind = |region: &Region| {
                    // Each segment repeats the vote, so copies in skipped segments are not needed.
                    let is_last = is_read && vote_of(region) == last_vote.as_ref();
                    (region.bytes.clone(), data_kind(region, first, is_last))
                };
                regions.iter().map(kind).collect()
            });
            StoredFile {
                bytes: (bytes.len() as u64).min(end + PADDING_BYTES),
                is_read: is_read || regions.is_none(),
                regions: kinds.unwrap_or_default(),
                default_kind: default_kind(&path),
                path,
            }
        });
        Stored { files: files.collect() }
    }

    pub(super) fn bits(&self) -> u64 {
        self.files.iter().map(|file| file.bytes * 8).sum()
    }

    pub(super) fn place(&self, mut number: u64) -> Option<BitPosition> {
        for file in &self.files {
            if number < file.bytes * 8 {
                let byte = number / 8;
                let at = usize::try_from(byte).ok()?;
                let mut regions = file.regions.iter();
                let region = regions.find(|(region, _)| region.contains(&at));
                return Some(BitPosition {
                    file: file.path.clone(),
                    byte,
                    bit: u8::try_from(number % 8).ok()?,
                    kind: region.map_or(file.default_kind, |(_, kind)| *kind),
                    is_read: file.is_read,
                });
            }
            number -= file.bytes * 8;
        }
        None
    }

    pub(super) fn summary(&self, fixture: &Fixture) -> String {
        let files = self.files.iter().map(|file| {
            let bytes = file.bytes;
            let path = file.path.display();
            let records = file.regions.iter().filter(|(_, kind)| {
                !matches!(kind, DataKind::Header | DataKind::Head | DataKind::End | DataKind::Segments)
            });
            let records = match records.count() {
                0 => String::new(),
                count => format!(", {count} records"),
            };
            format!("  {bytes:>8} bytes of {path}{records}\n")
        });
        let files: String = files.collect();
        format!(
            "{} stores {} bits, with {} entries that are not purged and the contents of {} messages:\n{}",
            fixture.cluster.host(fixture.damaged).name,
            self.bits(),
            fixture.intact.entries,
            fixture.intact.contents,
            files.trim_end()
        )
    }
}

fn file_name(path: &Path) -> String {
    let name = path.file_name().unwrap_or_default();
    name.to_string_lossy().into_owned()
}

fn vote_of(region: &Region) -> Option<&Bytes> {
    match &region.what {
        RegionKind::Record(Record::Vote { payload, .. }) => Some(payload),
        _ => None,
    }
}

/// The purged index in the first write of a segment.
fn purged_at(regions: &[Region]) -> Option<u64> {
    let opening = regions.iter().take_while(|region| region.what != RegionKind::End);
    let purges = opening.filter_map(|region| match &region.what {
        RegionKind::Record(Record::PurgeThrough { index, .. }) => Some(*index),
        _ => None,
    });
    purges.last()
}

fn data_kind(region: &Region, first: u64, is_last_vote: bool) -> DataKind {
    match &region.what {
        RegionKind::Header => DataKind::Header,
        RegionKind::Head => DataKind::Head,
        RegionKind::End => DataKind::End,
        RegionKind::Segments => DataKind::Segments,
        RegionKind::Record(record) => match record {
            Record::Entry { index, .. } if *index >= first => DataKind::Entry,
            Record::Entry { .. } => DataKind::PurgedEntry,
            Record::Retained { .. } => DataKind::Kept,
            Record::Vote { .. } if is_last_vote => DataKind::LatestVote,
            Record::Vote { .. } => DataKind::OlderVote,
            Record::Note { .. } | Record::PurgeThrough { .. } | Record::TruncateAfter { .. } => DataKind::Other,
        },
    }
}

/// The kind of data outside the regions of a segment.
fn default_kind(path: &Path) -> DataKind {
    match path.extension().and_then(|extension| extension.to_str()) {
        Some("summary") => DataKind::Summary,
        Some("unfinished") => DataKind::NotBegun,
        Some("snapshot") => DataKind::Snapshot,
        _ if is_end_mark(path) => DataKind::EndMark,
        _ => DataKind::Zeros,
    }
}
