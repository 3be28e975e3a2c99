//! A spread queue has a partition in every queue group, but clients and operators still see one queue.

use std::collections::BTreeSet;

use aws_sdk_sqs::types::{DeleteMessageBatchRequestEntry, QueueAttributeName as Name, SendMessageBatchRequestEntry};
use serde_json::{Value, json};
use zonemq_tests::binary::assert_usage_error;
use zonemq_tests::cluster::TestCluster;
use zonemq_tests::drain::{assert_exactly_as_sent, drain};
use zonemq_tests::queue::{Counts, Queue, bodies};
use zonemq_tests::senders::Senders;
use zonemq_tests::wait::until_seen;

const HIGH_THROUGHPUT: [(Name, &str); 2] =
    [(Name::DeduplicationScope, "messageGroup"), (Name::FifoThroughputLimit, "perMessageGroupId")];

/// The counts of other partitions are up to a second old.
async fn until_shown(cluster: &TestCluster, path: &str, is_so: impl Fn(&Value) -> bool) -> Value {
    until_seen(path, async || cluster.get_json(1, path).await, is_so).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_queue_of_a_running_cluster_is_spread_under_load_and_shown_as_one() {
    let cluster = TestCluster::start_with(&["--nodes-per-zone", "2"]);
    assert!(cluster.stdout(&["status"]).contains("more nodes add no capacity"));
    let queue = cluster.create_queue(1, "orders").await;
    let mut senders = Senders::start(&cluster.clients_except(0), &queue.url, 6);
    senders.acknowledge(20).await;
    assert_usage_error(&cluster.zonemq(&["spread", "orders"]), "`zonemq scale`");
    assert_usage_error(&cluster.zonemq(&["scale"]), "--yes");
    cluster.stdout(&["scale", "--queue-groups", "2", "--yes"]);
    assert_usage_error(&cluster.zonemq(&["scale", "--queue-groups", "3"]), "cannot change");
    cluster.groups_placed().await;
    cluster.stdout(&["spread", "orders"]);
    cluster.spread_queues_known(1).await;
    senders.acknowledge(200).await;
    let sent = senders.finish().await;
    assert_eq!(sent.errors, [""; 0]);
    let all = sent.acknowledged.len() as u64;

    assert_eq!(queue.counts().await, Counts::visible(all));
    let report = until_shown(&cluster, "/admin/queues/orders", |it| it["visible"] == all).await;
    let partitions = report["partitions"].as_array().expect("partitions");
    assert_eq!(partitions.len(), 3);
    assert!(partitions.iter().all(|it| it["messages"].as_u64() > Some(0)), "{report}");
    let list = until_shown(&cluster, "/admin/queues", |it| it["queues"][0]["visible"] == all).await;
    assert_eq!(list["all"], 1);
    let overview = until_shown(&cluster, "/admin/overview", |it| it["queues"][0]["visible"] == all).await;
    assert_eq!(overview["queues"].as_array().map(Vec::len), Some(1));
    assert!(cluster.stdout(&["status"]).contains("a partition in each queue group: orders."));
    // A node reads the counts of partitions only once a second.
    let metrics = async || cluster.get(1, "/metrics").await.1;
    until_seen("the metric", metrics, |it| {
        let visible = |line: &&str| line.starts_with("zonemq_messages{") && line.contains("visible");
        let values = it.lines().filter(visible);
        values.filter_map(|it| it.rsplit(' ').next()).eq([all.to_string()])
    })
    .await;
    assert_eq!(cluster.metric("zonemq_messages_sent_total").await.to_string(), all.to_string());
    let peeked = peek_page_by_page(&cluster).await;
    let ids: BTreeSet<&String> = sent.acknowledged.iter().map(|it| &it.message_id).collect();
    assert_eq!((peeked.len(), peeked.iter().collect()), (ids.len(), ids));
    assert!(cluster.stdout(&["trace", &peeked[peeked.len() - 1]]).contains("orders"));

    // The voters of the cluster's own group are those of the first queue group.
    cluster.fault_nodes("kill", &[5, 6]);
    // Another partition may be without a leader for a moment, while the remaining nodes share the groups anew.
    let is_told = |it: &Value| it["partitions"][2]["available"] == false;
    let report = until_shown(&cluster, "/admin/queues/orders", is_told).await;
    assert_eq!((&report["visible"], &report["condition"]), (&json!(all), &json!("partitions_unavailable")));
    let status = async || cluster.stdout(&["status"]);
    until_seen("the status", status, |it| it.contains("orders: 1 of 3 partitions")).await;
    cluster.fault_json("heal");
    assert_exactly_as_sent(&sent.acknowledged, &drain(&cluster.clients_except(0), &queue.url).await);
}

async fn peek_page_by_page(cluster: &TestCluster) -> Vec<String> {
    let mut ids = Vec::new();
    let mut after = String::new();
    loop {
        let page = cluster.get_json(1, &format!("/admin/queues/orders/messages?limit=30{after}")).await;
        let messages = page["messages"].as_array().expect("messages").iter();
        ids.extend(messages.filter_map(|it| it["id"].as_str().map(str::to_owned)));
        if page["more"] == false {
            return ids;
        }
        after = format!("&after={}", page["last"]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn batches_attempts_and_move_tasks_span_the_partitions_of_a_queue() {
    let cluster = TestCluster::start_with(&["--queue-groups", "3", "--spread-queues", "all"]);
    let client = cluster.client(2);
    Queue::create_fifo(&client, "plain.fifo", &[]).await;
    assert_usage_error(&cluster.zonemq(&["spread", "plain.fifo"]), "perMessageGroupId");
    let fifo = Queue::create_fifo(&client, "lines.fifo", &HIGH_THROUGHPUT).await;
    a_batch_is_accepted_whole_or_not_at_all(&fifo).await;
    let report = cluster.get_json(1, "/admin/queues/lines.fifo").await;
    assert_eq!(report["partitions"].as_array().map(Vec::len), Some(3));
    attempts_are_repeated_and_handles_find_their_partitions(&fifo).await;
    a_queue_that_deduplicates_across_message_groups_asks_all_partitions(&fifo).await;
    a_move_task_has_a_part_in_each_partition(&cluster).await;
    let listed = client.list_queues().send().await.expect("a list");
    assert_eq!(listed.queue_urls().len(), 4);
}

async fn a_batch_is_accepted_whole_or_not_at_all(queue: &Queue) {
    let batch = |with_ids: usize| {
        let entries = (0..10).map(|number| {
            let entry = SendMessageBatchRequestEntry::builder().id(number.to_string());
            let entry = entry.message_body(number.to_string()).message_group_id(format!("g{number}"));
            let id = (number < with_ids).then(|| number.to_string());
            entry.set_message_deduplication_id(id).build().expect("an entry")
        });
        let batch = queue.client.send_message_batch().queue_url(&queue.url);
        batch.set_entries(Some(entries.collect())).send()
    };
    batch(9).await.expect_err("one message has no deduplication id");
    assert_eq!(queue.counts().await, Counts::NONE);
    let sent = batch(10).await.expect("all have one");
    assert_eq!(sent.successful().len(), 10);
    assert_eq!(batch(10).await.expect("duplicates").successful(), sent.successful());
    assert_eq!(queue.counts().await, Counts::visible(10));
}

async fn attempts_are_repeated_and_handles_find_their_partitions(queue: &Queue) {
    let mut entries = Vec::new();
    for number in 0..10 {
        let attempt = || queue.receiver().receive_request_attempt_id(number.to_string()).send();
        let first = attempt().await.expect("a receive");
        let again = attempt().await.expect("its repetition");
        assert_eq!(bodies(first.messages()), bodies(again.messages()));
        let handle = first.messages()[0].receipt_handle().expect("a handle");
        let entry = DeleteMessageBatchRequestEntry::builder().id(number.to_string());
        entries.push(entry.receipt_handle(handle).build().expect("an entry"));
    }
    let delete = queue.client.delete_message_batch().queue_url(&queue.url);
    let deleted = delete.set_entries(Some(entries)).send().await.expect("a batch");
    assert_eq!(deleted.successful().len(), 10);
    assert_eq!(queue.counts().await, Counts::NONE);
}

async fn a_queue_that_deduplicates_across_message_groups_asks_all_partitions(queue: &Queue) {
    let change = queue.client.set_queue_attributes().queue_url(&queue.url);
    let change = change.attributes(Name::DeduplicationScope, "queue").attributes(Name::FifoThroughputLimit, "perQueue");
    change.send().await.expect("the scope can change");
    for group in 0..10 {
        queue.send_to(&format!("g{group}"), "once", "same").await;
    }
    assert_eq!(queue.counts().await, Counts::visible(1));
}

async fn a_move_task_has_a_part_in_each_partition(cluster: &TestCluster) {
    let client = cluster.client(3);
    let dead = Queue::create(&client, "dead", &[]).await;
    let policy = json!({"deadLetterTargetArn": dead.arn().await, "maxReceiveCount": 5}).to_string();
    let work = Queue::create(&client, "work", &[(Name::RedrivePolicy, &policy)]).await;
    for _ in 0..60 {
        dead.send("letter").await;
    }
    let task = client.start_message_move_task().source_arn(dead.arn().await).destination_arn(work.arn().await);
    let slow = task.clone().max_number_of_messages_per_second(1).send().await.expect("it starts");
    task.clone().send().await.expect_err("one is running");
    let cancel = client.cancel_message_move_task().set_task_handle(slow.task_handle);
    let moved = cancel.send().await.expect("it is running").approximate_number_of_messages_moved;
    task.send().await.expect("none is running");
    let list = client.list_message_move_tasks().source_arn(dead.arn().await);
    let latest = async || list.clone().send().await.expect("a list").results()[0].clone();
    let latest = until_seen("the task ends", latest, |it| it.status() != Some("RUNNING")).await;
    assert_eq!((latest.status(), latest.approximate_number_of_messages_moved), (Some("COMPLETED"), 60 - moved));
    assert_eq!((dead.counts().await, work.counts().await), (Counts::NONE, Counts::visible(60)));
}
