//! Leases keep a request out of the log once its caller has given up, even if the cancellation is lost or late.
//!
//! A request that comes from another process has a lease. The lease holds the latest time at which the process that
//! answers the client is known to have been waiting for the reply. That time is a reading of this node's
//! [`Clock::elapsed`], because the wall clock can jump, and the monotonic clock stands still while the machine sleeps.
//!
//! Each confirmation that the caller is still waiting is a [`Grant`]. For 0.5 s after a grant, plus two round trips for
//! each hop, the request proceeds. After that, it waits for a renewal before its next step. Four seconds after the last
//! grant, the request is dropped even if it already waits for its log entry. With one hop whose round trip takes 50 ms,
//! a grant is valid for 0.6 s.

use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::{Instant, timeout};
use zonemq_bug_injection::{Bug, is_injected};
use zonemq_world::{AnyClock, Clock, millis};

tokio::task_local! {
    /// The lease of the running request. It is task-local, so that no path to a log can leave it out.
    static CURRENT: Option<Lease>;
}

/// Evidence that a request is still wanted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Grant {
    /// The time at which the caller is known to have still waited, on the clock of the lease.
    pub at: Duration,
    /// How long after `at` the request goes on without waiting for a renewal. It grows with the round trips on the
    /// request's path, up to [`Lease::LIMIT`].
    pub valid_for: Duration,
}

impl Grant {
    /// The grant of a caller in this process, which waits at this time.
    pub fn new(at: Duration) -> Grant {
        Grant { at, valid_for: Lease::SHORTEST }
    }

    /// This grant as it counts on the other side of a link: valid for two more round trips, one for its own way and one
    /// for that of the next grant.
    #[must_use]
    pub fn across(self, round_trip: Duration) -> Grant {
        Grant { valid_for: (self.valid_for + 2 * round_trip).min(Lease::LIMIT), ..self }
    }
}

/// A lease was not renewed in time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the caller has not confirmed that it still waits")]
pub struct Expired;

/// The lease of some requests. It is invalid until its first grant. Clones share it.
#[derive(Clone, Debug)]
pub struct Lease(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    clock: AnyClock,
    grant: Mutex<Option<Grant>>,
    renewed: Notify,
}

impl Lease {
    /// No request is proposed later than this after its last grant.
    pub const LIMIT: Duration = Duration::from_secs(4);
    /// How long a grant is valid before any round trip is added. On fast links, it ends before the regional router
    /// gives up a silent node.
    pub const SHORTEST: Duration = Duration::from_millis(500);

    /// A lease whose grants are dated on this clock.
    pub fn new(clock: AnyClock) -> Lease {
        Lease(Arc::new(Shared { clock, grant: Mutex::default(), renewed: Notify::new() }))
    }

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
            Some(lease) => Box::pin(lease.until(Lease::is_valid)).await,
        }
    }

    /// Waits until the caller is known to have still waited at this time, for [`LIMIT`](Self::LIMIT) at most.
    pub async fn until_granted_at(&self, time: Duration) -> Result<(), Expired> {
        self.until(|lease| lease.grant().is_some_and(|it| it.at >= time)).await
    }

    async fn until(&self, is_met: impl Fn(&Lease) -> bool) -> Result<(), Expired> {
        let met = async {
            loop {
                let renewed = self.0.renewed.notified();
                if is_met(self) {
                    return;
                }
                renewed.await;
            }
        };
        timeout(Lease::LIMIT, met).await.map_err(|_| Expired)
    }

    /// The time on the clock of this lease.
    pub fn now(&self) -> Duration {
        self.0.clock.elapsed()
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

    fn grant(&self) -> Option<Grant> {
        *self.0.grant.lock()
    }

    /// The age of the last grant, and for how long that is valid.
    pub fn age_and_validity(&self) -> Option<(Duration, Duration)> {
        let grant = self.grant()?;
        Some((self.now().saturating_sub(grant.at), grant.valid_for))
    }

    /// Whether a request may take its next step without a renewal.
    pub fn is_valid(&self) -> bool {
        self.age_and_validity().is_some_and(|(age, valid_for)| age < valid_for.min(Lease::LIMIT))
    }

    /// Whether the last grant is [`LIMIT`](Self::LIMIT) old, so that even a request that already waits for its entry
    /// must be dropped.
    pub fn has_expired(&self) -> bool {
        self.is_older_than(Lease::LIMIT)
    }

    /// Whether the last grant has at least this age, or there is none.
    pub fn is_older_than(&self, min_age: Duration) -> bool {
        self.age_and_validity().is_none_or(|(age, _)| age >= min_age)
    }

    /// Whether this lease has a clone, which a running request may hold.
    pub fn is_shared(&self) -> bool {
        Arc::strong_count(&self.0) > 1
    }
}

