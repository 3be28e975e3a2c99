//! Lets reads share the rounds of heartbeats that [confirm a leader](super::read_index), as writes share a sync in a
//! group commit.
//!
//! A request only ever joins a round that has not begun. A round begins when the previous round has ended, so a busy
//! leader runs few rounds with many requests each. Between distant zones, that wait would cost up to a second round
//! trip, so slow rounds overlap: if they take 80 ms, a new round begins every 10 ms.

use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use parking_lot::Mutex;
use tokio::sync::{Notify, SetOnce};
use tokio::time::{Instant, sleep_until, timeout_at};

use super::read_index::ReadIndex;
use crate::coalescing::{Added, coalesce};

/// The number of slow rounds that overlap. While a round is in flight, the next round waits at most for the last
/// round's duration divided by this number.
const OVERLAPPING_ROUNDS: u32 = 8;
/// The shortest time between the beginnings of two overlapping rounds.
const SHORTEST_INTERVAL: Duration = Duration::from_millis(2);
const MAX_IN_FLIGHT: usize = 2 * OVERLAPPING_ROUNDS as usize;

/// The rounds of heartbeats that the requests of one group share. Clones share them.
#[derive(Clone, Debug, Default)]
pub(crate) struct ReadRounds(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    /// The round that has not begun, if any request waits for one.
    next: Mutex<Option<Round>>,
    /// Notified when there is a next round, or it is due earlier.
    changed: Notify,
}

#[derive(Debug)]
struct Round {
    due: Instant,
    requests: usize,
    is_confirmed: Arc<SetOnce<bool>>,
}

impl ReadRounds {
    /// Joins the next round, which is due after `delay` at the latest, and returns its result.
    pub(crate) async fn join(&self, delay: Duration) -> bool {
        let due = Instant::now() + delay;
        let is_confirmed = {
            let mut next = self.0.next.lock();
            if next.as_ref().is_none_or(|it| due < it.due) {
                self.0.changed.notify_one();
            }
            let round = next.get_or_insert_with(|| Round { due, requests: 0, is_confirmed: Arc::default() });
            round.due = round.due.min(due);
            round.requests += 1;
            round.is_confirmed.clone()
        };
        *is_confirmed.wait().await
    }

    /// Runs the rounds of a group. Never returns.
    pub(crate) async fn run(self, read_index: ReadIndex) {
        self.run_with(|| read_index.confirm()).await;
    }

    async fn run_with<F: Future<Output = bool>>(&self, confirm: impl Fn() -> F) {
        let mut in_flight = FuturesUnordered::new();
        let mut began = Instant::now();
        let mut last_duration = Duration::ZERO;
        loop {
            let interval = (last_duration / OVERLAPPING_ROUNDS).max(SHORTEST_INTERVAL);
            let not_before = (!in_flight.is_empty()).then_some(began + interval);
            tokio::select! {
                biased;
                Some(duration) = in_flight.next() => last_duration = duration,
                round = self.close_next(not_before), if in_flight.len() < MAX_IN_FLIGHT => {
                    began = Instant::now();
                    let confirmed = confirm();
                    in_flight.push(async move {
                        // Each round gets its result here, and only once.
                        let _ = round.is_confirmed.set(confirmed.await);
                        began.elapsed()
                    });
                }
            }
        }
    }

    /// Waits until the next round may begin, and closes it to further requests.
    async fn close_next(&self, not_before: Option<Instant>) -> Round {
        self.until_due().await;
        if let Some(time) = not_before {
            sleep_until(time).await;
        }
        self.gather_arriving_requests().await;
        let round = self.0.next.lock().take();
        round.expect("a round is due, and only this task takes rounds")
    }

    async fn until_due(&self) {
        let Shared { next, changed } = &*self.0;
        loop {
            let due = next.lock().as_ref().map(|it| it.due);
            match due {
                // Checked without a timer, which would round the time up to the next millisecond.
                Some(due) if due <= Instant::now() => return,
                Some(due) => drop(timeout_at(due, changed.notified()).await),
                None => changed.notified().await,
            }
        }
    }

    /// Lets the requests that are arriving right now join, because a round costs as much CPU time as several reads.
    async fn gather_arriving_requests(&self) {
        let requests = || self.0.next.lock().as_ref().map(|it| it.requests);
        let mut previous_count = requests();
        coalesce(|| {
            if std::mem::replace(&mut previous_count, requests()) < previous_count {
                Added::Some
            } else {
                Added::Nothing
            }
        })
        .await;
    }
}

#[cfg(test)]
mod tests {
    use futures_util::future::join_all;
    use tokio::time::sleep;
    use zonemq_world::millis;

    use super::*;

    /// Runs requests, each with the time of its arrival and its delay, against rounds of 80 ms. Returns when the rounds
    /// began, and when the requests were answered. All times are milliseconds.
    async fn times_of(requests: &[(u64, u64)]) -> (Vec<u64>, Vec<u64>) {
        let rounds = ReadRounds::default();
        let start = Instant::now();
        let began = Mutex::new(vec![]);
        let confirm = || async {
            began.lock().push(millis(start.elapsed()));
            sleep(Duration::from_millis(80)).await;
            true
        };
        let answers = requests.iter().map(async |&(arrival, delay)| {
            sleep(Duration::from_millis(arrival)).await;
            assert!(rounds.join(Duration::from_millis(delay)).await);
            millis(start.elapsed())
        });
        let answered = tokio::select! {
            () = rounds.run_with(confirm) => unreachable!("rounds never end"),
            answered = join_all(answers) => answered,
        };
        (began.into_inner(), answered)
    }

    #[tokio::test(start_paused = true)]
    async fn requests_share_the_next_round_and_never_one_in_flight() {
        // After the first round, the next ones begin 10 ms apart.
        let times = times_of(&[(0, 0), (100, 0), (101, 0), (109, 0), (150, 0)]).await;
        assert_eq!(times.0, [0, 100, 110, 150]);
        assert_eq!(times.1, [80, 180, 190, 190, 230]);
    }

    #[tokio::test(start_paused = true)]
    async fn delayed_requests_share_a_round_and_delay_no_other_request() {
        let times = times_of(&[(0, 20), (15, 20), (100, 20), (105, 0)]).await;
        assert_eq!(times, (vec![20, 105], vec![100, 100, 185, 185]));
    }
}
