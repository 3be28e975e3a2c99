//! Replaces the node addresses in a copied data folder, which may be those of the original cluster. Afterwards this node
//! [trusts](crate::member_list::stored_addresses) the stored addresses again.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::sleep;
use zonemq_queue::cluster::members::{MemberCommand, NodeAddresses};
use zonemq_queue::command::Command;
use zonemq_world::{Disk, World};

use super::context::MembershipContext;
use crate::folder_marks::FolderMark;
use crate::member_list::addresses_of;
use crate::member_list::stored_addresses::{UNKNOWN, agrees, is_foreign};

const PAUSE: Duration = Duration::from_millis(200);

/// Waits until this node distrusts the stored addresses, which it usually never does, and then replaces them.
pub(crate) async fn run(node: Arc<MembershipContext>) {
    node.member_list.until_distrusted().await;
    tracing::info!("the data may be a copy: only the nodes in --member are called, until it has a leader");
    let disk = node.world.disk();
    let data = &node.config.data;
    let group = node.groups.cluster();
    if let Err(error) = FolderMark::Copied.set(disk, data).await {
        tracing::warn!(%error, "the data folder cannot be marked as a copy");
    }
    while reset(&node).await.is_none() {
        sleep(PAUSE).await;
    }
    node.member_list.trust();
    node.member_list.update(&group.read(|state| state.members().clone()), &node.dispatcher);
    // Take a snapshot before the marker file is removed, so that a restart does not replay the old addresses from the log.
    let applied = group.applied_index();
    while group.status().snapshot_index < applied {
        group.take_snapshot().await;
        sleep(PAUSE).await;
    }
    // If the marker file cannot be removed, the next start only repeats this procedure.
    let _ = disk.remove(&FolderMark::Copied.file(data)).await;
}

/// Erases the addresses of the original cluster, and records this node's own. Returns `None` if that must be retried.
async fn reset(node: &MembershipContext) -> Option<()> {
    let me = node.config.own()?;
    let configured = &node.config.members;
    node.dispatcher.until_cluster_is_current().await.ok()?;
    let members = node.groups.members();
    // Another node leads, and has kept the addresses up to date or has replaced them already.
    if node.groups.cluster().led_term().is_none() && !is_foreign(configured, &members) {
        return Some(());
    }
    let record = |node_id, addresses| async move {
        let command = Command::Member(Box::new(MemberCommand::Move { node: node_id, addresses }));
        // A rejection is ignored, since the node may have been removed meanwhile.
        node.dispatcher.execute(command, None).await.ok().map(drop)
    };
    let others = members.nodes().iter();
    let others = others.filter(|(id, it)| **id != me.id && !agrees(configured, **id, &it.addresses));
    // Erase the other nodes' addresses first. Each node that runs then records its own again.
    let erased = others.map(|(id, it)| {
        let zone = it.addresses.zone.clone();
        record(*id, NodeAddresses { zone, api: UNKNOWN.to_string(), peer: UNKNOWN.to_string() })
    });
    join_all(erased).await.into_iter().collect::<Option<()>>()?;
    if members.nodes().get(&me.id).is_some_and(|it| it.addresses != addresses_of(me)) {
        record(me.id, addresses_of(me)).await?;
    }
    node.dispatcher.until_cluster_is_current().await.ok()
}
