//! Performs the actions of the [election state machine](super::machine) on a follower or candidate: timers, requests,
//! and calls to openraft.

use std::future::pending;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use openraft::async_runtime::WatchReceiver;
use tokio::sync::watch;
use tokio::time::{sleep, sleep_until, timeout, timeout_at};
use zonemq_bug_injection::{Bug, holds_paper_elections, is_injected};
use zonemq_recording::ElectionStep;
use zonemq_world::Random;

use super::leadership::Leadership;
use super::machine::{Action, Event, Time};
use super::{Elections, cast_vote};
use crate::raft::message_summary;
use crate::raft::tracking::until_may_lead;
use crate::timing::UNREAD_GRACE;
use crate::transport::frame::Service;
use crate::types::{NodeId, RaftMetrics, Vote, VoteRequest};

impl Elections {
    /// Watches one leader after the other, and replaces it when it fails. Runs until Raft ends.
    pub(crate) async fn campaign(self, mut leadership: watch::Receiver<Leadership>, random: impl Random) {
        let has_led = |vote: Vote| vote.committed && vote.leader_id.voted_for == self.membership.me;
        if is_injected(Bug::LeaderRestored) && self.log.vote().is_some_and(has_led) {
            let _ = self.raft.trigger().elect(false).await;
        }
        loop {
            let leader = leadership.borrow_and_update().leader;
            tokio::select! {
                changed = leadership.changed() => if changed.is_err() { return },
                () = self.until_round_begins(leader, &random) => {
                    self.perform(Event::Done, leader, &random).await;
                }
            }
        }
    }

    async fn until_round_begins(&self, leader: Option<NodeId>, random: &impl Random) {
        let timed_out = async {
            loop {
                self.time_outs.notified().await;
                self.guard.until_complete().await;
                if matches!(self.step(Event::TimeOut), Action::BeginRound) {
                    return;
                }
            }
        };
        tokio::select! {
            biased;
            () = self.perform(Event::Leader(leader), leader, random) => {}
            () = timed_out => {}
        }
    }

    fn step(&self, event: Event) -> Action {
        self.decide(|machine, view| machine.step(view, event))
    }

    /// Performs the actions that follow from an event, until a round begins or ends.
    async fn perform(&self, event: Event, leader: Option<NodeId>, random: &impl Random) {
        let mut replies = FuturesUnordered::new();
        let mut action = self.step(event);
        loop {
            match action {
                Action::BeginRound | Action::EndRound => return,
                // `Continue` and `SetLeaseTimer` occur only within `Watch` and `Ask`.
                Action::Idle | Action::Continue | Action::SetLeaseTimer(_) => pending().await,
                Action::AwaitMembership => until_may_lead(&self.raft).await,
                Action::Watch(until) => {
                    action = match leader {
                        None => self.until_silent(until).await,
                        Some(leader) => tokio::select! {
                            next = self.until_silent(until) => next,
                            next = self.until_gone(leader) => next,
                        },
                    };
                    continue;
                }
                Action::Draw => {
                    action = self.step(Event::Random(random.next_u64()));
                    continue;
                }
                Action::Sleep(until) => tokio::select! {
                    biased;
                    () = self.sleep_until(until) => {}
                    () = self.refusals.notified() => {
                        if let next @ Action::Sleep(_) = self.step(Event::PreVoteRefused) {
                            action = next;
                        }
                        continue;
                    }
                },
                Action::AwaitLog => {
                    self.guard.until_complete().await;
                    self.until(|metrics| !is_behind(metrics)).await;
                }
                Action::Ask(service, request, until) => {
                    let others = self.membership.other_voters().into_iter();
                    replies = others.map(|node| self.ask(node, service, request.clone())).collect();
                    action = Action::Continue;
                    while matches!(action, Action::Continue) {
                        let reply = timeout_at(self.machine.origin + until, replies.next()).await;
                        action = self.step(reply.ok().flatten().unwrap_or(Event::Done));
                    }
                    if service == Service::Vote && !matches!(action, Action::TakeOver(..)) {
                        self.record(&request.vote, ElectionStep::Withdraws);
                    }
                    continue;
                }
                Action::CastVote(vote) => cast_vote(&self.raft, &self.log, vote).await,
                Action::TakeOver(winning_vote, limit) => {
                    replies.clear();
                    // An error means that Raft has ended, which is reported elsewhere.
                    let _ = self.raft.trigger().elect(false).await;
                    // openraft makes two records durable before it leads: its own vote, and that it has won.
                    let me = Some(self.membership.me);
                    let decided = self.until(|metrics| metrics.current_leader == me || metrics.vote > winning_vote);
                    let _ = timeout(limit, decided).await;
                }
            }
            action = self.step(Event::Done);
        }
    }

