//! Decides which nodes vote after a change of members. This is pure logic, so that tests can cover every case.
//!
//! A cluster aims for three voters, or five if it has five zones; all other nodes are learners. Current voters keep their
//! votes if possible, and a free vote goes to the zone with the fewest voters. A change of voters needs a majority of the
//! current voters and a majority of the future voters to respond. It is also rejected if it would newly put a majority of
//! the voters into at most half of the zones.

use std::collections::{BTreeMap, BTreeSet};

use zonemq_queue::cluster::members::NodeRole;

use super::zone_risk::{ZoneRisk, zone_risk};

/// From this many zones on, a group gets five voters, which tolerate two failures. Otherwise it gets three.
const ZONES_FOR_FIVE_VOTERS: usize = 5;

/// The best number of voters for a group in a cluster with this many zones.
pub(crate) fn voters_for_zones(zones: usize) -> usize {
    if zones >= ZONES_FOR_FIVE_VOTERS { 5 } else { 3 }
}

/// The facts about a member that the plan depends on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct MemberStatus {
    pub(super) id: u64,
    pub(super) zone: String,
    pub(super) wanted: NodeRole,
    /// Whether the node responds now.
    pub(super) answers: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Change {
    /// Let new nodes vote if this makes the cluster safer.
    Grow,
    /// Remove a node, and give its vote to another one.
    Replace(u64),
    /// Remove a node, and rearrange the votes of the others.
    Remove(u64),
    /// Give a node's vote to another node, so that it can be stopped.
    Drain(u64),
    /// Like `Drain`, in a cluster with queue groups. The node need not vote in the cluster's own group, since it may vote
    /// in other groups.
    DrainGroups(u64),
    /// Allow a drained node to vote again.
    Undrain(u64),
}

/// The planned change.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Plan {
    /// The nodes whose desired role changes, with the new role, or `None` for a removal.
    pub(super) wanted: Vec<(u64, Option<NodeRole>)>,
    /// Nodes that will vote.
    pub(super) voters: BTreeSet<u64>,
}

/// Why a change is rejected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum PlanError {
    #[error("n{0} is no node of this cluster: see `zonemq member status`")]
    Unknown(u64),
    #[error(
        "no other node can take the vote of n{id}: start one first, with `zonemq node --join` and --zone {zone}, or \
         with `zonemq member add --zone {zone}` on a local cluster"
    )]
    NobodyElse { id: u64, zone: String },
    #[error(
        "no other node can take the vote of n{id}, since n{drained} is drained: run `zonemq member undrain \
         n{drained}` first"
    )]
    OnlyDrained { id: u64, drained: u64 },
    #[error(
        "only {answering} of {voters} voters respond, which is no majority: members cannot be changed. Start the \
         others; if their data is lost for good, see `zonemq recover`"
    )]
    NoMajority { answering: usize, voters: usize },
    #[error("only {answering} of the {voters} future voters respond: start the others first")]
    NoMajorityLeft { answering: usize, voters: usize },
    #[error("{0}. Start a node in another zone first")]
    Unbalanced(ZoneRisk),
    #[error("n{0} has no vote: it can be stopped or removed at any time")]
    HasNoVote(u64),
    #[error("n{0} is not drained")]
    NotDrained(u64),
}

/// Plans a change so that a healthy majority remains.
pub(super) fn plan(nodes: &[MemberStatus], change: Change) -> Result<Plan, PlanError> {
    let leaving = match change {
        Change::Grow => None,
        Change::Undrain(id) => return undrain(nodes, id),
        Change::Replace(id) | Change::Remove(id) | Change::Drain(id) | Change::DrainGroups(id) => {
            let leaving = nodes.iter().find(|node| node.id == id);
            Some(leaving.ok_or(PlanError::Unknown(id))?)
        }
    };
    let before: Vec<&MemberStatus> = nodes.iter().filter(|it| it.wanted == NodeRole::Voter).collect();
    let answering = answering(&before);
    let voters = before.len();
    if answering * 2 <= voters {
        return Err(PlanError::NoMajority { answering, voters });
    }
    let eligible: Vec<&MemberStatus> = nodes
        .iter()
        .filter(|it| it.wanted != NodeRole::Drained && Some(it.id) != leaving.map(|it| it.id))
        // A node that does not respond cannot get a replica, and so no vote.
        .filter(|it| it.answers || it.wanted == NodeRole::Voter)
        .collect();
    let loses_vote = leaving.filter(|it| it.wanted == NodeRole::Voter);
    if let Change::Drain(id) = change
        && loses_vote.is_none()
    {
        return Err(PlanError::HasNoVote(id));
    }
    let count = voters_after(change, voters, loses_vote.is_some(), &eligible);
    let mut after = choose(&eligible, count, Prefer::Voters);
    // A recovery may have left too many voters in one zone. Move votes to other zones if that removes the risk.
    if change == Change::Grow && crowding(&before).is_some() {
        let balanced = choose(&eligible, count, Prefer::Zones);
        if crowding(&balanced).is_none() {
            after = balanced;
        }
    }
    if let Some(leaving) = loses_vote
        // Never shrink to two voters: they are no safer than three of which one is down.
        && (after.len() < count || (count < 3 && voters > 2))
    {
        let id = leaving.id;
        let mut drained = nodes.iter().filter(|it| it.wanted == NodeRole::Drained);
        return Err(match drained.find(|it| it.answers) {
            Some(&MemberStatus { id: drained, .. }) => PlanError::OnlyDrained { id, drained },
            None => PlanError::NobodyElse { id, zone: leaving.zone.clone() },
        });
    }
    check(&before, &after)?;
    debug_assert!(loses_vote.is_some() || after.len() >= voters, "the voters become fewer only when a voter leaves");
    debug_assert!(
        loses_vote.is_none() || !matches!(change, Change::Remove(_)) || !after.len().is_multiple_of(2),
        "the removal of a voter leaves an odd number of voters"
    );
    Ok(difference(nodes, &after, leaving, change))
}

