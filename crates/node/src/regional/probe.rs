//! The endpoints of a node for regional routers: a health report, and a TLS certificate for the router's clients.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::{RawQuery, State};
use axum::response::IntoResponse;
use axum::routing::get;
use axum::{Extension, Json, Router};
use serde::{Deserialize, Serialize};
use zonemq_edge::connection_limit::FREE_CONNECTIONS;
use zonemq_edge::emulator::failing_services::FailingServices;
use zonemq_edge::refusal::Refusal;
use zonemq_edge::tls::certificate::Certificate;
use zonemq_keys::{ClusterKey, Sealer};
use zonemq_world::{Host, World};

use super::caller::Routed;
use super::leases::RouterLeases;
use super::link::handshake;
use crate::encryption::keyring::nonce;
use crate::fault_injection::active_faults::ActiveFaults;
use crate::fault_injection::client_requests::apply_request_faults;
use crate::secrets::certificates::issue_for_router;
use crate::secrets::context::SecretsContext;
use crate::status::context::StatusContext;
use crate::status::health;

pub(super) const REPORT_PATH: &str = "/admin/router";
pub(super) const CERTIFICATE_PATH: &str = "/admin/router/certificate";
/// The label that is authenticated with an encrypted certificate, so that it cannot be passed off as another secret.
const SEAL_LABEL: &str = "the certificate of a router";
/// The maximum number of names that a router may request for its certificate. Further names are ignored.
const MAX_NAMES: usize = 100;
/// A peer that has not answered a ping for this long is unreachable. Followers wait about as long for their leader.
const PING_TIMEOUT: Duration = Duration::from_millis(400);

/// A node's response at [`REPORT_PATH`]. Majority, term and leadership are those of the cluster's own Raft group.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "independent facts")]
pub(super) struct Report {
    /// Whether a majority of the voters answers this node.
    pub(super) reaches_majority: bool,
    pub(super) can_serve: bool,
    pub(super) term: u64,
    pub(super) leads: bool,
    /// The API addresses of all nodes, including those that are leaving.
    pub(super) members: Vec<String>,
    /// The name and id of the node's cluster. Missing while the node has no data.
    pub(super) cluster: Option<String>,
    /// The node's clock, on which the router dates its grants (see `leases.rs`).
    pub(super) clock_millis: Option<u64>,
    pub(super) accepts: Accepts,
    #[serde(default, skip_serializing_if = "FailingServices::is_empty")]
    pub(super) failing_services: FailingServices,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) has_chaos: bool,
}

/// The features that a node offers a router besides single HTTP requests.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Accepts {
    /// Always true. A router of the last release repeats requests only at a node that says so.
    pub(super) repeats: bool,
    /// The version of its links. A node without a cluster key accepts none.
    pub(super) link: Option<u8>,
}

/// The response at [`CERTIFICATE_PATH`]: a certificate with its private key, encrypted once with each cluster key.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct SealedCertificate {
    sealed: Vec<String>,
}

impl SealedCertificate {
    /// Decrypts the certificate. Returns `None` if the node does not have this cluster key.
    pub(super) fn open(&self, key: &ClusterKey) -> Option<Certificate> {
        let sealer = Sealer::of_cluster(key);
        let open = |sealed: &String| sealer.open(SEAL_LABEL, &hex::decode(sealed).ok()?).ok();
        let pem = self.sealed.iter().find_map(open)?;
        Certificate::from_pem(pem.expose(), pem.expose()).ok()
    }
}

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
    let answers = |id: &u64| node.router.peers.answers_pings(*id, PING_TIMEOUT);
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
        cluster: node.router.peers.cluster_id().map(|id| format!("{} ({id:032x})", node.config.cluster)),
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
    let asked = form_urlencoded::parse(query.as_bytes()).take(MAX_NAMES).map(|(_, name)| name.into_owned());
    let of_members = node.config.members.iter().filter_map(|it| match &it.api.host {
        Host::Name(name) => Some(name.clone()),
        Host::Ip(_) => None,
    });
    let names = asked.chain(of_members).chain(routed.map(|it| it.peer.ip().to_canonical().to_string())).collect();
    let pem = issue_for_router(&node, names).await?;
    let seal = |key: &ClusterKey| {
        let nonce = nonce(node.world.random());
        hex::encode(Sealer::of_cluster(key).seal(SEAL_LABEL, pem.expose().as_bytes(), nonce))
    };
    let sealed = node.config.cluster_keys.iter().map(seal).collect();
    Ok(Json(SealedCertificate { sealed }))
}
