//! `/admin/members`: current and desired members, and the progress of changes. Requires the operator's signature.

use std::sync::Arc;

use axum::extract::State;
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::{Json, Router};
use futures_util::future::join_all;
use tokio::task::JoinSet;
use tokio::time::timeout;
use zonemq_admin::diagnosis::diagnose;
use zonemq_admin::refusals::RefusalCode;
use zonemq_admin::requests::{MemberChange, NewNode};
use zonemq_admin::responses::{AcceptedChange, Joined, MemberInfo, MemberStanding, PeerInfo, Status, WantedRole};
use zonemq_edge::refusal::Refusal;
use zonemq_queue::cluster::members::{MemberCommand, NodeAddresses, NodeRole};
use zonemq_queue::command::{Command, Outcome};
use zonemq_raft::CopyState;
use zonemq_world::{Address, World};

use super::addresses::{callable, check_reachable, is_one_of};
use super::context::MembershipContext;
use super::plan::{Change, MemberStatus, Plan, PlanError, plan};
use crate::access::operator_request::OperatorRequest;
use crate::cluster_query::inspection::Inspection;
use crate::config::Member;
use crate::routing::route::Route;
use crate::status::node_status::status_of;
use crate::status::survey;

const MEMBERS_PATH: &str = "/admin/members";
/// The maximum length of a zone's name, as in `zonemq node`.
const MAX_ZONE_LENGTH: usize = 32;

pub(crate) fn routes(node: &Arc<MembershipContext>) -> Router {
    Router::new().route(MEMBERS_PATH, get(list).post(change)).with_state(node.clone())
}

async fn list(
    State(node): State<Arc<MembershipContext>>,
    OperatorRequest(_): OperatorRequest,
) -> Json<Vec<MemberInfo>> {
    let member_statuses = query_members(&node).await;
    let members = node.groups.cluster().members();
    let desired = node.groups.members();
    let queue_groups = |id: u64| {
        let reports = node.groups.queue_groups().iter().filter_map(Route::last_report);
        reports.filter(|it| it.members.is_voter(id)).map(|it| it.group).collect()
    };
    let statuses = member_statuses.iter().filter_map(|(.., status)| status.as_ref());
    let last_log_index = statuses.map(|it| it.last_log_index).max().unwrap_or(0);
    let listed = member_statuses.into_iter().map(|(member, wanted, status)| MemberInfo {
        id: member.id,
        zone: member.zone,
        api: member.api.to_string(),
        peer: member.peer.to_string(),
        wanted: wanted.into(),
        now: if members.is_voter(member.id) {
            Some(MemberStanding::Voter)
        } else {
            members.learners.contains(&member.id).then_some(MemberStanding::Learner)
        },
        answers: status.is_some(),
        applied_index: status.as_ref().map(|it| it.applied_index),
        last_log_index,
        copy: status.and_then(|it| it.copy),
        queue_groups: queue_groups(member.id),
        is_needed_by_queue_groups: node.groups.may_need(member.id, &desired),
    });
    let mut listed: Vec<MemberInfo> = listed.collect();
    // Add the nodes that are being removed, which only Raft's membership still has.
    let known = node.member_list.ids();
    let leaving = members.all().into_iter().filter(|id| !known.contains(id));
    listed.extend(leaving.map(|id| MemberInfo {
        id,
        zone: String::new(),
        api: String::new(),
        peer: String::new(),
        wanted: WantedRole::Removed,
        now: Some(if members.is_voter(id) { MemberStanding::Voter } else { MemberStanding::Learner }),
        answers: node.groups.cluster().answers(id),
        applied_index: None,
        last_log_index,
        copy: None,
        queue_groups: queue_groups(id),
        is_needed_by_queue_groups: node.groups.may_need(id, &desired),
    }));
    Json(listed)
}

/// Asks all members concurrently for their status. Returns each with its desired role, and `None` if it does not answer.
async fn query_members(node: &Arc<MembershipContext>) -> Vec<(Member, NodeRole, Option<Status>)> {
    let known = node.groups.members();
    // Update the list first, so that it includes nodes that have just joined.
    node.member_list.update(&known, &node.dispatcher);
    let mut queries = JoinSet::new();
    for member in node.member_list.current().iter().cloned() {
        let wanted = known.nodes().get(&member.id);
        let wanted = wanted.map_or(NodeRole::Voter, |known| known.wanted);
        let node = node.clone();
        queries.spawn(async move {
            let status = if member.id == node.config.id {
                Some(status_of(&node.status))
            } else {
                // An overview contains the status.
                let answer = node.peer_client.query_peer(&member, &Inspection::NODE_STATE).await;
                answer.ok().and_then(|json| serde_json::from_str(&json).ok())
            };
            // Ignore the answer of another node that uses this member's address now.
            let status = status.filter(|it| it.id == member.id);
            (member, wanted, status)
        });
    }
    let mut member_statuses = queries.join_all().await;
    member_statuses.sort_by_key(|(member, ..)| member.id);
    member_statuses
}

