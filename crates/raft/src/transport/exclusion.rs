//! Reasons why this process must not be part of the cluster, as reported by its peers. The node stops when such a
//! reason is confirmed.

use zonemq_world::Address;

use crate::transport::duplicate_node::DuplicateNode;
use crate::types::NodeId;

/// The most important fact that peers have reported about this node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) enum PeerReport {
    #[default]
    Nothing,
    /// Peers know this node at another address. It may have moved, or there may be a second process.
    KnownAt(Address),
    /// This node was removed from the cluster.
    Removed,
    /// This node has bootstrapped a new cluster, although it belongs to the cluster of this peer.
    BootstrappedTwice(NodeId),
}

/// Why this process must not be part of the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ExclusionReason {
    /// The node was removed for good.
    Removed,
    /// Another process runs with the same id.
    DuplicateNode(DuplicateNode),
    /// The node has bootstrapped a new cluster, although it belongs to the cluster of this peer.
    BootstrappedTwice(NodeId),
}

impl PeerReport {
    /// Records the address at which a peer knows this node. Returns whether that is new.
    pub(crate) fn known_at(&mut self, at: Address) -> bool {
        let report = PeerReport::KnownAt(at);
        let is_new = matches!(self, PeerReport::Nothing | PeerReport::KnownAt(_)) && *self != report;
        if is_new {
            *self = report;
        }
        is_new
    }
}
