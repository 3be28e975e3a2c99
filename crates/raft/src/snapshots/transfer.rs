//! Transfers a snapshot to a peer: first its frames, then the message bodies that the peer lacks, in the order of the
//! log. If the connection breaks, the transfer resumes where it stopped. Bodies have the same location on all nodes,
//! so the bodies that have arrived also count for the snapshot of the next leader.

use std::io;
use std::time::Duration;

use openraft::raft::SnapshotResponse;
use serde::{Deserialize, Serialize};
use tokio::sync::{Mutex, MutexGuard, watch};
use tokio::time::timeout;
use zonemq_bug_injection::{Bug, is_injected};
use zonemq_wal::{GroupId, Wal};

use crate::background::Pace;
use crate::codec;
use crate::snapshots::file::{Snapshot, SnapshotError, SnapshotFile, SnapshotInfo};
use crate::snapshots::parts::{Parts, Resume, SnapshotMessage, into_log_parts};
use crate::snapshots::store::SnapshotStore;
use crate::storage::content_repair::append_retained;
use crate::storage::log_store::LogStore;
use crate::transport::frame::Service;
use crate::transport::peer::Pause;
use crate::transport::peers::Peers;
use crate::transport::rpc_client::RpcError;
use crate::transport::send_window::SendWindow;
use crate::types::{LogId, NodeId, TypeConfig, Vote};

/// The most bytes of a snapshot file, and of its message bodies, that are sent to a node with a full disk. From such a
/// snapshot the node learns which messages were deleted, and can free space.
const MAX_BYTES_TO_FULL_DISK: u64 = 8 << 20;
/// How long a transfer waits for a follower that lacks space for it. After that, the transfer fails, and openraft tries
/// again.
const NO_SPACE_PAUSE: Duration = Duration::from_secs(5);
/// The rate limit for a copy to a node without any data, while clients write. No client waits for such a node.
const FIRST_COPY_BYTES_PER_SECOND: f64 = 24e6;

/// The first message of a transfer from the leader.
#[derive(Serialize, Deserialize)]
pub(crate) struct SnapshotHeader {
    pub(crate) vote: Vote,
    pub(crate) info: SnapshotInfo,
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

/// Sends a leader's snapshot. Returns the peer's response, which it sends after it has installed or declined the
/// snapshot.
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
    let header = SnapshotHeader { vote, info: snapshot_file.info.clone() };
    let out_of_turn = || RpcError::OutOfTurn(target);
    let bytes = snapshot_file.info.length;
    wait_for_space(peers, target, group, bytes).await?;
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
    // Only a first copy is slowed down. A node that has some data must catch up, however much the clients write.
    let is_first_copy = resume.contents_through.is_none();
    let mut parts = Parts::for_peer(snapshot_file, log.clone(), resume);
    let mut last = log.last();
    let window = SendWindow::new();
    while let Some(part) = parts.next().await? {
        wait_for_space(peers, target, group, parts.missing_body_bytes()).await?;
        let bytes = part.len();
        sender.send(window.admit(part).await).await?;
        let previous = std::mem::replace(&mut last, log.last());
        if is_first_copy && previous != last {
            first_copy_pace.pause(time_to_copy(bytes)).await;
        }
    }
    sender.end().await?;
    let reply = receiver.next().await?.ok_or_else(out_of_turn)?;
    Ok(codec::decode(&reply)?)
}

/// The pause after sending `bytes` of a first copy or a backup while clients write.
#[expect(clippy::cast_precision_loss, reason = "some megabytes")]
pub(crate) fn time_to_copy(bytes: usize) -> Duration {
    Duration::from_secs_f64(bytes as f64 / FIRST_COPY_BYTES_PER_SECOND)
}

/// Returns at once if `bytes` of a snapshot may be sent to `target`: replication to it is not paused, or is paused for
/// a full disk and they are at most [`MAX_BYTES_TO_FULL_DISK`]. Otherwise waits up to [`NO_SPACE_PAUSE`], and succeeds
/// if the pause ends meanwhile. After an error, openraft tries again with its latest snapshot, which may be smaller.
async fn wait_for_space(peers: &Peers, target: NodeId, group: GroupId, bytes: u64) -> Result<(), SendError> {
    match peers.pause_of(target, group) {
        None => return Ok(()),
        Some(Pause::FullDisk) if bytes <= MAX_BYTES_TO_FULL_DISK => return Ok(()),
        Some(_) => {}
    }
    let resumed = timeout(NO_SPACE_PAUSE, peers.until_entries_resume(target, group)).await;
    resumed.map_err(|_| SendError::NoSpace(target))
}

/// Tracks up to which entry the message bodies of snapshots have arrived, so that a transfer can resume.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct ReceivedBodies {
    /// The id and the last entry of the snapshot that is or was last being received.
    snapshot: (u64, Option<LogId>),
    contents_through: Option<u64>,
}

impl ReceivedBodies {
    /// Lets the transfer of the snapshot `info` skip the bodies that previous transfers have delivered, unless a
    /// recovery lies in between. A newer snapshot needs no further bodies from the entries that were delivered. An
    /// older snapshot may refer to further bodies, but only of messages whose deletion is already committed.
    fn continue_with(&mut self, info: &SnapshotInfo) {
        let (id, previous) = self.snapshot;
        let next = info.meta.last_log_id;
        // A later term without a later index follows a recovery, and has different entries at the same indexes.
        let is_set_back =
            previous.zip(next).is_some_and(|(previous, next)| next > previous && next.index <= previous.index);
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
    /// The progress of the latest transfer. The current transfer holds the lock.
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
    Cancelled,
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
        Ok(IncomingSnapshot { receiver: self, latest, begun, number, resume, is_complete: false })
    }
}

/// A snapshot that is being received.
pub(crate) struct IncomingSnapshot<'a> {
    receiver: &'a SnapshotReceiver,
    latest: MutexGuard<'a, ReceivedBodies>,
    begun: watch::Receiver<u64>,
    /// The number of this transfer.
    number: u64,
    /// The parts that this node already has, which the sender skips.
    pub(crate) resume: Resume,
    is_complete: bool,
}

impl IncomingSnapshot<'_> {
    /// Waits for the next part, unless a new transfer starts.
    pub(crate) async fn wait_for<T>(&mut self, next: impl Future<Output = T>) -> Result<T, ReceiveError> {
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
                // Keep the log's last free space for votes, and for a snapshot with fewer bodies, which the leader can
                // send once messages were deleted. Without this check, a leader that does not know yet that this disk
                // is full would fill it completely, and only an operator could free it.
                if !wal.has_room().await {
                    return Err(ReceiveError::NoSpace);
                }
                if !append_retained(wal, *group, into_log_parts(entries)).await {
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
            return Err(ReceiveError::Cancelled);
        }
        Ok(self.receiver.snapshot_store.finish().await?)
    }
}