async fn change(
    State(node): State<Arc<MembershipContext>>,
    OperatorRequest(request): OperatorRequest,
) -> Result<Response, Refusal> {
    let change_request: MemberChange = serde_json::from_slice(request.body()).map_err(Refusal::bad_request)?;
    if let MemberChange::Join(NewNode { id: Some(id), zone, .. }) = &change_request {
        return rejoin(&node, *id, zone).await;
    }
    // Wait for a leader and a complete replica, since an election may be in progress.
    let is_served =
        node.groups.cluster().wait_for(|status| status.has_working_leader() && status.copy == CopyState::Complete);
    if timeout(node.config.request_timeout, is_served).await.is_err() {
        let (code, why) = if node.groups.cluster().status().hears_leader == Some(true) {
            let why = "this node is still receiving its data, and does not know all members yet: send the request to another node";
            (RefusalCode::CatchingUp, why)
        } else {
            let why = "this node hears no majority, which every change needs. If the data of the missing nodes is lost for \
                       good, see `zonemq recover`";
            (RefusalCode::NoMajority, why)
        };
        return Err(Refusal::unavailable(why).with_code(code, []));
    }
    node.dispatcher.until_members_recorded().await;
    let change = match change_request {
        MemberChange::Join(new_node) => return join(&node, new_node).await,
        MemberChange::Replace { node } => Change::Replace(node),
        MemberChange::Remove { node } => Change::Remove(node),
        MemberChange::Drain { node: id } if node.groups.is_sharded() => Change::DrainGroups(id),
        MemberChange::Drain { node } => Change::Drain(node),
        MemberChange::Undrain { node } => Change::Undrain(node),
    };
    if node.groups.is_sharded() && !matches!(change, Change::Undrain(_)) {
        // Refuse while a group needs recovery: the change would never end, and might remove the last node with that group's
        // data.
        let diagnosis = diagnose(&survey::ask_all(&node.status).await);
        if let Some((group, step)) =
            diagnosis.outages().next().zip(diagnosis.next_steps.first()).filter(|_| diagnosis.needs_recovery())
        {
            let why = format!("members cannot be changed while {group}. {step}");
            return Err(Refusal::conflict(why).with_code(RefusalCode::NeedsRecovery, []));
        }
    }
    Ok(Json(apply_change(&node, change).await?).into_response())
}

/// Lets a member that has lost its disk join again under its id: checks the request, and responds with the other members.
async fn rejoin(node: &Arc<MembershipContext>, id: u64, zone: &str) -> Result<Response, Refusal> {
    let member_statuses = query_members(node).await;
    let Some((known, _, status)) = member_statuses.iter().find(|(member, ..)| member.id == id) else {
        let why = format!("n{id} is no node of this cluster: without --id, this one gets a new id");
        return Err(Refusal::not_found(why).with_code(RefusalCode::UnknownNode, [id]));
    };
    if status.is_some() {
        let why = format!("n{id} runs: without --id, this one gets a new id");
        return Err(Refusal::conflict(why).with_code(RefusalCode::NodeResponds, [id]));
    }
    if known.zone != zone {
        let why = format!("n{id} belongs to zone {}, not to {zone}", known.zone);
        return Err(Refusal::conflict(why).with_code(RefusalCode::WrongZone, [id]));
    }
    Ok(join_response(node, id))
}

