//! Transfers a snapshot to a peer: first its frames, then the message bodies that the peer lacks, in the order of the
//! log. If the connection breaks, the transfer resumes where it stopped. Bodies have the same location on all nodes,
//! so those that have arrived also count for the snapshot of the next leader.

use std::io;
use std::time::Duration;

use bytes::Bytes;
use openraft::raft::SnapshotResponse;
use serde::{Deserialize, Serialize};
use tokio::sync::{Mutex, MutexGuard, watch};
use tokio::time::timeout;
use zonemq_bug_injection::{Bug, is_injected};
use zonemq_queue::message::ContentLocation;
use zonemq_wal::{GroupId, Part, Wal};

use crate::background::Pace;
use crate::codec;
use crate::repair::content_repair::append_retained;
use crate::snapshots::file::{
    self, FILE_HEADER_BYTES, Snapshot, SnapshotError, SnapshotFile, SnapshotInfo,
};
use crate::snapshots::store::SnapshotStore;
use crate::storage::compaction::whole_entries;
use crate::storage::entry;
use crate::storage::log_store::LogStore;
use crate::transport::frame::Service;
use crate::transport::peers::Peers;
use crate::transport::rpc_client::RpcError;
use crate::types::{LogId, NodeId, TypeConfig, Vote};

/// Message bodies are sent together up to about this size.
const MESSAGE_BYTES: usize = 1 << 20;
/// A node with a full disk gets a snapshot that adds at most this much, message bodies included. From that it learns
/// which messages were deleted, and can free space.
const FITS_A_FULL_DISK: u64 = 8 << 20;
/// The pause before another attempt if a snapshot did not fit on a full disk.
const NO_SPACE_PAUSE: Duration = Duration::from_secs(5);
/// The rate for a node without any data. No client waits for such a node, so while clients write, their traffic goes
/// first.
const FIRST_COPY_BYTES_PER_SECOND: f64 = 24e6;

/// The first message of a transfer from the leader.
#[derive(Serialize, Deserialize)]
pub(crate) struct SnapshotHeader {
    pub(crate) vote: Vote,
    pub(crate) info: SnapshotInfo,
}

/// What the receiver already has.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct Resume {
    /// The bytes of the snapshot file that arrived before.
    pub(crate) offset: u64,
    /// The bodies of messages in entries up to this one.
    pub(crate) contents_through: Option<u64>,
}

/// The codec writes the position of a variant: add new ones at the end only.
#[derive(Serialize, Deserialize)]
enum SnapshotMessage {
    Frame(Bytes),
    Contents(Vec<EntryContents>),
    /// The transfer is complete. If the connection breaks, this is missing.
    End,
}

/// The bodies in one entry that are still needed, with their offsets.
#[derive(Serialize, Deserialize)]
struct EntryContents {
    index: u64,
    parts: Vec<(u32, Bytes)>,
}

