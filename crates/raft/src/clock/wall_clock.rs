//! Log messages about a wall clock that is wrong.

use std::time::Duration;

/// A wall clock is reported if it differs from the queue time by more than this.
pub const MAX_CLOCK_OFFSET: Duration = Duration::from_mins(1);

/// Logs that the clock is wrong by this many seconds, or right again.
pub(super) fn log_offset(is_ahead: bool, seconds: u64, is_far: bool) {
    if !is_far {
        tracing::info!("the clock of this machine agrees with the queue time again");
    } else if is_ahead {
        tracing::warn!(
            "the clock of this machine is {seconds} s ahead of the queue time, which follows it by at most 86 s per \
             day: set the clock; if the clock is right, restart all nodes at once to set the queue time"
        );
    } else {
        tracing::warn!(
            "the clock of this machine is {seconds} s behind the queue time, which follows it by at most 86 s per \
             day and never goes back: set the clock; if the clock is right, timeouts are right as well"
        );
    }
}
