//! What a node tells routers: whether it can serve requests, and a certificate for their clients.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::State;
use axum::routing::get;
use axum::{Json, Router};
use serde::{Deserialize, Serialize};
use zonemq_keys::{ClusterKey, Sealer, from_hex, to_hex};
use zonemq_world::World;

use crate::encryption::keyring::nonce;
use crate::fault_injection::client_requests::{apply_request_faults, apply_response_faults};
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

pub(crate) fn routes(status: &Arc<StatusContext>, secrets: &Arc<SecretsContext>) -> Router {
    Router::new()
        .route(REPORT_PATH, get(report).with_state(status.clone()))
        .route(
            CERTIFICATE_PATH,
            get(certificate).with_state(secrets.clone()),
        )
}

/// A router is a client, so faults between the node and its clients apply.
async fn report(State(node): State<Arc<StatusContext>>) -> Json<Report> {
    let faults = node.config.faults.as_ref();
    apply_request_faults(faults).await;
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
    };
    apply_response_faults(faults).await;
    Json(report)
}

async fn certificate(
    State(node): State<Arc<SecretsContext>>,
) -> Result<Json<SealedCertificate>, Refusal> {
    let pem = issue_for_router(&node).await?;
    let seal = |key: &ClusterKey| {
        let nonce = nonce(node.world.random());
        to_hex(&Sealer::of_cluster(key).seal(SEALED, pem.expose().as_bytes(), nonce))
    };
    let sealed = node.config.cluster_keys.iter().map(seal).collect();
    Ok(Json(SealedCertificate { sealed }))
}
