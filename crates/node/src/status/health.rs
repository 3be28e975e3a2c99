//! Health checks, for load balancers and orchestrators.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use axum::extract::State;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use zonemq_admin::diagnosis::GroupState;
use zonemq_admin::memory::MemoryUse;
use zonemq_raft::{CopyState, GroupStatus, Role};

use super::context::StatusContext;
use super::node_status::memory;
use super::queue_groups;
use super::replicas::QueueNames;
use crate::readiness::FILE_IS_PENDING;

/// How long `/health` waits for a diagnosis of the cluster. Load balancers give up after a second. If a silent node makes
/// the diagnosis take longer, it is ready for the next check.
const DIAGNOSIS_TIMEOUT: Duration = Duration::from_millis(200);
const CATCHING_UP: &str = "this node is catching up";

/// `GET /health/live`: 200 as long as the process runs. A restart would not fix any other problem.
pub(crate) async fn live() -> &'static str {
    "ok\n"
}

/// `GET /health`: 200 if this node can serve requests, otherwise 503 with the reason. In both cases, the response lists
/// full disks or memory and, if a diagnosis is ready in time, the groups that do not serve.
pub(crate) async fn health(State(node): State<Arc<StatusContext>>) -> Response {
    let disk_monitor = &node.disk_monitor;
    let group = node.groups.cluster().status();
    let has_leader = leader_problem(&group, disk_monitor.leader_hears_majority()).is_none();
    let routes = node.groups.queue_groups();
    let reason = problem(&node, &group);
    let status = if reason.is_some() { StatusCode::SERVICE_UNAVAILABLE } else { StatusCode::OK };
    let mut lines = vec![reason.unwrap_or("ok").to_owned()];
    if disk_monitor.are_sends_refused(group.role == Role::Leader) {
        lines.push(disk_monitor.rejection_message());
    } else {
        lines.extend(disk_monitor.full_disks_in_words());
    }
    let memory = memory(&node, QueueNames::Hidden);
    lines.extend(MemoryUse::warnings([(node.config.id, &memory)]));
    let missing_key = node.keyring.missing_key(node.config.last_key.as_ref());
    lines.extend(missing_key.map(|key| format!("this node lacks {key}")));
    let refuses_sends = routes.iter().any(|route| route.current_report().is_some_and(|it| it.refuses_sends));
    if node.dispatcher.reports.are_complete()
        && (!has_leader || refuses_sends || !node.groups.have_leaders())
        && let Some(diagnosis) = node.diagnosis.get(DIAGNOSIS_TIMEOUT).await
    {
        let groups = diagnosis.groups.iter().filter(|it| it.state != GroupState::Available);
        lines.extend(groups.map(ToString::to_string));
    }
    (status, lines.join("\n") + "\n").into_response()
}

/// Whether a regional router should pass requests to this node. Unlike `/health`, this tolerates catching up, which a node
/// under load often does for a moment.
pub(crate) fn can_serve(node: &StatusContext, group: &GroupStatus) -> bool {
    problem(node, group).is_none_or(|reason| reason == CATCHING_UP)
}

/// Why this node is not healthy, or `None` if it is. `group` is the status of the cluster's own Raft group.
fn problem(node: &StatusContext, group: &GroupStatus) -> Option<&'static str> {
    let leader_hears_majority = node.disk_monitor.leader_hears_majority();
    let routes = node.groups.queue_groups();
    // A node is healthy without a leader of the cluster's own group, as long as queue groups serve. That does not apply to
    // a node that has just started, and may yet find that leader.
    let serves_without_leader = leader_problem(group, leader_hears_majority).is_some()
        && group.copy != CopyState::Empty
        && node.dispatcher.reports.are_complete()
        && routes.iter().any(|route| route.current_report().is_some());
    let reason = health_problem(group, leader_hears_majority).filter(|_| !serves_without_leader);
    // A node with a full disk gets no entries and so stays behind, but passes requests on like any other.
    let reason = reason.filter(|it| *it != CATCHING_UP || !node.disk_monitor.disk().is_full);
    let reason = reason.or_else(|| queue_groups::health_problem(node));
    let reason = reason.or_else(|| node.readiness.is_file_pending().then_some(FILE_IS_PENDING));
    let lacks_key = node.keyring.needed_key(&node.config).is_some();
    let reason = reason.or(lacks_key.then_some("this node cannot decrypt its data"));
    let is_stopping = node.is_stopping.load(Ordering::Relaxed);
    is_stopping.then_some("this node is stopping").or(reason)
}

/// Why a node with this status cannot serve requests.
fn health_problem(status: &GroupStatus, leader_hears_majority: Option<bool>) -> Option<&'static str> {
    let reason = if status.copy == CopyState::Empty && status.last_log_index > 0 {
        "this node's disk was reset to an older state, or is damaged: the node waits until a majority of the other \
         nodes has a leader"
    } else if status.copy == CopyState::Empty {
        "this node has no data: it waits until a majority of the other nodes has a leader"
    } else if let Some(reason) = leader_problem(status, leader_hears_majority) {
        reason
    } else if status.role == Role::Learner && status.applied_index == 0 {
        "this node has no data yet"
    } else if !status.knows_committed {
        "this node has just started, and does not know yet which entries are committed"
    } else if status.applied_index < status.committed_index {
        CATCHING_UP
    } else {
        return None;
    };
    Some(reason)
}

/// Why a node with this status reaches no leader with a majority.
fn leader_problem(status: &GroupStatus, leader_hears_majority: Option<bool>) -> Option<&'static str> {
    match (status.leader, status.hears_majority, status.hears_leader, leader_hears_majority) {
        (None, ..) => Some("no leader is known"),
        (_, Some(false), ..) => Some("this node leads, and hears no majority"),
        (_, _, Some(false), _) => Some("this node hears nothing of its leader"),
        (_, _, Some(true), Some(false)) => Some("the leader hears no majority"),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn follower() -> GroupStatus {
        GroupStatus {
            role: Role::Follower,
            term: 3,
            leader: Some(1),
            hears_majority: None,
            hears_leader: Some(true),
            copy: CopyState::Complete,
            last_log_index: 90,
            committed_index: 90,
            knows_committed: true,
            applied_index: 90,
            snapshot_index: 10,
            vote_term: 3,
            committed_term: 3,
            applied_term: 3,
        }
    }

    #[test]
    fn a_node_is_unhealthy_after_its_start_until_it_has_applied_all_committed_entries() {
        assert_eq!(health_problem(&follower(), Some(true)), None);
        let started = GroupStatus { knows_committed: false, committed_index: 10, applied_index: 10, ..follower() };
        let why = health_problem(&started, Some(true)).expect("it knows nothing yet");
        assert!(why.contains("does not know yet"), "{why}");
        let behind = GroupStatus { applied_index: 10, ..follower() };
        let why = health_problem(&behind, Some(true));
        assert_eq!(why, Some("this node is catching up"));
    }

    #[test]
    fn all_nodes_are_unhealthy_while_the_leader_hears_no_majority() {
        let why = health_problem(&follower(), Some(false));
        assert_eq!(why, Some("the leader hears no majority"));
        // The leader has not reported it yet.
        assert_eq!(health_problem(&follower(), None), None);
    }
}
