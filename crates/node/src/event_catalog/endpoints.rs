//! HTTP endpoints for topics and events.

use std::future::ready;
use std::sync::Arc;

use axum::extract::State;
use axum::middleware::from_fn_with_state;
use axum::routing::{get, post};
use axum::{Json, Router};
use zonemq_edge::refusal::Refusal;
use zonemq_queue::ids::QueueKey;
use zonemq_queue::queues::attributes::QueueDescription;
use zonemq_queue::topics::command::TopicDetails;

use super::asyncapi::{Document, System, document};
use super::context::CatalogContext;
use super::{correlation, topics};
use crate::cluster_query::group_queries::{GroupQuery, complete};
use crate::cluster_query::large_views::in_turn;
use crate::leader::service::LeaderService;

const EVENTS_PATH: &str = "/admin/events";
const RECIPIENTS_PATH: &str = "/admin/topics/recipients";
const CORRELATION_PATH: &str = "/admin/correlations/{id}";

pub(crate) fn routes(node: &Arc<CatalogContext>) -> Router {
    Router::new()
        .route(EVENTS_PATH, get(events))
        .route(RECIPIENTS_PATH, post(topics::recipients))
        .route(CORRELATION_PATH, get(correlation::trace))
        .route_layer(from_fn_with_state(node.dispatcher.responses.clone(), in_turn))
        .with_state(node.clone())
}

/// `GET /admin/events`: the cluster as an AsyncAPI document.
async fn events(State(node): State<Arc<CatalogContext>>) -> Result<Json<Document>, Refusal> {
    let parts = GroupQuery::Catalog.ask_all(&node.dispatcher, |replicas| ready(catalog_in(&replicas)));
    let (topics, queues): (Vec<_>, Vec<_>) = complete(parts.await)?.into_iter().unzip();
    let mut topics = topics.into_iter().flatten().collect::<Vec<_>>();
    let mut queues = queues.into_iter().flatten().collect::<Vec<_>>();
    topics.sort_by(|one, other| one.key.cmp(&other.key));
    queues.sort_by(|(one, _), (other, _)| one.cmp(other));
    let config = &node.config;
    let api = config.own().map(|member| member.api.to_string());
    Ok(Json(document(&System {
        cluster: &config.cluster,
        api: &api.unwrap_or_default(),
        release: &config.build.release,
        topics: &topics,
        queues: &queues,
    })))
}

/// The topics and queues of some groups.
pub(crate) fn catalog_in(replicas: &[Arc<LeaderService>]) -> (Vec<TopicDetails>, Vec<(QueueKey, QueueDescription)>) {
    let mut topics = Vec::new();
    let mut queues = Vec::new();
    // Read clones of the states, so that requests are not blocked. Cloning is cheap, since clones share their memory.
    for state in replicas.iter().map(|it| it.group.read(Clone::clone)) {
        topics.extend(state.topics().details());
        let client_queues = state.queues().filter(|(key, _)| !key.is_outbox() && !state.is_guest(key));
        queues.extend(client_queues.map(|(key, description)| (key.clone(), description)));
    }
    (topics, queues)
}
