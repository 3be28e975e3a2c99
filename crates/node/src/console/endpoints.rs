//! HTTP endpoints under `/console`, and those under `/admin` that show the state of a node.

use std::sync::Arc;

use axum::Router;
use axum::extract::DefaultBodyLimit;
use axum::routing::{get, post};
use zonemq_world::World;

use super::{
    cluster_trace, event_stream, fault_broadcast, groups, lessons, login, message_trace, overview,
    page, peek, prediction, queue_endpoints, raft_log, recording, sqs_proxy, topics,
};
use crate::node_state::NodeState;

const FAULTS: &str = "/console/faults";
const FAULT: &str = "/console/faults/{number}";

pub(crate) fn routes<W: World>(node: &Arc<NodeState<W>>) -> Router {
    let at_most = DefaultBodyLimit::max(sqs_proxy::MAX_CALL_BYTES);
    Router::new()
        .route("/admin/overview", get(overview::overview::<W>))
        .route("/admin/log", get(raft_log::log::<W>))
        .route("/admin/queues", get(queue_endpoints::list::<W>))
        .route("/admin/queues/{name}", get(queue_endpoints::one::<W>))
        .route(
            "/admin/queues/{name}/history",
            get(queue_endpoints::history::<W>),
        )
        .route("/admin/queues/{name}/messages", get(peek::peek::<W>))
        .route("/admin/messages/{id}/body", get(message_trace::body::<W>))
        .route("/admin/messages/{id}", get(message_trace::here::<W>))
        .route("/admin/topics", get(topics::topics::<W>))
        .route("/admin/recording", get(recording::here::<W>))
        .route("/console/recording", get(recording::everywhere::<W>))
        .route("/console/events", get(event_stream::events::<W>))
        .route("/console/groups", get(groups::all::<W>))
        .route("/console/groups/{group}", get(groups::one::<W>))
        .route(
            "/console/messages/{id}",
            get(cluster_trace::everywhere::<W>),
        )
        .route(
            FAULTS,
            post(fault_broadcast::post::<W>).delete(fault_broadcast::heal::<W>),
        )
        .route(
            FAULT,
            post(fault_broadcast::renew::<W>).delete(fault_broadcast::undo::<W>),
        )
        .route("/console/outlook", post(prediction::outlook::<W>))
        .route("/console/lessons", get(lessons::lessons))
        .route(
            "/console/nodes/{id}",
            post(sqs_proxy::forward::<W>).layer(at_most),
        )
        .route("/console", get(page::page))
        .route("/console/enter", get(login::log_in::<W>))
        .route("/console/{part}", get(page::part))
        .with_state(node.clone())
}
