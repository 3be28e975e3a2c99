//! Measures how much [work](super::size::Size::work) a group can commit, whether disks, links or processors are the limit.

use std::collections::VecDeque;
use std::time::Duration;

use tokio::time::Instant;

/// This much may always be in flight.
const MIN_WINDOW: usize = 32 << 10;
/// Commits may take so many times as long as those without load, and this much more.
const SLOWDOWN: (u32, Duration) = (3, Duration::from_millis(250));
/// The window is at most so many times what was in flight: the commit of a small entry says little about large ones.
const MAX_GROWTH: usize = 8;
/// The window grows by the slowest of so many commits. An entry that is proposed just before the others in flight commit
/// seems to have committed all their work in its own time.
const RECENT_COMMITS: usize = 8;
/// A window that no commit has confirmed for so long may be too large for the disks by now.
pub(super) const WINDOW_TTL: Duration = Duration::from_secs(2);
/// The throughput is the mean of so many periods. A stall falls into a single one, so one period is no measurement.
const PERIODS: std::ops::RangeInclusive<usize> = 2..=4;

/// The work that is done in `time`, if `work` has taken `took`.
fn scaled(work: usize, took: Duration, time: Duration) -> usize {
    let scaled = work as u128 * time.as_micros() / took.as_micros().max(1);
    usize::try_from(scaled).unwrap_or(usize::MAX)
}

/// How much work may be in flight. What is proposed can be neither overtaken nor refused, so it must commit soon.
#[derive(Debug)]
pub(crate) struct Window {
    work: usize,
    confirmed: Instant,
    /// The last commit, or the last time at which nothing was in flight.
    progressed: Instant,
    /// The time of a commit without load.
    base_time: Duration,
    request_timeout: Duration,
    /// The times of the latest commits.
    recent: [Duration; RECENT_COMMITS],
    /// The work and the time of the last entry that had no other ahead of it.
    last_alone: Option<(usize, Duration)>,
    /// How much of it was in use when the last committed entry was proposed. 0 if that commit was late, so that the
    /// window was not the limit.
    used: usize,
    /// Whether requests wait, and the capacity is not known yet.
    pub(crate) is_probing: bool,
}

impl Window {
    pub(crate) fn new(request_timeout: Duration) -> Window {
        Window {
            work: MIN_WINDOW,
            confirmed: Instant::now(),
            progressed: Instant::now(),
            base_time: Duration::ZERO,
            request_timeout,
            recent: [Duration::ZERO; RECENT_COMMITS],
            last_alone: None,
            used: 0,
            is_probing: false,
        }
    }

    pub(crate) fn work(&self) -> usize {
        self.work
    }

    /// An entry has taken this long. `work` was in flight when it was proposed, including its own, and `is_single` if
    /// that was a single request.
    pub(crate) fn committed(&mut self, now: Instant, took: Duration, work: usize, is_single: bool) {
        // An entry that fills the smallest window exceeds it by a part of a request.
        let small = MIN_WINDOW * if self.is_probing { 2 } else { 1 };
        if is_single || work <= small || took < self.base_time {
            self.base_time = took;
        }
        if self.is_probing {
            self.expire(now, false);
        }
        self.progressed = now;
        self.recent.rotate_right(1);
        self.recent[0] = took;
        let target = self.target();
        self.used = if took > target {
            0
        } else {
            work.min(self.work)
        };
        let fits = |took| {
            scaled(work, took, target)
                .min(work * MAX_GROWTH)
                .max(MIN_WINDOW)
        };
        let certain = fits(self.recent.into_iter().fold(took, Duration::max));
        if certain >= self.work {
            (self.work, self.confirmed) = (certain, now);
        } else if took > target || (!self.is_probing && now - self.confirmed > WINDOW_TTL / 2) {
            (self.work, self.confirmed) = (fits(took).min(self.work), now);
        }
    }

    /// The entry that has just committed had no other ahead of it. Two such entries of different sizes show which part of
    /// their time is latency, and more work does not add to that part.
    pub(crate) fn committed_alone(&mut self, took: Duration, work: usize) {
        let smaller = self
            .last_alone
            .replace((work, took))
            .filter(|it| 3 * it.0 <= 2 * work);
        if self.is_probing
            && let Some(left) = self.target().checked_sub(took)
        {
            let (less, sooner) = smaller.unwrap_or_default();
            // If the smaller one was slower, other groups use the disks, and the times are uncertain by that much.
            let more =
                scaled(work - less, took.abs_diff(sooner), left).max(scaled(work, took, left));
            self.work = self
                .work
                .max(work.saturating_add(more).min(work * MAX_GROWTH));
            self.confirmed = self.progressed;
        }
    }

    /// How long commits should take at most. The base time includes the load of other groups on the same disks, and a
    /// request can need several commits. So more than an eighth of the timeout is allowed only if all commits are slow.
    fn target(&self) -> Duration {
        let allowed = if self.is_probing {
            // An entry that has to wait for a running sync takes twice as long as the quickest. The recent commits may
            // be from before the disks became slow.
            self.base_time * 5 / 2
        } else {
            // With a larger factor, groups that share a disk would keep raising each other's targets.
            self.recent.into_iter().fold(self.base_time, Duration::min) * 4 / 3
        };
        let longest = allowed.clamp(self.request_timeout / 8, self.request_timeout / 4);
        (self.base_time * SLOWDOWN.0 + SLOWDOWN.1).min(longest)
    }

