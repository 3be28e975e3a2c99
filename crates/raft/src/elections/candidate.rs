//! A candidate: asks the other voters for their votes, and tells openraft when it has won.
//!
//! The votes are collected before openraft moves to the new term, because openraft gives up a request that takes long,
//! as on a slow disk or a distant link. Once a majority has voted durably, openraft sends its own requests, which are
//! answered from the collected votes. Until then this node keeps its own vote: it votes for no other node in that term.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use openraft::ServerState;
use openraft::async_runtime::WatchReceiver;
use tokio::sync::watch;
use tokio::time::{Instant, timeout, timeout_at};
use zonemq_wal::GroupId;

use crate::codec;
use crate::elections::leader_contact::LeaderContact;
use crate::elections::timing::MAX_TAKEOVER;
use crate::membership::members::Membership;
use crate::raft::Raft;
use crate::storage::log_store::LogStore;
use crate::transport::frame::Service;
use crate::transport::message_trace;
use crate::transport::peers::Peers;
use crate::types::{NodeId, RaftMetrics, Vote, VoteRequest, VoteResponse};

/// The votes that this node has asked for and received. Clones share them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Candidacy(Arc<Mutex<Option<OpenRequest>>>);

#[derive(Debug)]
struct OpenRequest {
    request: VoteRequest,
    since: Instant,
    granted: BTreeSet<NodeId>,
}

impl Candidacy {
    fn locked(&self) -> MutexGuard<'_, Option<OpenRequest>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn begin(&self, request: VoteRequest) {
        *self.locked() = Some(OpenRequest {
            request,
            since: Instant::now(),
            granted: BTreeSet::new(),
        });
    }

    /// Records that a majority has voted for this node. Returns whether it may lead: not if it has heard a leader since
    /// it asked, because that leader may still serve reads under the lease that this node has granted.
    fn win(&self, granted: BTreeSet<NodeId>, heard_leader: Instant) -> bool {
        let mut asked = self.locked();
        match asked.as_mut() {
            Some(asked) if heard_leader < asked.since => {
                asked.granted = granted;
                true
            }
            _ => {
                *asked = None;
                false
            }
        }
    }

    fn end(&self) {
        *self.locked() = None;
    }

    /// Whether this node has voted for itself in the term in which another node asks for its vote.
    pub(crate) fn is_rival_of(&self, other: &Vote) -> bool {
        let asked = self.locked();
        let mine = asked.as_ref().map(|asked| asked.request.vote.leader_id);
        mine.is_some_and(|mine| {
            mine.term == other.leader_id.term && mine.voted_for != other.leader_id.voted_for
        })
    }

    /// Whether a node has already voted for this request. Its vote was for the log as it was then, which may only have
    /// grown.
    pub(crate) fn has_vote_of(&self, voter: NodeId, request: &VoteRequest) -> bool {
        self.locked().as_ref().is_some_and(|asked| {
            asked.request.vote == request.vote
                && asked.request.last_log_id <= request.last_log_id
                && asked.granted.contains(&voter)
        })
    }
}

/// The outcome of an election round.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Round {
    /// A majority has voted for this node, and openraft knows it.
    Won,
    Lost,
}

/// A node that can run for leader.
pub(crate) struct Candidate {
    pub(crate) raft: Raft,
    pub(crate) peers: Peers,
    pub(crate) group: GroupId,
    pub(crate) membership: Membership,
    pub(crate) log: LogStore,
    pub(crate) candidacy: Candidacy,
    pub(crate) contact: watch::Receiver<LeaderContact>,
}

impl Candidate {
    /// Runs for leader in the next term, waiting for each vote for at most this time. A pre-vote comes first, so a node
    /// that cannot win disturbs nothing.
    pub(crate) async fn campaign(&self, round_timeout: Duration) -> Round {
        self.follow_if_deposed().await;
        // A node with an empty log has not taken part in the bootstrap yet.
        let Some(last) = self.log.last() else {
            return Round::Lost;
        };
        let request = VoteRequest::new(self.next_vote(), Some(last));
        let heard_before = self.contact.borrow().last_heard;
        let asked = self.ask(Service::PreVote, &request, round_timeout).await;
        if asked.is_none() || self.contact.borrow().last_heard > heard_before {
            return Round::Lost;
        }
        self.candidacy.begin(request.clone());
        let granted = self.ask(Service::Vote, &request, round_timeout).await;
        // In the meantime it may have voted for another node in a later term.
        let granted = granted.filter(|_| self.next_vote() == request.vote);
        let Some(granted) = granted else {
            self.candidacy.end();
            return Round::Lost;
        };
        let heard_leader = self.contact.borrow().last_heard;
        if !self.candidacy.win(granted, heard_leader) {
            return Round::Lost;
        }
        // An error means that Raft has ended, which is reported elsewhere.
        let _ = self.raft.trigger().elect(false).await;
        // Another round before that would revoke the votes.
        let decided = self.until_decided(request.vote);
        let _ = timeout(MAX_TAKEOVER.get(), decided).await;
        Round::Won
    }

    /// Waits until this node leads, or has voted for another node after it won this vote. openraft makes two records
    /// durable before it leads: its own vote, and that it has won.
    async fn until_decided(&self, won: Vote) {
        let mut metrics = self.raft.metrics();
        let me = self.membership.me;
        let is_decided =
            |metrics: &RaftMetrics| metrics.current_leader == Some(me) || metrics.vote > won;
        while !is_decided(&metrics.borrow_watched()) && metrics.changed().await.is_ok() {}
    }

