//! `zonemq send` and `zonemq publish` need nothing else, and an operator deletes messages by their ids.

use std::io::Write;
use std::process::Stdio;

use serde_json::{Value, json};
use zonemq_tests::binary::{self, assert_usage_error};
use zonemq_tests::cluster::TestCluster;
use zonemq_tests::queue::{Queue, bodies};
use zonemq_tests::raw_http::Api;

fn peek(cluster: &TestCluster, queue: &str) -> Value {
    cluster.json(&["peek", queue])["messages"].take()
}

#[tokio::test(flavor = "multi_thread")]
async fn send_signs_its_request_creates_a_queue_only_on_request_and_keeps_the_body() {
    let cluster = TestCluster::start_with(&["--auth", "on", "--region", "eu-west-1"]);
    let body = "a&b=c + <ü>\r\n";
    for (words, says) in [
        (&["send", "orders", body][..], "there is no queue orders: add --create"),
        (&["publish", "news", body], "there is no topic news: add --create"),
        (&["send", "orders", body, "--create", "--delay", "901"], "InvalidParameterValue"),
        (&["send", "orders", body, "--attribute", "colour"], "NAME=VALUE"),
    ] {
        assert_usage_error(&cluster.zonemq(words), says);
    }
    let options = ["--delay", "60", "--attribute", "price:Number=12"];
    let id = cluster.stdout(&[&["send", "orders", body][..], &options].concat());
    let sent = &peek(&cluster, "orders")[0];
    assert_eq!([&sent["id"], &sent["body"], &sent["state"]], [id.trim(), body, "delayed"]);
    assert_eq!(sent["message_attributes"], json!({"price": {"data_type": "Number", "value": "12"}}));

    for _ in 0..2 {
        let mut command = binary::command();
        command.args(["send", "jobs.fifo", "--create", "--data"]).arg(cluster.data());
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::null()).spawn().expect("it starts");
        child.stdin.take().expect("a pipe").write_all(body.as_bytes()).expect("it reads");
        assert!(child.wait().expect("it ends").success());
    }
    assert_eq!(peek(&cluster, "jobs.fifo")[1]["body"], body, "the second is no duplicate");
    cluster.stdout(&["publish", "news.fifo", body, "--create"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn published_copy_is_deleted_by_its_id_through_any_node_and_other_copies_stay() {
    let cluster = TestCluster::start_with(&["--queue-groups", "3"]);
    let client = cluster.client(1);
    let topics = Api::of(&cluster, 1);
    let topic = topics.create_topic("news", &[]).await;
    let mut queues = Vec::new();
    for name in ["audit", "billing"] {
        let queue = Queue::create(&client, name, &[]).await;
        topics.subscribe_raw(&topic, &queue.arn().await).await;
        queues.push(queue);
    }
    cluster.stdout(&["publish", "news", "one"]);
    let received = queues[0].receive().await;
    let chosen = json!({"messages": [received[0].message_id()]});
    for (node, queue, expected) in [(1, "billing", 0), (2, "audit", 1), (3, "audit", 0)] {
        let path = format!("/admin/queues/{queue}/delete");
        let (_, response) = Api::of(&cluster, node).post(&path, &chosen).await;
        assert_eq!(response, json!({"deleted": expected}).to_string());
    }
    assert_eq!(bodies(&queues[1].receive().await), ["one"]);
}
