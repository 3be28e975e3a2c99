//! The status of a node, as JSON.

use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use serde::Serialize;
use zonemq_raft::{CopyState, Group, MemberStanding, Role};
use zonemq_world::World;

use crate::config::Member;
use crate::disk_space::monitor::DiskSpace;
use crate::node_state::NodeState;
use crate::placement::status::{QueueGroupStatus, queue_groups};

/// The response of `/admin/status`. Stable: tools read it.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct Status {
    cluster: String,
    id: u64,
    zone: String,
    pid: u32,
    api: String,
    /// All nodes of the cluster with their API addresses.
    members: Vec<MemberInfo>,
    role: &'static str,
    term: u64,
    leader: Option<u64>,
    /// Set on the leader only. Without a majority it acknowledges nothing.
    hears_majority: Option<bool>,
    /// State of this node's replica: `whole`, `empty` or `filling`.
    copy: &'static str,
    /// While the leader fills an empty replica: the entry from which on this node votes again.
    filled_at_index: Option<u64>,
    last_log_index: u64,
    committed_index: u64,
    applied_index: u64,
    /// The release of this node, and the newest rules version that it supports.
    release: String,
    knows_rules: u16,
    /// The rules version in force.
    rules: u16,
    /// The last entry after which the nodes compared their states, and the hash of this node's state.
    compared_index: Option<u64>,
    compared_hash: Option<String>,
    /// Nodes that are not known to support the next rules version.
    rules_wait_for: Vec<u64>,
    /// Whether this node rejects unsigned requests.
    must_sign: bool,
    /// Free space on the disk of the data folder.
    disk: DiskSpace,
    /// Nodes with full disks, as reported by the leader.
    full_disks: Vec<u64>,
    /// Whether the leader rejects sends because of full disks.
    refuses_sends: bool,
    /// Empty unless the cluster has queue groups. All other fields are about its own group.
    queue_groups: Vec<QueueGroupStatus>,
}

/// A node as listed in the status.
#[derive(Clone, Debug, Serialize)]
struct MemberInfo {
    id: u64,
    zone: String,
    api: String,
    /// `voter`, `incoming`, `outgoing` or `learner`; absent until the node gets a replica.
    standing: Option<&'static str>,
    /// Whether the node answers its leader. Known to the leader only.
    answers: Option<bool>,
}

impl MemberInfo {
    /// `silent` lists the nodes that do not answer, if this node leads.
    fn of(member: &Member, group: &Group, silent: Option<&[u64]>) -> MemberInfo {
        let id = member.id;
        MemberInfo {
            id,
            zone: member.zone.clone(),
            api: member.api.to_string(),
            standing: group.members().standing(id).map(MemberStanding::as_str),
            answers: silent.map(|silent| !silent.contains(&id)),
        }
    }
}

impl Status {
    /// The current status of a node.
    pub(crate) fn of<W: World>(node: &NodeState<W>) -> Status {
        let config = &node.config;
        let group = node.cluster().status();
        let cluster = node.cluster().read(|state| state.cluster().clone());
        let silent: Vec<u64> = node.cluster().silent().collect();
        let silent = (group.role == Role::Leader).then_some(&silent[..]);
        let member_list = node.member_list.current();
        let members = member_list.iter();
        let replicas = node.member_list.replicas(&node.cluster().members());
        let compared = node.cluster().last_compared();
        let disk_monitor = &node.disk_monitor;
        let (copy, filled_at_index) = match group.copy {
            CopyState::Complete => ("whole", None),
            CopyState::Empty => ("empty", None),
            CopyState::Filling { until } => ("filling", Some(until)),
        };
        Status {
            cluster: config.cluster.clone(),
            id: config.id,
            zone: config.zone.clone(),
            pid: config.pid,
            api: config
                .own()
                .map_or_else(String::new, |own| own.api.to_string()),
            members: members
                .map(|member| MemberInfo::of(member, node.cluster(), silent))
                .collect(),
            role: group.role.as_str(),
            term: group.term,
            leader: group.leader,
            hears_majority: group.hears_majority,
            copy,
            filled_at_index,
            last_log_index: group.last_log_index,
            committed_index: group.committed_index,
            applied_index: group.applied_index,
            release: config.build.release.clone(),
            knows_rules: config.build.knows.0,
            rules: cluster.rules.0,
            compared_index: compared.map(|(index, _)| index),
            compared_hash: compared.map(|(_, hash)| format!("{hash:016x}")),
            rules_wait_for: cluster.holding_back(&replicas).collect(),
            must_sign: node.authenticator.requires_signatures(node.cluster()),
            disk: disk_monitor.disk(),
            full_disks: disk_monitor.full_disks(),
            refuses_sends: disk_monitor.are_sends_refused(group.role == Role::Leader),
            queue_groups: queue_groups(node),
        }
    }
}

/// `GET /admin/status`
pub(crate) async fn status<W: World>(State(node): State<Arc<NodeState<W>>>) -> Json<Status> {
    Json(Status::of(&node))
}
