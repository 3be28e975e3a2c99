//! The timer of a leader. It sends heartbeats or [delegates them to its node](super::node_heartbeats), and steps down
//! if the [election state machine](super::machine) says so.
//!
//! openraft's own timer is off, because it wakes up five times per heartbeat, which would be most of an idle node's
//! work.

use std::pin::pin;

use futures_util::FutureExt;
use futures_util::future::{Fuse, join_all};
use openraft::Instant as _;
use openraft::async_runtime::WatchReceiver;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, sleep_until};
use zonemq_wal::GroupId;

use super::leadership::Leadership;
use super::machine::Machine;
use super::machine::leader::{Progress, vote_to_leave};
use super::node_heartbeats::{Delegation, NodeHeartbeats};
use super::{Elections, cast_vote, data_status};
use crate::applied;
use crate::members::Membership;
use crate::raft::Raft;
use crate::storage::log_store::LogStore;
use crate::timing::{IDLE_AFTER, OWN_HEARTBEAT_ONE_IN, UNREACHABLE_GRACE};
use crate::types::{LogId, NodeId};

impl Elections {
    /// Sends heartbeats whenever this node leads. Runs until Raft ends.
    pub(crate) async fn send_heartbeats(
        self,
        mut leadership: watch::Receiver<Leadership>,
        node_heartbeats: NodeHeartbeats,
    ) {
        let group = self.guard.group;
        self.machine.update(Machine::begin_leading);
        let mut last_sent = Instant::now();
        let mut last_entry = None;
        let mut last_entry_since = Instant::now();
        let mut stall_check = pin!(Fuse::terminated());
        loop {
            if leadership.borrow_and_update().leader != Some(self.membership.me) {
                node_heartbeats.delegate(group, None);
                stall_check.set(Fuse::terminated());
                if leadership.changed().await.is_err() {
                    return;
                }
                self.machine.update(Machine::begin_leading);
                continue;
            }
            let current_last_entry = self.log.last();
            if current_last_entry != last_entry {
                last_entry = current_last_entry;
                last_entry_since = Instant::now();
            }
            let is_idle = last_entry_since.elapsed() >= IDLE_AFTER;
            let delegation = self.delegation(&node_heartbeats, last_sent, is_idle);
            let next = delegation.as_ref().map_or_else(|| node_heartbeats.next(1), |it| it.until);
            // Delegate before sending, because the heartbeat tells the followers whether the group is idle.
            node_heartbeats.delegate(group, delegation);
            last_sent = Instant::now();
            if self.decide(|machine, view| machine.sends_heartbeat(view))
                && self.raft.trigger().heartbeat().await.is_err()
            {
                return;
            }
            let progress = self.progress();
            let bytes_of = |entries| self.log.latest_bytes(entries);
            if self.decide(|machine, view| machine.steps_down(view, &progress, bytes_of)) {
                stall_check.set(self.would_successor_help(progress.committed).fuse());
            }
            tokio::select! {
                biased;
                () = sleep_until(next) => {}
                would_help = &mut stall_check => if would_help {
                    self.step_down().await;
                },
                Ok(()) = leadership.changed() => {}
            }
        }
    }

    /// The delegation of the next heartbeats to the node, if all followers have answered the last one. The cluster's
    /// own group delegates only once there are queue groups.
    fn delegation(&self, node_heartbeats: &NodeHeartbeats, last_sent: Instant, is_idle: bool) -> Option<Delegation> {
        let is_one_of_many = self.guard.group != GroupId::CLUSTER
            || applied::read(&self.applied, |state| state.directory().is_in_force());
        if !is_one_of_many {
            return None;
        }
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let followers = self.membership.others();
        let has_answered = |node: &NodeId| {
            let answered = metrics.heartbeat.as_ref().and_then(|all| *all.get(node)?);
            answered.is_some_and(|at| at.elapsed() <= last_sent.elapsed())
        };
        followers.iter().all(has_answered).then(|| Delegation {
            vote: metrics.vote,
            followers,
            is_idle,
            since: Instant::now(),
            until: node_heartbeats.next(OWN_HEARTBEAT_ONE_IN),
        })
    }

    fn progress(&self) -> Progress {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let matched_log_id = |node| *metrics.replication.as_ref()?.get(node)?;
        let answers = metrics.heartbeat.iter().flatten();
        let followers = answers.filter_map(|(node, at)| Some((*node, (*at)?.elapsed(), matched_log_id(node))));
        Progress {
            last_index: metrics.last_log_index,
            committed: metrics.cluster_committed,
            followers: followers.collect(),
        }
    }

    /// Whether entries that have stalled behind `committed` would get through from another leader. They would not if
    /// large packets are dropped at all nodes, or if they only wait for slow disks.
    async fn would_successor_help(&self, committed: Option<LogId>) -> bool {
        if self.has_probes() {
            let members = self.membership.now();
            let probes = self.peers.probe_successors(&[&members]).await;
            if probes.successors(self.membership.me, &members).is_empty() {
                return false;
            }
            sleep(UNREACHABLE_GRACE).await;
        }
        !self.have_entries_arrived(committed).await
    }

    /// Whether all voters answer [probes](crate::transport::probes).
    pub(crate) fn has_probes(&self) -> bool {
        applied::read(&self.applied, |state| state.cluster().rules.has_probes())
    }

    /// Whether a majority has received entries beyond the committed ones. If so, those entries only wait for slow
    /// disks, as they would under any other leader.
    async fn have_entries_arrived(&self, committed: Option<LogId>) -> bool {
        let queries = self.membership.other_voters().into_iter().map(|node| async move {
            let last = data_status::ask(&self.peers, node, self.guard.group).await?.last_index();
            (last > committed.map(|it| it.index)).then_some(node)
        });
        let nodes_ahead = join_all(queries).await;
        let me = self.membership.me;
        self.membership.now().is_majority(|node| node == me || nodes_ahead.contains(&Some(node)))
    }

    /// Gives up leadership, so that the other voters elect a new leader.
    async fn step_down(&self) {
        let term = self.raft.metrics().borrow_watched().current_term;
        tracing::warn!(
            term,
            "this leader steps down: its heartbeats reach a majority, but its entries do not. The network between \
             the nodes may drop large packets: check its MTU"
        );
        self.leave_term().await;
    }

    /// See [`leave_term`].
    pub(crate) async fn leave_term(&self) {
        leave_term(&self.raft, &self.log, &self.membership).await;
    }
}

/// Moves to the next term without a leader, and leaves the election to the other voters. Does nothing if there are
/// none.
pub(super) async fn leave_term(raft: &Raft, log: &LogStore, membership: &Membership) {
    let term = raft.metrics().borrow_watched().current_term;
    if let Some(vote) = vote_to_leave(term, membership.other_voters().into_iter()) {
        cast_vote(raft, log, vote).await;
    }
}
