//! Upper limits on wall-clock time. A busy machine breaks any of them, so only `scripts/checks limits` enforces them.

use std::time::Duration;

/// Prints a measured time. In the benchmark, it must not exceed the limit.
#[track_caller]
pub fn at_most(what: &str, took: Duration, limit: Duration) {
    println!("{what}: {took:.1?} (limit {limit:?})");
    if std::env::var_os("ZONEMQ_TIME_LIMITS").is_some() {
        assert!(took <= limit, "{what} took {took:?}");
    }
}
