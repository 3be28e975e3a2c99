//! The leader's decisions about full disks and memory, as pure functions of what the nodes report.
//!
//! A leader has three remedies. It pauses replication to a follower whose disk is full while the others are a majority,
//! or whose memory is too small for the state. It hands its leadership to a voter with more space. And it refuses sends
//! while its own disk is full, or no majority has space. Receives and deletes are never refused, since they free space.
//! Of three nodes, one full follower is paused. With two full nodes, sends are refused.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use zonemq_admin::responses::DiskSpace;
use zonemq_raft::{GroupMembers, Pause};

use super::memory_levels::Levels;

/// The free space that a new leader needs, as a multiple of its reserve. With less, nodes with nearly full disks would
/// hand over leadership again and again.
const RESERVES_TO_LEAD: u64 = 2;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum FreeSpace {
    /// Less free space than the node's reserve (see [`disk`](super::disk)).
    Full,
    /// At least the reserve is free, but too little to become the leader.
    Low,
    /// Enough free space to become the leader. Also assumed for nodes of releases that do not report free space.
    Ample,
}

impl From<DiskSpace> for FreeSpace {
    fn from(disk: DiskSpace) -> FreeSpace {
        if disk.is_full {
            FreeSpace::Full
        } else if disk.free_bytes < disk.reserve_bytes.saturating_mul(RESERVES_TO_LEAD) {
            FreeSpace::Low
        } else {
            FreeSpace::Ample
        }
    }
}

/// The actions that the leader of a group should take because of disks and memory.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Plan {
    /// Whether sends are refused for lack of disk space. A lack of memory is [handled by
    /// queue](super::memory_levels::Thresholds).
    pub(crate) refuses_sends: bool,
    /// The followers that get no entries, with the reason.
    pub(crate) paused: BTreeMap<u64, Pause>,
    /// The nodes to which the leader should hand its leadership. Empty if it should stay.
    pub(crate) successors: BTreeSet<u64>,
}

/// Plans for the leader `me`. `disks` has only the nodes that respond, and `durable` the last durable index of each
/// log.
pub(crate) fn plan(
    me: u64,
    members: &GroupMembers,
    mut disks: BTreeMap<u64, FreeSpace>,
    memory: &Levels,
    durable: &BTreeMap<u64, u64>,
) -> Plan {
    let mut paused = BTreeMap::new();
    // Pauses for memory are chosen first: a node survives a full disk, but not a lack of memory.
    let mut fullest_first: Vec<u64> = members.all().into_iter().collect();
    fullest_first.sort_by_key(|node| (Reverse(memory.of(*node).peak), durable.get(node)));
    for node in fullest_first {
        let is_needed = !members.is_majority(|it| it != node && disks.contains_key(&it));
        if memory.is_too_small(node, me, is_needed) {
            paused.insert(node, Pause::SmallMemory);
            disks.remove(&node);
        }
    }
    let full = pausable_followers(me, members, &disks, durable).into_iter();
    paused.extend(full.map(|node| (node, Pause::FullDisk)));
    let (refuses_sends, successors) = match decide(me, members, &disks) {
        Decision::RefuseSends => (true, BTreeSet::new()),
        Decision::HandOver(candidates) => (true, candidates),
        Decision::AcceptSends => {
            let mut candidates = members.all_voters();
            candidates.retain(|it| disks.get(it) == Some(&FreeSpace::Ample) && memory.relieves(*it, me));
            (false, candidates)
        }
    };
    debug_assert!(!paused.contains_key(&me), "a leader never pauses itself");
    debug_assert!(!successors.contains(&me), "a leader never hands over to itself");
    debug_assert!(successors.iter().all(|it| !paused.contains_key(it)), "a paused follower cannot catch up to lead");
    Plan { refuses_sends, paused, successors }
}

/// The leader's decision if only the disks are considered.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Decision {
    AcceptSends,
    /// The remaining space is for receives and deletes, which free space.
    RefuseSends,
    /// The leader's own disk is full: one of these nodes should take over, and accept sends.
    HandOver(BTreeSet<u64>),
}

