//! Decides which nodes hold each queue group, and which of them leads it. This is pure logic, so tests can cover every
//! case.
//!
//! A placement lists the voters of each group, with the wanted leader first. The plan is a greedy local search that starts
//! from the current placement, since each move copies a group's data. It fills up groups that lack voters. Then it moves
//! single replicas while that spreads a group over more zones or, without crowding a zone, evens out the replicas per node.
//! Last it evens out the leaders, along shortest chains of transfers (a breadth-first search).

use std::collections::{BTreeSet, VecDeque};

use zonemq_queue::cluster::members::Placement;

/// A node that may hold replicas.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Candidate<'m> {
    pub(super) id: u64,
    pub(super) zone: &'m str,
    /// Whether the node runs and has disk space. A node that is not ready stays in its groups. It is added to one only if
    /// no node in an equally good zone is ready, and no replica is moved to it for balance.
    pub(super) is_ready: bool,
}

/// Returns a placement that differs little from `before`, in which each group has `voters` voters (if there are enough
/// nodes) in as many zones as possible, and replicas and leaders are spread evenly. An empty list in `before` is a new
/// group.
pub(super) fn plan(before: &Placement, nodes: &[Candidate<'_>], voters: usize) -> Placement {
    let mut plan = Plan { groups: before.clone(), nodes };
    for group in &mut plan.groups {
        group.retain(|id| nodes.iter().any(|node| node.id == *id));
        group.truncate(voters);
    }
    for group in 0..plan.groups.len() {
        while plan.groups[group].len() < voters
            && let Some(node) = plan.best_addition(group)
        {
            plan.groups[group].push(node);
        }
    }
    // Both loops end, because each change makes zones less crowded, or else loads more even.
    while let Some((group, position, node)) = plan.best_move() {
        debug_assert!(!plan.groups[group].contains(&node), "a node holds at most one replica of a group");
        plan.groups[group][position] = node;
    }
    while let Some(chain) = nodes.iter().find_map(|node| plan.leader_transfers(node.id)) {
        for (group, position) in chain {
            debug_assert!(position > 0, "each transfer changes the leader, or this loop would not end");
            plan.groups[group].swap(0, position);
        }
    }
    debug_assert!(
        plan.groups.iter().all(|group| (voters.min(nodes.len())..=voters).contains(&group.len())),
        "each group has the wanted number of voters, if there are enough nodes"
    );
    plan.groups
}

/// The voters after the next move from `current` towards `wanted`. One voter is exchanged at a time, so the others stay
/// a majority. Voters for which `is_urgent` holds are replaced first. If voters are only to be added, or only to be
/// removed, that is done in one move.
pub(super) fn next_voters<'z>(
    current: &BTreeSet<u64>,
    wanted: &BTreeSet<u64>,
    zone_of: impl Fn(u64) -> Option<&'z str>,
    is_urgent: impl Fn(u64) -> bool,
) -> BTreeSet<u64> {
    let surplus = current.difference(wanted).copied();
    let Some(leaving) = surplus.min_by_key(|node| !is_urgent(*node)) else {
        return wanted.clone();
    };
    let mut next = current.clone();
    // A group with too few voters, as after a recovery, only gains one and loses none.
    if current.len() >= wanted.len() {
        next.remove(&leaving);
    }
    let voters_in_zone = |node: &u64| next.iter().filter(|it| zone_of(**it) == zone_of(*node)).count();
    match wanted.difference(current).copied().min_by_key(voters_in_zone) {
        Some(joining) => {
            next.insert(joining);
            debug_assert!(next.len() >= current.len(), "an exchange of voters never shrinks a group");
            next
        }
        None => wanted.clone(),
    }
}

struct Plan<'p> {
    groups: Placement,
    nodes: &'p [Candidate<'p>],
}

