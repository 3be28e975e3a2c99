//! The endpoint `/metrics`.

use std::sync::Arc;

use axum::extract::{RawQuery, State};
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use zonemq_edge::refusal::Refusal;
use zonemq_world::{AnyWorld, World};

use super::named_queues::NamedQueues;
use super::registry::Metrics;
use super::scrapes::ScrapeError;
use crate::config::NodeConfig;
use crate::routing::groups::Groups;
use crate::status::context::StatusContext;
use crate::status::survey;

/// The parts of the node that the endpoint uses.
#[derive(Debug)]
pub(crate) struct MetricsContext {
    pub(crate) world: AnyWorld,
    pub(crate) config: Arc<NodeConfig>,
    pub(crate) groups: Arc<Groups>,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) status: Arc<StatusContext>,
}

/// `GET /metrics`, in Prometheus' text format. `?queue=NAME` requests the series of a queue.
pub(crate) async fn metrics(State(node): State<Arc<MetricsContext>>, RawQuery(query): RawQuery) -> Response {
    let config = &node.config;
    let named = match NamedQueues::in_query(query.as_deref().unwrap_or_default()) {
        Ok(_) if config.metrics_all_queues => NamedQueues::all(),
        Ok(named) => named,
        Err(error) => return Refusal::bad_request(error).into_response(),
    };
    let content_type = "application/openmetrics-text; version=1.0.0; charset=utf-8";
    match text(node, named).await {
        Ok(text) => ([(CONTENT_TYPE, content_type)], text).into_response(),
        Err(why) => why.into_response(),
    }
}

/// All metrics in Prometheus' text format.
async fn text(node: Arc<MetricsContext>, named: NamedQueues) -> Result<Bytes, ScrapeError> {
    let diagnosis = node.status.diagnosis.get(2 * survey::RESPONSE_TIMEOUT).await;
    let context = node.clone();
    let render = move |named: &NamedQueues| {
        let faults = context.config.faults.as_ref();
        let faults = faults.map_or(0, |faults| faults.active().len());
        let usage = context.world.usage();
        context.metrics.render(&context.groups, diagnosis.as_deref(), named, faults, usage.as_ref())
    };
    node.metrics.scrapes.render(&node.world, named, render).await
}
