//! The backup that `zonemq status` advises, and a local cluster that begins with a backup file.

use std::fs;

use zonemq_tests::binary;
use zonemq_tests::cluster::{Status, TestCluster};
use zonemq_tests::queue_groups::BusyQueues;

use super::until_status_says;

/// The nodes that `zonemq status` names, and the whole line.
async fn advice(cluster: &TestCluster) -> (Vec<u64>, String) {
    // While a replica is behind, it may say that no node can be spared.
    let printed = until_status_says(cluster, "A backup of n").await;
    let line = printed.lines().find(|line| line.starts_with("A backup of n")).expect("just seen");
    let nodes = line.split([' ', ',']).filter_map(|word| word.strip_prefix('n')?.parse().ok());
    (nodes.collect(), line.to_owned())
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_that_share_groups_are_backed_up_one_at_a_time() {
    let cluster = TestCluster::start_with(&["--queue-groups", "6", "--zones", "a,b,c,d"]);
    cluster.groups_placed().await;
    let (nodes, line) = advice(&cluster).await;
    assert!(nodes.len() > 1 && line.contains("only one at a time"), "{line}");
}

#[tokio::test(flavor = "multi_thread")]
async fn backup_that_is_made_during_a_move_stops_no_group_and_restores_the_cluster() {
    let mut cluster = TestCluster::start_with(&["--queue-groups", "6"]);
    let mut queues = BusyQueues::start(&cluster.clients_except(0)).await;
    queues.acknowledge(5).await;
    let queues = queues.finish().await;
    for zone in ["a", "b", "c"] {
        cluster.stdout(&["member", "add", "--zone", zone]);
    }
    let is_moving = |status: &Status| status.queue_groups.iter().any(|it| !it.learners.is_empty());
    cluster.wait_until("groups move", is_moving).await;

    let (nodes, _) = advice(&cluster).await;
    let backups = tempfile::tempdir().expect("a folder");
    let folders = |node: &u64| {
        [cluster.node_folder(*node), backups.path().join(node.to_string())].map(|it| it.display().to_string())
    };
    let folders: Vec<[String; 2]> = nodes.iter().map(folders).collect();
    for node in &nodes {
        cluster.terminate(*node).await;
    }
    for [own, backup] in &folders {
        assert!(binary::run(&["backup", own, backup]).status.success());
    }
    let other = (1..=6).find(|node| !nodes.contains(node)).expect("most nodes run");
    cluster.client(other).list_queues().send().await.expect("all groups serve");
    cluster.fault_nodes("restart", &nodes);
    cluster.groups_placed().await;

    cluster.down();
    for node in 1..=6 {
        fs::remove_dir_all(cluster.node_folder(node)).expect("the folder can be removed");
    }
    for [own, backup] in &folders {
        assert!(binary::run(&["restore", backup, own]).status.success());
    }
    cluster.up_and_recover(&["--yes"]);
    queues.drain(&cluster.clients_except(0)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn restored_cluster_outlasts_the_loss_of_its_first_node_as_soon_as_it_is_ready() {
    let original = TestCluster::start_with(&["--zones", "a"]);
    original.create_queue(1, "orders").await;
    let [file, key] = ["backup", "cluster.key"].map(|it| original.data().join(it).display().to_string());
    original.stdout(&["backup", &file]);

    let restored = TestCluster::start_with(&["--restore", &file, "--cluster-key", &key]);
    restored.fault("kill", "n1");
    restored.leader().await;
    restored.stdout(&["send", "orders", "shoes"]);
}
