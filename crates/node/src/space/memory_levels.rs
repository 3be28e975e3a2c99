//! Decides from the memory use of each node which node should lead, which followers are paused, and which queues are
//! refused.
//!
//! A node's *level* is its memory use in percent of its [capacity](zonemq_edge::memory_budget::MemoryBudget::capacity_bytes).
//! From 60 % on, a leader hands over to a much emptier node.
//!
//! A group's level is that of the fullest node in its emptiest responding majority, or the leader's if that is higher.
//! A leader that can hand over counts 50 points less. With nodes at 40, 70 and 90 %, of which the first leads, the
//! group's level is 70 %. From 80 % on, the group slows down or refuses sends, first those to its largest queues
//! ([`Thresholds`]).
//!
//! A *paused* follower gets heartbeats, but neither entries nor snapshots, so its state stops growing. A follower is
//! paused if the state would exceed its capacity, and it is much fuller than the leader. A follower that is needed for
//! the majority is paused only if it would run out of memory.
//!
//! The invariant is that no level refuses a receive, a delete or a purge, or pauses the leader itself. So a group that
//! has a majority can always free memory.

use std::collections::BTreeMap;

use zonemq_admin::memory::REFUSAL_PERCENT;
use zonemq_edge::memory_budget::PEAK_PERCENT;
use zonemq_raft::GroupMembers;

/// The level from which a node is not given leadership, if another node is much emptier.
const SHORT_PERCENT: u64 = 50;
/// The level from which a leader hands over to a much emptier node.
const HAND_OVER_PERCENT: u64 = 60;
/// Subtracted from the level of a leader that can hand over, so that it refuses no sends just before it does.
const HAND_OVER_MARGIN: u64 = 50;

/// The level up to which small queues still accept sends. It is above 100, because a queue grows when its messages are
/// received.
const SMALL_QUEUES_END_PERCENT: u64 = 110;
/// A queue is small if it has less than this percentage of the largest one's size. From a level of 100 % on, small
/// queues have room only while together they hold less than this percentage of the capacity.
const SMALL_PERCENT: u64 = 5;
/// A follower keeps up if its reported level differs from its current level by at most this many points plus a quarter
/// of the current level.
const KEEPS_UP_POINTS: u64 = 10;

/// The memory use of a node, in percent of its capacity. `now` is its level once it has applied as much as this node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Level {
    pub(crate) now: u64,
    /// The highest level since the last snapshots. A follower passes through it while it catches up from the log.
    pub(crate) peak: u64,
    /// The level that the node has reported itself.
    pub(crate) held: u64,
}

/// The levels of all nodes. A node that reports no memory budget has the level 0.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Levels(pub(crate) BTreeMap<u64, Level>);

/// Whether `level` exceeds `other` by more than a quarter. Smaller differences fit into a node's margin beyond its
/// capacity.
fn is_much_fuller(level: u64, other: u64) -> bool {
    level > other + other / 4
}

impl Levels {
    pub(crate) fn of(&self, node: u64) -> Level {
        self.0.get(&node).copied().unwrap_or_default()
    }

    /// Whether any node has been full enough that leaders may have to hand over or pause followers.
    pub(crate) fn is_any_high(&self) -> bool {
        self.0.values().any(|it| it.peak >= HAND_OVER_PERCENT)
    }

    /// Whether a node would soon hand over again if it became the leader.
    pub(crate) fn is_short(&self, node: u64) -> bool {
        let level = self.of(node).now;
        level >= SHORT_PERCENT && self.0.values().any(|it| is_much_fuller(level, it.now))
    }

    /// Whether `node` is so much emptier than a nearly full `leader` that it should take over.
    pub(super) fn relieves(&self, node: u64, leader: u64) -> bool {
        let leader_level = self.of(leader).now;
        leader_level >= HAND_OVER_PERCENT && is_much_fuller(leader_level, self.of(node).now)
    }

    /// Whether the leader's state is too large for the memory of the follower `node`. A follower that `is_needed` for
    /// the majority counts as too small only if it would certainly run out of memory. A follower that keeps up has
    /// shown that its memory is sufficient.
    pub(super) fn is_too_small(&self, node: u64, leader: u64, is_needed: bool) -> bool {
        let Level { now, peak, held } = self.of(node);
        let leader_peak = self.of(leader).peak;
        // A follower keeps up if the level that it reports is near the peak, or near the level of the current state.
        let keeps_up = !is_much_fuller(peak, held) || now.abs_diff(held) <= KEEPS_UP_POINTS + now / 4;
        is_much_fuller(peak, leader_peak)
            && if is_needed { peak >= PEAK_PERCENT && leader_peak < PEAK_PERCENT && !keeps_up } else { peak >= 100 }
    }

