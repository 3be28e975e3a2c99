//! The members of a Raft group, and how the group continues after a recovery. Nodes report these types, and the tools
//! of operators plan with them.
//!
//! The [glossary](crate#glossary) explains *recovery*.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

/// The voters and learners of a group.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupMembers {
    /// The voters: one set, or two sets during a change. Then each decision needs a majority of both (Raft's joint
    /// consensus).
    pub voters: Vec<BTreeSet<u64>>,
    /// Nodes with a copy of the data and no vote.
    pub learners: BTreeSet<u64>,
}

/// The role of a node in the membership.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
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

impl GroupMembers {
    /// A group in which all nodes vote.
    pub fn of_voters(voters: BTreeSet<u64>) -> GroupMembers {
        GroupMembers { voters: vec![voters], learners: BTreeSet::new() }
    }

    /// Whether this node is a voter.
    pub fn is_voter(&self, node: u64) -> bool {
        self.voters.iter().any(|voters| voters.contains(&node))
    }

    /// All voters of both sets.
    pub fn all_voters(&self) -> BTreeSet<u64> {
        self.voters.iter().flatten().copied().collect()
    }

    /// All voters and learners.
    pub fn all(&self) -> BTreeSet<u64> {
        let mut all = self.all_voters();
        all.extend(&self.learners);
        all
    }

    /// Whether the voters are being changed (joint consensus).
    pub fn is_joint(&self) -> bool {
        self.voters.len() > 1
    }

    /// The role of a node.
    pub fn standing(&self, node: u64) -> Option<MemberStanding> {
        let has_node = |voters: &BTreeSet<u64>| voters.contains(&node);
        let (old_voters, new_voters) = (self.voters.first(), self.voters.last());
        match (old_voters.is_some_and(has_node), new_voters.is_some_and(has_node)) {
            (true, true) => Some(MemberStanding::Voter),
            (false, true) => Some(MemberStanding::Incoming),
            (true, false) => Some(MemberStanding::Outgoing),
            (false, false) => self.learners.contains(&node).then_some(MemberStanding::Learner),
        }
    }

    /// Whether the nodes for which `is_counted` is true are a majority of each set of voters.
    pub fn is_majority(&self, is_counted: impl Fn(u64) -> bool) -> bool {
        let has_majority = |voters: &BTreeSet<u64>| {
            let counted = voters.iter().filter(|node| is_counted(**node));
            counted.count() * 2 > voters.len()
        };
        self.voters.iter().all(has_majority)
    }
}

/// The parameters with which a recovery restarts a Raft group from one of its replicas.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Continuation {
    /// The highest term of the group that any node knows.
    pub term: u64,
    /// The highest index of the group that any node knows.
    pub index: u64,
    /// The nodes that stay members, without a vote until they have caught up.
    pub learners: BTreeSet<u64>,
    /// Whether the group begins anew, without any queues.
    pub is_empty: bool,
}

#[cfg(test)]
mod tests {
    use super::MemberStanding::{Incoming, Learner, Outgoing, Voter};
    use super::*;

    #[test]
    fn joint_consensus_needs_a_majority_of_both_sets() {
        let members = GroupMembers {
            voters: vec![BTreeSet::from([1, 2, 3]), BTreeSet::from([1, 3, 4])],
            learners: BTreeSet::from([5]),
        };
        let decide = |nodes: &[u64]| members.is_majority(|node| nodes.contains(&node));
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
        let standings = [1, 2, 3, 4, 5].map(|node| members.standing(node));
        let expected = [Voter, Outgoing, Incoming, Learner].map(Some);
        assert_eq!(standings[..4], expected);
        assert_eq!(standings[4], None);
    }
}
