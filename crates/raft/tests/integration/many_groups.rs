//! Tests nodes that host several groups.

use std::assert_matches;

use zonemq_queue::command::Cooldown;
use zonemq_queue::testing;

use super::*;

/// The cluster's own group, and twelve for queues.
const GROUPS: u32 = 13;

struct Cluster {
    site: Site,
    nodes: BTreeMap<u64, TestNode>,
    sequence: u64,
}

impl TestNode {
    fn groups(&self) -> impl Iterator<Item = &Group> {
        [&self.group].into_iter().chain(&self.more_groups)
    }
}

impl Cluster {
    /// Three nodes, with a queue in each group.
    async fn new() -> Cluster {
        let mut cluster = Cluster { site: Site::new().await, nodes: BTreeMap::new(), sequence: 0 };
        cluster.start(&[1, 2, 3]).await;
        for group in 0..GROUPS {
            assert_eq!(cluster.execute(group, create(0).command).await, Outcome::Exists);
        }
        cluster
    }

    async fn start(&mut self, ids: &[u64]) {
        let site = &self.site;
        let name = self.site.cluster();
        for id in ids {
            let folder = site.folder_of(*id);
            let node = start_node(GROUPS, *id, &site.addresses, &name, &folder);
            self.nodes.insert(*id, node.await);
        }
    }

    async fn stop(&mut self, ids: &[u64]) {
        for id in ids {
            self.nodes.remove(id).unwrap().stop().await;
        }
    }

    fn replicas(&self, group: u32) -> impl Iterator<Item = &Group> {
        let nodes = self.nodes.values();
        nodes.map(move |node| node.groups().nth(group as usize).unwrap())
    }

    /// Executes a command at the leader of a group, as soon as there is one.
    async fn execute(&mut self, group: u32, command: Command) -> Outcome {
        self.sequence += 1;
        let request = Request { finished_below: self.sequence, ..request(self.sequence, command) };
        let executed = async {
            loop {
                let leading = self.replicas(group).map(|replica| {
                    Box::pin(async move {
                        replica.wait_for(|status| status.role == Role::Leader).await;
                        replica
                    })
                });
                let (leader, ..) = futures_util::future::select_all(leading).await;
                if let Ok(reply) = leader.propose(Box::new(request.clone())).await {
                    return reply.unwrap();
                }
            }
        };
        timeout(TIMEOUT, executed).await.expect("a leader")
    }

    async fn send(&mut self, group: u32, body: Bytes) {
        let mut command = send(0, "").command;
        if let Command::SendMessages { messages, .. } = &mut command {
            messages[0].content.body = body;
        }
        assert_matches!(self.execute(group, command).await, Outcome::Sent(_));
    }

    /// The bodies of up to ten messages.
    async fn receive(&mut self, group: u32) -> Vec<Bytes> {
        let command = testing::receive(queue(), 10);
        let Outcome::Received(messages) = self.execute(group, command).await else {
            panic!("no messages");
        };
        messages.into_iter().map(|it| it.content.body).collect()
    }

    /// Fills about one segment with messages of group 0, and deletes them.
    async fn churn(&mut self) {
        for _ in 0..4 {
            let body = vec![b'x'; usize::try_from(SEGMENT_BYTES / 4).unwrap()];
            self.send(0, body.into()).await;
        }
        let queue = queue();
        let cooldown = Cooldown::Off;
        self.execute(0, Command::PurgeQueue { queue, cooldown }).await;
    }

    /// Keeps group 0 busy until no node has anything left of the segments that it has now.
    async fn churn_until_the_log_is_replaced(&mut self) {
        let nodes = self.nodes.iter();
        let last: BTreeMap<_, _> = nodes.map(|(id, node)| (*id, node.wal.current_segment())).collect();
        let is_replaced = |(id, node): (&u64, &TestNode)| {
            let mut segments = node.groups().flat_map(|group| node.wal.sealed_segments(group.id()));
            node.wal.current_segment() > last[id] && segments.all(|segment| segment.id > last[id])
        };
        let replaced = async {
            while !self.nodes.iter().all(is_replaced) {
                let snapshots = self.replicas(0).map(|it| it.status().snapshot_index);
                let snapshots: Vec<u64> = snapshots.collect();
                self.churn().await;
                // Segments are removed after a snapshot, so more writes before it would only fill the disk.
                for (replica, before) in self.replicas(0).zip(snapshots) {
                    replica.wait_for(|now| now.snapshot_index > before).await;
                }
            }
        };
        timeout(3 * TIMEOUT, replaced).await.expect("old segments are removed");
    }
}

fn body(group: u32, number: u32) -> Bytes {
    format!("message {number} of group {group}").into()
}

#[tokio::test(flavor = "multi_thread")]
async fn idle_groups_keep_their_messages_without_pinning_old_log_segments() {
    let mut cluster = Cluster::new().await;
    for number in 0..3 {
        for group in 1..GROUPS {
            cluster.send(group, body(group, number)).await;
        }
        cluster.churn().await;
    }
    cluster.churn_until_the_log_is_replaced().await;
    cluster.stop(&[1, 2, 3]).await;
    cluster.start(&[1, 2, 3]).await;
    for group in 1..GROUPS {
        let expected = [0, 1, 2].map(|number| body(group, number));
        assert_eq!(cluster.receive(group).await, expected);
    }
    cluster.stop(&[1, 2, 3]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_space_of_a_few_large_messages_is_freed_without_further_writes() {
    let mut cluster = Cluster::new().await;
    for number in 0..16 {
        let large = vec![b'x'; usize::try_from(SEGMENT_BYTES * 3 / 4).unwrap()];
        cluster.send(1, large.into()).await;
        cluster.send(2, body(2, number)).await;
    }
    // Otherwise, the growth of the log would cause the next snapshot.
    let sent = cluster.replicas(1).map(|it| it.status().applied_index).max().unwrap();
    for replica in cluster.replicas(1) {
        replica.wait_for(|now| now.snapshot_index >= sent).await;
    }
    let queue = queue();
    let cooldown = Cooldown::Off;
    cluster.execute(1, Command::PurgeQueue { queue, cooldown }).await;
    // The latest four segments are kept for followers.
    let is_freed = |node: &TestNode| {
        let segments = node.groups().flat_map(|group| node.wal.sealed_segments(group.id()));
        segments.map(|segment| segment.id).collect::<BTreeSet<_>>().len() <= 4
    };
    let mut checks = tokio::time::interval(Duration::from_millis(100));
    let freed = async {
        while !cluster.nodes.values().all(is_freed) {
            checks.tick().await;
        }
    };
    timeout(3 * TIMEOUT, freed).await.expect("segments are removed");
    let expected: Vec<_> = (0..10).map(|number| body(2, number)).collect();
    assert_eq!(cluster.receive(2).await, expected);
    cluster.stop(&[1, 2, 3]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn each_group_elects_another_leader_when_a_node_stops() {
    let mut cluster = Cluster::new().await;
    for (number, stopped) in [(0, 1), (1, 2), (2, 3)] {
        cluster.stop(&[stopped]).await;
        for group in 0..GROUPS {
            cluster.send(group, body(group, number)).await;
        }
        cluster.start(&[stopped]).await;
    }
    for group in 0..GROUPS {
        let expected = [0, 1, 2].map(|number| body(group, number));
        assert_eq!(cluster.receive(group).await, expected);
    }
    cluster.stop(&[1, 2, 3]).await;
}
