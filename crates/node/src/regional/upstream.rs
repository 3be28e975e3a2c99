//! A node as a router uses it: its connections, its lease, and whether to stop waiting for it.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};
use zonemq_raft::timing::millis;
use zonemq_raft::{Grant, RemoteClock};
use zonemq_world::{Address, AnyNetwork, Network};

use super::leases::RouterGrant;
use super::ranking::Reach;
use crate::http::client::Connection;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// Shorter than any time after which a node closes an idle connection. A request that crosses the close would fail.
const MAX_IDLE: Duration = Duration::from_secs(5);
const SPARE_CONNECTIONS: usize = 8;

/// The most recently used one is last. There are at most as many as clients have had requests open at once.
type Idle = Vec<(Instant, Connection)>;

pub(super) struct Upstream {
    pub(super) address: Address,
    network: AnyNetwork,
    idle: Mutex<Idle>,
    /// Its reach, while the router has left it.
    left: watch::Sender<Option<Reach>>,
    /// The number of the current lease.
    lease: watch::Sender<u64>,
    probed: Mutex<Probed>,
}

/// What the last probe has found out about the way to a node.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Probed {
    /// The position of the router's key that it has accepted.
    pub(super) key: usize,
    pub(super) clock: Option<RemoteClock>,
    pub(super) round_trip: Duration,
    /// Without those that the router has opened since. Release 0.3 does not tell.
    pub(super) free_connections: Option<usize>,
}

impl Upstream {
    pub(super) fn new(network: AnyNetwork, address: Address, first_lease: u64) -> Upstream {
        Upstream {
            address,
            network,
            idle: Mutex::default(),
            left: watch::Sender::new(None),
            lease: watch::Sender::new(first_lease),
            probed: Mutex::default(),
        }
    }

    pub(super) fn set_probed(&self, probed: Probed) {
        *self.probed.lock() = probed;
    }

    pub(super) fn key(&self) -> usize {
        self.probed.lock().key
    }

    /// The grant for a request that is sent now, if the node knows leases.
    pub(super) fn grant(&self) -> Option<RouterGrant> {
        let probed = *self.probed.lock();
        Some(RouterGrant {
            at_millis: probed.clock?.millis(),
            valid_millis: millis(Grant::now().across(probed.round_trip).valid_for),
            lease: *self.lease.borrow(),
        })
    }

    /// Stops renewing a lease, because a request under it is given up.
    pub(super) fn end_lease(&self, number: u64) {
        self.lease.send_if_modified(|current| {
            let is_current = *current == number;
            *current = current.wrapping_add(is_current.into());
            is_current
        });
    }

    pub(super) async fn until_lease_ends(&self, number: u64) {
        // The sender lives as long as `self`.
        let _ = self.lease.subscribe().wait_for(|it| *it != number).await;
    }

    /// Whether a request would get a connection at once, and leave some for operators.
    pub(super) fn has_room(&self) -> bool {
        !self.idle.lock().is_empty()
            || self
                .probed
                .lock()
                .free_connections
                .is_none_or(|it| it > SPARE_CONNECTIONS)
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
        if let Some(free) = &mut self.probed.lock().free_connections {
            *free = free.saturating_sub(1);
        }
        let connecting = timeout(
            CONNECT_TIMEOUT,
            self.network.connect_abortive(&self.address),
        );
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
        let is_news = (self.left).send_if_modified(|left| std::mem::replace(left, reach) != reach);
        if is_news && reach == Some(Reach::Nowhere) {
            // The node may have missed that a receiver has hung up: nobody repeats a reset.
            self.lease.send_modify(|it| *it = it.wrapping_add(1));
        }
        is_news
    }

    /// Resolves when the node is left, and has less than the reach that a request needs.
    pub(super) async fn until_left(&self, needed: Reach) {
        let is_lacking = |left: &Option<Reach>| left.is_some_and(|reach| reach < needed);
        // The sender lives as long as `self`.
        let _ = self.left.subscribe().wait_for(is_lacking).await;
    }
}
