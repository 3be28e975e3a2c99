//! HTTP endpoints under `/console`, and those under `/admin` that show the state of a node.

use std::sync::Arc;

use axum::Router;
use axum::extract::DefaultBodyLimit;
use axum::routing::{get, post};
use zonemq_world::World;

use super::{
    cluster_trace, event_stream, fault_broadcast, lessons, login, message_trace, overview, page,
    peek, prediction, queue_endpoints, raft_log, recording, sqs_proxy, topics,
};
use crate::node_state::NodeState;

const OVERVIEW: &str = "/admin/overview";
const LOG: &str = "/admin/log";
const QUEUES: &str = "/admin/queues";
const QUEUE: &str = "/admin/queues/{name}";
const HISTORY: &str = "/admin/queues/{name}/history";
const BODY: &str = "/admin/messages/{id}/body";
const PEEK: &str = "/admin/queues/{name}/messages";
const MESSAGE: &str = "/admin/messages/{id}";
const TOPICS: &str = "/admin/topics";
const RECORDED: &str = "/admin/recording";
const RECORDING: &str = "/console/recording";
const EVENTS: &str = "/console/events";
const TRACE: &str = "/console/messages/{id}";
const FAULTS: &str = "/console/faults";
const FAULT: &str = "/console/faults/{number}";
const OUTLOOK: &str = "/console/outlook";
const LESSONS: &str = "/console/lessons";
const NODE: &str = "/console/nodes/{id}";
const PAGE: &str = "/console";
const ENTER: &str = "/console/enter";
const PART: &str = "/console/{part}";

pub(crate) fn routes<W: World>(node: &Arc<NodeState<W>>) -> Router {
    let at_most = DefaultBodyLimit::max(sqs_proxy::MAX_CALL_BYTES);
    Router::new()
        .route(OVERVIEW, get(overview::overview::<W>))
        .route(LOG, get(raft_log::log::<W>))
        .route(QUEUES, get(queue_endpoints::list::<W>))
        .route(QUEUE, get(queue_endpoints::one::<W>))
        .route(HISTORY, get(queue_endpoints::history::<W>))
        .route(PEEK, get(peek::peek::<W>))
        .route(BODY, get(message_trace::body::<W>))
        .route(MESSAGE, get(message_trace::here::<W>))
        .route(TOPICS, get(topics::topics::<W>))
        .route(RECORDED, get(recording::here::<W>))
        .route(RECORDING, get(recording::everywhere::<W>))
        .route(EVENTS, get(event_stream::events::<W>))
        .route(TRACE, get(cluster_trace::everywhere::<W>))
        .route(
            FAULTS,
            post(fault_broadcast::post::<W>).delete(fault_broadcast::heal::<W>),
        )
        .route(
            FAULT,
            post(fault_broadcast::renew::<W>).delete(fault_broadcast::undo::<W>),
        )
        .route(OUTLOOK, post(prediction::outlook::<W>))
        .route(LESSONS, get(lessons::lessons))
        .route(NODE, post(sqs_proxy::forward::<W>).layer(at_most))
        .route(PAGE, get(page::page))
        .route(ENTER, get(login::log_in::<W>))
        .route(PART, get(page::part))
        .with_state(node.clone())
}
