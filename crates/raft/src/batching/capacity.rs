//! Measures how much [work](super::size::Size::work) a group can commit, whether disks, links or processors are the
//! limit.
//!
//! A proposed entry can be neither overtaken nor refused, so overload must wait in the backlog and not in the log.
//! [`Window`] therefore bounds the work in flight. It is a delay-based congestion window with slow start, like that of
//! TCP Vegas. It aims at a target commit time: three times the commit time without load plus 250 ms, capped at an
//! eighth to a quarter of the request timeout. If a commit without load takes 10 ms, the target is 280 ms. If 1 MiB was
//! in flight and the slowest recent commit took 140 ms, the window grows to 2 MiB. If the latest commit took 560 ms, it
//! shrinks to 512 KiB. The window is never below 32 KiB, and never grows beyond eight times the work that was in
//! flight.
//!
//! The window is reset to 32 KiB when a request arrives and the window may be out of date: either nothing is in flight
//! and no commit has confirmed the window for 2 s, or entries are in flight and none has committed for longer than the
//! target. While the window is probing (see below), a commit after such a gap resets it too.
//!
//! [`Throughput`] measures the rate of commits while requests wait, and the backlog refuses sends by that rate. The two
//! estimators feed each other. A small window limits the measured rate, so the measurement restarts while the window
//! grows. And while requests wait without a rate, the window is *probing*: it grows faster, which is the slow start.
//!
//! A known limit: a group cannot tell a slow sync, which needs a larger window, from the load of other groups on the
//! same disk, which needs a smaller one. `PROBING_CAP_FACTOR` is for the first case, and `STEADY_CAP_FACTOR` for the
//! second. Neither is right for an overloaded spread queue whose groups share their disks. Such a group may measure no
//! rate for seconds, and then refuses sends only by their waiting time.
//!
//! Simpler designs do worse. In a small event model, requests timed out in 37 of 40 overloaded runs with etcd's fixed
//! bounds, and in 27 with `CoDel` and a fixed window.

use std::collections::VecDeque;
use std::time::Duration;

use tokio::time::Instant;

/// The smallest and initial window, in bytes of work.
const MIN_WINDOW: usize = 32 << 10;
/// The target commit time is this many times the commit time without load, plus [`TARGET_ALLOWANCE`].
const TARGET_SLOWDOWN: u32 = 3;
/// The fixed part of the target commit time. Without it, the jitter of fast disks would keep the window small.
const TARGET_ALLOWANCE: Duration = Duration::from_millis(250);
/// The usual cap of the target, as a share of the request timeout. A request can need several commits.
const USUAL_CAP: Ratio = Ratio { numerator: 1, denominator: 8 };
/// The cap of the target if all commits are slow, as a share of the request timeout.
const HIGHEST_CAP: Ratio = Ratio { numerator: 1, denominator: 4 };
/// While probing, the cap rises to this multiple of the commit time without load. An entry that has to wait for a
/// running sync takes twice as long as the quickest.
const PROBING_CAP_FACTOR: Ratio = Ratio { numerator: 5, denominator: 2 };
/// While not probing, the cap rises to this multiple of the quickest recent commit. With a larger factor, groups that
/// share a disk would keep raising each other's targets.
const STEADY_CAP_FACTOR: Ratio = Ratio { numerator: 4, denominator: 3 };
/// While probing, a commit with up to this much work in flight counts as one without load. An entry that fills the
/// smallest window exceeds it by a part of a request.
const PROBING_UNLOADED_WORK: usize = 2 * MIN_WINDOW;
/// The window grows to at most this many times the work in flight: a small entry's commit says little about large ones.
const MAX_GROWTH: usize = 8;
/// The slowest of this many recent commits decides how far the window grows. A single commit can mislead: an entry that
/// is proposed just before the others in flight commit seems to have committed all their work in its own time.
const RECENT_COMMITS: usize = 8;
/// How long a window stays valid without a commit that confirms it. After that, the disks may have become too slow for
/// it, so it is reset by the next request that finds nothing in flight.
const WINDOW_TTL: Duration = Duration::from_secs(2);
/// The number of periods over which the throughput is averaged. One period is not enough, because it may contain a
/// stall.
const PERIODS: std::ops::RangeInclusive<usize> = 2..=4;
/// After this time without a confirmation, the next commit may shrink the window even if it meets the target. It is
/// half of [`WINDOW_TTL`], so that a window in use is confirmed before it expires.
pub(super) const WINDOW_REFRESH: Duration = Duration::from_secs(1);

/// A factor that is a fraction: `numerator / denominator`.
#[derive(Clone, Copy)]
struct Ratio {
    numerator: u32,
    denominator: u32,
}