    /// Starts small again after an idle time, or if a commit is overdue: the disks may have become slow.
    pub(crate) fn expire(&mut self, now: Instant, is_idle: bool) {
        if is_idle {
            self.progressed = now;
        }
        if now - self.progressed > self.target() || (is_idle && now - self.confirmed > WINDOW_TTL) {
            (self.work, self.last_alone) = (MIN_WINDOW, None);
        }
    }
}

/// The rate of commits while requests wait for them. Time without commits alone gives no rate, so an election is no
/// overload.
#[derive(Debug, Default)]
pub(crate) struct Throughput {
    /// The start of the current period, and its work so far.
    current: Option<(Instant, usize)>,
    /// The work and length of the latest periods.
    periods: VecDeque<(usize, Duration)>,
    /// The end of the last one.
    measured: Option<Instant>,
    /// The work in flight with which the measurement has begun.
    in_flight: usize,
}

impl Throughput {
    /// Begins an unfinished measurement again if the work in flight has grown by half: the rate so far was that of the
    /// window, and not the capacity.
    pub(crate) fn follow(&mut self, window: &Window) {
        if self.is_known() {
            return;
        }
        if window.used > self.in_flight + self.in_flight / 2 {
            *self = Throughput {
                in_flight: window.used,
                ..Throughput::default()
            };
        }
        self.in_flight = self.in_flight.min(window.work);
    }

    pub(crate) fn is_known(&self) -> bool {
        PERIODS.contains(&self.periods.len())
    }

    /// Counts a commit. Returns whether it has ended a period, which is at least this long.
    pub(crate) fn committed(&mut self, now: Instant, work: usize, period: Duration) -> bool {
        let Some((since, done)) = &mut self.current else {
            self.current = Some((now, 0));
            return false;
        };
        *done += work;
        if now - *since < period {
            return false;
        }
        if self.periods.len() == *PERIODS.end() {
            self.periods.pop_front();
        }
        self.periods.push_back((*done, now - *since));
        (self.current, self.measured) = (Some((now, 0)), Some(now));
        true
    }

    /// No request waits. A measurement stays valid for this long, since refused clients come back.
    pub(crate) fn interrupt(&mut self, valid_for: Duration) {
        self.current = None;
        if !self.is_known() || self.measured.is_none_or(|at| at.elapsed() > valid_for) {
            *self = Throughput::default();
        }
    }

    /// The work that is committed in this time, once that is known.
    pub(crate) fn work_in(&self, time: Duration) -> Option<usize> {
        let count = self.periods.len();
        let each = self
            .periods
            .iter()
            .map(|(work, took)| scaled(*work, *took, time) / count);
        self.is_known().then(|| each.sum())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The window and the time of its commit, after it was filled again and again.
    fn settled(latency_millis: u64, bytes_per_second: u64) -> (usize, Duration) {
        let (mut window, mut now) = (Window::new(Duration::from_secs(10)), Instant::now());
        let mut took = Duration::ZERO;
        for _ in 0..40 {
            let work = window.work();
            took = Duration::from_millis(latency_millis + work as u64 * 1000 / bytes_per_second);
            now += took;
            window.committed(now, took, work, false);
        }
        (window.work(), took)
    }

    #[test]
    fn window_keeps_commits_short_on_a_narrow_disk() {
        let (work, took) = settled(1, 2_000_000);
        assert!(
            work > 500_000 && took < Duration::from_millis(400),
            "{work} in {took:?}"
        );
    }

    #[test]
    fn one_quick_commit_among_slow_ones_does_not_widen_the_window() {
        let (mut window, now) = (Window::new(Duration::from_secs(10)), Instant::now());
        window.committed(now, Duration::from_millis(250), 1 << 20, false);
        window.committed(now, Duration::from_millis(50), 1 << 20, false);
        assert_eq!(window.work(), 1 << 20);
    }

    #[test]
    fn slow_commits_of_other_groups_raise_the_target_only_while_probing() {
        let mut window = Window::new(Duration::from_secs(10));
        for _ in 0..RECENT_COMMITS {
            window.committed(Instant::now(), Duration::from_millis(800), 100, true);
        }
        assert_eq!(window.target(), Duration::from_millis(1_250));
        window.is_probing = true;
        assert_eq!(window.target(), Duration::from_secs(2));
    }

    #[test]
    fn latency_alone_does_not_keep_the_window_small() {
        for millis in [1, 600, 1_500] {
            assert!(settled(millis, 100_000_000).0 > 16 << 20, "{millis} ms");
        }
    }

    #[test]
    fn window_starts_small_again_after_an_idle_time_or_an_overdue_commit() {
        let is_small = |millis, is_idle| {
            let (mut window, now) = (Window::new(Duration::from_secs(10)), Instant::now());
            window.committed(now, Duration::from_millis(10), 1 << 20, false);
            window.expire(now + Duration::from_millis(millis), is_idle);
            window.work() == MIN_WINDOW
        };
        assert!(!is_small(2_000, true) && is_small(2_001, true));
        assert!(!is_small(250, false) && is_small(251, false));
    }

    #[test]
    fn probing_window_opens_if_a_larger_entry_takes_no_longer() {
        let after = |second_millis| {
            let mut window = Window::new(Duration::from_secs(10));
            window.is_probing = true;
            for (millis, work) in [(500, 250_000), (second_millis, 500_000)] {
                let took = Duration::from_millis(millis);
                window.committed(window.progressed, took, work, work == 250_000);
                window.committed_alone(took, work);
            }
            window.work()
        };
        assert_eq!((after(510), after(1_000)), (4_000_000, 625_000));
    }
}
