//! Handles the RPCs that peers send to a group. A call has one reply; a stream carries any number of messages each way.

use std::pin::pin;
use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::ready;
use futures_util::{Stream, StreamExt, stream};
use openraft::raft::{AppendError, TransferLeaderRequest};
use tokio::sync::mpsc;
use zonemq_recording::Objection;

use crate::applied::{self, Applied};
use crate::clock::queue_time::QueueTime;
use crate::clock_sync;
use crate::codec;
use crate::elections::Elections;
use crate::elections::heartbeat_replies::HeartbeatReplies;
use crate::elections::machine::Machine;
use crate::elections::machine::voter::{Ballot, Completeness};
use crate::elections::vote_guard::VoteGuard;
use crate::raft::Raft;
use crate::raft::message_summary;
use crate::repair::acknowledged_index::Acknowledged;
use crate::repair::entry_repair::{self, EntriesRequest};
use crate::repair::log_damage::{DamagedLog, KeepError};
use crate::replication::append_entries;
use crate::server::capture::{BackupSupport, Capture};
use crate::snapshots::fetch::FetchRequest;
use crate::snapshots::file::Snapshot;
use crate::snapshots::parts::Parts;
use crate::snapshots::transfer::{SnapshotHeader, SnapshotReceiver};
use crate::state_machine::consistency_check::{HashReply, HashRequest, Hashes};
use crate::storage::content_repair::{ContentsReply, ContentsRequest};
use crate::storage::entry;
use crate::storage::log_store::LogStore;
use crate::transport::frame::{FrameContent, Service};
use crate::transport::responder::{Refusal, RequestStream};
use crate::transport::send_window::SendWindow;
use crate::types::{AppendRequest, AppendResult, NodeId, SKIPPED_TERMS, StreamAppendResult, TypeConfig, Vote};

/// The parts of a group that serve its peers.
#[derive(Clone, Debug)]
pub(crate) struct GroupService {
    pub(crate) raft: Raft,
    pub(crate) log: LogStore,
    pub(crate) applied: Applied,
    pub(crate) snapshot_receiver: Arc<SnapshotReceiver>,
    pub(crate) guard: VoteGuard,
    pub(crate) damaged_log: Option<Arc<DamagedLog>>,
    /// Whether this node was started with `--bootstrap`.
    pub(crate) bootstrap: bool,
    pub(crate) hashes: Hashes,
    pub(crate) acknowledged: Acknowledged,
    pub(crate) time: QueueTime,
    pub(crate) elections: Elections,
    pub(crate) heartbeat_replies: HeartbeatReplies,
    pub(crate) backups: BackupSupport,
}

#[expect(clippy::needless_pass_by_value, reason = "for map_err")]
fn refusal(error: impl ToString) -> Refusal {
    error.to_string()
}

impl GroupService {
    /// Handles a call.
    pub(crate) async fn answer(&self, peer: NodeId, service: Service, message: Bytes) -> Result<Bytes, Refusal> {
        let raft = &self.raft;
        let reply = match service {
            Service::PreVote => {
                let request = codec::decode(&message).map_err(refusal)?;
                let ballot = self.elections.pre_vote(&request).await.map_err(refusal)?;
                self.encode_vote_reply(peer, service, &ballot)
            }
            Service::Vote => {
                let request = codec::decode(&message).map_err(refusal)?;
                let ballot = self.elections.vote(request).await.map_err(refusal)?;
                self.encode_vote_reply(peer, service, &ballot)
            }
            Service::TransferLeader if self.guard.known_completeness().await != Completeness::Complete => {
                return Err(refusal("a part of this node's log is missing, so it cannot lead"));
            }
            Service::TransferLeader => {
                let request: TransferLeaderRequest<TypeConfig> = codec::decode(&message).map_err(refusal)?;
                if *request.to_node_id() == self.elections.membership.me {
                    let machine = &self.elections.machine;
                    let took = self.elections.log.vote_took();
                    machine.update(|it, now| it.await_transfer(now, took));
                }
                let handled = raft.handle_transfer_leader(request).await;
                codec::encode(&handled.map_err(refusal)?)
            }
            Service::Heartbeat | Service::IdleHeartbeat | Service::Append => {
                let request = append_entries::decode(&message).map_err(refusal)?;
                self.check_leader(&request.vote)?;
                if service == Service::IdleHeartbeat {
                    self.elections.expect_pause_of(&request.vote);
                }
                let mut results = pin!(raft.stream_append(stream::iter([request])));
                let result = results.next().await;
                let result = result.ok_or_else(|| refusal("this node is shutting down"))?;
                self.encode_append_reply(peer, service, result.map_err(refusal)?)
            }
            Service::Contents => {
                let locations: ContentsRequest = codec::decode(&message).map_err(refusal)?;
                codec::encode(&self.contents(&locations).await)
            }
            Service::Entries => {
                let EntriesRequest { indexes } = codec::decode(&message).map_err(refusal)?;
                let wal = &self.snapshot_receiver.wal;
                codec::encode(&entry_repair::read(wal, self.guard.group, indexes).await)
            }
            Service::Acknowledged => {
                let peers = &self.elections.peers;
                if !message.is_empty() && peers.nodes().contains(&peer) {
                    let time = codec::decode(&message).map_err(refusal)?;
                    let disk_times = &peers.me.disk_times;
                    disk_times.hear(peer, time).await.map_err(refusal)?;
                }
                codec::encode(&self.acknowledged.of(peer))
            }
            Service::StateHash => {
                let HashRequest { index } = codec::decode(&message).map_err(refusal)?;
                let hash = self.hashes.get(index);
                codec::encode(&HashReply { hash })
            }
            Service::DataStatus => codec::encode(&self.data_status().await),
            Service::Bootstrap => {
                let cluster_id = codec::decode(&message).map_err(refusal)?;
                codec::encode(&self.guard.take_part(cluster_id).await.map_err(refusal)?)
            }
            Service::Time => clock_sync::answer(&self.time, raft, &message),
            Service::Snapshot
            | Service::FetchSnapshot
            | Service::Backup
            | Service::Forward
            | Service::Inspect
            | Service::Renewal
            | Service::IndirectProbe
            | Service::Probe
            | Service::LargeProbe
            | Service::NodeHeartbeat => {
                return Err(refusal("this service is not a call to a group"));
            }
        };
        Ok(reply.into())
    }

