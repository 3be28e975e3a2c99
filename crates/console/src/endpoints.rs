//! HTTP endpoints under `/console`.

use std::sync::Arc;

use axum::Router;
use axum::extract::DefaultBodyLimit;
use axum::routing::{get, post};
use zonemq_node::Inspector;

use crate::stopped_nodes::StoppedNodes;
use crate::viewers::{ClusterViews, Detail};
use crate::{
    aggregation, cluster_trace, event_stream, fault_broadcast, groups, lessons, page, prediction, recording, sqs_proxy,
};

const FAULTS: &str = "/console/faults";
const FAULT: &str = "/console/faults/{number}";

/// The endpoints of a node's console. Also starts the tasks behind them, which end when the node shuts down.
pub fn start(node: &Inspector, stopped: Arc<dyn StoppedNodes>) -> Router {
    let views = Arc::new(ClusterViews::default());
    for detail in Detail::ALL {
        let mut stopping = node.stopping();
        let aggregating = aggregation::run(node.clone(), views.clone(), detail, stopped.clone());
        tokio::spawn(async move {
            tokio::select! {
                () = aggregating => {}
                _ = stopping.wait_for(|stopping| *stopping) => {}
            }
        });
    }
    let body_limit = DefaultBodyLimit::max(sqs_proxy::MAX_CALL_BYTES);
    Router::new()
        .route("/console/recording", get(recording::everywhere))
        .route("/console/events", get(event_stream::events).with_state((node.clone(), views)))
        .route("/console/groups", get(groups::all))
        .route("/console/groups/{group}", get(groups::one))
        .route("/console/messages/{id}", get(cluster_trace::everywhere))
        .route(FAULTS, post(fault_broadcast::post).with_state((node.clone(), stopped)).delete(fault_broadcast::heal))
        .route(FAULT, post(fault_broadcast::renew).delete(fault_broadcast::undo))
        .route("/console/outlook", post(prediction::outlook))
        .route("/console/lessons", get(lessons::lessons))
        .route("/console/nodes/{id}", post(sqs_proxy::forward).layer(body_limit))
        .route("/console", get(page::page))
        .route("/console/{part}", get(page::part))
        .with_state(node.clone())
}
