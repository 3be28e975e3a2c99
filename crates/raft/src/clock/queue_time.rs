//! The queue time, with which leaders stamp entries. It advances with the monotonic clock of the machine, which
//! includes sleep on Linux. Wall clocks can be set to anything, so they only slew it, by at most one part in a
//! thousand.
//!
//! A follower learns the time from the entries that it applies, and continues from there when it becomes the leader. A
//! node that has just started knows only a lower bound: see `clock_sync`.

use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::sync::SetOnce;
use zonemq_bug_injection::{Bug, is_injected};
use zonemq_queue::time::Millis;
use zonemq_world::Clock;

use crate::clock::wall_clock;

/// The wall clock slews the queue time by at most one part in this: 1 ms per second, 86 s per day.
const SLEW: u32 = 1_000;
/// At most this much of the time since the last stamp allows slewing. So a wall clock that is wrong for a moment has no
/// more influence after a quiet night than at any other time.
const MAX_PULL: Duration = Duration::from_secs(10);
/// A leader may have applied entries late, and then starts behind the one before it. Nodes that learn of the new leader
/// go back with it, by no more than this.
const HANDOVER: Duration = Duration::from_secs(4);
/// How far a leader that this node has not heard may have started behind. More than happens in practice, and less than
/// its followers go back.
const MISSED_HANDOVER: Duration = Duration::from_secs(2);
/// How often the wall clock is compared.
const COMPARED_EVERY: Duration = Duration::from_secs(1);

/// The queue time as this node knows it. Clones share it.
#[derive(Clone)]
pub struct QueueTime(Arc<Shared>);

struct Shared {
    clocks: Box<dyn Clocks>,
    estimate: Mutex<Estimate>,
    /// Set once the estimate is more than a lower bound.
    is_known: SetOnce<()>,
}

/// The clocks of this machine.
trait Clocks: Send + Sync {
    fn elapsed(&self) -> Duration;
    fn wall(&self) -> Duration;
}

impl<C: Clock> Clocks for C {
    fn elapsed(&self) -> Duration {
        Clock::elapsed(self)
    }

    fn wall(&self) -> Duration {
        Duration::from_millis(self.now_millis())
    }
}

/// What a node reports to its peers about the time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct TimeReply {
    /// The queue time, if the node knows it.
    pub(crate) queues: Option<Millis>,
    /// The node's wall clock.
    pub(crate) wall: Millis,
}

impl TimeReply {
    /// The same report, after more time has passed.
    pub(crate) fn after(self, passed: Duration) -> TimeReply {
        let later = |time: Millis| millis(Duration::from_millis(time.0).saturating_add(passed));
        TimeReply {
            queues: self.queues.map(later),
            wall: later(self.wall),
        }
    }

    /// The report of a node that has not heard the latest leader which the peer has followed.
    pub(crate) fn of_an_earlier_leader(self) -> TimeReply {
        let earlier =
            |time: Millis| millis(Duration::from_millis(time.0).saturating_sub(MISSED_HANDOVER));
        TimeReply {
            queues: self.queues.map(earlier),
            wall: self.wall,
        }
    }
}

impl QueueTime {
    pub(crate) fn new(clock: impl Clock) -> QueueTime {
        QueueTime(Arc::new(Shared {
            clocks: Box::new(clock),
            estimate: Mutex::default(),
            is_known: SetOnce::new(),
        }))
    }

