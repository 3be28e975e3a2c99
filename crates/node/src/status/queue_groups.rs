//! The queue groups as this node sees them, for `/admin/status` and `/health`.

use zonemq_admin::responses::{QueueGroup, QueueGroupStatus};
use zonemq_edge::refusal::Refusal;
use zonemq_raft::CopyState;

use super::context::StatusContext;
use crate::config::Member;
use crate::routing::reports::wanted_voters;
use crate::routing::route::Route;

/// The status of each queue group, from its leader's last report. Empty in a cluster without queue groups.
pub(crate) fn queue_groups(node: &StatusContext) -> Vec<QueueGroupStatus> {
    let members = node.groups.placed.borrow().clone();
    let status = |route: &Route| {
        let report = route.last_report();
        let report = report.as_deref();
        let report = QueueGroup {
            group: route.id.0,
            leader: route.current_report().map(|it| it.leader),
            term: report.map_or(0, |it| it.term),
            committed_index: report.map_or(0, |it| it.committed_index),
            voters: report.map_or_default(|it| it.members.all_voters()),
            learners: report.map_or_default(|it| it.members.learners.clone()),
            wanted: wanted_voters(&members, route.id).to_vec(),
            behind: report.map_or_default(|it| it.behind.clone()),
            messages: report.map_or(0, |it| it.messages),
            refuses_sends: report.is_some_and(|it| it.refuses_sends),
        };
        QueueGroupStatus { report, applied_index: route.local_service().map(|it| it.group.applied_index()) }
    };
    node.groups.queue_groups().iter().map(status).collect()
}

/// The nodes that have a replica of a group, or should have one.
pub(crate) fn members_of(node: &StatusContext, group: u32) -> Result<Vec<Member>, Refusal> {
    let mut members = node.member_list.current().to_vec();
    if group > 0 {
        let found = queue_groups(node).into_iter().map(|it| it.report).find(|it| it.group == group);
        let found = found.ok_or_else(|| Refusal::not_found(format!("there is no queue group {group}")))?;
        members.retain(|it| found.voters.iter().chain(&found.learners).chain(&found.wanted).any(|id| *id == it.id));
    }
    Ok(members)
}

/// Why this node is not ready, as far as queue groups are concerned. A group without a leader is no reason: a load
/// balancer would then drop all nodes, although they serve the other groups.
pub(crate) fn health_problem(node: &StatusContext) -> Option<&'static str> {
    let me = node.config.id;
    let is_behind = |route: &Route| {
        let report = route.current_report().filter(|it| it.members.is_voter(me));
        report.is_some_and(|report| {
            route.local_service().is_none_or(|replica| {
                let own = replica.group.status();
                own.copy != CopyState::Complete || !own.knows_committed || report.behind.contains(&me)
            })
        })
    };
    let knows_others = || node.member_list.current().len() == 1 || node.dispatcher.reports.hears_peers();
    let groups = node.groups.queue_groups();
    if node.dispatcher.awaits_queue_groups() {
        Some("the queue groups of this new cluster are being bootstrapped")
    } else if node.groups.is_sharded() && (groups.is_empty() || !knows_others()) {
        Some("this node does not know the state of the queue groups yet")
    } else if groups.iter().any(is_behind) && !node.disk_monitor.disk().is_full {
        Some("this node is catching up in a queue group")
    } else {
        None
    }
}

/// Whether the placement wants this node to vote in a queue group of which it has no complete replica yet.
pub(crate) fn lacks_data(node: &StatusContext) -> bool {
    let members = node.groups.placed.borrow().clone();
    let mut groups = node.groups.queue_groups().iter();
    groups.any(|route| {
        let is_whole = || route.local_service().is_some_and(|it| it.group.status().copy == CopyState::Complete);
        wanted_voters(&members, route.id).contains(&node.config.id) && !is_whole()
    })
}
