//! Queues are sharded over several Raft groups (queue groups), but clients and operators still see one service.

use std::assert_matches;
use std::collections::BTreeSet;
use std::fs;
use std::time::Instant;

use aws_sdk_sqs::types::QueueAttributeName::{RedrivePolicy, VisibilityTimeout};
use serde_json::{Value, json};
use zonemq_tests::binary;
use zonemq_tests::cluster::{Status, TestCluster};
use zonemq_tests::fault_cluster::LONG_TIMEOUT;
use zonemq_tests::queue::Queue;
use zonemq_tests::queue_groups::BusyQueues;

async fn admin(cluster: &TestCluster, node: u64, path: &str) -> Value {
    cluster.get_json(node, &format!("/admin/{path}")).await
}

fn groups_on(status: &Status, node: u64) -> usize {
    let groups = status.queue_groups.iter();
    groups.filter(|group| group.voters.contains(&node)).count()
}

#[tokio::test(flavor = "multi_thread")]
async fn raft_groups_are_rebalanced_under_load_when_a_node_joins_and_leaves() {
    let mut cluster = TestCluster::start_with(&["--queue-groups", "4"]);
    let mut queues = BusyQueues::start(&cluster.clients_except(0)).await;
    cluster.stdout(&["member", "add", "--zone", "a"]);
    let is_spread = |status: &Status| {
        let leaders: BTreeSet<_> = status.queue_groups.iter().map(|it| it.leader).collect();
        status.are_groups_placed() && groups_on(status, 4) == 2 && leaders.len() == 4
    };
    let status = cluster.wait_until("each node leads a group", is_spread).await;
    assert_eq!([1, 2, 3].map(|node| groups_on(&status, node)), [2, 4, 4]);
    queues.acknowledge(5).await;
    let queues = queues.finish().await;
    a_node_shows_the_queues_of_groups_that_it_does_not_hold(&cluster).await;
    let elsewhere = queues_on_different_nodes(&cluster, &status).await;
    a_dead_letter_queue_shows_its_sources_on_other_nodes(&cluster, &elsewhere).await;
    a_fault_hits_the_leader_of_a_queue(&cluster, &elsewhere[0]).await;

    cluster.terminate(1).await;
    let folder = cluster.node_folder(1).display().to_string();
    let stored = binary::run(&["check-store", &folder]);
    let stored = String::from_utf8_lossy(&stored.stdout);
    assert!(stored.contains("of 4 queue groups, only") && stored.contains("intact"), "{stored}");
    cluster.fault("restart", "n1");

    cluster.stdout(&["member", "remove", "n4"]);
    let status = cluster.groups_placed().await;
    assert_eq!(groups_on(&status, 1), 4);
    cluster.down();
    // Only the replicas that have returned to n1 are left.
    continue_from_the_first_node(&mut cluster);
    queues.drain(&cluster.clients_except(0)).await;
}

async fn a_node_shows_the_queues_of_groups_that_it_does_not_hold(cluster: &TestCluster) {
    let page = admin(cluster, 4, "queues?offset=2&limit=20").await;
    assert_eq!((&page["all"], page["queues"].as_array().map(Vec::len)), (&json!(12), Some(10)));
    let overview = admin(cluster, 4, "overview").await;
    assert_eq!(overview["queues"].as_array().map(Vec::len), Some(12));
    for queue in (0..12).map(|number| format!("queues/busy-{number}")) {
        assert!(admin(cluster, 4, &queue).await["visible"].as_u64() >= Some(5));
        let peeked = admin(cluster, 4, &format!("{queue}/messages?limit=1")).await;
        let id = &peeked["messages"][0]["id"];
        let body = &peeked["messages"][0]["body"];
        let id = id.as_str().expect("a message");
        let (_, whole) = cluster.get(4, &format!("/admin/messages/{id}/body")).await;
        assert_eq!(Some(whole.as_str()), body.as_str());
    }
}