/// Why a snapshot could not be sent.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SendError {
    #[error(transparent)]
    Rpc(#[from] RpcError),
    #[error("the snapshot cannot be read: {0}")]
    Snapshot(#[from] SnapshotError),
    #[error("the peer's answer cannot be decoded: {0}")]
    Answer(#[from] codec::DecodeError),
    #[error("the disk of node {0} is full")]
    NoSpace(NodeId),
}

/// Sends a leader's snapshot. Returns when the peer has installed it.
pub(crate) async fn send(
    peers: &Peers,
    target: NodeId,
    group: GroupId,
    log: &LogStore,
    first_copy_pace: &Pace,
    vote: Vote,
    snapshot: Snapshot,
) -> Result<SnapshotResponse<TypeConfig>, SendError> {
    let snapshot_file = snapshot.snapshot;
    let header = SnapshotHeader {
        vote,
        info: snapshot_file.info.clone(),
    };
    let out_of_turn = || RpcError::OutOfTurn(target);
    let bytes = snapshot_file.info.length;
    until_it_fits(peers, target, group, bytes).await?;
    let (sender, mut receiver) = peers.open(target, Service::Snapshot, group)?;
    sender.send(codec::encode(&header).into()).await?;
    let resume = receiver.next().await?.ok_or_else(out_of_turn)?;
    let resume: Resume = codec::decode(&resume)?;
    if peers.are_entries_paused(target, group) {
        // This repeats until there is a snapshot that fits, so it is not worth a log line each time.
        tracing::debug!(target, bytes, ?resume, "offering a snapshot");
    } else {
        tracing::info!(target, bytes, ?resume, "sending a snapshot");
    }
    // A node that has some data must not fall behind the writes of the clients, however many there are.
    let is_first = resume.contents_through.is_none();
    let mut parts = Parts::new(snapshot_file, log.clone(), resume);
    let mut last = log.last();
    while let Some(part) = parts.next().await? {
        until_it_fits(peers, target, group, parts.contents_bytes()).await?;
        let bytes = part.len();
        sender.send(part.into()).await?;
        let before = std::mem::replace(&mut last, log.last());
        if is_first && before != last {
            #[expect(clippy::cast_precision_loss, reason = "some megabytes")]
            let pause = Duration::from_secs_f64(bytes as f64 / FIRST_COPY_BYTES_PER_SECOND);
            first_copy_pace.pause(pause).await;
        }
    }
    sender.end().await?;
    let reply = receiver.next().await?.ok_or_else(out_of_turn)?;
    Ok(codec::decode(&reply)?)
}

/// Checks that a snapshot with this many bytes may be sent to a node whose disk may be full. If not, waits for free
/// space before it returns the error: a later snapshot may be smaller.
async fn until_it_fits(
    peers: &Peers,
    target: NodeId,
    group: GroupId,
    bytes: u64,
) -> Result<(), SendError> {
    if bytes <= FITS_A_FULL_DISK || !peers.are_entries_paused(target, group) {
        return Ok(());
    }
    let resumed = timeout(NO_SPACE_PAUSE, peers.until_entries_resume(target, group)).await;
    resumed.map_err(|_| SendError::NoSpace(target))
}

/// The parts of a snapshot that the receiver lacks.
pub(crate) struct Parts {
    snapshot_file: SnapshotFile,
    log: LogStore,
    resume: Resume,
    offset: u64,
    /// The locations of the missing message bodies: collected while the frames are read, then sorted once.
    locations: Vec<ContentLocation>,
    /// The size of these bodies.
    missing_bytes: u64,
    step: Step,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Step {
    Frames,
    /// The next position in `locations`.
    Contents(usize),
    End,
}

impl Parts {
    pub(crate) fn new(snapshot_file: SnapshotFile, log: LogStore, resume: Resume) -> Parts {
        Parts {
            snapshot_file,
            log,
            resume,
            offset: FILE_HEADER_BYTES,
            locations: Vec::new(),
            missing_bytes: 0,
            step: Step::Frames,
        }
    }

    /// The size of the missing message bodies in the frames that were read so far.
    fn contents_bytes(&self) -> u64 {
        self.missing_bytes
    }

    /// Returns the next encoded part; `None` at the end.
    pub(crate) async fn next(&mut self) -> Result<Option<Vec<u8>>, SendError> {
        while self.step == Step::Frames {
            let offset = self.offset;
            let Some(bytes) = self.snapshot_file.frame(offset).await? else {
                self.locations.sort_unstable();
                self.locations.dedup();
                self.step = Step::Contents(0);
                break;
            };
            let frame = file::decode_frame(&bytes, offset)?;
            let through = self.resume.contents_through;
            let is_missing = |location: &ContentLocation| Some(location.index) > through;
            let missing = frame.content_locations().into_iter().filter(is_missing);
            let before = self.locations.len();
            self.locations.extend(missing);
            let added = self.locations[before..].iter();
            self.missing_bytes += added
                .map(|location| u64::from(location.length))
                .sum::<u64>();
            self.offset += bytes.len() as u64;
            if offset >= self.resume.offset {
                let message = SnapshotMessage::Frame(bytes.into());
                return Ok(Some(codec::encode(&message)));
            }
        }
        let Step::Contents(from) = self.step else {
            return Ok(None);
        };
        let Some(locations) = whole_entries(&self.locations[from..], MESSAGE_BYTES).next() else {
            self.step = Step::End;
            return Ok(Some(codec::encode(&SnapshotMessage::End)));
        };
        self.step = Step::Contents(from + locations.len());
        let contents = read_contents(&self.log, locations).await;
        Ok(Some(codec::encode(&SnapshotMessage::Contents(contents))))
    }
}

/// Returns the bodies that can be read. The others were deleted since the snapshot, or are damaged: the receiver then
/// asks all nodes for them.
async fn read_contents(log: &LogStore, locations: &[ContentLocation]) -> Vec<EntryContents> {
    let mut entries: Vec<EntryContents> = Vec::new();
    for (location, read) in locations.iter().zip(log.contents(locations).await) {
        let Some(bytes) = read.ok().filter(|bytes| entry::is_content(bytes)) else {
            continue;
        };
        let part = (location.offset, bytes);
        match entries.last_mut() {
            Some(entry) if entry.index == location.index => entry.parts.push(part),
            _ => entries.push(EntryContents {
                index: location.index,
                parts: vec![part],
            }),
        }
    }
    entries
}

/// How many message bodies have arrived.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ReceivedBodies {
    /// The id and the last entry of the snapshot with which they came.
    snapshot: (u64, Option<LogId>),
    contents_through: Option<u64>,
}

impl ReceivedBodies {
    /// Continues with this snapshot. A later one needs no further bodies of the earlier entries. An earlier one may, but
    /// only of messages whose deletion is committed.
    fn continue_with(&mut self, info: &SnapshotInfo) {
        let ((id, before), next) = (self.snapshot, info.meta.last_log_id);
        // A later term that has fewer entries follows a recovery, and has others at the same indexes.
        let is_set_back = before
            .zip(next)
            .is_some_and(|(before, next)| next > before && next.index <= before.index);
        if is_set_back || (is_injected(Bug::CopyStartsOver) && id != info.id) {
            self.contents_through = None;
        }
        self.snapshot = (info.id, next);
    }
}

/// Receives snapshots for one group.
#[derive(Debug)]
pub(crate) struct SnapshotReceiver {
    pub(crate) group: GroupId,
    pub(crate) wal: Wal,
    pub(crate) snapshot_store: SnapshotStore,
    /// The latest snapshot. Locked by the current transfer.
    pub(crate) latest: Mutex<ReceivedBodies>,
    /// The number of transfers so far. A new transfer ends the previous one: its sender has given up, although its
    /// connection may look open here for a long time.
    pub(crate) begun: watch::Sender<u64>,
}

/// Why a snapshot could not be received.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ReceiveError {
    #[error("a part of a snapshot cannot be decoded: {0}")]
    Message(#[from] codec::DecodeError),
    #[error("a snapshot cannot be stored: {0}")]
    Snapshot(#[from] SnapshotError),
    #[error("disk error: {0}")]
    Disk(#[from] io::Error),
    #[error("the log has failed")]
    Log,
    #[error("the disk of this node is full")]
    NoSpace,
    #[error("the sender has cancelled the transfer")]
    BrokenOff,
    #[error("another transfer has started")]
    Replaced,
}

impl SnapshotReceiver {
    /// Ends the current transfer, and lets the next one start over.
    pub(crate) async fn forget_bodies(&self) {
        self.begun.send_modify(|begun| *begun += 1);
        *self.latest.lock().await = ReceivedBodies::default();
    }

    /// Starts to receive a snapshot. `contents_through` is the last entry whose message bodies this node has itself.
    pub(crate) async fn begin(
        &self,
        info: SnapshotInfo,
        contents_through: Option<u64>,
    ) -> Result<IncomingSnapshot<'_>, ReceiveError> {
        let mut number = 0;
        self.begun.send_modify(|begun| {
            *begun += 1;
            number = *begun;
        });
        let begun = self.begun.subscribe();
        let mut latest = self.latest.lock().await;
        latest.continue_with(&info);
        let resume = Resume {
            offset: self.snapshot_store.expect(info).await?,
            contents_through: latest.contents_through.max(contents_through),
        };
        Ok(IncomingSnapshot {
            receiver: self,
            latest,
            begun,
            number,
            resume,
            is_complete: false,
        })
    }
}

/// A snapshot that is being received.
pub(crate) struct IncomingSnapshot<'a> {
    receiver: &'a SnapshotReceiver,
    latest: MutexGuard<'a, ReceivedBodies>,
    begun: watch::Receiver<u64>,
    /// The number of this transfer.
    number: u64,
    /// What this node already has, for the sender.
    pub(crate) resume: Resume,
    is_complete: bool,
}

impl IncomingSnapshot<'_> {
    /// Waits for the next part, unless a new transfer starts.
    pub(crate) async fn wait_for<T>(
        &mut self,
        next: impl Future<Output = T>,
    ) -> Result<T, ReceiveError> {
        let number = self.number;
        tokio::select! {
            biased;
            _ = self.begun.wait_for(|begun| *begun != number) => Err(ReceiveError::Replaced),
            part = next => Ok(part),
        }
    }

    /// Stores a part.
    pub(crate) async fn take(&mut self, part: &[u8]) -> Result<(), ReceiveError> {
        match codec::decode(part)? {
            SnapshotMessage::Frame(frame) => self.receiver.snapshot_store.take(frame).await?,
            SnapshotMessage::Contents(entries) => {
                let last = entries.last().map(|entry| entry.index);
                let SnapshotReceiver { wal, group, .. } = self.receiver;
                // What is left of the log is for votes, and for a later snapshot that needs fewer bodies. A leader that
                // does not know yet that this disk is full would fill it to the end, and only an operator could free
                // it.
                if !wal.has_room().await {
                    return Err(ReceiveError::NoSpace);
                }
                if !append_retained(wal, *group, kept(entries)).await {
                    return Err(ReceiveError::Log);
                }
                self.latest.contents_through = self.latest.contents_through.max(last);
            }
            SnapshotMessage::End => self.is_complete = true,
        }
        Ok(())
    }

    /// Ends the transfer. The snapshot can be installed if all its parts have arrived.
    pub(crate) async fn finish(self) -> Result<SnapshotFile, ReceiveError> {
        if !self.is_complete {
            return Err(ReceiveError::BrokenOff);
        }
        Ok(self.receiver.snapshot_store.finish().await?)
    }
}

fn kept(entries: Vec<EntryContents>) -> Vec<(u64, Vec<Part>)> {
    let part = |(offset, bytes)| Part { offset, bytes };
    entries
        .into_iter()
        .map(|entry| (entry.index, entry.parts.into_iter().map(part).collect()))
        .collect()
}