    /// If a leader is deposed by its own later vote, openraft does not notice it and would ignore every later election.
    /// A vote for another node makes it a follower.
    async fn follow_if_deposed(&self) {
        let state = self.raft.metrics().borrow_watched().state;
        if state == ServerState::Leader
            && !self.leads()
            && let Some(other) = self.membership.other_voters().first()
        {
            let vote = Vote::new(self.vote().leader_id.term + 1, *other);
            self.catch_up_with(vote).await;
        }
    }

    /// Whether openraft regards this node as the leader of the latest term that it knows.
    pub(crate) fn leads(&self) -> bool {
        let leader = self.raft.metrics().borrow_watched().current_leader;
        leader == Some(self.membership.me)
    }

    fn vote(&self) -> Vote {
        self.raft.metrics().borrow_watched().vote
    }

    /// The vote that openraft gives this node when it starts an election.
    fn next_vote(&self) -> Vote {
        Vote::new(self.vote().leader_id.term + 1, self.membership.me)
    }

    /// Asks all other voters at once, until a majority has agreed or no majority is possible. Returns the nodes that
    /// agreed.
    async fn ask(
        &self,
        service: Service,
        request: &VoteRequest,
        round_timeout: Duration,
    ) -> Option<BTreeSet<NodeId>> {
        let members = self.membership.now();
        let me = self.membership.me;
        let others = self.membership.other_voters().into_iter();
        let asked = others.map(|node| self.ask_one(node, service, request));
        let mut asked: FuturesUnordered<_> = asked.collect();
        let deadline = Instant::now() + round_timeout;
        let mut granted = BTreeSet::new();
        let mut refused = BTreeSet::new();
        let mut highest = self.vote();
        let elect = |granted: &BTreeSet<NodeId>| {
            members.is_majority(|node| node == me || granted.contains(&node))
        };
        while !elect(&granted) && members.is_majority(|node| !refused.contains(&node)) {
            match timeout_at(deadline, asked.next()).await {
                Ok(Some((node, Some(response)))) if response.vote_granted => {
                    granted.insert(node);
                }
                Ok(Some((node, response))) => {
                    refused.insert(node);
                    let peer_vote = response.map(|response| response.vote);
                    highest = peer_vote.filter(|vote| *vote > highest).unwrap_or(highest);
                }
                Ok(None) | Err(_) => break,
            }
        }
        if elect(&granted) {
            return Some(granted);
        }
        self.catch_up_with(highest).await;
        None
    }

    async fn ask_one(
        &self,
        node: NodeId,
        service: Service,
        request: &VoteRequest,
    ) -> (NodeId, Option<VoteResponse>) {
        message_trace::about_vote(
            &self.peers.me.recorder_of(self.group),
            node,
            service,
            request,
        );
        let message = codec::encode(request).into();
        let reply = self.peers.call(node, service, self.group, message).await;
        let response = reply.ok().and_then(|reply| codec::decode(&reply).ok());
        (node, response)
    }

    /// Moves to the term of nodes that are ahead. Otherwise this node would keep asking for votes in a term in which
    /// they have voted already.
    async fn catch_up_with(&self, highest: Vote) {
        if highest <= self.vote() {
            return;
        }
        let leader = highest.leader_id;
        let request = VoteRequest {
            vote: Vote::new(leader.term, leader.voted_for),
            last_log_id: self.log.last(),
            leadership_transfer: true,
        };
        // An error means that Raft has ended, which is reported elsewhere.
        let _ = self.raft.vote(request).await;
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;
    use crate::elections::timing::HEARTBEAT_INTERVAL;
    use crate::types::LogId;

    fn request(term: u64, node: NodeId, last_index: u64) -> VoteRequest {
        let last = LogId::new_term_index(1, last_index);
        VoteRequest::new(Vote::new(term, node), Some(last))
    }

    #[test]
    fn granted_vote_counts_only_for_the_same_term_and_a_log_at_least_as_long() {
        let candidacy = Candidacy::default();
        assert!(!candidacy.has_vote_of(2, &request(5, 1, 9)));
        let heard_leader = Instant::now();
        candidacy.begin(request(5, 1, 9));
        assert!(candidacy.win(BTreeSet::from([2]), heard_leader));
        assert!(candidacy.has_vote_of(2, &request(5, 1, 9)));
        assert!(candidacy.has_vote_of(2, &request(5, 1, 10)));
        assert!(
            !candidacy.has_vote_of(2, &request(5, 1, 8)),
            "a shorter log"
        );
        assert!(!candidacy.has_vote_of(2, &request(6, 1, 9)), "another term");
        assert!(
            !candidacy.has_vote_of(3, &request(5, 1, 9)),
            "another voter"
        );
        candidacy.begin(request(5, 1, 9));
        assert!(!candidacy.has_vote_of(2, &request(5, 1, 9)), "a new round");
    }

    #[tokio::test(start_paused = true)]
    async fn candidate_abandons_its_election_when_it_hears_from_a_leader() {
        let candidacy = Candidacy::default();
        candidacy.begin(request(5, 1, 9));
        advance(HEARTBEAT_INTERVAL.get()).await;
        assert!(!candidacy.win(BTreeSet::from([2]), Instant::now()));
        assert!(!candidacy.has_vote_of(2, &request(5, 1, 9)));
        assert!(!candidacy.is_rival_of(&Vote::new(5, 2)));
    }

    #[test]
    fn a_candidate_votes_for_no_other_node_in_its_term() {
        let candidacy = Candidacy::default();
        assert!(!candidacy.is_rival_of(&Vote::new(5, 2)));
        candidacy.begin(request(5, 1, 9));
        let rivals = [(5, 2), (5, 1), (6, 2), (4, 2)];
        let rivals = rivals.map(|(term, node)| candidacy.is_rival_of(&Vote::new(term, node)));
        assert_eq!(rivals, [true, false, false, false]);
        candidacy.end();
        assert!(!candidacy.is_rival_of(&Vote::new(5, 2)));
    }
}