/// The role changes that remove destroyed nodes and give their votes to others, however few nodes are left.
pub(super) fn without_destroyed(nodes: &[MemberStatus], destroyed: &BTreeSet<u64>) -> Vec<(u64, Option<NodeRole>)> {
    let surviving: Vec<&MemberStatus> = nodes.iter().filter(|it| !destroyed.contains(&it.id)).collect();
    let mut eligible = surviving.clone();
    eligible.retain(|it| it.wanted != NodeRole::Drained);
    if eligible.is_empty() {
        eligible = surviving;
    }
    let voters = || nodes.iter().filter(|it| it.wanted == NodeRole::Voter);
    let mut count = voters().count().min(eligible.len());
    if voters().any(|it| destroyed.contains(&it.id)) && count.is_multiple_of(2) {
        count = count.saturating_sub(1);
    }
    let after = choose(&eligible, count, Prefer::Voters);
    debug_assert!(after.iter().all(|it| !destroyed.contains(&it.id)), "a destroyed node gets no vote");
    let mut wanted = difference(nodes, &after, None, Change::Grow).wanted;
    wanted.retain(|(id, _)| !destroyed.contains(id));
    let removed = nodes.iter().filter(|it| destroyed.contains(&it.id));
    wanted.extend(removed.map(|it| (it.id, None)));
    wanted
}

/// Makes a drained node a learner. No voter changes; the leader later gives it a vote if that makes the cluster safer.
fn undrain(nodes: &[MemberStatus], id: u64) -> Result<Plan, PlanError> {
    let node = nodes.iter().find(|node| node.id == id);
    if node.ok_or(PlanError::Unknown(id))?.wanted != NodeRole::Drained {
        return Err(PlanError::NotDrained(id));
    }
    let voters = nodes.iter().filter(|it| it.wanted == NodeRole::Voter);
    Ok(Plan { wanted: vec![(id, Some(NodeRole::Learner))], voters: voters.map(|it| it.id).collect() })
}

fn answering(nodes: &[&MemberStatus]) -> usize {
    nodes.iter().filter(|node| node.answers).count()
}

fn check(before: &[&MemberStatus], after: &[&MemberStatus]) -> Result<(), PlanError> {
    let answering = answering(after);
    let voters = after.len();
    if answering * 2 <= voters {
        return Err(PlanError::NoMajorityLeft { answering, voters });
    }
    match crowding(after) {
        Some(unbalanced) if crowding(before).is_none() => Err(PlanError::Unbalanced(unbalanced)),
        _ => Ok(()),
    }
}

fn crowding(voters: &[&MemberStatus]) -> Option<ZoneRisk> {
    let risk = zone_risk(voters.iter().map(|node| node.zone.as_str()));
    risk.filter(|risk| matches!(risk, ZoneRisk::Crowded { .. }))
}

/// The number of voters after a change: as before, or more if there are enough nodes and zones. After the removal of
/// a voter the number is odd.
fn voters_after(change: Change, before: usize, loses_vote: bool, eligible: &[&MemberStatus]) -> usize {
    let zones: BTreeSet<&str> = eligible.iter().map(|node| node.zone.as_str()).collect();
    let best = voters_for_zones(zones.len());
    let odd = |count: usize| count - usize::from(count.is_multiple_of(2) && count > 0);
    match change {
        Change::Grow => before.max(odd(best.min(eligible.len()))),
        Change::Remove(_) if loses_vote => odd((before - 1).max(best.min(eligible.len()))),
        Change::Replace(_) | Change::Drain(_) | Change::DrainGroups(_) | Change::Undrain(_) | Change::Remove(_) => {
            before
        }
    }
}

