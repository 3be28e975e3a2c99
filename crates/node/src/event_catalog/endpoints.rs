//! HTTP endpoints for topics and events.

use std::sync::Arc;

use axum::extract::State;
use axum::routing::{get, post};
use axum::{Json, Router};
use serde_json::Value;
use zonemq_queue::ids::QueueKey;
use zonemq_queue::topics::command::TopicDetails;
use zonemq_world::World;

use super::asyncapi::{System, document};
use super::{correlation, topics};
use crate::node_state::NodeState;

const EVENTS: &str = "/admin/events";
const RECIPIENTS: &str = "/admin/topics/recipients";
const CORRELATION: &str = "/admin/correlations/{id}";

pub(crate) fn routes<W: World>(node: &Arc<NodeState<W>>) -> Router {
    Router::new()
        .route(EVENTS, get(events::<W>))
        .route(RECIPIENTS, post(topics::recipients::<W>))
        .route(CORRELATION, get(correlation::story::<W>))
        .with_state(node.clone())
}

/// `GET /admin/events`: the cluster as an AsyncAPI document.
async fn events<W: World>(State(node): State<Arc<NodeState<W>>>) -> Json<Value> {
    let states = node.groups.states();
    let mut topics: Vec<TopicDetails> =
        states.iter().flat_map(|it| it.topics().details()).collect();
    topics.sort_by(|one, other| one.key.cmp(&other.key));
    let queues = states.iter().flat_map(zonemq_queue::state::State::queues);
    let queues = queues.filter(|(key, _)| !key.is_outbox());
    let queues = queues.map(|(key, description)| (QueueKey::clone(key), description));
    let mut queues: Vec<_> = queues.collect();
    queues.sort_by(|(one, _), (other, _)| one.cmp(other));
    let config = &node.config;
    let api = config.own().map(|member| member.api.to_string());
    Json(document(&System {
        cluster: &config.cluster,
        api: &api.unwrap_or_default(),
        release: &config.build.release,
        topics: &topics,
        queues: &queues,
    }))
}
