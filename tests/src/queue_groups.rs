//! Clusters with queue groups, and enough queues to use several of them.

use std::fs;

use aws_sdk_sqs::Client;
use serde_json::Value;

use crate::client::create_queue;
use crate::cluster::{QueueGroup, Status, TestCluster};
use crate::drain::{assert_exactly_as_sent, drain};
use crate::senders::{Outcome, Senders};
use crate::wait::until_seen;

impl Status {
    /// Whether there are queue groups, and each has a leader and only its wanted voters, which are up to date.
    pub fn are_groups_placed(&self) -> bool {
        let is_placed = |group: &QueueGroup| {
            let has_voters = group.voters == group.wanted.iter().copied().collect();
            group.leader.is_some() && has_voters && group.learners.is_empty() && group.behind.is_empty()
        };
        !self.queue_groups.is_empty() && self.queue_groups.iter().all(is_placed)
    }
}

impl TestCluster {
    /// Waits until all queue groups are placed, and returns the status.
    pub async fn groups_placed(&self) -> Status {
        self.wait_until("groups are placed", Status::are_groups_placed).await
    }

    /// Waits until each node knows of this many spread queues. A follower learns of one up to a heartbeat after
    /// `zonemq spread` has returned, and until then sends all messages to the queue's home.
    pub async fn spread_queues_known(&self, count: usize) {
        for node in self.status().nodes {
            let spread = async || self.get_json(node.id, "/admin/status").await["spread"].take();
            until_seen("the spread queues", spread, |it| it["queues"] == count).await;
        }
    }

    /// Gives a running cluster queue groups, by a restart of its third node.
    pub async fn enable_queue_groups(&self, count: u32) {
        let path = self.data().join("cluster.json");
        let text = fs::read_to_string(&path).expect("the cluster has a file");
        let mut options: Value = serde_json::from_str(&text).expect("JSON");
        options["service"]["queue_groups"] = count.into();
        fs::write(path, options.to_string()).expect("the file can be written");
        self.fault("restart", "n3");
        self.groups_placed().await;
        // The directory follows a moment later.
        while self.get_json(self.leader().await, "/admin/status").await["bootstraps_queue_groups"] == true {
            self.caught_up().await;
        }
    }
}

/// Twelve queues, each with a client that sends all the time.
pub struct BusyQueues(Vec<(String, Senders)>);

impl BusyQueues {
    /// Creates the queues. Their senders use these clients in turn.
    pub async fn start(clients: &[Client]) -> BusyQueues {
        let mut queues = Vec::new();
        for (number, client) in (0..12).zip(clients.iter().cycle()) {
            let url = create_queue(client, &format!("busy-{number}")).await;
            let senders = Senders::start(std::slice::from_ref(client), &url, 1);
            queues.push((url, senders));
        }
        BusyQueues(queues)
    }

    /// Waits until each queue has taken this many more messages.
    pub async fn acknowledge(&mut self, more: usize) {
        for (_, senders) in &mut self.0 {
            senders.acknowledge(more).await;
        }
    }

    /// Stops the senders, none of which may have seen an error.
    pub async fn finish(self) -> FilledQueues {
        let mut queues = Vec::new();
        for (url, senders) in self.0 {
            let outcome = senders.finish().await;
            assert_eq!(outcome.errors, [""; 0], "{url}");
            queues.push((url, outcome));
        }
        FilledQueues(queues)
    }
}

/// Queues with their acknowledged messages.
pub struct FilledQueues(Vec<(String, Outcome)>);

impl FilledQueues {
    /// The number of messages in all of them.
    pub fn messages(&self) -> u64 {
        self.0.iter().map(|(_, sent)| sent.acknowledged.len() as u64).sum()
    }

    /// Drains the queues, which must contain exactly the acknowledged messages.
    pub async fn drain(self, clients: &[Client]) {
        let mut draining = tokio::task::JoinSet::new();
        for (url, sent) in self.0 {
            let clients = clients.to_vec();
            draining.spawn(async move {
                assert_exactly_as_sent(&sent.acknowledged, &drain(&clients, &url).await);
            });
        }
        draining.join_all().await;
    }
}
