//! The id of the cluster that this node's data belongs to. Two clusters that were bootstrapped under one name have
//! different entries at the same indexes, so their nodes must never talk to each other.
//!
//! A node with data may not know its id: an early release has created its cluster, or it has not applied its log yet.
//! Such a node is accepted. Only a cluster that was restored from a backup file refuses it, because the node may belong
//! to the original cluster.
//!
//! An empty node can be connected to a restored cluster and to its original. Before it follows a leader, it therefore
//! takes the id of that leader, which ends its connections to the other cluster.

use std::collections::BTreeMap;

use tokio::sync::watch;

use crate::notes::ClusterId;
use crate::transport::handshake::Greeting;
use crate::types::NodeId;

/// The marker in the lowest 32 bits of a restored cluster's id. Each of its nodes knows that id as soon as it has any
/// data.
const RESTORED: u32 = u32::from_be_bytes(*b"rest");

/// The id of a cluster that is restored from a backup file.
pub(crate) fn for_restored(random: u128) -> ClusterId {
    (random << u32::BITS) | u128::from(RESTORED)
}

/// Whether this is the id of a cluster that was restored from a backup file.
pub(crate) fn is_restored(cluster_id: ClusterId) -> bool {
    cluster_id & u128::from(u32::MAX) == u128::from(RESTORED)
}

/// The cluster id that is sent to peers. Clones share it.
#[derive(Clone, Debug, Default)]
pub(crate) struct OwnClusterId(watch::Sender<IdState>);

#[derive(Debug, Default)]
struct IdState {
    cluster_id: Option<ClusterId>,
    /// Whether this process bootstrapped the cluster.
    is_bootstrapped_here: bool,
    /// Whether this node has no data from which it could know its cluster.
    is_empty: bool,
    /// The id with which each peer has last answered a call of this node.
    peer_cluster_ids: BTreeMap<NodeId, Option<ClusterId>>,
}

impl IdState {
    fn differs_from(&self, peer: &Greeting) -> bool {
        match (self.cluster_id, peer.cluster_id) {
            (Some(own_id), Some(peer_id)) => own_id != peer_id,
            (Some(own_id), None) => is_restored(own_id) && !peer.is_empty,
            (None, Some(peer_id)) => is_restored(peer_id) && !self.is_empty,
            (None, None) => false,
        }
    }
}

impl OwnClusterId {
    /// Returns `None` if the id is not known yet, or if this node has no data.
    pub(crate) fn get(&self) -> Option<ClusterId> {
        self.0.borrow().cluster_id
    }

    pub(crate) fn is_bootstrapped_here(&self) -> bool {
        self.0.borrow().is_bootstrapped_here
    }

    fn replace(&self, cluster_id: Option<ClusterId>, is_bootstrapped_here: bool, is_empty: bool) {
        self.0.send_modify(|it| {
            it.cluster_id = cluster_id;
            it.is_bootstrapped_here = is_bootstrapped_here;
            it.is_empty = is_empty;
        });
    }

    /// Sets the id of the cluster that this process is bootstrapping.
    pub(crate) fn begin(&self, cluster_id: ClusterId) {
        self.replace(Some(cluster_id), true, false);
    }

    /// Sets the id that was found in the stored data.
    pub(crate) fn set(&self, cluster_id: Option<ClusterId>) {
        if self.get() != cluster_id || self.0.borrow().is_empty {
            self.replace(cluster_id, false, false);
        }
    }

    /// Records that this node has no data from which it could know its cluster.
    pub(crate) fn set_empty(&self) {
        self.replace(None, false, true);
    }

    /// Records the answer of a peer that this node has called.
    pub(crate) fn note_answer(&self, answer: &Greeting) {
        // Subscribers are not notified, because `differs_from` does not depend on this field.
        self.0.send_if_modified(|it| {
            it.peer_cluster_ids.insert(answer.from, answer.cluster_id);
            false
        });
    }

    /// If this node is empty, adopts the cluster id of the `peer` from which it is about to get its data.
    pub(crate) fn adopt(&self, peer: NodeId) {
        if self.0.borrow().is_empty {
            let peer_id = self.0.borrow().peer_cluster_ids.get(&peer).copied();
            self.set(peer_id.flatten());
        }
    }

    /// Adds this node's cluster id to a greeting, and whether the node is empty.
    pub(crate) fn add_to(&self, greeting: &mut Greeting) {
        let known = self.0.borrow();
        greeting.cluster_id = known.cluster_id;
        greeting.is_empty = known.is_empty;
    }

    /// Whether a peer belongs to another cluster, or one of the two is restored and the other may be its original.
    pub(crate) fn differs_from(&self, peer: &Greeting) -> bool {
        self.0.borrow().differs_from(peer)
    }

    /// Resolves when [`differs_from`](Self::differs_from) becomes true for this peer.
    pub(crate) async fn until_differs_from(&self, peer: &Greeting) {
        // The sender lives as long as `self`.
        let _ = self.0.subscribe().wait_for(|it| it.differs_from(peer)).await;
    }

    /// Whether this node is empty, and the caller belongs to a restored cluster. The result is `false` if this node has
    /// itself called the caller's node id and found that same cluster there.
    pub(crate) fn is_unknown_copy(&self, caller: &Greeting) -> bool {
        let known = self.0.borrow();
        known.is_empty
            && caller.cluster_id.is_some_and(is_restored)
            && known.peer_cluster_ids.get(&caller.from) != Some(&caller.cluster_id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_restored_cluster_refuses_a_node_that_has_data_and_no_id() {
        let refuses = |ours, peer: &OwnClusterId| {
            let own = OwnClusterId::default();
            let mut greeting = Greeting::new("name", 2, 1);
            own.set(Some(ours));
            peer.add_to(&mut greeting);
            own.differs_from(&Greeting::decode(&greeting.encode()).unwrap())
        };
        let restored = for_restored(7);
        let peer = OwnClusterId::default();
        assert!(!refuses(7, &peer));
        assert!(refuses(restored, &peer));
        peer.set_empty();
        assert!(!refuses(restored, &peer));
        peer.set(Some(7));
        assert!(refuses(restored, &peer));
        peer.set(Some(restored));
        assert!(!refuses(restored, &peer));
    }
}
