//! `zonemq up --queues`: creates the queues and topics in a file.
//!
//! ```toml
//! [queues.orders]
//! attributes = { VisibilityTimeout = 30 }
//! dead_letters = { queue = "orders-failed", after = 3 }
//! tags = { team = "shop" }
//!
//! [queues."invoices.fifo"]
//!
//! [topics.events]
//! subscribers.billing = { raw = true, filter = { event = ["paid"] } }
//! ```

mod contents;
mod elasticmq;
mod format;
mod hocon;

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::anyhow;
use reqwest::Url;
use serde_json::{Value, json};
use zonemq_workload::{CallError, Client, Names};
use zonemq_world::real::RealWorld;
use zonemq_world::{Network, World};

use self::contents::Contents;
pub(crate) use self::format::CheckedFile;
use crate::failure::Failure;
use crate::local::cluster::{Cluster, DataFolder};
use crate::terminal::output::print_error;

const CALL_TIMEOUT: Duration = Duration::from_secs(10);

/// The queues and topics in a file.
#[derive(Clone, Debug)]
pub(crate) struct QueueFile {
    path: PathBuf,
    contents: Contents,
}

impl QueueFile {
    /// Reads the file and prints its warnings, but creates nothing yet.
    pub(crate) fn read(path: &Path) -> Result<QueueFile, Failure> {
        let contents = format::read(path)?;
        for warning in &contents.warnings {
            print_error!("warning: {warning}");
        }
        Ok(QueueFile {
            path: path.to_owned(),
            contents,
        })
    }

    /// Creates missing queues and topics. Fails if an existing one has other attributes, and does not change it.
    pub(crate) async fn create(
        &self,
        folder: &DataFolder,
        cluster: &Cluster,
    ) -> Result<(), Failure> {
        let nodes: Vec<SocketAddr> = cluster.nodes.iter().map(|node| node.api).collect();
        let credentials = cluster.credentials(folder)?;
        let mut client = Client::new(RealWorld::new().network().clone(), nodes, 0, credentials);
        let names = Names {
            account: cluster.service.account.clone(),
            region: cluster.service.region.clone(),
            prefix: String::new(),
        };
        self.create_queues(&mut client, &names).await?;
        self.create_topics(&mut client, &names).await
    }

    fn refused(&self, what: &str, name: &str, error: &CallError) -> Failure {
        let path = self.path.display();
        let why = message_in(&error.to_string());
        Failure::Runtime(anyhow!(
            "{path}: the {what} {name} cannot be created: {why}"
        ))
    }

    async fn create_queues(
        &self,
        client: &mut Client<impl Network>,
        names: &Names,
    ) -> Result<(), Failure> {
        let queues = &self.contents.queues;
        for (name, queue) in queues {
            let input = json!({
                "QueueName": name,
                "Attributes": queue.attributes(name),
                "tags": queue.tags,
            });
            let created = client.call("CreateQueue", &input, CALL_TIMEOUT).await;
            created.map_err(|error| self.refused("queue", name, &error))?;
        }
        // Now all dead-letter queues exist.
        for (name, queue) in queues {
            let Some(letters) = &queue.dead_letters else {
                continue;
            };
            let policy = json!({
                "deadLetterTargetArn": names.arn(&letters.queue),
                "maxReceiveCount": letters.after,
            });
            let input = json!({
                "QueueUrl": names.url(name),
                "Attributes": { "RedrivePolicy": policy.to_string() },
            });
            let set = client
                .call("SetQueueAttributes", &input, CALL_TIMEOUT)
                .await;
            set.map_err(|error| self.refused("queue", name, &error))?;
        }
        Ok(())
    }

    async fn create_topics(
        &self,
        client: &mut Client<impl Network>,
        names: &Names,
    ) -> Result<(), Failure> {
        for (name, topic) in &self.contents.topics {
            let create = form(
                &[("Action", "CreateTopic"), ("Name", name)],
                &topic.attributes(name),
            );
            let created = client.ask_topics(&create, CALL_TIMEOUT).await;
            created.map_err(|error| self.refused("topic", name, &error))?;
            for (queue, subscriber) in &topic.subscribers {
                let subscribe = form(
                    &[
                        ("Action", "Subscribe"),
                        ("TopicArn", &names.topic_arn(name)),
                        ("Protocol", "sqs"),
                        ("Endpoint", &names.arn(queue)),
                    ],
                    &subscriber.attributes(),
                );
                let subscribed = client.ask_topics(&subscribe, CALL_TIMEOUT).await;
                let what = format!("subscription of {queue} to the topic");
                subscribed.map_err(|error| self.refused(&what, name, &error))?;
            }
        }
        Ok(())
    }
}

/// Encodes a request to SNS.
fn form(parameters: &[(&str, &str)], attributes: &BTreeMap<String, String>) -> String {
    let numbered = (1..).zip(attributes).flat_map(|(number, (name, value))| {
        let entry = format!("Attributes.entry.{number}");
        [
            (format!("{entry}.key"), name),
            (format!("{entry}.value"), value),
        ]
    });
    let mut url = Url::from_file_path("/").expect("an absolute path is a URL");
    url.query_pairs_mut()
        .extend_pairs(parameters)
        .extend_pairs(numbered);
    url.query().unwrap_or_default().to_owned()
}

/// The sentence in an error of SQS, which is JSON, or of SNS, which is XML.
fn message_in(error: &str) -> String {
    let in_json = || {
        let json = error.get(error.find('{')?..)?;
        let json: Value = serde_json::from_str(json).ok()?;
        Some(json["message"].as_str()?.to_owned())
    };
    let in_xml = || {
        let (_, after) = error.split_once("<Message>")?;
        let (message, _) = after.split_once("</Message>")?;
        let escaped = [
            ("&quot;", "\""),
            ("&lt;", "<"),
            ("&gt;", ">"),
            ("&amp;", "&"),
        ];
        let unescape = |text: String, (from, to): &(&str, &str)| text.replace(from, to);
        Some(escaped.iter().fold(message.to_owned(), unescape))
    };
    in_json()
        .or_else(in_xml)
        .unwrap_or_else(|| error.to_owned())
}
