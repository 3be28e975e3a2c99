//! The supervisor's own requests to the queues. They go to a node, so they do not pass the supervisor.

use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value;

use super::fields;
use super::work::Held;
use crate::client::operator::local_client;
use crate::http::{self, Client};
use crate::local::cluster::{Cluster, DataFolder};

/// Chaos fails the first request of a kind.
const ATTEMPTS: usize = 2;

#[derive(Clone)]
pub(super) struct Queues {
    client: Client,
    urls: Vec<String>,
    region: String,
}

impl Queues {
    pub(super) fn of(folder: &DataFolder, cluster: &Cluster) -> Queues {
        let urls = cluster.nodes.iter().map(|node| http::url(node.api, "/")).collect();
        Queues { client: local_client(folder).patient(), urls, region: cluster.service.region.clone() }
    }

    /// Makes messages visible again. One that cannot be released returns after its visibility timeout.
    pub(super) async fn release(self, messages: Vec<Held>) {
        for message in messages {
            let handle = utf8_percent_encode(&message.handle, NON_ALPHANUMERIC);
            let form = format!("Action=ChangeMessageVisibility&VisibilityTimeout=0&ReceiptHandle={handle}");
            self.call(&message.queue_url, &form).await;
        }
    }

    /// Whether a queue makes a dead letter of each message that its first receiver does not delete.
    pub(super) async fn delivers_only_once(&self, queue_url: &str) -> bool {
        let response = self.call(queue_url, "Action=GetQueueAttributes&AttributeName.1=RedrivePolicy").await;
        let policy = fields::of_messages(response.unwrap_or_default().as_bytes(), "Value").pop();
        let count = &serde_json::from_str::<Value>(&policy.unwrap_or_default()).unwrap_or_default()["maxReceiveCount"];
        *count == 1 || *count == "1"
    }

    async fn call(&self, queue_url: &str, form: &str) -> Option<String> {
        let form = format!("{form}&QueueUrl={}", utf8_percent_encode(queue_url, NON_ALPHANUMERIC));
        for url in self.urls.iter().cycle().take(ATTEMPTS * self.urls.len()) {
            let response = self.client.call(url, ("sqs", &self.region), form.clone()).await;
            if let Some(response) = response.ok().filter(|it| !it.status.is_server_error()) {
                return Some(response.text);
            }
        }
        None
    }
}