    fn locked(&self) -> MutexGuard<'_, Estimate> {
        let estimate = self.0.estimate.lock();
        estimate.unwrap_or_else(PoisonError::into_inner)
    }

    /// The current queue time. Until this node knows it, the wall clock is returned: for display only, never for
    /// stamps.
    pub fn now(&self) -> Millis {
        let now = self.locked().at(self.0.clocks.elapsed());
        millis(if self.is_known() {
            now
        } else {
            now.max(self.0.clocks.wall())
        })
    }

    /// Whether this node knows the queue time. This takes a moment after the start.
    pub fn is_known(&self) -> bool {
        self.0.is_known.initialized()
    }

    /// Waits until this node knows the queue time.
    pub(crate) async fn known(&self) {
        self.0.is_known.wait().await;
    }

    /// Returns the stamp for the next entry.
    pub(crate) fn stamp(&self) -> Millis {
        let wall = self.0.clocks.wall();
        if is_injected(Bug::StampWithoutBound) {
            return millis(wall);
        }
        millis(self.locked().stamp(self.0.clocks.elapsed(), wall))
    }

    /// How many milliseconds the wall clock of this machine is ahead of the queue time; negative if it is behind.
    /// `None` until this node knows the time.
    pub fn wall_clock_ahead_millis(&self) -> Option<i64> {
        let time = self.is_known().then(|| self.now())?;
        let wall = millis(self.0.clocks.wall());
        let ahead = i128::from(wall.0) - i128::from(time.0);
        i64::try_from(ahead).ok()
    }

    /// Logs when the wall clock of this machine is wrong, and when it is right again.
    fn compare_wall(&self) {
        let Some(ahead) = self.wall_clock_ahead_millis() else {
            return;
        };
        let distance = Duration::from_millis(ahead.unsigned_abs());
        let is_far = distance > wall_clock::MAX_CLOCK_OFFSET;
        let was_far = std::mem::replace(&mut self.locked().wall_is_far, is_far);
        if is_far != was_far {
            wall_clock::log_offset(ahead > 0, distance.as_secs(), is_far);
        }
    }

    /// The latest term with whose stamps the time agrees.
    pub(crate) fn term(&self) -> u64 {
        self.locked().term
    }

    /// This node leads, and stamps entries, from this term on.
    pub(crate) fn lead(&self, term: u64) {
        self.locked().term = term;
    }

    /// Learns from the stored snapshot with this latest stamp, at the start.
    pub(crate) fn reached(&self, stamp: Millis) {
        self.applied(0, stamp);
    }

    /// Learns from an applied entry or an installed snapshot: the term of its leader, and the latest stamp.
    pub(crate) fn applied(&self, term: u64, stamp: Millis) {
        let stamp = Duration::from_millis(stamp.0);
        let elapsed = || self.0.clocks.elapsed();
        let mut estimate = self.locked();
        estimate.learn(term, stamp, elapsed);
        if stamp.saturating_sub(estimate.compared) >= COMPARED_EVERY {
            estimate.compared = stamp;
            drop(estimate);
            self.compare_wall();
        }
    }

    /// Sets the time that peers have reported, unless the estimate is later already. Stamps of leaders up to this term
    /// are covered by it.
    pub(crate) fn settle(&self, term: u64, time: Millis) {
        let time = Duration::from_millis(time.0);
        self.locked().settle(term, time, self.0.clocks.elapsed());
        // If it is set already, it has the same value.
        let _ = self.0.is_known.set(());
    }

    pub(crate) fn reply_to_peer(&self) -> TimeReply {
        TimeReply {
            queues: self.is_known().then(|| self.now()),
            wall: millis(self.0.clocks.wall()),
        }
    }
}

impl fmt::Debug for QueueTime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut debug = f.debug_struct("QueueTime");
        debug.field("estimate", &*self.locked());
        debug.field("is_known", &self.is_known()).finish()
    }
}

fn millis(time: Duration) -> Millis {
    Millis(u64::try_from(time.as_millis()).unwrap_or(u64::MAX))
}

/// The estimate of the queue time, without clocks and locks. Never earlier than the latest stamp, which the applied
/// state relies on.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Estimate {
    /// The queue time
    time: Duration,
    /// at this reading of the monotonic clock.
    elapsed: Duration,
    /// The latest stamp that was given or learned.
    latest: Duration,
    /// The term of the leader that gave it.
    term: u64,
    /// The stamp of the entry after which the wall clock was last compared.
    compared: Duration,
    wall_is_far: bool,
}

impl Estimate {
    fn at(&self, elapsed: Duration) -> Duration {
        let since = elapsed.saturating_sub(self.elapsed);
        self.time.saturating_add(since)
    }

    fn set(&mut self, time: Duration, elapsed: Duration) {
        self.time = time.max(self.latest);
        self.elapsed = elapsed;
    }

    /// Slews towards the wall clock, and returns the stamp.
    fn stamp(&mut self, elapsed: Duration, wall: Duration) -> Duration {
        let now = self.at(elapsed);
        let pull = now.saturating_sub(self.latest).min(MAX_PULL) / SLEW;
        self.latest = wall.clamp(now.saturating_sub(pull), now.saturating_add(pull));
        self.set(self.latest, elapsed);
        self.latest
    }

