//! Policies and filters that an earlier release has stored stay as they are, and new kinds of filters wait for all nodes.

use zonemq_tests::cluster::TestCluster;
use zonemq_tests::queue::{Queue, bodies};
use zonemq_tests::raw_http::Api;

use crate::report::Report;

/// Releases before wildcards stored this delivery policy, although it has too many retries.
const TOPIC_ATTRIBUTES: [(&str, &str); 2] = [
    (
        "DeliveryPolicy",
        r#"{"http":{"defaultHealthyRetryPolicy":{"numRetries":500}}}"#,
    ),
    (
        "Policy",
        r#"{"Statement":{"Effect":"Allow","Principal":"*","Action":"sns:Publish","Condition":{"StringEquals":{"aws:SourceVpce":"vpce-1"}}}}"#,
    ),
];
const STORED_FILTER: &str = r#"{"file":[{"suffix":".png"}]}"#;
const NEW_FILTER: &str = r#"{"file":[{"wildcard":"*.txt"}]}"#;
const PICTURE: &str = r#"{"file":"a.png"}"#;
const TEXT: &str = r#"{"file":"a.txt"}"#;

/// A topic with policies, and a queue that is subscribed with a filter.
#[derive(Debug)]
pub struct TopicSettings {
    topic: String,
    subscription: String,
    queue: Queue,
    attributes: &'static [(&'static str, &'static str)],
}

impl TopicSettings {
    /// Creates them with the earlier release. One that has wildcards would refuse the delivery policy.
    pub async fn store(cluster: &TestCluster, has_wildcards: bool) -> TopicSettings {
        let of_topic = &TOPIC_ATTRIBUTES[usize::from(has_wildcards)..];
        let queue = Queue::create(&cluster.client(1), "filtered", &[]).await;
        let api = Api::of(cluster, 1);
        let topic = api.create_topic("files", of_topic).await;
        let attributes = [
            ("RawMessageDelivery", "true"),
            ("FilterPolicyScope", "MessageBody"),
            ("FilterPolicy", STORED_FILTER),
        ];
        let subscription = api.subscribe(&topic, &queue.arn().await, &attributes).await;
        TopicSettings {
            topic,
            subscription,
            queue,
            attributes: of_topic,
        }
    }

    /// Checks that n1 refuses a filter which other nodes do not know yet.
    pub async fn check_new_filter_waits(&self, cluster: &TestCluster, report: &mut Report) {
        let refusal = self.set_new_filter(cluster).await.unwrap_or_default();
        let says_why = refusal.contains("rules version");
        report.figure(
            "a wildcard before the new rules",
            "refused, with the reason",
            refusal,
            says_why,
        );
    }

    /// Checks them on n1, which has the new release while other nodes do not.
    pub async fn check_beside_earlier_nodes(&self, cluster: &TestCluster, report: &mut Report) {
        self.check_filter(
            cluster,
            "the stored filter beside earlier nodes",
            PICTURE,
            report,
        )
        .await;
    }

    /// Checks them under the new rules.
    pub async fn check_after_upgrade(
        &self,
        cluster: &TestCluster,
        report: &mut Report,
    ) -> anyhow::Result<()> {
        let topic = [("TopicArn", self.topic.as_str())];
        let described = Api::of(cluster, 1).sns("GetTopicAttributes", &topic).await;
        let xml = roxmltree::Document::parse(&described.ok().body)?;
        let is_kept = |(name, value): &(&str, &str)| {
            let key = xml
                .descendants()
                .find(|node| node.has_tag_name("key") && node.text() == Some(name));
            key.and_then(|key| key.next_sibling_element()?.text()) == Some(value)
        };
        let are_kept = self.attributes.iter().all(is_kept);
        report.equal("stored policies are unchanged", true, are_kept);
        self.check_filter(cluster, "the stored filter", PICTURE, report)
            .await;
        if let Some(refusal) = self.set_new_filter(cluster).await {
            anyhow::bail!("a wildcard is refused under the new rules: {refusal}");
        }
        self.check_filter(cluster, "a filter with a wildcard", TEXT, report)
            .await;
        Ok(())
    }

    /// Returns the message of the error, if there is one.
    async fn set_new_filter(&self, cluster: &TestCluster) -> Option<String> {
        let parameters = [
            ("SubscriptionArn", self.subscription.as_str()),
            ("AttributeName", "FilterPolicy"),
            ("AttributeValue", NEW_FILTER),
        ];
        let set = Api::of(cluster, 1)
            .sns("SetSubscriptionAttributes", &parameters)
            .await;
        (set.status != 200).then(|| set.element("Message").to_owned())
    }

    /// Publishes both messages, of which only the `expected` one must arrive.
    async fn check_filter(
        &self,
        cluster: &TestCluster,
        check: &str,
        expected: &str,
        report: &mut Report,
    ) {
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
