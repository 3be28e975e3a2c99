//! Tests nodes that are started again with an empty disk.

use zonemq_raft::{CopyState, RecoveryError, Role};

use super::*;

/// Sends a message for each sequence number.
async fn send_some(nodes: &BTreeMap<u64, TestNode>, sequences: std::ops::Range<u64>) {
    for sequence in sequences {
        let sent = propose(nodes, send(sequence, "one")).await;
        assert!(matches!(sent, Ok(Outcome::Sent(_))));
    }
}

async fn messages_at(nodes: &BTreeMap<u64, TestNode>) -> u64 {
    assert_equal_state(nodes).await;
    nodes[&1].group.read(zonemq_queue::state::State::messages)
}

/// Checks that this node, the only one with a log, cannot win an election.
async fn assert_no_leader(candidate: &TestNode) {
    let elected = candidate
        .group
        .wait_for(|status| status.role == Role::Leader);
    // With a majority, an election takes less than half a second.
    let elected = timeout(Duration::from_secs(2), elected).await;
    assert!(elected.is_err(), "{elected:?}");
}

/// Sends ten messages while node 3 is stopped. Then stops all nodes, and empties the disks of some.
async fn ten_messages_that_node_3_lacks(
    addresses: &BTreeMap<u64, SocketAddr>,
    folder: &Path,
    emptied: &[u64],
) {
    let mut nodes = start_all(addresses, folder).await;
    assert_eq!(propose(&nodes, create(1)).await, Ok(Outcome::Exists));
    assert_equal_state(&nodes).await;
    nodes.remove(&3).unwrap().stop().await;
    send_some(&nodes, 2..12).await;
    assert_equal_state(&nodes).await;
    stop_all(nodes).await;
    for node in emptied {
        std::fs::remove_dir_all(folder.join(format!("n{node}"))).unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn wiped_node_and_stale_node_cannot_elect_a_leader() {
    let folder = tempfile::tempdir().unwrap();
    let addresses = free_addresses().await;
    ten_messages_that_node_3_lacks(&addresses, folder.path(), &[2]).await;

    let mut nodes = BTreeMap::new();
    for id in [2, 3] {
        nodes.insert(id, start(id, &addresses, folder.path()).await);
    }
    assert_no_leader(&nodes[&3]).await;
    assert_eq!(nodes[&2].group.status().copy, CopyState::Empty);

    nodes.insert(1, start(1, &addresses, folder.path()).await);
    let complete = nodes[&2].group.until_votes();
    timeout(TIMEOUT, complete)
        .await
        .expect("the log is complete again");
    assert_eq!(messages_at(&nodes).await, 10);
    stop_all(nodes).await;
}

/// With two nodes, each would have all entries. But this node does not know that there is a third one.
#[tokio::test(flavor = "multi_thread")]
async fn wiped_node_does_not_trust_the_log_of_a_single_peer() {
    let folder = tempfile::tempdir().unwrap();
    let addresses = free_addresses().await;
    ten_messages_that_node_3_lacks(&addresses, folder.path(), &[2]).await;
    let mut configured = addresses.clone();
    configured.remove(&1);

    let behind = start(3, &addresses, folder.path()).await;
    let emptied = start(2, &configured, folder.path()).await;
    assert_no_leader(&behind).await;
    assert_eq!(emptied.group.status().copy, CopyState::Empty);
    emptied.stop().await;
    behind.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn recovery_after_a_majority_lost_its_disks_requires_an_operator() {
    let folder = tempfile::tempdir().unwrap();
    let addresses = free_addresses().await;
    // Node 1 has bootstrapped the cluster, and must not do so again.
    ten_messages_that_node_3_lacks(&addresses, folder.path(), &[1, 3]).await;
    let nodes = start_all(&addresses, folder.path()).await;
    assert_no_leader(&nodes[&2]).await;

    let from_empty = nodes[&1].group.recover_from(3).await;
    assert!(matches!(from_empty, Err(RecoveryError::Empty(3))));
    let from_itself = nodes[&2].group.recover_from(2).await;
    assert!(matches!(from_itself, Err(RecoveryError::Whole)));
    nodes[&1].group.recover_from(2).await.unwrap();
    assert_eq!(messages_at(&nodes).await, 10);
    for node in nodes.values() {
        let complete = node.group.until_votes();
        timeout(TIMEOUT, complete)
            .await
            .expect("the log is complete again");
    }
    stop_all(nodes).await;
}
