//! Diagnoses of six nodes in three zones. Nodes 1 to 3 vote in the cluster's own group and in queue group 1, nodes 4 to
//! 6 in queue group 2.

use std::assert_matches;
use std::collections::BTreeSet;

use super::*;
use crate::responses::{
    ChangeKind, Contents, GroupMembers, PendingChange, PendingChanges, QueueGroup, QueueGroupStatus, Replica,
    ReplicaCopy, SomeQueues, SpreadQueues, Status, StatusMember, WantedRole,
};

const SIX_NODES: [&[u64]; 3] = [&[1, 2, 3], &[1, 2, 3], &[4, 5, 6]];

/// A whole cluster with these voters in each group, of which the first leads.
fn cluster(groups: &[&[u64]], zones: u64) -> Vec<Status> {
    let all: BTreeSet<u64> = groups.concat().into_iter().collect();
    let members = all.iter().map(|id| StatusMember {
        id: *id,
        zone: format!("z{}", (id - 1) % zones + 1),
        wanted: Some(if groups[0].contains(id) { WantedRole::Voter } else { WantedRole::Learner }),
        ..StatusMember::default()
    });
    let numbered = || (0..).zip(groups);
    let status = |id: &u64| {
        let held = numbered().filter(|(group, voters)| *group == 0 || voters.contains(id));
        let replicas = held.map(|(group, voters)| Replica {
            group,
            copy: ReplicaCopy::Whole,
            term: 1,
            last_log: (1, 100),
            may_lead: voters.contains(id),
            members: GroupMembers { voters: vec![voters.iter().copied().collect()], learners: BTreeSet::new() },
            leader: Some(voters[0]),
            ..Replica::default()
        });
        let queue_groups = numbered().skip(1).map(|(group, voters)| QueueGroupStatus {
            report: QueueGroup { group, wanted: voters.to_vec(), committed_index: 100, ..QueueGroup::default() },
            applied_index: None,
        });
        Status {
            id: *id,
            members: members.clone().collect(),
            members_revision: 1,
            queue_groups: queue_groups.collect(),
            replicas: Some(replicas.collect()),
            ..Status::default()
        }
    };
    all.iter().map(status).collect()
}

fn replicas(statuses: &mut [Status], group: u32) -> impl Iterator<Item = (u64, &mut Replica)> {
    statuses.iter_mut().flat_map(move |status| {
        let id = status.id;
        let all = status.replicas.iter_mut().flatten();
        all.filter(move |it| it.group == group).map(move |it| (id, it))
    })
}

/// The six nodes after these were stopped or emptied, and those groups have noticed that they have no leader.
fn after(silent: &[u64], emptied: &[u64], leaderless: &[u32]) -> Vec<Status> {
    let mut statuses = cluster(&SIX_NODES, 3);
    statuses.retain(|status| !silent.contains(&status.id));
    for group in 0..3 {
        for (node, replica) in replicas(&mut statuses, group) {
            if emptied.contains(&node) {
                *replica = Replica { group, ..Replica::default() };
            } else if leaderless.contains(&group) {
                replica.leader = None;
            }
        }
    }
    statuses
}

fn states(statuses: &[Status]) -> Vec<&'static str> {
    diagnose(statuses).groups.iter().map(|it| it.state.as_str()).collect()
}

fn steps(statuses: &[Status]) -> Vec<String> {
    diagnose(statuses).next_steps.iter().map(ToString::to_string).collect()
}

fn request(destroyed: &[u64], abandon_groups: &[u32]) -> RecoveryRequest {
    RecoveryRequest {
        destroyed: destroyed.iter().copied().collect(),
        abandon_groups: abandon_groups.iter().copied().collect(),
        ..RecoveryRequest::default()
    }
}

#[test]
fn whole_cluster_needs_no_step() {
    let whole = after(&[], &[], &[]);
    assert_eq!(states(&whole), ["available"; 3]);
    assert_eq!(steps(&whole), [""; 0]);
}

