//! The cluster's own certificate authority, for `--tls auto`. It is created once, and shared by all nodes as a secret of
//! the cluster. Its certificates are valid until the year 4096, so that a cluster can be off for any time.
//!
//! Keys use random numbers of the cryptographic library, not those of the `World`, which the simulator controls.
//! Simulations stay deterministic, since their clients use plain HTTP.

use std::net::IpAddr;

use rcgen::{
    BasicConstraints, CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair,
    KeyUsagePurpose, PKCS_ECDSA_P256_SHA256, SanType,
};
use zonemq_keys::Secret;

use super::certificate::{Certificate, CertificateError};

/// The path at which a node serves the authority's certificate.
pub const PATH: &str = "/admin/ca";
/// The cluster's name is cut off after this many characters, since a common name has at most 64.
const MAX_NAME_CHARACTERS: usize = 50;

/// Why there is no certificate.
#[derive(Debug, thiserror::Error)]
pub enum AuthorityError {
    /// A key or a certificate cannot be created.
    #[error(transparent)]
    Made(#[from] rcgen::Error),
    /// An issued certificate cannot be read back.
    #[error(transparent)]
    Read(#[from] CertificateError),
    /// The stored secret is not PEM text.
    #[error("the stored certificate authority is invalid")]
    NoText,
}

/// Issues certificates for nodes.
pub struct Authority {
    /// The root certificate, which clients must trust, in PEM form.
    pub certificate: String,
    issuer: Issuer<'static, KeyPair>,
}

impl Authority {
    /// Creates an authority: returns its key and its certificate, as they are stored.
    pub fn make(cluster: &str) -> Result<Vec<u8>, rcgen::Error> {
        let key = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)?;
        let certificate = root_parameters(cluster).self_signed(&key)?;
        Ok((key.serialize_pem() + &certificate.pem()).into_bytes())
    }

    /// Restores the authority of a cluster from its stored secret.
    pub fn read(cluster: &str, secret: &[u8]) -> Result<Authority, AuthorityError> {
        let text = std::str::from_utf8(secret).map_err(|_| AuthorityError::NoText)?;
        let certificate_start = text.find("-----BEGIN CERTIFICATE-----");
        let (key, certificate) = text.split_at(certificate_start.ok_or(AuthorityError::NoText)?);
        Ok(Authority {
            certificate: certificate.to_owned(),
            issuer: Issuer::new(root_parameters(cluster), KeyPair::from_pem(key)?),
        })
    }

    /// Issues a node's certificate for these names.
    pub fn issue(&self, node: u64, names: Vec<SanType>) -> Result<Certificate, AuthorityError> {
        let pem = self.issue_pem(&format!("n{node}"), names)?;
        let pem = pem.expose().as_bytes();
        Ok(Certificate::from_pem(pem, pem)?)
    }

    /// Issues a certificate for these names, and returns it in PEM form, followed by its private key.
    pub fn issue_pem(&self, owner: &str, names: Vec<SanType>) -> Result<Secret<String>, AuthorityError> {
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

/// Converts a host name or an IP address to a name in a certificate. Returns `None` if it is neither.
pub fn subject_alt_name(name: &str) -> Option<SanType> {
    let address = name.trim_start_matches('[').trim_end_matches(']');
    match address.parse::<IpAddr>() {
        Ok(address) => Some(SanType::IpAddress(address)),
        Err(_) => name.try_into().ok().map(SanType::DnsName),
    }
}
