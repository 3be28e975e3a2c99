//! Keeps a copy of a cluster away from its original. The copy has the id and the key of the original, and stores the
//! addresses of its nodes. If it called one of them, one history would replace the other.
//!
//! So a node with copied data calls only configured addresses, and those from which it was called. That ends once the
//! stored addresses belong to the cluster in which it runs (`address_reset.rs`): it erases those of all other nodes,
//! and only then records its own. A state that has any configured address therefore has no address of the original, and
//! an empty node that gets it can trust it.

use std::net::{Ipv4Addr, SocketAddr};

use zonemq_bug_injection::{Bug, is_injected};
use zonemq_queue::cluster::members::{Members, NodeAddresses};

use crate::config::{Member, NodeConfig};
use crate::folder_marks::FolderMark;

/// Stands for an address that is not known. No node listens on port 0.
pub(crate) const UNKNOWN: SocketAddr =
    SocketAddr::new(std::net::IpAddr::V4(Ipv4Addr::UNSPECIFIED), 0);

/// Whether a node calls the addresses in the replicated state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Trust {
    Full,
    /// The node has started without data, and may get that of a copy.
    UnlessForeign,
    None,
}

impl Trust {
    pub(crate) fn at_start(config: &NodeConfig, has_data: bool) -> Trust {
        if is_injected(Bug::RestoredFolderCallsOriginal) {
            Trust::Full
        } else if config.marks.contains(&FolderMark::Copied) {
            Trust::None
        } else if has_data {
            Trust::Full
        } else {
            Trust::UnlessForeign
        }
    }
}

/// Whether a stored member has its configured address.
pub(crate) fn agrees(configured: &[Member], id: u64, stored: &NodeAddresses) -> bool {
    configured
        .iter()
        .any(|it| it.id == id && it.peer.to_string() == stored.peer)
}

/// Whether no stored member has its configured address.
pub(crate) fn is_foreign(configured: &[Member], members: &Members) -> bool {
    let mut stored = members.nodes().iter();
    members.are_known() && !stored.any(|(id, it)| agrees(configured, *id, &it.addresses))
}
