//! Checks a rolling upgrade under load, until the rules version of the new release is active.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use clap::Args;
use serde_json::Value;
use zonemq_tests::client::{connect_with_retries, create_queue};
use zonemq_tests::cluster::{Status, TestCluster};
use zonemq_tests::drain::{assert_exactly_as_sent, drain};
use zonemq_tests::queue::Queue;
use zonemq_tests::senders::Senders;

use crate::report::Report;
use crate::upgrade::balancer::Balancer;
use crate::upgrade::duplicates::Duplicates;
use crate::upgrade::queue_groups;
use crate::upgrade::topic_settings::TopicSettings;

#[derive(Args, Clone, Debug)]
pub struct RollingArgs {
    /// The program of the last release
    #[arg(long, value_name = "PROGRAM")]
    pub from: PathBuf,
    /// Senders, each with one message in flight
    #[arg(long, default_value_t = 16)]
    pub clients: usize,
    /// Sends that are acknowledged between two steps
    #[arg(long, default_value_t = 2_000)]
    pub sends: usize,
}

const NODES: [u64; 3] = [1, 2, 3];
const RAISED_WITHIN: Duration = Duration::from_mins(1);
const COMPARED_EVERY: u64 = 8192;
const COMPARED_WITHIN: Duration = Duration::from_mins(1);
/// Limits each step and not the whole wait, since a busy machine needs many minutes for thousands of entries.
const GROWS_WITHIN: Duration = Duration::from_mins(1);
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Upgrades a cluster of three nodes under load, then starts one with the earlier release once more.
pub async fn run(args: &RollingArgs, report: &mut Report) -> anyhow::Result<()> {
    let cluster = TestCluster::started_by(&args.from);
    let url = create_queue(&cluster.client(1), "work").await;
    let nodes = cluster.status().nodes;
    let balancer = Balancer::start(nodes.iter().map(|node| node.api).collect()).await?;
    let client = connect_with_retries(balancer.address);
    let mut duplicates = Duplicates::begin(&client).await;
    let mut senders = Senders::start(std::slice::from_ref(&client), &url, args.clients);
    senders.acknowledge(args.sends).await;
    let before = admin_status(&cluster, 1).await;
    let settings = TopicSettings::store(&cluster).await;
    for node in NODES {
        cluster.terminate(node).await;
        senders.acknowledge(args.sends).await;
        let without = format!("the end of n{node}");
        duplicates.go_on(&client, &without).await;
        cluster.fault("restart", &format!("n{node}"));
        cluster.caught_up().await;
        senders.acknowledge(args.sends).await;
        change_queues(&cluster, node).await;
        let upgraded = format!("the upgrade of n{node}");
        duplicates.go_on(&client, &upgraded).await;
        if node == NODES[1] {
            // The states of the two releases are compared too.
            let last = admin_status(&cluster, node).await["last_log_index"].as_u64();
            passes_comparison(&cluster, last.unwrap_or_default()).await;
            settings.check_beside_earlier_nodes(&cluster, report).await;
            // Until all nodes have the new release, each can go back.
            check_downgrade(&cluster, node, args).await;
            cluster.terminate(node).await;
            cluster.fault("restart", &format!("n{node}"));
            cluster.caught_up().await;
        }
        let rules = admin_status(&cluster, node).await["rules"].clone();
        report.note(&format!("n{node} is upgraded; rules in force"), rules);
    }
    let mut differ = 0;
    for node in NODES {
        let log = std::fs::read_to_string(cluster.node_folder(node).join("node.log"))?;
        differ += log.lines().filter(|line| line.contains("differ")).count();
    }
    report.equal("states that differ between releases", 0, differ);
    let raised_at = raised(&cluster).await;
    let is_raised = raised_at.is_some();
    report.equal("new rules in force on all nodes", true, is_raised);
    duplicates.go_on(&client, "the new rules").await;
    duplicates.go_on(&client, "the end").await;
    duplicates.report_results(report);
    let since = raised_at.unwrap_or_default();
    let hashes = compared_after(&cluster, since).await;
    let are_equal = hashes.windows(2).all(|pair| pair[0] == pair[1]);
    report.figure("states after the same entry", "equal", format!("{hashes:?}"), are_equal);

    settings.check_after_upgrade(&cluster, report).await?;
    queue_groups::check_after_upgrade(&cluster, report).await;

    let outcome = senders.finish().await;
    let errors = outcome.errors.len();
    report.equal("errors", 0, errors);
    for error in outcome.errors.iter().take(3) {
        report.note("error", error);
    }
    let received = drain(&cluster.clients_except(0), &url).await;
    assert_exactly_as_sent(&outcome.acknowledged, &received);
    report.equal("acknowledged messages that came out, as sent", outcome.acknowledged.len(), received.len());

    if admin_status(&cluster, 1).await["rules"] == before["rules"] {
        check_downgrade(&cluster, 3, args).await;
        Ok(())
    } else {
        check_refused_downgrade(&cluster, args, report).await
    }
}

