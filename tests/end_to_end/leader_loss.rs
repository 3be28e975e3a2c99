//! When the leader is killed repeatedly under load, clients of the other nodes see only a pause.

use std::time::{Duration, Instant};

use zonemq_tests::benchmark;
use zonemq_tests::client::create_queue;
use zonemq_tests::cluster::TestCluster;
use zonemq_tests::drain::{assert_empty, assert_exactly_as_sent, drain};
use zonemq_tests::senders::Senders;

const KILLS: usize = 5;
const SENDERS: usize = 16;
/// The limit for the median pause over all kills.
const LONGEST_MEDIAN_GAP: Duration = Duration::from_secs(1);

#[tokio::test(flavor = "multi_thread")]
async fn repeated_leader_kills_under_load_cause_no_loss_and_no_client_errors() {
    let cluster = TestCluster::start();
    let url = create_queue(&cluster.client(1), "orders").await;
    let mut acknowledged = Vec::new();
    let mut gaps = Vec::new();

    for kill in 1..=KILLS {
        let leader = cluster.leader().await;
        let survivors = cluster.clients_except(leader);
        let mut senders = Senders::start(&survivors, &url, SENDERS);
        senders.acknowledge(200).await;

        let killed_at = Instant::now();
        cluster.fault("kill", &format!("n{leader}"));
        senders.acknowledge(200).await;

        // It comes back while the load goes on.
        cluster.fault("restart", &format!("n{leader}"));
        cluster
            .wait_until("the killed node follows again", |status| {
                status.leader().is_some() && status.nodes.iter().all(|node| node.role.is_some())
            })
            .await;
        let outcome = senders.finish().await;

        assert!(outcome.errors.is_empty(), "kill {kill}: clients of surviving nodes saw errors: {:#?}", outcome.errors);
        gaps.push(outcome.longest_gap(killed_at));
        acknowledged.extend(outcome.acknowledged);
        cluster.caught_up().await;
    }

    gaps.sort();
    let median = gaps[KILLS / 2];
    let all = cluster.clients_except(0);
    assert_exactly_as_sent(&acknowledged, &drain(&all, &url).await);
    assert_empty(&all[0], &url).await;
    benchmark::at_most("median pause", median, LONGEST_MEDIAN_GAP);
}
