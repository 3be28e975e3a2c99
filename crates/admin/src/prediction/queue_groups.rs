//! Predicts the impact of a fault on queue groups, each of which has its own voters and leader.

use super::cluster_view::ClusterView;
use super::node_names::names;
use super::predict::{Leadership, leadership};
use crate::responses::QueueGroupStatus;

/// A queue group before a fault.
#[derive(Clone, Debug)]
pub struct GroupView {
    /// The group's number.
    pub group: u32,
    /// The group's leader, if it has a majority.
    pub leader: Option<u64>,
    /// The group's voters.
    pub voters: Vec<u64>,
}

impl GroupView {
    /// The same nodes and faults, with the voters and the leader of this group.
    pub fn seen_in(&self, cluster: &ClusterView) -> ClusterView {
        let mut view = cluster.clone();
        view.leader = self.leader;
        for node in &mut view.nodes {
            node.votes = self.voters.contains(&node.id);
            // Only the logs of the cluster's own group are known.
            node.has_old_log = false;
        }
        view
    }
}

/// Sentences for the end of a [prediction](super::predict()) about the group `predicted_group`: which group that is,
/// and what happens to the others. There are none in a cluster without queue groups.
pub fn describe_groups(
    after: &ClusterView,
    restarted: &[u64],
    groups: &[GroupView],
    predicted_group: u32,
) -> Vec<String> {
    if groups.is_empty() {
        return Vec::new();
    }
    let mut sentences = vec![match groups.iter().find(|it| it.group == predicted_group) {
        Some(it) => format!("This is about queue group {predicted_group}, whose voters are {}.", names(&it.voters)),
        None => "This is about the cluster's own group, not its queue groups.".to_owned(),
    }];
    let mut electing = Vec::new();
    let mut unavailable = Vec::new();
    for other in groups.iter().filter(|it| it.group != predicted_group) {
        match leadership(&other.seen_in(after), restarted) {
            Leadership::Changes { .. } => electing.push(other.group.to_string()),
            Leadership::Nobody => unavailable.push(other.group.to_string()),
            Leadership::Stays { .. } | Leadership::MayChange { .. } => {}
        }
    }
    let others = if predicted_group == 0 { "Queue groups" } else { "Other queue groups" };
    for (impact, groups) in
        [("that get a new leader", electing), ("without a majority, whose queues are unavailable", unavailable)]
    {
        if !groups.is_empty() {
            sentences.push(format!("{others} {impact}: {}.", groups.join(", ")));
        }
    }
    sentences
}

impl QueueGroupStatus {
    /// The data of this group that a prediction needs.
    pub fn view(&self) -> GroupView {
        GroupView {
            group: self.report.group,
            leader: self.report.leader,
            voters: self.report.voters.iter().copied().collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::super::cluster_view::ProcessState;
    use super::*;

    /// The sentences if these of six nodes are killed.
    fn without(killed: &[u64], about: u32) -> Vec<String> {
        let groups = [(1, [1, 2, 3]), (2, [4, 5, 6]), (3, [2, 4, 6])];
        let groups = groups.map(|(group, voters)| GroupView { group, leader: Some(voters[0]), voters: voters.into() });
        let before = ClusterView::of_zones(["a", "b", "c", "a", "b", "c"], Some(1));
        describe_groups(&before.with_state(killed, ProcessState::Down), &[], &groups, about)
    }

    #[test]
    fn a_prediction_names_the_groups_that_lose_their_leader_or_their_majority() {
        assert_eq!(
            without(&[2, 3], 0),
            [
                "This is about the cluster's own group, not its queue groups.",
                "Queue groups that get a new leader: 3.",
                "Queue groups without a majority, whose queues are unavailable: 1."
            ]
        );
    }

    #[test]
    fn a_prediction_for_one_queue_group_names_its_voters_and_the_other_groups() {
        assert_eq!(
            without(&[2, 5], 2),
            [
                "This is about queue group 2, whose voters are n4, n5, n6.",
                "Other queue groups that get a new leader: 3."
            ]
        );
    }
}
