//! HTTP endpoints under `/console`.

use std::sync::Arc;

use axum::Router;
use axum::extract::DefaultBodyLimit;
use axum::routing::{get, post};

use super::{
    cluster_trace, event_stream, fault_broadcast, groups, lessons, page, prediction, recording,
    sqs_proxy,
};
use crate::access::console_login;
use crate::node_state::NodeState;

const FAULTS: &str = "/console/faults";
const FAULT: &str = "/console/faults/{number}";

pub(crate) fn routes(node: &Arc<NodeState>) -> Router {
    let at_most = DefaultBodyLimit::max(sqs_proxy::MAX_CALL_BYTES);
    Router::new()
        .route("/console/recording", get(recording::everywhere))
        .route("/console/events", get(event_stream::events))
        .route("/console/groups", get(groups::all))
        .route("/console/groups/{group}", get(groups::one))
        .route("/console/messages/{id}", get(cluster_trace::everywhere))
        .route(
            FAULTS,
            post(fault_broadcast::post).delete(fault_broadcast::heal),
        )
        .route(
            FAULT,
            post(fault_broadcast::renew).delete(fault_broadcast::undo),
        )
        .route("/console/outlook", post(prediction::outlook))
        .route("/console/lessons", get(lessons::lessons))
        .route(
            "/console/nodes/{id}",
            post(sqs_proxy::forward).layer(at_most),
        )
        .route("/console", get(page::page))
        .route("/console/enter", get(console_login::log_in))
        .route("/console/{part}", get(page::part))
        .with_state(node.clone())
}