/// The position of a queue's group in `zonemq status`.
async fn group_of(cluster: &TestCluster, queue: &str) -> usize {
    let number = admin(cluster, 2, &format!("queues/{queue}")).await["group"].as_u64();
    usize::try_from(number.expect("a number")).expect("a group") - 1
}

/// Two of the busy queues. The first is led by n4, which has no replica of the second.
async fn queues_on_different_nodes(cluster: &TestCluster, status: &Status) -> [String; 2] {
    let mut found = [None, None];
    for queue in (0..12).map(|number| format!("busy-{number}")) {
        let group = &status.queue_groups[group_of(cluster, &queue).await];
        if group.leader == Some(4) {
            found[0] = Some(queue);
        } else if !group.voters.contains(&4) {
            found[1] = Some(queue);
        }
    }
    found.map(|queue| queue.expect("each group has a queue"))
}

async fn a_dead_letter_queue_shows_its_sources_on_other_nodes(cluster: &TestCluster, [target, source]: &[String; 2]) {
    let client = cluster.client(2);
    let arn = Queue::create(&client, target, &[]).await.arn().await;
    let policy = json!({"deadLetterTargetArn": arn, "maxReceiveCount": 100}).to_string();
    let queue = Queue::create(&client, source, &[]).await;
    queue.set_attribute(RedrivePolicy, &policy).await;
    // Nodes cache this list for a second.
    let until = Instant::now() + LONG_TIMEOUT;
    while admin(cluster, 2, "queues?show=dead-letters").await["queues"][0]["name"] != **target {
        assert!(Instant::now() < until, "{target} is no dead-letter queue");
    }
    let shown = admin(cluster, 2, &format!("queues/{target}")).await;
    assert_eq!(shown["dead_letter_sources"], json!([source]));
}

async fn a_fault_hits_the_leader_of_a_queue(cluster: &TestCluster, queue: &str) {
    let group = group_of(cluster, queue).await;
    let leads = |status: &Status| status.queue_groups[group].leader == Some(4);
    cluster.wait_until("n4 leads the group", leads).await;
    let fault = cluster.fault_json(&format!("kill leader --queue {queue}"));
    assert_eq!(fault["fault"], "kill leader (n4)");
    let seen = &fault["observation"];
    assert_eq!((&seen["before"]["leader"], &seen["as_expected"]), (&json!(4), &json!(true)), "{fault}");
    cluster.fault_json("heal");
}

/// Empties the disks of the other nodes of a stopped cluster, and starts it.
fn continue_from_the_first_node(cluster: &mut TestCluster) {
    for node in [2, 3] {
        fs::remove_dir_all(cluster.node_folder(node)).expect("it goes");
    }
    cluster.up_and_recover(&["n1"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn existing_queues_exchange_dead_letters_with_queues_in_new_raft_groups() {
    let cluster = TestCluster::start();
    let old = Queue::create(&cluster.client(1), "old", &[(VisibilityTimeout, "0")]).await;
    old.send("letter").await;
    cluster.enable_queue_groups(2).await;

    let new = cluster.create_queue(2, "new").await;
    let policy = json!({"deadLetterTargetArn": new.arn().await, "maxReceiveCount": 1});
    old.set_attribute(RedrivePolicy, &policy.to_string()).await;
    old.receive_one().await;
    assert_matches!(old.receive().await[..], []);
    let has_letter = |status: &Status| status.queue_groups.iter().any(|it| it.messages == 1);
    cluster.wait_until("a queue group has the letter", has_letter).await;

    let back = new.client.start_message_move_task().source_arn(new.arn().await);
    back.send().await.expect("its source is in the cluster's own group");
    let returned = old.receiver().wait_time_seconds(20).send().await.expect("received");
    assert_eq!(returned.messages()[0].body(), Some("letter"));
    let listed = old.client.list_queues().send().await.expect("listed");
    assert_eq!(listed.queue_urls().len(), 2);
    assert!(cluster.stdout(&["status"]).contains("has all queue groups"));
}
