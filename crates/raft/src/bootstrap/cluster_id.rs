//! The id of the cluster that this node's data belongs to. Two clusters that were bootstrapped under one name have
//! different entries at the same indexes, so their nodes must never talk to each other.
//!
//! A node with data may not know its id: an early release has created its cluster, or it has not applied its log yet. Such
//! a node is accepted, except by a cluster that was restored from a backup file, whose original it may belong to.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::bootstrap::note::ClusterId;
use crate::transport::handshake::Greeting;

/// The lowest bits of the id of a restored cluster. Each of its nodes knows that id as soon as it has any data.
const RESTORED: u32 = u32::from_be_bytes(*b"rest");

/// The id of a cluster that is restored from a backup file.
pub(crate) fn for_restored(random: u128) -> ClusterId {
    (random << u32::BITS) | u128::from(RESTORED)
}

fn is_restored(cluster_id: ClusterId) -> bool {
    cluster_id & u128::from(u32::MAX) == u128::from(RESTORED)
}

/// The cluster id that is sent to peers. Clones share it.
#[derive(Clone, Debug, Default)]
pub(crate) struct OwnClusterId(Arc<Mutex<Known>>);

#[derive(Debug, Default)]
struct Known {
    cluster_id: Option<ClusterId>,
    /// Whether this process bootstrapped the cluster.
    is_mine: bool,
    /// Whether this process has started without data, and has not learned an id since.
    is_empty: bool,
}

impl OwnClusterId {
    /// Returns `None` if the id is not known yet, or if this node has no data.
    pub(crate) fn get(&self) -> Option<ClusterId> {
        self.locked().cluster_id
    }

    pub(crate) fn is_mine(&self) -> bool {
        self.locked().is_mine
    }

    /// Sets the id of the cluster that this process is bootstrapping.
    pub(crate) fn begin(&self, cluster_id: ClusterId) {
        *self.locked() = Known {
            cluster_id: Some(cluster_id),
            is_mine: true,
            is_empty: false,
        };
    }

    /// Sets the id that was found in the stored data.
    pub(crate) fn set(&self, cluster_id: Option<ClusterId>) {
        let mut known = self.locked();
        if known.cluster_id != cluster_id {
            *known = Known {
                cluster_id,
                is_mine: false,
                is_empty: false,
            };
        }
    }

    pub(crate) fn note_empty_disk(&self) {
        self.locked().is_empty = true;
    }

    /// Tells a peer what this node knows.
    pub(crate) fn add_to(&self, greeting: &mut Greeting) {
        let known = self.locked();
        (greeting.cluster_id, greeting.is_empty) = (known.cluster_id, known.is_empty);
    }

    /// Whether a peer belongs to another cluster, or may belong to the original of this one.
    pub(crate) fn differs_from(&self, theirs: &Greeting) -> bool {
        self.get().is_some_and(|ours| match theirs.cluster_id {
            Some(theirs) => ours != theirs,
            None => is_restored(ours) && !theirs.is_empty,
        })
    }

    fn locked(&self) -> MutexGuard<'_, Known> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_restored_cluster_refuses_a_node_that_has_data_and_no_id() {
        let refuses = |ours, theirs: &OwnClusterId| {
            let (own, mut greeting) = (OwnClusterId::default(), Greeting::new("name", 2, 1));
            own.set(Some(ours));
            theirs.add_to(&mut greeting);
            own.differs_from(&Greeting::decode(&greeting.encode()).unwrap())
        };
        let (restored, peer) = (for_restored(7), OwnClusterId::default());
        assert!(!refuses(7, &peer));
        assert!(refuses(restored, &peer));
        peer.note_empty_disk();
        assert!(!refuses(restored, &peer));
        peer.set(Some(7));
        assert!(refuses(restored, &peer));
        peer.set(Some(restored));
        assert!(!refuses(restored, &peer));
    }
}
