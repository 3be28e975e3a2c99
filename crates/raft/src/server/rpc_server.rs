//! The server side of the RPCs on one connection. An RPC ends when the peer cancels it or the connection is lost.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::sync::Arc;
use std::sync::atomic::AtomicU32;

use bytes::Bytes;
use parking_lot::RwLock;
use tokio::sync::oneshot::error::TryRecvError;
use tokio::sync::{mpsc, oneshot};
use tokio::task::{AbortHandle, JoinSet};
use zonemq_recording::{MessageStep, Recorder};
use zonemq_requests::Lease;
use zonemq_wal::GroupId;

use crate::codec;
use crate::elections::node_heartbeats::NodeHeartbeat;
use crate::server::rpc_handlers::GroupService;
use crate::transport::frame::{Frame, Service};
use crate::transport::leases::Leases;
use crate::transport::message_trace;
use crate::transport::peers::Peers;
use crate::transport::responder::{Refusal, RequestStream, Responder};
use crate::types::NodeId;

/// How many messages of one stream may wait to be handled. More of them block the connection.
const MAX_QUEUED_MESSAGES: usize = 16;
/// The least number of tracked RPCs at which the finished RPCs are removed.
const MIN_SWEEP_THRESHOLD: usize = 64;

/// A request that another node has forwarded: a client request for the leader, or a request for a view of this node.
#[derive(Debug)]
#[allow(missing_docs, reason = "plain data")]
pub struct ForwardedRequest {
    pub from: NodeId,
    pub group: GroupId,
    /// The request, as given to [`crate::Peers::forward`] or [`crate::Peers::inspect`].
    pub request: Bytes,
    pub reply: ReplyTo,
    /// The [`Lease`] of a forwarded client request. `None` for a view, or a request without one.
    pub lease: Option<Lease>,
}

/// Sends the reply to a [`ForwardedRequest`]. If it is dropped, the other node learns that there is none.
#[derive(Debug)]
pub struct ReplyTo {
    /// `None` once the reply is sent.
    responder: Option<Responder>,
    /// Never receives a value: it closes when the other node has stopped waiting.
    gone: oneshot::Receiver<Infallible>,
}

impl ReplyTo {
    /// Sends the reply. If the other node has just stopped waiting, it will ask again.
    pub async fn send(mut self, reply: Bytes) {
        if let Some(responder) = self.responder.take() {
            responder.answer(Ok(reply)).await;
        }
    }

    /// Resolves when the other node has stopped waiting.
    pub async fn closed(&mut self) {
        let _ = (&mut self.gone).await;
    }
}

impl Drop for ReplyTo {
    fn drop(&mut self) {
        let is_cancelled = matches!(self.gone.try_recv(), Err(TryRecvError::Closed));
        if let Some(responder) = self.responder.take().filter(|_| !is_cancelled) {
            responder.refuse_at_once("this node is shutting down".to_owned());
        }
    }
}

/// The groups that run on this node. Clones share them.
#[derive(Clone, Debug, Default)]
pub(crate) struct ServedGroups(Arc<RwLock<BTreeMap<GroupId, Arc<GroupService>>>>);

impl ServedGroups {
    /// Begins to serve a group, or with `None` stops serving it.
    pub(crate) fn set(&self, group: GroupId, service: Option<GroupService>) {
        let mut groups = self.0.write();
        match service {
            Some(service) => groups.insert(group, Arc::new(service)),
            None => groups.remove(&group),
        };
    }
}

/// The handlers for the RPCs of all connections.
#[derive(Debug)]
pub(crate) struct Services {
    pub(crate) groups: ServedGroups,
    pub(crate) peers: Peers,
    pub(crate) forwarded: mpsc::Sender<ForwardedRequest>,
    pub(crate) inspections: mpsc::Sender<ForwardedRequest>,
}

impl Services {
    /// Passes the heartbeat of a node on to the groups that it lists. Errors are ignored: a group that is missing here,
    /// or follows another leader, says so in its answer to the next heartbeat of Raft.
    fn handle_node_heartbeat(&self, message: &[u8]) -> Result<Bytes, Refusal> {
        let heartbeat: NodeHeartbeat = codec::decode(message).map_err(|error| error.to_string())?;
        for (group, vote) in heartbeat {
            let _ = self.group(GroupId(group)).and_then(|group| group.check_leader(&vote));
        }
        Ok(Bytes::new())
    }

