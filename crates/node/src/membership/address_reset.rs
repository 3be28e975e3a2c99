//! Replaces the addresses in copied data, after which this node [trusts](crate::member_list::stored_addresses) them again.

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

/// Ends the distrust, if there is any.
pub(crate) async fn run(node: Arc<MembershipContext>) {
    node.member_list.until_distrusted().await;
    tracing::info!(
        "the data may be a copy: only the nodes in --member are called, until it has a leader"
    );
    let (disk, data, group) = (node.world.disk(), &node.config.data, node.groups.cluster());
    if let Err(error) = FolderMark::Copied.set(disk, data).await {
        tracing::warn!(%error, "the data folder cannot be marked as a copy");
    }
    while reset(&node).await.is_none() {
        sleep(PAUSE).await;
    }
    node.member_list.trust();
    node.member_list
        .update(&group.read(|state| state.members().clone()), &node.router);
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
async fn reset(node: &MembershipContext) -> Option<()> {
    let (me, configured) = (node.config.own()?, &node.config.members);
    node.router.until_cluster_is_current().await.ok()?;
    let members = node.groups.members();
    // Another leader has kept them up to date, or has replaced them.
    if node.groups.cluster().led_term().is_none() && !is_foreign(configured, &members) {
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
    node.router.until_cluster_is_current().await.ok()
}
