//! The transfer of leadership to another voter.

use std::collections::BTreeSet;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use tokio::time::{Instant, sleep};

use crate::group::Group;
use crate::types::NodeId;

const HAND_OVER_TIMEOUT: Duration = Duration::from_secs(2);
/// A voter that has been silent for this long becomes the successor only if there is no other.
const SILENT_AFTER: Duration = Duration::from_secs(1);

/// How a transfer has ended.
#[derive(PartialEq, Eq)]
enum Transfer {
    Done,
    SuccessorStopped,
    Failed,
}

impl Group {
    /// If this node leads, transfers leadership to the voter with the most complete log: see [`Group::hand_over_to`].
    /// If that fails, the others elect a leader once this node is gone.
    pub async fn hand_over_leadership(&self) {
        self.hand_over_to(|_| true).await;
    }

    /// If this node leads, transfers leadership to the voter with the most complete log among those for which
    /// `may_lead` is true. Returns whether another node has taken over.
    ///
    /// Meanwhile this node accepts no writes and sends no heartbeats. The successor waits up to 0.6 s until it has all
    /// of this node's log. If it has stopped, any other voter that answers takes its place, because openraft cannot
    /// cancel a transfer. After two seconds, the transfer is given up, and the other voters may elect a leader.
    pub async fn hand_over_to(&self, may_lead: impl Fn(NodeId) -> bool) -> bool {
        let is_responsive = |node| self.peers().answers_within(node, SILENT_AFTER);
        let successor = self.voter_with_latest_log(|node| may_lead(node) && is_responsive(node));
        let Some(successor) = successor.or_else(|| self.voter_with_latest_log(may_lead)) else {
            return false;
        };
        let mut transfer = self.transfer_to(successor).await;
        if transfer == Transfer::SuccessorStopped
            && let Some(other) = self.voter_with_latest_log(|node| node != successor && is_responsive(node))
        {
            transfer = self.transfer_to(other).await;
        }
        transfer == Transfer::Done
    }

    /// Transfers leadership to one of `successors`, from a leader that they cannot reach. So the successor may never
    /// announce itself to this node, which then leaves its term by itself.
    pub async fn give_way_to(&self, successors: &BTreeSet<NodeId>) {
        let term = self.led_term();
        self.hand_over_to(|node| successors.contains(&node)).await;
        if term.is_some() && self.led_term() == term {
            self.service().elections.leave_term().await;
        }
    }

    /// Whether all voters answer [probes](crate::Probes).
    pub fn has_probes(&self) -> bool {
        self.service().elections.has_probes()
    }

    /// Whether a majority gets requests through to `node`. A leader asks this before a transfer that it can do without,
    /// since an unreachable successor would give way again.
    pub async fn is_reached_by_majority(&self, node: NodeId) -> bool {
        let members = self.members();
        !self.has_probes() || self.peers().probe_node(node, &[&members]).await.is_reached(node, &members)
    }

    /// The other voter with the most complete log among the chosen ones. `None` unless this node leads.
    fn voter_with_latest_log(&self, is_chosen: impl Fn(NodeId) -> bool) -> Option<NodeId> {
        let replication = self.raft().metrics().borrow_watched().replication.clone()?;
        let members = self.members();
        let others = replication.into_iter().filter(|(node, _)| *node != self.me());
        let chosen = others.filter(|(node, _)| members.is_voter(*node) && is_chosen(*node));
        let (node, _) = chosen.max_by_key(|(_, matching)| matching.map(|id| id.index))?;
        Some(node)
    }

    async fn transfer_to(&self, successor: NodeId) -> Transfer {
        let me = self.me();
        let mut leadership = self.leadership();
        let term = self.raft().metrics().borrow_watched().current_term;
        let attempt = (term, Instant::now());
        // Keep the time of an earlier attempt in this term, which has already stopped the writes.
        self.transfer.send_modify(|recorded| {
            *recorded = recorded.filter(|it| it.0 == attempt.0).or(Some(attempt));
        });
        let triggered = self.raft().trigger().transfer_leader(successor).await;
        if triggered.is_err() {
            return Transfer::Failed;
        }
        tokio::select! {
            changed = leadership.wait_for(|current| current.leader.is_some_and(|leader| leader != me)) => {
                if changed.is_err() {
                    return Transfer::Failed;
                }
                tracing::info!(successor, "transferred leadership");
                Transfer::Done
            }
            _ = self.peers().gone(successor, self.id()) => {
                tracing::info!(successor, "the transfer of leadership was given up: the successor has stopped");
                Transfer::SuccessorStopped
            }
            () = sleep(HAND_OVER_TIMEOUT) => {
                tracing::warn!(
                    group = self.id().0,
                    successor,
                    "the successor has not announced itself: it was not elected, or cannot reach this node"
                );
                Transfer::Failed
            }
        }
    }

    /// Whether this node's transfer of leadership in `term` has timed out. It then accepts no more writes, and since it
    /// sends no heartbeats, it does not learn which followers are left.
    pub(crate) fn has_failed_to_hand_over(&self, term: u64) -> bool {
        self.transfer
            .borrow()
            .is_some_and(|(transfer_term, since)| transfer_term == term && since.elapsed() >= HAND_OVER_TIMEOUT)
    }
}
