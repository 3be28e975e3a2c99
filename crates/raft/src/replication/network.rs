//! openraft's network interface. Votes and heartbeats use a connection of their own; appends are one ordered, pipelined
//! stream.
//!
//! Much of this module works around limits of openraft: the README of this crate lists all of them.

use std::time::Duration;

use bytes::Bytes;
use futures_util::future::{BoxFuture, FutureExt};
use futures_util::stream::{BoxStream, FuturesUnordered};
use futures_util::{Stream, StreamExt, stream};
use openraft::errors::{ReplicationClosed, StreamingError, Unreachable};
use openraft::network::RPCOption;
use openraft::raft::{SnapshotResponse, TransferLeaderRequest, TransferLeaderResponse};
use openraft::{EmptyNode, OptionalSend, RaftNetworkFactory, RaftNetworkV2};
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::time::timeout;
use zonemq_bug_injection::{Bug, is_injected};
use zonemq_wal::GroupId;

use crate::background::Pace;
use crate::codec;
use crate::elections::SharedMachine;
use crate::elections::heartbeat_replies::HeartbeatReplies;
use crate::elections::node_heartbeats::NodeHeartbeats;
use crate::members::Membership;
use crate::raft::message_summary;
use crate::repair::acknowledged_index::Acknowledged;
use crate::replication::append_entries;
use crate::replication::append_stream::{Appending, decode_reply, lacks_committed, lag, next_to_send, rpc_failed};
use crate::snapshots::file::Snapshot;
use crate::snapshots::file::SnapshotFile;
use crate::snapshots::transfer;
use crate::storage::log_store::LogStore;
use crate::timing::HEARTBEAT_INTERVAL;
use crate::transport::frame::Service;
use crate::transport::peers::Peers;
use crate::transport::rpc_client::RpcError;
use crate::transport::send_window::SendWindow;
use crate::types::{
    AppendRequest, AppendResult, NodeId, RaftRpcError, RaftVoteRequest, TypeConfig, Vote, VoteRequest, VoteResponse,
};

/// Creates the clients with which openraft reaches the peers of one group.
#[derive(Clone)]
pub(crate) struct PeerNetwork {
    pub(crate) peers: Peers,
    pub(crate) group: GroupId,
    /// The source of the message bodies of a snapshot.
    pub(crate) log: LogStore,
    pub(crate) acknowledged: Acknowledged,
    pub(crate) membership: Membership,
    pub(crate) machine: SharedMachine,
    pub(crate) first_copy_pace: Pace,
    pub(crate) heartbeats: NodeHeartbeats,
    pub(crate) heartbeat_replies: HeartbeatReplies,
}

impl RaftNetworkFactory<TypeConfig> for PeerNetwork {
    type Network = PeerClient;

    async fn new_client(&mut self, target: NodeId, _node: &EmptyNode) -> PeerClient {
        PeerClient { network: self.clone(), target, append_service: Service::Append }
    }

    async fn new_heartbeat_client(&mut self, target: NodeId, node: &EmptyNode) -> PeerClient {
        PeerClient { append_service: Service::Heartbeat, ..self.new_client(target, node).await }
    }
}

/// The client for one peer in one group.
pub(crate) struct PeerClient {
    network: PeerNetwork,
    target: NodeId,
    /// The service by which this client sends appends: `Append`, or `Heartbeat` for appends without entries.
    append_service: Service,
}

impl PeerClient {
    async fn call<Q: Serialize, R: DeserializeOwned>(
        &self,
        service: Service,
        request: &Q,
        option: &RPCOption,
    ) -> Result<R, RaftRpcError> {
        let reply = self.ask(service, codec::encode(request).into(), option).await?;
        codec::decode(&reply).map_err(|error| rpc_failed(&error))
    }

    async fn ask(&self, service: Service, message: Bytes, option: &RPCOption) -> Result<Bytes, RaftRpcError> {
        let network = &self.network;
        let call = network.peers.call(self.target, service, network.group, message);
        let reply = timeout(option.hard_ttl(), call).await;
        reply.map_err(|elapsed| rpc_failed(&elapsed))?.map_err(|error| rpc_failed(&error))
    }

    /// Sends one append outside of a stream.
    async fn append(&self, request: AppendRequest, option: &RPCOption) -> Result<AppendResult, RaftRpcError> {
        let network = &self.network;
        self.describe_append(self.append_service, &request);
        let message = append_entries::encode(request).concat().into();
        let reply = self.ask(self.append_service, message, option).await?;
        decode_reply(&reply, network.membership.me, self.target)
    }

    /// Repeats a heartbeat until the follower has answered one, or a call has failed. openraft sends the next one only
    /// after an answer, and a distant follower would hear too few to keep its leader.
    async fn heartbeat(&self, request: AppendRequest) -> Result<AppendResult, RaftRpcError> {
        let network = &self.network;
        let service =
            if network.heartbeats.is_idle(network.group) { Service::IdleHeartbeat } else { Service::Heartbeat };
        self.describe_append(service, &request);
        let message = Bytes::from(append_entries::encode(request).concat());
        let mut sent = FuturesUnordered::new();
        loop {
            let message = message.clone();
            sent.push(network.peers.call(self.target, service, network.group, message));
            // There is at least one call, so this is never `None`.
            if let Ok(Some(answer)) = timeout(HEARTBEAT_INTERVAL.get(), sent.next()).await {
                if let Err(RpcError::Refused(..)) = answer {
                    network.heartbeat_replies.note_refusal(self.target);
                }
                let answer = answer.map_err(|error| rpc_failed(&error))?;
                let result = decode_reply(&answer, network.membership.me, self.target)?;
                if result.is_ok() {
                    network.heartbeat_replies.note_acceptance(self.target);
                }
                return Ok(result);
            }
        }
    }