impl Plan<'_> {
    fn replicas_on(&self, node: u64) -> usize {
        self.groups.iter().filter(|it| it.contains(&node)).count()
    }

    fn led_by(&self, node: u64) -> usize {
        let leaders = self.groups.iter().filter_map(|it| it.first());
        leaders.filter(|it| **it == node).count()
    }

    /// The number of a group's voters in a zone, not counting the node `excluded`.
    fn voters_in_zone(&self, group: usize, zone: &str, excluded: u64) -> usize {
        let others = self.voters_of(group).filter(|it| it.id != excluded);
        others.filter(|it| it.zone == zone).count()
    }

    fn voters_of(&self, group: usize) -> impl Iterator<Item = &Candidate<'_>> {
        let voters = self.groups[group].iter();
        voters.filter_map(|id| self.nodes.iter().find(|node| node.id == *id))
    }

    fn non_voters_of(&self, group: usize) -> impl Iterator<Item = &Candidate<'_>> {
        let nodes = self.nodes.iter();
        nodes.filter(move |node| !self.groups[group].contains(&node.id))
    }

    fn best_addition(&self, group: usize) -> Option<u64> {
        let best = self.non_voters_of(group).min_by_key(|node| {
            let voters_in_zone = self.voters_in_zone(group, node.zone, node.id);
            (voters_in_zone, !node.is_ready, self.replicas_on(node.id))
        });
        best.map(|node| node.id)
    }

    /// The move that helps most: a group, the position of a voter in it, and the node that replaces it.
    fn best_move(&self) -> Option<(usize, usize, u64)> {
        let loads: Vec<(u64, usize)> = self.nodes.iter().map(|it| (it.id, self.replicas_on(it.id))).collect();
        let load = |id: u64| loads.iter().find(|it| it.0 == id).map_or(0, |it| it.1);
        let mut best = None;
        for group in 0..self.groups.len() {
            for (position, from) in self.voters_of(group).enumerate() {
                for to in self.non_voters_of(group).filter(|node| node.is_ready) {
                    let voters_in_zone = |node: &Candidate<'_>| self.voters_in_zone(group, node.zone, from.id);
                    let Some(zone_gain) = voters_in_zone(from).checked_sub(voters_in_zone(to)) else {
                        continue;
                    };
                    let gain = (zone_gain, load(from.id).saturating_sub(load(to.id) + 1));
                    if gain > best.map_or((0, 0), |(gain, _)| gain) {
                        best = Some((gain, (group, position, to.id)));
                    }
                }
            }
        }
        best.map(|(_, change)| change)
    }

    /// Finds the shortest chain of leadership transfers from node `source` to a node that leads at least two groups
    /// fewer. The nodes in between keep their number of groups. Each transfer is a group and the position of its next
    /// leader.
    fn leader_transfers(&self, source: u64) -> Option<Vec<(usize, usize)>> {
        let max_led = self.led_by(source).checked_sub(2)?;
        let mut reached = BTreeSet::from([source]);
        let mut chains = VecDeque::from([(source, Vec::new())]);
        while let Some((node, chain)) = chains.pop_front() {
            if self.led_by(node) <= max_led {
                return Some(chain);
            }
            let led = self.groups.iter().enumerate().filter(|(_, it)| it.first() == Some(&node));
            for (group, voters) in led {
                for (position, next) in voters.iter().enumerate().filter(|(_, it)| reached.insert(**it)) {
                    chains.push_back((*next, [&chain[..], &[(group, position)]].concat()));
                }
            }
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ZONES: [&str; 3] = ["a", "b", "c"];

    fn zone(id: u64) -> &'static str {
        ZONES[usize::try_from((id - 1) % 3).unwrap()]
    }

    fn nodes(ids: impl IntoIterator<Item = u64>) -> Vec<Candidate<'static>> {
        let candidate = |id| Candidate { id, zone: zone(id), is_ready: true };
        ids.into_iter().map(candidate).collect()
    }

    fn found(groups: usize, nodes: &[Candidate<'_>]) -> Placement {
        plan(&vec![Vec::new(); groups], nodes, 3)
    }

    /// The fewest and the most that a node has of what `count` counts.
    fn spread(nodes: &[Candidate<'_>], count: impl Fn(u64) -> usize) -> (usize, usize) {
        let counts = || nodes.iter().map(|node| count(node.id));
        (counts().min().unwrap(), counts().max().unwrap())
    }

    fn moves(before: &Placement, after: &Placement) -> usize {
        let new = |(old, new): (&Vec<u64>, &Vec<u64>)| new.iter().filter(|it| !old.contains(it)).count();
        before.iter().zip(after).map(new).sum()
    }

    #[test]
    fn raft_groups_span_all_zones_and_replicas_and_leaders_are_balanced() {
        for (groups, count) in [(6, 3), (6, 6), (9, 9), (18, 9), (64, 30), (7, 12)] {
            let nodes = nodes(1..=count);
            let groups = found(groups, &nodes);
            for voters in &groups {
                let zones: BTreeSet<&str> = voters.iter().copied().map(zone).collect();
                assert_eq!((voters.len(), zones.len()), (3, 3));
            }
            let placed = Plan { groups, nodes: &nodes };
            for (least, most) in [spread(&nodes, |id| placed.replicas_on(id)), spread(&nodes, |id| placed.led_by(id))] {
                assert!(most <= least + 1, "{:?}", placed.groups);
            }
            assert_eq!(plan(&placed.groups, &nodes, 3), placed.groups);
        }
    }

    #[test]
    fn new_node_takes_replicas_only_from_nodes_in_its_zone() {
        let before = found(6, &nodes(1..=3));
        let after = plan(&before, &nodes(1..=4), 3);
        assert_eq!(moves(&before, &after), 3);
        assert!(after.iter().all(|it| it.contains(&1) != it.contains(&4)));
        let after = plan(&found(4, &nodes(1..=3)), &nodes(1..=4), 3);
        let leaders: BTreeSet<u64> = after.iter().map(|voters| voters[0]).collect();
        assert_eq!(leaders.len(), 4);
    }

    #[test]
    fn only_the_replicas_of_a_removed_node_move() {
        let before = found(6, &nodes(1..=6));
        let after = plan(&before, &nodes(2..=6), 3);
        assert_eq!(moves(&before, &after), 3);
        assert!(after.iter().all(|it| it.contains(&4) && !it.contains(&1)));
    }

    #[test]
    fn a_node_that_is_down_keeps_its_replicas_and_gets_no_more() {
        let mut nodes = nodes(1..=7);
        let before = found(6, &nodes[..6]);
        nodes[1].is_ready = false;
        nodes[6].is_ready = false;
        assert_eq!(plan(&before, &nodes, 3), before);
    }

    #[test]
    fn raft_groups_spread_to_a_new_zone_even_if_the_load_becomes_uneven() {
        let before = found(4, &nodes([1, 2, 4, 5]));
        let after = plan(&before, &nodes(1..=5), 3);
        assert!(after.iter().all(|voters| voters.contains(&3)));
    }

    #[test]
    fn voters_are_replaced_one_at_a_time_within_their_zone_unresponsive_ones_first() {
        let next = |now: &[u64], wanted: &[u64]| {
            let [now, wanted] = [now, wanted].map(|it| it.iter().copied().collect());
            Vec::from_iter(next_voters(&now, &wanted, |id| Some(zone(id)), |id| id == 2))
        };
        assert_eq!(next(&[1, 2, 3], &[4, 5, 6]), [1, 3, 5]);
        assert_eq!(next(&[1, 3, 5], &[4, 5, 6]), [3, 4, 5]);
        assert_eq!(next(&[1], &[1, 2, 3]), [1, 2, 3]);
        assert_eq!(next(&[1], &[4, 5, 6]), [1, 5]);
        assert_eq!(next(&[1, 2, 3, 4, 5], &[1, 2, 3]), [1, 2, 3]);
    }
}
