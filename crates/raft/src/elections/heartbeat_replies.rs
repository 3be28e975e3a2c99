//! Confirms that a node still leads, from the replies to its heartbeats, and tracks the followers that refuse them.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use openraft::ServerState;
use openraft::async_runtime::WatchReceiver;
use openraft::raft::linearizable_read::LinearizerOption;
use parking_lot::Mutex;
use zonemq_bug_injection::{Bug, is_injected};

use crate::raft::Raft;
use crate::types::NodeId;

/// Whether this node may answer a read without a log entry: it leads, has applied everything that was committed before
/// this call, and a majority has accepted requests that it sent at most `max_age` before the call. Waits up to `wait`.
/// This is Raft's `ReadIndex`, or a lease read if `max_age` is above zero.
pub(crate) async fn confirm_leadership(raft: &Raft, max_age: Duration, wait: Duration) -> bool {
    if raft.server_metrics().borrow_watched().state != ServerState::Leader {
        return false;
    }
    if is_injected(Bug::LeadershipNotConfirmed) {
        return true;
    }
    let max_age = (!is_injected(Bug::LateReplyConfirmsLeader)).then_some(max_age);
    let option = LinearizerOption::new(max_age, true).with_wait_timeout(wait);
    raft.ensure_linearizable(option).await.is_ok()
}

/// The followers that have refused the latest heartbeat of a group. Their node runs, but has no replica of the group,
/// or one that must not follow a leader yet. Clones share them.
#[derive(Clone, Debug, Default)]
pub(crate) struct HeartbeatReplies(Arc<Mutex<BTreeSet<NodeId>>>);

impl HeartbeatReplies {
    pub(crate) fn note_refusal(&self, follower: NodeId) {
        self.0.lock().insert(follower);
    }

    pub(crate) fn note_acceptance(&self, follower: NodeId) {
        self.0.lock().remove(&follower);
    }

    pub(crate) fn is_refused_by(&self, follower: NodeId) -> bool {
        self.0.lock().contains(&follower) && !is_injected(Bug::RefusalCountsAsAnswer)
    }
}
