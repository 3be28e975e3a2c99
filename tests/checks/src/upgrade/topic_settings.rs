//! Policies and filters that the last release has stored stay as they are.

use zonemq_tests::cluster::TestCluster;
use zonemq_tests::queue::{Queue, bodies};
use zonemq_tests::raw_http::Api;

use crate::report::Report;

const TOPIC_ATTRIBUTES: [(&str, &str); 1] = [(
    "Policy",
    r#"{"Statement":{"Effect":"Allow","Principal":"*","Action":"sns:Publish","Condition":{"StringEquals":{"aws:SourceVpce":"vpce-1"}}}}"#,
)];
const STORED_FILTER: &str = r#"{"file":[{"suffix":".png"}]}"#;
const PICTURE: &str = r#"{"file":"a.png"}"#;
const TEXT: &str = r#"{"file":"a.txt"}"#;

/// A topic with policies, and a queue that is subscribed with a filter.
#[derive(Debug)]
pub struct TopicSettings {
    topic: String,
    queue: Queue,
}

impl TopicSettings {
    /// Creates the topic and its queue with the last release.
    pub async fn store(cluster: &TestCluster) -> TopicSettings {
        let queue = Queue::create(&cluster.client(1), "filtered", &[]).await;
        let api = Api::of(cluster, 1);
        let topic = api.create_topic("files", &TOPIC_ATTRIBUTES).await;
        let attributes =
            [("RawMessageDelivery", "true"), ("FilterPolicyScope", "MessageBody"), ("FilterPolicy", STORED_FILTER)];
        api.subscribe(&topic, &queue.arn().await, &attributes).await;
        TopicSettings { topic, queue }
    }

    /// Checks them on n1, which has the new release while other nodes do not.
    pub async fn check_beside_earlier_nodes(&self, cluster: &TestCluster, report: &mut Report) {
        self.check_filter(cluster, "the stored filter beside earlier nodes", PICTURE, report).await;
    }

    /// Checks them under the new rules.
    pub async fn check_after_upgrade(&self, cluster: &TestCluster, report: &mut Report) -> anyhow::Result<()> {
        let topic = [("TopicArn", self.topic.as_str())];
        let described = Api::of(cluster, 1).sns("GetTopicAttributes", &topic).await;
        let xml = roxmltree::Document::parse(&described.ok().body)?;
        let is_kept = |(name, value): &(&str, &str)| {
            let key = xml.descendants().find(|node| node.has_tag_name("key") && node.text() == Some(name));
            key.and_then(|key| key.next_sibling_element()?.text()) == Some(value)
        };
        let are_kept = TOPIC_ATTRIBUTES.iter().all(is_kept);
        report.equal("stored policies are unchanged", true, are_kept);
        self.check_filter(cluster, "the stored filter", PICTURE, report).await;
        Ok(())
    }

    /// Publishes both messages, of which only the `expected` one must arrive.
    async fn check_filter(&self, cluster: &TestCluster, check: &str, expected: &str, report: &mut Report) {
        for message in [PICTURE, TEXT] {
            Api::of(cluster, 1).publish(&self.topic, message).await;
        }
        let queue = self.queue.through(&cluster.client(1));
        let received = queue.receive().await;
        for message in &received {
            queue.delete(message).await;
        }
        let received = bodies(&received);
        report.figure(check, expected, received.join(" "), received == [expected]);
    }
}
