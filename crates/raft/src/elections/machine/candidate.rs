//! One round of an election: pre-votes, votes, and the takeover. A pre-vote (Ongaro's dissertation, section 9.6) asks
//! whether a node would vote, and changes nothing, so a node that cannot win disturbs no other.
//!
//! The votes are collected before openraft moves to the new term, because openraft gives up a request that takes long,
//! as on a slow disk or a distant link. Once a majority has voted durably, openraft sends its own requests, which are
//! answered from the collected votes. Until then this node keeps its own vote: it votes for no other node in that term.

use std::collections::BTreeSet;
use std::sync::Arc;

use zonemq_bug_injection::{Bug, is_injected};

use super::leader::vote_to_leave;
use super::{Action, Machine, Phase, Time, View};
use crate::members::GroupMembers;
use crate::timing::{MAX_TAKEOVER, round_duration};
use crate::transport::frame::Service;
use crate::types::{NodeId, Vote, VoteRequest, VoteResponse};

/// The replies to one request for pre-votes or votes.
#[derive(Debug)]
pub(super) struct Tally {
    service: Service,
    request: VoteRequest,
    since: Time,
    members: Arc<GroupMembers>,
    granted: BTreeSet<NodeId>,
    /// The nodes that have refused, including those whose connections have failed.
    refused: BTreeSet<NodeId>,
    /// Whether any node in `refused` has actually sent a refusal.
    has_refusal: bool,
    /// The highest vote that this node or a refusing node has stored.
    highest: Vote,
}

/// The vote that this node has given itself, and the nodes that have elected it.
#[derive(Debug)]
pub(super) struct Candidacy {
    pub(super) request: VoteRequest,
    elected_by: BTreeSet<NodeId>,
}

/// The vote that openraft gives this node when it starts an election.
fn next_vote(view: &View) -> Vote {
    Vote::new(view.vote.leader_id.term + 1, view.me)
}

impl Machine {
    /// Whether `voter` has already granted this request. The vote stays valid if this node's log has grown since.
    pub(crate) fn has_vote_of(&self, voter: NodeId, request: &VoteRequest) -> bool {
        self.candidacy.as_ref().is_some_and(|own| {
            own.request.vote == request.vote
                && own.request.last_log_id <= request.last_log_id
                && own.elected_by.contains(&voter)
        })
    }

    /// Begins a round. If openraft still acts as a leader, it is first made a follower by a vote for another node: it
    /// does not notice that its own later vote has deposed it, and would ignore every later election.
    pub(super) fn begin_round(&mut self, view: &View) -> (Phase, Action) {
        if view.has_leader_role
            && view.leader != Some(view.me)
            && let Some(vote) = vote_to_leave(view.vote.leader_id.term, view.other_voters())
        {
            return (Phase::Nominated, Action::CastVote(vote));
        }
        self.ask_for_pre_votes(view)
    }

    pub(super) fn ask_for_pre_votes(&mut self, view: &View) -> (Phase, Action) {
        // A node with an empty log has not taken part in the bootstrap yet.
        if view.last_log.is_none() {
            return self.lose(view, Service::PreVote);
        }
        if is_injected(Bug::NoPreVote) {
            // openraft's own election is that of the Raft paper: it begins the new term, and then asks for votes.
            return (Phase::TakingOver, Action::TakeOver(next_vote(view), round_duration(0)));
        }
        self.last_heard_at_start = self.last_heard;
        self.has_longer_log = false;
        let request = VoteRequest::new(next_vote(view), view.last_log);
        self.ask(view, Service::PreVote, request)
    }

    fn ask(&mut self, view: &View, service: Service, request: VoteRequest) -> (Phase, Action) {
        debug_assert!(
            matches!(service, Service::PreVote | Service::Vote),
            "a candidate asks only for pre-votes and votes"
        );
        let tally = Tally {
            service,
            request: request.clone(),
            since: view.now,
            members: view.members.clone(),
            granted: BTreeSet::from([view.me]),
            refused: BTreeSet::new(),
            has_refusal: false,
            highest: view.vote,
        };
        let until = view.now + round_duration(self.lost_rounds);
        self.count(view, tally, Action::Ask(service, request, until))
    }

