//! Tracks the connections that a node has accepted on its peer port, and chooses which to close when there are too
//! many.

use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use tokio::task::AbortHandle;

use crate::transport::frame::TrafficClass;
use crate::types::NodeId;

/// The peer of a connection, once it has identified itself.
pub(super) type Greeted = Arc<OnceLock<NodeId>>;

/// The tasks that serve the connections, the oldest first.
#[derive(Debug, Default)]
pub(super) struct Accepted(Vec<(AbortHandle, Greeted)>);

impl Accepted {
    pub(super) fn add(&mut self, task: AbortHandle, greeted: Greeted) {
        self.0.retain(|(task, _)| !task.is_finished());
        self.0.push((task, greeted));
    }

    /// Closes the oldest connection of a peer that has more connections than there are traffic classes. If there is no
    /// such peer, closes the oldest connection without a greeting.
    ///
    /// A peer has surplus connections if it abandoned some while the network dropped its packets. These would otherwise
    /// lock the peer out until they time out.
    pub(super) fn close_one(&mut self) {
        let peers: Vec<Option<NodeId>> = self.0.iter().map(|(_, peer)| peer.get().copied()).collect();
        let mut counts = BTreeMap::<NodeId, usize>::new();
        for peer in peers.iter().flatten() {
            *counts.entry(*peer).or_default() += 1;
        }
        let has_surplus = |peer: &Option<NodeId>| peer.is_some_and(|it| counts[&it] > TrafficClass::ALL.len());
        let surplus = peers.iter().position(has_surplus);
        if let Some(at) = surplus.or_else(|| peers.iter().position(Option::is_none)) {
            self.0.remove(at).0.abort();
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::task::JoinSet;

    use super::*;

    /// Which of the connections from these peers is ended.
    async fn ended(peers: &[Option<NodeId>]) -> usize {
        let mut tasks = JoinSet::new();
        let mut accepted = Accepted::default();
        let mut ids = Vec::new();
        for peer in peers {
            let task = tasks.spawn(std::future::pending::<()>());
            ids.push(task.id());
            accepted.add(task, Arc::new(peer.map_or_else(OnceLock::new, Into::into)));
        }
        accepted.close_one();
        let id = tasks.join_next().await.unwrap().unwrap_err().id();
        ids.iter().position(|it| *it == id).unwrap()
    }

    #[tokio::test]
    async fn connection_that_a_peer_has_replaced_gives_way_to_a_new_one() {
        let one = Some(1);
        let two = Some(2);
        assert_eq!(ended(&[one, two, two, two, two, two, None]).await, 1);
    }

    #[tokio::test]
    async fn stranger_does_not_displace_the_connections_that_a_peer_uses() {
        let one = Some(1);
        assert_eq!(ended(&[one, one, one, one, None, None]).await, 4);
    }
}
