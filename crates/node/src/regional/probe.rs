//! What a node tells routers: whether it can serve requests, and a certificate for their clients.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::{RawQuery, State};
use axum::response::IntoResponse;
use axum::routing::get;
use axum::{Extension, Json, Router};
use serde::{Deserialize, Serialize};
use zonemq_keys::{ClusterKey, Sealer, from_hex, to_hex};
use zonemq_world::{Host, World};

use super::caller::Routed;
use super::leases::RouterLeases;
use crate::encryption::keyring::nonce;
use crate::fault_injection::client_requests::apply_request_faults;
use crate::http::connection_limit::FREE_CONNECTIONS;
use crate::http::refusal::Refusal;
use crate::secrets::certificates::issue_for_router;
use crate::secrets::context::SecretsContext;
use crate::status::context::StatusContext;
use crate::status::health;
use crate::tls::certificate::Certificate;

pub(super) const REPORT_PATH: &str = "/admin/router";
pub(super) const CERTIFICATE_PATH: &str = "/admin/router/certificate";
/// The purpose for which a certificate is sealed.
const SEALED: &str = "the certificate of a router";
/// Far more names than a router has.
const MAX_NAMES: usize = 100;
/// A peer that has not answered a ping for this long is unreachable. Followers wait about as long for their leader.
const PING_TIMEOUT: Duration = Duration::from_millis(400);

/// The response of [`REPORT_PATH`]. It describes the cluster's own group.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Report {
    /// Whether a majority of the voters answers this node.
    pub(super) reaches_majority: bool,
    pub(super) can_serve: bool,
    pub(super) term: u64,
    pub(super) leads: bool,
    /// The addresses for clients of all nodes, including those that are leaving.
    pub(super) members: Vec<String>,
    /// Its name and id. Missing in release 0.3, and while the node has no data.
    pub(super) cluster: Option<String>,
    /// The clock for leases. Missing in release 0.3.
    pub(super) clock_millis: Option<u64>,
}

/// The response of [`CERTIFICATE_PATH`]: a certificate with its private key, sealed with each key of the cluster.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct SealedCertificate {
    sealed: Vec<String>,
}

impl SealedCertificate {
    /// `None` if the nodes do not have this key.
    pub(super) fn open(&self, key: &ClusterKey) -> Option<Certificate> {
        let sealer = Sealer::of_cluster(key);
        let open = |sealed: &String| sealer.open(SEALED, &from_hex(sealed)?).ok();
        let pem = self.sealed.iter().find_map(open)?;
        Certificate::from_pem(pem.expose(), pem.expose()).ok()
    }
}

pub(crate) fn routes(
    status: &Arc<StatusContext>,
    secrets: &Arc<SecretsContext>,
    leases: &Arc<RouterLeases>,
) -> Router {
    Router::new()
        .route(
            REPORT_PATH,
            get(report).with_state((status.clone(), leases.clone())),
        )
        .route(
            CERTIFICATE_PATH,
            get(certificate).with_state(secrets.clone()),
        )
}

/// A node that is cut off from its clients is cut off from routers too. Lost responses spare the probe, so that they
/// reach the clients whose retries they are meant to test.
async fn report(
    State((node, leases)): State<(Arc<StatusContext>, Arc<RouterLeases>)>,
) -> impl IntoResponse {
    apply_request_faults(node.config.faults.as_ref()).await;
    let (status, members) = (
        node.groups.cluster().status(),
        node.groups.cluster().members(),
    );
    let answers = |id: &u64| node.router.peers.answers_pings(*id, PING_TIMEOUT);
    let mut reached = members.all_voters();
    reached.retain(|id| *id == node.config.id || answers(id));
    let (current, leaving) = (node.member_list.current(), node.member_list.leaving());
    let addresses = current.iter().chain(&leaving).map(|it| it.api.to_string());
    let report = Report {
        reaches_majority: members.is_majority(|id| reached.contains(&id)),
        can_serve: health::can_serve(&node, &status),
        term: status.term,
        leads: status.hears_majority == Some(true),
        members: addresses.collect(),
        cluster: node
            .router
            .peers
            .cluster_id()
            .map(|id| format!("{} ({id:032x})", node.config.cluster)),
        clock_millis: Some(leases.clock_millis()),
    };
    ([(FREE_CONNECTIONS, "")], Json(report))
}

/// The query has the names of the router. One that listens on all addresses does not know its own, but this node sees it,
/// and it may have the host name of any member.
async fn certificate(
    State(node): State<Arc<SecretsContext>>,
    routed: Option<Extension<Routed>>,
    RawQuery(query): RawQuery,
) -> Result<Json<SealedCertificate>, Refusal> {
    let query = query.unwrap_or_default();
    let asked = form_urlencoded::parse(query.as_bytes())
        .take(MAX_NAMES)
        .map(|(_, name)| name.into_owned());
    let of_members = node
        .config
        .members
        .iter()
        .filter_map(|it| match &it.api.host {
            Host::Name(name) => Some(name.clone()),
            Host::Ip(_) => None,
        });
    let names = asked
        .chain(of_members)
        .chain(routed.map(|it| it.peer.ip().to_canonical().to_string()))
        .collect();
    let pem = issue_for_router(&node, names).await?;
    let seal = |key: &ClusterKey| {
        let nonce = nonce(node.world.random());
        to_hex(&Sealer::of_cluster(key).seal(SEALED, pem.expose().as_bytes(), nonce))
    };
    let sealed = node.config.cluster_keys.iter().map(seal).collect();
    Ok(Json(SealedCertificate { sealed }))
}
