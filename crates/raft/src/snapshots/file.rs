//! The file format of snapshots. A snapshot has the index of all messages; the message bodies stay in the log.
//!
//! ```text
//! file:   magic | format version | frame | frame | ...
//! frame:  length | CRC32C, seeded with the frame's position in the file | encoded Frame
//! ```
//!
//! The first frame identifies the snapshot, and the last one shows that it is complete. Frames are small and have
//! checksums, so a snapshot is written, read and sent with little memory.

use std::io;
use std::sync::Arc;

use openraft::type_config::alias::SnapshotOf;
use serde::{Deserialize, Serialize};
use tokio::sync::{mpsc, oneshot};
use zonemq_queue::cluster::rules::RulesVersion;
use zonemq_queue::message::ContentLocation;
use zonemq_queue::state::snapshot::{SnapshotAssembly, SnapshotChunk};
use zonemq_wal::Progress;
use zonemq_world::DiskFile;

use crate::applied::AppliedState;
use crate::background::Worker;
use crate::codec;
use crate::types::{LogId, SnapshotMeta, StoredMembership, TypeConfig};

const MAGIC: &[u8; 8] = b"zonemqCP";
const FORMAT_VERSION: u32 = 1;
pub(crate) const FILE_HEADER_BYTES: u64 = 12;
const FRAME_HEADER_BYTES: usize = 8;
/// The size limit of a frame. A longer one counts as damage.
const FRAME_LIMIT: usize = 1 << 30;
/// Frames are written together up to this size.
const WRITE_BYTES: usize = 1 << 20;

/// A frame of a snapshot file. The codec writes the position of a variant, so add new ones at the end only.
#[derive(Serialize, Deserialize)]
pub(crate) enum Frame {
    Begin {
        /// A random number that distinguishes two snapshots of the same entry.
        id: u64,
        last_applied: Option<LogId>,
        membership: StoredMembership,
    },
    Piece(SnapshotChunk),
    End,
}

impl Frame {
    /// The locations of the bodies of the messages in this frame.
    pub(crate) fn content_locations(&self) -> Vec<ContentLocation> {
        match self {
            Frame::Piece(piece) => piece.content_locations().collect(),
            Frame::Begin { .. } | Frame::End => Vec::new(),
        }
    }
}

/// Identifies a snapshot and tells its length.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct SnapshotInfo {
    pub(crate) meta: SnapshotMeta,
    pub(crate) id: u64,
    pub(crate) length: u64,
}

/// Why a snapshot cannot be used.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SnapshotError {
    #[error("disk error: {0}")]
    Disk(#[from] io::Error),
    #[error("it is damaged: {0}")]
    Damaged(String),
    #[error(
        "no node that responds can read a message body in entry {0}: it is damaged, or was deleted to free a full disk"
    )]
    BodyMissing(u64),
    #[error(transparent)]
    UnsupportedRules(#[from] UnsupportedRules),
}

/// openraft's type for a snapshot.
pub(crate) type Snapshot = SnapshotOf<TypeConfig, SnapshotFile>;

/// The stored data needs rules that this build does not know.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "this cluster uses rules {}, and this build of zonemq knows the rules up to {}: start a later release on this \
     node", needed.0, known.0
)]
pub struct UnsupportedRules {
    needed: RulesVersion,
    known: RulesVersion,
}

impl UnsupportedRules {
    /// Checks that a build can apply entries by the needed rules.
    pub(crate) fn check(needed: RulesVersion, known: RulesVersion) -> Result<(), UnsupportedRules> {
        if needed <= known { Ok(()) } else { Err(UnsupportedRules { needed, known }) }
    }
}

impl SnapshotError {
    #[expect(clippy::needless_pass_by_value, reason = "for map_err")]
    fn damaged(what: impl ToString) -> SnapshotError {
        SnapshotError::Damaged(what.to_string())
    }
}

/// Appends a frame. `offset` is its position in the file, which its checksum covers.
pub(crate) fn encode_frame(frame: &Frame, offset: u64, into: &mut Vec<u8>) {
    let start = into.len();
    into.extend([0; FRAME_HEADER_BYTES]);
    codec::encode_into(frame, into);
    let (header, content) = into[start..].split_at_mut(FRAME_HEADER_BYTES);
    debug_assert!(content.len() <= FRAME_LIMIT, "a longer frame cannot be read again");
    let length = u32::try_from(content.len()).unwrap_or(u32::MAX);
    header[..4].copy_from_slice(&length.to_le_bytes());
    header[4..].copy_from_slice(&checksum(offset, content).to_le_bytes());
}

