//! Configures TLS 1.3 with raw public keys (RFC 7250) instead of certificates, for the connections between nodes, and
//! for those from routers to nodes.
//!
//! Each key pair is derived from the cluster key and a [`Purpose`], so all that have the cluster key know each other's
//! public keys. Both ends of a connection prove their keys. Nothing expires, and clocks do not matter.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use parking_lot::RwLock;
use ring::signature::{Ed25519KeyPair, KeyPair};
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{ResolvesClientCert, Resumption};
use rustls::crypto::ring::cipher_suite;
use rustls::crypto::{CryptoProvider, verify_tls13_signature_with_raw_key};
use rustls::pki_types::{
    CertificateDer, PrivateKeyDer, PrivatePkcs8KeyDer, ServerName, SubjectPublicKeyInfoDer, UnixTime,
};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, DistinguishedName, Error, OtherError, PeerIncompatible,
    ServerConfig, SignatureScheme, version,
};
use zonemq_keys::{ClusterKey, Purpose};

/// The DER prefixes of Ed25519 keys: private (RFC 5958) and public (RFC 8410).
const PRIVATE_KEY_PREFIX: &[u8] = b"\x30\x2e\x02\x01\x00\x30\x05\x06\x03\x2b\x65\x70\x04\x22\x04\x20";
const PUBLIC_KEY_PREFIX: &[u8] = b"\x30\x2a\x30\x05\x06\x03\x2b\x65\x70\x03\x21\x00";

/// Public keys, each with the purpose from which it is derived.
pub type PublicKeys = BTreeMap<Vec<u8>, Purpose>;

/// The accepted public keys. Clones share them, and keys can be added.
#[derive(Clone, Debug, Default)]
pub struct AcceptedKeys(Arc<RwLock<Known>>);

#[derive(Debug, Default)]
struct Known {
    keys: PublicKeys,
    nodes: BTreeSet<u64>,
}

impl From<PublicKeys> for AcceptedKeys {
    fn from(keys: PublicKeys) -> AcceptedKeys {
        let accepted = AcceptedKeys::default();
        accepted.extend(keys);
        accepted
    }
}

impl AcceptedKeys {
    /// Accepts these keys too.
    pub fn extend(&self, keys: PublicKeys) {
        let mut known = self.0.write();
        known.nodes.extend(keys.values().copied().filter_map(node_with));
        known.keys.extend(keys);
    }

    /// Whether the keys of this node are accepted.
    pub fn contains_node(&self, node: u64) -> bool {
        let known = self.0.read();
        known.nodes.contains(&node)
    }

    /// Returns the node that has this public key.
    pub fn node_of(&self, key: &[u8]) -> Option<u64> {
        self.0.read().keys.get(key).copied().and_then(node_with)
    }

    fn contains(&self, key: &[u8]) -> bool {
        self.0.read().keys.contains_key(key)
    }
}

fn node_with(purpose: Purpose) -> Option<u64> {
    match purpose {
        Purpose::Node(node) => Some(node),
        _ => None,
    }
}

/// The algorithms of these connections.
#[expect(deprecated, reason = "the library that knows post-quantum keys takes longer to build than all of zonemq")]
pub fn cryptography() -> CryptoProvider {
    CryptoProvider {
        // The fastest cipher suites on processors with and without AES instructions.
        cipher_suites: vec![cipher_suite::TLS13_AES_128_GCM_SHA256, cipher_suite::TLS13_CHACHA20_POLY1305_SHA256],
        ..rustls::crypto::ring::default_provider()
    }
}

/// Configures a server that accepts the clients with the keys in `members`.
pub fn server(
    provider: &Arc<CryptoProvider>,
    own: &Arc<OwnKeys>,
    members: AcceptedKeys,
) -> Result<ServerConfig, Error> {
    let mut config = ServerConfig::builder_with_provider(provider.clone())
        .with_protocol_versions(&[&version::TLS13])?
        .with_client_cert_verifier(Arc::new(Peer::new(provider, members.clone(), members, own)))
        .with_cert_resolver(own.clone());
    // Every connection authenticates again. Connections last long, so that costs little.
    config.send_tls13_tickets = 0;
    Ok(config)
}

/// Configures a client that accepts a server with one of `peer_keys`. If the server has the key of another of the
/// `members`, the error names that member.
pub fn client(
    provider: &Arc<CryptoProvider>,
    own: &Arc<OwnKeys>,
    peer_keys: AcceptedKeys,
    members: AcceptedKeys,
) -> Result<ClientConfig, Error> {
    let mut config = ClientConfig::builder_with_provider(provider.clone())
        .with_protocol_versions(&[&version::TLS13])?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(Peer::new(provider, peer_keys, members, own)))
        .with_client_cert_resolver(own.clone());
    config.resumption = Resumption::disabled();
    Ok(config)
}

/// The public keys for one purpose, one for each cluster key.
pub fn public_keys(cluster: &[ClusterKey], purpose: Purpose) -> Result<PublicKeys, Error> {
    let keys = cluster.iter().map(|key| Ok((public_key(key, purpose)?, purpose)));
    keys.collect()
}

fn public_key(key: &ClusterKey, purpose: Purpose) -> Result<Vec<u8>, Error> {
    let seed = key.derive(purpose);
    let pair = Ed25519KeyPair::from_seed_unchecked(seed.expose()).map_err(|error| Error::General(error.to_string()))?;
    Ok([PUBLIC_KEY_PREFIX, pair.public_key().as_ref()].concat())
}

/// The private keys of one end, one for each cluster key, the preferred one first. Both sides tell each other which
/// cluster keys they have, and use one that they share.
#[derive(Debug)]
pub struct OwnKeys(Vec<OwnKey>);

