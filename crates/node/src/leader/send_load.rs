//! Finds the busy standard queues, which the leader then [spreads](zonemq_queue::spread) over several groups.
//!
//! By Little's law, the time that a queue's sends have waited for their commits, divided by the length of the period,
//! is the average number of waiting sends. 3,200 small sends of 20 ms each in one second make 64, which is busy.

use std::collections::BTreeMap;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;
use zonemq_queue::command::Command;
use zonemq_queue::ids::QueueKey;

/// The length of one period of measurement.
pub(crate) const PERIOD: Duration = Duration::from_secs(1);
/// A queue is busy in a period if at least this many of its sends were waiting for their commit, on average.
const BUSY_SENDS: u32 = 64;
/// A send counts once more for each of this many bytes of content.
const BYTES_PER_SEND: usize = 8 << 10;
/// A queue is spread after this many busy periods in a row.
const BUSY_PERIODS: u32 = 10;
/// The maximum number of queues that are spread in one period.
const MAX_SPREADS: usize = 256;

/// The total time that the sends to each standard queue of a group have waited in this period.
#[derive(Debug, Default)]
pub(crate) struct SendLoad {
    /// Whether busy queues are spread now.
    pub(crate) is_watched: AtomicBool,
    waited: Mutex<BTreeMap<QueueKey, Duration>>,
}

/// A send that waits for its commit.
pub(super) struct WatchedSend {
    queue: QueueKey,
    weight: u32,
    since: Instant,
}

impl SendLoad {
    pub(super) fn begin(&self, command: &Command) -> Option<Box<WatchedSend>> {
        match command {
            Command::SendMessages { queue, messages } if self.is_watched.load(Relaxed) && !queue.is_fifo() => {
                let bytes: usize = messages.iter().map(|it| it.content.size_bytes()).sum();
                Some(Box::new(WatchedSend {
                    queue: queue.clone(),
                    weight: u32::try_from(1 + bytes / BYTES_PER_SEND).ok()?,
                    since: Instant::now(),
                }))
            }
            _ => None,
        }
    }

    pub(super) fn end(&self, send: WatchedSend) {
        *self.waited.lock().entry(send.queue).or_default() += send.since.elapsed() * send.weight;
    }

    /// Ends the period, and returns the total waiting time of each queue's sends.
    pub(crate) fn take(&self) -> BTreeMap<QueueKey, Duration> {
        std::mem::take(&mut *self.waited.lock())
    }
}

/// For each busy queue, the number of periods in a row in which it has been busy.
#[derive(Debug, Default)]
pub(crate) struct Streaks {
    by_queue: BTreeMap<QueueKey, u32>,
    combined_streak: u32,
}

impl Streaks {
    /// Returns the queues to spread after a period. With `judges_sum`, the queues that are not busy alone are also
    /// judged by their sum. That is for the cluster's own group, which every node stores. A period without commits, as
    /// during an election, does not count.
    pub(crate) fn judge(&mut self, waited: BTreeMap<QueueKey, Duration>, judges_sum: bool) -> Vec<QueueKey> {
        if waited.is_empty() {
            return Vec::new();
        }
        let is_busy = |waited: Duration| waited >= PERIOD * BUSY_SENDS;
        let (busy, others): (Vec<_>, Vec<_>) = waited.into_iter().partition(|it| is_busy(it.1));
        let are_busy = judges_sum && is_busy(others.iter().map(|it| it.1).sum());
        self.combined_streak = if are_busy { self.combined_streak + 1 } else { 0 };
        let before = std::mem::take(&mut self.by_queue);
        for (queue, _) in busy {
            let streak = before.get(&queue).map_or(1, |streak| streak + 1);
            self.by_queue.insert(queue, streak);
        }
        let busy_alone = self.by_queue.iter().filter(|it| *it.1 >= BUSY_PERIODS);
        let others = others.into_iter().filter(|_| self.combined_streak >= BUSY_PERIODS);
        let all = busy_alone.map(|it| it.0.clone()).chain(others.map(|it| it.0));
        all.take(MAX_SPREADS).collect()
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use zonemq_queue::testing::queue_key;

    use super::*;

    /// The names of the queues to spread after a period in which this many sends have waited for each.
    fn judge(streaks: &mut Streaks, waiting: &[(&str, u32)], together: bool) -> Vec<String> {
        let waited = waiting.iter().map(|(name, sends)| (queue_key(name), PERIOD * *sends));
        let spread = streaks.judge(waited.collect(), together).into_iter();
        spread.map(|queue| queue.name).collect()
    }

    #[test]
    fn a_queue_is_spread_after_ten_busy_periods_in_a_row() {
        let mut streaks = Streaks::default();
        let load = [("busy", 64), ("calm", 63)];
        for _ in 0..9 {
            assert_matches!(judge(&mut streaks, &load, false)[..], []);
        }
        assert_matches!(judge(&mut streaks, &[("busy", 1)], false)[..], []);
        for _ in 0..9 {
            assert_matches!(judge(&mut streaks, &load, false)[..], []);
        }
        assert_matches!(judge(&mut streaks, &[], false)[..], []);
        assert_eq!(judge(&mut streaks, &load, false), ["busy"]);
    }

    #[test]
    fn only_the_queues_that_every_node_stores_are_judged_together() {
        for (together, expected) in [(true, &["a", "b"][..]), (false, &[])] {
            let mut streaks = Streaks::default();
            let periods = (0..10).map(|_| judge(&mut streaks, &[("a", 32), ("b", 32)], together));
            assert_eq!(periods.flatten().collect::<Vec<_>>(), expected);
        }
    }
}
