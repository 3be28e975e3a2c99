//! Tells plain HTTP, TLS and the connections of a regional router apart by the first byte, so that one port serves all.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use tokio::sync::mpsc;
use tokio::time::timeout;
use zonemq_world::AnyStream;

use crate::connection_limit::{ConnectionPermit, ConnectionUsage};
use crate::connection_timeouts::{ConnectionRequests, HEADER_TIMEOUT};
use crate::peeked_stream::PeekedStream;
use crate::router_tls::{ROUTER_TLS_START, RouterTls};
use crate::tls_acceptor::{TLS_HANDSHAKE, TlsServer};

/// The first byte of the link of a regional router. Neither HTTP nor TLS begins with it.
pub const LINK_START: u8 = 0;

/// The protocols that a port serves besides plain HTTP.
#[derive(Clone, Default)]
pub struct Protocols {
    /// Accepts the connections that begin with a TLS handshake.
    pub tls: Option<TlsServer>,
    /// Accepts the encrypted connections of regional routers.
    pub router_tls: Option<RouterTls>,
    /// Receives the connections that begin with [`LINK_START`], also inside a router's encryption.
    pub links: Option<mpsc::Sender<Accepted>>,
}

/// How a connection is encrypted. Each request on an encrypted connection has this as an HTTP extension.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Encryption {
    /// Not at all.
    #[default]
    None,
    /// With the server's certificate. Any client can open such a connection.
    Certificate,
    /// With the cluster key, which the other end has proved to have.
    ClusterKey,
}

/// A new connection, with its slot of the connection limit.
pub struct Accepted {
    /// The connection.
    pub stream: AnyStream,
    /// The address of its other end.
    pub peer: SocketAddr,
    /// The encryption that `stream` applies.
    pub encryption: Encryption,
    /// The open requests of the connection, which suspend its timeouts.
    pub requests: Arc<ConnectionRequests>,
    /// The connection limit of the server, against which each call on the link counts.
    pub usage: ConnectionUsage,
    pub(crate) permit: Option<ConnectionPermit>,
}

/// A connection that is ready for HTTP, its encryption, and its slot.
pub(crate) type Opened = (AnyStream, Encryption, Option<ConnectionPermit>);

impl Protocols {
    /// Makes a connection ready for HTTP. Returns `None` for a link, which is handed over.
    pub(crate) async fn open(self, mut accepted: Accepted) -> io::Result<Option<Opened>> {
        let mut first = None;
        if self.tls.is_some() || self.router_tls.is_some() || self.links.is_some() {
            (first, accepted.stream) = peek(accepted.stream).await?;
        }
        match (first, self.tls, self.router_tls) {
            (Some(TLS_HANDSHAKE), Some(tls), _) => {
                accepted.stream = shake_hands(tls.accept(accepted.stream), &accepted.requests).await?;
                accepted.encryption = Encryption::Certificate;
            }
            (Some(ROUTER_TLS_START), _, Some(tls)) => {
                let stream = shake_hands(tls.accept(accepted.stream), &accepted.requests).await?;
                (first, accepted.stream) = peek(stream).await?;
                accepted.encryption = Encryption::ClusterKey;
            }
            _ => {}
        }
        if let (Some(LINK_START), Some(links)) = (first, self.links) {
            // If the channel is full, the link is closed, and its router tries again.
            let _ = links.try_send(accepted);
            return Ok(None);
        }
        Ok(Some((accepted.stream, accepted.encryption, accepted.permit)))
    }
}

async fn peek(stream: AnyStream) -> io::Result<(Option<u8>, AnyStream)> {
    let (first, stream) = PeekedStream::peek(stream).await?;
    Ok((first, Box::new(stream)))
}

/// Awaits a TLS handshake, which has the same timeout as a request header.
async fn shake_hands(
    handshake: impl Future<Output = io::Result<AnyStream>>,
    requests: &Arc<ConnectionRequests>,
) -> io::Result<AnyStream> {
    // Boxed, so that a connection which waits for its first byte takes little memory.
    let stream = timeout(HEADER_TIMEOUT, Box::pin(handshake)).await??;
    // Count the handshake as a completed request, so that the idle timeout starts anew.
    drop(requests.begin());
    Ok(stream)
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncReadExt, AsyncWriteExt, duplex};
    use zonemq_keys::ClusterKey;

    use super::*;
    use crate::connection_limit::ConnectionLimit;

    impl Accepted {
        pub(crate) fn for_test(stream: AnyStream, requests: Arc<ConnectionRequests>) -> Accepted {
            let usage = ConnectionLimit::for_test(1).usage();
            let peer = SocketAddr::from(([10, 0, 0, 1], 1));
            Accepted { stream, peer, encryption: Encryption::None, requests, usage, permit: None }
        }
    }

    fn tls(keys: &[u8]) -> RouterTls {
        let keys: Vec<_> = keys.iter().map(|it| ClusterKey::new([*it; 32])).collect();
        RouterTls::new(&keys).unwrap().unwrap()
    }

    /// Sends a byte from a router with these keys to a node with the keys 1 and 2. Returns whether the node has got it on
    /// a link, and with which encryption.
    async fn send(keys: &[u8], byte: u8) -> io::Result<(bool, Encryption)> {
        let (router, node) = duplex(1 << 16);
        let (to_links, mut links) = mpsc::channel(1);
        let protocols = Protocols { tls: None, router_tls: Some(tls(&[1, 2])), links: Some(to_links) };
        let sending = async {
            let mut stream = tls(keys).connect(Box::new(router)).await?;
            stream.write_u8(byte).await.map(|()| stream)
        };
        let (_open, opened) = tokio::join!(sending, protocols.open(Accepted::for_test(Box::new(node), Arc::default())));
        let (is_link, mut stream, encryption) = match opened? {
            Some((stream, encryption, _)) => (false, stream, encryption),
            None => links.try_recv().map(|it| (true, it.stream, it.encryption)).unwrap(),
        };
        assert_eq!(stream.read_u8().await?, byte);
        Ok((is_link, encryption))
    }

    #[tokio::test]
    async fn only_a_router_with_a_key_of_the_node_gets_an_encrypted_link_or_http_connection() {
        assert_eq!(send(&[3, 2], b'G').await.unwrap(), (false, Encryption::ClusterKey));
        assert_eq!(send(&[1], LINK_START).await.unwrap(), (true, Encryption::ClusterKey));
        assert!(send(&[3], b'G').await.is_err());
    }
}
