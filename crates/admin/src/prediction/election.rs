//! Predicts how long it takes to replace a failed leader.

use zonemq_faults::{LinkRule, Passage};

use super::cluster_view::{ClusterView, ProcessState};

/// Slower votes miss the first round of an election.
const QUICK_VOTE_MILLIS: u64 = 100;

/// Says when writes go on, once one of the candidates has won.
pub(super) fn describe_election(after: &ClusterView, candidates: &[u64]) -> &'static str {
    if is_noticed_late(after) {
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
    let way = |from: u64, to: u64| links.link(from, to).latency_millis;
    let votes = candidates.iter().flat_map(|from| {
        let others = candidates.iter().filter(move |to| *to != from);
        others.map(move |to| way(*from, *to) + after.fsync_millis(*to) + way(*to, *from))
    });
    votes.max().unwrap_or(0)
}

/// Whether the leader refuses the connections of all candidates, as when its process has ended, and their votes take no
/// extra time.
fn is_noticed_at_once(after: &ClusterView, candidates: &[u64]) -> bool {
    let links = after.links();
    let refuses = |leader: u64, candidate: u64| {
        let rule = links.link(candidate, leader);
        let is_down = (after.node(leader)).is_some_and(|it| it.state == ProcessState::Down);
        rule.passage == Passage::Refused || (is_down && rule == LinkRule::default())
    };
    let refuses_all = |leader| candidates.iter().all(|it| refuses(leader, *it));
    after.leader.is_some_and(refuses_all) && vote_millis(after, candidates) == 0
}

/// Whether a leader still sends heartbeats, so that followers do not notice its failure.
fn is_noticed_late(after: &ClusterView) -> bool {
    let Some(leader) = after.leader.filter(|leader| after.runs(*leader)) else {
        return false;
    };
    let links = after.links();
    let hear_it = after
        .voters()
        .filter(|id| *id != leader && after.runs(*id))
        .filter(|id| links.link(leader, *id).passage.is_open())
        .count();
    hear_it + 1 >= after.majority()
}
