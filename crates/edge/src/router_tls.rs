//! Encrypts the connections from a regional router to a node, with the TLS that nodes use among themselves.
//!
//! The router sends [`ROUTER_TLS_START`], so that the node's port can tell the connection from that of a client, and then
//! begins the handshake. In it, both ends prove that they have a cluster key. HTTP or a link follows inside.

use std::io;
use std::sync::Arc;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio_rustls::{TlsAcceptor, TlsConnector};
use zonemq_cluster_tls::{self as cluster_tls, AcceptedKeys, OwnKeys};
use zonemq_keys::{ClusterKey, Purpose};
use zonemq_world::AnyStream;

/// The first byte of a router's encrypted connection. Neither HTTP, TLS nor a link begins with it.
pub(crate) const ROUTER_TLS_START: u8 = 1;

/// Either end of such connections.
#[derive(Clone)]
pub struct RouterTls {
    acceptor: TlsAcceptor,
    connector: TlsConnector,
    own: Arc<OwnKeys>,
}

impl RouterTls {
    /// Prepares TLS with these keys, of which the other end must have at least one. Returns `None` without keys.
    pub fn new(keys: &[ClusterKey]) -> Result<Option<RouterTls>, rustls::Error> {
        if keys.is_empty() {
            return Ok(None);
        }
        let provider = Arc::new(cluster_tls::cryptography());
        let own = Arc::new(OwnKeys::new(&provider, keys, Purpose::RouterTls)?);
        let accepted = AcceptedKeys::from(cluster_tls::public_keys(keys, Purpose::RouterTls)?);
        let server = cluster_tls::server(&provider, &own, accepted.clone())?;
        let client = cluster_tls::client(&provider, &own, accepted, AcceptedKeys::default())?;
        Ok(Some(RouterTls { acceptor: Arc::new(server).into(), connector: Arc::new(client).into(), own }))
    }

    /// Performs the router's side of the handshake. The caller sets the deadline.
    pub async fn connect(&self, mut stream: AnyStream) -> io::Result<AnyStream> {
        let name = self.own.server_name().map_err(io::Error::other)?;
        stream.write_u8(ROUTER_TLS_START).await?;
        Ok(Box::new(self.connector.connect(name, stream).await?))
    }

    /// Performs the node's side of the handshake, on a stream that begins with [`ROUTER_TLS_START`].
    pub(crate) async fn accept(&self, mut stream: AnyStream) -> io::Result<AnyStream> {
        stream.read_u8().await?;
        Ok(Box::new(self.acceptor.accept(stream).await?))
    }
}