    pub(super) fn on_reply(
        &mut self,
        view: &View,
        mut tally: Tally,
        node: NodeId,
        reply: Option<VoteResponse>,
    ) -> (Phase, Action) {
        if reply.as_ref().is_some_and(|reply| reply.vote_granted) {
            tally.granted.insert(node);
        } else {
            tally.refused.insert(node);
            tally.has_refusal |= reply.is_some();
            let higher = reply.filter(|reply| reply.vote > tally.highest);
            tally.highest = higher.map_or(tally.highest, |reply| reply.vote);
        }
        self.count(view, tally, Action::Continue)
    }

    /// Moves on once a majority has agreed, or no majority is possible.
    fn count(&mut self, view: &View, tally: Tally, undecided: Action) -> (Phase, Action) {
        let members = &tally.members;
        if members.is_majority(|node| tally.granted.contains(&node)) {
            match tally.service {
                Service::PreVote => self.on_pre_votes(view, tally.request),
                _ => self.on_votes(view, tally),
            }
        } else if members.is_majority(|node| !tally.refused.contains(&node)) {
            (Phase::Asking(tally), undecided)
        } else {
            // Longer rounds and pauses help against slow votes and rival candidates, but not against nodes that are
            // down. So reset the backoff if no node has answered. Otherwise it would delay the election when a node
            // returns, because a node that has just started refuses the first round while it waits out a lease.
            let is_alone = !tally.has_refusal && view.now < tally.since + round_duration(0);
            if std::mem::replace(&mut self.was_alone, is_alone) || is_alone {
                self.lost_rounds = 0;
            }
            self.concede(view, &tally)
        }
    }

    fn on_pre_votes(&mut self, view: &View, request: VoteRequest) -> (Phase, Action) {
        if self.last_heard > self.last_heard_at_start {
            return self.lose(view, Service::PreVote);
        }
        self.candidacy = Some(Candidacy { request: request.clone(), elected_by: BTreeSet::new() });
        self.ask(view, Service::Vote, request)
    }

    /// Takes over after a majority has voted for this node. The round is lost instead if the node has meanwhile voted
    /// in a later term, or has heard a leader, to which it has thereby granted a lease.
    fn on_votes(&mut self, view: &View, tally: Tally) -> (Phase, Action) {
        debug_assert_eq!(tally.service, Service::Vote, "pre-votes elect nobody");
        let vote = tally.request.vote;
        if next_vote(view) != vote || self.last_heard >= tally.since {
            return self.lose(view, Service::Vote);
        }
        self.candidacy = Some(Candidacy { request: tally.request, elected_by: tally.granted });
        // Another round before the takeover would revoke the votes.
        let action = Action::TakeOver(vote, MAX_TAKEOVER.get());
        (Phase::TakingOver, action)
    }

    /// Moves to the term of nodes that are ahead. Otherwise this node would keep asking for votes in a term in which
    /// those nodes have voted already.
    pub(super) fn concede(&mut self, view: &View, tally: &Tally) -> (Phase, Action) {
        if tally.highest <= view.vote {
            return self.lose(view, tally.service);
        }
        let leader = tally.highest.leader_id;
        let vote = Vote::new(leader.term, leader.voted_for);
        (Phase::Conceding(tally.service), Action::CastVote(vote))
    }

    /// Ends a round that was lost while this node asked for pre-votes or votes.
    pub(super) fn lose(&mut self, view: &View, service: Service) -> (Phase, Action) {
        if service == Service::Vote {
            self.candidacy = None;
        }
        self.lost_rounds += 1;
        self.lost_at = view.now;
        (Phase::Idle, Action::EndRound)
    }
}
