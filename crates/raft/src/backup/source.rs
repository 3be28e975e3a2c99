//! Takes one group out of its leader, on this node or on another one.
//!
//! The leader *captures* its state, and keeps the message bodies of that state in its log until the source is dropped. It
//! need not lead any more while they are read.

use std::fmt;
use std::time::Duration;

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};
use zonemq_wal::GroupId;

use crate::background::Pace;
use crate::codec;
use crate::group::Group;
use crate::host::Host;
use crate::repair::content_repair::ContentRepair;
use crate::replication::applied;
use crate::replication::rpc_handlers::{GroupService, Refusal};
use crate::snapshots::parts::Parts;
use crate::snapshots::transfer::time_to_copy;
use crate::storage::compaction::{CompactionPause, Compactor};
use crate::transport::frame::Service;
use crate::transport::peers::Peers;
use crate::transport::rpc_client::{RpcError, StreamReceiver, StreamSender};
use crate::types::NodeId;

/// After a capture, channels continue by themselves after this time, in case the node that makes the backup is gone.
const LONGEST_HOLD: Duration = Duration::from_secs(3);

/// The codec writes the position of a variant: add new ones at the end only.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) enum Order {
    Capture,
    ReleaseChannels,
    /// The reply is empty after the last part.
    NextPart,
}

/// What a leader tells of the state that it has captured. It is part of the format on the link.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Captured {
    /// See [`State::hash_of_exchanges`](zonemq_queue::state::State::hash_of_exchanges).
    pub exchanges: u64,
    /// The number of groups in the cluster, with its own, as far as this group knows.
    pub groups: u32,
    /// The number of messages in queues and channels.
    pub messages: u64,
    /// The size of their bodies. Shared ones count for each message.
    pub content_bytes: u64,
}

/// What the backups of one group need on its node. Clones share it.
#[derive(Clone, Debug)]
pub(crate) struct BackupSupport {
    /// Until when channels are held.
    held_until: watch::Sender<Option<Instant>>,
    compactor: Compactor,
    repair: ContentRepair,
    pace: Pace,
}

impl BackupSupport {
    pub(crate) fn new(host: &Host, compactor: Compactor, repair: ContentRepair) -> BackupSupport {
        BackupSupport {
            held_until: watch::Sender::default(),
            compactor,
            repair,
            pace: host.background.first_copy_pace.clone(),
        }
    }
}

impl Group {
    /// Whether the leader should neither deliver nor acknowledge items of channels now, so that a backup finds a moment
    /// at which all groups are consistent. That is only for its progress: a backup checks what it has found.
    pub fn are_channels_held(&self) -> bool {
        let until = *self.service().backups.held_until.borrow();
        until.is_some_and(|until| Instant::now() < until)
    }

    /// Waits until they are not held.
    pub async fn until_channels_are_free(&self) {
        let mut held_until = self.service().backups.held_until.subscribe();
        loop {
            let until = *held_until.borrow_and_update();
            match until {
                Some(until) if Instant::now() < until => {
                    drop(timeout_at(until, held_until.changed()).await)
                }
                _ => return,
            }
        }
    }
}

/// The side of the node that has the replica.
pub(crate) struct Source {
    service: GroupService,
    parts: Option<Parts>,
    /// The end of the hold that this source has begun.
    held_until: Option<Instant>,
    /// What the node had written to its log before the last part.
    written_bytes: u64,
    _pause: CompactionPause,
}

impl Source {
    pub(crate) fn new(service: GroupService) -> Source {
        Source {
            _pause: service.backups.compactor.pause(),
            service,
            parts: None,
            held_until: None,
            written_bytes: 0,
        }
    }

    /// Returns the encoded reply.
    pub(crate) async fn carry_out(&mut self, order: Order) -> Result<Vec<u8>, Refusal> {
        match order {
            Order::Capture => Ok(codec::encode(&self.capture().await?)),
            Order::ReleaseChannels => {
                self.release_channels();
                Ok(Vec::new())
            }
            Order::NextPart => self.next_part().await,
        }
    }

