//! Tests nodes that are started again with an empty disk.

use std::assert_matches;

use zonemq_raft::{CopyState, RecoveryError};

use super::*;

/// Sends ten messages while node 3 is stopped. Then stops all nodes, and empties the disks of some.
async fn ten_messages_that_node_3_lacks(emptied: &[u64]) -> Site {
    let (site, mut nodes) = Site::with_queue().await;
    assert_equal_state(&nodes).await;
    nodes.remove(&3).unwrap().stop().await;
    send_some(&nodes, 2..12, "one").await;
    assert_equal_state(&nodes).await;
    stop_all(nodes).await;
    for node in emptied {
        std::fs::remove_dir_all(site.folder_of(*node)).unwrap();
    }
    site
}

#[tokio::test(flavor = "multi_thread")]
async fn wiped_node_and_stale_node_cannot_elect_a_leader() {
    let site = ten_messages_that_node_3_lacks(&[2]).await;

    let mut nodes = site.start_some(&[2, 3]).await;
    nodes[&3].assert_not_elected().await;
    assert_eq!(nodes[&2].group.status().copy, CopyState::Empty);

    nodes.insert(1, site.start(1).await);
    nodes[&2].until_it_votes().await;
    assert_eq!(messages_at(&nodes).await, 10);
    stop_all(nodes).await;
}

/// With two nodes, each would have all entries. But this node does not know that there is a third one.
#[tokio::test(flavor = "multi_thread")]
async fn wiped_node_does_not_trust_the_log_of_a_single_peer() {
    let site = ten_messages_that_node_3_lacks(&[2]).await;
    let mut configured = site.addresses.clone();
    configured.remove(&1);

    let behind = site.start(3).await;
    let emptied = start_node(1, 2, &configured, &site.cluster(), &site.folder_of(2)).await;
    behind.assert_not_elected().await;
    assert_eq!(emptied.group.status().copy, CopyState::Empty);
    emptied.stop().await;
    behind.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn recovery_after_a_majority_lost_its_disks_requires_an_operator() {
    // Node 1 has bootstrapped the cluster, and must not do so again.
    let site = ten_messages_that_node_3_lacks(&[1, 3]).await;
    let nodes = site.start_all().await;
    nodes[&2].assert_not_elected().await;

    let from_empty = nodes[&1].group.recover_from(3).await;
    assert_matches!(from_empty, Err(RecoveryError::Empty(3)));
    let from_itself = nodes[&2].group.recover_from(2).await;
    assert_matches!(from_itself, Err(RecoveryError::Whole));
    nodes[&1].group.recover_from(2).await.unwrap();
    assert_eq!(messages_at(&nodes).await, 10);
    for node in nodes.values() {
        node.until_it_votes().await;
    }
    stop_all(nodes).await;
}
