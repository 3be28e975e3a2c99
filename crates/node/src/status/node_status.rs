//! The status of a node, as JSON.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use serde::Serialize;
use zonemq_admin::memory::MemoryUse;
use zonemq_admin::responses::{ReplicaCopy, Status, StatusMember};
use zonemq_raft::{CopyState, MAX_CLOCK_OFFSET, Role};
use zonemq_world::millis;

use super::context::StatusContext;
use super::queue_groups::{lacks_data, queue_groups};
use super::replicas::{QueueNames, replicas, spread_queues};
use crate::config::Member;
use crate::space::memory::MemoryReports;

pub(crate) fn status_of(node: &StatusContext) -> Status {
    let config = &node.config;
    let group = node.groups.cluster().status();
    let cluster = node.groups.cluster().read(|state| state.cluster().clone());
    let silent: Vec<u64> = node.groups.cluster().silent().collect();
    let silent = (group.role == Role::Leader).then_some(&silent[..]);
    let member_list = node.member_list.current();
    let raft_members = node.groups.cluster().members();
    let desired = node.groups.members();
    let describe = |member: &Member| StatusMember {
        id: member.id,
        zone: member.zone.clone(),
        api: member.api.to_string(),
        standing: raft_members.standing(member.id),
        answers: silent.map(|silent| !silent.contains(&member.id)),
        wanted: desired.nodes().get(&member.id).map(|it| it.wanted.into()),
    };
    let replicas = node.member_list.replicas(&raft_members);
    let compared = node.groups.cluster().last_compared();
    let paused_webhooks = node.groups.cluster().read(|state| state.access_keys().paused_webhooks());
    let disk_monitor = &node.disk_monitor;
    let (copy, filled_at_index) = match group.copy {
        CopyState::Complete if lacks_data(node) => (ReplicaCopy::Filling, None),
        CopyState::Complete => (ReplicaCopy::Whole, None),
        CopyState::Empty => (ReplicaCopy::Empty, None),
        CopyState::Filling { until } => (ReplicaCopy::Filling, Some(until)),
    };
    let lags = node.groups.replicas().filter_map(|it| it.group.time().large_lag());
    let offsets = node.groups.replicas().filter_map(|it| it.group.time().wall_clock_ahead_millis());
    let lead_millis = offsets.min().and_then(|it| u64::try_from(it.saturating_neg()).ok());
    let lead_millis = lead_millis.filter(|it| *it > millis(MAX_CLOCK_OFFSET));
    Status {
        cluster: config.cluster.clone(),
        cluster_fingerprint: node.dispatcher.peers.cluster_id().map(|id| (id >> 96) as u32),
        id: config.id,
        zone: config.zone.clone(),
        pid: config.pid,
        api: config.own().map_or_else(String::new, |own| own.api.to_string()),
        members: member_list.iter().map(describe).collect(),
        members_revision: desired.revision(),
        leaving: node.member_list.leaving().iter().map(describe).collect(),
        role: group.role.into(),
        term: group.term,
        leader: group.leader,
        hears_majority: group.hears_majority,
        copy: Some(copy),
        filled_at_index,
        last_log_index: group.last_log_index,
        committed_index: group.committed_index,
        applied_index: group.applied_index,
        release: Some(config.build.release.clone()),
        knows_rules: Some(config.build.knows.0),
        rules: Some(cluster.rules.0),
        compared_index: compared.map(|(index, _)| index),
        compared_hash: compared.map(|(_, hash)| format!("{hash:016x}")),
        rules_wait_for: cluster.blocking_upgrade(&replicas).collect(),
        region: Some(config.region.clone()),
        must_sign: Some(node.authenticator.requires_signatures()),
        disk: Some(disk_monitor.disk()),
        full_disks: disk_monitor.full_disks(),
        refuses_sends: Some(disk_monitor.are_sends_refused(group.role == Role::Leader)),
        memory: Some(memory(node, QueueNames::Hidden)),
        queue_groups: queue_groups(node),
        bootstraps_queue_groups: desired.is_bootstrapping(),
        spread: spread_queues(node, QueueNames::Hidden),
        is_restored: node.dispatcher.peers.is_restored(),
        was_replicated: node.groups.cluster().read(|state| state.access_keys().was_replicated()),
        missing_key: node.keyring.missing_key(config.last_key.as_ref()),
        paused_webhooks: Some(paused_webhooks).filter(|count| *count > 0),
        takes_detours: config.takes_detours,
        leaves_slow_zones: config.leaves_slow_zones,
        hand_overs: node.slow_zones.hand_overs(),
        replicas: None,
        queue_time_lag_seconds: lags.max().map(|lag| lag.as_secs()),
        queue_time_lead_seconds: lead_millis.map(|millis| millis / 1000),
    }
}

/// Like [`status_of`], with the details that a [diagnosis](zonemq_admin::diagnosis) needs, such as the state of each
/// replica.
pub(crate) fn status_with_replicas(node: &StatusContext, names: QueueNames) -> Status {
    Status {
        replicas: Some(replicas(node, names)),
        spread: spread_queues(node, names),
        memory: Some(memory(node, names)),
        ..status_of(node)
    }
}

pub(super) fn memory(node: &StatusContext, names: QueueNames) -> MemoryUse {
    let mut memory = node.groups.of_cluster().space.memory.own.lock().clone();
    if names == QueueNames::Hidden {
        memory.largest_queues.clear();
    }
    memory
}

/// The status as other nodes get it.
#[derive(Serialize)]
pub(crate) struct PeerStatus {
    #[serde(flatten)]
    status: Status,
    memory_reports: MemoryReports,
}

pub(crate) fn peer_status(node: &StatusContext) -> PeerStatus {
    PeerStatus {
        status: status_with_replicas(node, QueueNames::Shown),
        memory_reports: node.groups.of_cluster().space.memory.reports.lock().clone(),
    }
}

/// `GET /admin/status`: the status of this node. The path is public, so the names of queues are left out.
pub(crate) async fn status(State(node): State<Arc<StatusContext>>) -> Json<Status> {
    Json(status_with_replicas(&node, QueueNames::Hidden))
}
