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
    /// Bootstrap a new group if no node has data. One node of a new group is started with this.
    pub bootstrap: bool,
    pub snapshots: PathBuf,
    /// The pause between two scrubs, which read and check everything that is stored.
    pub scrub_pause: Duration,
    /// The states of all replicas are compared every so many entries.
    pub compare_every: u64,
    /// The newest rules that this build knows.
    pub knows: RulesVersion,
    /// How long callers wait for a reply. Sends that would take much of it because of the load are refused.
    pub request_timeout: Duration,
    /// Sends are also refused if so many bytes of requests wait before them.
    pub backlog_bytes: usize,
    /// Counts the bytes that were read while the group is opened.
    pub progress: Progress,
}
