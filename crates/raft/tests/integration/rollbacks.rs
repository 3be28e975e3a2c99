//! Tests nodes that are started from an old copy of a data directory.

use std::assert_matches;
use std::fs;

use zonemq_raft::{CopyState, DuplicateNode, ExclusionReason};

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
    let (site, mut nodes) = Site::with_queue().await;
    assert_equal_state(&nodes).await;
    nodes.remove(&3).unwrap().stop().await;
    let copied = site.folder.path().join("copy");
    copy(&site.folder_of(3), &copied);
    nodes.insert(3, site.start(3).await);

    let mut of_copy = site.addresses.clone();
    of_copy.insert(3, free_addresses().await[&3]);
    let second = start_node(1, 3, &of_copy, &site.cluster(), &copied).await;
    let ended = timeout(TIMEOUT, second.group.ended()).await;
    let runs = DuplicateNode { node: 3, at: site.addresses[&3].into() };
    assert_eq!(ended, Ok(StopReason::Excluded(ExclusionReason::DuplicateNode(runs))));
    second.stop().await;

    let sent = propose(&nodes, send(2, "one")).await;
    assert_matches!(sent, Ok(Outcome::Sent(_)));
    assert_equal_state(&nodes).await;
    let first = &nodes[&3].peers;
    assert_eq!(first.check_single_instance(&site.addresses[&3].into()).await, Ok(()));
    stop_all(nodes).await;
}

/// Stops a node, copies its data directory, and starts it again.
async fn copy_while_stopped(nodes: &mut BTreeMap<u64, TestNode>, id: u64, site: &Site) {
    nodes.remove(&id).unwrap().stop().await;
    let own = site.folder_of(id);
    copy(&own, &own.with_extension("copy"));
    let node = site.start(id).await;
    for other in nodes.keys() {
        let known = node.group.until_disk_time_is_known_by(*other);
        timeout(TIMEOUT, known).await.expect("the disk time is reported");
    }
    nodes.insert(id, node);
}

fn put_copy_back(id: u64, site: &Site) {
    let own = site.folder_of(id);
    fs::remove_dir_all(&own).unwrap();
    fs::rename(own.with_extension("copy"), own).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn rolled_back_node_and_stale_node_cannot_elect_a_leader() {
    let (site, mut nodes) = Site::with_queue().await;
    assert_equal_state(&nodes).await;
    copy_while_stopped(&mut nodes, 2, &site).await;
    nodes.remove(&1).unwrap().stop().await;
    send_some(&nodes, 2..12, "one").await;
    stop_all(nodes).await;

    put_copy_back(2, &site);
    let mut nodes = site.start_some(&[1, 2]).await;
    for node in nodes.values() {
        node.assert_not_elected().await;
    }
    nodes.insert(3, site.start(3).await);
    nodes[&2].until_it_votes().await;
    assert_eq!(messages_at(&nodes).await, 10);
    stop_all(nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn recovery_after_a_majority_was_rolled_back_requires_an_operator() {
    let (site, mut nodes) = Site::with_queue().await;
    assert_equal_state(&nodes).await;
    for id in [1, 2] {
        copy_while_stopped(&mut nodes, id, &site).await;
    }
    send_some(&nodes, 2..12, "one").await;
    assert_equal_state(&nodes).await;
    stop_all(nodes).await;

    for id in [1, 2] {
        put_copy_back(id, &site);
    }
    let nodes = site.start_all().await;
    for id in [1, 2] {
        let older = nodes[&id].group.wait_for(|status| status.copy == CopyState::Empty);
        timeout(TIMEOUT, older).await.expect("the rollback is detected");
    }
    nodes[&1].group.recover_from(3).await.unwrap();
    assert_eq!(messages_at(&nodes).await, 10);
    for node in nodes.into_values() {
        node.until_it_votes().await;
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn previous_disk_is_rejected_once_one_of_two_groups_has_recovered() {
    let site = Site::new().await;
    let start = async |groups: [u32; 3]| {
        let mut nodes = BTreeMap::new();
        for (id, groups) in (1..).zip(groups) {
            let folder = site.folder_of(id);
            let node = start_node(groups, id, &site.addresses, &site.cluster(), &folder).await;
            nodes.insert(id, node);
        }
        let known = nodes[&2].group.until_disk_time_is_known_by(3);
        let known = timeout(TIMEOUT, known).await;
        known.expect("the disk time is reported");
        nodes
    };
    let own = site.folder_of(2);
    let nodes = start([2, 2, 2]).await;
    assert_eq!(propose(&nodes, create(1)).await, Ok(Outcome::Exists));
    assert_equal_state(&nodes).await;
    stop_all(nodes).await;
    copy(&own, &own.with_extension("copy"));
    stop_all(start([2, 2, 2]).await).await;

    copy(&own, &own.with_extension("previous"));
    put_copy_back(2, &site);
    // The second group cannot recover, because only n2 runs it.
    stop_all(start([1, 2, 1]).await).await;

    fs::rename(own.with_extension("previous"), own.with_extension("copy")).unwrap();
    put_copy_back(2, &site);
    let nodes = site.start_some(&[2, 3]).await;
    let older = nodes[&2].group.wait_for(|status| status.copy == CopyState::Empty);
    timeout(TIMEOUT, older).await.expect("the rollback is detected");
    stop_all(nodes).await;
}