    /// Answers a call that may take a while.
    async fn answer(&self, from: NodeId, service: Service, group: GroupId, message: Bytes) -> Result<Bytes, Refusal> {
        if service == Service::IndirectProbe {
            let target = codec::decode(&message).map_err(|error| error.to_string())?;
            return Ok(codec::encode(&self.peers.probe(target).await).into());
        }
        self.group(group)?.answer(from, service, message).await
    }

    fn group(&self, group: GroupId) -> Result<Arc<GroupService>, Refusal> {
        let groups = self.groups.0.read();
        let known = groups.get(&group).cloned();
        known.ok_or_else(|| format!("there is no group {} here", group.0))
    }
}

/// An RPC that is not finished.
#[derive(Debug)]
enum RunningRpc {
    /// A call that is handled here.
    Call(AbortHandle),
    /// A forwarded request. Dropping the sender tells its handler that the peer has cancelled it.
    Forwarded(oneshot::Sender<Infallible>),
    /// A stream, which accepts messages until the peer ends its side.
    Stream {
        service: Service,
        group: GroupId,
        messages: Option<mpsc::Sender<Bytes>>,
        /// The number of messages that were received so far.
        received: u32,
        task: AbortHandle,
    },
}

impl RunningRpc {
    fn is_finished(&self) -> bool {
        match self {
            RunningRpc::Call(task) | RunningRpc::Stream { task, .. } => task.is_finished(),
            RunningRpc::Forwarded(caller) => caller.is_closed(),
        }
    }
}

/// The RPCs of one connection. Their tasks end with it.
#[derive(Debug)]
pub(crate) struct RunningRpcs {
    services: Arc<Services>,
    peer: NodeId,
    frames: mpsc::Sender<Frame>,
    recorder: Recorder,
    leases: Arc<Leases>,
    running: JoinSet<()>,
    by_id: BTreeMap<u64, RunningRpc>,
    /// The number of tracked RPCs at which the finished ones are removed next.
    sweep_threshold: usize,
}

impl RunningRpcs {
    pub(crate) fn new(
        services: Arc<Services>,
        peer: NodeId,
        frames: mpsc::Sender<Frame>,
        recorder: Recorder,
        leases: Arc<Leases>,
    ) -> RunningRpcs {
        RunningRpcs {
            services,
            peer,
            frames,
            recorder,
            leases,
            running: JoinSet::new(),
            by_id: BTreeMap::new(),
            sweep_threshold: MIN_SWEEP_THRESHOLD,
        }
    }

    fn insert(&mut self, rpc_id: u64, rpc: RunningRpc) {
        while self.running.try_join_next().is_some() {}
        if self.by_id.len() >= self.sweep_threshold {
            self.by_id.retain(|_, rpc| !rpc.is_finished());
            // Doubling the threshold keeps the cost of these sweeps constant for each RPC, on average.
            self.sweep_threshold = MIN_SWEEP_THRESHOLD + 2 * self.by_id.len();
        }
        self.by_id.insert(rpc_id, rpc);
    }

    /// Starts a call.
    pub(crate) async fn ask(&mut self, rpc_id: u64, service: Service, group: GroupId, message: Bytes) {
        self.note_request(service, group, (rpc_id, 0));
        let responder = self.responder(rpc_id, service, group);
        match service {
            // Waits while many requests are being forwarded, which slows the peer's clients down.
            Service::Forward => {
                let forwarded = self.register_forwarded(responder, group, message);
                // If this node is stopping, the request is dropped and the peer is notified.
                let _ = self.services.forwarded.send(forwarded).await;
            }
            // Waits in a task of its own: views may be slow, and client requests must not wait behind them.
            Service::Inspect => {
                let forwarded = self.register_forwarded(responder, group, message);
                let services = self.services.clone();
                self.running.spawn(async move { drop(services.inspections.send(forwarded).await) });
            }
            Service::NodeHeartbeat => responder.answer(self.services.handle_node_heartbeat(&message)).await,
            Service::Probe | Service::LargeProbe => responder.answer(Ok(message)).await,
            Service::PreVote
            | Service::Vote
            | Service::TransferLeader
            | Service::Heartbeat
            | Service::IdleHeartbeat
            | Service::Append
            | Service::Snapshot
            | Service::Contents
            | Service::Entries
            | Service::FetchSnapshot
            | Service::Backup
            | Service::Acknowledged
            | Service::StateHash
            | Service::DataStatus
            | Service::Bootstrap
            | Service::Renewal
            | Service::IndirectProbe
            | Service::Time => self.answer(responder, group, message),
        }
    }