async fn join(node: &Arc<MembershipContext>, new_node: NewNode) -> Result<Response, Refusal> {
    let NewNode { disk, zone, api, peer, .. } = new_node;
    let addresses = NodeAddresses { zone, api, peer };
    let Ok(disk) = u128::from_str_radix(&disk, 16) else {
        return Err(Refusal::bad_request("disk must be 32 hexadecimal digits"));
    };
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-' || byte == b'_';
    let zone = &addresses.zone;
    if zone.is_empty() || zone.len() > MAX_ZONE_LENGTH || !zone.bytes().all(is_plain) {
        return Err(Refusal::bad_request("a zone's name has 1 to 32 letters, digits, hyphens or underscores"));
    }
    let api = callable(&addresses.api).map_err(Refusal::bad_request)?;
    let peer = callable(&addresses.peer).map_err(Refusal::bad_request)?;
    check_reachable(&peer, node.member_list.current().iter().map(|it| &it.peer)).map_err(Refusal::bad_request)?;
    check_unused(node, disk, [&api, &peer]).await?;
    let command = MemberCommand::Join { disk, addresses };
    let Outcome::Member(id) = execute(node, command).await? else {
        return Err(Refusal::internal("unexpected reply of the state machine"));
    };
    // Wait until its entry is applied, so that nodes that join at the same time learn about each other.
    let is_known = node.groups.cluster().wait_for(|_| {
        let group = node.groups.cluster();
        group.read(|state| state.members().nodes().contains_key(&id))
    });
    // If this takes too long, the response contains the members known by now.
    let _ = timeout(node.config.request_timeout, is_known).await;
    let members = node.groups.members();
    node.member_list.update(&members, &node.dispatcher);
    Ok(join_response(node, id))
}

/// Fails if a member has an address of the new node. If that member is down, the new node is most likely its successor on
/// an empty disk, and would keep it from ever starting again.
async fn check_unused(node: &MembershipContext, disk: u128, addresses: [&Address; 2]) -> Result<(), Refusal> {
    let is_same_disk = |id: &u64| {
        node.groups.cluster().read(|state| {
            let known = state.members().nodes().get(id);
            known.is_some_and(|known| known.disk == Some(disk))
        })
    };
    let members = node.member_list.current();
    // A node whose response was lost asks again, and is a member by then.
    if members.iter().any(|member| is_same_disk(&member.id)) {
        return Ok(());
    }
    let used: Vec<_> = members.iter().flat_map(|it| [(it, &it.api), (it, &it.peer)]).collect();
    let network = node.world.network();
    let matches = join_all(used.iter().map(|(_, at)| is_one_of(network, at, addresses))).await;
    if let Some(((member, address), _)) = used.into_iter().zip(matches).find(|(_, is_match)| *is_match) {
        let id = member.id;
        let why = if node.peer_client.responds(member, &Inspection::NODE_STATE).await {
            format!("n{id} runs at {address}: give this node addresses of its own")
        } else {
            format!(
                "{address} belongs to n{id}, which does not respond. If n{id} has lost its data, add --id {id}, and this \
                 node takes its place. Otherwise give this node addresses of its own, and run `zonemq member replace \
                 n{id}` if n{id} never returns"
            )
        };
        return Err(Refusal::conflict(why).with_code(RefusalCode::AddressInUse, [id]));
    }
    Ok(())
}

fn join_response(node: &MembershipContext, id: u64) -> Response {
    let known = node.member_list.including_leaving();
    let others = known.iter().filter(|member| member.id != id);
    let joined = Joined { id, cluster: node.config.cluster.clone(), members: others.map(PeerInfo::from).collect() };
    Json(joined).into_response()
}

/// Plans a change, and records the desired members.
async fn apply_change(node: &Arc<MembershipContext>, change: Change) -> Result<AcceptedChange, Refusal> {
    let revision = node.groups.members().revision();
    let member_statuses = query_members(node).await.into_iter();
    let member_statuses: Vec<MemberStatus> = member_statuses
        .map(|(member, wanted, status)| MemberStatus {
            id: member.id,
            zone: member.zone,
            wanted,
            answers: status.is_some(),
        })
        .collect();
    let Plan { wanted, voters } = plan(&member_statuses, change).map_err(|error| match error {
        PlanError::Unknown(id) => Refusal::not_found(error).with_code(RefusalCode::UnknownNode, [id]),
        PlanError::NoMajority { .. } => Refusal::conflict(error).with_code(RefusalCode::NoMajority, []),
        _ => Refusal::conflict(error).with_code(RefusalCode::ImpossibleChange, []),
    })?;
    let is_new = |node: &&u64| {
        let before = member_statuses.iter().find(|it| it.id == **node);
        before.is_some_and(|it| it.wanted != NodeRole::Voter)
    };
    let new_voters = voters.iter().filter(is_new).copied().collect();
    if !wanted.is_empty() {
        execute(node, MemberCommand::Change { revision, wanted }).await?;
    }
    Ok(AcceptedChange { voters, new_voters, moves_queue_groups: node.groups.is_sharded() })
}

async fn execute(node: &MembershipContext, command: MemberCommand) -> Result<Outcome, Refusal> {
    let command = Command::Member(Box::new(command));
    Ok(node.dispatcher.execute(command, None).await??)
}
