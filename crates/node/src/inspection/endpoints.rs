//! The routes of the views under `/admin`, and the route to which triggers post their reports.

use std::sync::Arc;

use axum::Router;
use axum::middleware::from_fn_with_state;
use axum::routing::get;
use zonemq_admin::functions::FUNCTIONS_PATH;

use super::context::InspectionContext;
use super::{functions, message_trace, overview, peek, queue_endpoints, raft_log, recording, topics, undelivered};
use crate::cluster_query::large_views::in_turn;

pub(crate) fn routes(node: &Arc<InspectionContext>) -> Router {
    Router::new()
        .route("/admin/queues", get(queue_endpoints::list))
        .route("/admin/queues/{name}/messages", get(peek::peek))
        .route("/admin/messages/{id}/body", get(message_trace::body))
        .route("/admin/topics", get(topics::topics))
        .route("/admin/recording", get(recording::recording))
        .route_layer(from_fn_with_state(node.dispatcher.responses.clone(), in_turn))
        .route("/admin/overview", get(overview::overview))
        .route("/admin/log", get(raft_log::log))
        .route("/admin/queues/{name}", get(queue_endpoints::report))
        .route("/admin/queues/{name}/history", get(queue_endpoints::history))
        .route("/admin/messages/{id}", get(message_trace::trace))
        .route("/admin/near-match", get(queue_endpoints::near_match))
        .route("/admin/undelivered", get(undelivered::list))
        .route(FUNCTIONS_PATH, get(functions::list).post(functions::report))
        .with_state(node.clone())
}
