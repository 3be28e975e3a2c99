//! The operator's view of topics: their subscriptions, traffic and violations of their contracts (JSON Schemas), and a dry
//! run that shows which subscriptions would receive a message.

use std::collections::BTreeMap;
use std::sync::Arc;

use axum::Json;
use axum::extract::State;
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use serde_json::json;
use serde_json::value::RawValue;
use zonemq_edge::refusal::Refusal;
use zonemq_queue::ids::TopicKey;
use zonemq_queue::message::{AttributeContent, AttributeValue, Content};
use zonemq_queue::queues::attributes::Tags;
use zonemq_queue::topics::command::Subscriber;
use zonemq_queue::topics::contract::Contract;
use zonemq_queue::topics::omission::Omission;
use zonemq_queue::topics::subscription::{DeliveryFormat, Filter, FilterScope};
use zonemq_sqs::shared::{arn_of_topic, is_number};

use super::context::CatalogContext;
use crate::cluster_query::group_queries::GroupQuery;
use crate::cluster_query::large_views::as_text;
use crate::leader::service::LeaderService;
use crate::leader::topic_contracts::TopicViolations;
use crate::statistics::topic_counts::{CopyCounts, TopicTraffic};

/// The maximum number of topics in a response.
const MAX_TOPICS: usize = 500;

/// The response of `/admin/topics`. Tools read it, so its format must stay stable.
#[derive(Debug, Serialize)]
#[expect(clippy::struct_field_names, reason = "the names are part of the API")]
pub(crate) struct Topics {
    topics: Vec<Box<RawValue>>,
    /// Whether the list was cut off after [`MAX_TOPICS`].
    more_topics: bool,
    /// Why the topics of some groups are missing.
    #[serde(skip_serializing_if = "Option::is_none")]
    incomplete: Option<String>,
}

#[derive(Debug, Serialize)]
struct Topic {
    name: String,
    account: String,
    region: String,
    arn: String,
    fifo: bool,
    /// The Raft group that holds the topic.
    group: u32,
    tags: Tags,
    contract: Option<Contract>,
    /// The violations of the contract that this node has seen as the leader, since its start.
    breaches: TopicViolations,
    /// The number of messages published while this node was the leader. The counts of subscribers cover the same time.
    published: u64,
    /// When this node first led the group since its start. Its counts begin then.
    counted_since_millis: Option<u64>,
    published_per_second: f64,
    delivered_per_second: f64,
    subscribers: Vec<SubscriberInfo>,
}

#[derive(Debug, Serialize)]
struct SubscriberInfo {
    id: String,
    /// The protocol as SNS names it, such as `sqs` or `https`.
    protocol: &'static str,
    /// Queue name, URL without its secrets, or e-mail address.
    endpoint: String,
    /// The ARN of the queue, if the subscriber is a queue.
    #[serde(skip_serializing_if = "Option::is_none")]
    queue_arn: Option<String>,
    raw: bool,
    /// Whether the endpoint has not confirmed the subscription yet.
    pending: bool,
    /// The number of messages that wait for delivery to an HTTP endpoint.
    waiting: u64,
    filter: Option<String>,
    filter_scope: &'static str,
    dead_letter_queue: Option<String>,
    #[serde(flatten)]
    counts: CopyCounts,
    /// Why the subscriber has not received the latest messages. Empty if it has.
    reason: String,
    needs_attention: bool,
}

impl SubscriberInfo {
    fn of(subscriber: Subscriber, waiting: u64, has_queue: bool, traffic: &TopicTraffic) -> SubscriberInfo {
        let pending = !subscriber.is_confirmed();
        let own_traffic = traffic.subscriptions.get(&subscriber.id);
        let (reason, needs_attention) = if subscriber.is_email() {
            (Omission::Email.to_string(), false)
        } else if pending {
            (Omission::NotConfirmed.to_string(), traffic.published.total > 0)
        } else {
            own_traffic.and_then(|it| it.reason(subscriber.subscription.filter.as_ref(), has_queue)).unwrap_or_default()
        };
        let subscription = subscriber.subscription;
        let server = subscriber.http_endpoint.as_ref();
        SubscriberInfo {
            id: subscriber.id.to_string(),
            protocol: server.map_or("sqs", |server| server.protocol()),
            endpoint: match server {
                Some(server) => server.url.to_string(),
                None => subscription.queue.name.clone(),
            },
            queue_arn: server.is_none().then(|| subscription.queue.arn()),
            raw: subscription.form == DeliveryFormat::Raw,
            pending,
            counts: own_traffic.map_or_default(|it| it.counts),
            reason,
            needs_attention,
            waiting,
            filter: subscription.filter.as_ref().map(Filter::text).map(str::to_owned),
            filter_scope: match subscription.scope {
                FilterScope::MessageAttributes => "MessageAttributes",
                FilterScope::MessageBody => "MessageBody",
            },
            dead_letter_queue: subscriber.dead_letter_queue.map(|queue| queue.name),
        }
    }
}

/// The first topics of some groups, as JSON. Each group returns at most [`MAX_TOPICS`] + 1 topics. The extra topic
/// shows that the list was cut off.
pub(crate) type FirstTopics = Vec<(TopicKey, Box<RawValue>)>;

/// Merges the topics from several nodes into a response with the first [`MAX_TOPICS`].
pub(crate) fn topics_of(parts: Vec<FirstTopics>, incomplete: Option<String>) -> Topics {
    let mut all: FirstTopics = parts.into_iter().flatten().collect();
    all.sort_by(|(one, _), (other, _)| one.cmp(other));
    Topics {
        incomplete,
        more_topics: all.len() > MAX_TOPICS,
        topics: all.into_iter().take(MAX_TOPICS).map(|(_, it)| it).collect(),
    }
}

