//! When a node has last heard a leader, and how late its own timers fire. Both decide when the leader counts as silent.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};

use super::timing::{
    IDLE_PAUSE, LEADER_LEASE, MAX_EXTRA_TIMEOUT, MAX_SCHEDULING_DELAY, extra_timeout, millis,
};

/// When this node last had a reason to wait for another node.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LeaderContact {
    /// When something from a leader last arrived.
    pub(crate) last_heard: Instant,
    /// The end of the last pause that a leader has announced.
    paused_until: Option<Instant>,
    /// Until then another node may win an election, and this one does not run.
    pub(crate) deferred_until: Option<Instant>,
}

impl LeaderContact {
    /// The state of a node that has just started. It may have followed a leader until then, and must respect that
    /// leader's lease.
    pub(crate) fn at_start(has_voted: bool) -> LeaderContact {
        let now = Instant::now();
        let long_ago = now.checked_sub(LEADER_LEASE.get()).unwrap_or(now);
        LeaderContact {
            last_heard: if has_voted { now } else { long_ago },
            paused_until: None,
            deferred_until: None,
        }
    }

    /// The leader of an idle group leaves out some heartbeats.
    pub(crate) fn expect_pause(&mut self) {
        self.paused_until = Some(Instant::now() + IDLE_PAUSE.get());
    }

    /// From when the leader counts as silent. This is in the future during a pause that it has announced.
    pub(crate) fn silent_since(&self) -> Instant {
        self.paused_until
            .map_or(self.last_heard, |until| until.max(self.last_heard))
    }

    /// This node does not run for leader for this long, or until it hears a leader.
    pub(crate) fn defer(&mut self, election_timeout: Duration) {
        self.deferred_until = self
            .deferred_until
            .max(Some(Instant::now() + election_timeout));
    }

    /// A leader is there, so the election that this node has waited for is over.
    pub(crate) fn heard_leader(&mut self) {
        self.last_heard = Instant::now();
        self.deferred_until = None;
    }
}

/// How late this node's timers have fired recently, in milliseconds: the maximum, which decays.
#[derive(Debug, Default)]
pub(crate) struct SchedulingDelay(AtomicU64);

impl SchedulingDelay {
    pub(crate) fn get(&self) -> Duration {
        Duration::from_millis(self.0.load(Ordering::Relaxed))
    }

    fn note(&self, late: Duration) {
        let faded = self.get() * 7 / 8;
        let late = late.min(MAX_SCHEDULING_DELAY);
        self.0.store(millis(late.max(faded)), Ordering::Relaxed);
    }
}

/// Waits for a leader to fall silent.
#[derive(Debug)]
pub(crate) struct SilenceTimer {
    pub(crate) contact: watch::Receiver<LeaderContact>,
    pub(crate) scheduling_delay: Arc<SchedulingDelay>,
}