#[derive(Debug)]
struct OwnKey {
    /// The fingerprint of the cluster key.
    fingerprint: String,
    key: Arc<CertifiedKey>,
}

impl OwnKeys {
    /// Derives the keys for this purpose.
    pub fn new(provider: &CryptoProvider, cluster: &[ClusterKey], purpose: Purpose) -> Result<OwnKeys, Error> {
        let own = |key: &ClusterKey| {
            let seed = key.derive(purpose);
            let private = PrivatePkcs8KeyDer::from([PRIVATE_KEY_PREFIX, seed.expose()].concat());
            let signer = provider.key_provider.load_private_key(PrivateKeyDer::Pkcs8(private))?;
            let public = CertificateDer::from(public_key(key, purpose)?);
            Ok(OwnKey { fingerprint: key.fingerprint(), key: Arc::new(CertifiedKey::new(vec![public], signer)) })
        };
        cluster.iter().map(own).collect::<Result<_, _>>().map(OwnKeys)
    }

    /// The server name that a client sends. It lists the fingerprints of its cluster keys: `0123abcd-4567cdef.zonemq`.
    pub fn server_name(&self) -> Result<ServerName<'static>, Error> {
        let fingerprints: Vec<&str> = self.0.iter().map(|own| &*own.fingerprint).collect();
        let name = format!("{}.zonemq", fingerprints.join("-"));
        // This fails only with more than seven keys, which would make the name too long.
        ServerName::try_from(name).map_err(|error| Error::General(error.to_string()))
    }

    /// The hints that a server sends: the fingerprints of its cluster keys.
    fn hints(&self) -> Vec<DistinguishedName> {
        let hints = self.0.iter().map(|own| hint(&own.fingerprint));
        hints.collect()
    }
}

fn hint(fingerprint: &str) -> DistinguishedName {
    DistinguishedName::in_sequence(fingerprint.as_bytes())
}

impl ResolvesServerCert for OwnKeys {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        let mut offered = hello.server_name()?.strip_suffix(".zonemq")?.split('-');
        let common = offered.find_map(|fingerprint| self.0.iter().find(|own| own.fingerprint == fingerprint));
        common.map(|own| own.key.clone())
    }

    fn only_raw_public_keys(&self) -> bool {
        true
    }
}

impl ResolvesClientCert for OwnKeys {
    fn resolve(&self, hints: &[&[u8]], _: &[SignatureScheme]) -> Option<Arc<CertifiedKey>> {
        let is_offered = |own: &&OwnKey| hints.contains(&hint(&own.fingerprint).as_ref());
        self.0.iter().find(is_offered).map(|own| own.key.clone())
    }

    fn only_raw_public_keys(&self) -> bool {
        true
    }

    fn has_certs(&self) -> bool {
        true
    }
}

/// The error that a peer has the key of this member instead of the expected one.
#[derive(Debug, thiserror::Error)]
#[error("n{0} answers at its address: the member list or DNS is out of date")]
struct OtherNode(u64);

/// Accepts peers that prove to have the private key of an expected public key.
#[derive(Debug)]
struct Peer {
    provider: Arc<CryptoProvider>,
    expected: AcceptedKeys,
    /// The keys of all members, so that an error can name the member whose key was presented unexpectedly.
    members: AcceptedKeys,
    hints: Vec<DistinguishedName>,
}

impl Peer {
    fn new(provider: &Arc<CryptoProvider>, expected: AcceptedKeys, members: AcceptedKeys, own: &OwnKeys) -> Peer {
        Peer { provider: provider.clone(), expected, members, hints: own.hints() }
    }

    fn check(&self, key: &CertificateDer<'_>) -> Result<(), Error> {
        if self.expected.contains(key.as_ref()) {
            Ok(())
        } else if let Some(node) = self.members.node_of(key.as_ref()) {
            Err(CertificateError::Other(OtherError(Arc::new(OtherNode(node)))).into())
        } else {
            Err(CertificateError::ApplicationVerificationFailure.into())
        }
    }

    fn check_signature(
        &self,
        message: &[u8],
        key: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        let key = SubjectPublicKeyInfoDer::from(key.as_ref());
        let algorithms = &self.provider.signature_verification_algorithms;
        verify_tls13_signature_with_raw_key(message, &key, signature, algorithms)
    }
}

/// Never called: both sides support TLS 1.3 only.
fn tls12_disabled_error() -> Error {
    PeerIncompatible::ServerTlsVersionIsDisabledByOurConfig.into()
}

impl ServerCertVerifier for Peer {
    fn verify_server_cert(
        &self,
        key: &CertificateDer<'_>,
        _others: &[CertificateDer<'_>],
        _name: &ServerName<'_>,
        _ocsp: &[u8],
        _now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        self.check(key).map(|()| ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _message: &[u8],
        _key: &CertificateDer<'_>,
        _signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Err(tls12_disabled_error())
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        key: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.check_signature(message, key, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        vec![SignatureScheme::ED25519]
    }

    fn requires_raw_public_keys(&self) -> bool {
        true
    }
}

impl ClientCertVerifier for Peer {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &self.hints
    }

    fn verify_client_cert(
        &self,
        key: &CertificateDer<'_>,
        _others: &[CertificateDer<'_>],
        _now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        self.check(key).map(|()| ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        _message: &[u8],
        _key: &CertificateDer<'_>,
        _signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        Err(tls12_disabled_error())
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        key: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.check_signature(message, key, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        vec![SignatureScheme::ED25519]
    }

    fn requires_raw_public_keys(&self) -> bool {
        true
    }
}
