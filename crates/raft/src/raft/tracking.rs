//! Follows the membership in Raft, which may change with any entry of the log.

use std::sync::Arc;

use openraft::async_runtime::WatchReceiver;
use tokio::sync::watch;

use crate::members::GroupMembers;
use crate::members::members_in;
use crate::raft::Raft;
use crate::types::{NodeId, StoredMembership};

/// Whether this node may have to lead: it is a voter, or was one before a change that may not be committed yet. If only
/// this node has the entry of that change, no other node can be elected.
pub(crate) fn may_lead(raft: &Raft) -> bool {
    let metrics = raft.server_metrics();
    let current = metrics.borrow_watched();
    votes_in_either(&current.membership_config, &current.committed_membership_config, current.id)
}

fn votes_in_either(latest: &StoredMembership, committed: &StoredMembership, node: NodeId) -> bool {
    let mut voters = latest.voter_ids().chain(committed.voter_ids());
    voters.any(|voter| voter == node)
}

/// Waits until this node may have to lead.
pub(crate) async fn until_may_lead(raft: &Raft) {
    let mut metrics = raft.server_metrics();
    while !may_lead(raft) {
        if metrics.changed().await.is_err() {
            // Raft has ended, which is reported elsewhere.
            std::future::pending::<()>().await;
        }
    }
}

/// Publishes each change of the membership until Raft ends.
pub(crate) async fn follow(raft: Raft, sender: watch::Sender<Arc<GroupMembers>>) {
    let mut metrics = raft.server_metrics();
    loop {
        let stored = Arc::clone(&metrics.borrow_and_update().membership_config);
        let current = members_in(&stored);
        // An empty log has no members.
        if !current.all_voters().is_empty() {
            sender.send_if_modified(|published| {
                let has_changed = **published != current;
                if has_changed {
                    *published = Arc::new(current);
                }
                has_changed
            });
        }
        // On a follower, the metrics change with each message of the leader.
        while Arc::ptr_eq(&stored, &metrics.borrow_and_update().membership_config) {
            if metrics.changed().await.is_err() {
                return;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;
    use crate::types::LogId;

    #[test]
    fn a_removed_voter_may_have_to_lead_until_the_change_is_committed() {
        let voters = |index, sets: &[&[NodeId]]| {
            let sets: Vec<BTreeSet<NodeId>> = sets.iter().map(|voters| voters.iter().copied().collect()).collect();
            let membership = crate::types::Membership::new_with_defaults(sets, []);
            StoredMembership::new(Some(LogId::new_term_index(1, index)), membership)
        };
        let joint = voters(7, &[&[1, 2, 3], &[1, 3, 4]]);
        let after = voters(8, &[&[1, 3, 4]]);
        assert!(votes_in_either(&after, &joint, 2));
        assert!(!votes_in_either(&after, &after, 2));
        assert!(votes_in_either(&after, &after, 4));
    }
}
