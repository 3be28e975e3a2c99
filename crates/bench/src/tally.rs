//! Counters for requests, latencies and errors during a run. Each thread has its own counts, whose lock is only
//! contended by the progress display.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::time::Duration;

use hdrhistogram::Histogram;

use crate::connection::CallError;

/// The range of histograms in microseconds: much longer than any request takes.
const HISTOGRAM_MICROS: RangeInclusive<u64> = 1..=600_000_000;
const HISTOGRAM_DIGITS: u8 = 3;
/// Maximum number of complete intervals in a timeline.
const MAX_INTERVALS: u32 = 600;
/// The shortest interval of a timeline. Shorter ones would show single group commits.
const MIN_INTERVAL: Duration = Duration::from_millis(100);
/// Maximum number of different errors that are counted separately.
const MAX_ERROR_KINDS: usize = 32;
const OTHER_ERRORS: &str = "other";

/// Operations on messages.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Operation {
    Send,
    Receive,
    Delete,
}

impl Operation {
    pub(crate) const ALL: [Operation; 3] = [Operation::Send, Operation::Receive, Operation::Delete];
}

/// Counts of one operation.
#[derive(Debug)]
pub(crate) struct OperationTally {
    pub(crate) requests: u64,
    pub(crate) messages: u64,
    pub(crate) latency: Histogram<u64>,
    /// Messages in each interval.
    pub(crate) timeline: Vec<u64>,
    /// End of the last request with messages, since the start.
    pub(crate) last: Duration,
}

/// Counts of several clients.
#[derive(Debug)]
pub(crate) struct Tally {
    operations: [OperationTally; Operation::ALL.len()],
    /// From sending a message to receiving it.
    pub(crate) send_to_receive: Histogram<u64>,
    pub(crate) empty_receives: u64,
    /// Number of errors by kind.
    pub(crate) errors: BTreeMap<String, u64>,
    /// The first error with its full text.
    pub(crate) first_error: Option<String>,
    interval: Duration,
}

/// The length of the intervals in a timeline.
pub(crate) fn interval_of(duration: Duration) -> Duration {
    (duration / MAX_INTERVALS).max(MIN_INTERVAL)
}

impl Tally {
    /// Creates empty counts.
    pub(crate) fn new(interval: Duration) -> Tally {
        Tally {
            operations: Operation::ALL.map(|_| OperationTally {
                requests: 0,
                messages: 0,
                latency: histogram(),
                timeline: Vec::new(),
                last: Duration::ZERO,
            }),
            send_to_receive: histogram(),
            empty_receives: 0,
            errors: BTreeMap::new(),
            first_error: None,
            interval,
        }
    }

    /// The counts of an operation.
    pub(crate) fn of(&self, operation: Operation) -> &OperationTally {
        &self.operations[operation as usize]
    }

    /// Counts a request with this many messages that ended at this time.
    pub(crate) fn done(&mut self, operation: Operation, messages: usize, took: Duration, at: Duration) {
        let interval = at.as_nanos() / self.interval.as_nanos().max(1);
        // Requests that end after the duration count for the last interval.
        let interval = usize::try_from(interval).unwrap_or(usize::MAX);
        let interval = interval.min(MAX_INTERVALS as usize);
        let messages = messages as u64;
        let tally = &mut self.operations[operation as usize];
        tally.requests += 1;
        tally.messages += messages;
        tally.latency.saturating_record(micros(took));
        if messages > 0 {
            if tally.timeline.len() <= interval {
                tally.timeline.resize(interval + 1, 0);
            }
            tally.timeline[interval] += messages;
            tally.last = tally.last.max(at);
        }
    }

    /// Counts a message that was received this long after it was sent.
    pub(crate) fn arrived(&mut self, took: Duration) {
        self.send_to_receive.saturating_record(micros(took));
    }

    /// Counts a failed request.
    pub(crate) fn failed(&mut self, error: &CallError) {
        self.failed_with(error.kind(), || error.to_string());
    }

    /// Counts an error of this kind.
    pub(crate) fn failed_with(&mut self, kind: &str, text: impl FnOnce() -> String) {
        let known = self.errors.contains_key(kind) || self.errors.len() < MAX_ERROR_KINDS;
        let kind = if known { kind } else { OTHER_ERRORS };
        *self.errors.entry(kind.to_owned()).or_default() += 1;
        self.first_error.get_or_insert_with(text);
    }

    /// Adds the counts of other clients.
    pub(crate) fn add(&mut self, other: &Tally) {
        for (mine, theirs) in self.operations.iter_mut().zip(&other.operations) {
            mine.requests += theirs.requests;
            mine.messages += theirs.messages;
            add(&mut mine.latency, &theirs.latency);
            if mine.timeline.len() < theirs.timeline.len() {
                mine.timeline.resize(theirs.timeline.len(), 0);
            }
            for (mine, theirs) in mine.timeline.iter_mut().zip(&theirs.timeline) {
                *mine += theirs;
            }
            mine.last = mine.last.max(theirs.last);
        }
        add(&mut self.send_to_receive, &other.send_to_receive);
        self.empty_receives += other.empty_receives;
        for (kind, count) in &other.errors {
            *self.errors.entry(kind.clone()).or_default() += count;
        }
        if self.first_error.is_none() {
            self.first_error.clone_from(&other.first_error);
        }
    }

    /// The number of all errors.
    pub(crate) fn error_count(&self) -> u64 {
        self.errors.values().sum()
    }
}

fn histogram() -> Histogram<u64> {
    let (low, high) = HISTOGRAM_MICROS.into_inner();
    // The bounds are valid constants.
    Histogram::new_with_bounds(low, high, HISTOGRAM_DIGITS).expect("bounds of a histogram")
}

fn add(mine: &mut Histogram<u64>, theirs: &Histogram<u64>) {
    // Both histograms have the same bounds, so all values fit.
    let _ = mine.add(theirs);
}

fn micros(span: Duration) -> u64 {
    u64::try_from(span.as_micros()).unwrap_or(u64::MAX).max(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn per_thread_benchmark_counters_are_summed() {
        let mut first = Tally::new(SECOND);
        let mut second = Tally::new(SECOND);
        first.done(Operation::Send, 1, SECOND, SECOND / 2);
        second.done(Operation::Send, 10, 2 * SECOND, 3 * SECOND);
        second.failed_with("timed out", || "the first".to_owned());
        second.failed_with("timed out", || "the second".to_owned());
        first.add(&second);
        let sent = first.of(Operation::Send);
        assert_eq!((sent.requests, sent.messages), (2, 11));
        assert_eq!(sent.timeline, [1, 0, 0, 10]);
        assert_eq!(sent.last, 3 * SECOND);
        assert_eq!(sent.latency.len(), 2);
        assert_eq!(first.error_count(), 2);
        assert_eq!(first.first_error.as_deref(), Some("the first"));
        assert_eq!(first.of(Operation::Delete).requests, 0);
    }

    #[test]
    fn timeline_length_and_number_of_error_kinds_are_bounded() {
        let day = Duration::from_hours(24);
        let mut tally = Tally::new(interval_of(day));
        tally.done(Operation::Send, 1, SECOND, 3 * day);
        assert_eq!(tally.of(Operation::Send).timeline.len(), 601);
        for kind in 0..1000 {
            tally.failed_with(&kind.to_string(), String::new);
        }
        assert_eq!(tally.errors.len(), MAX_ERROR_KINDS + 1);
        assert_eq!(tally.error_count(), 1000);
        assert_eq!(interval_of(SECOND), MIN_INTERVAL);
    }
}
