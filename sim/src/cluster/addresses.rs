//! The addresses of nodes, which the simulated operator passes to each node when it starts.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use zonemq_node::{Member, NodeConfig};

pub(crate) const FIRST_PEER_PORT: u16 = 4101;

/// The addresses of all nodes. Clones share them.
#[derive(Clone, Debug)]
pub(crate) struct AddressBook(Arc<Mutex<Addresses>>);

#[derive(Debug)]
struct Addresses {
    /// The port on which all nodes listen for peers when they start.
    peer_port: u16,
    /// Nodes that joined later.
    joined: BTreeMap<u64, Member>,
}

impl Default for AddressBook {
    fn default() -> AddressBook {
        AddressBook(Arc::new(Mutex::new(Addresses { peer_port: FIRST_PEER_PORT, joined: BTreeMap::new() })))
    }
}

impl AddressBook {
    /// Changes the addresses of all nodes from their next start on.
    pub(crate) fn change_peer_port(&self) {
        self.0.lock().peer_port += 1;
    }

    pub(crate) fn peer_port(&self) -> u16 {
        self.0.lock().peer_port
    }

    /// Records the id of a new node.
    pub(crate) fn add(&self, joined: &Member) {
        self.0.lock().joined.insert(joined.id, joined.clone());
    }

    /// Writes the peer addresses into the configuration of a starting node. After a change, it gets the new addresses
    /// of all nodes.
    pub(crate) fn apply(&self, config: &mut NodeConfig) {
        let addresses = self.0.lock();
        config.peers.set_port(addresses.peer_port);
        if addresses.peer_port != FIRST_PEER_PORT {
            let joined = &addresses.joined;
            config.members.retain(|known| !joined.contains_key(&known.id));
            config.members.extend(joined.values().cloned());
        }
        for member in &mut config.members {
            member.peer.port = addresses.peer_port;
        }
    }
}
