//! Tracks the followers that refuse the heartbeats of a group.

use std::collections::BTreeSet;
use std::sync::Arc;

use parking_lot::Mutex;
use zonemq_bug_injection::{Bug, is_injected};

use crate::types::NodeId;

/// The followers that have refused the latest heartbeat of a group. Such a node is running, but either has no replica
/// of the group, or has a replica that must not follow a leader yet. Clones share the set.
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
