//! Without a majority, no send is acknowledged. After a restart or a recovery, all acknowledged messages are there.

use std::fs;
use std::path::Path;
use std::time::{Duration, Instant};

use aws_sdk_sqs::error::ProvideErrorMetadata;
use zonemq_tests::binary;
use zonemq_tests::client::create_queue;
use zonemq_tests::cluster::{Status, TestCluster};
use zonemq_tests::drain::{assert_empty, assert_exactly_as_sent, drain};
use zonemq_tests::senders::Senders;

use super::outages::copy_folder;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);

#[tokio::test(flavor = "multi_thread")]
async fn without_a_majority_a_send_waits_and_then_fails_with_the_reason() {
    let cluster = TestCluster::start_with(&["--request-timeout", "2s"]);
    let url = create_queue(&cluster.client(1), "orders").await;
    let before = Senders::run(&cluster.clients_except(0), &url, 4, 40).await;
    assert_eq!(before.errors, Vec::<String>::new());

    let leader = cluster.leader().await;
    let other = 1 + leader % 3;
    let left = 6 - leader - other;
    cluster.fault_nodes("kill", &[leader, other]);
    let client = cluster.client(left);
    let asked = Instant::now();
    let refused = client
        .send_message()
        .queue_url(&url)
        .message_body("nobody may promise this")
        .send()
        .await
        .expect_err("one node of three is no majority");
    let waited = asked.elapsed();
    assert!(waited >= REQUEST_TIMEOUT, "it gave up after {waited:?}");
    let answer = refused.raw_response().expect("the node answered");
    assert_eq!(answer.status().as_u16(), 503);
    let reason = refused.message().expect("the answer names the reason");
    assert!(reason.contains("majority") || reason.contains("leader"), "{reason}");

    cluster.fault("restart", &format!("n{other}"));
    cluster.leader().await;
    let after = Senders::run(std::slice::from_ref(&client), &url, 4, 40).await;
    assert_eq!(after.errors, Vec::<String>::new());

    // The refused send was never acknowledged: it may have happened, at most once.
    let mut received = drain(std::slice::from_ref(&client), &url).await;
    let refused: Vec<_> = received.extract_if(.., |(_, body)| body == "nobody may promise this").collect();
    assert!(refused.len() <= 1, "{refused:?}");
    let acknowledged = [before.acknowledged, after.acknowledged].concat();
    assert_exactly_as_sent(&acknowledged, &received);
    assert_empty(&client, &url).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn messages_survive_a_full_restart_and_a_restore_from_backup() {
    let mut cluster = TestCluster::start();
    messages_survive_a_full_restart(&mut cluster).await;
    backup_of_one_node_restores_a_cluster_that_lost_all_disks(&mut cluster).await;
}

async fn messages_survive_a_full_restart(cluster: &mut TestCluster) {
    let url = create_queue(&cluster.client(1), "orders").await;
    let mut acknowledged = Vec::new();
    for _ in 0..2 {
        let sent = Senders::run(&cluster.clients_except(0), &url, 8, 100).await;
        assert_eq!(sent.errors, Vec::<String>::new());
        acknowledged.extend(sent.acknowledged);
        cluster.down();
        assert!(cluster.status().nodes.iter().all(|node| !node.alive));
        cluster.up(&[]);
    }
    let all = cluster.clients_except(0);
    assert_exactly_as_sent(&acknowledged, &drain(&all, &url).await);
    assert_empty(&all[0], &url).await;
}

async fn backup_of_one_node_restores_a_cluster_that_lost_all_disks(cluster: &mut TestCluster) {
    let url = create_queue(&cluster.client(1), "orders").await;
    let sent = Senders::run(&cluster.clients_except(0), &url, 8, 100).await;
    cluster.caught_up().await;
    cluster.terminate(2).await;
    let backup = tempfile::tempdir().expect("a folder");
    copy_folder(&cluster.node_folder(2), &backup.path().join("n2"));
    cluster.down();

    for node in 1..=3 {
        fs::remove_dir_all(cluster.node_folder(node)).expect("it goes");
    }
    copy_folder(&backup.path().join("n2"), &cluster.node_folder(2));
    cluster.up_and_recover(&["n2"]);
    let all = cluster.clients_except(0);
    assert_exactly_as_sent(&sent.acknowledged, &drain(&all, &url).await);
}

#[tokio::test(flavor = "multi_thread")]
async fn lost_single_voter_is_restored_from_a_learner() {
    let mut cluster = TestCluster::start_with(&["--zones", "a"]);
    let url = create_queue(&cluster.client(1), "orders").await;
    cluster.stdout(&["member", "add", "--zone", "b"]);
    let sent = Senders::run(&[cluster.client(1)], &url, 8, 100).await;
    cluster.caught_up().await;
    cluster.down();

    fs::remove_dir_all(cluster.node_folder(1)).expect("it goes");
    copy_folder(&cluster.node_folder(2), &cluster.node_folder(1));
    let copy = cluster.node_folder(1).display().to_string();
    let recovered = binary::run(&["recover", "n1", "--copy", &copy]);
    assert!(recovered.status.success(), "{recovered:?}");
    cluster.up(&[]);
    let all = cluster.clients_except(0);
    assert_exactly_as_sent(&sent.acknowledged, &drain(&all, &url).await);
}

/// Starts a node, and waits until all others would notice if its disk went back to what it was before.
async fn restart_and_wait_for_peers(cluster: &TestCluster, node: u64) {
    let log = cluster.node_folder(node).join("node.log");
    let begins = fs::read_to_string(&log).expect("a log").len();
    let program = binary::path().display().to_string();
    let name = format!("n{node}");
    let restart = ["fault", "restart", &name, "--no-watch"];
    let verbose = ["ZONEMQ_LOG=info,zonemq_raft::repair=debug", &program];
    let restarted = cluster.run(Path::new("env"), &[&verbose[..], &restart].concat());
    assert!(restarted.status.success(), "{restarted:?}");
    let others = (1..=3).filter(|other| *other != node);
    let others: Vec<String> = others.map(|other| format!("peer={other} ")).collect();
    let is_known = |_: &Status| {
        let text = fs::read_to_string(&log).expect("a log");
        let actual = text[begins..].lines();
        let actual: Vec<&str> = actual.filter(|line| line.contains("knows=true")).collect();
        let knows = |other: &String| actual.iter().any(|line| line.contains(other));
        others.iter().all(knows)
    };
    cluster.wait_until("the others know it", is_known).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn node_with_a_rolled_back_disk_forms_no_quorum_with_a_stale_node() {
    let cluster = TestCluster::start();
    let url = create_queue(&cluster.client(1), "orders").await;
    cluster.caught_up().await;
    cluster.terminate(2).await;
    let backup = tempfile::tempdir().expect("a folder");
    copy_folder(&cluster.node_folder(2), &backup.path().join("n2"));
    restart_and_wait_for_peers(&cluster, 2).await;
    cluster.terminate(1).await;
    let sent = Senders::run(&[cluster.client(3)], &url, 1, 10).await;
    cluster.fault_nodes("kill", &[2, 3]);

    fs::remove_dir_all(cluster.node_folder(2)).expect("it goes");
    copy_folder(&backup.path().join("n2"), &cluster.node_folder(2));
    cluster.fault_nodes("restart", &[1, 2]);
    let log = cluster.node_folder(2).join("node.log");
    let is_noticed = |status: &Status| {
        assert!(status.leader().is_none(), "a majority has forgotten: {status:#?}");
        let logged = fs::read_to_string(&log).expect("a log");
        logged.contains("this node's disk was rolled back to an older state")
    };
    cluster.wait_until("n2 notices its old disk", is_noticed).await;
    cluster.fault("restart", "n3");
    cluster.caught_up().await;
    let all = cluster.clients_except(0);
    assert_exactly_as_sent(&sent.acknowledged, &drain(&all, &url).await);
}
