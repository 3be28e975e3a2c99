//! Limits repeated log messages: refused peers and clients with failing requests retry at once.

use std::collections::BTreeMap;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// The same message is logged again after this time.
const REPEAT_AFTER: Duration = Duration::from_mins(10);
/// The most different messages that are logged within `REPEAT_AFTER`. Unknown peers can cause any number of them.
const MAX_MESSAGES: usize = 16;

/// The messages that were logged recently, each with the time when it was logged.
#[derive(Debug, Default)]
pub struct LogThrottle(Mutex<BTreeMap<String, Instant>>);

impl LogThrottle {
    /// Whether this message should be logged now.
    pub fn admits(&self, message: &str) -> bool {
        let mut logged = self.0.lock();
        logged.retain(|_, at| at.elapsed() < REPEAT_AFTER);
        if logged.len() >= MAX_MESSAGES || logged.contains_key(message) {
            return false;
        }
        logged.insert(message.to_owned(), Instant::now());
        true
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn repeated_log_messages_are_throttled_to_one_in_ten_minutes() {
        let throttle = LogThrottle::default();
        let logged = |throttle: &LogThrottle| ["a", "b", "a"].map(|message| throttle.admits(message));
        assert_eq!(logged(&throttle), [true, true, false]);
        advance(REPEAT_AFTER / 2).await;
        assert_eq!(logged(&throttle), [false; 3]);
        let more = (0..100).filter(|number| throttle.admits(&number.to_string()));
        assert_eq!(more.count(), MAX_MESSAGES - 2);
        advance(REPEAT_AFTER / 2).await;
        assert_eq!(logged(&throttle), [true, true, false]);
    }
}
