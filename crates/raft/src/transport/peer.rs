//! Where another node is found, and why replication to it may be paused.

use zonemq_world::Address;

/// The known addresses of a peer.
#[derive(Clone, Debug, Default)]
pub(crate) struct PeerAddresses {
    /// The addresses from the configuration and the replicated state, the most likely one first.
    pub(crate) known: Vec<Address>,
    /// The address that the peer itself has announced. It lets this node reach a peer that has moved, before the
    /// replicated state has the new address.
    pub(crate) heard: Option<Address>,
}

impl PeerAddresses {
    pub(crate) fn addresses(&self) -> impl Iterator<Item = &Address> {
        let heard = self.heard.iter();
        let new = heard.filter(|heard| !self.known.contains(heard));
        self.known.iter().chain(new)
    }
}

/// Why a follower gets heartbeats, but no entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pause {
    /// The follower's disk is full. Its free space is kept for votes, and for a small snapshot that tells it what was
    /// deleted.
    FullDisk,
    /// The state does not fit into the follower's memory, so it gets no snapshot either.
    SmallMemory,
}
