//! Reads the state and the message bodies of one group from its leader, on this node or on another one, for a backup.

use std::fmt;

use bytes::Bytes;
use tokio::time::{Instant, timeout_at};
use zonemq_wal::GroupId;

use crate::codec;
use crate::group::Group;
use crate::server::capture::{Capture, Captured, Order};
use crate::transport::frame::Service;
use crate::transport::peers::Peers;
use crate::transport::rpc_client::{RpcError, StreamReceiver, StreamSender};
use crate::types::NodeId;

impl Group {
    /// Whether a backup has asked the leader to pause its [channels](zonemq_queue::channels) to other groups, in order
    /// to find a moment at which all groups are consistent. The pause only helps the backup to finish. Correctness does
    /// not depend on it, because a backup checks the states that it has captured.
    pub fn are_channels_held(&self) -> bool {
        let until = *self.service().backups.held_until.borrow();
        until.is_some_and(|until| Instant::now() < until)
    }

    /// Waits until no backup [holds the channels](Self::are_channels_held).
    pub async fn until_channels_are_free(&self) {
        let mut held_until = self.service().backups.held_until.subscribe();
        loop {
            let until = *held_until.borrow_and_update();
            match until {
                Some(until) if Instant::now() < until => {
                    drop(timeout_at(until, held_until.changed()).await);
                }
                _ => return,
            }
        }
    }
}

/// Why a group cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum SourceError {
    /// The node has refused, or cannot be reached.
    #[error(transparent)]
    Rpc(#[from] RpcError),
    /// The node runs a release with another format.
    #[error("an answer cannot be decoded: {0}")]
    Answer(#[from] codec::DecodeError),
}

/// One group on one node, from which a backup reads. It must not be used after a call has failed or was cancelled: the
/// late reply would be mistaken for the reply to the next call.
pub struct BackupSource {
    node: NodeId,
    location: Location,
}

enum Location {
    Here(Box<Capture>),
    Peer(StreamSender, StreamReceiver),
}

impl fmt::Debug for BackupSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("BackupSource").field(&self.node).finish()
    }
}

impl BackupSource {
    /// Reads from a replica on this node.
    pub fn here(group: &Group) -> BackupSource {
        let location = Location::Here(Box::new(Capture::new(group.service().backups.clone())));
        BackupSource { node: group.me(), location }
    }

    /// Reads from a replica on another node.
    pub fn at(peers: &Peers, node: NodeId, group: GroupId) -> Result<BackupSource, SourceError> {
        let (sender, receiver) = peers.open(node, Service::Backup, group)?;
        Ok(BackupSource { node, location: Location::Peer(sender, receiver) })
    }

    /// Captures a state with everything that was committed before this call, and holds the channels of the group for
    /// some seconds. It replaces any state that this source has captured before. Fails unless the node leads the group.
    pub async fn capture(&mut self) -> Result<Captured, SourceError> {
        Ok(codec::decode(&self.send_order(Order::Capture).await?)?)
    }

    /// Ends the pause of the group's channels that [`capture`](Self::capture) began.
    pub async fn release_channels(&mut self) -> Result<(), SourceError> {
        self.send_order(Order::ReleaseChannels).await?;
        Ok(())
    }

    /// The next part of the captured state, for [`BackupWriter::part`](super::BackupWriter::part); `None` at the end.
    pub async fn next_part(&mut self) -> Result<Option<Bytes>, SourceError> {
        Ok(Some(self.send_order(Order::NextPart).await?).filter(|part| !part.is_empty()))
    }

    async fn send_order(&mut self, order: Order) -> Result<Bytes, RpcError> {
        match &mut self.location {
            Location::Here(capture) => {
                let reply = capture.execute(order).await;
                reply.map(Bytes::from).map_err(|why| RpcError::Refused(self.node, why))
            }
            Location::Peer(sender, receiver) => {
                sender.send(codec::encode(&order).into()).await?;
                receiver.next().await?.ok_or(RpcError::OutOfTurn(self.node))
            }
        }
    }
}