fn checksum(offset: u64, content: &[u8]) -> u32 {
    let seed = crc32c::crc32c(&offset.to_le_bytes());
    crc32c::crc32c_append(seed, content)
}

/// Decodes exactly one frame: the reverse of [`encode_frame`].
pub(crate) fn decode_frame(bytes: &[u8], offset: u64) -> Result<Frame, SnapshotError> {
    let Some((header, content)) = bytes.split_first_chunk::<FRAME_HEADER_BYTES>() else {
        return Err(SnapshotError::damaged("a frame is too short"));
    };
    let expected = checksum(offset, content).to_le_bytes();
    if header[4..] != expected || header[..4] != (content.len() as u64).to_le_bytes()[..4] {
        return Err(SnapshotError::Damaged(format!("the checksum at byte {offset} does not match")));
    }
    codec::decode(content).map_err(SnapshotError::damaged)
}

/// The frames of a snapshot, which are made one at a time.
pub(crate) fn frames(id: u64, applied: AppliedState) -> impl Iterator<Item = Frame> + Send {
    let begin = Frame::Begin { id, last_applied: applied.last_applied, membership: applied.membership };
    let pieces = applied.state.into_chunks().map(Frame::Piece);
    std::iter::once(begin).chain(pieces).chain([Frame::End])
}

/// Writes a snapshot into an empty file, durably, and returns its length.
pub(crate) async fn write<F: DiskFile>(file: &F, id: u64, applied: AppliedState) -> io::Result<u64> {
    let mut buffer = file_header();
    let mut written = 0;
    for frame in frames(id, applied) {
        let offset = written + buffer.len() as u64;
        encode_frame(&frame, offset, &mut buffer);
        if buffer.len() >= WRITE_BYTES {
            file.write_at(written, &buffer).await?;
            // Sync after each write, because one large sync at the end would delay the syncs of the log.
            file.sync_data().await?;
            written += buffer.len() as u64;
            buffer.clear();
            // Snapshots are written often and rarely read: leave the page cache to what clients read.
            file.uncache(0..written);
        }
    }
    file.write_at(written, &buffer).await?;
    file.sync_data().await?;
    Ok(written + buffer.len() as u64)
}

pub(crate) fn file_header() -> Vec<u8> {
    let mut header = MAGIC.to_vec();
    header.extend(FORMAT_VERSION.to_le_bytes());
    header
}

/// Reads the frame at an offset; `None` at the end of the file.
async fn frame_bytes<F: DiskFile>(file: &F, offset: u64, length: u64) -> Result<Option<Vec<u8>>, SnapshotError> {
    if offset == length {
        return Ok(None);
    }
    let rest = length.saturating_sub(offset);
    if rest < FRAME_HEADER_BYTES as u64 {
        return Err(SnapshotError::damaged("it ends within a frame"));
    }
    let header = file.read_at(offset, FRAME_HEADER_BYTES).await?;
    let content = header.first_chunk::<4>().map_or(0, |length| u32::from_le_bytes(*length));
    let total = FRAME_HEADER_BYTES + content as usize;
    if content as usize > FRAME_LIMIT || total as u64 > rest {
        return Err(SnapshotError::damaged("a frame is longer than the file"));
    }
    Ok(Some(file.read_at(offset, total).await?))
}

async fn check_file_header<F: DiskFile>(file: &F, length: u64) -> Result<(), SnapshotError> {
    if length < FILE_HEADER_BYTES {
        return Err(SnapshotError::damaged("it is too short"));
    }
    let header = file.read_at(0, file_header().len()).await?;
    if header == file_header() { Ok(()) } else { Err(SnapshotError::damaged("this release does not know its format")) }
}

/// Reads a whole snapshot.
pub(crate) async fn read<F: DiskFile>(file: &F, progress: &Progress) -> Result<(u64, AppliedState), SnapshotError> {
    let length = file.len().await?;
    progress.add_total(length);
    progress.add_done(length.min(FILE_HEADER_BYTES));
    check_file_header(file, length).await?;
    let mut assembly = Assembly::default();
    while let Some(bytes) = frame_bytes(file, assembly.offset(), length).await? {
        assembly.push(&bytes)?;
        progress.add_done(bytes.len() as u64);
    }
    assembly.finish()
}

