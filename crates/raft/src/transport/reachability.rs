//! The state of a peer as one RPC client sees it: whether it answers, its round trips, and its clock.

use std::io;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;
use zonemq_requests::RemoteClock;
use zonemq_world::Address;

use crate::log_throttle::LogThrottle;
use crate::transport::frame::{Frame, FrameContent, TrafficClass};
use crate::transport::leases::FIRST_READING;
use crate::transport::peer::PeerAddresses;
use crate::transport::round_trips::RoundTrips;
use crate::transport::write_buffer::WriteBuffer;
use crate::types::NodeId;

/// The time of the first message that the peer has not responded to. Cancelling an RPC does not reset it: otherwise
/// short RPCs that time out one after the other would keep a dead connection open for ever.
#[derive(Debug, Default)]
pub(super) struct Unanswered(Mutex<Probe>);

/// The message from which the peer's silence is measured. While `is_unanswered`, it is the first message that was sent
/// after the peer's latest frame. Once the peer responds, `is_unanswered` is cleared and `sent_at` stays.
#[derive(Debug, Default)]
struct Probe {
    sent_at: Option<Instant>,
    is_unanswered: bool,
}

impl Unanswered {
    pub(super) fn asked(&self) {
        let mut probe = self.0.lock();
        if !std::mem::replace(&mut probe.is_unanswered, true) {
            probe.sent_at = Some(Instant::now());
        }
    }

    pub(super) fn heard(&self) {
        self.0.lock().is_unanswered = false;
    }

    pub(super) fn silence(&self) -> Duration {
        let probe = self.0.lock();
        let since = probe.sent_at.filter(|_| probe.is_unanswered);
        since.map_or(Duration::ZERO, |it| it.elapsed())
    }
}

/// Whether the peer can be reached. Changes are logged for one connection to each peer only.
#[derive(Debug)]
pub(crate) struct Reachability {
    pub(super) node: NodeId,
    is_logged: bool,
    is_lost: AtomicBool,
    closed_connections: AtomicU64,
    /// Why the latest connection could not be opened.
    dial_error: Mutex<Option<io::ErrorKind>>,
    refusals: LogThrottle,
    /// Whether the peer has answered the greeting on the current connection.
    is_greeted: AtomicBool,
    pub(super) unanswered: Unanswered,
    pub(crate) round_trips: RoundTrips,
    /// The state for dating [leases](zonemq_requests::Lease) on the latest connection. `None` if the peer's release has no
    /// leases.
    grant_state: Mutex<Option<GrantState>>,
}

/// The client's state for sending [grants](zonemq_requests::Grant), which are dated on the peer's clock.
#[derive(Debug)]
struct GrantState {
    connection: u64,
    clock: RemoteClock,
    /// The last grant, which holds for all calls until the next one.
    last_sent: Option<Frame>,
}

impl Reachability {
    pub(crate) fn new(node: NodeId, class: TrafficClass) -> Reachability {
        Reachability {
            node,
            is_logged: class == TrafficClass::Control,
            is_lost: AtomicBool::new(false),
            closed_connections: AtomicU64::new(0),
            dial_error: Mutex::default(),
            refusals: LogThrottle::default(),
            is_greeted: AtomicBool::new(false),
            unanswered: Unanswered::default(),
            round_trips: RoundTrips::new(),
            grant_state: Mutex::default(),
        }
    }

    /// The peer's number for the latest connection.
    pub(crate) fn connection(&self) -> Option<u64> {
        self.grant_state.lock().as_ref().map(|it| it.connection)
    }

    /// Begins the grants of a connection, if the peer has given it a number.
    pub(super) fn begin_granting(&self, connection: Option<u64>) {
        *self.grant_state.lock() = connection.map(|connection| GrantState {
            connection,
            clock: RemoteClock::new(FIRST_READING),
            last_sent: None,
        });
    }

