//! The endpoint `/metrics`, and the check of which networks may read it.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use axum::extract::{ConnectInfo, RawQuery, State};
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use zonemq_policy::Subnet;
use zonemq_world::{AnyWorld, World};

use super::named_queues::NamedQueues;
use super::registry::Metrics;
use super::scrapes::ScrapeError;
use crate::config::NodeConfig;
use crate::http::refusal::Refusal;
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

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "{0} may not read the metrics of this node: to allow it, start the node with --metrics-from {0}"
)]
pub(crate) struct CallerNotAllowed(IpAddr);

/// Rejects a caller outside of this machine, `metrics_from` and `admin_from`. If `metrics_from` is empty, all are allowed.
fn check_caller(
    metrics_from: &[Subnet],
    admin_from: &[Subnet],
    caller: IpAddr,
) -> Result<(), CallerNotAllowed> {
    let caller = caller.to_canonical();
    let mut named = metrics_from.iter().chain(admin_from);
    let may_read = metrics_from.is_empty()
        || caller.is_loopback()
        || named.any(|network| network.contains(caller));
    may_read.then_some(()).ok_or(CallerNotAllowed(caller))
}

/// `GET /metrics`, in Prometheus' text format. `?queue=NAME` requests the series of a queue.
pub(crate) async fn metrics(
    State(node): State<Arc<MetricsContext>>,
    ConnectInfo(caller): ConnectInfo<SocketAddr>,
    RawQuery(query): RawQuery,
) -> Response {
    let config = &node.config;
    if let Err(error) = check_caller(&config.metrics_from, &config.admin_from, caller.ip()) {
        return Refusal::forbidden(error).into_response();
    }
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
    let diagnosis = node
        .status
        .diagnosis
        .get(2 * survey::RESPONSE_TIMEOUT)
        .await;
    let context = node.clone();
    let make = move |named: &NamedQueues| {
        let faults = context.config.faults.as_ref();
        let faults = faults.map_or(0, |faults| faults.active().len());
        let usage = context.world.usage();
        context.metrics.render(
            &context.groups,
            diagnosis.as_deref(),
            named,
            faults,
            usage.as_ref(),
        )
    };
    node.metrics.scrapes.render(&node.world, named, make).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn metrics_are_public_unless_networks_are_configured() {
        let networks = |named: &[&str]| -> Vec<Subnet> {
            let named = named
                .iter()
                .map(|network| network.parse().expect("a network"));
            named.collect()
        };
        let (some, admin) = (networks(&["10.0.0.0/8"]), networks(&["192.168.7.0/24"]));
        for (caller, may_read) in [
            ("10.1.2.3", true),
            ("::ffff:10.1.2.3", true),
            ("192.168.7.9", true),
            ("127.0.0.1", true),
            ("::1", true),
            ("192.168.8.9", false),
        ] {
            let caller = caller.parse().expect("an address");
            assert_eq!(
                check_caller(&some, &admin, caller).is_ok(),
                may_read,
                "{caller}"
            );
            assert_eq!(check_caller(&[], &admin, caller), Ok(()), "{caller}");
        }
    }
}
