//! What follows from how full the memory of each node is. Levels are in percent of a node's
//! [capacity](crate::memory_budget::MemoryBudget::capacity_bytes).

use std::collections::BTreeMap;

use zonemq_admin::memory::REFUSAL_PERCENT;
use zonemq_raft::GroupMembers;

use crate::memory_budget::PEAK_PERCENT;

/// From here on, a node is not given leadership by one with more free memory.
const SHORT_PERCENT: u64 = 50;
/// From here on, a leader hands over to a node with more free memory.
const HAND_OVER_PERCENT: u64 = 60;
/// So much of its own level does not count while a leader can hand over, so that clients do not notice.
const HAND_OVER_MARGIN: u64 = 50;

/// How full a node is if it has applied what this node has.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Level {
    pub(crate) now: u64,
    /// The highest since the last snapshots. A follower passes it while it catches up.
    pub(crate) peak: u64,
    /// What it has reported itself.
    pub(crate) held: u64,
}

/// The levels of all nodes. Releases without a budget count as empty.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Levels(pub(crate) BTreeMap<u64, Level>);

/// Smaller differences fit into what a node has beyond its capacity.
fn is_much_fuller(level: u64, than: u64) -> bool {
    level > than + than / 4
}

impl Levels {
    pub(crate) fn of(&self, node: u64) -> Level {
        self.0.get(&node).copied().unwrap_or_default()
    }

    /// Whether leaders may have to act.
    pub(crate) fn is_any_high(&self) -> bool {
        self.0.values().any(|it| it.peak >= HAND_OVER_PERCENT)
    }

    /// Whether a node would soon hand over again if it became the leader.
    pub(crate) fn is_short(&self, node: u64) -> bool {
        let own = self.of(node).now;
        own >= SHORT_PERCENT && self.0.values().any(|it| is_much_fuller(own, it.now))
    }

    /// Whether a leader should hand over to this node.
    pub(super) fn relieves(&self, node: u64, leader: u64) -> bool {
        let own = self.of(leader).now;
        own >= HAND_OVER_PERCENT && is_much_fuller(own, self.of(node).now)
    }

    /// Whether the leader's state is too large for a follower. One that `is_needed` for the majority gets it unless it
    /// would certainly die of it, which one that keeps up has not.
    pub(super) fn is_too_small(&self, node: u64, leader: u64, is_needed: bool) -> bool {
        let (Level { now, peak, held }, own) = (self.of(node), self.of(leader).peak);
        let keeps_up = !is_much_fuller(peak, held) || now.abs_diff(held) <= 10 + now / 4;
        is_much_fuller(peak, own)
            && if is_needed {
                peak >= PEAK_PERCENT && own < PEAK_PERCENT && !keeps_up
            } else {
                peak >= 100
            }
    }

    /// The level by which a group refuses sends: that of the emptiest majority of the nodes that respond, or of the leader.
    pub(crate) fn of_group(
        &self,
        leader: Option<u64>,
        members: &GroupMembers,
        responds: impl Fn(u64) -> bool,
    ) -> u64 {
        let mut voters = members.all_voters();
        voters.retain(|it| responds(*it));
        let is_enough =
            |most: &u64| members.is_majority(|it| voters.contains(&it) && self.of(it).now <= *most);
        let of_majority = voters
            .iter()
            .map(|it| self.of(*it).now)
            .filter(is_enough)
            .min();
        let of_leader = leader.map(|leader| {
            let can_leave = voters.iter().any(|it| self.relieves(*it, leader));
            self.of(leader).now - if can_leave { HAND_OVER_MARGIN } else { 0 }
        });
        of_majority.max(of_leader).unwrap_or(0)
    }
}

/// The bytes from which on a queue takes no messages, if any is refused. They fall from those of the largest queue to
/// zero as the memory fills, so each queue that grows leaves some for smaller ones.
pub(crate) fn refused_from(level: u64, largest_bytes: u64) -> Option<u64> {
    match level {
        ..REFUSAL_PERCENT => None,
        REFUSAL_PERCENT..100 => {
            Some((largest_bytes * (100 - level) / (100 - REFUSAL_PERCENT)).max(1))
        }
        100.. => Some(0),
    }
}

#[cfg(test)]
pub(super) mod tests {
    use std::collections::BTreeSet;

    use super::*;

    pub(crate) fn levels(each: [u64; 3]) -> Levels {
        Levels(
            (1..)
                .zip(each.map(|now| Level {
                    now,
                    peak: now,
                    held: 0,
                }))
                .collect(),
        )
    }

    pub(crate) fn three() -> GroupMembers {
        GroupMembers {
            voters: vec![BTreeSet::from([1, 2, 3])],
            learners: BTreeSet::new(),
        }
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
            levels.0.insert(
                2,
                Level {
                    now,
                    peak: 340,
                    held,
                },
            );
            levels.is_too_small(2, 1, true)
        };
        assert_eq!(
            [(340, 340), (0, 340), (0, 0), (340, 100), (0, 100)].map(is_paused),
            [false, false, false, true, true]
        );
    }

    #[test]
    fn largest_queues_are_refused_first() {
        let from = [79, 80, 90, 99, 100, 400].map(|level| refused_from(level, 1000));
        assert_eq!(
            from,
            [None, Some(1000), Some(500), Some(50), Some(0), Some(0)]
        );
        assert_eq!(refused_from(99, 0), Some(1), "an empty queue is the last");
    }
}
