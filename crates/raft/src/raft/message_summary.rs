//! Adds summaries of vote requests, appends and replies to the [trace of messages](crate::message_trace).

use zonemq_recording::{EventKind, Objection, Recorder, RpcSummary};

use crate::transport::frame::Service;
use crate::transport::message_trace::TARGET;
use crate::types::{AppendRequest, NodeId, VoteRequest};

/// Records a summary of the append that is about to be sent to `peer`.
pub(crate) fn record_append(recorder: &Recorder, peer: NodeId, service: Service, request: &AppendRequest) {
    let says = RpcSummary::Entries {
        term: request.vote.leader_id.term,
        from: request.prev_log_id.map_or(0, |id| id.index + 1),
        count: request.entries.len() as u64,
        committed: request.leader_commit.map_or(0, |id| id.index),
        previous_term: request.prev_log_id.map(|id| id.leader_id.term),
    };
    record_summary(recorder, peer, service, false, says);
}

/// Records a summary of the vote request that is about to be sent to `peer`.
pub(crate) fn record_vote_request(recorder: &Recorder, peer: NodeId, service: Service, request: &VoteRequest) {
    let says = RpcSummary::Candidate {
        term: request.vote.leader_id.term,
        last: request.last_log_id.map_or(0, |id| id.index),
        last_term: request.last_log_id.map(|id| id.leader_id.term),
    };
    record_summary(recorder, peer, service, false, says);
}

/// Records a summary of the next reply to `peer`: that it gets a vote, or `why` its request or its entries are refused.
pub(crate) fn record_reply(recorder: &Recorder, peer: NodeId, service: Service, why: Option<Objection>) {
    let granted = why.is_none();
    record_summary(recorder, peer, service, true, RpcSummary::Vote { granted, why });
}

fn record_summary(recorder: &Recorder, peer: NodeId, service: Service, is_reply: bool, says: RpcSummary) {
    tracing::trace!(target: TARGET, peer, ?service, is_reply, about = %says);
    recorder.record(EventKind::Content { peer, service: service.name().into(), is_reply, says });
}
