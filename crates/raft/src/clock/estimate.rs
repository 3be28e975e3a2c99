//! The arithmetic of the [queue time](super::queue_time) on one node, as a state machine without clocks and locks.
//!
//! The estimate is a pair of a queue time and a reading of the monotonic clock, and advances with that clock. A leader
//! *slews* it towards its wall clock, as NTP does: by at most a thousandth of the time since its last *stamp*, the time
//! that it wrote into an entry. If the wall clock is an hour ahead and the last stamp is 2 s old, the next stamp is
//! 2.002 s later.
//!
//! A follower learns from the stamps that it applies. A stamp that is ahead of the estimate moves it forward. A stamp
//! that is behind may just have been applied late, so it moves the estimate back only by what the leader may have
//! slewed, or by up to four seconds if the leader is new. The estimate is never earlier than the latest stamp.

use std::time::Duration;

/// The wall clock slews the queue time by at most one part in this: 1 ms per second, or up to 86 s per day.
const SLEW_DIVISOR: u32 = 1_000;
/// The most time since the last stamp that counts for slewing. So a wall clock that is wrong for a moment moves the
/// queue time by at most 10 ms, even after a quiet night.
const MAX_SLEW_INTERVAL: Duration = Duration::from_secs(10);
/// The most by which the estimate goes back at the first stamp of a new leader. That leader may have applied entries
/// late, and then starts behind its predecessor.
const NEW_LEADER_SETBACK: Duration = Duration::from_secs(4);

/// The estimate of the queue time. Never earlier than the latest stamp, which the applied state relies on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Estimate {
    /// The queue time at the moment `elapsed`.
    time: Duration,
    /// The reading of the monotonic clock that belongs to `time`.
    elapsed: Duration,
    /// The latest stamp that this node has given or learned.
    latest: Duration,
    /// The term of the leader that gave the stamp `latest`.
    pub(super) term: u64,
    /// The stamp of the entry after which the queue time was last compared with the wall clock.
    pub(super) compared: Duration,
    pub(super) is_wall_clock_far_off: bool,
}

impl Estimate {
    pub(super) fn at(&self, elapsed: Duration) -> Duration {
        let since = elapsed.saturating_sub(self.elapsed);
        self.time.saturating_add(since)
    }

    fn set(&mut self, time: Duration, elapsed: Duration) {
        self.time = time.max(self.latest);
        self.elapsed = elapsed;
    }

    /// Slews towards the wall clock, and returns the stamp.
    pub(super) fn stamp(&mut self, elapsed: Duration, wall: Duration) -> Duration {
        let now = self.at(elapsed);
        debug_assert!(now >= self.latest, "the estimate is never before the latest stamp");
        let max_slew = now.saturating_sub(self.latest).min(MAX_SLEW_INTERVAL) / SLEW_DIVISOR;
        self.latest = wall.clamp(now.saturating_sub(max_slew), now.saturating_add(max_slew));
        self.set(self.latest, elapsed);
        self.latest
    }

    /// Adjusts the estimate to the stamp of an applied entry. If the estimate is later, the entry may just have been
    /// applied late, so the estimate goes back only by what the leader may have slewed, or by [`NEW_LEADER_SETBACK`]
    /// for a new leader.
    pub(super) fn learn(&mut self, term: u64, stamp: Duration, elapsed: impl FnOnce() -> Duration) {
        let is_next_leader = term > self.term;
        // A leader learns nothing from its own stamps.
        if stamp <= self.latest && !is_next_leader {
            return;
        }
        let elapsed = elapsed();
        let now = self.at(elapsed);
        let setback =
            if is_next_leader { NEW_LEADER_SETBACK } else { stamp.saturating_sub(self.latest) / SLEW_DIVISOR };
        // Overwrite `latest` even if it is later: stamps that this node gave in an earlier term may have reached no
        // log.
        self.latest = stamp;
        self.term = self.term.max(term);
        self.set(now.saturating_sub(setback), elapsed);
    }

    /// Adopts the time that the leader of `term` has reported. That makes up for entries that were applied late, and
    /// covers all earlier terms, so replaying their entries does not set the estimate back.
    pub(super) fn follow(&mut self, term: u64, time: Duration, elapsed: Duration) {
        if term > self.term {
            self.term = term;
            self.latest = time;
            self.set(time, elapsed);
        } else if term == self.term {
            self.settle(term, time, elapsed);
        }
    }

    /// Advances the estimate to a `time` from peers that have learned from all entries up to `term`.
    pub(super) fn settle(&mut self, term: u64, time: Duration, elapsed: Duration) {
        self.term = self.term.max(term);
        self.latest = self.at(elapsed).max(time);
        self.set(self.latest, elapsed);
    }
}

