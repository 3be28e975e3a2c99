//! The diagnosis of all groups, and the steps that follow from it.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use zonemq_queue::cluster::facts::SAFE_COPIES;

use super::backup::Backup;
use super::group::{GroupDiagnosis, GroupState, Need, diagnose_group};
use super::next_step::NextStep;
use super::reports::{Reports, should_vote};
use super::spread_queues::{UnavailablePartitions, pending_changes, unavailable_partitions};
use crate::responses::{PendingChanges, Status, StatusMember, WantedRole};

/// The state of a cluster. Field names are part of the API.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Diagnosis {
    /// The diagnosis of each group, ordered by number and beginning with the cluster's own group.
    pub groups: Vec<GroupDiagnosis>,
    /// The nodes that do not respond.
    pub silent: BTreeSet<u64>,
    /// The steps that the operator should take, in this order. Empty if the cluster is healthy.
    pub next_steps: Vec<NextStep>,
    /// The nodes to stop for a backup, if all groups keep their majority without them.
    pub backup: Option<Backup>,
    /// The spread queues that have partitions in groups that do not serve.
    #[serde(default)]
    pub unavailable_partitions: Vec<UnavailablePartitions>,
    /// The changes of spread queues that have not reached all queue groups.
    #[serde(default)]
    pub pending_changes: PendingChanges,
}

/// Diagnoses a cluster from the statuses of the nodes that respond.
pub fn diagnose(statuses: &[Status]) -> Diagnosis {
    Diagnosis::of(&Reports::of(statuses))
}

impl Diagnosis {
    pub(super) fn of(reports: &Reports<'_>) -> Diagnosis {
        let mut groups: Vec<GroupDiagnosis> = reports.groups().map(|group| diagnose_group(reports, group)).collect();
        let silent = reports.silent();
        let next_steps: Vec<NextStep> =
            next_steps(reports, &groups, &silent).into_iter().chain(restore_key(reports)).collect();
        assign_steps(&mut groups, &next_steps);
        Diagnosis {
            backup: Backup::of(&groups),
            unavailable_partitions: unavailable_partitions(reports, &groups),
            pending_changes: pending_changes(reports, &groups),
            groups,
            silent,
            next_steps,
        }
    }

    /// Takes into account that the processes of these nodes run, although they have not answered. A timeout does not
    /// show that their data is lost, so no step that gives it up remains.
    pub fn note_running(&mut self, nodes: BTreeSet<u64>) {
        if nodes.is_empty() {
            return;
        }
        self.next_steps.retain(|step| match step {
            NextStep::Replace { node, .. } => !nodes.contains(node),
            NextStep::Recover { .. } | NextStep::Restore => false,
            _ => true,
        });
        self.next_steps.insert(0, NextStep::Investigate { nodes });
        assign_steps(&mut self.groups, &self.next_steps);
    }

    /// The groups that are not known to serve requests.
    pub fn outages(&self) -> impl Iterator<Item = &GroupDiagnosis> {
        self.groups.iter().filter(|group| !group.state.serves())
    }

    /// Whether a group stays down unless silent nodes return, or an operator recovers it.
    pub fn needs_recovery(&self) -> bool {
        self.next_steps.iter().any(|step| matches!(step, NextStep::Recover { .. } | NextStep::Restore))
    }
}

/// Gives each group that is not available the step that concerns it most.
fn assign_steps(groups: &mut [GroupDiagnosis], steps: &[NextStep]) {
    for group in groups.iter_mut().filter(|it| it.state != GroupState::Available) {
        let concerns_group =
            |step: &&NextStep| matches!(step, NextStep::Replace { node, .. } if group.members.is_voter(*node));
        group.next_step = steps.iter().find(concerns_group).or(steps.first()).cloned();
    }
}

