//! openraft's network interface. Votes and heartbeats use a connection of their own; appends are one ordered, pipelined
//! stream.
//!
//! Much of this works around limits of openraft: the README of this crate lists all of them.

use std::pin::Pin;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::{BoxFuture, FutureExt};
use futures_util::stream::{BoxStream, FuturesUnordered};
use futures_util::{Stream, StreamExt, stream};
use openraft::error::{ReplicationClosed, StreamingError, Unreachable};
use openraft::network::RPCOption;
use openraft::raft::{
    AppendEntriesResponse, SnapshotResponse, StreamAppendError, TransferLeaderRequest,
    TransferLeaderResponse,
};
use openraft::{EmptyNode, OptionalSend, RaftNetworkFactory, RaftNetworkV2};
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::time::{Instant, sleep, timeout, timeout_at};
use zonemq_wal::GroupId;

use crate::background::Pace;
use crate::codec;
use crate::elections::candidate::Candidacy;
use crate::elections::timing::{HEARTBEAT_INTERVAL, LEADER_LEASE};
use crate::membership::members::Membership;
use crate::repair::acknowledged_index::Acknowledged;
use crate::replication::append_entries;
use crate::snapshots::file::Snapshot;
use crate::snapshots::file::SnapshotFile;
use crate::snapshots::transfer;
use crate::storage::log_store::LogStore;
use crate::transport::frame::Service;
use crate::transport::message_trace;
use crate::transport::peers::Peers;
use crate::transport::rpc_client::{RpcError, StreamReceiver};
use crate::types::{
    AppendRequest, NodeId, RaftRpcError, StreamAppendResult, TypeConfig, Vote, VoteRequest,
    VoteResponse,
};

/// Creates the clients with which openraft reaches the peers of one group.
pub(crate) struct PeerNetwork {
    pub(crate) peers: Peers,
    pub(crate) group: GroupId,
    pub(crate) log: LogStore,
    pub(crate) acknowledged: Acknowledged,
    pub(crate) membership: Membership,
    pub(crate) candidacy: Candidacy,
    pub(crate) first_copy_pace: Pace,
}

impl RaftNetworkFactory<TypeConfig> for PeerNetwork {
    type Network = PeerClient;

    async fn new_client(&mut self, target: NodeId, _node: &EmptyNode) -> PeerClient {
        PeerClient {
            peers: self.peers.clone(),
            group: self.group,
            log: self.log.clone(),
            acknowledged: self.acknowledged.clone(),
            membership: self.membership.clone(),
            candidacy: self.candidacy.clone(),
            first_copy_pace: self.first_copy_pace.clone(),
            target,
            appends: Service::Append,
        }
    }

    async fn new_heartbeat_client(&mut self, target: NodeId, node: &EmptyNode) -> PeerClient {
        PeerClient {
            appends: Service::Heartbeat,
            ..self.new_client(target, node).await
        }
    }
}

/// The client for one peer in one group.
pub(crate) struct PeerClient {
    peers: Peers,
    group: GroupId,
    /// The source of the message bodies of a snapshot.
    log: LogStore,
    acknowledged: Acknowledged,
    membership: Membership,
    candidacy: Candidacy,
    first_copy_pace: Pace,
    target: NodeId,
    /// The service for its appends. A heartbeat is an append without entries.
    appends: Service,
}

