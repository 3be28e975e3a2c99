//! Changes the members of a group step by step. Each step leaves a group that works, and the next step follows from the
//! current membership alone. So a new leader can continue a change that the previous leader has begun.
//!
//! New nodes are added as learners, all voters are then changed in one step by Raft's joint consensus, and former
//! members are removed last. [`Step::next`] is the pure decision.

use std::collections::BTreeSet;
use std::time::Duration;

use openraft::ChangeMembers;
use openraft::async_runtime::WatchReceiver;
use openraft::impls::EmptyNode;
use openraft::raft::Precondition;
use tokio::time::timeout;
use zonemq_bug_injection::{Bug, is_injected};

use crate::group::Group;
use crate::members::GroupMembers;
use crate::members::members_in;
use crate::types::NodeId;

/// How long a change may take. It commits two entries, so after this time the leader probably reaches no majority.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(10);

/// The members that a group should have.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WantedMembers {
    /// The voters.
    pub voters: BTreeSet<NodeId>,
    /// The learners, which have a copy of the data and no vote.
    pub learners: BTreeSet<NodeId>,
}

/// The next step of a change.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "plain data")]
pub enum Step {
    /// The membership is as wanted.
    Settled,
    /// Leave a joint configuration that a previous leader has left behind.
    EndJoint(BTreeSet<NodeId>),
    AddLearner(NodeId),
    /// Wait until these learners have caught up with the leader.
    WaitFor(BTreeSet<NodeId>),
    /// Transfer leadership to one of these nodes, because the leader is about to lose its vote, or has lost it.
    HandOver(BTreeSet<NodeId>),
    /// Make these nodes the voters.
    ChangeVoters(BTreeSet<NodeId>),
    /// Wait until these nodes, which are to be removed, have finished their requests.
    LetFinish(BTreeSet<NodeId>),
    Remove(BTreeSet<NodeId>),
}

/// Why a step has failed. It is retried.
#[derive(Debug, thiserror::Error)]
pub enum ChangeError {
    /// Raft has refused the change, or another node leads.
    #[error("the members cannot be changed now: {0}")]
    Refused(String),
    /// No majority has accepted the change yet.
    #[error("the change of members waits for a majority")]
    Slow,
}

impl Step {
    /// Determines the next step towards the wanted membership, on the leader. A new voter must keep up with the leader.
    /// A node is removed only after it has stopped, because until then it may serve clients.
    pub fn next(
        leader: NodeId,
        current: &GroupMembers,
        wanted: &WantedMembers,
        keeps_up: impl Fn(NodeId) -> bool,
        has_stopped: impl Fn(NodeId) -> bool,
    ) -> Step {
        if let Some(latest) = current.voters.last()
            && current.is_joint()
        {
            if is_injected(Bug::JointLeftBehind) {
                return Step::Settled;
            }
            return Step::EndJoint(latest.clone());
        }
        let members = current.all();
        let mut all = wanted.voters.union(&wanted.learners);
        if let Some(new) = all.find(|node| !members.contains(node)) {
            return Step::AddLearner(*new);
        }
        let voters = current.all_voters();
        if voters != wanted.voters {
            let new = wanted.voters.difference(&voters).copied();
            let behind: BTreeSet<NodeId> = new.filter(|node| !keeps_up(*node)).collect();
            let remaining_voters: BTreeSet<NodeId> = voters.intersection(&wanted.voters).copied().collect();
            return if !behind.is_empty() && !is_injected(Bug::PromotedTooEarly) {
                Step::WaitFor(behind)
            } else if !wanted.voters.contains(&leader) && !remaining_voters.is_empty() {
                Step::HandOver(remaining_voters)
            } else {
                Step::ChangeVoters(wanted.voters.clone())
            };
        }
        if !voters.contains(&leader) {
            return Step::HandOver(voters);
        }
        let leaving = current.learners.difference(&wanted.learners);
        let (stopped, serving): (BTreeSet<NodeId>, BTreeSet<NodeId>) =
            leaving.copied().partition(|node| has_stopped(*node));
        if !stopped.is_empty() {
            Step::Remove(stopped)
        } else if !serving.is_empty() {
            Step::LetFinish(serving)
        } else {
            Step::Settled
        }
    }
}

impl Group {
    /// The members, unless a change of them is not committed yet.
    pub fn committed_members(&self) -> Option<GroupMembers> {
        let metrics = self.raft().server_metrics();
        let current = metrics.borrow_watched();
        let is_committed = current.membership_config == current.committed_membership_config;
        is_committed.then(|| members_in(&current.membership_config))
    }