fn next_steps(reports: &Reports<'_>, groups: &[GroupDiagnosis], silent: &BTreeSet<u64>) -> Vec<NextStep> {
    if let Some([restored, original]) = reports.restored_and_others.clone() {
        return vec![NextStep::Separate { restored, original }];
    }
    if !reports.in_other_cluster.is_empty() {
        return vec![NextStep::Stop { nodes: reports.in_other_cluster.clone() }];
    }
    let groups_needing = |need| groups.iter().filter(move |it| it.need == need).map(|it| it.group);
    let without_data: BTreeSet<u32> = groups_needing(Need::Data).collect();
    if without_data.contains(&0) {
        return vec![NextStep::Restore];
    }
    if groups_needing(Need::Recovery).count() + without_data.len() > 0 {
        return vec![NextStep::Recover { silent: silent.clone(), without_data }];
    }
    if groups_needing(Need::Time).count() > 0 {
        return vec![NextStep::Wait];
    }
    // A recovery or a change of voters was interrupted. No other change is accepted in this state.
    let wanted = reports.wanted(0);
    if wanted.intersection(silent).count() * 2 >= wanted.len() && !silent.is_empty() {
        return vec![NextStep::Recover { silent: silent.clone(), without_data }];
    }
    let silent_members = reports.members().iter().filter(|it| silent.contains(&it.id) && !is_drained(it));
    let mut steps: Vec<NextStep> = silent_members.map(|member| replace(reports, groups, member)).collect();
    if reports.statuses.values().any(|status| status.disk.is_some_and(|disk| disk.is_full)) {
        steps.push(NextStep::FreeSpace);
    }
    steps.extend(add_nodes(reports));
    let is_degraded = groups.iter().any(|it| it.state != GroupState::Available);
    if steps.is_empty() && is_degraded && reports.without_key().is_empty() {
        steps.push(NextStep::Wait);
    }
    steps
}

/// The step that adds nodes after a recovery has left too few zones. It counts zones and not nodes, because with two
/// zones, one of them would have most votes. Three nodes in a single zone need no step: that is a complete cluster,
/// whose votes the leader does not move.
fn add_nodes(reports: &Reports<'_>) -> Option<NextStep> {
    let usable = || reports.members().iter().filter(|it| !is_drained(it));
    let zones: Vec<&str> = usable().map(|it| it.zone.as_str()).collect();
    let voters = usable().filter(|it| should_vote(it));
    let zones_of_voters: Vec<&str> = voters.map(|it| it.zone.as_str()).collect();
    let distinct = |zones: &[&str]| zones.iter().collect::<BTreeSet<_>>().len();
    let is_single_zone = [&zones, &zones_of_voters].iter().any(|it| it.len() >= SAFE_COPIES && distinct(it) == 1);
    let count = SAFE_COPIES.saturating_sub(distinct(&zones));
    (reports.was_replicated() && !is_single_zone && count > 0).then_some(NextStep::AddNodes { count })
}

fn restore_key(reports: &Reports<'_>) -> Option<NextStep> {
    let missing = reports.statuses.values().filter_map(|it| it.missing_key.as_ref());
    let key = missing.max_by_key(|it| it.fingerprint.is_some())?.clone();
    Some(NextStep::UseKey { nodes: reports.without_key(), key })
}

/// Whether a member is drained, so that it may be stopped at any time.
fn is_drained(member: &StatusMember) -> bool {
    member.wanted == Some(WantedRole::Drained)
}

fn replace(reports: &Reports<'_>, groups: &[GroupDiagnosis], silent_member: &StatusMember) -> NextStep {
    let is_needed = should_vote(silent_member) || groups.iter().any(|it| it.members.is_voter(silent_member.id));
    let can_take_over = |other: &StatusMember| {
        other.zone == silent_member.zone
            && reports.responds(other.id)
            && !is_drained(other)
            && !(should_vote(silent_member) && should_vote(other))
    };
    let needs_new_node = is_needed && !reports.members().iter().any(can_take_over);
    NextStep::Replace { node: silent_member.id, add_in_zone: needs_new_node.then(|| silent_member.zone.clone()) }
}