impl Ratio {
    fn of(self, time: Duration) -> Duration {
        time * self.numerator / self.denominator
    }
}

/// The commit of an entry that had no other entry ahead of it.
#[derive(Clone, Copy, Debug, Default)]
struct LoneCommit {
    work: usize,
    took: Duration,
}

impl LoneCommit {
    /// Whether `work` is at least 1.5 times this commit's work. A smaller difference says too little about the cost of
    /// more work.
    fn is_much_smaller_than(self, work: usize) -> bool {
        3 * self.work <= 2 * work
    }
}

/// The work that is done in `time`, if `work` has taken `took`.
fn extrapolate(work: usize, took: Duration, time: Duration) -> usize {
    let scaled = work as u128 * time.as_micros() / took.as_micros().max(1);
    usize::try_from(scaled).unwrap_or(usize::MAX)
}

/// The congestion window: how much work may be in flight, which means proposed and not yet committed.
#[derive(Debug)]
pub(crate) struct Window {
    work: usize,
    /// When a commit last set or confirmed `work`.
    confirmed_at: Instant,
    /// The time of the last commit, or the last time at which nothing was in flight.
    progressed_at: Instant,
    /// The estimated duration of a commit without load.
    base_time: Duration,
    request_timeout: Duration,
    /// The durations of the latest commits, newest first.
    recent_commit_times: [Duration; RECENT_COMMITS],
    last_lone_commit: Option<LoneCommit>,
    /// How much of the window was in use when the last committed entry was proposed. 0 if that commit missed the
    /// target, because then the cluster was the limit, and not the window.
    used: usize,
    /// Whether the window is in slow start: requests wait in the backlog, and the throughput is not known yet.
    pub(crate) is_probing: bool,
}

impl Window {
    pub(crate) fn new(request_timeout: Duration) -> Window {
        Window {
            work: MIN_WINDOW,
            confirmed_at: Instant::now(),
            progressed_at: Instant::now(),
            base_time: Duration::ZERO,
            request_timeout,
            recent_commit_times: [Duration::ZERO; RECENT_COMMITS],
            last_lone_commit: None,
            used: 0,
            is_probing: false,
        }
    }

    pub(crate) fn work(&self) -> usize {
        self.work
    }

    /// Adjusts the window after a commit that `took` this long. `work` was in flight when the entry was proposed,
    /// including its own. `is_single_request` means that all this work was one request.
    pub(crate) fn committed(&mut self, now: Instant, took: Duration, work: usize, is_single_request: bool) {
        // A commit counts as one without load if little was in flight.
        let max_unloaded_work = if self.is_probing { PROBING_UNLOADED_WORK } else { MIN_WINDOW };
        if is_single_request || work <= max_unloaded_work || took < self.base_time {
            self.base_time = took;
        }
        if self.is_probing {
            self.expire(now, false);
        }
        self.progressed_at = now;
        self.recent_commit_times.rotate_right(1);
        self.recent_commit_times[0] = took;
        debug_assert!(self.work >= MIN_WINDOW, "the window never closes");
        let target = self.target();
        self.used = if took > target { 0 } else { work.min(self.work) };
        let window_for = |took| extrapolate(work, took, target).min(work * MAX_GROWTH).max(MIN_WINDOW);
        let window_for_slowest = window_for(self.recent_commit_times.into_iter().fold(took, Duration::max));
        if window_for_slowest >= self.work {
            self.work = window_for_slowest;
            self.confirmed_at = now;
        } else if took > target || (!self.is_probing && now - self.confirmed_at > WINDOW_REFRESH) {
            self.work = window_for(took).min(self.work);
            self.confirmed_at = now;
        }
    }

    /// While probing, grows the window after the commit of an entry that had no other ahead of it. Two such entries of
    /// different sizes show which part of their time is fixed latency, which more work does not increase.
    pub(crate) fn committed_alone(&mut self, took: Duration, work: usize) {
        let smaller =
            self.last_lone_commit.replace(LoneCommit { work, took }).filter(|it| it.is_much_smaller_than(work));
        if self.is_probing
            && let Some(time_left) = self.target().checked_sub(took)
        {
            let smaller = smaller.unwrap_or_default();
            // Extrapolate how much more work fits into the time that is left. If the smaller entry was the slower one,
            // other groups use the disks, and the difference is the uncertainty of the times.
            let extra_work = extrapolate(work - smaller.work, took.abs_diff(smaller.took), time_left)
                .max(extrapolate(work, took, time_left));
            self.work = self.work.max(work.saturating_add(extra_work).min(work * MAX_GROWTH));
            self.confirmed_at = self.progressed_at;
        }
    }

