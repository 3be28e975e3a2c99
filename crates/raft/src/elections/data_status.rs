//! The status of a node's data for a group: empty, incomplete or complete. A node without data asks its peers for this.

use std::time::Duration;

use futures_util::future::join_all;
use serde::{Deserialize, Serialize};
use tokio::time::timeout;
use zonemq_wal::GroupId;

use crate::notes::ClusterId;
use crate::transport::frame::Service;
use crate::transport::peers::Peers;
use crate::types::{LogId, NodeId};

/// How long to wait for a peer's status. After that, it counts as unknown.
const REPLY_TIMEOUT: Duration = Duration::from_secs(1);

/// How much of a group's data a node has. The codec writes the position of a variant, so add new
/// ones at the end only.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum DataStatus {
    /// No data, and the node has not taken part in a bootstrap.
    Empty {
        /// Whether the node was started with `--bootstrap`.
        bootstraps: bool,
    },
    /// No entries yet, but the node has taken part in the bootstrap of this cluster.
    Bootstrapped(ClusterId),
    /// A log that ends with this entry and may lack committed entries: with more than two nodes, the others can commit
    /// without this one.
    PartialLog(Option<LogId>),
    /// A log that ends with this entry and has all committed entries. This is the case with two nodes, since each of
    /// them is needed for a majority.
    CompleteLog(Option<LogId>),
    /// The log of the leader. A majority has confirmed its leadership after the question arrived; the node that asks
    /// cannot be part of it.
    LeaderLog(Option<LogId>),
    /// The log of a learner, which cannot help to elect a leader.
    LearnerLog(Option<LogId>),
}

impl DataStatus {
    /// The index of the node's last entry, which need not be durable yet.
    pub(super) fn last_index(self) -> Option<u64> {
        use DataStatus::{CompleteLog, LeaderLog, LearnerLog, PartialLog};
        match self {
            PartialLog(last) | CompleteLog(last) | LeaderLog(last) | LearnerLog(last) => Some(last?.index),
            DataStatus::Empty { .. } | DataStatus::Bootstrapped(_) => None,
        }
    }
}

/// Asks a node for its data status.
pub(crate) async fn ask(peers: &Peers, node: NodeId, group: GroupId) -> Option<DataStatus> {
    let asked = peers.ask(node, Service::DataStatus, group, &());
    timeout(REPLY_TIMEOUT, asked).await.ok()?
}

/// Whether any peer answers in time that it leads the group with a majority.
pub(crate) async fn has_leader(peers: &Peers, group: GroupId) -> bool {
    let asked = peers.nodes().into_iter().map(|node| ask(peers, node, group));
    let leads = |status: &_| matches!(status, Some(DataStatus::LeaderLog(_)));
    join_all(asked).await.iter().any(leads)
}
