//! Gives each entry of a leader its *stamp*: the [queue time](QueueTime) at which it is proposed.
//!
//! The first entry of a term waits until this node has applied everything that earlier leaders stamped, because only
//! then does it know the queue time.

use openraft::async_runtime::WatchReceiver;
use tokio::sync::watch;
use zonemq_queue::time::Millis;

use crate::clock::queue_time::QueueTime;
use crate::elections::leadership::Leadership;
use crate::raft::Raft;
use crate::types::{NodeId, RaftMetrics};

/// Stamps the entries that one node proposes.
pub(crate) struct Stamper {
    pub(crate) time: QueueTime,
    pub(crate) raft: Raft,
    pub(crate) me: NodeId,
    pub(crate) leadership: watch::Receiver<Leadership>,
}

impl Stamper {
    /// The stamp for an entry that is proposed right away.
    pub(crate) async fn stamp(&mut self) -> Millis {
        // An error means that Raft has ended. It will refuse the entry anyway.
        if self.leadership.has_changed().unwrap_or(false) {
            self.begin_term().await;
        }
        self.time.stamp()
    }

    /// Waits while this node leads and does not know the time. If another node leads, Raft refuses the entry whatever
    /// its stamp is.
    async fn begin_term(&mut self) {
        loop {
            let Leadership { term, leader } = *self.leadership.borrow_and_update();
            if leader != Some(self.me) {
                return;
            }
            let applied = until_applied(&self.raft, term);
            let time_known = async { tokio::join!(self.time.known(), applied) };
            tokio::select! {
                _ = time_known => return self.time.lead(term),
                changed = self.leadership.changed() => if changed.is_err() { return },
            }
        }
    }
}

/// Waits until an entry of this term is applied, and with it all earlier ones. Every leader starts with an entry of its
/// own.
async fn until_applied(raft: &Raft, term: u64) {
    let mut metrics = raft.metrics();
    let is_behind = |metrics: &RaftMetrics| {
        let applied = metrics.last_applied;
        applied.is_none_or(|last| last.leader_id.term < term)
    };
    while is_behind(&metrics.borrow_watched()) && metrics.changed().await.is_ok() {}
}
