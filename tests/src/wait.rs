//! Polls for a state that no event announces.

use std::fmt::Debug;
use std::time::{Duration, Instant};

/// Enough for a debug build on a small, busy machine.
const TIMEOUT: Duration = Duration::from_mins(1);
/// Many polls start a process.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Polls until the condition holds.
pub async fn until(what: &str, is_so: impl AsyncFnMut() -> bool) {
    until_seen(what, is_so, |is_so| *is_so).await;
}

/// Polls a value until it meets the condition, and returns it.
pub async fn until_seen<T: Debug>(what: &str, mut look: impl AsyncFnMut() -> T, is_so: impl Fn(&T) -> bool) -> T {
    let deadline = Instant::now() + TIMEOUT;
    loop {
        let seen = look().await;
        if is_so(&seen) {
            return seen;
        }
        assert!(Instant::now() < deadline, "not in time: {what}: {seen:#?}");
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
