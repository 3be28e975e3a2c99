//! The cluster's own certificate authority, for `--tls auto`. It is created once, and shared by all nodes as a secret
//! of the cluster. Its certificates do not expire, so that a cluster can be off for any time.
//!
//! Keys use random numbers of the cryptographic library, not those of the world, since simulated clients use plain
//! HTTP.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use axum::extract::State;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa,
    Issuer, KeyPair, KeyUsagePurpose, PKCS_ECDSA_P256_SHA256, SanType,
};
use tokio::time::sleep;
use zonemq_keys::Secret;
use zonemq_world::Host;

use super::certificate::{Certificate, CertificateError, ShownCertificate};
use crate::config::{ClientTls, NodeConfig};
use crate::encryption::cluster_secrets;
use crate::node_state::NodeState;

pub(super) const PATH: &str = "/admin/ca";
/// Name of the authority among the shared secrets.
const SECRET: &str = "the authority for certificates of nodes";
/// Why there is no authority.
const NOT_YET: &str = "the cluster has no certificate authority yet: it is created once there is a majority, and ten \
                       minutes after all nodes run a release that supports it";
/// Pauses between attempts: the first, and the longest.
const PAUSES: [Duration; 2] = [Duration::from_millis(10), Duration::from_secs(1)];
/// Limits the cluster's name, since a common name has at most 64 characters.
const MAX_NAME_CHARACTERS: usize = 50;

/// Why there is no certificate.
#[derive(Debug, thiserror::Error)]
pub(super) enum AuthorityError {
    #[error(transparent)]
    Made(#[from] rcgen::Error),
    #[error(transparent)]
    Read(#[from] CertificateError),
    #[error("the stored certificate authority is invalid")]
    NoText,
}

/// Issues certificates for nodes.
pub(super) struct Authority {
    /// The root certificate, which clients must trust, in PEM form.
    pub(super) certificate: String,
    issuer: Issuer<'static, KeyPair>,
}

impl Authority {
    /// Creates an authority: returns its key and its certificate, as they are stored.
    pub(super) fn make(cluster: &str) -> Result<Vec<u8>, rcgen::Error> {
        let key = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)?;
        let certificate = root_parameters(cluster).self_signed(&key)?;
        Ok((key.serialize_pem() + &certificate.pem()).into_bytes())
    }

    pub(super) fn read(cluster: &str, secret: &[u8]) -> Result<Authority, AuthorityError> {
        let text = std::str::from_utf8(secret).map_err(|_| AuthorityError::NoText)?;
        let begins = text.find("-----BEGIN CERTIFICATE-----");
        let (key, certificate) = text.split_at(begins.ok_or(AuthorityError::NoText)?);
        Ok(Authority {
            certificate: certificate.to_owned(),
            issuer: Issuer::new(root_parameters(cluster), KeyPair::from_pem(key)?),
        })
    }

    pub(super) fn issue(
        &self,
        node: u64,
        names: Vec<SanType>,
    ) -> Result<Certificate, AuthorityError> {
        let pem = self.issue_pem(&format!("n{node}"), names)?;
        let pem = pem.expose().as_bytes();
        Ok(Certificate::from_pem(pem, pem)?)
    }

    /// A certificate, followed by its private key.
    fn issue_pem(
        &self,
        owner: &str,
        names: Vec<SanType>,
    ) -> Result<Secret<String>, AuthorityError> {
        let key = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)?;
        let mut parameters = parameters(format!("zonemq {owner}"));
        parameters.subject_alt_names = names;
        parameters.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        parameters.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
        parameters.use_authority_key_identifier_extension = true;
        let certificate = parameters.signed_by(&key, &self.issuer)?.pem();
        Ok(Secret::new(certificate + &key.serialize_pem()))
    }
}

/// Parameters of the root certificate. They never change, since issued certificates refer to them.
fn root_parameters(cluster: &str) -> CertificateParams {
    let cluster: String = cluster.chars().take(MAX_NAME_CHARACTERS).collect();
    let mut parameters = parameters(format!("zonemq {cluster}"));
    parameters.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    parameters.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    parameters
}