#[test]
fn silent_minority_is_replaced_and_gets_a_new_node_first_if_its_zone_has_no_other() {
    let one = after(&[2], &[], &[]);
    assert_eq!(states(&one), ["degraded", "degraded", "available"]);
    assert_eq!(
        steps(&one),
        [
            "Start n2. If its data is lost, start it with an empty data folder, its old id and no --bootstrap. Only if it \
          never returns, run `zonemq member replace n2`, which bars its id for good."
        ]
    );
    let zone = steps(&after(&[2, 5], &[], &[]));
    assert!(zone[0].contains("`zonemq member add --zone z2`"), "{zone:?}");
}

#[test]
fn silent_majority_is_recovered_only_if_the_operator_declares_it_destroyed() {
    let statuses = after(&[5, 6], &[], &[2]);
    assert_eq!(states(&statuses), ["available", "available", "without_majority"]);
    let [step] = &steps(&statuses)[..] else { panic!("one step") };
    assert!(
        step.contains(
            "its old id and no --bootstrap, and run `zonemq recover`. Only if they never return, run \
                       `zonemq recover --destroyed n5,n6` instead"
        ),
        "{step}"
    );
    let plan = |destroyed: &[u64]| plan_recovery(&statuses, &request(destroyed, &[]));
    assert_matches!(plan(&[5]), Err(RecoveryRefused::NotDeclared(_)));
    assert_eq!(plan(&[4, 5, 6]), Err(RecoveryRefused::Responds(4)));
    let plan = plan(&[5, 6]).unwrap();
    assert_eq!((plan.continued[0].group, plan.continued[0].node), (2, 4));
    assert_eq!(plan.removed, BTreeSet::from([5, 6]));
}

#[test]
fn summary_tells_groups_that_are_unavailable_from_those_that_may_be() {
    for (silent, leaderless, summary) in [
        (&[][..], &[][..], "Available"),
        (&[2], &[], "Available, but degraded"),
        (&[5, 6], &[2], "1 of 2 queue groups is unavailable"),
        (&[4], &[], "1 of 2 queue groups may be unavailable"),
        (&[2, 3, 4], &[0, 1], "1 of 2 queue groups is unavailable, and 1 may be"),
        (&[], &[0], "The cluster's own group is unavailable"),
    ] {
        assert_eq!(diagnose(&after(silent, &[], leaderless)).describe().summary, summary);
    }
}

#[test]
fn voter_with_too_little_memory_is_no_part_of_the_majority() {
    let mut statuses = cluster(&[&[1, 2, 3]], 3);
    statuses[0].memory.get_or_insert_default().paused_nodes = [2].into();
    assert_eq!(states(&statuses), ["degraded"]);
    assert_eq!(states(&statuses[..2]), ["without_majority"]);
    assert!(steps(&statuses[..2])[0].starts_with("Start n3."));
}

#[test]
fn voters_with_empty_disks_are_no_majority() {
    let statuses = after(&[], &[5, 6], &[2]);
    let diagnosis = diagnose(&statuses);
    assert_eq!(
        diagnosis.groups[2].to_string(),
        "queue group 2 is without a majority: its voters are n4, n5, n6, and n5, n6 lack data"
    );
    assert_eq!(steps(&statuses), ["To continue with the data that is left, run `zonemq recover`."]);
}

#[test]
fn group_that_can_elect_a_leader_is_never_recovered() {
    let statuses = after(&[4], &[], &[2]);
    assert_eq!(diagnose(&statuses).next_steps, [NextStep::Wait]);
    assert_eq!(plan_recovery(&statuses, &request(&[4], &[])).unwrap().continued, []);
}

#[test]
fn plan_removes_no_node_while_a_leader_has_not_noticed_the_loss_of_its_majority() {
    let plan = plan_recovery(&after(&[5, 6], &[], &[]), &request(&[5, 6], &[])).unwrap();
    assert!(!plan.is_complete() && !plan.is_done());
    assert_eq!(plan.removed, BTreeSet::new());
}

#[test]
fn single_copy_is_degraded_only_if_the_cluster_had_three() {
    let mut statuses = cluster(&[&[1], &[1]], 1);
    assert_eq!(states(&statuses), ["available"; 2]);
    statuses[0].was_replicated = true;
    let diagnosis = diagnose(&statuses);
    assert_eq!(diagnosis.groups[1].to_string(), "queue group 1 is degraded: it has 1 of 3 copies");
    assert_eq!(diagnosis.next_steps, [NextStep::AddNodes { count: 2 }]);
}

