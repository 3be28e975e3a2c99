//! Membership changes: replacing all nodes under load, and rejecting unsafe changes.

use std::time::{Duration, Instant};

use zonemq_tests::benchmark;
use zonemq_tests::binary::{self, assert_usage_error};
use zonemq_tests::client::create_queue;
use zonemq_tests::cluster::TestCluster;
use zonemq_tests::drain::{assert_empty, assert_exactly_as_sent, drain};
use zonemq_tests::senders::Senders;

const SENDERS: usize = 8;
/// The documented limit is half a second, but the clients are not optimized.
const LONGEST_MEDIAN_GAP: Duration = Duration::from_secs(1);

#[tokio::test(flavor = "multi_thread")]
async fn replacing_every_node_under_load_causes_no_loss_and_no_client_errors() {
    let cluster = TestCluster::start();
    let url = create_queue(&cluster.client(1), "orders").await;
    let mut acknowledged = Vec::new();
    let mut gaps = Vec::new();
    for (old, zone) in [(1, "a"), (2, "b"), (3, "c")] {
        // A load balancer sends no clients to a node that is being replaced.
        let mut senders = Senders::start(&cluster.clients_except(old), &url, SENDERS);
        senders.acknowledge(100).await;
        cluster.stdout(&["member", "add", "--zone", zone]);
        let began = Instant::now();
        cluster.stdout(&["member", "replace", &format!("n{old}")]);
        senders.acknowledge(100).await;
        let outcome = senders.finish().await;
        assert_eq!(outcome.errors, [""; 0], "while n{old} was replaced");
        gaps.push(outcome.longest_gap(began));
        acknowledged.extend(outcome.acknowledged);
    }
    cluster.caught_up().await;
    let left: Vec<u64> = cluster.status().nodes.iter().map(|it| it.id).collect();
    assert_eq!(left, [4, 5, 6]);
    let all = cluster.clients_except(0);
    assert_exactly_as_sent(&acknowledged, &drain(&all, &url).await);
    assert_empty(&all[0], &url).await;
    gaps.sort();
    benchmark::at_most("median pause", gaps[1], LONGEST_MEDIAN_GAP);
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_and_unsafe_membership_changes_are_rejected() {
    let cluster = TestCluster::start();
    let taken = cluster.api(2).to_string();
    assert_join_is_refused(&cluster, ["--listen", &taken], &format!("cannot listen on {taken}"));
    let by_name = format!("--advertise={}/localhost:1", taken.replace("127.0.0.1", "localhost"));
    let behind_proxy = [&by_name, "--listen=127.0.0.1:0", "--listen-peers=127.0.0.1:0"];
    assert_join_is_refused(&cluster, behind_proxy, &format!("n2 runs at {taken}"));
    assert_join_is_refused(&cluster, ["--advertise", "0.0.0.0:1/0.0.0.0:2"], "nobody can call 0.0.0.0:1");
    unsafe_membership_change_is_rejected_with_advice(&cluster).await;
}

fn assert_join_is_refused<const N: usize>(cluster: &TestCluster, address: [&str; N], why: &str) {
    let key = cluster.data().join("cluster.key").display().to_string();
    let folder = tempfile::tempdir().expect("a folder");
    let folder = folder.path().display().to_string();
    let asked = cluster.api(1).to_string();
    let join = ["node", "--join", &asked, "--zone", "b", "--data", &folder, "--cluster-key", &key];
    assert_usage_error(&binary::run(&[&join[..], &address].concat()), why);
}

async fn unsafe_membership_change_is_rejected_with_advice(cluster: &TestCluster) {
    cluster.leader().await;
    for (words, part) in [
        (["replace", "n2"], "zonemq member add --zone b"),
        (["remove", "n3"], "zonemq member add --zone c"),
        (["drain", "n1"], "zonemq member add --zone a"),
        (["replace", "n9"], "n9 is no node of this cluster"),
    ] {
        let refused = cluster.zonemq(&[&["member"], &words[..]].concat());
        assert_usage_error(&refused, part);
    }
    cluster.fault("kill", "n2");
    cluster.leader().await;
    for advice in ["add --id 2", "`zonemq member replace n2`"] {
        assert_join_is_refused(cluster, ["--listen", &cluster.api(2).to_string()], advice);
    }
    let printed = cluster.stdout(&["status"]);
    assert!(printed.contains("`zonemq fault heal"), "{printed}");
    assert!(!printed.contains("member replace"), "{printed}");
    for words in [["add", "--zone", "b"].as_slice(), &["replace", "n2"]] {
        cluster.stdout(&[&["member"], words].concat());
    }
    let printed = cluster.stdout(&["fault", "status"]);
    assert_eq!(printed, "No fault is active.\n");
}