impl SilenceTimer {
    /// Resolves when no leader has been heard for this long, plus an allowance if this node's timers fire late.
    pub(crate) async fn lasts(&self, election_timeout: Duration) {
        let mut was_paused_until = None;
        loop {
            let waits_since = Instant::now();
            let heard = self.contact.borrow().silent_since();
            let silent_since = was_paused_until.map_or(heard, |until| heard.max(until));
            let due = silent_since + election_timeout + extra_timeout(self.scheduling_delay.get());
            sleep_until(due).await;
            // The last contact may be older than this wait, since a node does not wait while it leads or starts.
            let late = due.max(waits_since).elapsed();
            if late > MAX_EXTRA_TIMEOUT {
                // No busy machine delays a timer this much, so the node was paused. Messages that arrived during the
                // pause are still unread.
                was_paused_until = Some(Instant::now());
                continue;
            }
            self.scheduling_delay.note(late);
            let is_due =
                due >= silent_since + election_timeout + extra_timeout(self.scheduling_delay.get());
            if is_due && self.contact.borrow().silent_since() == heard {
                return;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::task::yield_now;
    use tokio::time::advance;

    use super::*;
    use crate::elections::timing::ELECTION_TIMEOUT;

    fn silence() -> (watch::Sender<LeaderContact>, SilenceTimer) {
        let (sender, contact) = watch::channel(LeaderContact::at_start(true));
        let scheduling_delay = Arc::default();
        (
            sender,
            SilenceTimer {
                contact,
                scheduling_delay,
            },
        )
    }

    /// How long it takes from the last contact until the leader counts as silent.
    async fn lasts_after_a_sign(
        sender: &watch::Sender<LeaderContact>,
        silence: &SilenceTimer,
    ) -> Duration {
        sender.send_modify(LeaderContact::heard_leader);
        let heard = Instant::now();
        silence.lasts(ELECTION_TIMEOUT.get()).await;
        heard.elapsed()
    }

    #[tokio::test(start_paused = true)]
    async fn time_spent_as_leader_does_not_extend_the_election_timeout() {
        let (sender, silence) = silence();
        // The node leads for a minute, and then follows a leader that falls silent.
        advance(Duration::from_mins(1)).await;
        silence.lasts(ELECTION_TIMEOUT.get()).await;
        assert_eq!(
            lasts_after_a_sign(&sender, &silence).await,
            ELECTION_TIMEOUT.get()
        );
    }

    #[tokio::test(start_paused = true)]
    async fn announced_heartbeat_pause_extends_the_election_timeout_once() {
        let (sender, silence) = silence();
        sender.send_modify(LeaderContact::expect_pause);
        let waited = lasts_after_a_sign(&sender, &silence).await;
        assert_eq!(waited, IDLE_PAUSE.get() + ELECTION_TIMEOUT.get());
        assert_eq!(
            lasts_after_a_sign(&sender, &silence).await,
            ELECTION_TIMEOUT.get()
        );
    }

    /// Fires the node's timer this much too late, and returns how long the node waits after that.
    async fn waits_on_after(late: Duration, silence: SilenceTimer) -> (Duration, SilenceTimer) {
        let waiting = tokio::spawn(async move {
            silence.lasts(ELECTION_TIMEOUT.get()).await;
            silence
        });
        yield_now().await;
        advance(ELECTION_TIMEOUT.get() + late).await;
        let woken = Instant::now();
        let silence = waiting.await.unwrap();
        (woken.elapsed(), silence)
    }

    #[tokio::test(start_paused = true)]
    async fn a_paused_node_restarts_its_election_timeout() {
        let (sender, silence) = silence();
        let (waited, silence) = waits_on_after(Duration::from_mins(10), silence).await;
        assert_eq!(waited, ELECTION_TIMEOUT.get());
        assert_eq!(
            lasts_after_a_sign(&sender, &silence).await,
            ELECTION_TIMEOUT.get()
        );
    }

    #[tokio::test(start_paused = true)]
    async fn election_timeout_returns_to_normal_seconds_after_a_scheduling_delay() {
        let (sender, silence) = silence();
        let (_, silence) = waits_on_after(MAX_EXTRA_TIMEOUT, silence).await;
        assert!(lasts_after_a_sign(&sender, &silence).await > 2 * ELECTION_TIMEOUT.get());
        let woken = Instant::now();
        while lasts_after_a_sign(&sender, &silence).await
            > ELECTION_TIMEOUT.get() + ELECTION_TIMEOUT.get() / 4
        {}
        assert!(woken.elapsed() < Duration::from_secs(20));
    }

    #[test]
    fn deferred_candidacy_is_reset_when_a_leader_is_heard() {
        let mut contact = LeaderContact::at_start(false);
        contact.defer(Duration::from_secs(5));
        assert!(contact.deferred_until.is_some());
        contact.heard_leader();
        assert_eq!(contact.deferred_until, None);
    }
}
