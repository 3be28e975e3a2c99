//! The transfer of leadership to another voter.

use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use tokio::time::{Instant, sleep};

use crate::group::Group;
use crate::types::NodeId;

const HAND_OVER_TIMEOUT: Duration = Duration::from_secs(2);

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
    /// of this node's log. The transfer is given up after two seconds, or if the successor has stopped, as when a whole
    /// cluster is shut down. Then any of the other voters may be elected.
    pub async fn hand_over_to(&self, may_lead: impl Fn(NodeId) -> bool) -> bool {
        let metrics = self.raft().metrics().borrow_watched().clone();
        let members = self.members();
        let is_successor =
            |node: NodeId| node != self.me() && members.is_voter(node) && may_lead(node);
        let best = metrics
            .replication
            .iter()
            .flatten()
            .filter(|(node, _)| is_successor(**node))
            .max_by_key(|(_, matching)| matching.map(|id| id.index));
        let Some((&successor, _)) = best else {
            return false;
        };
        let me = self.me();
        let mut leadership = self.leadership();
        let began = (metrics.current_term, Instant::now());
        // Keep the time of an earlier attempt in this term, which has already stopped the writes.
        self.transfer.send_modify(|known| {
            *known = known.filter(|it| it.0 == began.0).or(Some(began));
        });
        let asked = self.raft().trigger().transfer_leader(successor).await;
        if asked.is_err() {
            return false;
        }
        tokio::select! {
            now = leadership.wait_for(|now| now.leader.is_some_and(|leader| leader != me)) => {
                if now.is_ok() {
                    tracing::info!(successor, "transferred leadership");
                }
                now.is_ok()
            }
            _ = self.peers().gone(successor, self.id()) => {
                tracing::info!(successor, "the transfer of leadership was given up: the successor has stopped");
                false
            }
            () = sleep(HAND_OVER_TIMEOUT) => {
                tracing::warn!(successor, "the transfer of leadership timed out");
                false
            }
        }
    }

    /// Whether this node's transfer of leadership in `term` has timed out. It then accepts no more writes, and since it
    /// sends no heartbeats, it does not learn which followers are left.
    pub(crate) fn has_failed_to_hand_over(&self, term: u64) -> bool {
        (self.transfer.borrow())
            .is_some_and(|(its, since)| its == term && since.elapsed() >= HAND_OVER_TIMEOUT)
    }
}
