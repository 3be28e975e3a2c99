//! Health checks while a node starts and stops, as supervisors and load balancers use them.

use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::{Value, json};
use zonemq_tests::client;
use zonemq_tests::queue::{Queue, bodies};
use zonemq_tests::single_node::SingleNode;
use zonemq_tests::web;

const TIMEOUT: Duration = Duration::from_mins(1);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Polls until the path responds with this status, and returns the text.
async fn wait_for(node: &SingleNode, path: &str, status: u16) -> String {
    let began = Instant::now();
    loop {
        let request = web::client().get(format!("http://{}{path}", node.api));
        match request.timeout(TIMEOUT).send().await {
            Ok(response) if response.status() == status => {
                return response.text().await.expect("text");
            }
            other => assert!(began.elapsed() < TIMEOUT, "{path}: {other:?}"),
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

fn terminate(node: &SingleNode) {
    let pid = i32::try_from(node.process.id()).expect("a pid");
    kill(Pid::from_raw(pid), Signal::SIGTERM).expect("it runs");
}

/// A node whose disk needs this time for each fsync.
fn with_slow_disk(fsync_millis: u64) -> SingleNode {
    let effect = json!({ "on": "disk", "node": 1, "rule": { "fsync_millis": fsync_millis } });
    let faults = json!([{ "words": "slow disk", "effects": [effect] }]).to_string();
    SingleNode::start(&["--enable-faults", "--active-faults", &faults], &[])
}

#[tokio::test]
async fn a_node_is_live_but_not_healthy_while_it_opens_its_log() {
    let node = with_slow_disk(60_000);
    wait_for(&node, "/health/live", 200).await;
    let reason = wait_for(&node, "/health", 503).await;
    assert_eq!(reason, "this node is reading its stored data\n");
}

#[tokio::test]
async fn requests_during_startup_wait_until_the_log_is_open() {
    let node = with_slow_disk(300);
    wait_for(&node, "/health/live", 200).await;
    let status = web::get(format!("http://{}/admin/status", node.api)).await;
    assert_eq!(status.expect("a response").status(), 200);
}

#[tokio::test]
async fn new_cluster_enables_its_newest_features_before_the_first_queue_is_created() {
    let node = with_slow_disk(200);
    wait_for(&node, "/health", 200).await;
    Queue::create(&client::connect(node.api), "orders", &[]).await;
    let status = wait_for(&node, "/admin/status", 200).await;
    let status: Value = serde_json::from_str(&status).expect("JSON");
    assert_eq!(status["rules"], status["knows_rules"]);
}

#[tokio::test]
async fn during_the_shutdown_delay_a_node_is_unhealthy_and_serves_until_a_second_signal() {
    let mut node = SingleNode::start(&["--shutdown-delay", "1h"], &[]);
    wait_for(&node, "/health", 200).await;
    terminate(&node);
    let reason = wait_for(&node, "/health", 503).await;
    assert_eq!(reason, "this node is stopping\n");
    wait_for(&node, "/health/live", 200).await;
    let queue = Queue::create(&client::connect(node.api), "orders", &[]).await;
    queue.send("late").await;
    assert_eq!(bodies(&queue.receive().await), ["late"]);

    terminate(&node);
    assert!(node.process.wait().expect("it ends").success());
    assert_eq!(node.count_in_log("stopped"), 1, "it has closed its log");
}

#[tokio::test]
async fn a_node_stops_by_itself_after_the_shutdown_delay() {
    let mut node = SingleNode::start(&["--shutdown-delay", "500ms"], &[]);
    wait_for(&node, "/health", 200).await;
    let began = Instant::now();
    terminate(&node);
    assert!(node.process.wait().expect("it ends").success());
    assert!(began.elapsed() >= Duration::from_millis(500));
}

#[tokio::test]
async fn a_node_serves_although_its_log_is_a_closed_pipe() {
    let (reader, writer) = std::io::pipe().expect("a pipe");
    drop(reader);
    let node = SingleNode::start_with_log(&[], &[], Some(writer.into()));
    wait_for(&node, "/health", 200).await;
}