    async fn sleep_until(&self, time: Time) {
        sleep_until(self.machine.origin + time).await;
    }

    /// Runs the election timer until the machine stops watching the leader.
    async fn until_silent(&self, mut until: Time) -> Action {
        loop {
            self.sleep_until(until).await;
            match self.step(Event::Done) {
                Action::Watch(later) => until = later,
                next => return next,
            }
        }
    }

    /// Reports closed connections until the machine stops watching the leader.
    async fn until_gone(&self, leader: NodeId) -> Action {
        loop {
            let was_connected = self.peers.gone(leader, self.guard.group).await;
            // In the Raft paper, which lessons can switch to, only silence reveals that a leader has crashed.
            if holds_paper_elections() {
                return pending().await;
            }
            if let Action::SetLeaseTimer(until) = self.step(Event::ConnectionClosed) {
                // Only the first refusal after a connection counts. Otherwise, a node that hears its leader but cannot
                // connect to it would start an election between any two heartbeats.
                let refused = timeout_at(self.machine.origin + until, self.until_refused(leader));
                if was_connected && let Ok(event) = refused.await {
                    match self.step(event) {
                        Action::Continue => {}
                        next => return next,
                    }
                }
                self.sleep_until(until).await;
            }
            match self.step(Event::LeaseTimer) {
                Action::Continue => {}
                next => return next,
            }
        }
    }

    /// Keeps connecting to the leader until the leader's machine refuses a connection.
    async fn until_refused(&self, leader: NodeId) -> Event {
        loop {
            // Let unread messages of the leader arrive first. If such a message were read after the refusal, it would
            // renew the lease.
            sleep(UNREAD_GRACE).await;
            self.peers.gone(leader, self.guard.group).await;
            if self.peers.refuses_connections(leader) {
                return Event::ConnectionRefused;
            }
        }
    }

    /// Waits until openraft's metrics meet a condition, or Raft has ended.
    async fn until(&self, is_met: impl Fn(&RaftMetrics) -> bool) {
        let mut metrics = self.raft.metrics();
        while !is_met(&metrics.borrow_watched()) && metrics.changed().await.is_ok() {}
    }

    async fn ask(&self, node: NodeId, service: Service, request: VoteRequest) -> Event {
        let group = self.guard.group;
        message_summary::record_vote_request(&self.peers.me.recorder_of(group), node, service, &request);
        Event::Reply(node, self.peers.ask(node, service, group, &request).await)
    }
}

/// Whether openraft is about to apply more entries. A leader cannot serve requests before that, so another node may run
/// in the meantime. Commits that only the old leader has reported do not count: they are applied after the next leader
/// has confirmed the log.
fn is_behind(metrics: &RaftMetrics) -> bool {
    let committed = metrics.local_committed.map(|last| last.index);
    metrics.last_applied.map(|last| last.index) < committed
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
        metrics.last_applied = at(5);
        metrics.local_committed = at(5);
        metrics.cluster_committed = at(8);
        assert!(!is_behind(&metrics));
        metrics.local_committed = at(8);
        assert!(is_behind(&metrics));
    }
}
