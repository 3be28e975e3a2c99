//! Certificates of the cluster's own authority, which all nodes share as a secret.

use std::net::{Ipv4Addr, Ipv6Addr};
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::State;
use axum::http::header;
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use rcgen::SanType;
use tokio::time::sleep;
use zonemq_edge::refusal::Refusal;
use zonemq_edge::tls::certificate::ShownCertificate;
use zonemq_edge::tls::certificate_authority::{Authority, AuthorityError, PATH, subject_alt_name};
use zonemq_keys::Secret;
use zonemq_world::Host;

use super::cluster_secrets;
use super::context::SecretsContext;
use crate::config::{ClientTls, NodeConfig};

/// Name of the authority among the shared secrets.
const SECRET_NAME: &str = "the authority for certificates of nodes";
/// The error message while the cluster has no certificate authority.
const NO_AUTHORITY_YET: &str = "the cluster has no certificate authority yet: it is created once there is a majority";
/// The first pause between attempts to get a certificate. It doubles each time, up to [`LONGEST_PAUSE`].
const SHORTEST_PAUSE: Duration = Duration::from_millis(10);
const LONGEST_PAUSE: Duration = Duration::from_secs(1);

/// The names for a certificate: the host names and addresses by which clients reach this node, and those in
/// `extra_names`.
fn names(config: &NodeConfig, extra_names: Vec<String>) -> Vec<SanType> {
    let mut names = vec!["localhost".to_owned(), Ipv4Addr::LOCALHOST.to_string(), Ipv6Addr::LOCALHOST.to_string()];
    if !config.api.ip().is_unspecified() {
        names.push(config.api.ip().to_string());
    }
    names.extend(config.own().map(|member| match &member.api.host {
        Host::Ip(ip) => ip.to_string(),
        Host::Name(name) => name.clone(),
    }));
    names.extend(config.host_names.iter().cloned());
    let public = config.public_url.as_ref().and_then(|url| url.parse().ok());
    let public = public.as_ref().and_then(axum::http::Uri::host);
    names.extend(public.map(str::to_owned));

    let mut alt_names = Vec::new();
    for name in names.into_iter().chain(extra_names) {
        match subject_alt_name(&name) {
            Some(name) if alt_names.contains(&name) => {}
            Some(name) => alt_names.push(name),
            None => tracing::warn!(?name, "no certificate can be issued for this name"),
        }
    }
    alt_names
}

/// The cluster's authority, which is created if there is none; `None` if that is not possible now.
async fn cluster_authority(node: &SecretsContext) -> Result<Option<Authority>, AuthorityError> {
    let cluster = &node.config.cluster;
    let new = Authority::make(cluster)?;
    let secret = cluster_secrets::secret(node, SECRET_NAME, || new).await;
    secret.map(|secret| Authority::read(cluster, secret.expose())).transpose()
}

/// Issues a certificate for this node, and serves it.
pub(crate) async fn issue_own_certificate(node: Arc<SecretsContext>, served: ShownCertificate) {
    let mut pause = SHORTEST_PAUSE;
    let mut is_logged = false;
    loop {
        let issued = match cluster_authority(&node).await {
            Ok(Some(authority)) => authority.issue(node.config.id, names(&node.config, Vec::new())),
            // There is no majority yet.
            Ok(None) => {
                if pause == LONGEST_PAUSE && !is_logged {
                    is_logged = true;
                    tracing::warn!("TLS is not available yet: {NO_AUTHORITY_YET}");
                }
                sleep(pause).await;
                pause = LONGEST_PAUSE.min(pause * 2);
                continue;
            }
            Err(error) => Err(error),
        };
        match issued {
            Ok(certificate) => served.show(certificate),
            Err(error) => {
                tracing::error!(%error, "this node has no certificate: TLS connections are rejected");
            }
        }
        return;
    }
}

/// `GET /admin/ca`: the root certificate.
pub(crate) fn routes(node: &Arc<SecretsContext>) -> Router {
    Router::new().route(PATH, get(root_certificate)).with_state(node.clone())
}

async fn root_certificate(State(node): State<Arc<SecretsContext>>) -> Response {
    let kind = [(header::CONTENT_TYPE, "application/x-pem-file")];
    let authority = served_authority(&node).await;
    authority.map(|it| (kind, it.certificate)).into_response()
}

/// A certificate with the names of a router and of this node, and its private key, in PEM form.
pub(crate) async fn issue_for_router(
    node: &SecretsContext,
    router_names: Vec<String>,
) -> Result<Secret<String>, Refusal> {
    let authority = served_authority(node).await?;
    let issued = authority.issue_pem("router", names(&node.config, router_names));
    issued.map_err(Refusal::internal)
}

async fn served_authority(node: &SecretsContext) -> Result<Authority, Refusal> {
    if !matches!(node.config.tls, ClientTls::Auto) {
        let why = "this node has no certificate of the cluster's own authority: start it with --tls auto";
        return Err(Refusal::not_found(why));
    }
    let authority = cluster_authority(node).await.map_err(Refusal::internal)?;
    authority.ok_or_else(|| Refusal::unavailable(NO_AUTHORITY_YET))
}
