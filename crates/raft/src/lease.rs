//! Leases keep a request out of the log once its caller has given up, even if the cancellation is lost or late.
//!
//! A request that comes from another process has a lease. It holds the latest time, on the monotonic clock of this node,
//! at which the process that answers the client is known to have waited for the reply. No wall clock is involved.
//!
//! Each such piece of evidence is a [`Grant`]. Within 0.5 s of it, plus two round trips for each hop, the request goes
//! on. After that, it waits for a renewal before its next step. Four seconds after the last grant, it is dropped even
//! if it already waits for its log entry. With one hop whose round trip takes 50 ms, a grant is valid for 0.6 s.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::{Instant, timeout};
use zonemq_bug_injection::{Bug, is_injected};

tokio::task_local! {
    /// The lease of the running request. It is task-local, so that no path to a log can leave it out.
    static CURRENT: Option<Lease>;
}

/// Evidence that a request is still wanted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Grant {
    /// The time at which the caller is known to have still waited.
    pub at: Instant,
    /// How long after `at` the request goes on without waiting for a renewal. It grows with the round trips on the
    /// request's path, up to [`Lease::LIMIT`].
    pub valid_for: Duration,
}

impl Grant {
    /// The grant of a caller in this process.
    pub fn now() -> Grant {
        Grant {
            at: Instant::now(),
            valid_for: Lease::SHORTEST,
        }
    }

    /// This grant as it counts on the other side of a link: valid for two more round trips, one for its own way and one
    /// for that of the next grant.
    #[must_use]
    pub fn across(self, round_trip: Duration) -> Grant {
        Grant {
            valid_for: (self.valid_for + 2 * round_trip).min(Lease::LIMIT),
            ..self
        }
    }
}

/// A lease was not renewed in time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the caller has not confirmed that it still waits")]
pub struct Expired;

/// The lease of some requests. It is invalid until its first grant. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct Lease(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    grant: Mutex<Option<Grant>>,
    renewed: Notify,
}

impl Lease {
    /// No request is proposed later than this after its last grant.
    pub const LIMIT: Duration = Duration::from_secs(4);
    /// How long a grant is valid before any round trip is added. On fast links, it ends before the regional router
    /// gives up a silent node.
    const SHORTEST: Duration = Duration::from_millis(500);

    /// Runs a request under its lease. Tasks that it spawns have none.
    pub fn scope<F: Future>(lease: Option<Lease>, request: F) -> impl Future<Output = F::Output> {
        let is_ignored = is_injected(Bug::LeaseIgnored) || is_injected(Bug::LateRequestExecuted);
        CURRENT.scope(lease.filter(|_| !is_ignored), request)
    }

    /// The lease of the running request. `None` if its caller is in this process.
    pub fn current() -> Option<Lease> {
        CURRENT.try_with(Clone::clone).ok().flatten()
    }

    /// Waits until the running request may go on, for [`LIMIT`](Self::LIMIT) at most.
    pub async fn until_valid() -> Result<(), Expired> {
        match Lease::current().filter(|it| !it.is_valid()) {
            None => Ok(()),
            Some(lease) => Box::pin(timeout(Lease::LIMIT, lease.until_renewed()))
                .await
                .map_err(|_| Expired),
        }
    }

    async fn until_renewed(self) {
        loop {
            let renewed = self.0.renewed.notified();
            if self.is_valid() {
                return;
            }
            renewed.await;
        }
    }

    /// Stores a grant, unless it is older than the last one, and wakes the requests that wait for it.
    pub fn renew(&self, grant: Grant) {
        let mut known = self.0.grant.lock();
        if known.is_none_or(|it| it.at <= grant.at) {
            *known = Some(grant);
        }
        drop(known);
        self.0.renewed.notify_waiters();
    }

    pub(crate) fn grant(&self) -> Option<Grant> {
        *self.0.grant.lock()
    }

    /// Whether a request may take its next step without a renewal.
    pub fn is_valid(&self) -> bool {
        self.grant()
            .is_some_and(|it| it.at.elapsed() < it.valid_for.min(Lease::LIMIT))
    }

    /// Whether the last grant is [`LIMIT`](Self::LIMIT) old, so that even a request that already waits for its entry
    /// must be dropped.
    pub(crate) fn has_expired(&self) -> bool {
        self.grant()
            .is_none_or(|it| it.at.elapsed() >= Lease::LIMIT)
    }

    /// Whether this lease has a clone, which a running request may hold.
    pub fn is_shared(&self) -> bool {
        Arc::strong_count(&self.0) > 1
    }
}

/// A lower bound for the monotonic clock of another process. It is only a bound, because each reading has aged on its
/// way here.
#[derive(Clone, Copy, Debug)]
pub struct RemoteClock {
    millis: u64,
    read_at: Instant,
}

impl RemoteClock {
    /// Starts from a reading, in milliseconds, that has just arrived.
    pub fn new(millis: u64) -> RemoteClock {
        RemoteClock {
            millis,
            read_at: Instant::now(),
        }
    }

    /// Whether a new reading is needed, because the bound has fallen behind by a noticeable part of a lease.
    pub(crate) fn is_stale(self) -> bool {
        self.read_at.elapsed() > Duration::from_mins(1)
    }

    /// The least that the other clock shows now, assuming that it is at most 0.1 % slower than the clock of this
    /// process.
    pub fn millis(self) -> u64 {
        let since = crate::timing::millis(self.read_at.elapsed());
        self.millis.saturating_add(since - since / 1_000)
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::sleep;

    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[tokio::test(start_paused = true)]
    async fn a_late_request_waits_for_a_fresh_grant_and_fails_without_one() {
        let (lease, old) = (Lease::default(), Grant::now());
        let request = || Lease::scope(Some(lease.clone()), Lease::until_valid());
        let renew_later = async |grant: &dyn Fn() -> Grant| {
            sleep(SECOND).await;
            lease.renew(grant());
        };
        let stale = || old;
        assert_eq!(tokio::join!(request(), renew_later(&stale)).0, Err(Expired));
        assert_eq!(tokio::join!(request(), renew_later(&Grant::now)).0, Ok(()));
    }

    #[tokio::test(start_paused = true)]
    async fn slow_links_lengthen_a_lease_only_up_to_the_limit() {
        let lease = Lease::default();
        lease.renew(Grant::now().across(SECOND).across(60 * SECOND));
        sleep(Lease::LIMIT * 9 / 10).await;
        assert!(lease.is_valid() && !lease.has_expired());
        sleep(Lease::LIMIT / 10).await;
        assert!(!lease.is_valid() && lease.has_expired());
    }
}
