//! Records every message between nodes, and emits a trace event for it. The simulator draws its reports from these
//! events.
//!
//! A message is identified by its two nodes, service, RPC id, direction, and its number within the RPC.

use zonemq_recording::{EventKind, MessageStep, Recorder, RpcSummary};

use crate::transport::frame::Service;
use crate::types::{AppendRequest, NodeId, VoteRequest};

/// The target of these events. Tools rely on it and on the names of the fields.
pub const TARGET: &str = "zonemq_raft::message_trace";

/// Records that a message is being sent, or has arrived. `part` is its number within the RPC and direction.
pub(crate) fn note(
    recorder: &Recorder,
    step: MessageStep,
    peer: NodeId,
    service: Service,
    (exchange, part): (u64, u32),
) {
    // Like pings, these only keep something alive.
    if service == Service::Renewal {
        return;
    }
    tracing::trace!(target: TARGET, ?step, peer, ?service, exchange, part);
    recorder.record(EventKind::Message {
        step,
        peer,
        service: service.name().into(),
        exchange,
        part,
    });
}

/// Describes the next request to this peer.
pub(crate) fn about_append(
    recorder: &Recorder,
    peer: NodeId,
    service: Service,
    request: &AppendRequest,
) {
    let says = RpcSummary::Entries {
        term: request.vote.leader_id.term,
        from: request.prev_log_id.map_or(0, |id| id.index) + 1,
        count: request.entries.len() as u64,
        committed: request.leader_commit.map_or(0, |id| id.index),
    };
    about(recorder, peer, service, false, says);
}

/// Describes the next request to this peer.
pub(crate) fn about_vote(
    recorder: &Recorder,
    peer: NodeId,
    service: Service,
    request: &VoteRequest,
) {
    let says = RpcSummary::Candidate {
        term: request.vote.leader_id.term,
        last: request.last_log_id.map_or(0, |id| id.index),
    };
    about(recorder, peer, service, false, says);
}

/// Describes the next reply to this peer: whether it gets a vote, or that its entries do not fit the log.
pub(crate) fn about_reply(recorder: &Recorder, peer: NodeId, service: Service, granted: bool) {
    about(recorder, peer, service, true, RpcSummary::Vote { granted });
}

fn about(recorder: &Recorder, peer: NodeId, service: Service, is_reply: bool, says: RpcSummary) {
    tracing::trace!(target: TARGET, peer, ?service, is_reply, about = %says);
    recorder.record(EventKind::Content {
        peer,
        service: service.name().into(),
        is_reply,
        says,
    });
}
