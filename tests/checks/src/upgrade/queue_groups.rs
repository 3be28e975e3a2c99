//! Queue groups can be added to a cluster after its upgrade.

use zonemq_tests::binary::assert_usage_error;
use zonemq_tests::client::create_queue;
use zonemq_tests::cluster::{Status, TestCluster};
use zonemq_tests::drain::{assert_exactly_as_sent, drain};
use zonemq_tests::queue_groups::BusyQueues;
use zonemq_tests::senders::Senders;

use crate::report::Report;

/// Gives an upgraded cluster queue groups, and checks that new queues use them, and that an older one can be spread.
pub async fn check_after_upgrade(cluster: &TestCluster, report: &mut Report) {
    let clients = cluster.clients_except(0);
    let older = create_queue(&clients[0], "older-than-the-groups").await;
    cluster.enable_queue_groups(6).await;
    let mut queues = BusyQueues::start(&clients).await;
    queues.acknowledge(20).await;
    let queues = queues.finish().await;
    let in_groups = |status: &Status| status.queue_groups.iter().map(|it| it.messages).sum::<u64>();
    let sent = queues.messages();
    let status = cluster.wait_until("the groups report their messages", |it| in_groups(it) >= sent).await;
    let found = in_groups(&status);
    report.equal("messages of new queues in queue groups", sent, found);
    queues.drain(&clients).await;

    // Only `zonemq up` gives a key to a local cluster from before there were keys, and it has not run since.
    if !cluster.data().join("cluster.key").exists() {
        let refused = cluster.zonemq(&["spread", "older-than-the-groups"]);
        assert_usage_error(&refused, "`zonemq down` and `zonemq up` add it");
        report.note("no queue is spread, because the cluster has", "no key");
        return;
    }
    let mut senders = Senders::start(&clients, &older, 3);
    senders.acknowledge(100).await;
    cluster.stdout(&["spread", "older-than-the-groups"]);
    senders.acknowledge(100).await;
    let sent = senders.finish().await;
    let errors = sent.errors.len();
    report.equal("failed sends while an older queue is spread", 0, errors);
    assert_exactly_as_sent(&sent.acknowledged, &drain(&clients, &older).await);
}
