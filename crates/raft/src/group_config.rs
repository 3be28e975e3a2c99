//! The configuration of a group on one node.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::time::Duration;

use zonemq_queue::cluster::rules::RulesVersion;
use zonemq_wal::{GroupId, Progress};

use crate::types::NodeId;

/// The configuration of a group.
#[derive(Clone, Debug)]
#[allow(missing_docs, reason = "plain data")]
pub struct GroupConfig {
    pub group: GroupId,
    pub me: NodeId,
    /// The members as far as they are known before the log is read, including this node. In a new group all of them
    /// vote.
    pub voters: BTreeSet<NodeId>,
    /// Whether this node bootstraps a new group if no node has data. One node of a new group is started with this.
    pub bootstrap: bool,
    pub snapshots: PathBuf,
    /// The pause between two scrubs, which read and check everything that is stored.
    pub scrub_pause: Duration,
    /// The number of entries between two comparisons of the replicas' states. A large state is compared less often.
    pub compare_every: u64,
    /// The newest rules version that this build knows.
    pub knows: RulesVersion,
    /// How long callers wait for a reply. Sends that would take much of it because of the load are refused.
    pub request_timeout: Duration,
    /// The most bytes of waiting requests that may be ahead of a send. Beyond that, it is refused whatever the
    /// throughput.
    pub backlog_bytes: usize,
    /// Counts the bytes that were read while the group is opened.
    pub progress: Progress,
}
