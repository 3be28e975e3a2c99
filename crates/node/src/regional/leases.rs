//! The [leases](Lease) of routers at a node.
//!
//! All requests of a router share one lease, which each request and each probe renews. When the router gives up a
//! request, it takes a new lease, and the old one expires.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;
use zonemq_raft::timing::millis;
use zonemq_raft::{Grant, Lease};

/// A [`Grant`] as a router sends it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RouterGrant {
    pub(super) lease: u64,
    /// On the clock that the node has reported.
    pub(super) at_millis: u64,
    pub(super) valid_millis: u64,
}

/// A router's estimate of the clock may be ahead by so many milliseconds.
const ROUNDING: u64 = 10;

#[derive(Debug)]
pub(crate) struct RouterLeases {
    started: Instant,
    /// Random, so that a grant for another process at this address is invalid.
    first_reading: u64,
    by_number: Mutex<BTreeMap<u64, Lease>>,
}

impl RouterLeases {
    pub(crate) fn new(random: u64) -> RouterLeases {
        // JSON can express it.
        RouterLeases {
            started: Instant::now(),
            first_reading: random >> 12,
            by_number: Mutex::default(),
        }
    }

    pub(super) fn clock_millis(&self) -> u64 {
        self.first_reading + millis(self.started.elapsed())
    }

    /// Returns the lease of a request, after its grant has renewed it.
    pub(crate) fn renew(&self, grant: RouterGrant) -> Lease {
        let mut all = self.by_number.lock();
        if !all.contains_key(&grant.lease) {
            all.retain(|_, lease| lease.is_shared());
        }
        let lease = all.entry(grant.lease).or_default();
        if (self.first_reading..=self.clock_millis() + ROUNDING).contains(&grant.at_millis) {
            lease.renew(Grant {
                at: Instant::now().min(
                    self.started + Duration::from_millis(grant.at_millis - self.first_reading),
                ),
                valid_for: Duration::from_millis(grant.valid_millis).min(Lease::LIMIT),
            });
        }
        lease.clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_a_recent_grant_for_the_same_lease_and_process_renews() {
        let leases = RouterLeases::new(1 << 60);
        let grant = |lease, at_millis| {
            leases.renew(RouterGrant {
                lease,
                at_millis,
                valid_millis: 500,
            })
        };
        let sent = leases.clock_millis();
        tokio::time::sleep(Duration::from_secs(2)).await;
        let (late, now) = (grant(1, sent), leases.clock_millis());
        for (lease, at) in [(2, now), (1, 7), (1, u64::MAX)] {
            grant(lease, at);
            assert!(!late.is_valid());
        }
        grant(1, now);
        assert!(late.is_valid());
    }
}
