//! The copy for a new node, while leaders change.

use std::fs;
use std::path::Path;

use zonemq_tests::cluster::{Status, TestCluster};
use zonemq_tests::wait::until;

use super::metric;

fn bytes_in(folder: &Path) -> u64 {
    // Files come and go meanwhile.
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    let sizes = entries.filter_map(|entry| Some((entry.path(), entry.metadata().ok()?)));
    sizes.map(|(path, it)| if it.is_dir() { bytes_in(&path) } else { it.len() }).sum()
}

#[tokio::test(flavor = "multi_thread")]
async fn copy_of_76_mib_survives_ten_changes_of_leader_in_little_more_space() {
    let cluster = TestCluster::start();
    let queue = cluster.create_queue(1, "large").await;
    for _ in 0..304 {
        queue.send(&"x".repeat(256 << 10)).await;
    }
    for node in 1..=3 {
        until("there is a snapshot", async || metric(&cluster, node, "zonemq_raft_snapshot_index").await > Some(0.0))
            .await;
    }
    let has_copy = |node: usize| move |status: &Status| status.nodes[node - 1].applied_index > Some(304);
    cluster.stdout(&["member", "add", "--zone", "d"]);
    cluster.wait_until("n4 has its copy", has_copy(4)).await;
    let undisturbed = bytes_in(&cluster.node_folder(4));

    cluster.stdout(&["member", "add", "--zone", "d"]);
    cluster.stdout(&["fault", "slow-disk", "n5", "--fsync", "150ms", "--no-watch"]);
    let mut most = 0;
    let mut interrupted = 0;
    for _ in 0..10 {
        let written = async || metric(&cluster, 5, "zonemq_log_written_bytes_total").await.unwrap_or(0.0);
        let leader = cluster.leader().await;
        let before = written().await;
        until("the copy goes on", async || written().await > before + 4e6 || has_copy(5)(&cluster.status())).await;
        interrupted += u32::from(!has_copy(5)(&cluster.status()));
        cluster.fault("pause", &format!("n{leader}"));
        cluster.wait_until("another node leads", |status| status.leader().is_some_and(|it| it.id != leader)).await;
        cluster.fault("resume", &format!("n{leader}"));
        most = most.max(bytes_in(&cluster.node_folder(5)));
    }
    cluster.wait_until("n5 has its copy", has_copy(5)).await;
    most = most.max(bytes_in(&cluster.node_folder(5)));
    println!("{most} bytes with {interrupted} interruptions, {undisturbed} without");
    assert!(interrupted >= 3, "the copy was too fast for this test");
    assert!(2 * most <= 3 * undisturbed, "{most} bytes instead of {undisturbed}");
}
