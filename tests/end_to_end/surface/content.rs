//! Fills a cluster with enough data for every optional JSON key to appear.

use std::fs;
use std::path::Path;
use std::time::Duration;

use aws_sdk_sqs::types::MessageAttributeValue;
use serde_json::{Value, json};
use zonemq_tests::cluster::TestCluster;
use zonemq_tests::raw_http::Api;

/// All names begin with [`super::shape::NAME_PREFIX`].
const QUEUES: &str = r#"
[queues.our-orders]
attributes = { DelaySeconds = 0 }
dead_letters = { queue = "our-failed", after = 1 }
tags = { our-tag = "x" }

[queues."our-steps.fifo"]

[topics.our-events]
attributes = { DisplayName = "Events", Contract = { mode = "observe", schema = { type = "object", required = ["id"] } } }
subscribers.our-copies = { raw = true, filter = { kind = ["paid"] }, attributes = { FilterPolicyScope = "MessageBody", RedrivePolicy = { deadLetterTargetArn = "arn:aws:sqs:us-east-1:000000000000:our-failed" } } }

[topics."our-ordered.fifo"]
"#;

const TOPIC: &str = "arn:aws:sns:us-east-1:000000000000:our-events";
/// The event whose correlation is followed.
const STORY: &str = "our-story";

/// The content of a cluster.
pub(super) struct Content {
    /// Ids of a dead letter, a delayed message, one with a group, and a published one.
    messages: Vec<String>,
}

/// Writes the file for `zonemq up --queues`, and returns its path.
pub(super) fn write_queue_file(folder: &Path) -> String {
    let path = folder.join("queues.toml");
    fs::write(&path, QUEUES).expect("a file");
    path.display().to_string()
}

impl Content {
    /// Creates messages in all states, and an access key.
    pub(super) async fn create(cluster: &TestCluster) -> Content {
        let client = cluster.client(1);
        let url = |name: &str| format!("http://{}/000000000000/{name}", cluster.api(1));
        let send = |queue: &str| {
            let send = client.send_message().queue_url(url(queue));
            send.message_body("x")
        };
        let receive = async |hidden_seconds: i32| {
            let receive = client.receive_message().queue_url(url("our-orders"));
            let receive = receive.visibility_timeout(hidden_seconds);
            receive.send().await.expect("an answer")
        };
        let dead = send("our-orders").send().await.expect("sent");
        receive(0).await;
        // It was received once, so now it moves.
        assert_eq!(receive(0).await.messages(), []);
        send("our-orders").send().await.expect("sent");
        receive(600).await;
        let colour = MessageAttributeValue::builder().data_type("String");
        let colour = colour.string_value("blue").build().expect("whole");
        let delayed = send("our-orders").message_attributes("our-colour", colour);
        let delayed = delayed.delay_seconds(600).send().await.expect("sent");
        send("our-orders").send().await.expect("sent");
        let step = send("our-steps.fifo").message_group_id("one");
        let step = step.message_deduplication_id("1").send().await;
        let step = step.expect("sent");

        let topics = Api::at(cluster.api(1));
        let tag = [("ResourceArn", TOPIC), ("Tags.member.1.Key", "our-tag"), ("Tags.member.1.Value", "x")];
        topics.sns("TagResource", &tag).await.ok();
        let event = json!({"id": STORY, "source": "tests", "type": "our-type", "kind": "paid",
            "correlationid": STORY, "causationid": STORY});
        let published = topics.publish(TOPIC, &event.to_string()).await;
        // The contract of the topic demands an id.
        topics.publish(TOPIC, "{}").await;
        let key = ["keys", "create", "our-client", "--may", "send"];
        cluster.stdout(&[&key[..], &["--queue", "our-orders"]].concat());
        let of_queues = [dead, delayed, step].map(|sent| sent.message_id);
        let ids = of_queues.into_iter().chain([Some(published)]);
        wait_for_history(cluster).await;
        cluster.caught_up().await;
        Content { messages: ids.flatten().collect() }
    }

    /// Paths or commands in which `QUEUE`, `MESSAGE` and `STORY` are replaced by all examples.
    pub(super) fn examples(&self, asked: &str) -> Vec<String> {
        let queues = ["our-orders", "our-failed", "our-steps.fifo"].map(str::to_owned);
        let examples = [("QUEUE", &queues[..]), ("MESSAGE", &self.messages), ("STORY", &[STORY.to_owned()])];
        let named = examples.iter().find(|(name, _)| asked.contains(name));
        named.map_or(vec![asked.to_owned()], |(name, examples)| {
            let examples = examples.iter().map(|example| asked.replace(name, example));
            examples.collect()
        })
    }
}

/// The history of a queue is empty until the nodes sample it, which they do every few seconds.
async fn wait_for_history(cluster: &TestCluster) {
    let leader = cluster.leader().await;
    let mut polls = tokio::time::interval(Duration::from_millis(100));
    for _ in 0..600 {
        polls.tick().await;
        let history = cluster.get_json(leader, "/admin/queues/our-orders/history").await;
        let samples = history["visible"].as_array().expect("a list");
        if samples.iter().any(Value::is_number) {
            return;
        }
    }
    panic!("the queues were never recorded");
}