    /// Encodes the reply to a candidate.
    fn encode_vote_reply(&self, peer: NodeId, service: Service, ballot: &Ballot) -> Vec<u8> {
        let recorder = &self.elections.peers.me.recorder_of(self.guard.group);
        message_summary::record_reply(recorder, peer, service, ballot.objection);
        codec::encode(&ballot.response)
    }

    /// Notes that a leader was heard, unless this node must not follow it.
    pub(crate) fn check_leader(&self, vote: &Vote) -> Result<(), Refusal> {
        if self.guard.completeness().follows(vote) {
            self.elections.heard_of(vote);
            Ok(())
        } else {
            Err(refusal(
                "this node's disk is empty or was rolled back: it follows no leader until the others have elected one",
            ))
        }
    }

    /// The damage of the log, if there is any and no leader has begun to repair it.
    pub(crate) fn unrepaired(&self) -> Option<&DamagedLog> {
        let damaged = self.damaged_log.as_deref()?;
        let is_complete = self.guard.completeness() == Completeness::Complete;
        (!is_complete && self.log.last() == damaged.last).then_some(damaged)
    }

    /// Copies the files of an unrepaired log. To be called before a recovery gives up entries.
    pub(crate) async fn keep_damaged_files(&self) -> Result<(), KeepError> {
        match self.unrepaired() {
            Some(damaged) => damaged.keep(&self.snapshot_receiver).await,
            None => Ok(()),
        }
    }

    /// Reads message bodies for a peer. A body that is not intact here is `None`.
    async fn contents(&self, locations: &ContentsRequest) -> ContentsReply {
        let contents = self.log.contents(locations).await;
        let is_intact = |bytes: &Bytes| entry::is_content(bytes);
        contents.into_iter().map(|read| read.ok().filter(is_intact)).collect()
    }

    /// Handles a stream to its end.
    pub(crate) async fn serve(&self, mut rpc: RequestStream) {
        let result = match rpc.responder.service {
            Service::Heartbeat | Service::Append => self.serve_append(&mut rpc).await,
            Service::Snapshot => self.serve_snapshot(&mut rpc).await,
            Service::FetchSnapshot => self.serve_fetch(&mut rpc).await,
            Service::Backup => self.serve_backup(&mut rpc).await,
            Service::PreVote
            | Service::Vote
            | Service::TransferLeader
            | Service::Contents
            | Service::Entries
            | Service::Acknowledged
            | Service::StateHash
            | Service::DataStatus
            | Service::Bootstrap
            | Service::Forward
            | Service::Inspect
            | Service::Renewal
            | Service::IndirectProbe
            | Service::Probe
            | Service::LargeProbe
            | Service::NodeHeartbeat
            | Service::IdleHeartbeat
            | Service::Time => Err(refusal("this service is a call, not a stream")),
        };
        match result {
            Ok(()) => rpc.responder.send_frame(FrameContent::End).await,
            Err(reason) => rpc.responder.refuse(reason).await,
        }
    }

    async fn serve_append(&self, rpc: &mut RequestStream) -> Result<(), Refusal> {
        let (_, closed) = mpsc::channel(1);
        let incoming = std::mem::replace(&mut rpc.incoming, closed);
        let this = self.clone();
        let accepted =
            decode_appends(incoming).take_while(move |request| ready(this.check_leader(&request.vote).is_ok()));
        let mut results = pin!(self.raft.stream_append(accepted));
        while let Some(result) = results.next().await {
            let result = result.map_err(refusal)?;
            let reply = self.encode_append_reply(rpc.responder.node, rpc.responder.service, result);
            rpc.responder.reply(reply).await;
        }
        Ok(())
    }

