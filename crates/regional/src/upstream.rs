//! A regional router's state for one node: its link, its idle connections, the current lease (see
//! `node/src/routers/leases.rs`), and whether the router has left the node (see `ranking.rs`).

use std::io;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, timeout};
use zonemq_edge::client::Connection;
use zonemq_edge::connection_limit::SPARE_CONNECTIONS;
use zonemq_keys::RouterKey;
use zonemq_queue::cluster::requester::Transport;
use zonemq_requests::{Grant, RemoteClock};
use zonemq_world::{Address, AnyStream, millis};

use crate::caller::RouterGrant;
use crate::dialer::{CONNECT_TIMEOUT, DialError, Dialer};
use crate::link::client::Link;
use crate::ranking::Reach;

/// How long an idle connection is kept. This is shorter than a node keeps it, because a request that was sent just as
/// the node closed the connection would fail.
const MAX_IDLE: Duration = Duration::from_secs(5);

/// Idle connections with the time of their last use, the most recent last. There are at most as many as clients have had
/// requests open at once.
type Idle = Vec<(Instant, Connection)>;

pub(crate) struct Upstream {
    pub(crate) address: Address,
    dialer: Dialer,
    idle: Mutex<Idle>,
    /// The open link, if there is one.
    link: Mutex<Option<Arc<Link>>>,
    /// Notifies after each probe of a node that accepts links.
    accepts_link: Notify,
    /// The node's reach while the router has left it; `None` while the node is in use.
    left: watch::Sender<Option<Reach>>,
    /// The number of the current lease.
    lease: watch::Sender<u64>,
    probed: Mutex<Probed>,
}

/// The results of the last successful probe that the router needs for its requests to a node.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Probed {
    /// The index of the router's key that the node has accepted.
    pub(crate) key: usize,
    /// The transport that the node has accepted.
    pub(crate) transport: Option<Transport>,
    pub(crate) clock: Option<RemoteClock>,
    pub(crate) round_trip: Duration,
    pub(crate) accepts_link: bool,
    /// How many more connections the node would accept, less those that the router has opened since the probe.
    pub(crate) free_connections: Option<usize>,
}

impl Upstream {
    pub(crate) fn new(dialer: Dialer, address: Address, first_lease: u64) -> Upstream {
        Upstream {
            address,
            dialer,
            idle: Mutex::default(),
            link: Mutex::default(),
            accepts_link: Notify::new(),
            left: watch::Sender::new(None),
            lease: watch::Sender::new(first_lease),
            probed: Mutex::default(),
        }
    }

    pub(crate) fn set_probed(&self, probed: Probed) {
        *self.probed.lock() = probed;
        let link = self.link.lock().clone();
        match link {
            Some(link) => link.ping(self.grant()),
            None if probed.accepts_link => self.accepts_link.notify_waiters(),
            None => {}
        }
    }

    pub(crate) fn key(&self) -> usize {
        self.probed.lock().key
    }

    /// The grant that renews the current lease, for a request that is sent now. `None` if the node has not reported its
    /// clock.
    pub(crate) fn grant(&self) -> Option<RouterGrant> {
        let probed = *self.probed.lock();
        let at = Duration::from_millis(probed.clock?.millis());
        let grant = Grant::new(at).across(probed.round_trip);
        Some(RouterGrant {
            at_millis: millis(grant.at),
            valid_millis: millis(grant.valid_for),
            lease: *self.lease.borrow(),
        })
    }

    /// Switches to the next lease if `number` is the current one, because a request under it has been given up.
    pub(crate) fn end_lease(&self, number: u64) {
        self.lease.send_if_modified(|current| {
            let is_current = *current == number;
            *current = current.wrapping_add(is_current.into());
            is_current
        });
    }

    pub(crate) async fn until_lease_ends(&self, number: u64) {
        // The wait cannot fail, because `self` owns the sender.
        let _ = self.lease.subscribe().wait_for(|it| *it != number).await;
    }

    /// Whether a request would get a connection at once, while leaving [`SPARE_CONNECTIONS`] for operators.
    pub(crate) fn has_room(&self) -> bool {
        self.has_free_connections() || !self.idle.lock().is_empty()
    }

    fn has_free_connections(&self) -> bool {
        let free = self.probed.lock().free_connections;
        free.is_none_or(|it| it > SPARE_CONNECTIONS)
    }

