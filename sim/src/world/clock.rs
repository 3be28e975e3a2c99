//! The wall clock of a host, which may be wrong.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use zonemq_world::Clock;

use super::{EPOCH, elapsed};
use crate::world::coverage::Coverage;

/// The clock of a host: simulated time with an error. Clones share it.
#[derive(Clone, Debug)]
pub(crate) struct SimClock {
    /// Uptime of the machine at the start of the simulation.
    uptime: Duration,
    errors: Arc<Errors>,
    coverage: Coverage,
}

#[derive(Debug, Default)]
struct Errors {
    offset_millis: AtomicI64,
    drift_per_million: AtomicI64,
    drifts_since_millis: AtomicI64,
    was_changed: AtomicBool,
}

impl SimClock {
    pub(crate) fn new(uptime: Duration, coverage: &Coverage) -> SimClock {
        SimClock { uptime, errors: Arc::default(), coverage: coverage.clone() }
    }

    /// Sets the difference to the correct time.
    pub(crate) fn jump(&self, millis: i64) {
        self.errors.was_changed.fetch_or(millis != 0, Ordering::SeqCst);
        self.errors.offset_millis.store(millis, Ordering::SeqCst);
    }

    /// Sets the drift in microseconds per second.
    pub(crate) fn drift(&self, now: Duration, per_million: i64) {
        self.errors.was_changed.fetch_or(per_million != 0, Ordering::SeqCst);
        let now = millis(now);
        self.errors.offset_millis.fetch_add(self.drifted(now), Ordering::SeqCst);
        self.errors.drift_per_million.store(per_million, Ordering::SeqCst);
        self.errors.drifts_since_millis.store(now, Ordering::SeqCst);
    }

    /// Whether the clock has been wrong at any time.
    pub(crate) fn was_changed(&self) -> bool {
        self.errors.was_changed.load(Ordering::SeqCst)
    }

    /// Corrects the clock, like NTP.
    pub(crate) fn correct(&self) {
        self.errors.drift_per_million.store(0, Ordering::SeqCst);
        self.errors.offset_millis.store(0, Ordering::SeqCst);
    }

    fn drifted(&self, now_millis: i64) -> i64 {
        let since = self.errors.drifts_since_millis.load(Ordering::SeqCst);
        (now_millis - since) * self.errors.drift_per_million.load(Ordering::SeqCst) / 1_000_000
    }
}

fn millis(duration: Duration) -> i64 {
    i64::try_from(duration.as_millis()).unwrap_or(i64::MAX)
}

impl Clock for SimClock {
    fn now_millis(&self) -> u64 {
        let now = millis(elapsed());
        let error_millis = self.errors.offset_millis.load(Ordering::SeqCst) + self.drifted(now);
        if error_millis != 0 {
            self.coverage.add("clock: wrong readings", 1);
        }
        u64::try_from(millis(EPOCH) + now + error_millis).unwrap_or(0)
    }

    fn elapsed(&self) -> Duration {
        // Between two steps, no host is running, but the state of nodes is checked.
        let since_epoch = || SystemTime::now().duration_since(UNIX_EPOCH + EPOCH);
        let simulated = turmoil::sim_elapsed().or_else(|| since_epoch().ok());
        self.uptime + simulated.unwrap_or_default()
    }
}
