//! The plan of `zonemq recover`: the replica from which each Raft group without a majority continues, and the data that
//! may be lost.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use zonemq_bug_injection::{Bug, is_injected};
use zonemq_queue::cluster::raft_groups::Continuation;

use super::cluster::Diagnosis;
use super::given_up::GivenUp;
use super::group::{GroupDiagnosis, GroupState, Need};
use super::next_step::NextStep;
use super::reports::Reports;
use crate::refusals::RefusalCode;
use crate::responses::Status;

/// The operator's request for a recovery. Field names are part of the API.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct RecoveryRequest {
    /// Nodes that never return with their data.
    pub destroyed: BTreeSet<u64>,
    /// Queue groups that begin anew, without queues, if no node has their data.
    pub abandon_groups: BTreeSet<u32>,
    /// Whether the plan is carried out. Otherwise it is only returned.
    pub execute: bool,
    /// The groups that the operator has seen in a plan, each with the node from which it continues. If the current plan
    /// has any other pair, nothing is carried out.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub shown: Option<BTreeSet<(u32, u64)>>,
}

/// The remaining steps of a recovery. Field names are part of the API.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecoveryPlan {
    /// The groups that continue from one replica.
    pub continued: Vec<Continued>,
    /// The destroyed nodes that are removed from the cluster.
    pub removed: BTreeSet<u64>,
    /// Queue groups without data that are not abandoned. They stay down, and no node is removed, because only a member
    /// can be restored from its backup.
    pub without_data: BTreeSet<u32>,
    /// The state before these steps.
    pub diagnosis: Diagnosis,
    /// Why steps have failed in this attempt.
    pub failures: Vec<String>,
}

impl RecoveryPlan {
    /// Whether the plan covers all groups that need a recovery. Just after a failure, the nodes may still name a leader
    /// that is gone.
    pub fn is_complete(&self) -> bool {
        let is_planned =
            |group| self.without_data.contains(&group) || self.continued.iter().any(|it| it.group == group);
        let responds = |node| !self.diagnosis.silent.contains(&node);
        self.diagnosis.groups.iter().all(|it| match it.state {
            GroupState::Unknown => is_planned(it.group),
            // A leader does not notice at once that its majority is gone.
            GroupState::Available | GroupState::Degraded => it.members.is_majority(responds),
            GroupState::WithoutMajority | GroupState::Lost => true,
        })
    }

    /// The groups that continue, each with its node.
    pub fn sources(&self) -> BTreeSet<(u32, u64)> {
        self.continued.iter().map(|it| (it.group, it.node)).collect()
    }

    /// Whether no step is left, and every group that has data serves requests.
    pub fn is_done(&self) -> bool {
        self.continued.is_empty()
            && self.is_complete()
            && self.removed.is_empty()
            && self.diagnosis.outages().all(|it| self.without_data.contains(&it.group))
    }
}

/// How one group continues.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Continued {
    /// The group.
    pub group: u32,
    /// The node with the longest log.
    pub node: u64,
    /// The number of entries that were reported as committed and are missing from the node's log. Later entries may be
    /// lost as well.
    pub missing_entries: u64,
    /// The data that the recovery gives up. Present only if logs of the group are damaged.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub given_up: Option<GivenUp>,
    /// The parameters with which the node restarts the group.
    pub how: Continuation,
}

/// Why a recovery is refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RecoveryRefused {
    /// A node was declared destroyed, but responds.
    #[error("n{0} responds, so it is not destroyed: leave it out. If it has lost its data, it gets a new copy")]
    Responds(u64),
    /// Nodes do not respond, and were not declared destroyed. They may have more data, or even serve it.
    #[error("every node must respond, or be declared destroyed. {0}")]
    NotDeclared(NextStep),
    /// No responding node has data from which to continue.
    #[error("no node that responds has any data. {}", NextStep::Restore)]
    NoData,
}

