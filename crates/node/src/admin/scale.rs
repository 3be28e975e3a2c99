//! `/admin/scale` turns on queue groups, which divide the queues among several Raft groups. `/admin/queues/{name}/spread`
//! partitions one queue over all of these groups. Neither can be undone, so both need the operator's signature.

use std::sync::Arc;

use axum::extract::{Path, State};
use axum::routing::post;
use axum::{Json, Router};
use tokio::time::timeout;
use zonemq_admin::requests::ScaleRequest;
use zonemq_admin::responses::{DEFAULT_QUEUE_GROUPS, Scale, SpreadQueue};
use zonemq_queue::channels::GroupCommand;
use zonemq_queue::cluster::members::MemberError;
use zonemq_queue::command::{Command, CommandError, Reply};
use zonemq_queue::directory::MAX_QUEUE_GROUPS;
use zonemq_queue::spread::Spreading;

use super::context::AdminContext;
use crate::access::operator_request::OperatorRequest;
use crate::cluster_query::queue_key::queue_named;
use crate::http::refusal::Refusal;
use crate::placement::planner;
use crate::routing::router::Unavailable;

pub(crate) fn routes(node: &Arc<AdminContext>) -> Router {
    Router::new()
        .route("/admin/scale", post(scale))
        .route("/admin/queues/{name}/spread", post(spread))
        .with_state(node.clone())
}

fn accepted(result: Result<Reply, Unavailable>) -> Result<(), Refusal> {
    match result? {
        Ok(_) => Ok(()),
        Err(why @ (CommandError::CopiesPending | CommandError::ChannelFull)) => {
            Err(Refusal::unavailable(format!("{why}: see `zonemq status`")))
        }
        Err(why) => Err(Refusal::conflict(why)),
    }
}

/// Brings this node's replica up to date.
async fn prepare(node: &AdminContext) -> Result<(), Refusal> {
    node.router.until_bootstrapped().await;
    Ok(node.router.until_cluster_is_current().await?)
}

/// `POST /admin/scale`: creates the queue groups if there are none, and sets which queues are spread. It is idempotent.
async fn scale(
    State(node): State<Arc<AdminContext>>,
    OperatorRequest(request): OperatorRequest,
) -> Result<Json<Scale>, Refusal> {
    let asked: ScaleRequest =
        serde_json::from_slice(request.body()).map_err(Refusal::bad_request)?;
    if asked
        .queue_groups
        .is_some_and(|count| !(1..=MAX_QUEUE_GROUPS).contains(&count))
    {
        let why = format!("a cluster can have 1 to {MAX_QUEUE_GROUPS} queue groups");
        return Err(Refusal::bad_request(why));
    }
    prepare(&node).await?;
    let members = node.groups.members();
    match (members.placement().len(), asked.queue_groups) {
        _ if !members.are_known() => {
            return Err(Refusal::unavailable(MemberError::NotBootstrapped));
        }
        (0, count) => {
            let command = planner::bootstrap_command(
                &node.placement,
                &members,
                count.unwrap_or(DEFAULT_QUEUE_GROUPS),
            )
            .await;
            let command = command.map_err(Refusal::conflict)?;
            accepted(node.router.execute(command, None).await)?;
        }
        (has, Some(count)) if has != count as usize => {
            let why = format!("the cluster has {has} queue groups, and their number cannot change");
            return Err(Refusal::conflict(why));
        }
        _ => {}
    }
    let spread_queues = asked.spread_queues.unwrap_or(Spreading::Busy);
    let command = Command::Group(Box::new(GroupCommand::SetSpreading(spread_queues)));
    accepted(node.router.execute(command, None).await)?;
    if timeout(node.config.request_timeout, node.groups.until_directory())
        .await
        .is_err()
    {
        let why = "the queue groups are still being created, which needs all nodes, and continues by itself: see `zonemq status`";
        return Err(Refusal::unavailable(why));
    }
    Ok(Json(Scale {
        queue_groups: node.groups.queue_groups().len(),
        spread_queues,
        is_large: node.groups.is_large(),
    }))
}

/// `POST /admin/queues/{name}/spread`, with `?region=REGION&account=ACCOUNT` if there are several queues of this name.
async fn spread(
    State(node): State<Arc<AdminContext>>,
    Path(name): Path<String>,
    OperatorRequest(request): OperatorRequest,
) -> Result<Json<SpreadQueue>, Refusal> {
    if !node.groups.is_sharded() {
        prepare(&node).await?;
    }
    if !node.groups.is_sharded() {
        let why = "the cluster has no queue groups: `zonemq scale` turns them on";
        return Err(Refusal::conflict(why));
    }
    let queue = queue_named(&node.router, &node.config, &name, request.uri()).await?;
    let command = Command::Group(Box::new(GroupCommand::Spread(queue.clone())));
    let home = node.groups.route_to_queue(&queue);
    accepted(node.router.execute_single_group(home, &command, None).await)?;
    let groups = node.groups.directory().partitions_of(&queue);
    Ok(Json(SpreadQueue {
        queue: name,
        groups: groups.map(|group| group.0).collect(),
    }))
}
