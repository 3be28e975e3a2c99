//! Mutual authentication and encryption of connections between nodes. TLS is used with raw public keys (RFC 7250): each
//! node's key pair is derived from the cluster key, so every node knows the public keys of all others. There are no
//! certificates, nothing expires, and clocks do not matter.
//!
//! A node can have several keys while they are being rotated. `LinkKey::None` stands for connections without TLS, as in
//! clusters that were created before there were keys.

use std::collections::BTreeSet;
use std::io;
use std::sync::Arc;

use parking_lot::RwLock;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::ServerName;
use rustls::{CertificateError, ClientConfig, OtherError, ServerConfig};
use tokio::io::{AsyncBufReadExt, AsyncRead, AsyncWrite, BufReader};
use tokio_rustls::{TlsAcceptor, TlsConnector};
use zonemq_cluster_tls::{self as raw_keys, AcceptedKeys, OwnKeys, cryptography, public_keys};
use zonemq_keys::{ClusterKey, Purpose};

use crate::types::NodeId;

/// The first byte of a TLS connection. No frame starts with it, because it would be too long.
const TLS_HANDSHAKE: u8 = 0x16;
/// The size of the read buffer, which holds a whole TLS record.
const READ_BYTES: usize = 32 << 10;
/// Node ids are assigned in order. This many ids after the known ones are accepted as well, for nodes that joined while
/// this one was away.
const LATER_IDS: NodeId = 64;

/// How the nodes of a cluster authenticate each other.
#[derive(Clone, Debug)]
pub enum LinkKey {
    /// No authentication: a node that knows the cluster's name is trusted, and nothing is encrypted.
    None,
    /// Authentication and encryption with keys that are derived from a secret of the cluster.
    Cluster(ClusterKey),
}

/// A connection with or without TLS.
pub(crate) trait PeerStream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> PeerStream for S {}

/// The authenticated identity of a client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum VerifiedIdentity {
    Nothing,
    Node(NodeId),
}

/// Why a connection between two nodes was refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum SecurityError {
    #[error(
        "a node without a cluster key tried to connect, and this node has one: start that node with the same \
         --cluster-key"
    )]
    PeerHasNoKey,
    #[error(
        "a node with a cluster key tried to connect, and this node has none: start this node with the same \
         --cluster-key"
    )]
    NodeHasNoKey,
    #[error(
        "a node tried to connect that has another cluster key or is not a member: give all nodes the same \
         --cluster-key"
    )]
    WrongKey,
    #[error(
        "the peer has another cluster key, or does not know this node as a member: give all nodes the same \
         --cluster-key"
    )]
    PeerHasOtherKey,
    #[error("a node tried to connect that expects another node at this address: its member list or DNS is out of date")]
    OtherNodeExpected,
}

/// Explains the error of a connection that this node has opened. With raw public keys, a TLS error means a wrong key,
/// unless the key is that of another member.
pub(crate) fn explained(error: io::Error) -> io::Error {
    match tls_error(&error) {
        Some(rustls::Error::InvalidCertificate(CertificateError::Other(OtherError(reason)))) => {
            io::Error::other(reason.clone())
        }
        Some(_) => io::Error::other(SecurityError::PeerHasOtherKey),
        None => error,
    }
}

fn tls_error(error: &io::Error) -> Option<&rustls::Error> {
    error.get_ref()?.downcast_ref()
}

/// Why a key cannot be used for TLS.
pub type LinkKeyError = rustls::Error;

/// The keys of one node, prepared for TLS. Cheap to clone.
#[derive(Clone, Debug)]
pub(crate) struct LinkSecurity(Arc<Keys>);

#[derive(Debug)]
struct Keys {
    provider: Arc<CryptoProvider>,
    /// The cluster keys, the preferred one first.
    cluster: Vec<ClusterKey>,
    own: Arc<OwnKeys>,
    /// `None` if this node has no cluster key.
    server_config: Option<Arc<ServerConfig>>,
    /// The public keys of the known members.
    members: AcceptedKeys,
    accepts_plaintext: bool,
    /// Removed nodes. They are still accepted, so that they can learn of their removal.
    removed: RwLock<BTreeSet<NodeId>>,
}

/// How a connection is encrypted.
#[derive(Clone, Debug)]
pub(crate) enum LinkMode {
    Plain,
    Tls {
        config: Arc<ClientConfig>,
        /// Tells the peer which cluster keys this node has.
        name: ServerName<'static>,
    },
}

