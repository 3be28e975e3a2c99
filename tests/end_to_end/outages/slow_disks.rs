//! Changes of a cluster succeed on disks whose syncs take longer than a peer usually needs to respond.

use zonemq_tests::cluster::TestCluster;

#[tokio::test(flavor = "multi_thread")]
async fn queue_groups_are_created_and_a_queue_is_spread_while_each_sync_takes_a_second() {
    let cluster = TestCluster::start();
    cluster.create_queue(1, "orders").await;
    cluster.stdout(&["fault", "slow-disk", "all", "--fsync", "1s", "--no-watch"]);
    assert!(cluster.stdout(&["scale", "--yes"]).contains("The cluster has 12 queue groups"));
    assert!(cluster.stdout(&["spread", "orders"]).contains("has a partition in each of 13 groups"));
}