#[test]
fn recovered_cluster_needs_a_node_for_each_missing_zone() {
    let steps = |groups: &[&[u64]], zones| {
        let mut statuses = cluster(groups, zones);
        for status in &mut statuses {
            status.was_replicated = true;
        }
        diagnose(&statuses).next_steps
    };
    let add = |count| [NextStep::AddNodes { count }];
    assert_eq!(steps(&[&[1], &[2]], 1), add(2));
    assert_eq!(steps(&[&[1], &[2], &[3]], 2), add(1));
    assert_eq!(steps(&[&[1], &[2], &[3]], 3), [NextStep::Wait]);
    assert_eq!(steps(&[&[1, 2, 3]], 2), add(1));
    assert_eq!(steps(&[&[1], &[2], &[3]], 1), [NextStep::Wait]);
    assert_eq!(steps(&[&[1, 2, 3]], 1), []);
}

#[test]
fn original_is_not_blamed_for_a_restored_node_at_one_of_its_addresses() {
    let mut statuses = cluster(&[&[1, 2, 3]], 3);
    for status in &mut statuses {
        status.is_restored = status.id == 1;
        status.cluster_fingerprint = Some(u32::from(status.id == 1));
    }
    let step = NextStep::Separate { restored: [1].into(), original: [2, 3].into() };
    assert_eq!(diagnose(&statuses).next_steps, [step]);
}

#[test]
fn leader_that_only_other_nodes_hear_leaves_the_state_unknown() {
    assert_eq!(states(&after(&[4], &[], &[]))[2], "unknown");
}

#[test]
fn group_is_lost_only_if_all_nodes_respond_without_its_data() {
    assert_eq!(states(&after(&[6], &[4, 5], &[]))[2], "unknown");
    assert_eq!(states(&after(&[], &[4, 5, 6], &[]))[2], "lost");
}

#[test]
fn no_node_is_removed_while_its_backup_may_be_the_last_copy_of_a_group() {
    let statuses = after(&[4, 5, 6], &[], &[]);
    let kept = plan_recovery(&statuses, &request(&[4, 5, 6], &[])).unwrap();
    assert_eq!((kept.removed.len(), kept.without_data), (0, BTreeSet::from([2])));
    let abandoned = plan_recovery(&statuses, &request(&[4, 5, 6], &[1, 2])).unwrap();
    let [only] = &abandoned.continued[..] else { panic!("group 1 has data") };
    assert_eq!((only.group, only.how.is_empty, only.how.index), (2, true, 100));
    assert_eq!(abandoned.removed.len(), 3);
}

#[test]
fn recovery_continues_from_the_latest_log_even_if_its_node_has_no_vote() {
    let mut statuses = after(&[1, 2, 3], &[], &[0]);
    for (node, replica) in replicas(&mut statuses, 0) {
        replica.last_log = [(1, 120), (2, 110), (2, 105)][usize::try_from(node).unwrap() - 4];
    }
    let plan = plan_recovery(&statuses, &request(&[1, 2, 3], &[])).unwrap();
    assert_eq!((plan.continued[0].node, plan.continued[0].how.index), (5, 120));
    assert_eq!(plan.continued[0].how.learners, BTreeSet::from([4, 6]));
}

#[test]
fn backup_never_costs_a_group_its_majority() {
    let backup = |statuses: &[Status]| diagnose(statuses).backup.map(|it| (Vec::from_iter(it.nodes), it.at_once));
    assert_eq!(backup(&after(&[], &[], &[])), Some((vec![1, 4], true)));
    assert_eq!(backup(&after(&[5], &[], &[])), None);
    let four_zones = cluster(&[&[1, 2, 3], &[1, 2, 3], &[2, 3, 4], &[3, 4, 1], &[4, 1, 2]], 4);
    assert_eq!(backup(&four_zones), Some((vec![1, 2], false)));
}

