//! Limits how often a receive is repeated. Each attempt may cost a log entry, and nothing proves that a queue which looks
//! ready will ever return a message.

use std::time::Duration;

use tokio::time::{Instant, sleep_until};

/// Losing a message to a faster receiver is normal, and must not delay the next attempt.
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
