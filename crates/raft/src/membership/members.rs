//! The members of a group. They may change at any time, so callers read them when needed and keep no copy.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tokio::sync::watch;

use crate::types::{NodeId, StoredMembership};

/// The voters and learners of a group.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupMembers {
    /// The voters: one set, or two sets during a change. Then each decision needs a majority of both (Raft's joint
    /// consensus).
    pub voters: Vec<BTreeSet<NodeId>>,
    /// Nodes with a copy of the data and no vote.
    pub learners: BTreeSet<NodeId>,
}

/// The role of a node in the membership.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MemberStanding {
    /// A voter.
    Voter,
    /// A new voter: the change of voters is not finished.
    Incoming,
    /// A voter that is about to lose its vote.
    Outgoing,
    /// A node with a copy of the data and no vote.
    Learner,
}

impl MemberStanding {
    /// The name in JSON and in the output of commands.
    pub fn as_str(self) -> &'static str {
        match self {
            MemberStanding::Voter => "voter",
            MemberStanding::Incoming => "incoming",
            MemberStanding::Outgoing => "outgoing",
            MemberStanding::Learner => "learner",
        }
    }
}

impl GroupMembers {
    /// A group in which all nodes vote.
    pub(crate) fn of_voters(voters: BTreeSet<NodeId>) -> GroupMembers {
        GroupMembers {
            voters: vec![voters],
            learners: BTreeSet::new(),
        }
    }

    pub(super) fn of(stored: &StoredMembership) -> GroupMembers {
        let membership = stored.membership();
        GroupMembers {
            voters: membership.get_joint_config().clone(),
            learners: membership.learner_ids().collect(),
        }
    }

    /// Whether this node is a voter.
    pub fn is_voter(&self, node: NodeId) -> bool {
        self.voters.iter().any(|voters| voters.contains(&node))
    }

    /// All voters of both sets.
    pub fn all_voters(&self) -> BTreeSet<NodeId> {
        self.voters.iter().flatten().copied().collect()
    }

    /// All voters and learners.
    pub fn all(&self) -> BTreeSet<NodeId> {
        let mut all = self.all_voters();
        all.extend(&self.learners);
        all
    }

    /// Whether the voters are being changed (joint consensus).
    pub fn is_joint(&self) -> bool {
        self.voters.len() > 1
    }

    /// The role of a node.
    pub fn standing(&self, node: NodeId) -> Option<MemberStanding> {
        let votes = |voters: &BTreeSet<NodeId>| voters.contains(&node);
        let (before, after) = (self.voters.first(), self.voters.last());
        match (before.is_some_and(votes), after.is_some_and(votes)) {
            (true, true) => Some(MemberStanding::Voter),
            (false, true) => Some(MemberStanding::Incoming),
            (true, false) => Some(MemberStanding::Outgoing),
            (false, false) => self
                .learners
                .contains(&node)
                .then_some(MemberStanding::Learner),
        }
    }

    /// Whether the nodes for which this is true are a majority.
    pub fn is_majority(&self, is_with_them: impl Fn(NodeId) -> bool) -> bool {
        let decides = |voters: &BTreeSet<NodeId>| {
            let with_them = voters.iter().filter(|node| is_with_them(**node));
            with_them.count() * 2 > voters.len()
        };
        self.voters.iter().all(decides)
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn joint_consensus_needs_a_majority_of_both_sets() {
        let members = GroupMembers {
            voters: vec![BTreeSet::from([1, 2, 3]), BTreeSet::from([1, 3, 4])],
            learners: BTreeSet::from([5]),
        };
        let decide = |nodes: &[NodeId]| members.is_majority(|node| nodes.contains(&node));
        assert!(decide(&[1, 3]));
        assert!(decide(&[2, 3, 4]));
        assert!(!decide(&[1, 2]), "of the new ones only 1");
        assert!(!decide(&[1, 5, 6]), "a learner has no voice");
    }

    #[test]
    fn joint_configuration_reports_voters_learners_and_incoming_and_outgoing_nodes() {
        let members = GroupMembers {
            voters: vec![BTreeSet::from([1, 2]), BTreeSet::from([1, 3])],
            learners: BTreeSet::from([4]),
        };
        let standings =
            [1, 2, 3, 4, 5].map(|node| members.standing(node).map(MemberStanding::as_str));
        let expected = ["voter", "outgoing", "incoming", "learner"].map(Some);
        assert_eq!(standings[..4], expected);
        assert_eq!(standings[4], None);
    }
}