    async fn capture(&mut self) -> Result<Captured, Refusal> {
        let service = &self.service;
        self.held_until = Some(Instant::now() + LONGEST_HOLD);
        service.backups.held_until.send_replace(self.held_until);
        if !service.confirm_leadership().await {
            return Err("it does not lead the group with a majority".to_owned());
        }
        let applied = applied::cloned(&service.applied);
        let state = &applied.state;
        let captured = Captured {
            exchanges: state.hash_of_exchanges(),
            groups: state
                .directory()
                .all_groups()
                .next_back()
                .map_or(1, |last| last.0 + 1),
            messages: state.messages(),
            content_bytes: state.content_bytes(),
        };
        self.parts = Some(Parts::complete(applied, service.backups.repair.clone()));
        Ok(captured)
    }

    /// A later hold belongs to another backup.
    fn release_channels(&mut self) {
        let own = self.held_until.take();
        let held_until = &self.service.backups.held_until;
        held_until.send_if_modified(|until| until.take_if(|until| Some(*until) == own).is_some());
    }

    async fn next_part(&mut self) -> Result<Vec<u8>, Refusal> {
        let parts = self.parts.as_mut().ok_or("nothing was captured")?;
        let part = parts.next().await.map_err(|error| error.to_string())?;
        let (part, backups) = (part.unwrap_or_default(), &self.service.backups);
        let written = backups.repair.wal.stats().written_bytes();
        if std::mem::replace(&mut self.written_bytes, written) != written {
            backups.pace.pause(time_to_copy(part.len())).await;
        }
        Ok(part)
    }
}

impl Drop for Source {
    fn drop(&mut self) {
        self.release_channels();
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
/// reply would be taken for that of the next call.
pub struct BackupSource {
    node: NodeId,
    way: Way,
}

enum Way {
    Here(Box<Source>),
    Peer(StreamSender, StreamReceiver),
}

impl fmt::Debug for BackupSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("BackupSource").field(&self.node).finish()
    }
}

impl BackupSource {
    /// A replica on this node.
    pub fn here(group: &Group) -> BackupSource {
        let way = Way::Here(Box::new(Source::new(group.service().clone())));
        BackupSource {
            node: group.me(),
            way,
        }
    }

    /// A replica on another node.
    pub fn at(peers: &Peers, node: NodeId, group: GroupId) -> Result<BackupSource, SourceError> {
        let (sender, receiver) = peers.open(node, Service::Backup, group)?;
        Ok(BackupSource {
            node,
            way: Way::Peer(sender, receiver),
        })
    }

    /// Captures a state with everything that was committed before this call, in place of an earlier one, and holds the
    /// channels of the group for some seconds. Fails unless the node leads the group.
    pub async fn capture(&mut self) -> Result<Captured, SourceError> {
        Ok(codec::decode(&self.order(Order::Capture).await?)?)
    }

    /// Lets the channels continue.
    pub async fn release_channels(&mut self) -> Result<(), SourceError> {
        self.order(Order::ReleaseChannels).await?;
        Ok(())
    }

    /// The next part of the captured state, for [`BackupWriter::part`](super::BackupWriter::part); `None` at the end.
    pub async fn next_part(&mut self) -> Result<Option<Bytes>, SourceError> {
        Ok(Some(self.order(Order::NextPart).await?).filter(|part| !part.is_empty()))
    }

    async fn order(&mut self, order: Order) -> Result<Bytes, RpcError> {
        match &mut self.way {
            Way::Here(source) => {
                let reply = source.carry_out(order).await;
                reply
                    .map(Bytes::from)
                    .map_err(|why| RpcError::Refused(self.node, why))
            }
            Way::Peer(sender, receiver) => {
                sender.send(codec::encode(&order).into()).await?;
                receiver.next().await?.ok_or(RpcError::OutOfTurn(self.node))
            }
        }
    }
}