#[cfg(test)]
pub(super) mod tests {
    use zonemq_queue::time::Millis;

    use super::*;
    use crate::clock::queue_time::{TimeReply, millis};

    pub(crate) const DAY: Duration = Duration::from_hours(24);
    /// A day in 2026, on which the machines of these tests have been up for a second.
    pub(crate) const EPOCH: Duration = Duration::from_hours(490_896);

    pub(crate) fn seconds(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    pub(crate) fn span(from: Duration, to: Duration) -> Duration {
        to.checked_sub(from).expect("time goes on")
    }

    /// An estimate that was settled when the monotonic clock showed this.
    fn settled_at(elapsed: Duration) -> Estimate {
        let mut estimate = Estimate::default();
        estimate.settle(0, EPOCH + elapsed, elapsed);
        estimate.stamp(elapsed, EPOCH + elapsed);
        estimate
    }

    #[test]
    fn wall_clock_that_is_wrong_for_a_minute_shifts_queue_time_by_less_than_100_ms() {
        let mut leader = settled_at(seconds(1));
        for second in 2..=61 {
            leader.stamp(seconds(second), EPOCH + seconds(second) + 5 * DAY);
        }
        let gained = span(EPOCH + seconds(61), leader.at(seconds(61)));
        assert_eq!(gained, Duration::from_millis(60));
    }

    #[test]
    fn timeouts_do_not_depend_on_jumps_of_the_wall_clock() {
        let walls = [EPOCH + 5 * DAY, EPOCH / 2, Duration::ZERO, EPOCH];
        for (before, after) in walls.iter().flat_map(|one| walls.map(|other| (*one, other))) {
            let mut leader = settled_at(seconds(1));
            let hidden_at = leader.stamp(seconds(2), before);
            let visible_at = leader.stamp(seconds(32), after);
            let took = span(hidden_at, visible_at);
            assert!(took.abs_diff(seconds(30)) <= seconds(30) / SLEW_DIVISOR, "{took:?}");
        }
    }

    #[test]
    fn queue_time_converges_to_the_wall_clock_by_1_ms_per_second() {
        let mut leader = settled_at(Duration::ZERO);
        let wall = |elapsed| EPOCH + elapsed + seconds(1);
        for tenth in 1..=9_999 {
            let elapsed = Duration::from_millis(100) * tenth;
            assert!(leader.stamp(elapsed, wall(elapsed)) < wall(elapsed));
        }
        let elapsed = seconds(1_000);
        assert_eq!(leader.stamp(elapsed, wall(elapsed)), wall(elapsed));
    }

    #[test]
    fn entry_timestamps_never_decrease() {
        let mut leader = settled_at(Duration::ZERO);
        let mut latest = leader.latest;
        for nanos in (0..100_000).step_by(7) {
            let stamp = leader.stamp(Duration::from_nanos(nanos), Duration::ZERO);
            assert!(stamp >= latest);
            latest = stamp;
        }
    }

    #[test]
    fn clock_correction_does_not_accumulate_during_long_pauses() {
        let mut leader = settled_at(Duration::ZERO);
        let stamp = leader.stamp(DAY, EPOCH + 6 * DAY);
        assert_eq!(stamp, EPOCH + DAY + MAX_SLEW_INTERVAL / SLEW_DIVISOR);
    }

    #[test]
    fn followers_estimate_queue_time_from_the_least_delayed_entry() {
        let mut follower = settled_at(Duration::ZERO);
        for (stamped, applied) in [(1_000, 1_100), (2_000, 2_003), (3_000, 3_090)] {
            let stamp = EPOCH + Duration::from_millis(stamped);
            follower.learn(1, stamp, || Duration::from_millis(applied));
        }
        // Three milliseconds late, plus the thousandth of a second that a leader may slew back.
        let late = span(follower.at(seconds(4)), EPOCH + seconds(4));
        assert_eq!(late, Duration::from_millis(4));
    }

    #[test]
    fn followers_keep_the_queue_time_after_an_hour_without_entries() {
        let mut follower = settled_at(Duration::ZERO);
        let back = seconds(3_600);
        for second in 1..3_600 {
            follower.learn(1, EPOCH + seconds(second), || back);
        }
        let late = span(follower.at(back), EPOCH + back);
        assert!(late <= seconds(4) + NEW_LEADER_SETBACK, "{late:?}");
    }

    #[test]
    fn log_entries_older_than_the_clock_sync_do_not_change_the_queue_time() {
        let mut node = Estimate::default();
        node.settle(9, EPOCH + DAY, seconds(1));
        let settled = node;
        for (term, hours) in [(1, 1), (2, 2), (9, 24)] {
            node.learn(term, EPOCH + Duration::from_hours(hours), || seconds(2));
        }
        assert_eq!(node, settled);
    }

    #[test]
    fn queue_time_of_a_new_leader_is_never_ahead_of_the_previous_leader() {
        let [mut one, mut two, mut three] = [settled_at(Duration::ZERO); 3];
        // The second node applies late, so it is behind when it becomes the leader.
        two.learn(1, EPOCH + seconds(1), || Duration::from_millis(1_700));
        three.learn(1, EPOCH + seconds(1), || seconds(1));
        two.term = 2;
        let hidden_at = two.stamp(seconds(2), EPOCH);
        for node in [&mut one, &mut three] {
            node.learn(2, hidden_at, || seconds(2));
            let visible_at = node.stamp(seconds(5), EPOCH);
            assert!(span(hidden_at, visible_at) <= seconds(3));
        }
    }

    #[test]
    fn queue_time_from_a_peer_that_missed_a_leader_is_not_ahead_of_that_leader() {
        let [mut two, three] = [settled_at(Duration::ZERO); 2];
        // The second node applies late, so it is behind when it becomes the leader. The third node never hears it.
        two.learn(1, EPOCH + seconds(1), || Duration::from_millis(1_700));
        let hidden_at = two.stamp(seconds(2), EPOCH);
        let reported = TimeReply { queues: Some(millis(three.at(seconds(4)))), wall: Millis(0) };
        let reported = reported.adjusted_for_missed_leader().queues.expect("it knows");
        let mut one = Estimate::default();
        one.settle(2, Duration::from_millis(reported.0), seconds(4));
        let visible_at = one.stamp(seconds(5), EPOCH);
        assert!(span(hidden_at, visible_at) <= seconds(3));
        // The third node's time goes back too, once it hears of the new leader.
        let mut three = three;
        three.learn(3, visible_at, || seconds(5));
        assert_eq!(three.at(seconds(5)), visible_at);
    }

    #[test]
    fn queue_time_of_a_node_that_learns_of_a_leader_late_is_not_ahead_of_it() {
        let mut leader = settled_at(Duration::ZERO);
        leader.learn(1, EPOCH + seconds(1), || seconds(3));
        leader.term = 2;
        let stamps: Vec<Duration> = (3..=9).map(|second| leader.stamp(seconds(second), EPOCH)).collect();
        // One node was away. The other has just asked a node that was ahead.
        let [away, mut asked] = [settled_at(Duration::ZERO); 2];
        asked.settle(1, EPOCH + seconds(9), seconds(9));
        for mut follower in [away, asked] {
            for stamp in &stamps {
                follower.learn(2, *stamp, || seconds(9));
            }
            assert!(follower.at(seconds(9)) <= leader.at(seconds(9)), "{follower:?}");
        }
    }

    /// The stamps of twenty terms, one a minute, in any order with the answer of the last leader.
    #[test]
    fn replica_that_replays_old_terms_ends_with_the_time_of_its_leader() {
        let now = seconds(3_600);
        for answered_after in 0..=20 {
            let mut replica = settled_at(now);
            for term in 0..=20 {
                if term > 0 {
                    replica.learn(term, EPOCH + seconds(60 * term), || now);
                }
                if term == answered_after {
                    replica.follow(20, EPOCH + now, now);
                }
            }
            assert_eq!(replica.at(now), EPOCH + now, "after term {answered_after}");
        }
    }

    #[test]
    fn time_of_a_deposed_leader_is_ignored() {
        let mut follower = settled_at(seconds(1));
        follower.follow(3, EPOCH, seconds(1));
        follower.follow(2, EPOCH + seconds(1), seconds(1));
        assert_eq!(follower.at(seconds(1)), EPOCH);
    }

    #[test]
    fn queue_time_continues_from_log_timestamps_that_are_ahead_of_the_wall_clock() {
        let mut estimate = Estimate::default();
        let ahead = EPOCH + 5 * DAY;
        estimate.learn(7, ahead, || seconds(1));
        estimate.settle(7, EPOCH + seconds(2), seconds(2));
        let one = estimate.stamp(seconds(3), EPOCH + seconds(3));
        let other = estimate.stamp(seconds(33), EPOCH + seconds(33));
        assert!(one >= ahead + seconds(1));
        assert!(span(one, other).abs_diff(seconds(30)) <= MAX_SLEW_INTERVAL / SLEW_DIVISOR);
    }
}
