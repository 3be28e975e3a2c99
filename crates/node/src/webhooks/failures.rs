//! Decides when an HTTP endpoint counts as dead, so that its old messages are given up without further attempts.
//!
//! An endpoint is dead once its calls have failed for an hour without a success. The hour is the sum of the gaps between
//! failed calls, of which each counts for at most ten minutes. So two failures that are a day apart count as ten minutes,
//! while a failure every five minutes makes the endpoint dead after an hour.

use zonemq_queue::time::Millis;

/// How long an endpoint must fail to count as dead. SNS retries a message for an hour at most.
const HOUR_MILLIS: u64 = 3_600_000;
/// The maximum time that counts for the gap between two failures. A longer gap means that the endpoint was not called,
/// because there were no messages or the cluster was down.
const LONGEST_GAP_MILLIS: u64 = HOUR_MILLIS / 6;

/// A point in queue time (the replicated clock of the state machine), which is the sum of both fields.
#[derive(Clone, Copy, Debug)]
pub(super) struct Moment {
    /// The leader's clock, with which it stamps log entries.
    pub(super) stamp: Millis,
    /// The total by which tests have advanced the clock with `/admin/clock/advance`.
    pub(super) advanced_millis: u64,
}

/// The failed calls of this leader to one endpoint since the last success.
#[derive(Debug, Default)]
pub(super) struct Failures {
    /// The end of the last call, whatever its result.
    last_call: Option<Moment>,
    /// For how long calls have failed; `None` after a success.
    failing_millis: Option<u64>,
}

impl Failures {
    pub(super) fn succeeded(&mut self, now: Moment) {
        self.last_call = Some(now);
        self.failing_millis = None;
    }

    /// Records a failed call that ran from `began` to `now`, and adds the time since the previous failure.
    ///
    /// Time by which a test advances the clock counts only while a call hangs without a response. Any other advance just
    /// skips to the next retry, and the endpoint is not called meanwhile.
    pub(super) fn failed(&mut self, began: Moment, now: Moment, has_response: bool) {
        let last = self.last_call.replace(now);
        // Count from the previous failure, or from the start of this call, or from a concurrent success after that start.
        let since = last.filter(|it| self.failing_millis.is_some() || it.stamp > began.stamp);
        let since = since.unwrap_or(began);
        let uncounted_from = began.advanced_millis.max(since.advanced_millis);
        let hanging = if has_response { 0 } else { now.advanced_millis.saturating_sub(uncounted_from) };
        let gap = now.stamp.millis_since(since.stamp);
        *self.failing_millis.get_or_insert(0) += gap.min(LONGEST_GAP_MILLIS) + hanging;
    }

    /// If the endpoint is dead, returns the time one hour before its last failure. Messages sent up to then are overdue.
    pub(super) fn overdue_until(&self) -> Option<Millis> {
        let last = self.last_call.filter(|_| self.failing_millis >= Some(HOUR_MILLIS))?;
        let time = last.stamp.0.saturating_add(last.advanced_millis);
        Some(Millis(time.saturating_sub(HOUR_MILLIS)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(minute: u64) -> Moment {
        Moment { stamp: Millis(minute * 60_000), advanced_millis: 0 }
    }

    fn failing_in(minutes: impl IntoIterator<Item = u64>) -> Failures {
        let mut failures = Failures::default();
        for minute in minutes {
            failures.failed(at(minute), at(minute), true);
        }
        failures
    }

    #[test]
    fn endpoint_is_dead_after_an_hour_of_failures_until_its_next_success() {
        assert_eq!(failing_in(100..160).overdue_until(), None);
        let mut failures = failing_in(100..=160);
        assert_eq!(failures.overdue_until(), Some(at(100).stamp));
        failures.succeeded(at(161));
        failures.failed(at(160), at(162), true);
        assert_eq!(failures.overdue_until(), None);
    }

    #[test]
    fn time_without_calls_does_not_make_an_endpoint_dead() {
        assert_eq!(failing_in([120]).overdue_until(), None);
        assert_eq!(failing_in([0, 1, 120, 121]).overdue_until(), None);
    }

    #[test]
    fn advance_of_the_clock_counts_in_full_only_while_a_call_hangs() {
        let advanced = Moment { advanced_millis: 2 * HOUR_MILLIS, ..at(2) };
        for (began, has_response, is_dead) in [(at(1), false, true), (at(1), true, false), (advanced, false, false)] {
            let mut failures = Failures::default();
            failures.succeeded(at(0));
            failures.failed(began, advanced, has_response);
            assert_eq!(failures.overdue_until().is_some(), is_dead);
        }
    }

    #[test]
    fn jumps_of_the_clock_between_calls_cost_no_retries() {
        let is_dead_after = |calls: u64, step_millis: u64| {
            let mut failures = Failures::default();
            for advanced_millis in (0..calls).map(|call| call * step_millis) {
                let now = Moment { advanced_millis, ..at(0) };
                failures.failed(now, now, false);
            }
            failures.overdue_until().is_some()
        };
        assert!(!is_dead_after(100, HOUR_MILLIS));
        assert!(!is_dead_after(100, 60_000));
    }
}
