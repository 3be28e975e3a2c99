//! The spans of time that the queue time has skipped to catch up with the wall clocks, after a restart of all nodes.
//!
//! These spans do not count towards retention periods: a message that was sent just before such a correction is not old,
//! whatever its stamp says. For example, if a message is sent at second 100 with a retention period of 60 seconds, and
//! the clock jumps from 110 to 500, the message expires at second 550.
//!
//! The [glossary](crate#glossary) explains *queue time* and *stamp*.

use std::ops::Range;

use serde::{Deserialize, Serialize};

use crate::time::{Millis, Seconds};

/// The maximum number of spans. Beyond it, the two oldest are merged, which can only keep messages longer.
const MAX_SPANS: usize = 64;

/// The skipped spans, in order and without overlaps.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct SkippedTime(Vec<Range<Millis>>);

impl SkippedTime {
    /// An upper estimate of the encoded size.
    pub(crate) const MAX_BYTES: usize = 20 * MAX_SPANS;

    /// Records that the clock has reached `now` by skipping `millis` milliseconds.
    pub(crate) fn add(&mut self, now: Millis, millis: u64) {
        let earliest = self.0.last().map_or(Millis(0), |last| last.end);
        self.0.push(Millis(now.0.saturating_sub(millis)).max(earliest)..now);
        if self.0.len() > MAX_SPANS {
            self.0[0].start = self.0.remove(0).start;
        }
    }

    /// When a period that begins at `start` ends, if skipped time does not count. `start` can lie within a skipped span
    /// if it comes from the clock of another Raft group.
    pub(crate) fn end_of(&self, start: Millis, period: Seconds) -> Millis {
        let mut end = start + period;
        for span in &self.0[self.0.partition_point(|span| span.end <= start)..] {
            if span.start < end {
                end.0 = end.0.saturating_add(span.end.millis_since(span.start.max(start)));
            }
        }
        end
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn merged_spans_end_no_period_early() {
        let mut skipped = SkippedTime::default();
        // One second passes, and nine are skipped.
        for round in 1..=100 {
            skipped.add(Millis(round * 10_000), 9_000);
        }
        assert_eq!(skipped.0.len(), MAX_SPANS);
        assert!(skipped.end_of(Millis(0), Seconds(3)) >= Millis(21_000));
        assert_eq!(skipped.end_of(Millis(900_000), Seconds(3)), Millis(921_000));
        assert_eq!(skipped.end_of(Millis(905_000), Seconds(1)), Millis(911_000));
    }
}