    /// The level by which a group refuses sends: that of the fullest node in the emptiest responding majority, or the
    /// leader's if that is higher. A leader that can hand over counts [`HAND_OVER_MARGIN`] points less.
    pub(crate) fn of_group(&self, leader: Option<u64>, members: &GroupMembers, responds: impl Fn(u64) -> bool) -> u64 {
        let mut voters = members.all_voters();
        voters.retain(|it| responds(*it));
        let is_enough =
            |max_level: &u64| members.is_majority(|it| voters.contains(&it) && self.of(it).now <= *max_level);
        let majority_level = voters.iter().map(|it| self.of(*it).now).filter(is_enough).min();
        let leader_level = leader.map(|leader| {
            let can_hand_over = voters.iter().any(|it| self.relieves(*it, leader));
            self.of(leader).now - if can_hand_over { HAND_OVER_MARGIN } else { 0 }
        });
        majority_level.max(leader_level).unwrap_or(0)
    }
}

/// Which queues are refused at each level. The size from which a queue is refused falls as the memory fills, so each queue
/// that grows leaves some memory for smaller ones. If the largest queue has 100 MB, that size is 100 MB at 80 %, 50 MB at
/// 90 %, and 5 MB at 99 %. From 100 % to 110 %, it stays at 5 MB while the small queues have room. If they have none,
/// or above 110 %, all queues are refused.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Thresholds {
    largest_bytes: u64,
    small_queues_have_room: bool,
}

impl Thresholds {
    /// Computes the thresholds from the `sizes`, in bytes, of all queues and FIFO topics of a node.
    pub(crate) fn new(sizes: impl Iterator<Item = u64> + Clone, capacity_bytes: u64) -> Thresholds {
        let largest_bytes = sizes.clone().max().unwrap_or(0);
        let small = sizes.filter(|bytes| *bytes < largest_bytes * SMALL_PERCENT / 100);
        Thresholds { largest_bytes, small_queues_have_room: small.sum::<u64>() * 100 < capacity_bytes * SMALL_PERCENT }
    }

    /// The size in bytes from which a queue is refused at this level, or `None` if none is. With 0, even empty queues
    /// are refused.
    pub(crate) fn refused_from(self, level: u64) -> Option<u64> {
        let percent_of_largest = match level {
            ..REFUSAL_PERCENT => return None,
            REFUSAL_PERCENT..100 => (100 - level) * 100 / (100 - REFUSAL_PERCENT),
            100..=SMALL_QUEUES_END_PERCENT if self.small_queues_have_room => SMALL_PERCENT,
            100.. => return Some(0),
        };
        debug_assert!(
            (SMALL_PERCENT..=100).contains(&percent_of_largest),
            "the largest queue is refused, and no small one"
        );
        Some((self.largest_bytes * percent_of_largest / 100).max(1))
    }
}

#[cfg(test)]
pub(super) mod tests {
    use std::collections::BTreeSet;

    use super::*;

    pub(crate) fn levels(each: [u64; 3]) -> Levels {
        Levels((1..).zip(each.map(|now| Level { now, peak: now, held: 0 })).collect())
    }

    pub(crate) fn three() -> GroupMembers {
        GroupMembers { voters: vec![BTreeSet::from([1, 2, 3])], learners: BTreeSet::new() }
    }

    #[test]
    fn small_node_limits_the_group_only_while_it_is_needed() {
        let level = |each, away| levels(each).of_group(Some(1), &three(), |it| it != away);
        assert_eq!(level([85, 85, 85], 0), 85);
        assert_eq!(level([10, 12, 300], 0), 12);
        assert_eq!(level([10, 12, 300], 2), 300);
        assert_eq!(level([10, 90, 95], 0), 90);
        assert_eq!(level([90, 10, 10], 0), 40, "it is about to hand over");
        assert_eq!(level([150, 10, 10], 0), 100, "that has failed");
    }

    #[test]
    fn needed_follower_that_keeps_up_is_not_paused_however_full_it_is() {
        let is_paused = |(now, held)| {
            let mut levels = levels([30, 0, 0]);
            levels.0.insert(2, Level { now, peak: 340, held });
            levels.is_too_small(2, 1, true)
        };
        assert_eq!(
            [(340, 340), (0, 340), (0, 0), (340, 100), (0, 100)].map(is_paused),
            [false, false, false, true, true]
        );
    }

    #[test]
    fn largest_queues_are_refused_first() {
        let from = |level, size| Thresholds::new([size].into_iter(), 1000).refused_from(level);
        assert_eq!(
            [79, 80, 90, 99, 111, 400].map(|level| from(level, 1000)),
            [None, Some(1000), Some(500), Some(50), Some(0), Some(0)]
        );
        assert_eq!(from(99, 0), Some(1), "an empty queue is the last");
    }

    #[test]
    fn small_queues_stay_open_up_to_110_percent_while_they_hold_less_than_a_twentieth() {
        let from = |level, small: [u64; 2]| Thresholds::new(small.into_iter().chain([1000]), 1000).refused_from(level);
        assert_eq!([100, 110].map(|it| from(it, [30, 19])), [Some(50); 2]);
        assert_eq!(from(111, [0, 0]), Some(0));
        assert_eq!(from(100, [30, 20]), Some(0));
        assert_eq!(from(99, [30, 20]), Some(50), "below 100, their sum does not matter");
    }
}
