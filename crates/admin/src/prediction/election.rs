//! Predicts how long it takes to replace a failed leader.

use zonemq_faults::LinkRule;

use super::cluster_view::{ClusterView, ProcessState};

/// The longest time that a vote can take and still arrive in the first round of an election.
const QUICK_VOTE_MILLIS: u64 = 100;

/// A sentence that says how soon writes resume, once one of the candidates has won.
pub(super) fn describe_election(after: &ClusterView, candidates: &[u64]) -> &'static str {
    if after.has_unreachable_leader() {
        "when the leader has given way, within 8 s: it is heard, but the others cannot connect to it"
    } else if is_noticed_late(after) {
        "after an election, which may take 4 s: the leader is heard, but hears nobody"
    } else if vote_millis(after, candidates) > QUICK_VOTE_MILLIS {
        "after an election, in some seconds: disks or links are slow, and so are votes"
    } else if is_noticed_at_once(after, candidates) {
        "after an election, within a tenth of a second"
    } else {
        "after an election, in about half a second"
    }
}

/// How long the slowest candidate waits for a vote.
fn vote_millis(after: &ClusterView, candidates: &[u64]) -> u64 {
    let links = after.links();
    let latency = |from: u64, to: u64| links.link(from, to).latency_millis;
    let votes = candidates.iter().flat_map(|from| {
        let others = candidates.iter().filter(move |to| *to != from);
        others.map(move |to| latency(*from, *to) + after.fsync_millis(*to) + latency(*to, *from))
    });
    votes.max().unwrap_or(0)
}

/// Whether the leader's process has ended, and no fault delays the votes or the detection of its end.
fn is_noticed_at_once(after: &ClusterView, candidates: &[u64]) -> bool {
    let Some(leader) = after.leader.and_then(|it| after.node(it)) else {
        return false;
    };
    let links = after.links();
    let has_healthy_link = |candidate: &u64| links.link(leader.id, *candidate) == LinkRule::default();
    leader.state == ProcessState::Down && candidates.iter().all(has_healthy_link) && vote_millis(after, candidates) == 0
}

/// Whether a leader still sends heartbeats, so that followers do not notice its failure.
fn is_noticed_late(after: &ClusterView) -> bool {
    let Some(leader) = after.leader.filter(|leader| after.runs(*leader)) else {
        return false;
    };
    let links = after.links();
    let followers_hearing_leader = after
        .voters()
        .filter(|id| *id != leader && after.runs(*id))
        .filter(|id| links.link(leader, *id).passage.is_open())
        .count();
    followers_hearing_leader + 1 >= after.majority()
}
