//! `/admin/scale` turns on queue groups, which divide the queues among several Raft groups. `/admin/queues/{name}/spread`
//! partitions one queue over all of these groups. Neither can be undone, so both need the operator's signature.

use std::sync::Arc;

use axum::extract::{Path, State};
use axum::routing::post;
use axum::{Json, Router};
use tokio::time::timeout;
use zonemq_admin::refusals::RefusalCode;
use zonemq_admin::requests::ScaleRequest;
use zonemq_admin::responses::{DEFAULT_QUEUE_GROUPS, Scale, SpreadQueue};
use zonemq_edge::refusal::Refusal;
use zonemq_queue::channels::GroupCommand;
use zonemq_queue::cluster::members::MemberError;
use zonemq_queue::command::{Command, CommandError, Reply};
use zonemq_queue::directory::MAX_QUEUE_GROUPS;
use zonemq_queue::ids::GroupId;
use zonemq_queue::spread::Spreading;
use zonemq_queue::state::State as Replica;

use super::context::AdminContext;
use crate::access::operator_request::OperatorRequest;
use crate::cluster_query::queue_key::queue_named;
use crate::placement::planner;
use crate::routing::dispatcher::Unavailable;

const GROUPS_BEING_CREATED: &str = "the queue groups are still being created, which needs all nodes";

pub(crate) fn routes(node: &Arc<AdminContext>) -> Router {
    Router::new()
        .route("/admin/scale", post(scale))
        .route("/admin/queues/{name}/spread", post(spread))
        .with_state(node.clone())
}

fn check_accepted(node: &AdminContext, result: Result<Reply, Unavailable>) -> Result<(), Refusal> {
    // While groups are created on slow disks, a commit can take longer than a request may.
    if result.is_err() && node.groups.serves(node.groups.route(GroupId::CLUSTER)) {
        return Err(in_progress(node, "the change waits for its commit"));
    }
    match result? {
        Ok(_) => Ok(()),
        Err(why @ CommandError::ChannelFull) => Err(Refusal::unavailable(format!("{why}: see `zonemq status`"))),
        Err(why) => Err(Refusal::conflict(why)),
    }
}

/// The error response for a change that is still in progress. It says how many queue groups have a leader.
fn in_progress(node: &AdminContext, progress: &str) -> Refusal {
    let groups = node.groups.queue_groups().iter();
    let with_leader = groups.filter(|it| it.leadership.borrow().leader.is_some());
    let with_leader = with_leader.count();
    let total = node.groups.members().placement().len();
    Refusal::unavailable(format!("{progress}; {with_leader} of {total} queue groups have a leader"))
        .with_code(RefusalCode::InProgress, [])
}

/// Brings this node's replica up to date.
async fn catch_up(node: &AdminContext) -> Result<(), Refusal> {
    node.dispatcher.until_members_recorded().await;
    Ok(node.dispatcher.until_cluster_is_current().await?)
}

/// `POST /admin/scale`: creates the queue groups if there are none, and sets which queues are spread. It is idempotent.
async fn scale(
    State(node): State<Arc<AdminContext>>,
    OperatorRequest(request): OperatorRequest,
) -> Result<Json<Scale>, Refusal> {
    let scale_request: ScaleRequest = serde_json::from_slice(request.body()).map_err(Refusal::bad_request)?;
    if scale_request.queue_groups.is_some_and(|count| !(1..=MAX_QUEUE_GROUPS).contains(&count)) {
        let why = format!("a cluster can have 1 to {MAX_QUEUE_GROUPS} queue groups");
        return Err(Refusal::bad_request(why));
    }
    catch_up(&node).await?;
    let members = node.groups.members();
    match (members.placement().len(), scale_request.queue_groups) {
        _ if !members.are_known() => {
            return Err(Refusal::unavailable(MemberError::NotBootstrapped));
        }
        (0, count) => {
            let command =
                planner::bootstrap_command(&node.placement, &members, count.unwrap_or(DEFAULT_QUEUE_GROUPS)).await;
            let command = command.map_err(Refusal::conflict)?;
            check_accepted(&node, node.dispatcher.execute(command, None).await)?;
        }
        (existing, Some(count)) if existing != count as usize => {
            let why = format!("the cluster has {existing} queue groups, and their number cannot change");
            return Err(Refusal::conflict(why));
        }
        _ => {}
    }
    let spread_queues = scale_request.spread_queues.unwrap_or(Spreading::Busy);
    let command = Command::Group(Box::new(GroupCommand::SetSpreading(spread_queues)));
    check_accepted(&node, node.dispatcher.execute(command, None).await)?;
    if timeout(node.config.request_timeout, node.groups.until_directory()).await.is_err() {
        return Err(in_progress(&node, GROUPS_BEING_CREATED));
    }
    Ok(Json(Scale { queue_groups: node.groups.queue_groups().len(), spread_queues, is_large: node.groups.is_large() }))
}

/// `POST /admin/queues/{name}/spread`, with `?region=REGION&account=ACCOUNT` if there are several queues of this name.
async fn spread(
    State(node): State<Arc<AdminContext>>,
    Path(name): Path<String>,
    OperatorRequest(request): OperatorRequest,
) -> Result<Json<SpreadQueue>, Refusal> {
    if !node.groups.is_sharded() {
        catch_up(&node).await?;
    }
    if node.groups.members().is_bootstrapping() {
        let created = timeout(node.config.request_timeout, node.groups.until_directory()).await;
        created.map_err(|_| in_progress(&node, GROUPS_BEING_CREATED))?;
    }
    if !node.groups.is_sharded() {
        let why = "the cluster has no queue groups: `zonemq scale` turns them on";
        return Err(Refusal::conflict(why));
    }
    let queue = queue_named(&node.dispatcher, &node.config, &name, request.uri()).await?;
    let command = Command::Group(Box::new(GroupCommand::Spread(queue.clone())));
    let home = node.groups.route_to_queue(&queue);
    let result = node.dispatcher.execute_single_group(home, &command, None).await;
    if matches!(result, Ok(Err(CommandError::CopiesPending))) {
        // Only a replica of the queue's home group knows how many partitions are missing.
        let missing = home.local_service().map(|it| {
            let ends = it.group.read(Replica::clone).channel_ends_of_copies(&queue);
            format!(" in {} groups", ends.len())
        });
        let missing = missing.unwrap_or_default();
        let progress = format!("the partitions of {name} are still being created{missing}");
        return Err(in_progress(&node, &progress));
    }
    check_accepted(&node, result)?;
    let groups = node.groups.directory().partitions_of(&queue);
    Ok(Json(SpreadQueue { queue: name, groups: groups.map(|group| group.0).collect() }))
}
