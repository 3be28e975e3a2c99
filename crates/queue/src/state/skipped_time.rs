//! The spans that the clock has skipped to catch up with the wall clocks. They do not count towards retention periods: a
//! message that was sent just before such a correction is not old, whatever its time stamp says.

use std::ops::Range;

use serde::{Deserialize, Serialize};

use crate::time::{Millis, Seconds};

/// Beyond this, the two oldest spans become one, which can only keep messages longer.
const MAX_SPANS: usize = 64;

/// In order, and without overlaps.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct SkippedTime(Vec<Range<Millis>>);

impl SkippedTime {
    /// An upper estimate of the encoded size.
    pub(crate) const MAX_BYTES: usize = 20 * MAX_SPANS;

    /// The clock has reached `now` by skipping so many milliseconds.
    pub(crate) fn add(&mut self, now: Millis, millis: u64) {
        let earliest = self.0.last().map_or(Millis(0), |last| last.end);
        self.0
            .push(Millis(now.0.saturating_sub(millis)).max(earliest)..now);
        if self.0.len() > MAX_SPANS {
            self.0[0].start = self.0.remove(0).start;
        }
    }

    /// The end of a period that counts no skipped time. It can begin within a span, by the clock of another group.
    pub(crate) fn end_of(&self, start: Millis, period: Seconds) -> Millis {
        let mut end = start + period;
        for span in &self.0[self.0.partition_point(|span| span.end <= start)..] {
            if span.start < end {
                end.0 = end
                    .0
                    .saturating_add(span.end.millis_since(span.start.max(start)));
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
