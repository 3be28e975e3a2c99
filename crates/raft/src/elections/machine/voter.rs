//! Decides which candidates get a vote: none while this node hears a leader, unless that leader transfers its
//! leadership, and otherwise those that Raft's rules allow. A node that has lost entries is stricter: see
//! [`Completeness`].

use std::time::Duration;

use zonemq_bug_injection::{Bug, LogEnd, VoteCase, is_injected, vote_rule};
use zonemq_recording::Objection;

use super::{Machine, Time, View};
use crate::timing::{CANDIDATE_GRACE, LEADER_LEASE, MAX_TAKEOVER, QUORUM_LEASE, extra_timeout};
use crate::types::{LogId, NO_NODE, Vote, VoteRequest, VoteResponse};

/// How complete this node's copy of the log is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Completeness {
    /// Not known yet: the peers are being asked.
    Unknown,
    /// The disk is empty, and it is not known yet which entries are missing.
    Empty,
    /// The disk was rolled back to an older state, and it is not known yet which entries are missing.
    RolledBack,
    /// Some entries up to this one are missing.
    MissingUntil(LogId),
    /// Nothing is missing.
    Complete,
}

impl Completeness {
    /// Whether this node may vote for a candidate whose log ends with this entry.
    pub(crate) fn votes_for(self, candidates_last: Option<LogId>) -> bool {
        match self {
            Completeness::Complete => true,
            Completeness::MissingUntil(until) => candidates_last >= Some(until),
            Completeness::Empty => is_injected(Bug::EmptyNodeVotes),
            Completeness::RolledBack | Completeness::Unknown => false,
        }
    }

    /// Whether this node may follow a leader with this vote. A node that has lost data may have forgotten a vote that
    /// helped to replace the leader, and then must not follow that leader.
    pub(crate) fn follows(self, leader: &Vote) -> bool {
        match self {
            Completeness::Unknown | Completeness::Complete => true,
            Completeness::MissingUntil(until) => leader.leader_id.term >= until.leader_id.term,
            Completeness::Empty => is_injected(Bug::EmptyNodeVotes),
            Completeness::RolledBack => false,
        }
    }
}

/// The reply to a candidate, and the reason if it is a refusal.
#[derive(Debug)]
pub(crate) struct Ballot {
    pub(crate) response: VoteResponse,
    pub(crate) objection: Option<Objection>,
}

impl Ballot {
    /// Wraps the reply of openraft, which refuses if the vote or the log has changed since the machine saw them.
    pub(crate) fn of_openraft(response: VoteResponse, request: &VoteRequest) -> Ballot {
        let term = response.vote.leader_id.term;
        let why = objection_by_rules(&response, request).unwrap_or(Objection::LaterTerm { term });
        let objection = (!response.vote_granted).then_some(why);
        Ballot { response, objection }
    }
}

/// The reason for which Raft's own rules refuse a candidate, if any. `own` has this node's vote and the end of its log.
fn objection_by_rules(own: &VoteResponse, request: &VoteRequest) -> Option<Objection> {
    let term = own.vote.leader_id.term;
    let candidate = own.vote.leader_id.voted_for;
    if request.vote >= own.vote {
        let is_newer = own.last_log_id > request.last_log_id && !is_injected(Bug::VoteIgnoresLog);
        own.last_log_id
            .filter(|_| is_newer)
            .map(|last| Objection::NewerLog { last: last.index, last_term: last.leader_id.term })
    } else if term == request.vote.leader_id.term && !own.vote.committed && candidate != NO_NODE {
        Some(Objection::HasVoted { candidate })
    } else {
        Some(Objection::LaterTerm { term })
    }
}

