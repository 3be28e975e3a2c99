//! An AsyncAPI document of the cluster: topics and queues, subscriptions with filters, dead-letter queues, and
//! message schemas.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use serde_json::value::RawValue;
use serde_json::{Value, json};
use zonemq_queue::ids::{QueueKey, TopicKey};
use zonemq_queue::queues::attributes::QueueDescription;
use zonemq_queue::topics::command::{Subscriber, TopicDetails};
use zonemq_queue::topics::contract::Contract;
use zonemq_queue::topics::subscription::{DeliveryFormat, FilterScope};
use zonemq_sqs::shared::{arn_of_queue, arn_of_topic};

use crate::cluster_query::large_views::as_text;

/// The versions of the AsyncAPI specification and of its bindings for SNS and SQS.
const ASYNC_API: &str = "3.0.0";
const SNS_BINDING: &str = "0.1.0";
const SQS_BINDING: &str = "0.2.0";

/// The facts about a cluster from which the document is built.
pub(super) struct System<'s> {
    pub(super) cluster: &'s str,
    /// This node's API address, such as `127.0.0.1:9324`.
    pub(super) api: &'s str,
    pub(super) release: &'s str,
    pub(super) topics: &'s [TopicDetails],
    pub(super) queues: &'s [(QueueKey, QueueDescription)],
}

type ById = BTreeMap<String, Box<RawValue>>;

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Document {
    asyncapi: &'static str,
    info: Value,
    default_content_type: &'static str,
    servers: Value,
    channels: ById,
    operations: ById,
    components: BTreeMap<&'static str, ById>,
}

pub(super) fn document(system: &System<'_>) -> Document {
    let mut channels = ById::new();
    let mut operations = ById::new();
    let mut messages = ById::new();
    let ids = Ids::of(system);
    for topic in system.topics {
        let id = ids.of_topic(&topic.key);
        channels.insert(id.clone(), as_text(&channel_of_topic(topic, &id)));
        messages.insert(id.clone(), as_text(&message(topic)));
        for subscriber in topic.subscribers.iter().filter(|it| it.is_confirmed()) {
            let operation = as_text(&operation(subscriber, &id));
            operations.insert(format!("{}.from.{id}", ids.of_subscriber(subscriber)), operation);
        }
    }
    for (queue, description) in system.queues {
        channels.insert(ids.of_queue(queue), as_text(&channel_of_queue(queue, description)));
    }
    let server = |protocol| json!({"host": system.api, "protocol": protocol});
    Document {
        asyncapi: ASYNC_API,
        info: json!({
            "title": format!("Topics and queues of {}", system.cluster),
            "version": system.release,
            "description": "Generated from the state of the cluster, which does not know the publishers of a topic.",
        }),
        default_content_type: "application/json",
        servers: json!({"sns": server("sns"), "sqs": server("sqs")}),
        channels,
        operations,
        components: [("messages", messages)].into(),
    }
}

/// Makes the ids of channels. An id has no region and account if the account is all zeros, as it is by default, and the
/// name occurs in only one of its regions.
struct Ids<'s> {
    /// The regions of each kind and name in that account.
    regions: BTreeMap<(&'s str, &'s str), BTreeSet<&'s str>>,
}

fn is_default(account: &str) -> bool {
    account.bytes().all(|digit| digit == b'0')
}