    /// The target commit time. It is capped, because the base time includes the load of other groups on the same disks,
    /// and a request can need several commits. The cap exceeds an eighth of the request timeout only if all commits are
    /// slow.
    fn target(&self) -> Duration {
        let allowed = if self.is_probing {
            // The recent commits are not used, because they may be from before the disks became slow.
            PROBING_CAP_FACTOR.of(self.base_time)
        } else {
            STEADY_CAP_FACTOR.of(self.recent_commit_times.into_iter().fold(self.base_time, Duration::min))
        };
        let cap = allowed.clamp(USUAL_CAP.of(self.request_timeout), HIGHEST_CAP.of(self.request_timeout));
        (self.base_time * TARGET_SLOWDOWN + TARGET_ALLOWANCE).min(cap)
    }

    /// Resets the window to its minimum if the disks may have become slow: nothing is in flight (`is_idle`) and the
    /// window is older than [`WINDOW_TTL`], or entries are in flight and none has committed within the target time.
    pub(crate) fn expire(&mut self, now: Instant, is_idle: bool) {
        if is_idle {
            self.progressed_at = now;
        }
        if now - self.progressed_at > self.target() || (is_idle && now - self.confirmed_at > WINDOW_TTL) {
            self.work = MIN_WINDOW;
            self.last_lone_commit = None;
        }
    }
}

/// The rate of commits while requests wait for them. Time without commits alone gives no rate, so an election is no
/// overload.
#[derive(Debug, Default)]
pub(crate) struct Throughput {
    /// The start of the current period, and its work so far.
    current: Option<(Instant, usize)>,
    /// The committed work and the length of each of the latest periods, oldest first.
    periods: VecDeque<(usize, Duration)>,
    /// When the latest period ended.
    measured_at: Option<Instant>,
    /// The work that was in flight when the measurement began.
    in_flight: usize,
}

impl Throughput {
    /// Restarts an unfinished measurement if the work in flight has grown by half. Until then the window limited the
    /// rate, so the rate did not show the group's capacity.
    pub(crate) fn follow(&mut self, window: &Window) {
        if self.is_known() {
            return;
        }
        let has_grown_by_half = window.used > self.in_flight + self.in_flight / 2;
        if has_grown_by_half {
            *self = Throughput { in_flight: window.used, ..Throughput::default() };
        }
        self.in_flight = self.in_flight.min(window.work);
    }

    pub(crate) fn is_known(&self) -> bool {
        PERIODS.contains(&self.periods.len())
    }

    /// Counts a commit of `work`. Returns whether that ends the current period, which lasts at least `period`.
    pub(crate) fn committed(&mut self, now: Instant, work: usize, period: Duration) -> bool {
        let Some((since, period_work)) = &mut self.current else {
            self.current = Some((now, 0));
            return false;
        };
        *period_work += work;
        if now - *since < period {
            return false;
        }
        debug_assert!(self.periods.len() <= *PERIODS.end(), "with more periods, the rate would count as unknown");
        if self.periods.len() == *PERIODS.end() {
            self.periods.pop_front();
        }
        self.periods.push_back((*period_work, now - *since));
        self.current = Some((now, 0));
        self.measured_at = Some(now);
        true
    }

    /// Suspends the measurement because no request waits. A known rate is kept if it is at most `valid_for` old, since
    /// refused clients come back.
    pub(crate) fn interrupt(&mut self, valid_for: Duration) {
        self.current = None;
        if !self.is_known() || self.measured_at.is_none_or(|at| at.elapsed() > valid_for) {
            *self = Throughput::default();
        }
    }

    /// The work that the group commits in `time`, or `None` while the rate is unknown.
    pub(crate) fn work_in(&self, time: Duration) -> Option<usize> {
        let count = self.periods.len();
        let weighted_work = self.periods.iter().map(|(work, took)| extrapolate(*work, *took, time) / count);
        self.is_known().then(|| weighted_work.sum())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The window and the time of its commit, after it was filled again and again.
    fn settled(latency_millis: u64, bytes_per_second: u64) -> (usize, Duration) {
        let mut window = Window::new(Duration::from_secs(10));
        let mut now = Instant::now();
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
        assert!(work > 500_000 && took < Duration::from_millis(400), "{work} in {took:?}");
    }

    #[test]
    fn one_quick_commit_among_slow_ones_does_not_widen_the_window() {
        let mut window = Window::new(Duration::from_secs(10));
        let now = Instant::now();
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
            let mut window = Window::new(Duration::from_secs(10));
            let now = Instant::now();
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
                window.committed(window.progressed_at, took, work, work == 250_000);
                window.committed_alone(took, work);
            }
            window.work()
        };
        assert_eq!((after(510), after(1_000)), (4_000_000, 625_000));
    }
}