/// Parameters for a certificate with this common name, valid from 1975 to 4096.
fn parameters(name: String) -> CertificateParams {
    let mut parameters = CertificateParams::default();
    parameters.distinguished_name = DistinguishedName::new();
    parameters.distinguished_name.push(DnType::CommonName, name);
    parameters
}

/// The names and addresses by which clients reach a node.
fn names(config: &NodeConfig) -> Vec<SanType> {
    let mut names = vec![
        "localhost".to_owned(),
        Ipv4Addr::LOCALHOST.to_string(),
        Ipv6Addr::LOCALHOST.to_string(),
    ];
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

    let mut all = Vec::new();
    for name in names {
        match subject_alt_name(&name) {
            Some(name) if all.contains(&name) => {}
            Some(name) => all.push(name),
            None => tracing::warn!(?name, "no certificate can be issued for this name"),
        }
    }
    all
}

pub(super) fn subject_alt_name(name: &str) -> Option<SanType> {
    let address = name.trim_start_matches('[').trim_end_matches(']');
    match address.parse::<IpAddr>() {
        Ok(address) => Some(SanType::IpAddress(address)),
        Err(_) => name.try_into().ok().map(SanType::DnsName),
    }
}

/// The cluster's authority, which is created if there is none; `None` if that is not possible now.
async fn cluster_authority(node: &NodeState) -> Result<Option<Authority>, AuthorityError> {
    let cluster = &node.config.cluster;
    let new = Authority::make(cluster)?;
    let secret = cluster_secrets::secret(node, SECRET, || new).await;
    secret
        .map(|secret| Authority::read(cluster, secret.expose()))
        .transpose()
}

/// Issues a certificate for this node, and serves it.
pub(crate) async fn issue_own_certificate(node: Arc<NodeState>, served: ShownCertificate) {
    let [mut pause, longest] = PAUSES;
    let mut is_logged = false;
    loop {
        let issued = match cluster_authority(&node).await {
            Ok(Some(authority)) => authority.issue(node.config.id, names(&node.config)),
            // There is no majority yet, or some nodes run an earlier release.
            Ok(None) => {
                if pause == longest && !is_logged {
                    is_logged = true;
                    tracing::warn!("TLS is not available yet: {NOT_YET}");
                }
                sleep(pause).await;
                pause = longest.min(pause * 2);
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
pub(crate) fn routes(node: &Arc<NodeState>) -> Router {
    Router::new()
        .route(PATH, get(root_certificate))
        .with_state(node.clone())
}

async fn root_certificate(State(node): State<Arc<NodeState>>) -> Response {
    let kind = [(header::CONTENT_TYPE, "application/x-pem-file")];
    let authority = served_authority(&node).await;
    authority.map(|it| (kind, it.certificate)).into_response()
}

/// A certificate with the names of this node, and its private key, in PEM form.
pub(crate) async fn issue_for_router(node: &NodeState) -> Result<Secret<String>, Refusal> {
    let authority = served_authority(node).await?;
    let issued = authority.issue_pem("router", names(&node.config));
    issued.map_err(|error| (StatusCode::INTERNAL_SERVER_ERROR, format!("{error}\n")))
}

/// The status and the text of a response.
type Refusal = (StatusCode, String);

async fn served_authority(node: &NodeState) -> Result<Authority, Refusal> {
    if !matches!(node.config.tls, ClientTls::Auto) {
        let why = "this node has no certificate of the cluster's own authority: start it with --tls auto\n";
        return Err((StatusCode::NOT_FOUND, why.to_owned()));
    }
    match cluster_authority(node).await {
        Ok(Some(authority)) => Ok(authority),
        Ok(None) => Err((StatusCode::SERVICE_UNAVAILABLE, format!("{NOT_YET}\n"))),
        Err(error) => Err((StatusCode::INTERNAL_SERVER_ERROR, format!("{error}\n"))),
    }
}
