//! Implements rustls's traits with raw public keys instead of certificates.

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

use crate::types::NodeId;

/// The DER prefixes of Ed25519 keys: private (RFC 5958) and public (RFC 8410).
const PRIVATE_KEY_PREFIX: &[u8] = b"\x30\x2e\x02\x01\x00\x30\x05\x06\x03\x2b\x65\x70\x04\x22\x04\x20";
const PUBLIC_KEY_PREFIX: &[u8] = b"\x30\x2a\x30\x05\x06\x03\x2b\x65\x70\x03\x21\x00";

/// Public keys, each with its node.
type PublicKeys = BTreeMap<Vec<u8>, NodeId>;

/// The accepted public keys. Clones share them, and keys can be added.
#[derive(Clone, Debug, Default)]
pub(super) struct AcceptedKeys(Arc<RwLock<Known>>);

#[derive(Debug, Default)]
struct Known {
    keys: PublicKeys,
    nodes: BTreeSet<NodeId>,
}

impl From<PublicKeys> for AcceptedKeys {
    fn from(keys: PublicKeys) -> AcceptedKeys {
        let nodes = keys.values().copied().collect();
        AcceptedKeys(Arc::new(RwLock::new(Known { keys, nodes })))
    }
}

impl AcceptedKeys {
    pub(super) fn extend(&self, keys: PublicKeys) {
        let mut known = self.0.write();
        known.nodes.extend(keys.values());
        known.keys.extend(keys);
    }

    pub(super) fn contains_node(&self, node: NodeId) -> bool {
        let known = self.0.read();
        known.nodes.contains(&node)
    }

    /// Returns the node that has this public key.
    pub(super) fn node_of(&self, key: &[u8]) -> Option<NodeId> {
        let known = self.0.read();
        known.keys.get(key).copied()
    }
}

#[expect(deprecated, reason = "the library that knows post-quantum keys takes longer to build than all of zonemq")]
pub(super) fn cryptography() -> CryptoProvider {
    CryptoProvider {
        // The fastest cipher suites on processors with and without AES instructions.
        cipher_suites: vec![cipher_suite::TLS13_AES_128_GCM_SHA256, cipher_suite::TLS13_CHACHA20_POLY1305_SHA256],
        ..rustls::crypto::ring::default_provider()
    }
}

pub(super) fn server(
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

pub(super) fn client(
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

/// The public keys of a node, one for each cluster key.
pub(super) fn public_keys(cluster: &[ClusterKey], node: NodeId) -> Result<PublicKeys, Error> {
    let keys = cluster.iter().map(|key| Ok((public_key(key, node)?, node)));
    keys.collect()
}

fn public_key(key: &ClusterKey, node: NodeId) -> Result<Vec<u8>, Error> {
    let seed = key.derive(Purpose::Node(node));
    let pair = Ed25519KeyPair::from_seed_unchecked(seed.expose()).map_err(|error| Error::General(error.to_string()))?;
    Ok([PUBLIC_KEY_PREFIX, pair.public_key().as_ref()].concat())
}

/// The private keys of this node, one for each cluster key, the preferred one first. Both sides tell each other which
/// cluster keys they have, and use one that they share.
#[derive(Debug)]
pub(super) struct OwnKeys(Vec<OwnKey>);

#[derive(Debug)]
struct OwnKey {
    /// The fingerprint of the cluster key.
    fingerprint: String,
    key: Arc<CertifiedKey>,
}

impl OwnKeys {
    pub(super) fn new(provider: &CryptoProvider, cluster: &[ClusterKey], node: NodeId) -> Result<OwnKeys, Error> {
        let own = |key: &ClusterKey| {
            let seed = key.derive(Purpose::Node(node));
            let private = PrivatePkcs8KeyDer::from([PRIVATE_KEY_PREFIX, seed.expose()].concat());
            let signer = provider.key_provider.load_private_key(PrivateKeyDer::Pkcs8(private))?;
            let public = CertificateDer::from(public_key(key, node)?);
            Ok(OwnKey { fingerprint: key.fingerprint(), key: Arc::new(CertifiedKey::new(vec![public], signer)) })
        };
        cluster.iter().map(own).collect::<Result<_, _>>().map(OwnKeys)
    }

    /// The server name that a client sends. It lists the fingerprints of its cluster keys: `0123abcd-4567cdef.zonemq`.
    pub(super) fn server_name(&self) -> Result<ServerName<'static>, Error> {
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
struct OtherNode(NodeId);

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
        if self.expected.node_of(key.as_ref()).is_some() {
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
