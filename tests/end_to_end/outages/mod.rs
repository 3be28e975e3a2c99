//! Outages of real processes: the tools tell the truth, and their advice leads back to a whole cluster.
//!
//! These tests wait for copies and moves, so they are the suite `outages`, outside of the default tier.

mod access_keys;
mod backups;
mod copies;
mod recovery;
mod slow_disks;
mod time;

use std::fs;
use std::path::Path;
use std::process::Command;

use zonemq_tests::cluster::{Status, TestCluster};
use zonemq_tests::queue::Queue;
use zonemq_tests::wait::until_seen;

/// Adds a node to each zone of three nodes with six groups. Groups 1 to 3 then live on n4 to n6, the others on n1 to n3.
async fn grow_to_six(cluster: &TestCluster) {
    for zone in ["a", "b", "c"] {
        cluster.stdout(&["member", "add", "--zone", zone]);
    }
    let is_grown = |status: &Status| {
        let on_new_nodes = status.queue_groups.iter().filter(|it| it.voters == [4, 5, 6].into());
        status.are_groups_placed() && on_new_nodes.count() == 3
    };
    cluster.wait_until("three groups have moved", is_grown).await;
}

/// One queue in each of six groups, in their order, with names that end like this.
async fn queue_in_each_group(cluster: &TestCluster, ending: &str) -> Vec<Queue> {
    let mut queues = vec![None; 6];
    for name in (0..100).map(|number| format!("q{number}{ending}")) {
        let client = cluster.client(1);
        let queue = match ending {
            ".fifo" => Queue::create_fifo(&client, &name, &[]).await,
            _ => Queue::create(&client, &name, &[]).await,
        };
        let group = cluster.get_json(1, &format!("/admin/queues/{name}")).await["group"].as_u64();
        queues[usize::try_from(group.expect("a number")).expect("a group") - 1].get_or_insert(queue);
        if queues.iter().all(Option::is_some) {
            break;
        }
    }
    queues.into_iter().map(|queue| queue.expect("a name in each group")).collect()
}

fn name(queue: &Queue) -> &str {
    queue.url.rsplit('/').next().expect("a name")
}

/// Kills these nodes, and deletes their data.
fn destroy(cluster: &TestCluster, nodes: &[u64]) {
    cluster.fault_nodes("kill", nodes);
    for node in nodes {
        fs::remove_dir_all(cluster.node_folder(*node)).expect("the folder can be removed");
    }
}

/// Waits until `zonemq status` prints this text, and returns all that it prints then.
async fn until_status_says(cluster: &TestCluster, text: &str) -> String {
    let status = async || cluster.stdout(&["status"]);
    until_seen(text, status, |it| it.contains(text)).await
}

/// The value of the series that begins like this, on one node.
async fn metric(cluster: &TestCluster, node: u64, series: &str) -> Option<f64> {
    let (_, text) = cluster.get(node, "/metrics").await;
    let line = text.lines().find(|line| line.starts_with(series))?;
    line.rsplit(' ').next()?.parse().ok()
}

pub(crate) fn copy_folder(from: &Path, to: &Path) {
    let status = Command::new("cp").arg("-a").args([from, to]).status();
    assert!(status.expect("cp is there").success());
}
