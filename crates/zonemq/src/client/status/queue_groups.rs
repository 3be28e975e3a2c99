//! The part of `zonemq status` about queue groups.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use zonemq_node::prediction::{GroupPicture, names};

/// A queue group, as its leader last reported it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct QueueGroup {
    pub(crate) group: u32,
    /// `None` unless it has a majority.
    pub(crate) leader: Option<u64>,
    pub(crate) term: u64,
    pub(crate) committed_index: u64,
    pub(crate) voters: BTreeSet<u64>,
    pub(crate) learners: BTreeSet<u64>,
    /// The nodes that should vote. The first one should lead.
    pub(crate) wanted: Vec<u64>,
    /// Members that do not answer the leader, or lag.
    pub(crate) behind: BTreeSet<u64>,
    pub(crate) messages: u64,
    pub(crate) refuses_sends: bool,
}

impl QueueGroup {
    /// What is happening to the group, and why.
    pub(crate) fn state(&self) -> String {
        let wanted: BTreeSet<u64> = self.wanted.iter().copied().collect();
        let coming: Vec<u64> = wanted.difference(&self.voters).copied().collect();
        match (self.leader, self.wanted.first()) {
            (None, _) => format!(
                "no leader: it needs a majority of {}",
                names(&self.members())
            ),
            _ if self.refuses_sends => "refuses sends: disks are full".to_owned(),
            _ if !coming.is_empty() => {
                format!("moves to {}, to spread the replicas", names(&coming))
            }
            _ if self.voters != wanted || !self.learners.is_empty() => {
                "completes a move".to_owned()
            }
            _ if !self.behind.is_empty() => format!("behind or down: {}", names(&self.behind)),
            (Some(leader), Some(first)) if leader != *first => {
                format!("n{first} will lead, to spread the leaders")
            }
            _ => "as placed".to_owned(),
        }
    }

    /// The voters, or the wanted ones if no leader has reported them.
    pub(crate) fn members(&self) -> Vec<u64> {
        if self.voters.is_empty() {
            self.wanted.clone()
        } else {
            self.voters.iter().copied().collect()
        }
    }

    pub(crate) fn picture(&self) -> GroupPicture {
        GroupPicture {
            group: self.group,
            leader: self.leader,
            voters: self.members(),
        }
    }

    fn is_current_on(&self, node: u64) -> bool {
        self.leader.is_some() && self.voters.contains(&node) && !self.behind.contains(&node)
    }
}

/// For each group, the latest of what the nodes know.
pub(super) fn merged(of_nodes: impl Iterator<Item = Vec<QueueGroup>>) -> Vec<QueueGroup> {
    let mut all: Vec<QueueGroup> = of_nodes.flatten().collect();
    all.sort_by_key(|it| {
        (
            it.group,
            std::cmp::Reverse((it.leader.is_some(), it.term, it.committed_index)),
        )
    });
    all.dedup_by_key(|it| it.group);
    all
}

/// Few nodes that together have current replicas of all groups; `None` if a group has no leader.
pub(crate) fn nodes_for_a_backup(groups: &[QueueGroup]) -> Option<BTreeSet<u64>> {
    let (mut missing, mut chosen) = (Vec::from_iter(groups), BTreeSet::new());
    while let Some(first) = missing.first() {
        let current = first
            .voters
            .iter()
            .copied()
            .filter(|node| first.is_current_on(*node));
        let covered = |node: &u64| missing.iter().filter(|it| it.is_current_on(*node)).count();
        let best = current.rev().max_by_key(covered)?;
        missing.retain(|group| !group.is_current_on(best));
        chosen.insert(best);
    }
    Some(chosen)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn on(voters: [u64; 3]) -> QueueGroup {
        QueueGroup {
            leader: Some(voters[0]),
            voters: voters.into(),
            wanted: voters.into(),
            ..QueueGroup::default()
        }
    }

    #[test]
    fn a_backup_needs_a_current_replica_of_each_group() {
        let mut groups = [on([1, 2, 3]), on([4, 5, 6]), on([1, 5, 6])];
        assert_eq!(nodes_for_a_backup(&groups), Some([1, 4].into()));
        groups[0].behind.insert(1);
        assert_eq!(nodes_for_a_backup(&groups), Some([2, 5].into()));
        groups[1].leader = None;
        assert_eq!(nodes_for_a_backup(&groups), None);
    }

    #[test]
    fn the_state_of_a_group_says_what_happens_and_why() {
        let mut group = on([1, 2, 3]);
        assert_eq!(group.state(), "as placed");
        group.leader = Some(2);
        assert_eq!(group.state(), "n1 will lead, to spread the leaders");
        group.wanted = vec![4, 2, 3];
        assert_eq!(group.state(), "moves to n4, to spread the replicas");
        group.leader = None;
        assert!(
            group
                .state()
                .starts_with("no leader: it needs a majority of n1")
        );
    }
}
