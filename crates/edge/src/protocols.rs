//! Tells plain HTTP, TLS and the link of a regional router apart by the first byte, so that one port serves all three.

use std::io;
use std::sync::Arc;

use tokio::sync::mpsc;
use zonemq_queue::cluster::requester::Transport;
use zonemq_world::AnyStream;

use crate::connection_limit::{ConnectionPermit, ConnectionUsage};
use crate::connection_timeouts::ConnectionRequests;
use crate::peeked_stream::PeekedStream;
use crate::tls_acceptor::{TLS_HANDSHAKE, TlsServer};

/// The first byte of the link of a regional router. Neither HTTP nor TLS begins with it.
pub const LINK_START: u8 = 0;

/// The protocols that a port serves besides plain HTTP.
#[derive(Clone, Default)]
pub struct Protocols {
    /// Accepts the connections that begin with a TLS handshake.
    pub tls: Option<TlsServer>,
    /// Receives the connections that begin with [`LINK_START`].
    pub links: Option<mpsc::Sender<Accepted>>,
}

/// A new connection, with its slot of the connection limit.
pub struct Accepted {
    /// The connection.
    pub stream: AnyStream,
    /// The open requests of the connection, which suspend its timeouts.
    pub requests: Arc<ConnectionRequests>,
    /// The connection limit of the server, against which each call on the link counts.
    pub usage: ConnectionUsage,
    pub(crate) permit: Option<ConnectionPermit>,
}

/// A connection that is ready for HTTP, whether it uses TLS, and its slot.
pub(crate) type Opened = (AnyStream, Transport, Option<ConnectionPermit>);

impl Protocols {
    /// Makes a connection ready for HTTP. Returns `None` for a link, which is handed over.
    pub(crate) async fn open(self, mut accepted: Accepted) -> io::Result<Option<Opened>> {
        let mut first = None;
        if self.tls.is_some() || self.links.is_some() {
            let (byte, stream) = PeekedStream::peek(accepted.stream).await?;
            first = byte;
            accepted.stream = Box::new(stream);
        }
        Ok(match (first, self.tls, self.links) {
            (Some(TLS_HANDSHAKE), Some(tls), _) => {
                let stream = tls.accept(accepted.stream, &accepted.requests).await?;
                Some((stream, Transport::Tls, accepted.permit))
            }
            (Some(LINK_START), _, Some(links)) => {
                // If the channel is full, the link is closed, and its router tries again.
                let _ = links.try_send(accepted);
                None
            }
            _ => Some((accepted.stream, Transport::Plain, accepted.permit)),
        })
    }
}
