//! Queue groups can be added to a cluster after its upgrade.

use zonemq_tests::cluster::{Status, TestCluster};
use zonemq_tests::queue_groups::BusyQueues;

use crate::report::Report;

/// Gives an upgraded cluster queue groups, and checks that new queues use them.
pub async fn check_after_upgrade(cluster: &TestCluster, report: &mut Report) {
    cluster.enable_queue_groups(6).await;
    let clients = cluster.clients_except(0);
    let mut queues = BusyQueues::start(&clients).await;
    queues.acknowledge(20).await;
    let queues = queues.finish().await;
    let in_groups = |status: &Status| {
        status
            .queue_groups
            .iter()
            .map(|it| it.messages)
            .sum::<u64>()
    };
    let sent = queues.messages();
    let status = cluster
        .wait_until("the groups report their messages", |it| {
            in_groups(it) >= sent
        })
        .await;
    let found = in_groups(&status);
    report.figure(
        "messages of new queues in queue groups",
        sent,
        found,
        found == sent,
    );
    queues.drain(&clients).await;
}
