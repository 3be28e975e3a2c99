//! Lets a change of the faults wait until the regional routers know of it. They learn from their probes which services
//! fail, and whether chaos is on.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::timeout;

/// Somewhat longer than the pause between two probes of a router.
const PROBE_TIMEOUT: Duration = Duration::from_millis(150);

/// The probes of routers at this node.
#[derive(Debug, Default)]
pub(super) struct Probes {
    arrived: Notify,
    has_router: AtomicBool,
}

impl Probes {
    pub(super) fn note(&self) {
        self.has_router.store(true, Ordering::Relaxed);
        self.arrived.notify_waiters();
    }

    /// Waits until a router has read a change, if one probes this node. A second probe shows that the router has
    /// processed the response to the first.
    pub(super) async fn until_routers_know(&self) {
        for _ in 0..2 {
            if !self.has_router.load(Ordering::Relaxed)
                || timeout(PROBE_TIMEOUT, self.arrived.notified()).await.is_err()
            {
                return;
            }
        }
    }
}
