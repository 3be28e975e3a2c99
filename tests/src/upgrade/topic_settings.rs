//! Policies and filters that an earlier release has stored stay as they are, and new kinds of filters wait for all nodes.

use aws_sdk_sns::Client;
use aws_sdk_sns::error::ProvideErrorMetadata;

use crate::client::connect_for_topics;
use crate::cluster::TestCluster;
use crate::queue::{Queue, bodies};
use crate::store::report::Report;

/// Earlier releases stored this delivery policy, although it has too many retries.
const OF_TOPIC: [(&str, &str); 2] = [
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
}

fn topics(cluster: &TestCluster) -> Client {
    connect_for_topics(cluster.api(1))
}

impl TopicSettings {
    /// Creates them with the earlier release.
    pub async fn store(cluster: &TestCluster) -> anyhow::Result<TopicSettings> {
        let queue = Queue::create(&cluster.client(1), "filtered", &[]).await;
        let mut create = topics(cluster).create_topic().name("files");
        for (name, value) in OF_TOPIC {
            create = create.attributes(name, value);
        }
        let topic = create.send().await?.topic_arn.unwrap_or_default();
        let subscribe = topics(cluster)
            .subscribe()
            .topic_arn(&topic)
            .protocol("sqs");
        let subscribe = subscribe
            .endpoint(queue.arn().await)
            .attributes("RawMessageDelivery", "true")
            .attributes("FilterPolicyScope", "MessageBody")
            .attributes("FilterPolicy", STORED_FILTER);
        let subscription = subscribe.send().await?.subscription_arn.unwrap_or_default();
        Ok(TopicSettings {
            topic,
            subscription,
            queue,
        })
    }

    /// Checks them on n1, which has the new release while other nodes do not.
    pub async fn check_beside_earlier_nodes(
        &self,
        cluster: &TestCluster,
        report: &mut Report,
    ) -> anyhow::Result<()> {
        let refusal = self.set_new_filter(cluster).await.unwrap_or_default();
        let says_why = refusal.contains("rules version");
        report.figure(
            "a wildcard before the new rules",
            "refused, with the reason",
            refusal,
            says_why,
        );
        self.check_filter(
            cluster,
            "the stored filter beside earlier nodes",
            PICTURE,
            report,
        )
        .await
    }

    /// Checks them under the new rules.
    pub async fn check_after_upgrade(
        &self,
        cluster: &TestCluster,
        report: &mut Report,
    ) -> anyhow::Result<()> {
        let described = topics(cluster)
            .get_topic_attributes()
            .topic_arn(&self.topic);
        let attributes = described.send().await?.attributes.unwrap_or_default();
        let is_kept =
            |(name, value): &(&str, &str)| attributes.get(*name).is_some_and(|it| it == value);
        let are_kept = OF_TOPIC.iter().all(is_kept);
        report.figure("stored policies are unchanged", true, are_kept, are_kept);
        self.check_filter(cluster, "the stored filter", PICTURE, report)
            .await?;
        if let Some(refusal) = self.set_new_filter(cluster).await {
            anyhow::bail!("a wildcard is refused under the new rules: {refusal}");
        }
        self.check_filter(cluster, "a filter with a wildcard", TEXT, report)
            .await
    }

    /// Returns the message of the error, if there is one.
    async fn set_new_filter(&self, cluster: &TestCluster) -> Option<String> {
        let set = topics(cluster)
            .set_subscription_attributes()
            .subscription_arn(&self.subscription);
        let set = set
            .attribute_name("FilterPolicy")
            .attribute_value(NEW_FILTER);
        let error = set.send().await.err()?;
        Some(error.message().unwrap_or_default().to_owned())
    }

    /// Publishes both messages, of which only the `expected` one must arrive.
    async fn check_filter(
        &self,
        cluster: &TestCluster,
        check: &str,
        expected: &str,
        report: &mut Report,
    ) -> anyhow::Result<()> {
        for message in [PICTURE, TEXT] {
            let publish = topics(cluster).publish().topic_arn(&self.topic);
            publish.message(message).send().await?;
        }
        let queue = self.queue.through(&cluster.client(1));
        let received = queue.receive().await;
        for message in &received {
            queue.delete(message).await;
        }
        let received = bodies(&received);
        report.figure(check, expected, received.join(" "), received == [expected]);
        Ok(())
    }
}
