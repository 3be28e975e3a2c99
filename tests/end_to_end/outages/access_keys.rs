//! Access keys while the cluster's own group, or a queue group, has no majority.

use aws_sdk_sqs::error::ProvideErrorMetadata;
use zonemq_tests::binary::words;
use zonemq_tests::client::connect_as;
use zonemq_tests::cluster::TestCluster;
use zonemq_tests::queue::Queue;
use zonemq_tests::wait::until;

use super::{grow_to_six, metric};

const APPLIED: &str = "zonemq_raft_applied_index{group=\"0\"}";
const SNAPSHOT: &str = "zonemq_raft_snapshot_index{group=\"0\"}";

#[tokio::test(flavor = "multi_thread")]
async fn deleted_key_stays_deleted_while_queue_groups_serve_without_the_clusters_own_group() {
    let cluster = TestCluster::start_with(&words("--queue-groups 6 --auth on"));
    let [user, root] = [&["keys", "create", "user"][..], &["keys", "root"]].map(|words| cluster.access_key(words));
    // Changes of the members put the key into the snapshots of all nodes.
    grow_to_six(&cluster).await;
    let [as_user, as_root] = [&user, &root].map(|(id, secret)| connect_as(cluster.api(4), id, secret));
    // Its name belongs to the first group.
    let queue = Queue::create(&as_user, "orders", &[]).await;
    queue.send("secret").await;
    let before = metric(&cluster, 4, APPLIED).await;
    cluster.stdout(&["keys", "delete", &user.0]);
    until("n4 has stored the deletion", async || metric(&cluster, 4, SNAPSHOT).await > before).await;

    cluster.fault_nodes("kill", &[1, 2]);
    cluster.fault_nodes("restart", &[4, 5, 6]);
    let as_root = queue.through(&as_root);
    until("group 1 serves", async || as_root.try_counts().await.is_some()).await;
    let refused = queue.receiver().send().await.expect_err("the key is deleted");
    assert!(refused.code().is_some(), "{refused:?}");
    assert_eq!(as_root.receive_one().await.body(), Some("secret"));

    until("n4 is healthy", async || {
        let (status, text) = cluster.get(4, "/health").await;
        status == 200 && text.contains("the cluster's own group is without a majority")
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn new_key_is_shown_although_a_queue_group_is_down() {
    let cluster = TestCluster::start_with(&["--queue-groups", "6", "--auth", "on"]);
    grow_to_six(&cluster).await;
    cluster.fault_nodes("kill", &[5, 6]);
    let (id, _) = cluster.access_key(&["keys", "create", "billing"]);
    assert!(cluster.stdout(&["keys", "list"]).contains(&id));
}