/// A lower bound for the lease clock of another process. It is only a bound, because each reading has aged on its way
/// here. It advances with the monotonic clock, so a sleep of this machine only lowers it until the next reading.
#[derive(Clone, Copy, Debug)]
pub struct RemoteClock {
    millis: u64,
    read_at: Instant,
}

impl RemoteClock {
    /// Starts from a reading, in milliseconds, that has just arrived.
    pub fn new(millis: u64) -> RemoteClock {
        RemoteClock { millis, read_at: Instant::now() }
    }

    /// Whether a new reading is needed, because the bound has fallen behind by a noticeable part of a lease.
    pub fn is_stale(self) -> bool {
        self.read_at.elapsed() > Duration::from_mins(1)
    }

    /// The lowest value that the other clock can show now, assuming that it is at most 0.1 % slower than the clock of
    /// this process.
    pub fn millis(self) -> u64 {
        let since = millis(self.read_at.elapsed());
        self.millis.saturating_add(since - since / 1_000)
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::sleep;

    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    /// The clock of a machine whose monotonic clock is that of tokio.
    #[derive(Clone)]
    struct TestClock {
        started: Instant,
        slept: Arc<Mutex<Duration>>,
    }

    impl Clock for TestClock {
        fn now_millis(&self) -> u64 {
            unreachable!("leases read no wall clock")
        }

        fn elapsed(&self) -> Duration {
            self.started.elapsed() + *self.slept.lock()
        }
    }

    fn clock_with_sleep(slept: Arc<Mutex<Duration>>) -> AnyClock {
        let started = Instant::now();
        AnyClock::new(TestClock { started, slept })
    }

    /// The clock of a machine that never sleeps.
    fn clock() -> AnyClock {
        clock_with_sleep(Arc::default())
    }

    #[tokio::test(start_paused = true)]
    async fn a_lease_expires_while_its_machine_sleeps() {
        let slept = Arc::new(Mutex::default());
        let lease = Lease::new(clock_with_sleep(slept.clone()));
        lease.renew(Grant::new(lease.now()));
        assert!(lease.is_valid());
        *slept.lock() = Lease::LIMIT;
        assert!(!lease.is_valid() && lease.has_expired());
    }

    #[tokio::test(start_paused = true)]
    async fn a_late_request_waits_for_a_fresh_grant_and_fails_without_one() {
        let lease = Lease::new(clock());
        let fresh = || Grant::new(lease.now());
        let old = fresh();
        let request = || Lease::scope(Some(lease.clone()), Lease::until_valid());
        let renew_later = async |grant: &dyn Fn() -> Grant| {
            sleep(SECOND).await;
            lease.renew(grant());
        };
        let stale = || old;
        assert_eq!(tokio::join!(request(), renew_later(&stale)).0, Err(Expired));
        assert_eq!(tokio::join!(request(), renew_later(&fresh)).0, Ok(()));
    }

    #[tokio::test(start_paused = true)]
    async fn slow_links_lengthen_a_lease_only_up_to_the_limit() {
        let lease = Lease::new(clock());
        lease.renew(Grant::new(lease.now()).across(SECOND).across(60 * SECOND));
        sleep(Lease::LIMIT * 9 / 10).await;
        assert!(lease.is_valid() && !lease.has_expired());
        sleep(Lease::LIMIT / 10).await;
        assert!(!lease.is_valid() && lease.has_expired());
    }
}