/// Replaces Raft's comparison of the logs by the rule that a student has written, if the simulator has installed one.
/// The rules about terms and single votes come first, and stay.
fn with_student_rule(raft_objection: Option<Objection>, view: &View, request: &VoteRequest) -> Option<Objection> {
    let (Some(is_up_to_date), None | Some(Objection::NewerLog { .. })) = (vote_rule(), raft_objection) else {
        return raft_objection;
    };
    let log_end = |last: Option<LogId>| {
        last.map_or_else(LogEnd::default, |last| LogEnd { term: last.leader_id.term, index: last.index })
    };
    let case = VoteCase {
        voter: view.me,
        voters_log: log_end(view.last_log),
        candidate: request.vote.leader_id.voted_for,
        candidates_log: log_end(request.last_log_id),
    };
    (!is_up_to_date(case)).then_some(Objection::ByRule)
}

impl Machine {
    /// Why this node would not vote for the candidate, or `None` if it would.
    fn objection(&self, view: &View, request: &VoteRequest) -> Option<Objection> {
        let own = VoteResponse::new(view.vote, view.last_log, false);
        let raft_objection = with_student_rule(objection_by_rules(&own, request), view, request);
        // If the leader itself has asked the candidate to take over, its lease does not matter.
        if raft_objection.is_some() || request.leadership_transfer || is_injected(Bug::NoPreVote) {
            return raft_objection;
        }
        if view.has_leader_role && view.quorum_age.is_some_and(|age| age < QUORUM_LEASE.get()) {
            Some(Objection::Leads)
        } else if self.has_live_leader(view) {
            Some(Objection::HearsLeader)
        } else {
            self.is_rival_of(&request.vote).then_some(Objection::IsCandidate)
        }
    }

    /// The reply to a request for a pre-vote: whether this node would vote for the candidate. After a refusal, the
    /// caller reports [`Event::PreVoteRefused`](super::Event::PreVoteRefused).
    pub(in crate::elections) fn pre_vote(&mut self, view: &View, request: &VoteRequest) -> Ballot {
        let ballot = self.ballot(view, request);
        if let Some(objection) = ballot.objection {
            self.refused.insert(request.vote.leader_id.voted_for);
            self.has_longer_log |= matches!(objection, Objection::NewerLog { .. });
        }
        ballot
    }

    fn ballot(&self, view: &View, request: &VoteRequest) -> Ballot {
        let objection = self.objection(view, request);
        let response = VoteResponse::new(view.vote, view.last_log, objection.is_none());
        Ballot { response, objection }
    }

    /// Decides on a request for a vote. Returns the request with which openraft stores the vote, or the refusal.
    pub(in crate::elections) fn vote(&mut self, view: &View, mut request: VoteRequest) -> Result<VoteRequest, Ballot> {
        let ballot = self.ballot(view, &request);
        if ballot.objection.is_some() {
            return Err(ballot);
        }
        self.defer(view.now + CANDIDATE_GRACE.get());
        // openraft compares the logs once more, and must not overrule the decision.
        if is_injected(Bug::VoteIgnoresLog) || vote_rule().is_some() {
            request.last_log_id = request.last_log_id.max(view.last_log);
        }
        Ok(request)
    }

    /// Defers this node's own election after it has stored a vote, which `took` this long. The candidate has two
    /// records to write, and its disk may be as slow.
    pub(crate) fn on_vote_stored(&mut self, now: Time, took: Duration) {
        self.defer(now + (CANDIDATE_GRACE.get() + 2 * took).min(MAX_TAKEOVER.get()));
    }

    /// Whether the leader's lease is valid. It lasts longer during an announced pause, and on a busy machine, where
    /// heartbeats may be late; but a leader whose connection is closed sends none.
    fn has_live_leader(&self, view: &View) -> bool {
        let extended = LEADER_LEASE.get() + extra_timeout(self.scheduling_delay);
        self.has_lease(view) || (view.now < self.silent_since() + extended && !view.is_leader_lost)
    }

    /// Whether this node has voted for itself in the term in which another node asks for its vote.
    fn is_rival_of(&self, other: &Vote) -> bool {
        self.candidacy.as_ref().is_some_and(|own| {
            let own = own.request.vote.leader_id;
            let other = other.leader_id;
            own.term == other.term && own.voted_for != other.voted_for
        })
    }
}
