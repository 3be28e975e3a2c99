//! The part of `zonemq status` about queue groups.

use std::collections::BTreeSet;

use zonemq_node::prediction::{GroupView, names};
use zonemq_node::responses::QueueGroup;

/// What is happening to the group, and why.
pub(crate) fn state(group: &QueueGroup) -> String {
    let wanted: BTreeSet<u64> = group.wanted.iter().copied().collect();
    let coming: Vec<u64> = wanted.difference(&group.voters).copied().collect();
    match (group.leader, group.wanted.first()) {
        (None, _) => format!(
            "no leader: it needs a majority of {}",
            names(&members(group))
        ),
        _ if group.refuses_sends => "refuses sends: disks are full".to_owned(),
        _ if !coming.is_empty() => {
            format!("moves to {}, to spread the replicas", names(&coming))
        }
        _ if group.voters != wanted || !group.learners.is_empty() => "completes a move".to_owned(),
        _ if !group.behind.is_empty() => format!("behind or down: {}", names(&group.behind)),
        (Some(leader), Some(first)) if leader != *first => {
            format!("n{first} will lead, to spread the leaders")
        }
        _ => "as placed".to_owned(),
    }
}

/// The voters, or the wanted ones if no leader has reported them.
pub(crate) fn members(group: &QueueGroup) -> Vec<u64> {
    if group.voters.is_empty() {
        group.wanted.clone()
    } else {
        group.voters.iter().copied().collect()
    }
}

pub(crate) fn topology(group: &QueueGroup) -> GroupView {
    GroupView {
        group: group.group,
        leader: group.leader,
        voters: members(group),
    }
}

fn is_current_on(group: &QueueGroup, node: u64) -> bool {
    group.leader.is_some() && group.voters.contains(&node) && !group.behind.contains(&node)
}

/// For each group, the latest of what the nodes know.
pub(super) fn merged(mut all: Vec<QueueGroup>) -> Vec<QueueGroup> {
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
            .filter(|node| is_current_on(first, *node));
        let covered = |node: &u64| missing.iter().filter(|it| is_current_on(it, *node)).count();
        let best = current.rev().max_by_key(covered)?;
        missing.retain(|group| !is_current_on(group, best));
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
    fn queue_group_state_explains_moves_and_a_missing_leader() {
        let mut group = on([1, 2, 3]);
        assert_eq!(state(&group), "as placed");
        group.leader = Some(2);
        assert_eq!(state(&group), "n1 will lead, to spread the leaders");
        group.wanted = vec![4, 2, 3];
        assert_eq!(state(&group), "moves to n4, to spread the replicas");
        group.leader = None;
        assert!(state(&group).starts_with("no leader: it needs a majority of n1"));
    }
}
