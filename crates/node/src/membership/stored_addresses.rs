//! Keeps a copy of a cluster away from its original. The copy has the id and the key of the original, and stores the
//! addresses of its nodes. If it called one of them, one history would replace the other.
//!
//! So a node with copied data calls only configured addresses, and those from which it was called. That ends once the
//! stored addresses belong to the cluster in which it runs: it erases those of all other nodes, and only then records its
//! own. A state that has any configured address therefore has no address of the original, and an empty node that gets it
//! can trust it.

use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::sleep;
use zonemq_bug_injection::{Bug, is_injected};
use zonemq_queue::cluster::members::{MemberCommand, Members, NodeAddresses};
use zonemq_queue::command::Command;
use zonemq_world::{Disk, World};

use super::member_list::addresses_of;
use crate::config::{Member, NodeConfig};
use crate::folder_marks::FolderMark;
use crate::node_state::NodeState;

/// Stands for an address that is not known. No node listens on port 0.
pub(super) const UNKNOWN: SocketAddr =
    SocketAddr::new(std::net::IpAddr::V4(Ipv4Addr::UNSPECIFIED), 0);
const PAUSE: Duration = Duration::from_millis(200);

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
fn agrees(configured: &[Member], id: u64, stored: &NodeAddresses) -> bool {
    configured
        .iter()
        .any(|it| it.id == id && it.peer.to_string() == stored.peer)
}

/// Whether no stored member has its configured address.
pub(super) fn is_foreign(configured: &[Member], members: &Members) -> bool {
    let mut stored = members.nodes().iter();
    members.are_known() && !stored.any(|(id, it)| agrees(configured, *id, &it.addresses))
}

/// Ends the distrust, if there is any.
pub(crate) async fn run<W: World>(node: Arc<NodeState<W>>) {
    node.member_list.until_distrusted().await;
    tracing::info!(
        "the data may be a copy: only the nodes in --member are called, until it has a leader"
    );
    let (disk, data, group) = (node.world.disk(), &node.config.data, node.cluster());
    if let Err(error) = FolderMark::Copied.set(disk, data).await {
        tracing::warn!(%error, "the data folder cannot be marked as a copy");
    }
    while make_own(&node).await.is_none() {
        sleep(PAUSE).await;
    }
    node.member_list.trust();
    node.update_members(&group.read(|state| state.members().clone()));
    // A restart must not pass through the old addresses again.
    let applied = group.applied_index();
    while group.status().snapshot_index < applied {
        group.take_snapshot().await;
        sleep(PAUSE).await;
    }
    // A mark that stays only makes the next start do the same.
    let _ = disk.remove(&FolderMark::Copied.file(data)).await;
}

/// Replaces the addresses of the original. Returns `None` if the cluster does not serve.
async fn make_own<W: World>(node: &NodeState<W>) -> Option<()> {
    let (me, configured) = (node.config.own()?, &node.config.members);
    node.router
        .until_current(node.groups.of_cluster())
        .await
        .ok()?;
    let members = node.cluster().read(|state| state.members().clone());
    // Another leader has kept them up to date, or has replaced them.
    if node.cluster().led_term().is_none() && !is_foreign(configured, &members) {
        return Some(());
    }
    let record = |node_id, addresses| async move {
        let command = Command::Member(Box::new(MemberCommand::Move {
            node: node_id,
            addresses,
        }));
        // A node may have been removed meanwhile.
        node.router.execute(command, None).await.ok().map(drop)
    };
    let others = members.nodes().iter();
    let others =
        others.filter(|(id, it)| **id != me.id && !agrees(configured, **id, &it.addresses));
    // Each of them that runs records its address again.
    let erased = others.map(|(id, it)| {
        let zone = it.addresses.zone.clone();
        record(
            *id,
            NodeAddresses {
                zone,
                api: UNKNOWN.to_string(),
                peer: UNKNOWN.to_string(),
            },
        )
    });
    join_all(erased).await.into_iter().collect::<Option<()>>()?;
    if members
        .nodes()
        .get(&me.id)
        .is_some_and(|it| it.addresses != addresses_of(me))
    {
        record(me.id, addresses_of(me)).await?;
    }
    node.router
        .until_current(node.groups.of_cluster())
        .await
        .ok()
}
