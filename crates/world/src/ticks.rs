//! Timer coalescing: the periodic tasks of a process wake up at the same moments.
//!
//! An idle node spends more CPU time on waking up than on its checks. With periods that divide each other, such as half a
//! second and a second, a dozen tasks cost as much as one.

use std::time::Duration;

use tokio::time::{Instant, Interval, MissedTickBehavior, Sleep, interval_at, sleep_until};

use crate::millis;

/// The moment from which the periods of several tasks are counted.
#[derive(Clone, Copy, Debug)]
pub struct Ticks {
    origin: Instant,
}

impl Ticks {
    /// Counts periods from now.
    pub fn start() -> Ticks {
        let origin = Instant::now();
        Ticks { origin }
    }

    /// The next multiple of `period` since the start. It lies in the future, and at most one period ahead.
    pub fn next(self, period: Duration) -> Instant {
        let period = millis(period).max(1);
        let passed = millis(self.origin.elapsed()) / period;
        self.origin + Duration::from_millis((passed + 1) * period)
    }

    /// Sleeps until the [next](Self::next) multiple of `period`.
    pub fn sleep(self, period: Duration) -> Sleep {
        sleep_until(self.next(period))
    }

    /// An interval on the multiples of `period`, which leaves out the ticks that it has missed.
    pub fn every(self, period: Duration) -> Interval {
        let mut ticks = interval_at(self.next(period), period);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
        ticks
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::sleep;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn tasks_that_pause_at_different_times_wake_up_together() {
        let ticks = Ticks::start();
        let began = Instant::now();
        let woken_at = async |busy, period| {
            sleep(Duration::from_millis(busy)).await;
            ticks.sleep(Duration::from_millis(period)).await;
            millis(began.elapsed())
        };
        let woken = tokio::join!(woken_at(0, 1_000), woken_at(500, 500), woken_at(999, 250));
        assert_eq!(woken, (1_000, 1_000, 1_000));
    }
}
