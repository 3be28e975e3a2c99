//! Tests nodes that are started from an old copy of a data directory.

use std::fs;

use zonemq_raft::{CopyState, DuplicateNode, ExclusionReason, Role};

use super::*;

fn copy(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        let to = to.join(entry.file_name());
        if entry.file_type().unwrap().is_dir() {
            copy(&entry.path(), &to);
        } else {
            fs::copy(entry.path(), to).unwrap();
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_duplicate_node_stops_and_the_original_continues() {
    let folder = tempfile::tempdir().unwrap();
    let cluster = folder.path().display().to_string();
    let addresses = free_addresses().await;
    let mut nodes = start_all(&addresses, folder.path()).await;
    assert_eq!(propose(&nodes, create(1)).await, Ok(Outcome::Exists));
    assert_equal_state(&nodes).await;
    nodes.remove(&3).unwrap().stop().await;
    let copied = folder.path().join("copy");
    copy(&folder.path().join("n3"), &copied);
    nodes.insert(3, start(3, &addresses, folder.path()).await);

    let mut of_copy = addresses.clone();
    of_copy.insert(3, free_addresses().await[&3]);
    let second = start_in(3, &of_copy, &cluster, &copied).await;
    let ended = timeout(TIMEOUT, second.group.ended()).await;
    let runs = DuplicateNode {
        node: 3,
        at: addresses[&3].into(),
    };
    assert_eq!(
        ended,
        Ok(StopReason::Excluded(ExclusionReason::DuplicateNode(runs)))
    );
    second.stop().await;

    let sent = propose(&nodes, send(2, "one")).await;
    assert!(matches!(sent, Ok(Outcome::Sent(_))));
    assert_equal_state(&nodes).await;
    let first = &nodes[&3].peers;
    assert_eq!(
        first.check_single_instance(&addresses[&3].into()).await,
        Ok(())
    );
    stop_all(nodes).await;
}

/// Stops a node, copies its data directory, and starts it again.
async fn copy_while_stopped(
    nodes: &mut BTreeMap<u64, TestNode>,
    id: u64,
    addresses: &BTreeMap<u64, SocketAddr>,
    folder: &Path,
) {
    nodes.remove(&id).unwrap().stop().await;
    let copied = folder.join(format!("copy-of-n{id}"));
    copy(&folder.join(format!("n{id}")), &copied);
    let node = start(id, addresses, folder).await;
    for other in nodes.keys() {
        let known = node.group.until_disk_time_is_known_by(*other);
        timeout(TIMEOUT, known)
            .await
            .expect("the disk time is reported");
    }
    nodes.insert(id, node);
}

fn put_copy_back(id: u64, folder: &Path) {
    let own = folder.join(format!("n{id}"));
    fs::remove_dir_all(&own).unwrap();
    fs::rename(folder.join(format!("copy-of-n{id}")), own).unwrap();
}

async fn send_ten(nodes: &BTreeMap<u64, TestNode>) {
    for sequence in 2..12 {
        let sent = propose(nodes, send(sequence, "one")).await;
        assert!(matches!(sent, Ok(Outcome::Sent(_))));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn rolled_back_node_and_stale_node_cannot_elect_a_leader() {
    let folder = tempfile::tempdir().unwrap();
    let addresses = free_addresses().await;
    let mut nodes = start_all(&addresses, folder.path()).await;
    assert_eq!(propose(&nodes, create(1)).await, Ok(Outcome::Exists));
    assert_equal_state(&nodes).await;
    copy_while_stopped(&mut nodes, 2, &addresses, folder.path()).await;
    nodes.remove(&1).unwrap().stop().await;
    send_ten(&nodes).await;
    stop_all(nodes).await;

    put_copy_back(2, folder.path());
    let mut nodes = BTreeMap::new();
    for id in [1, 2] {
        nodes.insert(id, start(id, &addresses, folder.path()).await);
    }
    for node in nodes.values() {
        let elected = node.group.wait_for(|status| status.role == Role::Leader);
        // With a majority, an election takes less than half a second.
        let elected = timeout(Duration::from_secs(2), elected).await;
        assert!(elected.is_err(), "{elected:?}");
    }
    nodes.insert(3, start(3, &addresses, folder.path()).await);
    let complete = nodes[&2].group.until_votes();
    timeout(TIMEOUT, complete)
        .await
        .expect("the log is complete again");
    assert_equal_state(&nodes).await;
    let messages = nodes[&1].group.read(zonemq_queue::state::State::messages);
    assert_eq!(messages, 10);
    stop_all(nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn recovery_after_a_majority_was_rolled_back_requires_an_operator() {
    let folder = tempfile::tempdir().unwrap();
    let addresses = free_addresses().await;
    let mut nodes = start_all(&addresses, folder.path()).await;
    assert_eq!(propose(&nodes, create(1)).await, Ok(Outcome::Exists));
    assert_equal_state(&nodes).await;
    for id in [1, 2] {
        copy_while_stopped(&mut nodes, id, &addresses, folder.path()).await;
    }
    send_ten(&nodes).await;
    assert_equal_state(&nodes).await;
    stop_all(nodes).await;

    for id in [1, 2] {
        put_copy_back(id, folder.path());
    }
    let nodes = start_all(&addresses, folder.path()).await;
    for id in [1, 2] {
        let older = nodes[&id]
            .group
            .wait_for(|status| status.copy == CopyState::Empty);
        timeout(TIMEOUT, older)
            .await
            .expect("the rollback is detected");
    }
    nodes[&1].group.recover_from(3).await.unwrap();
    assert_equal_state(&nodes).await;
    let messages = nodes[&1].group.read(zonemq_queue::state::State::messages);
    assert_eq!(messages, 10);
    for node in nodes.into_values() {
        let complete = node.group.until_votes();
        timeout(TIMEOUT, complete)
            .await
            .expect("the log is complete again");
        node.stop().await;
    }
}