impl<'s> Ids<'s> {
    fn of(system: &System<'s>) -> Ids<'s> {
        let subscribers = system.topics.iter().flat_map(|it| &it.subscribers);
        let subscribed = subscribers.map(|it| &*it.subscription.queue);
        let queues = system.queues.iter().map(|(key, _)| key).chain(subscribed);
        let queues = queues.map(|it| ("queue", &it.account, &it.region, &it.name));
        let topics = system.topics.iter().map(|it| &it.key);
        let topics = topics.map(|it| ("topic", &it.account, &it.region, &it.name));
        let mut regions = BTreeMap::<_, BTreeSet<_>>::new();
        for (kind, _, region, name) in queues.chain(topics).filter(|it| is_default(it.1)) {
            let known = regions.entry((kind, name.as_str())).or_default();
            known.insert(region.as_str());
        }
        Ids { regions }
    }

    fn id(&self, kind: &str, region: &str, account: &str, name: &str) -> String {
        let is_unique = self.regions.get(&(kind, name)).is_none_or(|all| all.len() == 1);
        if is_default(account) && is_unique {
            format!("{kind}.{name}")
        } else {
            format!("{kind}.{name}.{region}.{account}")
        }
    }

    fn of_topic(&self, key: &TopicKey) -> String {
        self.id("topic", &key.region, &key.account, &key.name)
    }

    fn of_queue(&self, key: &QueueKey) -> String {
        self.id("queue", &key.region, &key.account, &key.name)
    }

    fn of_subscriber(&self, subscriber: &Subscriber) -> String {
        match &subscriber.http_endpoint {
            Some(_) => format!("http.{}", subscriber.id),
            None => self.of_queue(&subscriber.subscription.queue),
        }
    }
}

fn channel_of_topic(topic: &TopicDetails, id: &str) -> Value {
    let is_enabled = |name: &str| topic.attributes.get(name).is_some_and(|it| it == "true");
    let ordering = if topic.key.is_fifo() {
        json!({"type": "FIFO", "contentBasedDeduplication": is_enabled("ContentBasedDeduplication")})
    } else {
        json!({"type": "standard"})
    };
    let mut channel = json!({
        "address": arn_of_topic(&topic.key),
        "servers": [{"$ref": "#/servers/sns"}],
        "messages": {"event": {"$ref": format!("#/components/messages/{id}")}},
        "bindings": {"sns": {
            "name": topic.key.name,
            "ordering": ordering,
            "tags": topic.tags,
            "bindingVersion": SNS_BINDING,
        }},
    });
    if let Some(title) = topic.attributes.get("DisplayName") {
        channel["title"] = json!(title);
    }
    channel
}

/// The AsyncAPI message of a topic, with the JSON Schema of the topic's contract if it has one.
fn message(topic: &TopicDetails) -> Value {
    let contract = topic.attributes.get("Contract");
    let Some(contract) = contract.and_then(|text| Contract::parse(text)) else {
        return json!({"name": topic.key.name});
    };
    let mut payload = contract.schema;
    if let Some(schema) = payload.as_object_mut() {
        // AsyncAPI defines its own dialect of JSON Schema, in which all other keywords mean the same.
        schema.remove("$schema");
    }
    json!({
        "name": topic.key.name,
        "contentType": "application/json",
        "payload": payload,
        "x-contract": {"version": contract.version, "mode": contract.mode},
    })
}

/// The subscription as an operation that receives messages.
fn operation(subscriber: &Subscriber, topic: &str) -> Value {
    let subscription = &subscriber.subscription;
    let (protocol, endpoint) = match &subscriber.http_endpoint {
        Some(server) if server.is_function() => (server.protocol(), json!({"arn": server.url.to_string()})),
        Some(server) => (server.scheme().as_str(), json!({"url": server.url.to_string()})),
        None => ("sqs", json!({"arn": arn_of_queue(&subscription.queue)})),
    };
    let mut consumer = json!({
        "protocol": protocol,
        "endpoint": endpoint,
        "rawMessageDelivery": subscription.form == DeliveryFormat::Raw,
    });
    if let Some(filter) = &subscription.filter {
        let policy = serde_json::from_str(filter.text()).unwrap_or_default();
        let name = filter_field_name(&policy);
        consumer[name] = policy;
        consumer["filterPolicyScope"] = json!(match subscription.scope {
            FilterScope::MessageAttributes => "MessageAttributes",
            FilterScope::MessageBody => "MessageBody",
        });
    }
    if let Some(queue) = &subscriber.dead_letter_queue {
        consumer["redrivePolicy"] = json!({"deadLetterQueue": {"arn": arn_of_queue(queue)}});
    }
    json!({
        "action": "receive",
        "channel": {"$ref": format!("#/channels/{topic}")},
        "bindings": {"sns": {"consumers": [consumer], "bindingVersion": SNS_BINDING}},
    })
}

/// The field name for a filter policy. The SNS binding supports only lists of strings and objects as rules, so other
/// policies go into an extension field.
fn filter_field_name(filter_policy: &Value) -> &'static str {
    let is_supported = |rule: &Value| match rule {
        Value::Array(values) => values.iter().all(Value::is_string),
        rule => rule.is_object(),
    };
    let mut rules = filter_policy.as_object().into_iter().flatten();
    if rules.all(|(_, rule)| is_supported(rule)) { "filterPolicy" } else { "x-filterPolicy" }
}

fn channel_of_queue(key: &QueueKey, description: &QueueDescription) -> Value {
    let attributes = &description.attributes;
    let mut queue = json!({
        "name": key.name,
        "fifoQueue": key.is_fifo(),
        "deliveryDelay": attributes.delay.0,
        "visibilityTimeout": attributes.visibility_timeout.0,
        "receiveMessageWaitTime": attributes.receive_message_wait_time.0,
        "messageRetentionPeriod": attributes.message_retention_period.0,
    });
    if let Some(policy) = &attributes.redrive_policy {
        queue["redrivePolicy"] = json!({
            "deadLetterQueue": {"arn": arn_of_queue(&policy.dead_letter_queue)},
            "maxReceiveCount": policy.max_receive_count,
        });
    }
    json!({
        "address": arn_of_queue(key),
        "servers": [{"$ref": "#/servers/sqs"}],
        "bindings": {"sqs": {"queue": queue, "bindingVersion": SQS_BINDING}},
    })
}