    fn note_request(&self, service: Service, group: GroupId, number: (u64, u32)) {
        let step = MessageStep::Asked;
        let recorder = &self.recorder.of_group(group.0);
        message_trace::note(recorder, step, self.peer, service, number);
    }

    fn responder(&self, rpc_id: u64, service: Service, group: GroupId) -> Responder {
        Responder {
            node: self.peer,
            service,
            rpc_id,
            sent: AtomicU32::new(0),
            recorder: self.recorder.of_group(group.0),
            frames: self.frames.clone(),
        }
    }

    fn register_forwarded(&mut self, responder: Responder, group: GroupId, request: Bytes) -> ForwardedRequest {
        let (caller, gone) = oneshot::channel();
        self.insert(responder.rpc_id, RunningRpc::Forwarded(caller));
        let is_request = responder.service == Service::Forward;
        let lease = is_request.then(|| self.leases.begin(responder.rpc_id)).flatten();
        let responder = Some(responder);
        ForwardedRequest { from: self.peer, group, request, reply: ReplyTo { responder, gone }, lease }
    }

    fn answer(&mut self, responder: Responder, group: GroupId, message: Bytes) {
        let services = self.services.clone();
        let rpc_id = responder.rpc_id;
        let task = self.running.spawn(async move {
            let answered = services.answer(responder.node, responder.service, group, message).await;
            responder.answer(answered).await;
        });
        self.insert(rpc_id, RunningRpc::Call(task));
    }

    /// Starts a stream.
    pub(crate) fn open(&mut self, rpc_id: u64, service: Service, group: GroupId) {
        let (messages, incoming) = mpsc::channel(MAX_QUEUED_MESSAGES);
        let responder = self.responder(rpc_id, service, group);
        let rpc = RequestStream { responder, incoming };
        let services = self.services.clone();
        let task = self.running.spawn(async move {
            match services.group(group) {
                Ok(group) => group.serve(rpc).await,
                Err(refusal) => rpc.responder.refuse(refusal).await,
            }
        });
        let rpc = RunningRpc::Stream { service, group, messages: Some(messages), received: 0, task };
        self.insert(rpc_id, rpc);
    }

    /// Passes on a message of a stream. Waits if many messages are not handled yet.
    pub(crate) async fn message(&mut self, rpc_id: u64, message: Bytes) {
        if let Some(RunningRpc::Stream { service, group, messages: Some(messages), received, .. }) =
            self.by_id.get_mut(&rpc_id)
        {
            let service = *service;
            let group = *group;
            let number = (rpc_id, *received);
            *received = received.wrapping_add(1);
            let messages = messages.clone();
            self.note_request(service, group, number);
            // The handler may have ended the stream already.
            let _ = messages.send(message).await;
        }
    }

    /// Records that the peer has ended its side of a stream.
    pub(crate) fn end(&mut self, rpc_id: u64) {
        if let Some(RunningRpc::Stream { messages, .. }) = self.by_id.get_mut(&rpc_id) {
            *messages = None;
        }
    }

