//! Decides when a node runs for leader: after an election timeout, or sooner if the leader's process has ended.
//!
//! When a process ends, the kernel closes its connections at once. That is only a hint: no vote is requested before the
//! leader's lease has expired, and every heartbeat renews the lease. So a connection that merely breaks has no
//! consequences.

use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until};
use zonemq_world::Random;

use super::candidate::{Candidate, Round};
use super::leader_contact::SilenceTimer;
use super::timing::{
    CANDIDATE_STAGGER, ELECTION_TIMEOUT, LEADER_LEASE, UNREAD_GRACE, pause_before, round_lasts,
};
use crate::elections::leadership::Leadership;
use crate::elections::vote_guard::VoteGuard;
use crate::membership::tracking::until_may_lead;
use crate::types::{NodeId, RaftMetrics};

/// Watches the leader of one group, and replaces it when it fails.
pub(crate) struct ElectionTimeout<C> {
    pub(crate) candidate: Candidate,
    pub(crate) guard: VoteGuard,
    pub(crate) silence: SilenceTimer,
    pub(crate) random: C,
}

impl<C: Random> ElectionTimeout<C> {
    /// Watches one leader after the other until Raft ends.
    pub(crate) async fn run(self, mut leadership: watch::Receiver<Leadership>) {
        let mut lost = LostRounds::default();
        loop {
            let leader = leadership.borrow_and_update().leader;
            let changed = tokio::select! {
                changed = leadership.changed() => changed,
                () = self.until_due(leader, &mut lost) => {
                    let round = self.candidate.campaign(round_lasts(lost.rounds)).await;
                    lost.count(round);
                    Ok(())
                }
            };
            if changed.is_err() {
                return;
            }
        }
    }

    /// Waits until this node should run for leader.
    async fn until_due(&self, leader: Option<NodeId>, lost: &mut LostRounds) {
        let membership = &self.candidate.membership;
        if leader == Some(membership.me) {
            return std::future::pending().await;
        }
        loop {
            until_may_lead(&self.candidate.raft).await;
            self.until_leaderless(leader).await;
            let before = *self.silence.contact.borrow();
            lost.forget_before(before.last_heard);
            sleep(match lost.rounds {
                0 => others_turns(membership.me, leader, &membership.other_voters()),
                rounds => pause_before(rounds, self.random.next_u64()),
            })
            .await;
            self.guard.until_complete().await;
            self.until_applied().await;
            let now = *self.silence.contact.borrow();
            match now.deferred_until.filter(|until| *until > Instant::now()) {
                Some(until) => sleep_until(until).await,
                None if now.last_heard == before.last_heard => break,
                None => {}
            }
        }
        // openraft knows of a won election slightly before `Leadership` does, which ends this wait.
        if self.candidate.leads() {
            std::future::pending::<()>().await;
        }
    }

    /// Waits until this node has reason to believe that there is no leader.
    async fn until_leaderless(&self, leader: Option<NodeId>) {
        let Some(leader) = leader else {
            return self.silence.lasts(LEADER_LEASE.get() + UNREAD_GRACE).await;
        };
        tokio::select! {
            () = self.silence.lasts(ELECTION_TIMEOUT.get()) => {}
            () = self.until_gone(leader) => {}
        }
    }

    /// Waits until the leader's connection has been closed for the length of its lease.
    async fn until_gone(&self, leader: NodeId) {
        let Candidate { peers, group, .. } = &self.candidate;
        loop {
            peers.gone(leader, *group).await;
            sleep(LEADER_LEASE.get() + UNREAD_GRACE).await;
            if self.silence.contact.borrow().last_heard.elapsed() >= LEADER_LEASE.get() {
                return;
            }
        }
    }

    /// Waits until all known committed entries are applied here. A leader cannot serve requests before that, and a node
    /// that has just started needs a while. In the meantime another node may run.
    async fn until_applied(&self) {
        let mut metrics = self.candidate.raft.metrics();
        while is_behind(&metrics.borrow_watched()) && metrics.changed().await.is_ok() {}
    }
}

/// Whether openraft is about to apply more entries. Commits that only the old leader has reported do not count: they
/// are applied after the next leader has confirmed the log.
fn is_behind(metrics: &RaftMetrics) -> bool {
    let committed = metrics.local_committed.map(|last| last.index);
    metrics.last_applied.map(|last| last.index) < committed
}

/// The election rounds that this node has lost since it last heard a leader.
#[derive(Debug, Default)]
struct LostRounds {
    rounds: u32,
    latest: Option<Instant>,
}

impl LostRounds {
    fn count(&mut self, round: Round) {
        match round {
            Round::Won => *self = LostRounds::default(),
            Round::Lost => {
                self.rounds += 1;
                self.latest = Some(Instant::now());
            }
        }
    }

    fn forget_before(&mut self, heard_leader: Instant) {
        if self.latest.is_some_and(|latest| latest < heard_leader) {
            *self = LostRounds::default();
        }
    }
}

/// How long this node waits so that nodes with lower ids can run first.
fn others_turns(me: NodeId, leader: Option<NodeId>, others: &[NodeId]) -> Duration {
    let before = others
        .iter()
        .filter(|node| **node < me && Some(**node) != leader);
    before.map(|_| CANDIDATE_STAGGER.get()).sum()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::LogId;

    #[test]
    fn commits_of_an_old_leader_do_not_delay_an_election() {
        let at = |index| Some(LogId::new_term_index(7, index));
        let mut metrics = RaftMetrics::new_initial(3);
        metrics.last_log_index = Some(9);
        (metrics.last_applied, metrics.local_committed) = (at(5), at(5));
        metrics.cluster_committed = at(8);
        assert!(!is_behind(&metrics));
        metrics.local_committed = at(8);
        assert!(is_behind(&metrics));
    }

    #[test]
    fn each_voter_has_a_different_election_delay() {
        let turns = [1, 2, 4, 5].map(|me| {
            let others: Vec<NodeId> = (1..=5).filter(|node| *node != me).collect();
            others_turns(me, Some(3), &others)
        });
        assert_eq!(
            turns,
            [0, 1, 2, 3].map(|before| CANDIDATE_STAGGER.get() * before)
        );
    }
}