/// Starts a node with the last release, which knows the rules in force, and so must serve again.
async fn check_downgrade(cluster: &TestCluster, node: u64, args: &RollingArgs) {
    cluster.terminate(node).await;
    let restarted = cluster.run(&args.from, &["fault", "restart", &format!("n{node}"), "--no-watch"]);
    assert!(restarted.status.success(), "{restarted:?}");
    cluster.caught_up().await;
    change_queues(cluster, node).await;
}

/// Starts n3 with the earlier release, which does not know the new rules.
async fn check_refused_downgrade(cluster: &TestCluster, args: &RollingArgs, report: &mut Report) -> anyhow::Result<()> {
    cluster.terminate(3).await;
    // The command may fail, because the node exits again.
    cluster.run(&args.from, &["fault", "restart", "n3", "--no-watch"]);
    let is_gone = |status: &Status| status.nodes.iter().any(|node| !node.alive);
    cluster.wait_until("n3 has stopped", is_gone).await;
    let log = std::fs::read_to_string(cluster.node_folder(3).join("node.log"))?;
    let last = log.lines().last().unwrap_or_default();
    let says_why = last.contains("rules");
    report.figure("the earlier release on n3", "stops, and says why", last, says_why);
    cluster.fault("restart", "n3");
    cluster.caught_up().await;
    Ok(())
}

/// Waits until all nodes use the newest rules version, and returns their last log index. `None` after a timeout.
async fn raised(cluster: &TestCluster) -> Option<u64> {
    let until = Instant::now() + RAISED_WITHIN;
    while Instant::now() < until {
        let mut last = None;
        for node in NODES {
            let response = admin_status(cluster, node).await;
            if response["rules"] != response["knows_rules"] {
                last = None;
                break;
            }
            last = last.max(response["last_log_index"].as_u64());
        }
        if last.is_some() {
            return last;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    None
}

/// The state hashes of all nodes at one log index after the given one.
async fn compared_after(cluster: &TestCluster, index: u64) -> Vec<String> {
    passes_comparison(cluster, index + 1).await;
    let until = Instant::now() + COMPARED_WITHIN;
    loop {
        let mut compared = Vec::new();
        for node in NODES {
            let response = admin_status(cluster, node).await;
            compared.push((response["compared_index"].as_u64(), response["compared_hash"].to_string()));
        }
        let (first, _) = compared[0];
        if first > Some(index) && compared.iter().all(|(at, _)| *at == first) {
            return compared.into_iter().map(|(_, hash)| hash).collect();
        }
        assert!(Instant::now() < until, "states are not compared: {compared:?}");
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// The log format of queue changes depends on the rules version, and nodes of both releases must read it.
async fn change_queues(cluster: &TestCluster, through: u64) {
    let queue = Queue::create(&cluster.client(through), "changed", &[]).await;
    let tag = queue.client.tag_queue().queue_url(&queue.url);
    tag.tags("by", "nobody").send().await.expect("tagged");
    let delete = queue.client.delete_queue().queue_url(&queue.url).send();
    delete.await.expect("deleted");
    cluster.caught_up().await;
}

/// Waits until all nodes have applied an entry after which states are compared, and some more.
async fn passes_comparison(cluster: &TestCluster, last: u64) {
    let next = last.next_multiple_of(COMPARED_EVERY);
    let mut reached = 0;
    let mut grown_at = Instant::now();
    while reached <= next + COMPARED_EVERY / 16 {
        tokio::time::sleep(POLL_INTERVAL).await;
        let mut applied = u64::MAX;
        for node in NODES {
            let index = admin_status(cluster, node).await["applied_index"].as_u64();
            applied = applied.min(index.unwrap_or_default());
        }
        if applied > reached {
            reached = applied;
            grown_at = Instant::now();
        }
        assert!(grown_at.elapsed() < GROWS_WITHIN, "the log has stopped at entry {reached}, on its way past {next}");
    }
}

async fn admin_status(cluster: &TestCluster, node: u64) -> Value {
    cluster.get_json(node, "/admin/status").await
}
