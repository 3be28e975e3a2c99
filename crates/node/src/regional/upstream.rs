//! A node as a router uses it: its idle connections, and whether to stop waiting for it.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};
use zonemq_world::{Address, AnyNetwork, Network};

use super::ranking::Reach;
use crate::http::client::Connection;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// Shorter than any time after which a node closes an idle connection. A request that crosses the close would fail.
const MAX_IDLE: Duration = Duration::from_secs(5);

/// The most recently used one is last. There are at most as many as clients have had requests open at once.
type Idle = Vec<(Instant, Connection)>;

pub(super) struct Upstream {
    pub(super) address: Address,
    network: AnyNetwork,
    idle: Mutex<Idle>,
    /// Its reach, while the router has left it.
    left: watch::Sender<Option<Reach>>,
}

impl Upstream {
    pub(super) fn new(network: AnyNetwork, address: Address) -> Upstream {
        Upstream {
            address,
            network,
            idle: Mutex::default(),
            left: watch::Sender::new(None),
        }
    }

    /// An idle connection, or a new one.
    pub(super) async fn connection(&self) -> Result<Connection, String> {
        let next_idle = || self.idle.lock().pop();
        while let Some((_, mut connection)) = next_idle() {
            if connection.is_open() {
                return Ok(connection);
            }
        }
        Box::pin(self.connect()).await
    }

    pub(super) async fn connect(&self) -> Result<Connection, String> {
        let connecting = timeout(CONNECT_TIMEOUT, self.network.connect(&self.address));
        let stream = connecting.await.map_err(|_| "no connection in time")?;
        Connection::open(stream.map_err(|error| error.to_string())?).await
    }

    /// Keeps a connection whose response has ended.
    pub(super) fn keep(&self, connection: Connection) {
        self.idle.lock().push((Instant::now(), connection));
    }

    /// Closes the idle connections that will not be used.
    pub(super) fn close_idle(&self, gets_requests: bool) {
        let is_kept = |since: &Instant| gets_requests && since.elapsed() < MAX_IDLE;
        self.idle.lock().retain(|(since, _)| is_kept(since));
    }

    /// Returns whether this is news. Only then are waiting requests woken.
    pub(super) fn set_left(&self, reach: Option<Reach>) -> bool {
        (self.left).send_if_modified(|left| std::mem::replace(left, reach) != reach)
    }

    /// Resolves when the node is left, and has less than the reach that a request needs.
    pub(super) async fn until_left(&self, needed: Reach) {
        let is_lacking = |left: &Option<Reach>| left.is_some_and(|reach| reach < needed);
        // The sender lives as long as `self`.
        let _ = self.left.subscribe().wait_for(is_lacking).await;
    }
}
