//! Who leads each queue group, as it follows from what each node says about itself.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// From this time on, a queue group has another leader or none.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "plain data")]
pub struct LeaderChange {
    pub at: u64,
    pub group: u32,
    /// The term, and the node that leads in it with a majority.
    pub leader: Option<(u64, usize)>,
}

/// Collects the changes of all queue groups.
#[derive(Clone, Debug, Default)]
pub struct GroupLeaders {
    /// For each group, the nodes that claim to lead it, with their terms.
    claims: BTreeMap<u32, BTreeMap<usize, u64>>,
    changes: Vec<LeaderChange>,
}

impl GroupLeaders {
    /// Notes all queue groups that a node leads with a majority at this time, each with its term.
    pub fn note(&mut self, at: u64, node: usize, led: &BTreeMap<u32, u64>) {
        for group in led.keys() {
            self.claims.entry(*group).or_default();
        }
        let latest = |claims: &BTreeMap<usize, u64>| claims.iter().map(|(node, term)| (*term, *node)).max();
        for (&group, claims) in &mut self.claims {
            let before = latest(claims);
            match led.get(&group) {
                Some(term) => claims.insert(node, *term),
                None => claims.remove(&node),
            };
            let leader = latest(claims);
            if leader != before {
                self.changes.push(LeaderChange { at, group, leader });
            }
        }
    }

    /// The changes, in the order in which they were noted.
    pub fn into_changes(self) -> Vec<LeaderChange> {
        self.changes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn group_is_led_by_the_node_with_the_latest_term_or_by_none() {
        let mut leaders = GroupLeaders::default();
        for (at, node, led) in [(1, 0, &[(7, 1)][..]), (2, 0, &[(7, 1)]), (3, 1, &[(7, 2)]), (4, 0, &[]), (5, 1, &[])] {
            leaders.note(at, node, &led.iter().copied().collect());
        }
        let changes: Vec<_> = leaders.into_changes().iter().map(|it| (it.at, it.leader)).collect();
        assert_eq!(changes, [(1, Some((1, 0))), (3, Some((2, 1))), (5, None)]);
    }
}
