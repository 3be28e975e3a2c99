//! A sliding window of measured durations, such as the round trips to one peer.
//!
//! Durations are summed in periods of 1.5 s, of which the last seven and the current one are kept. So memory is
//! constant, and a reader can compare the best period with the worst.

use std::collections::VecDeque;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::time::Instant;

/// Times are averaged over periods of this length. A period has enough of them to show the retransmissions of a link
/// that loses packets.
const PERIOD: Duration = Duration::from_millis(1_500);
/// The number of periods in a [`TimeRange`].
const PERIODS: u32 = 7;

/// The lowest and the highest mean of the periods within [`RecentTimes::WINDOW`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TimeRange {
    /// The lowest mean.
    pub best: Duration,
    /// The highest mean.
    pub worst: Duration,
    /// Whether something was measured in each period.
    pub is_complete: bool,
}

/// The recent durations of one kind of operation.
#[derive(Debug)]
pub struct RecentTimes {
    origin: Instant,
    /// The oldest first. Periods without measurements are missing.
    periods: VecDeque<Period>,
}

#[derive(Debug)]
struct Period {
    number: u128,
    count: u32,
    sum: Duration,
    shortest: Duration,
}

impl RecentTimes {
    /// The time that [`range`](Self::range) covers.
    pub const WINDOW: Duration = PERIOD.saturating_mul(PERIODS);
    /// The longest time that [`mean`](Self::mean) and [`shortest`](Self::shortest) look back.
    pub const LATELY: Duration = PERIOD.saturating_mul(2);

    /// The first period begins at `origin`.
    pub fn new(origin: Instant) -> RecentTimes {
        RecentTimes { origin, periods: VecDeque::new() }
    }

    /// Adds a time whose measurement has ended `now`.
    pub fn note(&mut self, now: Instant, time: Duration) {
        let number = self.number_at(now);
        match self.periods.back_mut().filter(|it| it.number >= number) {
            Some(period) => {
                period.count = period.count.saturating_add(1);
                period.sum = period.sum.saturating_add(time);
                period.shortest = period.shortest.min(time);
            }
            None => self.periods.push_back(Period { number, count: 1, sum: time, shortest: time }),
        }
        if self.periods.len() > PERIODS as usize + 1 {
            self.periods.pop_front();
        }
    }

    /// The shortest time of the current and the previous period.
    pub fn shortest(&self, now: Instant) -> Option<Duration> {
        self.latest_periods(now).map(|it| it.shortest).min()
    }

    /// The mean of the current and the previous period.
    pub fn mean(&self, now: Instant) -> Option<Duration> {
        let sum: Duration = self.latest_periods(now).map(|it| it.sum).sum();
        sum.checked_div(self.latest_periods(now).map(|it| it.count).sum())
    }

    /// The range of the periods that have ended. `None` if nothing was measured in them.
    pub fn range(&self, now: Instant) -> Option<TimeRange> {
        let means = self.means(now);
        Some(TimeRange {
            best: means.clone().min()?,
            worst: means.clone().max()?,
            is_complete: means.count() == PERIODS as usize,
        })
    }

    /// The lowest mean of the periods that have ended, if there are several. A single measurement may only have waited
    /// for the end of an outage.
    pub(crate) fn best_of_several(&self, now: Instant) -> Option<Duration> {
        self.means(now).min().filter(|_| self.means(now).count() > 1)
    }

    fn means(&self, now: Instant) -> impl Iterator<Item = Duration> + Clone {
        let current = self.number_at(now);
        let window = current.saturating_sub(PERIODS.into())..current;
        self.periods.iter().filter(move |it| window.contains(&it.number)).map(|it| it.sum / it.count)
    }

    fn latest_periods(&self, now: Instant) -> impl Iterator<Item = &Period> {
        let current = self.number_at(now);
        let periods = self.periods.iter();
        periods.filter(move |it| it.number + 1 >= current)
    }

    fn number_at(&self, now: Instant) -> u128 {
        now.duration_since(self.origin).as_millis() / PERIOD.as_millis()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MILLI: Duration = Duration::from_millis(1);

    /// Notes these milliseconds in one period after the other. Also returns the end of the last period.
    fn noted(periods: &[&[u32]]) -> (RecentTimes, Instant) {
        let mut now = Instant::now();
        let mut times = RecentTimes::new(now);
        for period in periods {
            for millis in *period {
                times.note(now, MILLI * *millis);
            }
            now += PERIOD;
        }
        (times, now)
    }

    #[test]
    fn range_has_the_means_of_the_last_seven_periods_that_have_ended() {
        let (mut times, now) = noted(&[&[1], &[10, 30], &[25], &[25], &[25], &[25], &[25], &[40]]);
        times.note(now, MILLI * 900);
        let expected = TimeRange { best: MILLI * 20, worst: MILLI * 40, is_complete: true };
        assert_eq!(times.range(now), Some(expected));
        assert_eq!(times.range(now + RecentTimes::WINDOW + PERIOD), None);
    }

    #[test]
    fn range_is_incomplete_if_a_period_has_no_measurement() {
        let (times, now) = noted(&[&[5], &[5], &[5], &[], &[5], &[5], &[5]]);
        assert!(!times.range(now).unwrap().is_complete);
    }

    #[test]
    fn shortest_and_mean_forget_what_is_older_than_the_previous_period() {
        let (mut times, now) = noted(&[&[1], &[30, 20]]);
        times.note(now, MILLI * 40);
        assert_eq!(times.shortest(now), Some(MILLI * 20));
        assert_eq!(times.mean(now), Some(MILLI * 30));
        let later = now + RecentTimes::LATELY;
        assert_eq!((times.shortest(later), times.mean(later)), (None, None));
    }
}