    /// Stores a reading of the peer's clock that has just arrived.
    pub(super) fn note_clock(&self, millis: u64) {
        if let Some(grant_state) = &mut *self.grant_state.lock() {
            grant_state.clock = RemoteClock::new(millis);
        }
    }

    pub(super) fn write_grant(&self, (age_millis, valid_millis): (u64, u64), outgoing: &mut WriteBuffer) {
        if let Some(GrantState { clock, last_sent, .. }) = &mut *self.grant_state.lock() {
            let grant = Frame {
                rpc_id: clock.millis().saturating_sub(age_millis),
                content: FrameContent::Grant(valid_millis.try_into().unwrap_or(0)),
            };
            if last_sent.as_ref() != Some(&grant) {
                last_sent.insert(grant).write_to(outgoing);
            }
        }
    }

    /// Asks for a new reading of the peer's clock if the last one is stale. It sends a grant that is valid for no time,
    /// which the peer answers with a reading, and which the next call replaces.
    pub(super) fn refresh_clock(&self, outgoing: &mut WriteBuffer) {
        let is_stale = self.grant_state.lock().as_ref().is_some_and(|it| it.clock.is_stale());
        if is_stale {
            self.write_grant((0, 0), outgoing);
        }
    }

    /// Whether the peer is connected, and has not been silent for `limit` since it was sent something. Any frame counts
    /// as a response, so slow replies do not matter.
    pub(crate) fn answers_within(&self, limit: Duration) -> bool {
        self.is_greeted.load(Ordering::Relaxed) && self.unanswered.silence() < limit
    }

    /// Whether the peer is connected, and has responded to something that it was sent within `span`.
    pub(crate) fn has_answered_within(&self, span: Duration) -> bool {
        let probe = self.unanswered.0.lock();
        let is_recent = probe.sent_at.is_some_and(|it| it.elapsed() < span);
        self.is_greeted.load(Ordering::Relaxed) && is_recent && !probe.is_unanswered
    }

    /// Whether a connection has failed or could not be opened while RPCs waited, and no new one has been greeted since.
    pub(crate) fn is_lost(&self) -> bool {
        self.is_lost.load(Ordering::Relaxed)
    }

    /// How many connections were opened, and have ended since.
    pub(crate) fn closed_connections(&self) -> u64 {
        self.closed_connections.load(Ordering::Relaxed)
    }

    /// Whether the peer's machine has refused the latest connection, as it does when no process listens.
    pub(crate) fn refuses_connections(&self) -> bool {
        *self.dial_error.lock() == Some(io::ErrorKind::ConnectionRefused)
    }

    /// Whether the latest connection could not be opened, for any reason.
    pub(super) fn has_failed_to_dial(&self) -> bool {
        self.dial_error.lock().is_some()
    }

    pub(super) fn lost(&self, peer: &PeerAddresses, error: &io::Error) {
        // Log a new refusal even if the peer is already lost, because it says more than the earlier network error.
        let is_new_refusal = error.kind() == io::ErrorKind::Other && self.refusals.admits(&error.to_string());
        if (!self.is_lost.swap(true, Ordering::Relaxed) || is_new_refusal) && self.is_logged {
            let addresses: Vec<String> = peer.addresses().map(Address::to_string).collect();
            let address = addresses.join(", ");
            tracing::warn!(node = self.node, %address, %error, "cannot reach a node");
        }
    }

    pub(super) fn dialed(&self, error: Option<&io::Error>) {
        *self.dial_error.lock() = error.map(io::Error::kind);
    }

    pub(super) fn closed(&self) {
        self.is_greeted.store(false, Ordering::Relaxed);
        self.closed_connections.fetch_add(1, Ordering::Relaxed);
    }

    pub(super) fn met(&self) {
        self.is_greeted.store(true, Ordering::Relaxed);
        if self.is_lost() && self.is_lost.swap(false, Ordering::Relaxed) && self.is_logged {
            tracing::info!(node = self.node, "the node can be reached again");
        }
    }
}