/// The first topics of each of these local replicas.
pub(crate) fn topics_in(replicas: &[Arc<LeaderService>]) -> FirstTopics {
    replicas.iter().flat_map(|it| first_topics(it)).collect()
}

fn first_topics(replica: &LeaderService) -> FirstTopics {
    // Read a clone of the state, so that requests are not blocked. Cloning is cheap, since clones share their memory.
    let state = replica.group.read(Clone::clone);
    let topics = state.topics().details().take(MAX_TOPICS + 1).map(|topic| {
        let traffic = replica.statistics.topic_counts.of(&topic.key);
        let now = replica.group.time().now();
        let contract = topic.attributes.get("Contract");
        let subscribers = topic.subscribers.into_iter().map(|subscriber| {
            let queue = &subscriber.subscription.queue;
            let waiting = match subscriber.http_endpoint {
                Some(_) => state.messages_in(queue),
                None => 0,
            };
            let has_queue = state.created_at(queue).is_some();
            SubscriberInfo::of(subscriber, waiting, has_queue, &traffic)
        });
        let shown = Topic {
            name: topic.key.name.clone(),
            account: topic.key.account.clone(),
            region: topic.key.region.clone(),
            arn: arn_of_topic(&topic.key),
            fifo: topic.key.is_fifo(),
            group: replica.group.id().0,
            contract: contract.and_then(|text| Contract::parse(text)),
            breaches: replica.contracts.of(&topic.key),
            published: traffic.published.total,
            counted_since_millis: replica.statistics.terms.first_led().map(|it| it.0),
            published_per_second: traffic.published.per_second(now),
            delivered_per_second: traffic.delivered.per_second(now),
            subscribers: subscribers.collect(),
            tags: topic.tags,
        };
        (topic.key, as_text(&shown))
    });
    topics.collect()
}

/// A message that is matched against filters, but not published.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct TestMessage {
    topic: TopicName,
    message: String,
    /// The data type and the value of each message attribute, by name.
    #[serde(default)]
    attributes: BTreeMap<String, (String, String)>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct TopicName {
    account: String,
    region: String,
    name: String,
}

impl TestMessage {
    /// Refuses a number that a publish would refuse, since no subscription would receive that message.
    fn check_numbers(&self) -> Result<(), Refusal> {
        let is_invalid_number =
            |(data_type, value): &(String, String)| data_type.split('.').next() == Some("Number") && !is_number(value);
        match self.attributes.iter().find(|(_, it)| is_invalid_number(it)) {
            Some((name, _)) => {
                Err(Refusal::bad_request(format!("the attribute {name} is no number, so a publish would be refused")))
            }
            None => Ok(()),
        }
    }

    fn content(&self) -> Content {
        let attributes = self.attributes.clone().into_iter().map(|(name, (data_type, text))| {
            let value = AttributeContent::Text(text);
            (name, AttributeValue { data_type, value })
        });
        Content {
            body: Bytes::from(self.message.clone()),
            attributes: attributes.collect(),
            trace_header: None,
            sender_id: String::new(),
            deduplication_id: None,
        }
    }
}

impl TopicName {
    fn key(&self) -> TopicKey {
        TopicKey { account: self.account.clone(), region: self.region.clone(), name: self.name.clone() }
    }
}

/// Subscriptions that would receive the message.
#[derive(Debug, Serialize)]
pub(super) struct Recipients {
    /// The ids of the subscriptions that would receive the message.
    recipients: Vec<String>,
    /// The reason why each other subscription would not receive the message, by its id.
    omissions: BTreeMap<String, String>,
}

/// `POST /admin/topics/recipients`: which subscriptions would receive a message. Nothing is published.
pub(super) async fn recipients(
    State(node): State<Arc<CatalogContext>>,
    Json(message): Json<TestMessage>,
) -> Result<Json<Recipients>, Refusal> {
    message.check_numbers()?;
    let route = node.groups.route_to_topic(&message.topic.key());
    let query = GroupQuery::Recipients(json!(message));
    let found = query.ask(&node.dispatcher, route, |it| recipients_in(it, &message));
    let missing = || Refusal::not_found("there is no such topic");
    let recipients = found.await?.ok_or_else(missing)?;
    // The recipients are of use even without the reasons.
    let query = GroupQuery::Omissions(json!(message));
    let omissions = query.ask(&node.dispatcher, route, |it| omissions_in(it, &message)).await;
    Ok(Json(Recipients { recipients, omissions: omissions.unwrap_or_default() }))
}

/// The ids of the subscriptions that would receive a message, or `None` if the topic does not exist.
pub(crate) async fn recipients_in(replica: Arc<LeaderService>, message: &TestMessage) -> Option<Vec<String>> {
    let topic = message.topic.key();
    let content = message.content();
    let state = replica.group.read(Clone::clone);
    let bytes = content.size_bytes();
    let evaluate = move || state.recipients_of(&topic, &content);
    let recipients = replica.filters.on_another_thread(bytes, evaluate).await??;
    Some(recipients.iter().map(ToString::to_string).collect())
}

pub(crate) async fn omissions_in(replica: Arc<LeaderService>, message: &TestMessage) -> BTreeMap<String, String> {
    let topic = message.topic.key();
    let content = message.content();
    let state = replica.group.read(Clone::clone);
    let bytes = content.size_bytes();
    let evaluate = move || state.omissions_of(&topic, &content);
    let omissions = replica.filters.on_another_thread(bytes, evaluate).await;
    let omissions = omissions.into_iter().flatten();
    omissions.map(|(id, why)| (id.to_string(), why.to_string())).collect()
}
