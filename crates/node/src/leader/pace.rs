//! Limits how often a receive is repeated. Each attempt may cost a log entry, and nothing proves that a queue which looks
//! ready will ever return a message.
//!
//! The first 16 attempts are free, and each 50 ms since the start earns one more: after 20 empty attempts, the next one
//! is made no earlier than 200 ms after the start.

use std::time::Duration;

use tokio::time::{Instant, sleep_until};

/// The number of empty attempts without any delay. Losing a message to a faster receiver is normal.
const FREE_ATTEMPTS: u32 = 16;
/// The time in which a receive earns one more attempt.
const INTERVAL: Duration = Duration::from_millis(50);

/// The attempts of one receive that have found nothing.
#[derive(Debug)]
pub(crate) struct Pace {
    since: Instant,
    attempts: u32,
}

impl Pace {
    pub(crate) fn since(since: Instant) -> Pace {
        Pace { since, attempts: 0 }
    }

    /// Counts an attempt, and waits until the next one is allowed.
    pub(crate) async fn after_empty_attempt(&mut self) {
        self.attempts += 1;
        let allowed = self.since + INTERVAL * self.attempts.saturating_sub(FREE_ATTEMPTS);
        if allowed > Instant::now() {
            // Boxed, so that a waiting receiver does not carry the timer.
            Box::pin(sleep_until(allowed)).await;
        }
    }
}