    /// The link, if it is open and the node has room for a call.
    pub(crate) fn link(&self) -> Option<Arc<Link>> {
        let link = self.link.lock().clone();
        link.filter(|_| self.has_free_connections())
    }

    /// Keeps a link to the node open while the node accepts links and the router has not left it. Leaving the node
    /// resets the link, which discards the requests that have not arrived.
    pub(crate) async fn keep_link(&self, keys: &[RouterKey]) {
        loop {
            self.accepts_link.notified().await;
            let Some(key) = keys.get(self.key()) else {
                continue;
            };
            let serving = async {
                let opening = Link::open(self.dial(self.transport()).await.map_err(io::Error::other)?, key);
                let (link, driver) = timeout(CONNECT_TIMEOUT, opening).await??;
                *self.link.lock() = Some(link);
                io::Result::<()>::Err(driver.run().await)
            };
            tokio::select! {
                biased;
                () = self.until_left(Reach::Majority) => {}
                ended = serving => tracing::debug!(node = %self.address, ?ended, "a link ended"),
            }
            *self.link.lock() = None;
        }
    }

    /// An idle connection, or a new one.
    pub(crate) async fn connection(&self) -> Result<Connection, String> {
        let next_idle = || self.idle.lock().pop();
        while let Some((_, mut connection)) = next_idle() {
            if connection.is_open() {
                return Ok(connection);
            }
        }
        Box::pin(self.connect(self.transport())).await.map_err(|error| error.to_string())
    }

    /// The transports that may be used for this node, the preferred one first.
    pub(crate) fn transports(&self) -> &'static [Transport] {
        self.dialer.transports(&self.address)
    }

    /// The transport of the last successful probe, or else the preferred one.
    pub(crate) fn transport(&self) -> Transport {
        self.probed.lock().transport.unwrap_or(self.transports()[0])
    }

    pub(crate) async fn connect(&self, transport: Transport) -> Result<Connection, DialError> {
        let opened = Connection::open(self.dial(transport).await?).await;
        opened.map_err(|why| DialError::Unreachable(io::Error::other(why)))
    }

    async fn dial(&self, transport: Transport) -> Result<AnyStream, DialError> {
        if let Some(free) = &mut self.probed.lock().free_connections {
            *free = free.saturating_sub(1);
        }
        self.dialer.dial(&self.address, transport).await
    }

    /// Avoids the node until its next probe, since it has refused a call.
    pub(crate) fn note_refusal(&self) {
        self.probed.lock().free_connections = Some(0);
    }

    /// Returns a connection to the idle pool, after its response has been read completely.
    pub(crate) fn keep(&self, connection: Connection) {
        self.idle.lock().push((Instant::now(), connection));
    }

    /// Closes the connections that have been idle too long, or all idle ones if the node gets no requests.
    pub(crate) fn close_idle(&self, gets_requests: bool) {
        let is_kept = |since: &Instant| gets_requests && since.elapsed() < MAX_IDLE;
        self.idle.lock().retain(|(since, _)| is_kept(since));
    }

    /// Records whether the router has left the node. Returns whether that has changed; only then are waiting requests
    /// woken.
    pub(crate) fn set_left(&self, reach: Option<Reach>) -> bool {
        debug_assert_ne!(reach, Some(Reach::Majority), "a node that reaches the majority is never left");
        let has_changed = self.left.send_if_modified(|left| std::mem::replace(left, reach) != reach);
        if has_changed && reach == Some(Reach::Nowhere) {
            // End the lease. An unreachable node may have missed the TCP reset of a receiver that hung up, and a reset is
            // never retransmitted.
            self.lease.send_modify(|it| *it = it.wrapping_add(1));
        }
        has_changed
    }

    /// Resolves when the router has left the node, and the node's reach is less than `needed`.
    pub(crate) async fn until_left(&self, needed: Reach) {
        debug_assert!(needed > Reach::Nowhere, "every request stops waiting for a node that is silent");
        let is_insufficient = |left: &Option<Reach>| left.is_some_and(|reach| reach < needed);
        // The wait cannot fail, because `self` owns the sender.
        let _ = self.left.subscribe().wait_for(is_insufficient).await;
    }
}