#[test]
fn voters_that_have_created_a_second_cluster_do_not_hide_the_first() {
    let mut statuses = after(&[1, 2, 3], &[], &[0, 1]);
    let second = cluster(&[&[1, 2, 3]], 3);
    statuses.extend(second);
    for status in &mut statuses {
        status.cluster_fingerprint = Some(u32::from(status.id <= 3));
    }
    let diagnosis = diagnose(&statuses);
    assert_eq!(diagnosis.groups[0].state, GroupState::WithoutMajority);
    assert_eq!(diagnosis.next_steps, [NextStep::Stop { nodes: [1, 2, 3].into() }]);
}

fn set_spread_queues(statuses: &mut [Status], names: &[&str], in_own_group: &[&str]) {
    let owned = |names: &[&str]| names.iter().map(ToString::to_string).collect();
    for status in statuses {
        status.spread = Some(SpreadQueues {
            queues: names.len(),
            queue_names: owned(names),
            in_own_group: Some(SomeQueues { queues: in_own_group.len(), queue_names: owned(in_own_group) }),
            ..SpreadQueues::default()
        });
    }
}

#[test]
fn spread_queue_is_named_once_and_not_for_each_unavailable_group() {
    let (first, second) = (SIX_NODES[1], SIX_NODES[2]);
    let mut statuses = cluster(&[first, first, second, first, second, first, second], 3);
    statuses.retain(|status| status.id <= 4);
    set_spread_queues(&mut statuses, &["clicks"], &[]);
    for group in [2, 4, 6] {
        for (_, replica) in replicas(&mut statuses, group) {
            replica.leader = None;
            replica.contents = Some(Contents {
                messages: 7,
                queues: 2,
                queue_names: vec![format!("jobs-{group}"), "clicks (a partition)".to_owned()],
                partitions: 1,
            });
        }
    }
    let Description { outages, spread_queues, .. } = diagnose(&statuses).describe();
    assert_eq!(spread_queues, ["Spread queue clicks: 3 of 6 partitions are unavailable."]);
    assert!(outages[0].contains("Unavailable queues: jobs-2. "), "{outages:?}");
    assert!(!outages.concat().contains("clicks"), "{outages:?}");
}

#[test]
fn spread_queue_with_its_home_in_the_own_group_of_the_cluster_has_one_more_partition() {
    let mut statuses = after(&[5, 6], &[], &[2]);
    set_spread_queues(&mut statuses, &["new", "old"], &["old"]);
    assert_eq!(
        diagnose(&statuses).describe().spread_queues,
        ["Spread queue new: 1 of 2 partitions is unavailable.", "Spread queue old: 1 of 3 partitions is unavailable."]
    );
}

#[test]
fn change_that_has_not_reached_a_group_is_shown_once_although_all_groups_serve() {
    let mut statuses = after(&[], &[], &[]);
    let change =
        PendingChange { queue: Some("orders".to_owned()), kind: ChangeKind::Deletion, home: 1, groups: [2].into() };
    for (_, replica) in replicas(&mut statuses, 1) {
        replica.pending_changes = PendingChanges { count: 1, changes: vec![change.clone()] };
    }
    let diagnosis = diagnose(&statuses);
    assert_eq!(diagnosis.pending_changes.changes, [change]);
    let description = diagnosis.describe();
    assert_eq!(description.summary, "Available, but a change has not reached all queue groups");
    assert_eq!(
        description.spread_queues[0],
        "The deletion of orders is stored in group 1, but has not reached queue group 2."
    );
}

#[test]
fn no_step_gives_up_a_node_whose_process_runs() {
    for silent in [&[3][..], &[2, 3], &[4, 5, 6], &[1, 2, 3, 4, 5, 6]] {
        let mut diagnosis = diagnose(&after(silent, &[], if silent == [3] { &[] } else { &[0, 1, 2] }));
        let nodes: BTreeSet<u64> = silent.iter().copied().collect();
        diagnosis.note_running(nodes.clone());
        let step = NextStep::Investigate { nodes };
        assert!(diagnosis.groups.iter().filter_map(|it| it.next_step.as_ref()).all(|it| *it == step));
        assert_eq!(diagnosis.next_steps, [step]);
    }
    let mut one_is_down = diagnose(&after(&[3, 5], &[], &[]));
    one_is_down.note_running([3].into());
    assert_matches!(one_is_down.next_steps[..], [NextStep::Investigate { .. }, NextStep::Replace { node: 5, .. }]);
}
