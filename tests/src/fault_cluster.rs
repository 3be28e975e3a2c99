//! A cluster for fault injection, with a queue whose sends show the effects of faults.

use std::time::{Duration, Instant};

use aws_sdk_sqs::Client;
use aws_sdk_sqs::error::DisplayErrorContext;
use serde_json::Value;

use crate::client::{connect_with_timeout, create_queue};
use crate::cluster::TestCluster;

/// Longer than an undisturbed send, and than the server's request timeout.
pub const SHORT_TIMEOUT: Duration = Duration::from_secs(4);
/// A little longer than it takes to give up a connection that loses data.
pub const LONG_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// A cluster with one queue, whose requests wait 2 s for a majority.
pub struct FaultCluster {
    pub cluster: TestCluster,
    /// The URL of the queue.
    pub url: String,
    /// The leader before the first fault.
    pub leader: u64,
    /// The others, in the order of their ids.
    pub followers: [u64; 2],
}

impl FaultCluster {
    /// Starts the cluster, and waits until all nodes have caught up.
    pub async fn new() -> FaultCluster {
        let cluster = TestCluster::start_with(&["--request-timeout", "2s"]);
        let url = create_queue(&cluster.client(1), "work").await;
        let status = cluster.caught_up().await;
        let leader = status.leader().expect("a leader").id;
        FaultCluster { cluster, url, leader, followers: all_but(leader) }
    }

    /// A client of a node, with a timeout for each request.
    pub fn client(&self, id: u64, timeout: Duration) -> Client {
        connect_with_timeout(self.cluster.api(id), timeout)
    }

    /// Sends one message through a node, and returns the latency or the error.
    pub async fn send(&self, through: u64, timeout: Duration) -> Result<Duration, String> {
        let client = self.client(through, timeout);
        let began = Instant::now();
        let request = client.send_message().queue_url(&self.url);
        let sent = request.message_body("m").send().await;
        sent.map(|_| began.elapsed()).map_err(|error| DisplayErrorContext(&error).to_string())
    }

    /// The sorted latencies of this many successful sends through a node.
    pub async fn sends(&self, through: u64, count: usize) -> Vec<Duration> {
        let mut took = Vec::new();
        let until = Instant::now() + 6 * LONG_TIMEOUT;
        while took.len() < count {
            match self.send(through, LONG_TIMEOUT).await {
                Ok(time) => took.push(time),
                // An election may take longer than a request waits.
                Err(why) => assert!(Instant::now() < until, "{why}"),
            }
        }
        took.sort();
        took
    }

    /// Waits until a send through the leader takes less than this time. A busy machine delays that, but a fault which
    /// delays every send prevents it.
    pub async fn wait_until_faster_than(&self, limit: Duration) {
        let until = Instant::now() + 6 * LONG_TIMEOUT;
        loop {
            let took = self.send(self.leader, LONG_TIMEOUT).await;
            if took.as_ref().is_ok_and(|took| *took < limit) {
                return;
            }
            assert!(Instant::now() < until, "{took:?}");
        }
    }

    /// Waits until a send through this node is acknowledged.
    pub async fn wait_until_serving(&self, through: u64) {
        let until = Instant::now() + LONG_TIMEOUT;
        while let Err(why) = self.send(through, SHORT_TIMEOUT).await {
            assert!(Instant::now() < until, "n{through} does not serve: {why}");
        }
    }

    /// Waits until all nodes have caught up and accept sends.
    pub async fn wait_until_recovered(&self) {
        self.cluster.caught_up().await;
        for id in 1..=3 {
            self.wait_until_serving(id).await;
        }
    }

    /// Waits until no fault is active.
    pub async fn wait_until_no_faults(&self) {
        let until = Instant::now() + LONG_TIMEOUT;
        while self.cluster.fault_json("status")["faults"] != Value::Array(vec![]) {
            assert!(Instant::now() < until, "something stays broken");
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Injects a fault, asserts that its observed effect matches its prediction, and returns its JSON.
    pub fn inject(&self, words: &str) -> Value {
        let fault = self.cluster.fault_json(words);
        assert_eq!(fault["observation"]["as_expected"], true, "{fault:#}");
        println!("{}: {}", fault["fault"], fault["observation"]);
        fault
    }

    /// Asserts that no fault is active.
    pub fn assert_no_faults(&self) {
        let active = self.cluster.fault_json("status");
        assert_eq!(active["faults"], Value::Array(vec![]));
    }

    /// Removes a fault, given the JSON of its injection.
    pub fn undo(&self, fault: &Value) {
        self.cluster.fault_json(&format!("undo {}", fault["number"]));
    }

    /// Sends through the leader, and asserts that this node does not apply the messages.
    pub async fn assert_not_replicated_to(&self, node: u64) {
        for _ in 0..3 {
            let sent = self.send(self.leader, LONG_TIMEOUT).await;
            sent.expect("it is acknowledged");
        }
        let status = self.cluster.status();
        let at = |id: u64| {
            let node = status.nodes.iter().find(|node| node.id == id);
            node.expect("a node").applied_index
        };
        assert!(at(node) < at(self.leader), "{status:#?}");
    }
}

/// The followers of this leader.
fn all_but(leader: u64) -> [u64; 2] {
    let followers: Vec<u64> = (1..=3).filter(|id| *id != leader).collect();
    followers.try_into().expect("three nodes")
}

/// Asserts that a send failed with status 503.
pub fn assert_unavailable(sent: &Result<Duration, String>) {
    let why = sent.as_ref().expect_err("nothing was acknowledged");
    assert!(why.contains("503"), "{why}");
}