fn unreachable(error: &(impl std::error::Error + 'static)) -> Unreachable<TypeConfig> {
    Unreachable::new(error)
}

fn failed(error: &RpcError) -> RaftRpcError {
    RaftRpcError::Unreachable(unreachable(error))
}

impl PeerClient {
    async fn call<Q: Serialize, R: DeserializeOwned>(
        &self,
        service: Service,
        request: &Q,
        option: &RPCOption,
    ) -> Result<R, RaftRpcError> {
        self.ask(service, codec::encode(request).into(), option)
            .await
    }

    async fn ask<R: DeserializeOwned>(
        &self,
        service: Service,
        message: Bytes,
        option: &RPCOption,
    ) -> Result<R, RaftRpcError> {
        let call = self.peers.call(self.target, service, self.group, message);
        let reply = match timeout(option.hard_ttl(), call).await {
            Ok(reply) => reply.map_err(|error| failed(&error))?,
            Err(elapsed) => return Err(RaftRpcError::Unreachable(unreachable(&elapsed))),
        };
        codec::decode(&reply).map_err(|error| RaftRpcError::Unreachable(unreachable(&error)))
    }

    /// Repeats a heartbeat until the follower has answered one. openraft sends the next one only after an answer, and a
    /// distant follower would hear too few to keep its leader.
    async fn heartbeat(&self, request: AppendRequest) -> Result<StreamAppendResult, RaftRpcError> {
        self.describe_append(&request);
        let message = Bytes::from(append_entries::encode(request).concat());
        let mut sent = FuturesUnordered::new();
        loop {
            let message = message.clone();
            sent.push(
                self.peers
                    .call(self.target, self.appends, self.group, message),
            );
            // There is at least one call, so this is never `None`.
            if let Ok(Some(answer)) = timeout(HEARTBEAT_INTERVAL, sent.next()).await {
                let answer = answer.map_err(|error| failed(&error))?;
                return codec::decode(&answer)
                    .map_err(|error| RaftRpcError::Unreachable(unreachable(&error)));
            }
        }
    }

    /// Asks a follower whether its log has the entry before this request, which needs no space there. Otherwise, a new
    /// leader would never learn that a follower with a full disk needs a snapshot.
    async fn probe(
        &self,
        request: AppendRequest,
        option: &RPCOption,
    ) -> Result<StreamAppendResult, RaftRpcError> {
        let request = AppendRequest {
            entries: Vec::new(),
            ..request
        };
        self.describe_append(&request);
        let message = append_entries::encode(request).concat().into();
        self.ask(self.appends, message, option).await
    }

    fn describe_append(&self, request: &AppendRequest) {
        let recorder = self.peers.me.recorder_of(self.group);
        message_trace::about_append(recorder, self.target, self.appends, request);
    }

    fn describe_vote(&self, service: Service, request: &VoteRequest) {
        let recorder = self.peers.me.recorder_of(self.group);
        message_trace::about_vote(recorder, self.target, service, request);
    }

    /// Whether a majority has accepted more entries than this follower.
    fn may_lag(&self) -> bool {
        let members = self.membership.now();
        let ahead = self.acknowledged.ahead_of(self.target);
        members.is_majority(|node| node == self.membership.me || ahead.contains(&node))
    }
}

impl RaftNetworkV2<TypeConfig> for PeerClient {
    type SnapshotData = SnapshotFile;

    async fn append_entries(
        &mut self,
        request: AppendRequest,
        option: RPCOption,
    ) -> Result<AppendEntriesResponse<TypeConfig>, RaftRpcError> {
        self.describe_append(&request);
        let message = append_entries::encode(request).concat().into();
        let result: StreamAppendResult = self.ask(self.appends, message, &option).await?;
        Ok(match result {
            Ok(matching) => AppendEntriesResponse::PartialSuccess(matching),
            Err(StreamAppendError::Conflict(_)) => AppendEntriesResponse::Conflict,
            Err(StreamAppendError::HigherVote(vote)) => AppendEntriesResponse::HigherVote(vote),
        })
    }

    fn stream_append<S>(
        &mut self,
        input: S,
        option: RPCOption,
    ) -> BoxFuture<'_, Result<BoxStream<'_, Result<StreamAppendResult, RaftRpcError>>, RaftRpcError>>
    where
        S: Stream<Item = AppendRequest> + OptionalSend + Unpin + 'static,
    {
        // openraft's stream must not be polled after its end.
        let mut input = input.fuse();
        async move {
            // openraft backs off inside this stream, so take the first request before anything that can fail at once.
            let Some(first) = input.next().await else {
                return Ok(stream::empty().boxed());
            };
            if self.appends == Service::Heartbeat {
                let answer = self.heartbeat(first).await?;
                return Ok(stream::iter([Ok(answer)]).boxed());
            }
            if self.peers.are_entries_paused(self.target, self.group) {
                let answer = self.probe(first, &option).await?;
                if answer.is_ok() {
                    // openraft tries again, and decides whether a snapshot is needed by then.
                    let resumed = self.peers.until_entries_resume(self.target, self.group);
                    let _ = timeout(PAUSE_CHECK, resumed).await;
                }
                return Ok(stream::iter([Ok(answer)]).boxed());
            }
            let (sender, receiver) = self
                .peers
                .open(self.target, self.appends, self.group)
                .map_err(|error| failed(&error))?;
            let target = self.target;
            let client = &*self;
            let requests = async move {
                let mut next = Some(first);
                while let Some(request) = next {
                    if client.peers.are_entries_paused(target, client.group) {
                        return Err(has_no_space(target));
                    }
                    client.describe_append(&request);
                    let catches_up = lacks_committed(&request);
                    let is_dead_end = is_dead_end(&request, client.log.purged_index());
                    sender.send_parts(append_entries::encode(request)).await?;
                    if !catches_up && client.may_lag() {
                        sleep(LAG_PAUSE).await;
                    }
                    if is_dead_end {
                        sleep(COMMIT_PAUSE).await;
                        break;
                    }
                    next = next_worth_sending(&mut input).await;
                }
                sender.end().await
            };
            let appending = Appending {
                requests: Some(requests.boxed()),
                receiver,
                target,
                acknowledged: self.acknowledged.clone(),
            };
            Ok(stream::unfold(Some(appending), Appending::next).boxed())
        }
        .boxed()
    }

    async fn vote(
        &mut self,
        request: VoteRequest,
        option: RPCOption,
    ) -> Result<VoteResponse, RaftRpcError> {
        // This vote was requested before openraft started the election, and was granted.
        if self.candidacy.has_vote_of(self.target, &request) {
            return Ok(VoteResponse::new(request.vote, request.last_log_id, true));
        }
        self.describe_vote(Service::Vote, &request);
        self.call(Service::Vote, &request, &option).await
    }

    async fn pre_vote(
        &mut self,
        request: VoteRequest,
        option: RPCOption,
    ) -> Result<VoteResponse, RaftRpcError> {
        self.describe_vote(Service::PreVote, &request);
        self.call(Service::PreVote, &request, &option).await
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        let sent = transfer::send(
            &self.peers,
            self.target,
            self.group,
            &self.log,
            &self.first_copy_pace,
            vote,
            snapshot,
        );
        tokio::select! {
            sent = sent => sent.map_err(|error| StreamingError::Unreachable(unreachable(&error))),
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
const PAUSE_CHECK: Duration = Duration::from_secs(1);

/// The error for a follower whose entries are paused.
fn has_no_space(target: NodeId) -> RpcError {
    RpcError::Refused(target, "its disk is full".to_owned())
}

/// How long to pause after an append to a follower that is not needed for the majority. It then writes everything that
/// has arrived in the meantime at once. If the other followers stall, a commit takes this much longer.
const LAG_PAUSE: Duration = Duration::from_millis(5);

/// Whether a follower lacks committed entries even after this append. It has been away and may be needed soon, so it is
/// not paused.
fn lacks_committed(request: &AppendRequest) -> bool {
    let last = request.entries.last().map(|entry| entry.log_id);
    last.is_some() && last < request.leader_commit
}

/// Whether an append without entries starts in the purged part of the log. openraft would repeat it for ever, because
/// it looks for something else to send only after the stream has ended.
fn is_dead_end(request: &AppendRequest, purged_index: Option<u64>) -> bool {
    request.entries.is_empty() && request.prev_log_id.map(|last| last.index) < purged_index
}

/// How long the news of a commit may wait for the next entries. Followers then apply an entry later, and no client
/// waits for that. Slightly longer than the heartbeat interval: heartbeats carry the news as well, and tokio wakes its
/// own runtime when it sets a timer that is the next one to expire.
const COMMIT_PAUSE: Duration = HEARTBEAT_INTERVAL.saturating_add(Duration::from_millis(20));

/// For this long after an answer of a majority, no other node can lead. Shorter than the lease, because openraft may
/// count an append that still waits here as answered.
pub(crate) const LEADERSHIP_PROOF_LASTS: Duration = LEADER_LEASE.saturating_sub(COMMIT_PAUSE);

/// Returns the next append that is worth sending. An append without entries only reports what is committed, and so does
/// the next one with entries. So it waits a moment for that one and is dropped if it arrives. Replies are cumulative,
/// so none is missed.
async fn next_worth_sending(
    requests: &mut (impl Stream<Item = AppendRequest> + Unpin),
) -> Option<AppendRequest> {
    let mut latest = requests.next().await?;
    let until = Instant::now() + COMMIT_PAUSE;
    while latest.entries.is_empty() {
        match timeout_at(until, requests.next()).await {
            Ok(Some(later)) => latest = later,
            // The next call sees the end again.
            Ok(None) | Err(_) => break,
        }
    }
    Some(latest)
}

/// A running append stream: sends openraft's requests while it waits for replies.
struct Appending<'s> {
    requests: Option<BoxFuture<'s, Result<(), RpcError>>>,
    receiver: StreamReceiver,
    target: NodeId,
    acknowledged: Acknowledged,
}

type Step<'s> = (
    Result<StreamAppendResult, RaftRpcError>,
    Option<Appending<'s>>,
);

impl<'s> Appending<'s> {
    /// Returns the next reply. Nothing follows an error.
    async fn next(appending: Option<Appending<'s>>) -> Option<Step<'s>> {
        let mut this = appending?;
        loop {
            let sending = async {
                match this.requests.as_mut() {
                    Some(requests) => Pin::new(requests).await,
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                sent = sending => match sent {
                    Ok(()) => this.requests = None,
                    Err(error) => return Some((Err(failed(&error)), None)),
                },
                reply = this.receiver.next() => return match reply {
                    Ok(None) => None,
                    Ok(Some(reply)) => match codec::decode(&reply) {
                        Ok(result) => {
                            if let Ok(Some(last)) = result {
                                this.acknowledged.note(this.target, last);
                            }
                            Some((Ok(result), Some(this)))
                        }
                        Err(error) => Some((Err(RaftRpcError::Unreachable(unreachable(&error))), None)),
                    },
                    Err(error) => Some((Err(failed(&error)), None)),
                },
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use openraft::EntryPayload;
    use tokio::sync::mpsc;

    use super::*;
    use crate::types::{LogEntry, LogId};

    fn append(entries: &[u64], committed: u64) -> AppendRequest {
        let entry = |index: &u64| LogEntry {
            log_id: LogId::new_term_index(1, *index),
            payload: EntryPayload::Blank,
        };
        AppendRequest {
            vote: Vote::new_committed(1, 1),
            prev_log_id: None,
            entries: entries.iter().map(entry).collect(),
            leader_commit: Some(LogId::new_term_index(1, committed)),
        }
    }

    fn requests() -> (
        mpsc::UnboundedSender<AppendRequest>,
        impl Stream<Item = AppendRequest> + Unpin,
    ) {
        let (sender, mut receiver) = mpsc::unbounded_channel();
        let stream = stream::poll_fn(move |context| receiver.poll_recv(context));
        (sender, stream)
    }

    #[test]
    fn a_follower_catches_up_to_the_committed_entries() {
        assert!(lacks_committed(&append(&[7, 8], 9)));
        assert!(!lacks_committed(&append(&[8, 9], 9)));
        assert!(!lacks_committed(&append(&[9, 10], 9)));
        assert!(!lacks_committed(&append(&[], 9)));
    }

    #[test]
    fn empty_appends_after_purged_entries_are_dead_ends() {
        let after = |index| AppendRequest {
            prev_log_id: Some(LogId::new_term_index(1, index)),
            ..append(&[], 9)
        };
        assert!(is_dead_end(&after(6), Some(7)));
        assert!(is_dead_end(&append(&[], 9), Some(7)));
        assert!(!is_dead_end(&after(7), Some(7)));
        assert!(!is_dead_end(&after(6), None));
        assert!(!is_dead_end(&append(&[7, 8], 9), Some(7)));
    }

    #[tokio::test(start_paused = true)]
    async fn commits_are_reported_with_the_next_entries() {
        let (sender, mut stream) = requests();
        for request in [append(&[], 7), append(&[], 8), append(&[9, 10], 8)] {
            sender.send(request).unwrap();
        }
        let began = Instant::now();
        let sent = next_worth_sending(&mut stream).await.unwrap();
        assert_eq!((sent.entries.len(), began.elapsed()), (2, Duration::ZERO));
        sender.send(append(&[11], 10)).unwrap();
        let sent = next_worth_sending(&mut stream).await.unwrap();
        assert_eq!((sent.entries.len(), began.elapsed()), (1, Duration::ZERO));
    }

    #[tokio::test(start_paused = true)]
    async fn commits_are_reported_soon_without_further_entries() {
        let (sender, mut stream) = requests();
        let began = Instant::now();
        sender.send(append(&[], 7)).unwrap();
        sender.send(append(&[], 8)).unwrap();
        let sent = next_worth_sending(&mut stream).await.unwrap();
        assert_eq!(sent.leader_commit.unwrap().index, 8);
        assert_eq!(began.elapsed(), COMMIT_PAUSE);
        sender.send(append(&[], 9)).unwrap();
        drop(sender);
        let sent = next_worth_sending(&mut stream).await.unwrap();
        assert_eq!(sent.leader_commit.unwrap().index, 9);
        assert!(next_worth_sending(&mut stream).await.is_none());
    }
}
