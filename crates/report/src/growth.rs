//! When the backlog of a queue, or the age of its oldest message, first exceeded a limit: the time at which an alarm would fire.
//!
//! The limits are not known while a run is measured, so this keeps the running maximum of both values. A report stores it, so
//! only the last maximum in each thousandth of the run is kept. A result is therefore never early, and late by at most a thousandth
//! of the run: 40 ms in a run of 40 s.

use serde::{Deserialize, Serialize};

use crate::figures::{float, millis};

const MAX_STEPS: u64 = 1_000;

/// The running maxima of a queue. Both lists rise in time and in value. Times and ages are microseconds.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Growth {
    /// A time, and the backlog then.
    backlog: Vec<(u64, u64)>,
    /// When a message was stored, and the age that it reached.
    ages: Vec<(u64, u64)>,
}

impl Growth {
    /// `sizes` has the time of each change with the backlog after it, and `stays` the times at which each message
    /// entered and left the queue.
    pub(crate) fn of(sizes: &[(u64, u64)], stays: impl Iterator<Item = (u64, u64)>, end: u64) -> Growth {
        let ages = stays.map(|(stored, left)| (stored, left.min(end).saturating_sub(stored)));
        let mut ages: Vec<(u64, u64)> = ages.collect();
        ages.sort_unstable();
        Growth { backlog: running_maximum(sizes, end), ages: running_maximum(&ages, end) }
    }

    /// The millisecond at which the queue first had more messages than this.
    pub(crate) fn backlog_above(&self, limit: f64) -> Option<f64> {
        let (at, _) = self.backlog.iter().find(|(_, it)| float(*it) > limit)?;
        Some(millis(*at))
    }

    /// The millisecond at which a message first became older than the limit in milliseconds.
    pub(crate) fn age_above(&self, limit: f64) -> Option<f64> {
        let (stored, _) = self.ages.iter().find(|(_, it)| millis(*it) > limit)?;
        Some(millis(*stored) + limit.max(0.0))
    }
}

/// `values` are ordered by their times.
fn running_maximum(values: &[(u64, u64)], end: u64) -> Vec<(u64, u64)> {
    let step = end.div_ceil(MAX_STEPS).max(1);
    let mut maxima: Vec<(u64, u64)> = Vec::new();
    for &(at, value) in values {
        if maxima.last().is_none_or(|(_, highest)| value > *highest) {
            maxima.pop_if(|(earlier, _)| *earlier / step == at / step);
            maxima.push((at, value));
        }
    }
    maxima
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_run_keeps_a_thousand_steps_and_is_late_by_at_most_one() {
        let sizes: Vec<(u64, u64)> = (0..100_000).map(|it| (it * 1_000, it)).collect();
        let stays = sizes.iter().map(|(at, _)| (*at, at * 2));
        let growth = Growth::of(&sizes, stays, 100_000_000);
        assert_eq!([growth.backlog.len(), growth.ages.len()], [1_000, 501]);
        for limit in [0.0, 99.0, 12_345.0] {
            let late = growth.backlog_above(limit).unwrap() - (limit + 1.0);
            assert!((0.0..100.0).contains(&late), "{limit}: {late}");
            let late = growth.age_above(limit).unwrap() - (2.0 * limit + 1.0);
            assert!((0.0..100.0).contains(&late), "{limit}: {late}");
        }
    }
}
