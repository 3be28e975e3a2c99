//! Answers vote requests: a node votes for no candidate while it hears a leader, and otherwise follows Raft's rules.

use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use openraft::{Instant as _, ServerState};
use tokio::sync::watch;
use zonemq_bug_injection::{Bug, is_injected};

use super::candidate::Candidacy;
use super::leader_contact::{LeaderContact, SchedulingDelay};
use super::timing::{CANDIDATE_GRACE, LEADER_LEASE, MAX_TAKEOVER, QUORUM_LEASE, extra_timeout};
use crate::elections::vote_guard::VoteGuard;
use crate::raft::Raft;
use crate::storage::log_store::LogStore;
use crate::transport::peers::Peers;
use crate::types::{Vote, VoteRequest, VoteResponse};

/// Why a vote request gets no answer.
#[derive(Debug, thiserror::Error)]
pub(crate) enum NoVote {
    #[error("a part of this node's log is missing, and the candidate does not have it")]
    LacksLog,
    #[error("Raft has ended: {0}")]
    Ended(String),
}

/// Answers the vote requests of one group.
#[derive(Clone, Debug)]
pub(crate) struct Voter {
    pub(crate) raft: Raft,
    pub(crate) log: LogStore,
    pub(crate) guard: VoteGuard,
    pub(crate) candidacy: Candidacy,
    pub(crate) contact: watch::Sender<LeaderContact>,
    pub(crate) peers: Peers,
    pub(crate) scheduling_delay: Arc<SchedulingDelay>,
}

impl Voter {
    /// Records that something from a leader was accepted.
    pub(crate) fn heard_leader(&self) {
        self.contact.send_modify(LeaderContact::heard_leader);
    }

    /// Records that something from a leader has arrived. If this node already follows that leader, it counts as
    /// contact, however long the disk takes to accept it.
    pub(crate) fn heard_of(&self, vote: &Vote) {
        if self.follows(vote) {
            self.heard_leader();
        }
    }

    /// Records that a leader will send nothing for a while, if this node follows it.
    pub(crate) fn expect_pause_of(&self, vote: &Vote) {
        if self.follows(vote) {
            self.contact.send_modify(LeaderContact::expect_pause);
        }
    }

    fn follows(&self, vote: &Vote) -> bool {
        vote.committed && *vote == self.vote_now()
    }

    /// Whether this node would vote for the candidate. This changes nothing.
    pub(crate) async fn would_vote(&self, request: &VoteRequest) -> Result<VoteResponse, NoVote> {
        if !self.guard.votes_for(request.last_log_id).await {
            return Err(NoVote::LacksLog);
        }
        let (vote, last) = (self.vote_now(), self.log.last());
        // If the leader itself has asked the candidate to take over, its lease does not matter.
        let is_free = request.leadership_transfer
            || !(self.is_led() || self.leads() || self.candidacy.is_rival_of(&request.vote));
        let is_up_to_date = request.last_log_id >= last || is_injected(Bug::VoteIgnoresLog);
        let granted = is_free && request.vote >= vote && is_up_to_date;
        Ok(VoteResponse::new(vote, last, granted))
    }

    /// Votes for the candidate if nothing is against it. The vote is durable when this returns.
    pub(crate) async fn vote(&self, request: VoteRequest) -> Result<VoteResponse, NoVote> {
        let refusal = self.would_vote(&request).await?;
        if !refusal.vote_granted {
            return Ok(refusal);
        }
        self.defer(CANDIDATE_GRACE.get());
        let request = VoteRequest {
            // Otherwise openraft's own lease, which is far longer, would refuse it.
            leadership_transfer: true,
            last_log_id: if is_injected(Bug::VoteIgnoresLog) {
                request.last_log_id.max(self.log.last())
            } else {
                request.last_log_id
            },
            ..request
        };
        let voted = self.raft.vote(request).await;
        let response = voted.map_err(|ended| NoVote::Ended(ended.to_string()))?;
        if response.vote_granted {
            // If this disk is slow, the candidate's may be as well, and it has two records to write.
            let grace = CANDIDATE_GRACE.get() + 2 * self.log.vote_took();
            self.defer(grace.min(MAX_TAKEOVER.get()));
        }
        Ok(response)
    }

    /// Another node is running for leader: this one does not run for this long.
    pub(crate) fn defer(&self, grace: Duration) {
        self.contact.send_modify(|contact| contact.defer(grace));
    }

    fn vote_now(&self) -> Vote {
        self.raft.metrics().borrow_watched().vote
    }

    /// Whether the leader's lease is valid. It lasts longer during an announced pause, and on a busy machine, where
    /// heartbeats may be late; but a leader whose connection is closed sends none.
    fn is_led(&self) -> bool {
        let contact = *self.contact.borrow();
        let doubt = extra_timeout(self.scheduling_delay.get());
        contact.last_heard.elapsed() < LEADER_LEASE.get()
            || (contact.silent_since().elapsed() < LEADER_LEASE.get() + doubt
                && !self.is_leader_lost())
    }

    fn is_leader_lost(&self) -> bool {
        let leader = self.raft.metrics().borrow_watched().current_leader;
        leader.is_none_or(|leader| self.peers.is_lost(leader))
    }

    /// Whether a majority follows this node.
    fn leads(&self) -> bool {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let answered = metrics.last_quorum_acked.map(|at| at.elapsed());
        metrics.state == ServerState::Leader && answered.is_some_and(|ago| ago < QUORUM_LEASE.get())
    }
}