impl LinkSecurity {
    /// Prepares the keys of node `me`, which knows no members yet.
    pub(crate) fn new(me: NodeId, keys: &[LinkKey]) -> Result<LinkSecurity, LinkKeyError> {
        let cluster: Vec<ClusterKey> = keys
            .iter()
            .filter_map(|key| match key {
                LinkKey::Cluster(key) => Some(key.clone()),
                LinkKey::None => None,
            })
            .collect();
        let accepts_plaintext = cluster.len() < keys.len();
        let provider = Arc::new(cryptography());
        let own = Arc::new(OwnKeys::new(&provider, &cluster, Purpose::Node(me))?);
        let member_keys = AcceptedKeys::default();
        let server_config = if cluster.is_empty() {
            None
        } else {
            let config = raw_keys::server(&provider, &own, member_keys.clone())?;
            Some(Arc::new(config))
        };
        Ok(LinkSecurity(Arc::new(Keys {
            provider,
            cluster,
            own,
            server_config,
            members: member_keys,
            accepts_plaintext,
            removed: RwLock::default(),
        })))
    }

    /// Accepts connections from the node `member`, which is or was a member, and from nodes with slightly higher ids.
    pub(crate) fn admit(&self, member: NodeId) -> Result<(), LinkKeyError> {
        for node in member..=member.saturating_add(LATER_IDS) {
            if !self.0.members.contains_node(node) {
                self.0.members.extend(public_keys(&self.0.cluster, Purpose::Node(node))?);
            }
        }
        Ok(())
    }

    /// Returns the modes for connections to this peer, the preferred one first.
    pub(crate) fn modes_for(&self, peer: NodeId) -> Result<Vec<LinkMode>, LinkKeyError> {
        let keys = &self.0;
        let mut modes = Vec::new();
        if !keys.cluster.is_empty() {
            let peer_keys = AcceptedKeys::from(public_keys(&keys.cluster, Purpose::Node(peer))?);
            modes.push(LinkMode::Tls {
                config: Arc::new(raw_keys::client(&keys.provider, &keys.own, peer_keys, keys.members.clone())?),
                name: keys.own.server_name()?,
            });
        }
        if keys.accepts_plaintext {
            modes.push(LinkMode::Plain);
        }
        Ok(modes)
    }

    /// Records that `node` was removed from the cluster.
    pub(crate) fn remove(&self, node: NodeId) {
        self.0.removed.write().insert(node);
    }

    /// Whether `node` was removed from the cluster.
    pub(crate) fn was_removed(&self, node: NodeId) -> bool {
        self.0.removed.read().contains(&node)
    }

    /// Authenticates a client. A client without a key is refused, unless this node still accepts connections without
    /// TLS.
    pub(crate) async fn accept(
        &self,
        stream: impl PeerStream + 'static,
    ) -> io::Result<(Box<dyn PeerStream>, VerifiedIdentity)> {
        let mut stream = BufReader::with_capacity(READ_BYTES, stream);
        let first = stream.fill_buf().await?.first().copied();
        let is_tls = first.ok_or(io::ErrorKind::UnexpectedEof)? == TLS_HANDSHAKE;
        let config = match (&self.0.server_config, is_tls) {
            (Some(config), true) => config.clone(),
            (None, true) => return Err(io::Error::other(SecurityError::NodeHasNoKey)),
            (_, false) if self.0.accepts_plaintext => {
                return Ok((Box::new(stream), VerifiedIdentity::Nothing));
            }
            (_, false) => return Err(io::Error::other(SecurityError::PeerHasNoKey)),
        };
        let stream = TlsAcceptor::from(config).accept(stream).await;
        let stream = stream.map_err(|error| match tls_error(&error) {
            // A client sees this node's key only if they share a cluster key, so it has rejected the node's id.
            Some(rustls::Error::AlertReceived(_)) => io::Error::other(SecurityError::OtherNodeExpected),
            Some(_) => io::Error::other(SecurityError::WrongKey),
            None => error,
        })?;
        let key = stream.get_ref().1.peer_certificates().and_then(<[_]>::first);
        let node = key.and_then(|key| self.0.members.node_of(key.as_ref()));
        let node = node.ok_or_else(|| io::Error::other(SecurityError::WrongKey))?;
        let proven = VerifiedIdentity::Node(node);
        Ok((Box::new(stream), proven))
    }
}

impl LinkMode {
    /// Authenticates the peer of a new connection.
    pub(crate) async fn begin(&self, stream: impl PeerStream + 'static) -> io::Result<Box<dyn PeerStream>> {
        let stream = BufReader::with_capacity(READ_BYTES, stream);
        match self {
            LinkMode::Plain => Ok(Box::new(stream)),
            LinkMode::Tls { config, name } => {
                let connector = TlsConnector::from(config.clone());
                Ok(Box::new(connector.connect(name.clone(), stream).await?))
            }
        }
    }
}

#[cfg(test)]
mod tests;
