//! A clock for tests that pause tokio's time.

use std::time::Duration;

use tokio::time::Instant;
use zonemq_world::{AnyClock, Clock};

#[derive(Clone)]
struct TokioClock(Instant);

impl Clock for TokioClock {
    fn now_millis(&self) -> u64 {
        unreachable!("leases read no wall clock")
    }

    fn elapsed(&self) -> Duration {
        self.0.elapsed()
    }
}

/// A clock that advances with tokio's time.
pub(crate) fn clock() -> AnyClock {
    AnyClock::new(TokioClock(Instant::now()))
}
