//! Keeps a cluster that runs on copied data folders from contacting the original cluster. The copy has the id and the key
//! of the original, and its state stores the addresses of the original's nodes. If it called one of them, the two would act
//! as one cluster, and one history would replace the other.
//!
//! So a node with copied data distrusts the stored addresses. It calls only configured addresses, and those from which it
//! was called, until `address_reset.rs` has replaced the stored ones. The reset first erases the addresses of all other
//! nodes, and only then records this node's own. Therefore a state that contains any configured address has no address of
//! the original, and an empty node that receives such a state can trust it.

use std::net::{Ipv4Addr, SocketAddr};

use zonemq_bug_injection::{Bug, is_injected};
use zonemq_queue::cluster::members::{Members, NodeAddresses};

use crate::config::{Member, NodeConfig};
use crate::folder_marks::FolderMark;

/// The placeholder for an address that is not known. No node listens on port 0.
pub(crate) const UNKNOWN: SocketAddr = SocketAddr::new(std::net::IpAddr::V4(Ipv4Addr::UNSPECIFIED), 0);

/// Whether a node trusts the addresses in the replicated state, and connects to them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Trust {
    Full,
    /// The node has started without data. It trusts the state that it receives, unless that has no configured address.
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

/// Whether the stored peer address of member `id` is the configured one.
pub(crate) fn agrees(configured: &[Member], id: u64, stored: &NodeAddresses) -> bool {
    configured.iter().any(|it| it.id == id && it.peer.to_string() == stored.peer)
}

/// Whether the members are known, and none has its configured peer address, as in data from another cluster.
pub(crate) fn is_foreign(configured: &[Member], members: &Members) -> bool {
    let mut stored = members.nodes().iter();
    members.are_known() && !stored.any(|(id, it)| agrees(configured, *id, &it.addresses))
}
