//! The members of a group. They may change at any time, so callers read them when needed and keep no copy.

use std::collections::BTreeSet;
use std::sync::Arc;

use tokio::sync::watch;
pub use zonemq_queue::cluster::raft_groups::{GroupMembers, MemberStanding};

use crate::types::{NodeId, StoredMembership};

pub(super) fn members_in(stored: &StoredMembership) -> GroupMembers {
    let membership = stored.membership();
    GroupMembers {
        voters: membership.get_joint_config().clone(),
        learners: membership.learner_ids().collect(),
    }
}

/// The members of one group as this node knows them. Clones share them.
#[derive(Clone, Debug)]
pub(crate) struct Membership {
    pub(crate) me: NodeId,
    members: watch::Receiver<Arc<GroupMembers>>,
}

impl Membership {
    /// Starts with these voters until Raft reports the membership. The sender is for
    /// [`follow`](super::tracking::follow).
    pub(crate) fn begin(
        me: NodeId,
        voters: BTreeSet<NodeId>,
    ) -> (watch::Sender<Arc<GroupMembers>>, Membership) {
        let (sender, members) = watch::channel(Arc::new(GroupMembers::of_voters(voters)));
        (sender, Membership { me, members })
    }

    pub(crate) fn now(&self) -> Arc<GroupMembers> {
        self.members.borrow().clone()
    }

    /// All members except this node.
    pub(crate) fn others(&self) -> Vec<NodeId> {
        let mut all = self.now().all();
        all.remove(&self.me);
        all.into_iter().collect()
    }

    /// All voters except this node.
    pub(crate) fn other_voters(&self) -> Vec<NodeId> {
        let mut voters = self.now().all_voters();
        voters.remove(&self.me);
        voters.into_iter().collect()
    }
}
