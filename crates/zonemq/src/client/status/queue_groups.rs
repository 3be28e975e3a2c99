//! The part of `zonemq status` about queue groups.

use std::collections::BTreeSet;

use zonemq_admin::prediction::{GroupView, names};
use zonemq_admin::responses::QueueGroup;

/// Describes the state of an available group: whether it moves or changes its leader, and why.
pub(crate) fn state(group: &QueueGroup) -> String {
    let wanted: BTreeSet<u64> = group.wanted.iter().copied().collect();
    let new_voters: Vec<u64> = wanted.difference(&group.voters).copied().collect();
    match (group.leader, group.wanted.first()) {
        _ if !new_voters.is_empty() => {
            format!("moves to {}, to spread the replicas", names(&new_voters))
        }
        _ if group.voters != wanted || !group.learners.is_empty() => "completes a move".to_owned(),
        (Some(leader), Some(first)) if leader != *first => {
            format!("n{first} will lead unless it is slow, to spread the leaders")
        }
        _ => "as placed".to_owned(),
    }
}

/// The voters, or the wanted ones if no leader has reported them.
pub(crate) fn members(group: &QueueGroup) -> Vec<u64> {
    if group.voters.is_empty() { group.wanted.clone() } else { group.voters.iter().copied().collect() }
}

pub(crate) fn topology(group: &QueueGroup) -> GroupView {
    GroupView { group: group.group, leader: group.leader, voters: members(group) }
}

/// Keeps only the most recent of the nodes' reports for each group.
pub(super) fn merged(mut all: Vec<QueueGroup>) -> Vec<QueueGroup> {
    all.sort_by_key(|it| (it.group, std::cmp::Reverse((it.leader.is_some(), it.term, it.committed_index))));
    all.dedup_by_key(|it| it.group);
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    fn on(voters: [u64; 3]) -> QueueGroup {
        QueueGroup { leader: Some(voters[0]), voters: voters.into(), wanted: voters.into(), ..QueueGroup::default() }
    }

    #[test]
    fn queue_group_state_explains_moves() {
        let mut group = on([1, 2, 3]);
        assert_eq!(state(&group), "as placed");
        group.leader = Some(2);
        assert_eq!(state(&group), "n1 will lead unless it is slow, to spread the leaders");
        group.wanted = vec![4, 2, 3];
        assert_eq!(state(&group), "moves to n4, to spread the replicas");
    }
}
