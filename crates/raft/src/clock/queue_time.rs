//! The queue time: the only clock of the state machine. The leader writes it into each entry as its *stamp*. It
//! advances with the monotonic clock of the machine, which includes sleep on Linux. Wall clocks can be set to anything,
//! so in a running cluster they only slew it, by at most one part in a thousand.
//!
//! A follower learns the time from the entries that it applies, and continues from there when it becomes the leader. A
//! node that has just started knows only a lower bound: see `clock_sync`.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use serde::{Deserialize, Serialize};
use tokio::sync::SetOnce;
use zonemq_bug_injection::{Bug, is_injected};
use zonemq_queue::time::Millis;
use zonemq_wal::GroupId;
use zonemq_world::Clock;

use crate::clock::estimate::Estimate;
use crate::clock::lag_notes::{LagNotes, NotedLag};
use crate::clock::wall_clock;

/// How far behind its predecessor a new leader may have started, as assumed by a node that has not heard of that
/// leader. This is more than happens in practice, and less than the four seconds by which a follower may set its
/// estimate back for a new leader.
const MISSED_HANDOVER: Duration = Duration::from_secs(2);
/// How often the queue time is compared with the wall clock, in order to warn of a wrong clock.
const WALL_CLOCK_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The queue time as this node knows it. Clones share it.
#[derive(Clone)]
pub struct QueueTime(Arc<Shared>);

struct Shared {
    clocks: Box<dyn Clocks>,
    estimate: Mutex<Estimate>,
    /// Set once the estimate is more than a lower bound.
    is_known: SetOnce<()>,
    /// The lag behind the wall clock that was stored before this start.
    noted_lag: Option<NotedLag>,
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

/// A node's answer to a peer that asks for the time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct TimeReply {
    /// The queue time, if the node knows it.
    pub(crate) queues: Option<Millis>,
    /// The node's wall clock.
    pub(crate) wall: Millis,
}

impl TimeReply {
    /// This report as it would read after `passed` more time.
    pub(crate) fn after(self, passed: Duration) -> TimeReply {
        let later = |time: Millis| millis(Duration::from_millis(time.0).saturating_add(passed));
        TimeReply { queues: self.queues.map(later), wall: later(self.wall) }
    }

    /// Moves the reported queue time back by [`MISSED_HANDOVER`], for a node that has not heard of the asking peer's
    /// latest leader.
    pub(crate) fn adjusted_for_missed_leader(self) -> TimeReply {
        let earlier = |time: Millis| millis(Duration::from_millis(time.0).saturating_sub(MISSED_HANDOVER));
        TimeReply { queues: self.queues.map(earlier), wall: self.wall }
    }
}

impl QueueTime {
    pub(crate) fn new(clock: impl Clock, noted_lag: Option<NotedLag>) -> QueueTime {
        QueueTime(Arc::new(Shared {
            clocks: Box::new(clock),
            estimate: Mutex::default(),
            is_known: SetOnce::new(),
            noted_lag,
        }))
    }

