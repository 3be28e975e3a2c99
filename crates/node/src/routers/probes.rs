//! The endpoints of a node for regional routers: a health report, and a TLS certificate for the router's clients.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::{RawQuery, State};
use axum::response::IntoResponse;
use axum::routing::get;
use axum::{Extension, Json, Router};
use zonemq_edge::connection_limit::FREE_CONNECTIONS;
use zonemq_edge::refusal::Refusal;
use zonemq_regional::caller::Routed;
use zonemq_regional::link::handshake;
use zonemq_regional::probe::{Accepts, CERTIFICATE_PATH, REPORT_PATH, Report, SealedCertificate};
use zonemq_world::{Host, World};

use super::leases::RouterLeases;
use crate::encryption::keyring::nonce;
use crate::fault_injection::active_faults::ActiveFaults;
use crate::fault_injection::client_requests::apply_request_faults;
use crate::secrets::certificates::issue_for_router;
use crate::secrets::context::SecretsContext;
use crate::status::context::StatusContext;
use crate::status::health;

/// The maximum number of names that a router may request for its certificate. Further names are ignored.
const MAX_NAMES: usize = 100;
/// A peer that has not answered a ping for this long is unreachable. Followers wait about as long for their leader.
const PING_TIMEOUT: Duration = Duration::from_millis(400);

pub(crate) fn routes(status: &Arc<StatusContext>, secrets: &Arc<SecretsContext>, leases: &Arc<RouterLeases>) -> Router {
    Router::new()
        .route(REPORT_PATH, get(report).with_state((status.clone(), leases.clone())))
        .route(CERTIFICATE_PATH, get(certificate).with_state(secrets.clone()))
}

/// Responds to a router's probe. Injected faults on clients' requests apply, so a node that is cut off from its clients is
/// cut off from routers too. Faults on responses do not: the router must keep using the node, so that they reach the
/// clients whose retries they are meant to test.
async fn report(State((node, leases)): State<(Arc<StatusContext>, Arc<RouterLeases>)>) -> impl IntoResponse {
    apply_request_faults(node.config.faults.as_ref()).await;
    let status = node.groups.cluster().status();
    let members = node.groups.cluster().members();
    let answers = |id: &u64| node.dispatcher.peers.answers_pings(*id, PING_TIMEOUT);
    let mut reached = members.all_voters();
    reached.retain(|id| *id == node.config.id || answers(id));
    let current = node.member_list.current();
    let leaving = node.member_list.leaving();
    let addresses = current.iter().chain(&leaving).map(|it| it.api.to_string());
    let (failing_services, has_chaos) = node.config.faults.as_ref().map_or_default(ActiveFaults::for_probe);
    let report = Report {
        reaches_majority: members.is_majority(|id| reached.contains(&id)),
        can_serve: health::can_serve(&node, &status),
        term: status.term,
        leads: status.hears_majority == Some(true),
        members: addresses.collect(),
        cluster: node.dispatcher.peers.cluster_id().map(|id| format!("{} ({id:032x})", node.config.cluster)),
        clock_millis: Some(leases.clock_millis()),
        accepts: Accepts { repeats: true, link: (!node.config.cluster_keys.is_empty()).then_some(handshake::VERSION) },
        failing_services,
        has_chaos,
    };
    ([(FREE_CONNECTIONS, "")], Json(report))
}

/// Issues a certificate for a router, with the names in the query. Besides this node's own names, two kinds are added: the
/// router's IP address as this node sees it, which a router that listens on all addresses does not know, and the host names
/// of the members in this node's configuration at its start, since the router may run on one of their machines.
async fn certificate(
    State(node): State<Arc<SecretsContext>>,
    routed: Option<Extension<Routed>>,
    RawQuery(query): RawQuery,
) -> Result<Json<SealedCertificate>, Refusal> {
    let query = query.unwrap_or_default();
    let requested = form_urlencoded::parse(query.as_bytes()).take(MAX_NAMES).map(|(_, name)| name.into_owned());
    let member_names = node.config.members.iter().filter_map(|it| match &it.api.host {
        Host::Name(name) => Some(name.clone()),
        Host::Ip(_) => None,
    });
    let names = requested.chain(member_names).chain(routed.map(|it| it.peer.ip().to_canonical().to_string())).collect();
    let pem = issue_for_router(&node, names).await?;
    Ok(Json(SealedCertificate::seal(pem.expose(), &node.config.cluster_keys, || nonce(node.world.random()))))
}
