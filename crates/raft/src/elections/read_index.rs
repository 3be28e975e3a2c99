//! Confirms that a node still leads before it answers without a log entry: Raft's ReadIndex (Ongaro's dissertation,
//! section 6.4).
//!
//! A deposed leader does not know the latest changes. So a majority must accept a heartbeat that was sent after the
//! request had arrived. No lease takes the place of that round trip, because the clock that would end it stands still
//! while a machine sleeps.
//!
//! Requests share rounds, as writes share a sync in a group commit. One round is in flight at a time, and a request only
//! ever joins a round that has not begun.

use std::sync::Arc;
use std::time::Duration;

use openraft::ServerState;
use openraft::async_runtime::WatchReceiver;
use openraft::raft::linearizable_read::LinearizerOption;
use parking_lot::Mutex;
use tokio::sync::{Notify, SetOnce};
use tokio::time::{Instant, timeout_at};
use zonemq_bug_injection::{Bug, is_injected};

use crate::coalescing::{Added, coalesce};
use crate::raft::Raft;
use crate::timing::{LEADER_LEASE, QUORUM_LEASE};

/// Whether this node leads, has applied everything that was committed before this call, and a majority has accepted a
/// request that it sent after this call. Waits up to `wait`. A single voter sends nothing.
pub(crate) async fn confirm_leadership(raft: &Raft, wait: Duration) -> bool {
    if raft.server_metrics().borrow_watched().state != ServerState::Leader {
        return false;
    }
    if is_injected(Bug::LeadershipNotConfirmed) {
        return true;
    }
    let max_age = if is_injected(Bug::ReadFromLease) {
        LEADER_LEASE.get() * 3 / 4
    } else {
        Duration::ZERO
    };
    let max_age = (!is_injected(Bug::LateReplyConfirmsLeader)).then_some(max_age);
    let option = LinearizerOption::new(max_age, true).with_wait_timeout(wait);
    raft.ensure_linearizable(option).await.is_ok()
}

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
    /// Joins the next round, and returns its result. That round begins after `delay` at the latest, or else as soon as
    /// the round in flight has ended.
    pub(crate) async fn join(&self, delay: Duration) -> bool {
        let due = Instant::now() + delay;
        let is_confirmed = {
            let mut next = self.0.next.lock();
            if next.as_ref().is_none_or(|it| due < it.due) {
                self.0.changed.notify_one();
            }
            let round = next.get_or_insert_with(|| Round {
                due,
                requests: 0,
                is_confirmed: Arc::default(),
            });
            round.due = round.due.min(due);
            round.requests += 1;
            round.is_confirmed.clone()
        };
        *is_confirmed.wait().await
    }

    /// Runs the rounds of a group. Never returns.
    pub(crate) async fn run(self, raft: Raft) {
        self.run_with(|| confirm_leadership(&raft, QUORUM_LEASE.get()))
            .await;
    }

    async fn run_with<F: Future<Output = bool>>(&self, confirm: impl Fn() -> F) {
        loop {
            self.until_due().await;
            self.gather().await;
            let round = self.0.next.lock().take();
            if let Some(round) = round {
                // Only this task sets the result, and only once.
                let _ = round.is_confirmed.set(confirm().await);
            }
        }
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
    async fn gather(&self) {
        let requests = || self.0.next.lock().as_ref().map(|it| it.requests);
        let mut seen = requests();
        coalesce(|| {
            if std::mem::replace(&mut seen, requests()) < seen {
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

    use super::*;
    use crate::timing::millis;

    /// Runs requests, each with the time of its arrival and its delay, against rounds of 10 ms. Returns when the rounds
    /// began, and when the requests were answered. All times are milliseconds.
    async fn times_of(requests: &[(u64, u64)]) -> (Vec<u64>, Vec<u64>) {
        let (rounds, start, began) = (ReadRounds::default(), Instant::now(), Mutex::new(vec![]));
        let confirm = || async {
            began.lock().push(millis(start.elapsed()));
            sleep(Duration::from_millis(10)).await;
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
    async fn requests_share_the_next_round_and_never_the_one_in_flight() {
        let times = times_of(&[(0, 0), (1, 0), (9, 0), (50, 0)]).await;
        assert_eq!(times, (vec![0, 10, 50], vec![10, 20, 20, 60]));
    }

    #[tokio::test(start_paused = true)]
    async fn delayed_requests_share_a_round_and_delay_no_other_request() {
        let times = times_of(&[(0, 20), (15, 20), (100, 20), (105, 0)]).await;
        assert_eq!(times, (vec![20, 105], vec![30, 30, 115, 115]));
    }
}