    /// Encodes the reply to an append, and renews the leader's lease unless its term is outdated. A conflict renews it
    /// too, because the leader counts that reply as a sign that it leads.
    fn encode_append_reply(&self, peer: NodeId, service: Service, result: AppendResult) -> Vec<u8> {
        if let Err(error) = &result {
            let why = match error {
                AppendError::HigherVote(own) => Objection::LaterTerm { term: own.leader_id.term },
                AppendError::Conflict { .. } => Objection::LacksPrevious,
            };
            let recorder = &self.elections.peers.me.recorder_of(self.guard.group);
            message_summary::record_reply(recorder, peer, service, Some(why));
        }
        if !matches!(result, Err(AppendError::HigherVote(_))) {
            self.elections.machine.update(Machine::hear_leader);
        }
        codec::encode::<StreamAppendResult>(&result.map_err(Into::into))
    }

    async fn serve_snapshot(&self, rpc: &mut RequestStream) -> Result<(), Refusal> {
        let header = first_message(rpc).await?;
        let SnapshotHeader { vote, info } = codec::decode(&header).map_err(refusal)?;
        self.check_leader(&vote)?;
        // After a recovery, the leader may lack entries that are intact here.
        let own_term = self.log.last().map_or(0, |last| last.leader_id.term);
        if vote.leader_id.term >= own_term + SKIPPED_TERMS
            && let Err(error) = self.keep_damaged_files().await
        {
            tracing::warn!(%error, "the recovered data replaces this node's log without a copy");
        }
        // Nodes that have applied the same entries refer to the same message bodies.
        let contents_through = applied::applied_index(&self.applied);
        let meta = info.meta.clone();
        let incoming_snapshot = self.snapshot_receiver.begin(info, contents_through).await;
        let mut incoming_snapshot = incoming_snapshot.map_err(refusal)?;
        rpc.responder.reply(codec::encode(&incoming_snapshot.resume)).await;
        while let Some(part) = incoming_snapshot.wait_for(rpc.incoming.recv()).await.map_err(refusal)? {
            incoming_snapshot.take(&part).await.map_err(refusal)?;
        }
        let snapshot = Snapshot { meta, snapshot: incoming_snapshot.finish().await.map_err(refusal)? };
        let response = self.raft.install_full_snapshot(vote, snapshot).await;
        let response = response.map_err(refusal)?;
        rpc.responder.reply(codec::encode(&response)).await;
        Ok(())
    }

    /// Sends a peer the latest snapshot of this node. If that is too old, a new one is started and the peer has to ask
    /// again.
    async fn serve_fetch(&self, rpc: &mut RequestStream) -> Result<(), Refusal> {
        let request = first_message(rpc).await?;
        let request: FetchRequest = codec::decode(&request).map_err(refusal)?;
        let latest = self.raft.get_snapshot().await.map_err(refusal)?;
        let index = |snapshot: &Snapshot| snapshot.meta.last_log_id.map(|last| last.index);
        let Some(snapshot) = latest.filter(|latest| index(latest) >= request.at_least) else {
            let begun = self.raft.trigger().snapshot().await;
            begun.map_err(refusal)?;
            return Err(refusal("a newer snapshot is being taken"));
        };
        let snapshot_file = snapshot.snapshot;
        rpc.responder.reply(codec::encode(&snapshot_file.info)).await;
        let resume = first_message(rpc).await?;
        let resume = codec::decode(&resume).map_err(refusal)?;
        let mut parts = Parts::for_peer(snapshot_file, self.log.clone(), resume);
        let window = SendWindow::new();
        while let Some(part) = parts.next().await.map_err(refusal)? {
            rpc.responder.reply(window.admit(part).await).await;
        }
        Ok(())
    }

    /// Carries out the orders of the node that makes a backup, until that node ends the stream.
    async fn serve_backup(&self, rpc: &mut RequestStream) -> Result<(), Refusal> {
        let mut capture = Capture::new(self.backups.clone());
        while let Some(order) = rpc.incoming.recv().await {
            let order = codec::decode(&order).map_err(refusal)?;
            rpc.responder.reply(capture.execute(order).await?).await;
        }
        Ok(())
    }
}

/// Decodes requests until one cannot be decoded. The peer notices that it gets no reply.
fn decode_appends(incoming: mpsc::Receiver<Bytes>) -> impl Stream<Item = AppendRequest> + Send + 'static {
    stream::unfold(incoming, |mut incoming| async move {
        let message = incoming.recv().await?;
        match append_entries::decode(&message) {
            Ok(request) => Some((request, incoming)),
            Err(error) => {
                tracing::error!(%error, "a peer sent an append request that cannot be decoded");
                None
            }
        }
    })
}

async fn first_message(rpc: &mut RequestStream) -> Result<Bytes, Refusal> {
    rpc.incoming.recv().await.ok_or_else(|| refusal("the stream ended before its first message"))
}
