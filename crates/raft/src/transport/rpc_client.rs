//! An RPC client for one kind of traffic to one peer. It connects when needed, and disconnects when the peer stops
//! responding.

use std::mem::DropGuard;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};

use bytes::Bytes;
use tokio::sync::{mpsc, oneshot, watch};
use zonemq_recording::{MessageStep, Recorder};
use zonemq_requests::Lease;
use zonemq_wal::GroupId;
use zonemq_world::Network;

use crate::transport::connection::Connector;
use crate::transport::dial::Dialer;
use crate::transport::exclusion::PeerReport;
use crate::transport::frame::{Frame, FrameContent, Service, TrafficClass};
use crate::transport::handshake::Greeting;
use crate::transport::identity::NodeIdentity;
use crate::transport::leases::{RenewalReply, RenewalRequest};
use crate::transport::link_security::LinkKeyError;
use crate::transport::message_trace;
use crate::transport::peer::PeerAddresses;
use crate::transport::pending_rpcs::{PendingRpcs, ReplySink};
use crate::transport::reachability::Reachability;
use crate::types::NodeId;

const WAITING_FRAMES: usize = 1024;
const WAITING_REPLIES: usize = 64;

/// Why an RPC has failed. It may have taken effect nevertheless.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RpcError {
    /// The node is unknown.
    #[error("node {0} is not a member of this cluster")]
    UnknownNode(NodeId),
    /// Too many requests are waiting to be sent.
    #[error("too many requests are waiting for the connection to node {0}")]
    Busy(NodeId),
    /// There is no connection, or it was lost.
    #[error("the connection to node {0} was lost")]
    Disconnected(NodeId),
    /// The peer has refused the request.
    #[error("node {0} refused: {1}")]
    Refused(NodeId, String),
    /// The peer has sent an unexpected frame.
    #[error("node {0} sent an unexpected answer")]
    OutOfTurn(NodeId),
}

/// The handle of an RPC client. A task of its own owns the connection.
#[derive(Clone, Debug)]
pub(crate) struct RpcClient {
    node: NodeId,
    frames: mpsc::Sender<Frame>,
    pending: Arc<PendingRpcs>,
    next_rpc_id: Arc<AtomicU64>,
    pub(crate) reach: Arc<Reachability>,
    recorder: Recorder,
}

impl RpcClient {
    pub(crate) fn start<N: Network>(
        network: N,
        me: &NodeIdentity,
        node: NodeId,
        class: TrafficClass,
        peer_addresses: watch::Receiver<PeerAddresses>,
        peer_report: watch::Sender<PeerReport>,
    ) -> Result<RpcClient, LinkKeyError> {
        let (frames, waiting) = mpsc::channel(WAITING_FRAMES);
        let pending = Arc::new(PendingRpcs::default());
        let reach = Arc::new(Reachability::new(node, class));
        let greeting = Greeting::new(&me.cluster, me.node, node);
        let connection = Connector {
            dialer: Dialer {
                network,
                modes: me.security.modes_for(node)?,
                is_for_requests: class == TrafficClass::Request,
            },
            peer_addresses,
            greeting: greeting.listening_at(me.at.clone()),
            cluster_id: me.cluster_id.clone(),
            disk_times: me.disk_times.clone(),
            pending: pending.clone(),
            reach: reach.clone(),
            peer_report,
            ticks: me.ticks,
        };
        tokio::spawn(connection.run(waiting));
        Ok(RpcClient {
            node,
            frames,
            pending,
            next_rpc_id: Arc::new(AtomicU64::new(1)),
            reach,
            recorder: me.recorder.clone(),
        })
    }

    /// Sends a request and waits for the reply.
    pub(crate) async fn call(&self, service: Service, group: GroupId, message: Bytes) -> Result<Bytes, RpcError> {
        let (reply, replied) = oneshot::channel();
        let rpc_id = self.register(ReplySink::Call(reply, Lease::current()));
        // If this future is dropped before the reply, the guard cancels the call.
        let mut is_over = DropGuard::new(false, |is_over| self.close(rpc_id, is_over));
        self.note(MessageStep::Ask, service, group, (rpc_id, 0));
        self.send(rpc_id, FrameContent::Call(service, group, message)).await?;
        let answer = replied.await;
        *is_over = true;
        match answer {
            Ok(FrameContent::Reply(message)) => {
                self.note(MessageStep::Answered, service, group, (rpc_id, 0));
                Ok(message)
            }
            Ok(FrameContent::Reset(reason)) => Err(self.refused(&reason)),
            Ok(_) => Err(RpcError::OutOfTurn(self.node)),
            Err(_) => Err(RpcError::Disconnected(self.node)),
        }
    }

    /// Tells the peer which of these calls are still open.
    pub(crate) fn renew(&self, (connection, ids): &RenewalRequest) -> RenewalReply {
        let is_current = self.reach.connection() == Some(*connection);
        let open = self.pending.locked();
        ids.iter().map(|id| open.get(id).filter(|_| is_current).map(ReplySink::grant)).collect()
    }

    /// Asks the peer for a sign of life, which [`Reachability`] notes. Sends nothing while other frames wait.
    pub(crate) fn ping(&self) {
        self.send_ping(FrameContent::Ping);
    }

    pub(crate) fn send_ping(&self, content: FrameContent) {
        // Send only if no frame waits. Those get a response too, and pings must not pile up while there is no
        // connection.
        if self.frames.capacity() == WAITING_FRAMES {
            let _ = self.frames.try_send(Frame { rpc_id: 0, content });
        }
    }

