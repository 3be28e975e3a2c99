//! The members of a group. They may change at any time, so callers read them when needed and keep no copy.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
pub use zonemq_queue::cluster::raft_groups::{GroupMembers, MemberStanding};

use crate::types::{NodeId, StoredMembership};

pub(crate) fn members_in(stored: &StoredMembership) -> GroupMembers {
    let membership = stored.membership();
    GroupMembers { voters: membership.get_joint_config().clone(), learners: membership.non_write_voter_ids().collect() }
}

/// The time after which a majority has responded, given the response time of each voter. `None` means that a voter, or
/// the majority, never responds.
pub fn time_to_majority(members: &GroupMembers, time_of: impl Fn(NodeId) -> Option<Duration>) -> Option<Duration> {
    let voters = members.all_voters().into_iter();
    let times: BTreeMap<_, _> = voters.filter_map(|it| Some((it, time_of(it)?))).collect();
    let reaches_majority =
        |limit: &Duration| members.is_majority(|node| times.get(&node).is_some_and(|time| time <= limit));
    times.values().copied().filter(reaches_majority).min()
}

/// The members of one group as this node knows them. Clones share them.
#[derive(Clone, Debug)]
pub(crate) struct Membership {
    pub(crate) me: NodeId,
    members: watch::Receiver<Arc<GroupMembers>>,
}

impl Membership {
    /// Starts with these voters until Raft reports the membership. The sender is for
    /// [`follow`](crate::raft::tracking::follow).
    pub(crate) fn begin(me: NodeId, voters: BTreeSet<NodeId>) -> (watch::Sender<Arc<GroupMembers>>, Membership) {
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
