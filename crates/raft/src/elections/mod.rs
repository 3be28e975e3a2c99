//! Elections: which node leads, and how a failed leader is replaced.
//!
//! openraft keeps Raft's rules: one vote per term, which is durable before it is sent, and only for a log that is up to
//! date. This module decides when to run for leader, how long to wait for votes and which requests to refuse. openraft
//! has one setting for the election timeout and for the deadline of votes, and the two must not depend on each other.
//!
//! These decisions are in `machine`. `campaign`, `heartbeats` and `vote_requests` perform its actions. All times are in
//! [`timing`]. No vote is requested or given during a leader's *lease*, a fixed time after its last message, unless
//! that leader transfers its leadership or its process has ended.

mod campaign;
pub(crate) mod data_status;
pub(crate) mod heartbeat_replies;
mod heartbeats;
pub(crate) mod leadership;
pub(crate) mod machine;
pub(crate) mod node_heartbeats;
pub(crate) mod vote_guard;
mod vote_requests;

use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use openraft::errors::RaftError;
use openraft::{Instant as _, ServerState};
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Notify;
use tokio::time::Instant;
use zonemq_recording::{ElectionStep, EventKind};

use crate::applied::Applied;
use crate::members::Membership;
use crate::raft::Raft;
use crate::storage::log_store::LogStore;
use crate::timing;
use crate::transport::peers::Peers;
use crate::types::{RaftVoteRequest, TypeConfig, Vote, VoteRequest, VoteResponse};
use machine::{Machine, Time, View};
use vote_guard::VoteGuard;

/// The state machine of one group, and the origin of its times. Clones share them.
#[derive(Clone, Debug)]
pub(crate) struct SharedMachine {
    origin: Instant,
    machine: Arc<Mutex<Machine>>,
}

impl SharedMachine {
    pub(crate) fn new() -> SharedMachine {
        let now = Instant::now();
        SharedMachine { origin: now.checked_sub(timing::LEADER_LEASE.get()).unwrap_or(now), machine: Arc::default() }
    }

    pub(crate) fn locked(&self) -> MutexGuard<'_, Machine> {
        self.machine.lock()
    }

    /// Passes the current time to the machine. It is read under the lock, so it never goes back.
    pub(crate) fn update(&self, update: impl FnOnce(&mut Machine, Time)) {
        update(&mut self.locked(), self.origin.elapsed());
    }

    /// How long ago a message from a leader last arrived.
    pub(crate) fn silence(&self) -> Duration {
        (self.origin + self.locked().last_heard()).elapsed()
    }

    /// See [`Machine::unanswered_for`].
    pub(crate) fn unanswered_for(&self, quorum_age: Option<Duration>) -> Duration {
        self.locked().unanswered_for(self.origin.elapsed(), quorum_age)
    }
}

/// The parts that one node needs to take part in the elections of one group. Clones share them.
#[derive(Clone, Debug)]
pub(crate) struct Elections {
    pub(crate) raft: Raft,
    pub(crate) log: LogStore,
    pub(crate) applied: Applied,
    pub(crate) peers: Peers,
    pub(crate) guard: VoteGuard,
    pub(crate) membership: Membership,
    pub(crate) machine: SharedMachine,
    /// Ends the election timeout early.
    pub(crate) time_outs: Arc<Notify>,
    /// Notified when this node has refused a pre-vote.
    pub(crate) refusals: Arc<Notify>,
}

impl Elections {
    /// Records a step in the election of this vote's term.
    fn record(&self, vote: &Vote, step: ElectionStep) {
        let recorder = self.peers.me.recorder_of(self.guard.group);
        recorder.record(EventKind::Election(vote.leader_id.term, step));
    }

    /// Lets the machine decide on the current state of this node.
    fn decide<T>(&self, decide: impl FnOnce(&mut Machine, &View) -> T) -> T {
        let members = self.membership.now();
        let last_log = self.log.last();
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let leader = metrics.current_leader;
        let view = View {
            now: self.machine.origin.elapsed(),
            me: self.membership.me,
            members,
            vote: metrics.vote,
            last_log,
            leader,
            is_leader_lost: leader.is_none_or(|leader| self.peers.is_lost(leader)),
            has_leader_role: metrics.state == ServerState::Leader,
            quorum_age: metrics.last_quorum_acked.map(|at| at.elapsed()),
        };
        drop(metrics);
        decide(&mut self.machine.locked(), &view)
    }
}

/// Makes openraft store a vote if Raft's rules allow it, bypassing openraft's own leader lease, which is far longer
/// than ours. openraft ignores that lease for a transfer from its current vote. If openraft's metrics do not show that
/// vote yet, the request is refused, and is repeated with the vote that the refusal names.
async fn store_vote(raft: &Raft, request: &VoteRequest) -> Result<VoteResponse, RaftError<TypeConfig>> {
    let vote_replacing = |current_vote| {
        raft.vote(RaftVoteRequest {
            leadership_transfer_from: Some(current_vote),
            ..RaftVoteRequest::new(request.vote, request.last_log_id)
        })
    };
    let current_vote = raft.metrics().borrow_watched().vote;
    let response = vote_replacing(current_vote).await?;
    if response.vote_granted || response.vote == current_vote {
        return Ok(response);
    }
    vote_replacing(response.vote).await
}

/// Stores a vote that no candidate has requested.
async fn cast_vote(raft: &Raft, log: &LogStore, vote: Vote) {
    // An error means that Raft has ended, which is reported elsewhere.
    let _ = store_vote(raft, &VoteRequest::new(vote, log.last())).await;
}
