//! The last entry that each peer has acknowledged to this node. If the log of a peer ends before that, the peer has
//! lost entries without noticing: its data directory was emptied, or replaced by an old copy.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::time::timeout;
use zonemq_wal::GroupId;

use crate::transport::frame::Service;
use crate::transport::peers::Peers;
use crate::types::{LogId, NodeId};

/// How long a starting node waits for its peers. It is short, because the node does not vote until then.
const REPLY_TIMEOUT: Duration = Duration::from_millis(500);

/// A node's answer to a peer that asks for the last entry which that peer has acknowledged.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct AcknowledgedReply {
    /// The last entry that the peer has acknowledged as durable. Only a node that has led knows one.
    pub(crate) last: Option<LogId>,
}

/// The highest entry that each peer has acknowledged to this node since the group started here. openraft's own value is
/// of no use here: it falls with the first answer of a peer whose log has become shorter, which may arrive before that
/// peer asks. Clones share it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Acknowledged(Arc<Mutex<BTreeMap<NodeId, LogId>>>);

impl Acknowledged {
    /// Records an acknowledgement.
    pub(crate) fn note(&self, peer: NodeId, last: LogId) {
        let mut by_peer = self.0.lock();
        let highest = by_peer.entry(peer).or_insert(last);
        *highest = (*highest).max(last);
    }

    /// The last entry that `peer` has acknowledged to this node.
    pub(crate) fn of(&self, peer: NodeId) -> AcknowledgedReply {
        let by_peer = self.0.lock();
        AcknowledgedReply { last: by_peer.get(&peer).copied() }
    }

    /// The highest index that any peer has acknowledged.
    pub(crate) fn highest_index(&self) -> u64 {
        self.0.lock().values().map(|it| it.index).max().unwrap_or(0)
    }

    /// The peers that have acknowledged more entries than `peer`.
    pub(crate) fn ahead_of(&self, peer: NodeId) -> Vec<NodeId> {
        let by_peer = self.0.lock();
        let last = by_peer.get(&peer);
        let ahead = by_peer.iter().filter(|(_, other)| Some(*other) > last);
        ahead.map(|(node, _)| *node).collect()
    }
}

/// The last entry that this node has acknowledged to any peer. Peers that do not answer soon are ignored: this is a
/// safeguard, not a guarantee.
pub(crate) async fn ask(peers: &Peers, others: &[NodeId], group: GroupId) -> Option<LogId> {
    let asked = others.iter().map(|node| async move {
        let asked = peers.ask(*node, Service::Acknowledged, group, &());
        let reply: AcknowledgedReply = timeout(REPLY_TIMEOUT, asked).await.ok()??;
        reply.last
    });
    join_all(asked).await.into_iter().flatten().max()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn acknowledged_index_of_a_peer_never_decreases() {
        let acknowledged = Acknowledged::default();
        let entry = |index| LogId::new_term_index(1, index);
        assert_eq!(acknowledged.of(2).last, None);
        for last in [entry(5), entry(9), entry(3)] {
            acknowledged.note(2, last);
        }
        assert_eq!(acknowledged.of(2).last, Some(entry(9)));
        assert_eq!(acknowledged.of(3).last, None);
    }

    #[test]
    fn peers_with_fewer_acknowledged_entries_are_behind() {
        let acknowledged = Acknowledged::default();
        for (peer, index) in [(2, 5), (3, 9), (4, 9)] {
            acknowledged.note(peer, LogId::new_term_index(1, index));
        }
        let ahead = [2, 3, 4, 5].map(|peer| acknowledged.ahead_of(peer));
        assert_eq!(ahead, [vec![3, 4], vec![], vec![], vec![2, 3, 4]]);
    }
}
