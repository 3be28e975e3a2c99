//! Subscriptions of each topic, and violations of its contract.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use zonemq_queue::ids::TopicKey;
use zonemq_queue::message::{AttributeContent, AttributeValue, Content};
use zonemq_queue::queues::attributes::Tags;
use zonemq_queue::topics::command::{Subscriber, TopicDetails};
use zonemq_queue::topics::contract::Contract;
use zonemq_queue::topics::subscription::{DeliveryFormat, Filter, FilterScope};
use zonemq_sns::without_password;
use zonemq_sqs::shared::arn_of_topic;
use zonemq_world::World;

use crate::leader::topic_contracts::TopicViolations;
use crate::node_state::NodeState;

/// More than a person looks through.
const MAX_TOPICS: usize = 500;

/// Stable: tools read it.
#[derive(Debug, Serialize)]
pub(crate) struct Topics {
    topics: Vec<Topic>,
    /// Whether there are more messages.
    more_topics: bool,
}

#[derive(Debug, Serialize)]
struct Topic {
    name: String,
    account: String,
    region: String,
    arn: String,
    fifo: bool,
    tags: Tags,
    contract: Option<Contract>,
    /// While this node led, since its start.
    breaches: TopicViolations,
    subscribers: Vec<SubscriberInfo>,
}

#[derive(Debug, Serialize)]
struct SubscriberInfo {
    id: String,
    /// `sqs` or `http`.
    protocol: &'static str,
    /// Queue name or URL.
    endpoint: String,
    raw: bool,
    /// A web server that has not confirmed the subscription yet.
    pending: bool,
    /// Messages to be delivered to a web server.
    waiting: u64,
    filter: Option<String>,
    filter_scope: &'static str,
    dead_letter_queue: Option<String>,
}

impl SubscriberInfo {
    fn of(subscriber: Subscriber, waiting: u64) -> SubscriberInfo {
        let pending = !subscriber.is_confirmed();
        let subscription = subscriber.subscription;
        let server = subscriber.web_server.as_ref();
        SubscriberInfo {
            id: subscriber.id.to_string(),
            protocol: server.map_or("sqs", |server| server.scheme().as_str()),
            endpoint: match server {
                Some(server) => without_password(&server.url),
                None => subscription.queue.name.clone(),
            },
            raw: subscription.form == DeliveryFormat::Raw,
            pending,
            waiting,
            filter: subscription
                .filter
                .as_ref()
                .map(Filter::text)
                .map(str::to_owned),
            filter_scope: match subscription.scope {
                FilterScope::MessageAttributes => "MessageAttributes",
                FilterScope::MessageBody => "MessageBody",
            },
            dead_letter_queue: subscriber.dead_letter_queue.map(|queue| queue.name),
        }
    }
}

/// Topics as applied on this node.
pub(crate) fn topics_of<W: World>(node: &NodeState<W>) -> Topics {
    let states = node.groups.states();
    let mut seen: Vec<(TopicDetails, _)> = Vec::new();
    for state in &states {
        let first = state.topics().details().take(MAX_TOPICS + 1);
        seen.extend(first.map(|topic| (topic, state)));
    }
    seen.sort_by(|(one, _), (other, _)| one.key.cmp(&other.key));
    let more_topics = seen.len() > MAX_TOPICS;
    let topics = seen.into_iter().take(MAX_TOPICS).map(|(topic, state)| {
        let contract = topic.attributes.get("Contract");
        let subscribers = topic.subscribers.into_iter().map(|subscriber| {
            let queue = &subscriber.subscription.queue;
            let waiting = match subscriber.web_server {
                Some(_) => state.messages_in(queue),
                None => 0,
            };
            SubscriberInfo::of(subscriber, waiting)
        });
        Topic {
            name: topic.key.name.clone(),
            account: topic.key.account.clone(),
            region: topic.key.region.clone(),
            arn: arn_of_topic(&topic.key),
            fifo: topic.key.is_fifo(),
            contract: contract.and_then(|text| Contract::parse(text)),
            breaches: node.groups.of_topic(&topic.key).contracts.of(&topic.key),
            subscribers: subscribers.collect(),
            tags: topic.tags,
        }
    });
    Topics {
        topics: topics.collect(),
        more_topics,
    }
}

/// A message that is matched against filters, but not published.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct TestMessage {
    topic: TopicName,
    message: String,
    /// Type and value by name.
    #[serde(default)]
    attributes: BTreeMap<String, (String, String)>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct TopicName {
    account: String,
    region: String,
    name: String,
}

/// Subscriptions that would receive the message.
#[derive(Debug, Serialize)]
pub(super) struct Recipients {
    /// Ids of subscriptions.
    recipients: Vec<String>,
}

/// `POST /admin/topics/recipients`: which subscriptions would receive a message. Nothing is published.
pub(super) async fn recipients<W: World>(
    State(node): State<Arc<NodeState<W>>>,
    Json(event): Json<TestMessage>,
) -> Result<Json<Recipients>, (StatusCode, &'static str)> {
    let TopicName {
        account,
        region,
        name,
    } = event.topic;
    let topic = TopicKey {
        account,
        region,
        name,
    };
    let attributes = event.attributes.into_iter();
    let attributes = attributes.map(|(name, (data_type, text))| {
        let value = AttributeContent::Text(text);
        (name, AttributeValue { data_type, value })
    });
    let content = Content {
        body: Bytes::from(event.message),
        attributes: attributes.collect(),
        trace_header: None,
        sender_id: String::new(),
        deduplication_id: None,
    };
    let recipients = node
        .groups
        .of_topic(&topic)
        .group
        .read(|state| state.recipients_of(&topic, &content));
    let recipients = recipients.ok_or((StatusCode::NOT_FOUND, "there is no such topic\n"))?;
    let recipients = recipients.iter().map(ToString::to_string).collect();
    Ok(Json(Recipients { recipients }))
}
