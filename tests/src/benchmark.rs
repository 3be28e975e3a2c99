//! Upper limits on wall-clock time. A busy machine breaks any of them, so only `scripts/checks limits` enforces them.

use std::time::Duration;

/// Whether this run is the benchmark.
pub fn is_enforced() -> bool {
    std::env::var_os("ZONEMQ_TIME_LIMITS").is_some()
}

/// Prints a measured time. In the benchmark, it must not exceed the limit.
#[track_caller]
pub fn at_most(what: &str, took: Duration, limit: Duration) {
    println!("{what}: {took:.1?} (limit {limit:?})");
    if is_enforced() {
        assert!(took <= limit, "{what} took {took:?}");
    }
}
