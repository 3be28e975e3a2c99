//! Opens the connections of a regional router to its nodes, and decides which of them are encrypted.
//!
//! The choice depends only on the router's configuration and the node's address. No response of a node, which anybody
//! on the network could forge, makes the router give up encryption.

use std::io;
use std::time::Duration;

use tokio::time::{Instant, timeout_at};
use zonemq_edge::router_tls::RouterTls;
use zonemq_queue::cluster::requester::Transport;
use zonemq_world::{Address, AnyNetwork, AnyStream, Network};

pub(crate) const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

/// Whether a router that has a cluster key encrypts its connections to nodes that are not on a loopback address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NodeEncryption {
    /// Always.
    Required,
    /// If the node accepts that, while a cluster gets its first key.
    Preferred,
    /// Never, as in the simulator.
    Off,
}

/// Why there is no connection to a node.
#[derive(Debug, thiserror::Error)]
pub(crate) enum DialError {
    #[error(transparent)]
    Unreachable(io::Error),
    #[error("no connection in time")]
    TimedOut,
    /// The text leaves out the source, which varies from probe to probe, and would fill the log.
    #[error("it refuses encryption, so it has another --cluster-key, none, or a release before 0.9.0")]
    Handshake(#[source] io::Error),
}

#[derive(Clone)]
pub(crate) struct Dialer {
    pub(crate) network: AnyNetwork,
    /// `None` if the router has no key.
    pub(crate) tls: Option<RouterTls>,
    pub(crate) encryption: NodeEncryption,
}

impl Dialer {
    /// The transports that may be used for this node, the preferred one first.
    pub(crate) fn transports(&self, node: &Address) -> &'static [Transport] {
        match self.tls.as_ref().map(|_| self.encryption) {
            None | Some(NodeEncryption::Off) => &[Transport::Plain],
            // Behind the forwarded port of a container, a node sees another machine, and refuses a plain connection.
            _ if node.is_loopback() => &[Transport::Plain, Transport::Tls],
            Some(NodeEncryption::Preferred) => &[Transport::Tls, Transport::Plain],
            Some(NodeEncryption::Required) => &[Transport::Tls],
        }
    }

    /// Opens a connection that is reset when it is dropped.
    pub(crate) async fn dial(&self, node: &Address, transport: Transport) -> Result<AnyStream, DialError> {
        debug_assert!(self.transports(node).contains(&transport), "only an allowed transport is used");
        let deadline = Instant::now() + CONNECT_TIMEOUT;
        let connected = timeout_at(deadline, self.network.connect_abortive(node)).await;
        let stream = connected.map_err(|_| DialError::TimedOut)?.map_err(DialError::Unreachable)?;
        let Some(tls) = self.tls.as_ref().filter(|_| transport == Transport::Tls) else {
            return Ok(stream);
        };
        let encrypted = timeout_at(deadline, Box::pin(tls.connect(stream))).await;
        encrypted.map_err(|_| DialError::TimedOut)?.map_err(DialError::Handshake)
    }
}
