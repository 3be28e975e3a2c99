//! The types that openraft is instantiated with.

use std::fmt;

use bytes::Bytes;
use openraft::impls::EmptyNode;
use openraft::type_config::alias;
use serde::{Deserialize, Serialize};
use zonemq_queue::command::Reply;
use zonemq_queue::message::ContentLocation;

/// Identifies a node. An id is never used again.
pub type NodeId = u64;
/// The author of the snapshot from which a group continues after a recovery. No node has this id.
pub(crate) const NO_NODE: NodeId = 0;
/// The number of terms that a recovery skips, because lost nodes may have used more than the remaining nodes know.
pub(crate) const SKIPPED_TERMS: u64 = 1_000;

/// The payload of a log entry: an encoded [`zonemq_queue::command::Batch`], see `storage/entry.rs`.
///
/// The leader encodes it once. The same bytes are stored in the log, sent to the followers and kept in memory;
/// replication does not decode them.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Payload(pub(crate) Bytes);

impl fmt::Debug for Payload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl fmt::Display for Payload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "batch of {} bytes", self.0.len())
    }
}

openraft::declare_raft_types!(
    /// The type configuration of openraft. Leader ids are those of standard Raft: there is at most one leader per term.
    pub(crate) TypeConfig:
        D = Payload,
        R = Vec<Reply<ContentLocation>>,
        NodeId = NodeId,
        Node = EmptyNode,
        LeaderId = openraft::impls::leader_id_std::LeaderId<Self::Term, Self::NodeId>,
);

pub(crate) type RaftMetrics = openraft::RaftMetrics<TypeConfig>;
pub(crate) type LogId = alias::LogIdOf<TypeConfig>;
pub(crate) type Vote = alias::VoteOf<TypeConfig>;
pub(crate) type LogEntry = alias::EntryOf<TypeConfig>;
pub(crate) type Membership = openraft::Membership<NodeId, EmptyNode>;
pub(crate) type StoredMembership = alias::StoredMembershipOf<TypeConfig>;
pub(crate) type SnapshotMeta = alias::SnapshotMetaOf<TypeConfig>;
pub(crate) type AppendRequest = openraft::raft::AppendEntriesRequest<TypeConfig>;
pub(crate) type AppendResult = openraft::raft::AppendResult<TypeConfig>;
/// An [`AppendResult`] as it is sent.
pub(crate) type StreamAppendResult = openraft::raft::StreamAppendResult<TypeConfig>;
pub(crate) type RaftVoteRequest = openraft::raft::VoteRequest<TypeConfig>;
pub(crate) type VoteResponse = openraft::raft::VoteResponse<TypeConfig>;
pub(crate) type RaftRpcError = openraft::errors::RPCError<TypeConfig>;

/// A request for a vote or a pre-vote, as it is sent. The encoding of a [`RaftVoteRequest`] belongs to openraft, and
/// may change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct VoteRequest {
    pub(crate) vote: Vote,
    pub(crate) last_log_id: Option<LogId>,
    /// Whether the leader has asked the candidate to take over.
    pub(crate) leadership_transfer: bool,
}

impl VoteRequest {
    pub(crate) fn new(vote: Vote, last_log_id: Option<LogId>) -> VoteRequest {
        VoteRequest { vote, last_log_id, leadership_transfer: false }
    }
}

impl From<RaftVoteRequest> for VoteRequest {
    fn from(request: RaftVoteRequest) -> VoteRequest {
        VoteRequest {
            leadership_transfer: request.leadership_transfer_from.is_some(),
            ..VoteRequest::new(request.vote, request.last_log_id)
        }
    }
}