    /// Executes a step if this node leads.
    pub async fn take_step(&self, step: Step) -> Result<(), ChangeError> {
        match step {
            Step::Settled | Step::WaitFor(_) | Step::LetFinish(_) => Ok(()),
            Step::HandOver(voters) => {
                self.hand_over_to(|node| voters.contains(&node)).await;
                Ok(())
            }
            Step::AddLearner(node) => {
                let node = (node, EmptyNode::default());
                self.change(ChangeMembers::AddNodes([node].into())).await
            }
            Step::EndJoint(voters) | Step::ChangeVoters(voters) => {
                self.change(ChangeMembers::ReplaceAllVoters(voters)).await
            }
            Step::Remove(nodes) => self.change(ChangeMembers::RemoveNodes(nodes)).await,
        }
    }

    /// Changes the membership. Removed voters stay as learners, so that they learn of the change.
    async fn change(&self, change: ChangeMembers<NodeId, EmptyNode>) -> Result<(), ChangeError> {
        // Another leader may have changed the membership in the meantime.
        let latest = self.raft().server_metrics();
        let last_membership_log_id = *latest.borrow_watched().membership_config.log_id();
        let unchanged = Precondition::LastMembershipLogId { last_membership_log_id };
        let changing = self.raft().change_membership_if(change, true, [unchanged]);
        match timeout(CHANGE_TIMEOUT, changing).await {
            Ok(Ok(_)) => Ok(()),
            Ok(Err(error)) => Err(ChangeError::Refused(error.to_string())),
            Err(_) => Err(ChangeError::Slow),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn now(voters: &[&[NodeId]], learners: &[NodeId]) -> GroupMembers {
        GroupMembers { voters: voters.iter().map(|voters| set(voters)).collect(), learners: set(learners) }
    }

    fn set(nodes: &[NodeId]) -> BTreeSet<NodeId> {
        nodes.iter().copied().collect()
    }

    fn wanted(voters: &[NodeId], learners: &[NodeId]) -> WantedMembers {
        WantedMembers { voters: set(voters), learners: set(learners) }
    }

    #[test]
    fn a_dead_node_is_replaced_once_the_new_one_has_caught_up() {
        let wanted = wanted(&[1, 3, 4], &[]);
        let next = |now: &GroupMembers, is_ready: bool| Step::next(1, now, &wanted, |_| is_ready, |_| is_ready);
        let bootstrapped = now(&[&[1, 2, 3]], &[]);
        assert_eq!(next(&bootstrapped, false), Step::AddLearner(4));
        let learns = now(&[&[1, 2, 3]], &[4]);
        assert_eq!(next(&learns, false), Step::WaitFor(set(&[4])));
        assert_eq!(next(&learns, true), Step::ChangeVoters(set(&[1, 3, 4])));
        let changed = now(&[&[1, 3, 4]], &[2]);
        assert_eq!(next(&changed, false), Step::LetFinish(set(&[2])));
        assert_eq!(next(&changed, true), Step::Remove(set(&[2])));
        assert_eq!(next(&now(&[&[1, 3, 4]], &[]), true), Step::Settled);
    }

    #[test]
    fn a_joint_configuration_is_completed_first() {
        let half = now(&[&[1, 2, 3], &[1, 3, 4]], &[]);
        let step = Step::next(1, &half, &wanted(&[1, 2, 3], &[]), |_| true, |_| true);
        assert_eq!(step, Step::EndJoint(set(&[1, 3, 4])));
    }

    #[test]
    fn a_leader_that_loses_its_vote_transfers_leadership_as_soon_as_it_can() {
        let learns = now(&[&[1, 2, 3]], &[4]);
        let step = Step::next(1, &learns, &wanted(&[2, 3, 4], &[]), |_| true, |_| true);
        assert_eq!(step, Step::HandOver(set(&[2, 3])));
        let alone = now(&[&[1]], &[2]);
        let step = Step::next(1, &alone, &wanted(&[2], &[]), |_| true, |_| true);
        assert_eq!(step, Step::ChangeVoters(set(&[2])));
        let changed = now(&[&[2]], &[1]);
        let step = Step::next(1, &changed, &wanted(&[2], &[1]), |_| true, |_| true);
        assert_eq!(step, Step::HandOver(set(&[2])));
    }
}
