//! Tests the speed of the judge on a long history.

use std::assert_matches;
use std::time::Instant;

use crate::builder::{HistoryBuilder, fifo};
use zonemq_history::{Verdict, judge};

/// The number of messages, each of which takes three calls. Only the optimized build has to be fast, so only it gets
/// the full number.
const MESSAGES: u64 = if cfg!(debug_assertions) { 1_000 } else { 100_000 };
const GROUPS: u64 = 100;
const CALLS_A_SECOND: f64 = 100_000.0;

#[test]
fn long_history_is_checked_within_seconds() {
    let mut builder = HistoryBuilder::with("q", fifo());
    for number in 0..MESSAGES {
        let body = format!("m{number}");
        let group = format!("g{}", number % GROUPS);
        builder.send_to_group("q", &group, &body, number);
        let handles = builder.receive_from_group("q", &group, &[(&body, number)]);
        builder.delete("q", &handles[0]);
    }
    builder.drained("q");
    let history = builder.build();
    let started = Instant::now();
    let verdict = judge(&history);
    let took = started.elapsed();
    #[expect(clippy::cast_precision_loss, reason = "far below 2^52")]
    let rate = history.calls().len() as f64 / took.as_secs_f64();
    println!("{} calls in {took:?}: {rate:.0}/s", history.calls().len());
    assert_matches!(verdict, Verdict::Pass(_));
    assert!(cfg!(debug_assertions) || rate > CALLS_A_SECOND);
}