    fn locked(&self) -> MutexGuard<'_, Estimate> {
        self.0.estimate.lock()
    }

    /// The current queue time. Until this node knows it, the result is at least the wall clock, and is for display
    /// only.
    pub fn now(&self) -> Millis {
        let now = self.locked().at(self.0.clocks.elapsed());
        millis(if self.is_known() { now } else { now.max(self.0.clocks.wall()) })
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

    /// How far the queue time is behind the wall clock of this machine, if that is more than a minute.
    pub fn large_lag(&self) -> Option<Duration> {
        let lag = Duration::from_millis(self.wall_clock_ahead_millis()?.try_into().ok()?);
        (lag > wall_clock::MAX_CLOCK_OFFSET).then_some(lag)
    }

    /// Stores the current lag of this group for the next start.
    pub(crate) fn note_lag(&self, notes: &LagNotes, group: GroupId) {
        if let Some(millis) = self.wall_clock_ahead_millis() {
            let term = self.term();
            notes.note(group, NotedLag { term, millis });
        }
    }

    /// Logs when the wall clock of this machine is wrong, and when it is right again.
    fn check_wall_clock(&self) {
        let Some(ahead) = self.wall_clock_ahead_millis() else {
            return;
        };
        let distance = Duration::from_millis(ahead.unsigned_abs());
        let is_far = distance > wall_clock::MAX_CLOCK_OFFSET;
        let was_far = std::mem::replace(&mut self.locked().is_wall_clock_far_off, is_far);
        if is_far != was_far {
            wall_clock::log_offset(ahead > 0, distance.as_secs(), is_far);
        }
    }

    /// Takes over the time that the leader of this term has just reported, unless this node knows a later term.
    pub(crate) fn follow(&self, term: u64, time: Millis) {
        let time = Duration::from_millis(time.0);
        self.locked().follow(term, time, self.0.clocks.elapsed());
    }

    /// The latest term with whose stamps the time agrees.
    pub(crate) fn term(&self) -> u64 {
        self.locked().term
    }

    /// Records that this node leads, and stamps entries, from `term` on.
    pub(crate) fn lead(&self, term: u64) {
        self.locked().term = term;
    }

    /// At the start, learns the latest stamp of the stored snapshot.
    pub(crate) fn reached(&self, stamp: Millis) {
        self.applied(0, stamp);
    }

    /// Learns from an applied entry or an installed snapshot: the term of its leader, and the latest stamp.
    pub(crate) fn applied(&self, term: u64, stamp: Millis) {
        let stamp = Duration::from_millis(stamp.0);
        let elapsed = || self.0.clocks.elapsed();
        let mut estimate = self.locked();
        estimate.learn(term, stamp, elapsed);
        if stamp.saturating_sub(estimate.compared) >= WALL_CLOCK_CHECK_INTERVAL {
            estimate.compared = stamp;
            drop(estimate);
            self.check_wall_clock();
        }
    }

    /// Sets the time that peers have reported, unless the estimate is later already, and marks the time as known. It
    /// covers the stamps of all leaders up to `term`.
    pub(crate) fn settle(&self, term: u64, time: Millis) {
        let time = Duration::from_millis(time.0);
        self.locked().settle(term, time, self.0.clocks.elapsed());
        // An error only means that the time was known already.
        let _ = self.0.is_known.set(());
    }

    /// The lag that this node had noted before its start.
    pub(crate) fn noted_lag(&self) -> Option<NotedLag> {
        self.0.noted_lag
    }

    pub(crate) fn reply_to_peer(&self) -> TimeReply {
        TimeReply { queues: self.is_known().then(|| self.now()), wall: millis(self.0.clocks.wall()) }
    }
}

impl fmt::Debug for QueueTime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut debug = f.debug_struct("QueueTime");
        debug.field("estimate", &*self.locked());
        debug.field("is_known", &self.is_known()).finish()
    }
}

pub(super) fn millis(time: Duration) -> Millis {
    Millis(u64::try_from(time.as_millis()).unwrap_or(u64::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::clock::estimate::tests::{DAY, EPOCH, seconds, span};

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
        for (wall, ahead) in [(EPOCH + DAY, 86_400_000), (EPOCH, 0), (span(DAY, EPOCH), -86_400_000)] {
            let time = QueueTime(Arc::new(Shared {
                clocks: Box::new(Machine(wall)),
                estimate: Mutex::default(),
                is_known: SetOnce::new(),
                noted_lag: None,
            }));
            assert_eq!(time.wall_clock_ahead_millis(), None);
            time.settle(1, millis(EPOCH));
            assert_eq!(time.wall_clock_ahead_millis(), Some(ahead));
            time.applied(1, millis(EPOCH));
            assert_eq!(time.locked().is_wall_clock_far_off, ahead != 0);
        }
    }
}
