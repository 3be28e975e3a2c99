//! Checks that killed nodes with a large backlog serve again soon: a follower, the leader, and all nodes at once.

use std::time::{Duration, Instant};

use clap::Args;
use tokio::task::JoinSet;
use zonemq_tests::cluster::{Status, TestCluster};

use crate::report::Report;
use crate::store::backlog::report_losses;
use crate::store::load::Load;

#[derive(Args, Clone, Debug)]
pub struct RestartArgs {
    /// Messages in the backlog
    #[arg(long, default_value_t = 1_000_000)]
    pub messages: u64,
    /// Bytes of each body
    #[arg(long, default_value_t = 1024, value_name = "BYTES")]
    pub body: usize,
    /// The longest time from the start of a node until it serves, in seconds
    #[arg(long, default_value_t = 2.0, value_name = "SECONDS")]
    pub limit: f64,
    /// Empty the queue at the end, to see that nothing was lost
    #[arg(long)]
    pub drain: bool,
}

/// A node that does not serve within this never will.
const TIMEOUT: Duration = Duration::from_mins(2);
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Fills a queue, then kills and starts a follower, the leader, and all nodes at once.
pub async fn run(args: &RestartArgs, report: &mut Report) {
    let cluster = TestCluster::start();
    let load = Load::create(&cluster, "backlog", args.body, &[]).await;
    load.fill(args.messages).await;
    cluster.caught_up().await;
    let leader = cluster.leader().await;
    let follower = leader % 3 + 1;
    for (who, nodes) in [("a follower", vec![follower]), ("the leader", vec![leader]), ("all three", vec![1, 2, 3])] {
        kill(&cluster, &nodes).await;
        for (node, took) in start(&cluster, &load, &nodes).await {
            let check = format!("{who} killed: n{node} serves again after");
            report.at_most(&check, args.limit, took.as_secs_f64(), "s");
        }
        cluster.caught_up().await;
    }
    if args.drain {
        load.drain().await;
        report_losses(report, &load);
    }
}

/// Kills these nodes. If any others remain, waits until one of them leads.
async fn kill(cluster: &TestCluster, nodes: &[u64]) {
    cluster.fault_nodes("kill", nodes);
    if nodes.len() == 1 {
        cluster.leader().await;
    }
}

/// Starts these nodes at once, and returns for each how long it took to serve requests.
async fn start(cluster: &TestCluster, load: &Load, nodes: &[u64]) -> Vec<(u64, Duration)> {
    let begin = Instant::now();
    let mut starting = JoinSet::new();
    let mut serving = JoinSet::new();
    for &node in nodes {
        let data = cluster.data().display().to_string();
        starting.spawn_blocking(move || {
            let target = format!("n{node}");
            let started = zonemq_tests::binary::run(&["fault", "restart", &target, "--data", &data]);
            assert!(started.status.success(), "{started:?}");
        });
        let load = load.clone();
        let turn = node_turn(node);
        serving.spawn(async move {
            while !serves(&load, turn).await {
                assert!(begin.elapsed() < TIMEOUT, "n{node} does not serve");
                tokio::time::sleep(POLL_INTERVAL).await;
            }
            (node, begin.elapsed())
        });
    }
    let mut served = serving.join_all().await;
    starting.join_all().await;
    served.sort_unstable();
    served
}

/// The queues of a load are in the order of the nodes, which are counted from 1.
fn node_turn(node: u64) -> usize {
    usize::try_from(node - 1).expect("three nodes")
}

/// Whether this node delivers a message and returns the attributes of the queue.
async fn serves(load: &Load, turn: usize) -> bool {
    let queue = load.queue(turn);
    let receive = queue.receiver().visibility_timeout(0).send();
    let Ok(Ok(received)) = tokio::time::timeout(Duration::from_secs(1), receive).await else {
        return false;
    };
    !received.messages().is_empty() && queue.try_counts().await.is_some()
}

/// Whether all nodes answer.
pub fn all_answer(status: &Status) -> bool {
    status.leader().is_some() && status.nodes.iter().all(|node| node.role.is_some())
}