impl RecoveryRefused {
    /// The machine-readable reason, and the nodes that the refusal is about.
    pub fn code(&self) -> (RefusalCode, BTreeSet<u64>) {
        match self {
            RecoveryRefused::Responds(node) => (RefusalCode::NodeResponds, [*node].into()),
            RecoveryRefused::NotDeclared(NextStep::Recover { silent, .. }) => {
                (RefusalCode::NotDeclared, silent.clone())
            }
            RecoveryRefused::NotDeclared(_) => (RefusalCode::NotDeclared, BTreeSet::new()),
            RecoveryRefused::NoData => (RefusalCode::NoData, BTreeSet::new()),
        }
    }
}

/// Plans a recovery from the statuses of the nodes that respond. The same request is planned again after each step,
/// until nothing is left.
pub fn plan_recovery(statuses: &[Status], request: &RecoveryRequest) -> Result<RecoveryPlan, RecoveryRefused> {
    let reports = Reports::of(statuses);
    let diagnosis = Diagnosis::of(&reports);
    if let Some(node) = request.destroyed.iter().find(|node| reports.responds(**node)) {
        return Err(RecoveryRefused::Responds(*node));
    }
    let groups_needing = |need| diagnosis.groups.iter().filter(move |it| it.need == need).map(|it| it.group);
    let lost: BTreeSet<u32> = groups_needing(Need::Data).collect();
    let members = reports.members().iter().map(|member| member.id);
    let removed: BTreeSet<u64> = members.filter(|id| request.destroyed.contains(id)).collect();
    if lost.contains(&0) {
        return Err(RecoveryRefused::NoData);
    }
    let is_needed = diagnosis.needs_recovery() || !removed.is_empty();
    if is_needed && !diagnosis.silent.is_subset(&request.destroyed) {
        return Err(RecoveryRefused::NotDeclared(NextStep::Recover {
            silent: diagnosis.silent.clone(),
            without_data: lost,
        }));
    }
    let without_data = &lost - &request.abandon_groups;
    let groups = diagnosis.groups.iter().filter(|it| match it.need {
        Need::Recovery => true,
        Need::Data => request.abandon_groups.contains(&it.group),
        Need::Nothing | Need::Time => false,
    });
    let continued = groups.filter_map(|group| continued(&reports, group)).collect();
    let mut plan = RecoveryPlan { continued, removed, without_data, diagnosis, failures: Vec::new() };
    // A group in an unknown state may turn out to need the backup of a destroyed node.
    if !plan.without_data.is_empty() || !plan.is_complete() {
        plan.removed.clear();
    }
    Ok(plan)
}

fn continued(reports: &Reports<'_>, diagnosis: &GroupDiagnosis) -> Option<Continued> {
    let group = diagnosis.group;
    let source = if is_injected(Bug::RecoveredFromShorterLog) {
        reports.with_data(group).min_by_key(|(_, it)| it.last_log)
    } else {
        reports.longest_log(group)
    };
    let responding = || reports.statuses.keys().copied();
    let wanted = reports.wanted(group);
    let first_responding = || responding().min_by_key(|node| !wanted.contains(node));
    let node = source.map(|(node, _)| node).or_else(first_responding)?;
    let replicas = || reports.replicas(group).map(|(_, replica)| replica);
    let missing_indexes = replicas().filter_map(|it| it.missing_until).map(|(_, index)| index);
    let committed = reports.heard(group).map(|it| it.committed_index).max().unwrap_or(0);
    let terms = replicas().map(|it| it.term).chain(reports.heard(group).map(|it| it.term));
    let damaged_indexes = replicas().filter_map(|it| Some(it.damage?.last_index));
    let indexes = replicas().map(|it| it.last_log.1).chain(missing_indexes).chain(damaged_indexes);
    let last_kept_index = source.map_or(0, |(_, it)| it.last_log.1);
    Some(Continued {
        group,
        node,
        missing_entries: committed.saturating_sub(last_kept_index),
        given_up: GivenUp::of(reports.replicas(group), last_kept_index),
        how: Continuation {
            term: terms.max().unwrap_or(0),
            index: indexes.fold(committed, u64::max),
            // Only group 0, the cluster's own group, gets learners: a node that is not a member of that group is
            // refused, with all its replicas.
            learners: responding().filter(|other| group == 0 && *other != node).collect(),
            is_empty: source.is_none(),
        },
    })
}