    /// Learns a stamp. If the estimate is later, the entry may just have been applied late. So the estimate goes back
    /// by no more than a new leader may be behind.
    fn learn(&mut self, term: u64, stamp: Duration, elapsed: impl FnOnce() -> Duration) {
        let is_next_leader = term > self.term;
        // A leader learns nothing from its own stamps.
        if stamp <= self.latest && !is_next_leader {
            return;
        }
        let elapsed = elapsed();
        let now = self.at(elapsed);
        let back = if is_next_leader {
            HANDOVER
        } else {
            stamp.saturating_sub(self.latest) / SLEW
        };
        // Stamps that this node gave and that reached no log do not count.
        self.latest = stamp;
        self.term = self.term.max(term);
        self.set(now.saturating_sub(back), elapsed);
    }

    /// The peers that reported this time have learned from all entries up to this term.
    fn settle(&mut self, term: u64, time: Duration, elapsed: Duration) {
        self.term = self.term.max(term);
        self.latest = self.at(elapsed).max(time);
        self.set(self.latest, elapsed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const DAY: Duration = Duration::from_hours(24);
    /// A day in 2026, on which the machines of these tests have been up for a second.
    const EPOCH: Duration = Duration::from_hours(490_896);

    fn seconds(seconds: u64) -> Duration {
        Duration::from_secs(seconds)
    }

    /// A machine that has been up for a second and shows this time.
    struct Machine(Duration);

    impl Clocks for Machine {
        fn elapsed(&self) -> Duration {
            seconds(1)
        }

        fn wall(&self) -> Duration {
            self.0
        }
    }

    #[test]
    fn follower_reports_the_offset_of_its_wall_clock_from_the_leaders_time() {
        for (wall, ahead) in [
            (EPOCH + DAY, 86_400_000),
            (EPOCH, 0),
            (span(DAY, EPOCH), -86_400_000),
        ] {
            let time = QueueTime(Arc::new(Shared {
                clocks: Box::new(Machine(wall)),
                estimate: Mutex::default(),
                is_known: SetOnce::new(),
            }));
            assert_eq!(time.wall_clock_ahead_millis(), None);
            time.settle(1, millis(EPOCH));
            assert_eq!(time.wall_clock_ahead_millis(), Some(ahead));
            time.applied(1, millis(EPOCH));
            assert_eq!(time.locked().wall_is_far, ahead != 0);
        }
    }

    fn span(from: Duration, to: Duration) -> Duration {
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
        for (before, after) in walls
            .iter()
            .flat_map(|one| walls.map(|other| (*one, other)))
        {
            let mut leader = settled_at(seconds(1));
            let hidden_at = leader.stamp(seconds(2), before);
            let visible_at = leader.stamp(seconds(32), after);
            let took = span(hidden_at, visible_at);
            assert!(took.abs_diff(seconds(30)) <= seconds(30) / SLEW, "{took:?}");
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
        assert_eq!(stamp, EPOCH + DAY + MAX_PULL / SLEW);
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
        assert!(late <= seconds(4) + HANDOVER, "{late:?}");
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
        let reported = TimeReply {
            queues: Some(millis(three.at(seconds(4)))),
            wall: Millis(0),
        };
        let reported = reported.of_an_earlier_leader().queues.expect("it knows");
        let mut one = Estimate::default();
        one.settle(2, Duration::from_millis(reported.0), seconds(4));
        let visible_at = one.stamp(seconds(5), EPOCH);
        assert!(span(hidden_at, visible_at) <= seconds(3));
        // The third node goes back with it once it hears of it.
        let mut three = three;
        three.learn(3, visible_at, || seconds(5));
        assert_eq!(three.at(seconds(5)), visible_at);
    }

    #[test]
    fn queue_time_of_a_node_that_learns_of_a_leader_late_is_not_ahead_of_it() {
        let mut leader = settled_at(Duration::ZERO);
        leader.learn(1, EPOCH + seconds(1), || seconds(3));
        leader.term = 2;
        let stamps: Vec<Duration> = (3..=9)
            .map(|second| leader.stamp(seconds(second), EPOCH))
            .collect();
        // One was away; the other one has just asked a node that was ahead.
        let [away, mut asked] = [settled_at(Duration::ZERO); 2];
        asked.settle(1, EPOCH + seconds(9), seconds(9));
        for mut follower in [away, asked] {
            for stamp in &stamps {
                follower.learn(2, *stamp, || seconds(9));
            }
            assert!(
                follower.at(seconds(9)) <= leader.at(seconds(9)),
                "{follower:?}"
            );
        }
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
        assert!(span(one, other).abs_diff(seconds(30)) <= MAX_PULL / SLEW);
    }
}
