//! Encryption of message bodies at rest.

use std::path::Path;
use std::process::Command;

use aws_sdk_sqs::types::{MessageSystemAttributeName, QueueAttributeName};
use serde_json::json;
use zonemq_tests::cluster::TestCluster;
use zonemq_tests::queue::{Queue, bodies, system};
use zonemq_tests::raw_http::Api;

/// How many files below this folder hold the text.
fn files_with(text: &str, folder: &Path) -> usize {
    let mut search = Command::new("grep");
    let found = search.args(["-rlF", text]).arg(folder).output();
    let found = found.expect("grep runs");
    found.stdout.split(|byte| *byte == b'\n').count() - 1
}

#[tokio::test]
async fn encryption_at_rest_is_transparent_to_clients() {
    let cluster = TestCluster::start();
    bodies_are_not_stored_in_plaintext_and_survive_a_restart(&cluster).await;
    content_based_deduplication_id_does_not_depend_on_encryption(&cluster).await;
}

async fn bodies_are_not_stored_in_plaintext_and_survive_a_restart(cluster: &TestCluster) {
    let (one, other) = (cluster.client(1), cluster.client(2));
    let queue = Queue::create(&one, "q", &[]).await;
    let kms = [(QueueAttributeName::KmsMasterKeyId, "alias/orders")];
    let with_key = Queue::create(&one, "k", &kms).await;
    let by_content = [(QueueAttributeName::ContentBasedDeduplication, "true")];
    let fifo = Queue::create_fifo(&one, "f.fifo", &by_content).await;
    let clear = [(QueueAttributeName::SqsManagedSseEnabled, "false")];
    let clear = Queue::create(&one, "c", &clear).await;
    queue.send("marked-of-a-queue").await;
    with_key.send("marked-of-a-key").await;
    clear.send("marked-in-clear").await;
    for client in [&one, &other] {
        let send = fifo.through(client);
        let send = send.message("marked-once").message_group_id("g").send();
        send.await.expect("sent");
    }
    let topics = Api::at(cluster.api(1));
    let topic = topics.create_topic("t", &[]).await;
    topics.subscribe_raw(&topic, &queue.arn().await).await;
    topics.publish(&topic, "marked-of-a-topic").await;

    let actual = queue.attribute(QueueAttributeName::SqsManagedSseEnabled);
    assert_eq!(actual.await, "true");
    let missing = json!({"QueueUrl": format!("{}x", queue.url), "MessageBody": "marked-of-no-queue"});
    assert_eq!(topics.call("SendMessage", &missing).await.status, 400);
    cluster.kill_and_restart_all().await;
    let encrypted = ["of-a-queue", "of-a-key", "once", "of-a-topic", "of-no-queue"];
    for text in encrypted.map(|text| format!("marked-{text}")) {
        assert_eq!(files_with(&text, &cluster.data()), 0, "{text}");
    }
    assert_eq!(files_with("marked-in-clear", &cluster.data()), 3);

    let received = queue.receive().await;
    let mut texts = bodies(&received);
    texts.sort_unstable();
    assert_eq!(texts, ["marked-of-a-queue", "marked-of-a-topic"]);
    for (queue, text) in [(&with_key, "marked-of-a-key"), (&fifo, "marked-once"), (&clear, "marked-in-clear")] {
        assert_eq!(queue.receive_one().await.body(), Some(text));
    }
}

/// By `printf x | sha256sum`.
const SHA256_OF_X: &str = "2d711642b726b04401627ca9fbac32f5c8530fb1903cc4db02258717921a4881";

async fn content_based_deduplication_id_does_not_depend_on_encryption(cluster: &TestCluster) {
    let by_content = [(QueueAttributeName::ContentBasedDeduplication, "true")];
    let queue = Queue::create_fifo(&cluster.client(1), "x.fifo", &by_content).await;
    let sent = async |body: &str, id: Option<&str>| {
        let send = queue.message(body).message_group_id("g");
        let send = send.set_message_deduplication_id(id.map(str::to_owned));
        send.send().await.expect("sent").message_id
    };
    let original = sent("x", None).await;
    assert_eq!(sent("x", None).await, original);
    assert_eq!(sent("y", Some(SHA256_OF_X)).await, original);
    queue.set_attribute(QueueAttributeName::SqsManagedSseEnabled, "false").await;
    assert_eq!(sent("x", None).await, original);

    let received = queue.receive_one().await;
    let id = system(&received, &MessageSystemAttributeName::MessageDeduplicationId);
    assert_eq!((received.body(), id), (Some("x"), SHA256_OF_X));
}
