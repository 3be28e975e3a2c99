//! Tests of the status of a cluster, with fixtures for those of its parts.

use super::*;

pub(crate) fn node(id: u64, copy: ReplicaCopy, applied_index: u64) -> NodeStatus {
    NodeStatus {
        id,
        zone: "a".to_owned(),
        pid: Some(1),
        alive: true,
        role: Some(Role::Follower),
        term: Some(1),
        copy: Some(copy),
        filled_at_index: (copy == ReplicaCopy::Filling).then_some(90),
        last_log_index: Some(applied_index),
        committed_index: Some(applied_index),
        applied_index: Some(applied_index),
        release: Some("1.0.0".to_owned()),
        knows_rules: Some(1),
        rules: Some(1),
        standing: Some(MemberStanding::Voter),
        ..NodeStatus::default()
    }
}

#[test]
fn learner_without_data_needs_no_recovery() {
    let learner = |copy: Option<ReplicaCopy>| NodeStatus {
        standing: Some(MemberStanding::Learner),
        copy,
        ..node(4, ReplicaCopy::Whole, 1)
    };
    for copy in [ReplicaCopy::Empty, ReplicaCopy::Filling] {
        let message = learner(Some(copy)).missing_data();
        assert_eq!(message.as_deref(), Some("n4 is receiving a copy of all data."));
        let message = NodeStatus { applied_index: Some(0), ..learner(Some(copy)) }.missing_data().expect("a message");
        assert!(message.starts_with("The copy of n4 is missing") && !message.contains("recover"), "{message}");
    }
    for copy in [None, Some(ReplicaCopy::Whole)] {
        assert_eq!(learner(copy).missing_data(), None, "{copy:?}");
    }
}

#[test]
fn a_node_that_has_just_joined_has_no_vote() {
    let votes = |first: Option<MemberStanding>| {
        let mut nodes = [node(1, ReplicaCopy::Whole, 1), node(2, ReplicaCopy::Filling, 0)];
        let members = [(1, first), (2, None)];
        set_standings(
            &mut nodes,
            members.map(|(id, standing)| StatusMember { id, standing, ..StatusMember::default() }).into(),
        );
        nodes[1].votes()
    };
    assert!(!votes(Some(MemberStanding::Voter)));
    assert!(votes(None), "no node knows the voters");
}

#[test]
fn single_node_without_data_does_not_wait_for_other_nodes() {
    let status = ClusterStatus { nodes: vec![node(1, ReplicaCopy::Empty, 0)], ..ClusterStatus::default() };
    assert_eq!(status.temporary_problems(), [""; 0]);
}

#[test]
fn node_that_is_catching_up_is_reported_as_a_temporary_problem() {
    let status = ClusterStatus {
        nodes: vec![node(1, ReplicaCopy::Whole, 90), node(2, ReplicaCopy::Whole, 70), node(3, ReplicaCopy::Filling, 5)],
        ..ClusterStatus::default()
    };
    let message = status.temporary_problems();
    assert_eq!(message.len(), 2);
    assert_eq!(message[0], "n2 is catching up: entry 70 of 90.");
    assert!(message[1].contains("entry 5 of 90"), "{message:?}");
}