    fn note(&self, step: MessageStep, service: Service, group: GroupId, number: (u64, u32)) {
        let recorder = &self.recorder.of_group(group.0);
        message_trace::note(recorder, step, self.node, service, number);
    }

    fn register(&self, replies: ReplySink) -> u64 {
        let rpc_id = self.next_rpc_id.fetch_add(1, Ordering::Relaxed);
        debug_assert!(rpc_id != 0, "id 0 is for the connection itself");
        self.pending.locked().insert(rpc_id, replies);
        rpc_id
    }

    fn refused(&self, reason: &[u8]) -> RpcError {
        RpcError::Refused(self.node, String::from_utf8_lossy(reason).into_owned())
    }

    /// Opens a stream.
    pub(crate) fn open(&self, service: Service, group: GroupId) -> Result<(StreamSender, StreamReceiver), RpcError> {
        let (replies, receiver) = mpsc::channel(WAITING_REPLIES);
        let rpc_id = self.register(ReplySink::Stream(replies));
        let receiver = StreamReceiver {
            service,
            group,
            rpc_id,
            client: self.clone(),
            replies: receiver,
            received: 0,
            ended: false,
        };
        let open = Frame { rpc_id, content: FrameContent::Open(service, group) };
        match self.frames.try_send(open) {
            Ok(()) => {
                Ok((StreamSender { service, group, rpc_id, sent: AtomicU32::new(0), client: self.clone() }, receiver))
            }
            Err(mpsc::error::TrySendError::Full(_)) => Err(RpcError::Busy(self.node)),
            Err(mpsc::error::TrySendError::Closed(_)) => Err(RpcError::Disconnected(self.node)),
        }
    }

    async fn send(&self, rpc_id: u64, content: FrameContent) -> Result<(), RpcError> {
        self.frames.send(Frame { rpc_id, content }).await.map_err(|_| RpcError::Disconnected(self.node))
    }

    /// Ends an RPC on this side. The peer is notified, unless it has ended its own side already.
    fn close(&self, rpc_id: u64, is_over: bool) {
        self.pending.locked().remove(&rpc_id);
        if !is_over {
            // If the queue is full, the peer is not told, and its reply will be dropped here.
            let _ = self
                .frames
                .try_send(Frame { rpc_id, content: FrameContent::Reset(Bytes::from_static(b"the caller went away")) });
        }
    }
}

/// Sends the messages of a stream.
#[derive(Debug)]
pub(crate) struct StreamSender {
    service: Service,
    group: GroupId,
    rpc_id: u64,
    /// The number of messages that were sent so far.
    sent: AtomicU32,
    client: RpcClient,
}

impl StreamSender {
    /// Waits for room in the queue, not for delivery.
    pub(crate) async fn send(&self, message: Bytes) -> Result<(), RpcError> {
        self.send_frame(FrameContent::Message(message)).await
    }

    /// Sends a message in parts, which the peer reads as one.
    pub(crate) async fn send_parts(&self, parts: Vec<Bytes>) -> Result<(), RpcError> {
        self.send_frame(FrameContent::Parts(parts)).await
    }

    async fn send_frame(&self, message: FrameContent) -> Result<(), RpcError> {
        let number = (self.rpc_id, self.sent.fetch_add(1, Ordering::Relaxed));
        self.client.note(MessageStep::Ask, self.service, self.group, number);
        self.client.send(self.rpc_id, message).await
    }

    pub(crate) async fn end(&self) -> Result<(), RpcError> {
        self.client.send(self.rpc_id, FrameContent::End).await
    }
}

/// Receives the messages of a stream. Dropping it before the end cancels the stream.
#[derive(Debug)]
pub(crate) struct StreamReceiver {
    service: Service,
    group: GroupId,
    rpc_id: u64,
    client: RpcClient,
    replies: mpsc::Receiver<FrameContent>,
    /// The number of messages that were received so far.
    received: u32,
    ended: bool,
}

impl StreamReceiver {
    /// Returns the next message; `None` after the last one.
    pub(crate) async fn next(&mut self) -> Result<Option<Bytes>, RpcError> {
        let node = self.client.node;
        match self.replies.recv().await {
            Some(FrameContent::Message(message)) => {
                let number = (self.rpc_id, self.received);
                self.received = self.received.wrapping_add(1);
                self.client.note(MessageStep::Answered, self.service, self.group, number);
                Ok(Some(message))
            }
            Some(FrameContent::End) => {
                self.ended = true;
                Ok(None)
            }
            Some(FrameContent::Reset(reason)) => {
                self.ended = true;
                Err(self.client.refused(&reason))
            }
            Some(
                FrameContent::Greeting(_)
                | FrameContent::Call(..)
                | FrameContent::Reply(_)
                | FrameContent::Open(..)
                | FrameContent::Parts(_)
                | FrameContent::Ping
                | FrameContent::Pong
                | FrameContent::PaddedPing(_)
                | FrameContent::Grant(_)
                | FrameContent::Clock,
            ) => Err(RpcError::OutOfTurn(node)),
            None => {
                self.ended = true;
                Err(RpcError::Disconnected(node))
            }
        }
    }
}

impl Drop for StreamReceiver {
    fn drop(&mut self) {
        self.client.close(self.rpc_id, self.ended);
    }
}

#[cfg(test)]
pub(crate) mod tests;
