//! Passes the messages of leaders and candidates to the [election state machine](super::machine), and stores the votes
//! that it gives.

use openraft::async_runtime::WatchReceiver;
use zonemq_bug_injection::{Bug, is_injected};
use zonemq_recording::ElectionStep;

use super::machine::Machine;
use super::machine::voter::Ballot;
use super::{Elections, cast_vote, store_vote};
use crate::types::{NO_NODE, Vote, VoteRequest};

/// Why a vote request gets no answer.
#[derive(Debug, thiserror::Error)]
pub(crate) enum NoVote {
    #[error("a part of this node's log is missing, and the candidate does not have it")]
    LacksLog,
    #[error("Raft has ended: {0}")]
    Ended(String),
}

impl Elections {
    /// Records that a message from a leader has arrived. If this node already follows that leader, the message counts
    /// as contact, however long the disk takes to store it.
    pub(crate) fn heard_of(&self, vote: &Vote) {
        if self.follows(vote) {
            self.machine.update(Machine::hear_leader);
        }
    }

    /// Records that a leader will send nothing for a while, if this node follows it.
    pub(crate) fn expect_pause_of(&self, vote: &Vote) {
        if self.follows(vote) {
            self.machine.update(Machine::expect_pause);
        }
    }

    fn follows(&self, vote: &Vote) -> bool {
        vote.committed && *vote == self.raft.metrics().borrow_watched().vote
    }

    /// Whether this node would vote for the candidate. This changes neither its term nor its vote.
    pub(crate) async fn pre_vote(&self, request: &VoteRequest) -> Result<Ballot, NoVote> {
        self.check_log(request).await?;
        let ballot = self.decide(|machine, view| machine.pre_vote(view, request));
        if ballot.objection.is_some() {
            self.refusals.notify_one();
        }
        Ok(ballot)
    }

    /// Votes for the candidate unless the state machine objects. The vote is durable when this returns.
    pub(crate) async fn vote(&self, request: VoteRequest) -> Result<Ballot, NoVote> {
        self.check_log(&request).await?;
        let term = request.vote.leader_id.term;
        let request = match self.decide(|machine, view| machine.vote(view, request)) {
            Ok(request) => request,
            Err(refusal) => {
                // In the Raft paper, a node moves to any later term that it hears of, even if it refuses the
                // candidate.
                if is_injected(Bug::NoPreVote) && term > refusal.response.vote.leader_id.term {
                    cast_vote(&self.raft, &self.log, Vote::new(term, NO_NODE)).await;
                }
                return Ok(refusal);
            }
        };
        let voted = store_vote(&self.raft, &request).await;
        let response = voted.map_err(|ended| NoVote::Ended(ended.to_string()))?;
        if response.vote_granted {
            let took = self.log.vote_took();
            self.machine.update(|machine, now| machine.on_vote_stored(now, took));
        }
        Ok(Ballot::of_openraft(response, &request))
    }

    /// Fails if this node has lost entries that the candidate may lack. First waits until the peers were asked about
    /// such a loss.
    async fn check_log(&self, request: &VoteRequest) -> Result<(), NoVote> {
        let completeness = self.guard.known_completeness().await;
        if completeness.votes_for(request.last_log_id) {
            return Ok(());
        }
        let candidate = request.vote.leader_id.voted_for;
        self.record(&request.vote, ElectionStep::Abstains { candidate });
        Err(NoVote::LacksLog)
    }
}