/// The first criterion in the choice of voters: keeping the current voters, or balancing the zones.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Prefer {
    Voters,
    Zones,
}

/// Chooses `count` voters greedily. Current voters and zones with few voters come first, in the order that `prefer` says,
/// and then nodes that respond.
fn choose<'n>(eligible: &[&'n MemberStatus], count: usize, prefer: Prefer) -> Vec<&'n MemberStatus> {
    let mut chosen: Vec<&MemberStatus> = Vec::new();
    let mut in_zone: BTreeMap<&str, usize> = BTreeMap::new();
    while chosen.len() < count {
        let remaining = eligible.iter().filter(|node| chosen.iter().all(|it| it.id != node.id));
        let next = remaining.min_by_key(|node| {
            let voters_in_zone = in_zone.get(node.zone.as_str()).copied().unwrap_or(0);
            let is_new = node.wanted != NodeRole::Voter;
            let comes_last = is_new && prefer == Prefer::Voters;
            (comes_last, voters_in_zone, is_new, !node.answers, node.id)
        });
        let Some(next) = next else { break };
        *in_zone.entry(&next.zone).or_default() += 1;
        chosen.push(next);
    }
    chosen
}

fn difference(nodes: &[MemberStatus], after: &[&MemberStatus], leaving: Option<&MemberStatus>, change: Change) -> Plan {
    let voters: BTreeSet<u64> = after.iter().map(|node| node.id).collect();
    let wanted_of = |node: &MemberStatus| match change {
        Change::Replace(id) | Change::Remove(id) if id == node.id => None,
        Change::Drain(id) | Change::DrainGroups(id) if id == node.id => Some(NodeRole::Drained),
        _ if voters.contains(&node.id) => Some(NodeRole::Voter),
        _ if node.wanted == NodeRole::Drained => Some(NodeRole::Drained),
        _ => Some(NodeRole::Learner),
    };
    let wanted = nodes.iter().map(|node| (node, wanted_of(node)));
    let wanted = wanted.filter(|(node, wanted)| *wanted != Some(node.wanted));
    debug_assert!(leaving.is_none_or(|it| !voters.contains(&it.id)), "a leaving node gets no vote");
    Plan { wanted: wanted.map(|(node, wanted)| (node.id, wanted)).collect(), voters }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    /// `1a` votes in zone a, `4d?` is a learner, `2b!` votes and does not respond, `3c-` is drained.
    fn nodes(spec: &str) -> Vec<MemberStatus> {
        let node = |spec: &str| MemberStatus {
            id: spec[..1].parse().unwrap(),
            zone: spec[1..2].to_owned(),
            wanted: match spec {
                _ if spec.contains('?') => NodeRole::Learner,
                _ if spec.contains('-') => NodeRole::Drained,
                _ => NodeRole::Voter,
            },
            answers: !spec.contains('!'),
        };
        spec.split(' ').map(node).collect()
    }

    fn voters(spec: &str, change: Change) -> Result<Vec<u64>, PlanError> {
        let plan = plan(&nodes(spec), change)?;
        Ok(plan.voters.into_iter().collect())
    }

    #[test]
    fn destroyed_nodes_leave_an_odd_number_of_voters_in_as_many_zones_as_possible() {
        let voter = Some(NodeRole::Voter);
        let after = without_destroyed(&nodes("1a 2b! 3c! 4a? 5b? 6c?"), &[2, 3].into());
        assert_eq!(after, [(5, voter), (6, voter), (2, None), (3, None)]);
        let after = without_destroyed(&nodes("1a 2b! 3c! 4a?"), &[2, 3].into());
        assert_eq!(after, [(2, None), (3, None)]);
    }

    #[test]
    fn zone_with_most_votes_gives_one_to_a_node_in_a_third_zone() {
        for (spec, expected) in [
            ("1a 2a 3b 4c?", [1, 3, 4]),
            ("1a! 2a 3b 4c?", [2, 3, 4]),
            ("1a? 2a 3a 4b 5c?", [2, 4, 5]),
            ("1a 2a 3b 4b?", [1, 2, 3]),
            ("1a 2a 3b 4c?!", [1, 2, 3]),
            ("1a 2a 3b 4c-", [1, 2, 3]),
        ] {
            assert_eq!(voters(spec, Change::Grow), Ok(expected.into()), "{spec}");
        }
    }

    #[test]
    fn dead_voter_is_preferably_replaced_by_a_learner_in_its_zone() {
        for change in [Change::Replace(2), Change::Remove(2)] {
            assert_eq!(voters("1a 2b! 3c 4a? 5b?", change), Ok(vec![1, 3, 5]));
        }
        let plan = plan(&nodes("1a 2b! 3c 4b?"), Change::Replace(2)).unwrap();
        assert_eq!(plan.wanted, [(2, None), (4, Some(NodeRole::Voter))]);
    }

    #[test]
    fn voter_cannot_leave_without_a_replacement_and_the_error_says_what_to_start() {
        for change in [Change::Replace(2), Change::Remove(2), Change::Drain(2)] {
            let refused = voters("1a 2b! 3c", change).unwrap_err();
            assert!(refused.to_string().contains("--zone b"), "{refused}");
        }
        let to_a_dead_one = voters("1a 2b! 3c 4b?!", Change::Replace(2));
        assert_matches!(to_a_dead_one, Err(PlanError::NobodyElse { .. }));
        assert_eq!(voters("1a 2b", Change::Remove(2)), Ok(vec![1]));
        assert_eq!(voters("1a 2b? 3c", Change::Remove(2)), Ok(vec![1, 3]), "it has no vote");
    }

    #[test]
    fn there_are_five_voters_with_five_zones_and_three_with_fewer() {
        assert_eq!(voters("1a 2b 3c 4d?", Change::Grow), Ok(vec![1, 2, 3]));
        assert_eq!(voters("1a 2b 3c 4d? 5e?", Change::Grow), Ok(vec![1, 2, 3, 4, 5]));
        assert_eq!(voters("1a 2b 3c 4d 5e", Change::Remove(5)), Ok(vec![1, 2, 3]));
        assert_eq!(voters("1a 2b? 3c?", Change::Grow), Ok(vec![1, 2, 3]));
        assert_eq!(voters("1a 2b?", Change::Grow), Ok(vec![1]));
        assert_eq!(voters("1a 2b? 3c?!", Change::Grow), Ok(vec![1]), "it is not there yet");
    }

    #[test]
    fn a_drained_node_keeps_its_replica_and_gets_no_vote() {
        let drained = plan(&nodes("1a 2b 3c 4b?"), Change::Drain(2)).unwrap();
        let wanted = [(2, Some(NodeRole::Drained)), (4, Some(NodeRole::Voter))];
        assert_eq!(drained.wanted, wanted);
        assert_eq!(voters("1a 2b- 3c 4b 5d?", Change::Remove(4)), Ok(vec![1, 3, 5]));
        let twice = voters("1a 2b- 3c 4b", Change::Drain(2));
        assert_eq!(twice, Err(PlanError::HasNoVote(2)));
    }

    #[test]
    fn an_undrained_node_may_vote_again() {
        let id = 4;
        let drained = 2;
        let refused = voters("1a 2b- 3c 4b", Change::Drain(id));
        assert_eq!(refused, Err(PlanError::OnlyDrained { id, drained }));
        let back = plan(&nodes("1a 2b- 3c 4b"), Change::Undrain(2)).unwrap();
        assert_eq!(back.wanted, [(2, Some(NodeRole::Learner))]);
        assert_eq!(voters("1a 2b? 3c 4b", Change::Drain(4)), Ok(vec![1, 2, 3]));
        let twice = voters("1a 2b? 3c 4b", Change::Undrain(2));
        assert_eq!(twice, Err(PlanError::NotDrained(2)));
    }

    #[test]
    fn changes_that_endanger_the_majority_or_unbalance_the_zones_are_rejected() {
        let lost = voters("1a 2b! 3c! 4b?", Change::Replace(2));
        assert_matches!(lost, Err(PlanError::NoMajority { answering: 1, .. }));
        let dead = voters("1a 2b! 3c! 4a 5b", Change::Remove(5));
        assert_matches!(dead, Err(PlanError::NoMajorityLeft { .. }));
        let unbalanced = voters("1a 2b 3c 4a?", Change::Replace(3));
        assert_matches!(unbalanced, Err(PlanError::Unbalanced(_)));
        assert_eq!(voters("1a 2b 3c", Change::Remove(9)), Err(PlanError::Unknown(9)));
    }

    #[test]
    fn a_cluster_that_was_created_with_more_voters_keeps_them() {
        let six = "1a 2b 3c 4a 5b 6c";
        assert_eq!(voters(six, Change::Remove(6)), Ok(vec![1, 2, 3, 4, 5]));
        let more = format!("{six} 7a?");
        assert_eq!(voters(&more, Change::Grow), Ok(vec![1, 2, 3, 4, 5, 6]));
        assert_eq!(voters(&more, Change::Replace(4)), Ok(vec![1, 2, 3, 5, 6, 7]));
    }
}