    fn describe_append(&self, service: Service, request: &AppendRequest) {
        let network = &self.network;
        let recorder = &network.peers.me.recorder_of(network.group);
        message_summary::record_append(recorder, self.target, service, request);
    }

    /// Whether the leader and the followers that are ahead of this one form a majority.
    fn may_lag(&self) -> bool {
        let network = &self.network;
        let members = network.membership.now();
        let ahead = network.acknowledged.ahead_of(self.target);
        members.is_majority(|node| node == network.membership.me || ahead.contains(&node))
    }
}

impl RaftNetworkV2<TypeConfig> for PeerClient {
    type SnapshotData = SnapshotFile;

    async fn append_entries(
        &mut self,
        request: AppendRequest,
        option: RPCOption,
    ) -> Result<AppendResult, RaftRpcError> {
        self.append(request, &option).await
    }

    fn stream_append<S>(
        &mut self,
        input: S,
        option: RPCOption,
    ) -> BoxFuture<'_, Result<BoxStream<'_, Result<AppendResult, RaftRpcError>>, RaftRpcError>>
    where
        S: Stream<Item = AppendRequest> + OptionalSend + Unpin + 'static,
    {
        // openraft's stream must not be polled after its end.
        let mut input = input.fuse();
        async move {
            let network = &self.network;
            let Some(mut first) = input.next().await else {
                return Ok(stream::empty().boxed());
            };
            if self.append_service == Service::Heartbeat {
                // openraft never gives a heartbeat up, and a follower whose disk stalls still answers pings.
                let answer = timeout(option.hard_ttl(), self.heartbeat(first)).await;
                let answer = answer.map_err(|elapsed| rpc_failed(&elapsed))??;
                return Ok(stream::iter([Ok(answer)]).boxed());
            }
            if network.peers.are_entries_paused(self.target, network.group) {
                // A request without entries needs no space, and tells a new leader whether a snapshot is needed.
                first.entries.clear();
                let answer = self.append(first, &option).await?;
                if answer.is_ok() {
                    let resumed = network.peers.until_entries_resume(self.target, network.group);
                    if timeout(PAUSED_FOLLOWER_CHECK_INTERVAL, resumed).await.is_err() {
                        // Only after an error does openraft decide again whether a snapshot is needed, and purge the
                        // entries that it has meant to send.
                        let paused = rpc_failed(&no_space_error(self.target));
                        return Ok(stream::iter([Ok(answer), Err(paused)]).boxed());
                    }
                }
                return Ok(stream::iter([Ok(answer)]).boxed());
            }
            let (sender, receiver) = network
                .peers
                .open(self.target, self.append_service, network.group)
                .map_err(|error| rpc_failed(&error))?;
            let target = self.target;
            let client = &*self;
            let requests = async move {
                let mut next = Some(first);
                let window = SendWindow::new();
                while let Some(request) = next {
                    if network.peers.are_entries_paused(target, network.group) {
                        return Err(no_space_error(target));
                    }
                    client.describe_append(client.append_service, &request);
                    let is_catching_up = lacks_committed(&request);
                    let pieces = window.admit_if_large(append_entries::encode(request)).await;
                    sender.send_parts(pieces).await?;
                    if !is_catching_up && client.may_lag() {
                        lag(&network.acknowledged).await;
                    }
                    next = next_to_send(&mut input).await;
                }
                sender.end().await
            };
            let appending = Appending {
                requests: Some(requests.boxed()),
                receiver,
                me: network.membership.me,
                target,
                acknowledged: network.acknowledged.clone(),
            };
            Ok(stream::unfold(Some(appending), Appending::next).boxed())
        }
        .boxed()
    }

    async fn vote(&mut self, request: RaftVoteRequest, option: RPCOption) -> Result<VoteResponse, RaftRpcError> {
        let network = &self.network;
        let request = VoteRequest::from(request);
        // The candidate has collected this vote before openraft began its election (`elections/machine/candidate.rs`).
        if network.machine.locked().has_vote_of(self.target, &request)
            || (is_injected(Bug::LeaderRestored) && !request.leadership_transfer)
        {
            return Ok(VoteResponse::new(request.vote, request.last_log_id, true));
        }
        if request.leadership_transfer {
            // Defer this node's own election once more, since a last message of the old leader may have ended the
            // deferral.
            let took = network.log.vote_took();
            network.machine.update(|it, now| it.await_transfer(now, took));
        }
        let recorder = &network.peers.me.recorder_of(network.group);
        message_summary::record_vote_request(recorder, self.target, Service::Vote, &request);
        self.call(Service::Vote, &request, &option).await
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        let network = &self.network;
        if is_injected(Bug::SnapshotNotSent) {
            return Err(StreamingError::Closed(cancel.await));
        }
        let sent = transfer::send(
            &network.peers,
            self.target,
            network.group,
            &network.log,
            &network.first_copy_pace,
            vote,
            snapshot,
        );
        tokio::select! {
            sent = sent => sent.map_err(|error| StreamingError::Unreachable(Unreachable::new(&error))),
            closed = cancel => Err(StreamingError::Closed(closed)),
        }
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<TypeConfig>, RaftRpcError> {
        self.call(Service::TransferLeader, &request, &option).await
    }
}

/// How often openraft checks what a paused follower needs.
const PAUSED_FOLLOWER_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The error for a follower whose entries are paused.
fn no_space_error(target: NodeId) -> RpcError {
    RpcError::Refused(target, "its disk or memory is full".to_owned())
}
