//! The parts in which a snapshot is sent to a peer or written to a backup: first its frames, then the message bodies,
//! in the order of the log.

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use zonemq_queue::message::ContentLocation;
use zonemq_wal::Part;

use crate::applied::AppliedState;
use crate::codec;
use crate::snapshots::file::{self, FILE_HEADER_BYTES, Frame, SnapshotError, SnapshotFile};
use crate::storage::content_repair::ContentRepair;
use crate::storage::entry;
use crate::storage::location_list::{Entries, Sorter, whole_entries};
use crate::storage::log_store::LogStore;

/// Message bodies are sent together up to about this size.
const MESSAGE_BYTES: usize = 1 << 20;

/// The parts of a snapshot that the receiver already has.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Resume {
    /// The length of the snapshot file that has already arrived.
    pub(crate) offset: u64,
    /// The receiver has the message bodies of all entries up to this index.
    pub(crate) contents_through: Option<u64>,
}

/// One part of a snapshot. The codec writes the position of a variant, so add new ones at the end only.
#[derive(Serialize, Deserialize)]
pub(crate) enum SnapshotMessage {
    Frame(Bytes),
    Contents(Vec<EntryContents>),
    /// The transfer is complete. A stream that ends without this message was interrupted.
    End,
}

/// The bodies in one entry that are still needed, each with its offset in the entry.
#[derive(Serialize, Deserialize)]
pub(crate) struct EntryContents {
    pub(crate) index: u64,
    pub(crate) parts: Vec<(u32, Bytes)>,
}

/// The parts of a snapshot that the receiver lacks.
pub(crate) struct Parts {
    frames: Frames,
    log: LogStore,
    /// Present if the receiver cannot ask other nodes for the bodies that are missing here.
    repair: Option<ContentRepair>,
    resume: Resume,
    offset: u64,
    /// The size of the message bodies that the receiver lacks, in the frames that were read so far.
    missing_bytes: u64,
    stage: Stage,
}

enum Frames {
    OfFile(SnapshotFile),
    OfState(Box<dyn Iterator<Item = Frame> + Send>),
}

/// The stage of a transfer, with the locations of the message bodies that the receiver lacks.
enum Stage {
    /// The locations are collected while the frames are read.
    Frames(Sorter),
    Contents(Entries),
    End,
}

impl Frames {
    /// The next frame, which is at this offset in a file, and its encoding.
    async fn next(&mut self, offset: u64) -> Result<Option<(Frame, Vec<u8>)>, SnapshotError> {
        match self {
            Frames::OfFile(file) => match file.frame(offset).await? {
                Some(bytes) => Ok(Some((file::decode_frame(&bytes, offset)?, bytes))),
                None => Ok(None),
            },
            Frames::OfState(frames) => Ok(frames.next().map(|frame| {
                let mut bytes = Vec::new();
                file::encode_frame(&frame, offset, &mut bytes);
                (frame, bytes)
            })),
        }
    }
}

impl Parts {
    /// The parts of a stored snapshot, for a peer. Bodies that cannot be read were deleted since the snapshot, or are
    /// damaged. They are left out, and the peer asks all nodes for them.
    pub(crate) fn for_peer(snapshot_file: SnapshotFile, log: LogStore, resume: Resume) -> Parts {
        Parts::from_frames(Frames::OfFile(snapshot_file), log, resume)
    }

    /// The parts of a state in memory, for a backup. A backup needs every body, so damaged bodies are fetched from the
    /// peers.
    pub(crate) fn for_backup(applied: AppliedState, repair: ContentRepair) -> Parts {
        let frames = Frames::OfState(Box::new(file::frames(0, applied)));
        let parts = Parts::from_frames(frames, repair.log.clone(), Resume::default());
        Parts { repair: Some(repair), ..parts }
    }

    fn from_frames(frames: Frames, log: LogStore, resume: Resume) -> Parts {
        Parts {
            frames,
            log,
            repair: None,
            resume,
            offset: FILE_HEADER_BYTES,
            missing_bytes: 0,
            stage: Stage::Frames(Sorter::default()),
        }
    }

    /// The size of the missing message bodies in the frames that were read so far.
    pub(crate) fn missing_body_bytes(&self) -> u64 {
        self.missing_bytes
    }

    /// Returns the next encoded part; `None` at the end.
    pub(crate) async fn next(&mut self) -> Result<Option<Vec<u8>>, SnapshotError> {
        while let Stage::Frames(locations) = &mut self.stage {
            let offset = self.offset;
            let Some((frame, bytes)) = self.frames.next(offset).await? else {
                self.stage = Stage::Contents(std::mem::take(locations).into_entries());
                break;
            };
            let received_through = self.resume.contents_through;
            let is_missing = |location: &ContentLocation| Some(location.index) > received_through;
            let missing = frame.content_locations().into_iter().filter(is_missing);
            locations.extend(missing.inspect(|it| self.missing_bytes += u64::from(it.length)));
            self.offset += bytes.len() as u64;
            if offset >= self.resume.offset {
                let message = SnapshotMessage::Frame(bytes.into());
                return Ok(Some(codec::encode(&message)));
            }
        }
        let Stage::Contents(entries) = &mut self.stage else {
            return Ok(None);
        };
        let Some(locations) = whole_entries(entries, MESSAGE_BYTES) else {
            self.stage = Stage::End;
            return Ok(Some(codec::encode(&SnapshotMessage::End)));
        };
        let contents = read_contents(&self.log, self.repair.as_ref(), &locations).await?;
        Ok(Some(codec::encode(&SnapshotMessage::Contents(contents))))
    }
}

async fn read_contents(
    log: &LogStore,
    repair: Option<&ContentRepair>,
    locations: &[ContentLocation],
) -> Result<Vec<EntryContents>, SnapshotError> {
    debug_assert!(locations.is_sorted(), "the receiver resumes after the last entry that it has got");
    let mut entries: Vec<EntryContents> = Vec::new();
    for (location, read) in locations.iter().zip(log.contents(locations).await) {
        let bytes = match (read.ok().filter(|bytes| entry::is_content(bytes)), repair) {
            (Some(bytes), _) => bytes,
            (None, Some(repair)) => {
                let restored = repair.restore(*location).await;
                restored.ok_or(SnapshotError::BodyMissing(location.index))?
            }
            (None, None) => continue,
        };
        let part = (location.offset, bytes);
        match entries.last_mut() {
            Some(entry) if entry.index == location.index => entry.parts.push(part),
            _ => entries.push(EntryContents { index: location.index, parts: vec![part] }),
        }
    }
    Ok(entries)
}

/// Converts received bodies into the form in which the log stores them: the parts of each entry, by its index.
pub(crate) fn into_log_parts(entries: Vec<EntryContents>) -> Vec<(u64, Vec<Part>)> {
    let part = |(offset, bytes)| Part { offset, bytes };
    entries.into_iter().map(|entry| (entry.index, entry.parts.into_iter().map(part).collect())).collect()
}