/// Restores a snapshot from its encoded frames.
#[derive(Debug, Default)]
pub(crate) struct Assembly {
    frame_bytes: u64,
    begun: Option<(u64, Option<LogId>, StoredMembership)>,
    state: SnapshotAssembly,
    is_complete: bool,
}

impl Assembly {
    /// The position of the next frame in a file.
    fn offset(&self) -> u64 {
        FILE_HEADER_BYTES + self.frame_bytes
    }

    pub(crate) fn push(&mut self, bytes: &[u8]) -> Result<(), SnapshotError> {
        match decode_frame(bytes, self.offset())? {
            Frame::Begin { id, last_applied, membership } => self.begun = Some((id, last_applied, membership)),
            Frame::Piece(piece) => {
                self.state.push(piece).map_err(SnapshotError::damaged)?;
                // With newer rules, the following frames may have an unknown format.
                UnsupportedRules::check(self.state.rules(), RulesVersion::NEWEST)?;
            }
            Frame::End => self.is_complete = true,
        }
        self.frame_bytes += bytes.len() as u64;
        Ok(())
    }

    /// Returns the id of the snapshot, and its content.
    pub(crate) fn finish(self) -> Result<(u64, AppliedState), SnapshotError> {
        let (Some((id, last_applied, membership)), true) = (self.begun, self.is_complete) else {
            return Err(SnapshotError::damaged("frames are missing"));
        };
        let applied =
            AppliedState { last_applied, membership, state: self.state.finish().map_err(SnapshotError::damaged)? };
        Ok((id, applied))
    }
}

struct FrameRequest {
    offset: u64,
    reply: oneshot::Sender<Result<Option<Vec<u8>>, SnapshotError>>,
}

/// An open snapshot file. It can be read until it is dropped, even after a later snapshot has replaced it.
#[derive(Clone, Debug)]
pub(crate) struct SnapshotFile {
    pub(crate) info: SnapshotInfo,
    requests: mpsc::Sender<FrameRequest>,
}

impl SnapshotFile {
    /// Opens a file that has a snapshot, and starts its reader.
    pub(crate) fn open(reader: &Worker, file: Arc<impl DiskFile>, info: SnapshotInfo) -> SnapshotFile {
        let length = info.length;
        let (requests, mut waiting) = mpsc::channel::<FrameRequest>(2);
        reader.spawn(async move {
            while let Some(FrameRequest { offset, reply }) = waiting.recv().await {
                // The receiver is gone if the caller has stopped waiting.
                let _ = reply.send(frame_bytes(&*file, offset, length).await);
            }
        });
        SnapshotFile { info, requests }
    }

    /// Reads the frame at an offset; `None` at the end.
    pub(crate) async fn frame(&self, offset: u64) -> Result<Option<Vec<u8>>, SnapshotError> {
        let (reply, frame) = oneshot::channel();
        let closed = || SnapshotError::Disk(io::Error::other("the task that reads snapshots has ended"));
        let request = FrameRequest { offset, reply };
        self.requests.send(request).await.map_err(|_| closed())?;
        frame.await.map_err(|_| closed())?
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use zonemq_world::real::RealWorld;
    use zonemq_world::{Disk, OpenMode, World};

    use super::*;

    #[tokio::test]
    async fn a_snapshot_that_is_cut_zeroed_or_flipped_anywhere_is_reported_as_damaged() {
        let world = RealWorld::new();
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("snapshot");
        let file = world.disk().open(&path, OpenMode::CreateNew).await.unwrap();
        write(&file, 7, AppliedState::default()).await.unwrap();
        read(&file, &Progress::default()).await.unwrap();
        let intact = std::fs::read(&path).unwrap();
        for at in 0..intact.len() {
            let mut zeroed = intact.clone();
            let mut flipped = intact.clone();
            zeroed[at..].fill(0);
            flipped[at] ^= 1 << (at % 8);
            for damaged in [&intact[..at], &zeroed, &flipped] {
                std::fs::write(&path, damaged).unwrap();
                let found = read(&file, &Progress::default()).await;
                assert_matches!(found, Err(SnapshotError::Damaged(_)), "{at}");
            }
        }
    }
}