    /// Aborts an RPC that the peer has cancelled.
    pub(crate) fn reset(&mut self, rpc_id: u64) {
        match self.by_id.remove(&rpc_id) {
            Some(RunningRpc::Call(task) | RunningRpc::Stream { task, .. }) => task.abort(),
            Some(RunningRpc::Forwarded(_)) | None => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_clock::clock;
    use crate::transport::frame::FrameContent;
    use crate::transport::peers::tests::peers;

    const GROUP: GroupId = GroupId(0);

    /// The RPCs of a node without groups, its forwarded requests, and the frames that it sends.
    fn rpcs() -> (RunningRpcs, mpsc::Receiver<ForwardedRequest>, mpsc::Receiver<Frame>) {
        let (forwarded, passed_on) = mpsc::channel(1);
        let inspections = forwarded.clone();
        let services = Services { groups: ServedGroups::default(), peers: peers().0, forwarded, inspections };
        let (frames, written) = mpsc::channel(1);
        (
            RunningRpcs::new(Arc::new(services), 2, frames, Recorder::default(), Arc::new(Leases::new(1, clock()))),
            passed_on,
            written,
        )
    }

    async fn forward(rpcs: &mut RunningRpcs, number: u64) {
        let request = Bytes::from_static(b"request");
        let service = Service::Forward;
        rpcs.ask(number, service, GROUP, request).await;
    }

    fn refusal(frame: Frame) -> String {
        match frame.content {
            FrameContent::Reset(reason) => String::from_utf8_lossy(&reason).into_owned(),
            other => panic!("no refusal: {other:?}"),
        }
    }

    #[tokio::test]
    async fn forwarded_calls_are_answered_by_their_handler() {
        let (mut rpcs, mut passed_on, mut written) = rpcs();
        forward(&mut rpcs, 7).await;
        let taken = passed_on.recv().await.unwrap();
        assert_eq!(taken.request, Bytes::from_static(b"request"));
        let answer = Bytes::from_static(b"answer");
        taken.reply.send(answer.clone()).await;
        let frame = written.recv().await.unwrap();
        assert_eq!(frame.rpc_id, 7);
        assert_eq!(frame.content, FrameContent::Reply(answer));
    }

    #[tokio::test]
    async fn rpc_handlers_notice_canceled_calls() {
        let (mut rpcs, mut passed_on, mut written) = rpcs();
        forward(&mut rpcs, 7).await;
        let mut taken = passed_on.recv().await.unwrap();
        rpcs.reset(7);
        taken.reply.closed().await;
        drop(taken);
        assert!(written.try_recv().is_err());
    }

    #[tokio::test]
    async fn rpc_gets_an_error_if_its_handler_is_dropped_or_its_raft_group_is_unknown() {
        let (mut rpcs, mut passed_on, mut written) = rpcs();
        forward(&mut rpcs, 7).await;
        drop(passed_on.recv().await.unwrap());
        let refused = refusal(written.recv().await.unwrap());
        assert!(refused.contains("shutting down"), "{refused}");
        let message = Bytes::new();
        let service = Service::StateHash;
        rpcs.ask(8, service, GROUP, message).await;
        let refused = refusal(written.recv().await.unwrap());
        assert!(refused.contains("no group 0"), "{refused}");
    }

    #[tokio::test]
    async fn pending_console_queries_do_not_delay_client_requests() {
        let (inspections, _not_taken) = mpsc::channel(1);
        let (forwarded, mut passed_on) = mpsc::channel(1);
        let services = Services { groups: ServedGroups::default(), peers: peers().0, forwarded, inspections };
        let (frames, _written) = mpsc::channel(1);
        let mut rpcs =
            RunningRpcs::new(Arc::new(services), 2, frames, Recorder::default(), Arc::new(Leases::new(1, clock())));
        for number in 0..10 {
            let service = Service::Inspect;
            rpcs.ask(number, service, GROUP, Bytes::new()).await;
        }
        forward(&mut rpcs, 10).await;
        assert!(passed_on.recv().await.is_some());
    }

    #[tokio::test]
    async fn rpc_server_forgets_finished_calls() {
        let (mut rpcs, mut passed_on, mut written) = rpcs();
        for number in 0..10_000 {
            forward(&mut rpcs, number).await;
            let taken = passed_on.recv().await.unwrap();
            taken.reply.send(Bytes::new()).await;
            written.recv().await.unwrap();
        }
        assert!(rpcs.by_id.len() <= MIN_SWEEP_THRESHOLD);
    }
}
