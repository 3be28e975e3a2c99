//! Reads the views of the cluster that a node pushes to consoles as server-sent events.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use reqwest::Response;
use serde_json::Value;
use tokio::time::timeout;

use crate::cluster::TestCluster;
use crate::web;

const TIMEOUT: Duration = Duration::from_secs(10);

/// An open stream of `/console/events`.
pub struct ClusterViews {
    answer: Response,
    part: String,
}

impl ClusterViews {
    /// Opens the stream of a node.
    pub async fn of(cluster: &TestCluster, id: u64) -> ClusterViews {
        ClusterViews::at(cluster.api(id)).await
    }

    /// Opens the stream at an address.
    pub async fn at(address: SocketAddr) -> ClusterViews {
        let answer = web::get(format!("http://{address}/console/events")).await;
        let answer = answer.expect("the node answers");
        assert_eq!(answer.status(), 200);
        ClusterViews { answer, part: String::new() }
    }

    /// Waits for the next view.
    pub async fn next(&mut self) -> Value {
        loop {
            if let Some(end) = self.part.find("\n\n") {
                let event: String = self.part.drain(..end + 2).collect();
                let data = event.strip_prefix("data: ").expect("one line of data");
                return serde_json::from_str(data).expect("it is JSON");
            }
            let chunk = timeout(TIMEOUT, self.answer.chunk()).await;
            let chunk = chunk.expect("in time").expect("no error").expect("no end");
            let text = std::str::from_utf8(&chunk).expect("names and numbers are ASCII here");
            self.part.push_str(text);
        }
    }

    /// Waits for the first view that meets the condition.
    pub async fn until(&mut self, what: &str, condition: impl Fn(&Value) -> bool) -> Value {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let view = self.next().await;
            if condition(&view) {
                return view;
            }
            assert!(Instant::now() < deadline, "not within the time: {what}: {view:#}");
        }
    }
}