/// Decides for the leader `me`. Voters that do not respond are missing in `free_space`, and count towards no majority.
fn decide(me: u64, members: &GroupMembers, free_space: &BTreeMap<u64, FreeSpace>) -> Decision {
    let space_of = |node: u64| free_space.get(&node).copied();
    let voters = members.all_voters();
    if !voters.iter().any(|node| space_of(*node) == Some(FreeSpace::Full)) {
        return Decision::AcceptSends;
    }
    if !members.is_majority(|node| space_of(node) > Some(FreeSpace::Full)) {
        return Decision::RefuseSends;
    }
    if space_of(me) != Some(FreeSpace::Full) {
        return Decision::AcceptSends;
    }
    let candidates = voters.into_iter();
    let candidates: BTreeSet<u64> = candidates.filter(|it| space_of(*it) == Some(FreeSpace::Ample)).collect();
    if candidates.is_empty() { Decision::RefuseSends } else { Decision::HandOver(candidates) }
}

/// Followers with full disks that are not needed for a majority. Replication to them is paused, so that they keep
/// their remaining space for votes, and for the snapshot by which they catch up. Followers with the shortest log, by
/// `durable`, are paused first.
fn pausable_followers(
    me: u64,
    members: &GroupMembers,
    free_space: &BTreeMap<u64, FreeSpace>,
    durable: &BTreeMap<u64, u64>,
) -> BTreeSet<u64> {
    let mut full: Vec<u64> = members.all().into_iter().collect();
    full.retain(|node| *node != me && free_space.get(node) == Some(&FreeSpace::Full));
    full.sort_by_key(|node| durable.get(node));
    let mut paused = BTreeSet::new();
    for node in full {
        let confirms = |it: u64| it != node && !paused.contains(&it) && free_space.contains_key(&it);
        if members.is_majority(confirms) {
            paused.insert(node);
        }
    }
    paused
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use FreeSpace::{Ample, Full, Low};

    use super::super::memory_levels::tests::{levels, three};
    use super::*;

    /// The plan of node 1. Nodes without a disk do not respond.
    fn planned(memory: [u64; 3], disks: &[FreeSpace]) -> Plan {
        let disks = (1..).zip(disks.iter().copied()).collect();
        plan(1, &three(), disks, &levels(memory), &BTreeMap::new())
    }

    #[test]
    fn follower_is_paused_only_if_its_memory_is_much_smaller_than_the_leaders() {
        let paused = |memory, disks| planned(memory, disks).paused.into_keys().collect::<Vec<_>>();
        assert_eq!(paused([10, 100, 10], &[Ample; 3]), [2]);
        assert_matches!(paused([10, 99, 10], &[Ample; 3])[..], []);
        assert!(paused([400, 400, 410], &[Ample; 3]).is_empty(), "deletes must reach all");
        assert!(paused([10, 200, 10], &[Ample; 2]).is_empty(), "it is needed");
        assert_eq!(paused([10, 250, 10], &[Ample; 2]), [2], "it would die");
    }

    #[test]
    fn full_disk_beside_a_full_memory_leaves_a_majority_for_deletes() {
        let plan = planned([10, 100, 10], &[Ample, Ample, Full]);
        assert_eq!((plan.refuses_sends, plan.paused), (true, [(2, Pause::SmallMemory)].into()));
    }

    #[test]
    fn leader_with_little_memory_hands_over_to_a_node_with_more() {
        assert_eq!(planned([60, 55, 10], &[Ample; 3]).successors, [3].into());
        assert_eq!(planned([90, 90, 90], &[Ample; 3]), Plan::default());
        assert_eq!(planned([59, 10, 10], &[Ample; 3]), Plan::default());
    }

    /// The decision for voters 1, 2, ..., of which node 1 leads.
    fn decided(free_space: &[Option<FreeSpace>]) -> Decision {
        let free_space = (1..).zip(free_space);
        let voters = free_space.clone().map(|(node, _)| node).collect();
        let members = GroupMembers { voters: vec![voters], learners: BTreeSet::new() };
        let free_space = free_space.filter_map(|(node, space_of)| Some((node, (*space_of)?)));
        decide(1, &members, &free_space.collect())
    }

    #[test]
    fn sends_are_accepted_while_a_majority_has_free_disk_space() {
        for (free_space, decision) in [
            ([Ample, Ample, Ample], Decision::AcceptSends),
            ([Low, Low, Low], Decision::AcceptSends),
            ([Ample, Full, Ample], Decision::AcceptSends),
            ([Low, Full, Low], Decision::AcceptSends),
            ([Ample, Full, Full], Decision::RefuseSends),
            ([Full, Full, Ample], Decision::RefuseSends),
        ] {
            assert_eq!(decided(&free_space.map(Some)), decision, "{free_space:?}");
        }
        assert_eq!(decided(&[Some(Full)]), Decision::RefuseSends);
    }

    #[test]
    fn unresponsive_node_counts_as_having_a_full_disk() {
        let full = Some(Full);
        let plenty = Some(Ample);
        assert_eq!(decided(&[plenty, full, None]), Decision::RefuseSends);
        // If no disk is full, missing voters are no matter of space.
        assert_eq!(decided(&[plenty, None, None]), Decision::AcceptSends);
        let five = [plenty, full, None, plenty, plenty];
        assert_eq!(decided(&five), Decision::AcceptSends);
    }

    #[test]
    fn leader_with_a_full_disk_transfers_leadership_to_a_node_with_space() {
        let to = |nodes: &[u64]| Decision::HandOver(nodes.iter().copied().collect());
        for (free_space, decision) in [
            ([Full, Ample, Ample], to(&[2, 3])),
            ([Full, Low, Ample], to(&[3])),
            // The next leader would soon hand over again.
            ([Full, Low, Low], Decision::RefuseSends),
        ] {
            assert_eq!(decided(&free_space.map(Some)), decision, "{free_space:?}");
        }
    }

    #[test]
    fn node_with_a_full_disk_gets_no_entries_while_the_others_form_a_majority() {
        let members = GroupMembers { voters: vec![BTreeSet::from([1, 2, 3])], learners: BTreeSet::from([4]) };
        let paused = |free_space: &[(u64, FreeSpace)]| {
            let durable = BTreeMap::from([(2, 50), (3, 70), (4, 10)]);
            let free_space = free_space.iter().copied().collect();
            pausable_followers(1, &members, &free_space, &durable)
        };
        let with_space = (1, Ample);
        assert_eq!(paused(&[with_space, (2, Ample), (3, Ample)]), BTreeSet::from([]));
        assert_eq!(paused(&[with_space, (2, Ample), (3, Full)]), BTreeSet::from([3]));
        // Node 3 has more of the log, and continues.
        assert_eq!(paused(&[with_space, (2, Full), (3, Full)]), BTreeSet::from([2]));
        assert_eq!(paused(&[with_space, (2, Full)]), BTreeSet::from([]), "node 3 is away");
        assert_eq!(paused(&[with_space, (2, Full), (4, Full)]), BTreeSet::from([4]));
        assert_eq!(paused(&[(1, Full), (2, Ample), (3, Ample)]), BTreeSet::from([]));
    }

    #[test]
    fn joint_consensus_requires_free_disk_space_in_both_majorities() {
        let members = GroupMembers {
            voters: vec![BTreeSet::from([1, 2, 3]), BTreeSet::from([1, 4, 5])],
            learners: BTreeSet::new(),
        };
        let mut free_space: BTreeMap<u64, FreeSpace> = (1..=5).map(|node| (node, Ample)).collect();
        free_space.insert(4, Full);
        assert_eq!(decide(1, &members, &free_space), Decision::AcceptSends);
        free_space.insert(5, Full);
        assert_eq!(decide(1, &members, &free_space), Decision::RefuseSends);
    }

    #[test]
    fn free_disk_space_is_classified_relative_to_the_reserve() {
        let space_of = |free_bytes, is_full| FreeSpace::from(DiskSpace { free_bytes, reserve_bytes: 100, is_full });
        assert_eq!(space_of(99, true), Full);
        assert_eq!(space_of(199, false), Low);
        assert_eq!(space_of(200, false), Ample);
        // A quota is exhausted.
        assert_eq!(space_of(1_000, true), Full);
    }
}
