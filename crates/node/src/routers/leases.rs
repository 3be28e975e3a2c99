//! A node's table of the [leases](Lease) of regional routers.
//!
//! A request that a router has given up must not be executed much later, for example by a node that was paused. So a
//! request may enter the log only while its lease is valid. All HTTP requests from one router to this node share a lease, which
//! each request and each probe renews with a grant. When the router gives up a request, it switches to a new lease number,
//! and the old lease expires. A grant is dated on this node's own clock, which the router learns from its probes, so a
//! grant that was delayed on its way does not last longer.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use sha1::{Digest, Sha1};
use zonemq_regional::caller::RouterGrant;
use zonemq_requests::{Grant, Lease};
use zonemq_world::{AnyClock, Clock, millis};

/// How many milliseconds a router's estimate of this node's clock may be ahead. A grant from further ahead is ignored.
const MAX_CLOCK_LEAD_MILLIS: u64 = 10;

#[derive(Debug)]
pub(crate) struct RouterLeases {
    clock: AnyClock,
    started: Duration,
    /// The reading of the lease clock at `started`. It is random, so that a grant for an earlier process at this address is
    /// out of range.
    first_reading: u64,
    by_number: Mutex<BTreeMap<u64, Lease>>,
}

impl RouterLeases {
    /// `session` is the random id of this process. Any client can read the lease clock, so the clock starts at a hash
    /// of the id, which keeps the id secret.
    pub(crate) fn new(clock: AnyClock, session: u64) -> RouterLeases {
        let hash = Sha1::digest(session.to_be_bytes());
        let random = u64::from_be_bytes(std::array::from_fn(|at| hash[at]));
        // Only 52 random bits are used, so that the clock fits into a JSON number without rounding.
        RouterLeases { started: clock.elapsed(), clock, first_reading: random >> 12, by_number: Mutex::default() }
    }

    pub(super) fn clock_millis(&self) -> u64 {
        let reading = self.first_reading + millis(self.clock.elapsed().saturating_sub(self.started));
        debug_assert!(reading < (1 << 53), "the lease clock fits into a JSON number without rounding");
        reading
    }

    /// A lease without a grant.
    pub(crate) fn begin(&self) -> Lease {
        Lease::new(self.clock.clone())
    }

    /// Renews the lease that a grant names, and returns it.
    pub(crate) fn renew(&self, grant: RouterGrant) -> Lease {
        let mut leases = self.by_number.lock();
        if !leases.contains_key(&grant.lease) {
            // Before adding a lease, remove the leases that no request holds any more.
            leases.retain(|_, lease| lease.is_shared());
        }
        let lease = leases.entry(grant.lease).or_insert_with(|| self.begin());
        self.renew_this(lease, grant);
        lease.clone()
    }

    /// Renews a lease, unless the grant's time is implausible.
    pub(crate) fn renew_this(&self, lease: &Lease, grant: RouterGrant) {
        if (self.first_reading..=self.clock_millis() + MAX_CLOCK_LEAD_MILLIS).contains(&grant.at_millis) {
            lease.renew(Grant {
                at: lease.now().min(self.started + Duration::from_millis(grant.at_millis - self.first_reading)),
                valid_for: Duration::from_millis(grant.valid_millis).min(Lease::LIMIT),
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    #[derive(Clone, Default)]
    struct ManualClock(Arc<Mutex<Duration>>);

    impl Clock for ManualClock {
        fn now_millis(&self) -> u64 {
            unreachable!("leases read no wall clock")
        }

        fn elapsed(&self) -> Duration {
            *self.0.lock()
        }
    }

    #[test]
    fn only_a_recent_grant_for_the_same_lease_and_process_renews() {
        let clock = ManualClock::default();
        let leases = RouterLeases::new(AnyClock::new(clock.clone()), 1 << 60);
        let grant = |lease, at_millis| leases.renew(RouterGrant { lease, at_millis, valid_millis: 500 });
        let sent = leases.clock_millis();
        *clock.0.lock() += Duration::from_secs(2);
        let late = grant(1, sent);
        let now = leases.clock_millis();
        for (lease, at) in [(2, now), (1, 7), (1, u64::MAX)] {
            grant(lease, at);
            assert!(!late.is_valid());
        }
        grant(1, now);
        assert!(late.is_valid());
    }
}
