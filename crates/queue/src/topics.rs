//! Topics with their attributes, tags and subscriptions.
//!
//! The [glossary](crate#glossary) explains *rules*.

pub mod command;
pub mod contract;
pub mod endpoint;
pub(crate) mod fan_out;
mod fifo_topic;
pub mod filters;
mod memory;
pub mod omission;
mod publish;
pub(crate) mod published;
pub mod report;
mod requests;
mod resubscribe;
pub mod subscription;
mod subscriptions;

use std::ops::Bound;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::cluster::rules::RulesVersion;
use crate::collections::paged_map::PagedMap;
use crate::command::CommandError;
use crate::ids::{QueueKey, SubscriptionId, TopicKey};
use crate::messages::deduplication::Accepted;
use crate::queues::access_policy;
use crate::queues::attributes::{DeduplicationScope, FifoAttributes, FifoThroughputLimit, Tags};
use crate::state::garbage::Garbage;
use crate::time::Seconds;
use crate::topics::command::{Subscriber, TopicAttributes, TopicDetails, TopicError, TopicOutcome};
use crate::topics::contract::Contract;
use crate::topics::endpoint::HttpEndpoint;
use crate::topics::subscription::Subscription;

pub(crate) use fifo_topic::{Admission, TopicOrder};
use resubscribe::EndedSubscription;

/// The maximum number of topics in one Raft group. It is the limit of AWS for an account.
const MAX_TOPICS: usize = 100_000;
/// The maximum number of subscriptions of one topic. A publish reaches all of them in one step, which delays
/// heartbeats.
const MAX_SUBSCRIPTIONS: u64 = 1_000;
/// The maximum number of HTTP endpoints of all topics in one Raft group, since its leader connects to each of them.
/// Subscribed e-mail addresses count as well.
const MAX_HTTP_ENDPOINTS: usize = 1_000;
/// How long a token can confirm or restore a subscription: two days, as in AWS.
const TOKEN_LIFETIME: Seconds = Seconds(172_800);
/// The maximum size to which AddPermission lets an access policy grow, in bytes.
const POLICY_BYTES: usize = 30_720;
/// The maximum number of tags of a topic, as in AWS.
const TAG_LIMIT: usize = 50;

/// The default of the attribute `MaximumMessageSize`, in bytes.
const MAXIMUM_MESSAGE_SIZE: usize = 262_144;
/// The attribute that holds the access policy.
const POLICY: &str = "Policy";
/// The attribute that holds the contract.
const CONTRACT: &str = "Contract";

/// All topics with their subscriptions.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
#[allow(missing_docs, reason = "plain data")]
pub struct Topics {
    by_key: PagedMap<TopicKey, Arc<Topic>>,
    subscriptions: PagedMap<(TopicKey, SubscriptionId), Arc<Subscription>>,
    dead_letter_queues: PagedMap<(TopicKey, SubscriptionId), QueueKey>,
    http_endpoints: PagedMap<(TopicKey, SubscriptionId), Arc<HttpEndpoint>>,
    /// Sequence numbers and deduplication of FIFO topics, once a message was published.
    orders: PagedMap<TopicKey, Arc<TopicOrder>>,
    /// Ended subscriptions of HTTP endpoints, which can be restored for a while.
    ended: PagedMap<(TopicKey, SubscriptionId), Arc<EndedSubscription>>,
    /// The URL at which the client reached the service when it subscribed an HTTP endpoint.
    called_at: PagedMap<(TopicKey, SubscriptionId), Arc<str>>,
}

/// A topic without its subscriptions.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Topic {
    attributes: TopicAttributes,
    tags: Tags,
    /// The number of current subscriptions.
    subscriptions: u64,
    /// The number of subscriptions that have ended.
    unsubscribed: u64,
}

/// A part of a snapshot, much smaller than a chunk. New variants go at the end.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum TopicsPart {
    Topic(TopicKey, Arc<Topic>),
    /// Follows the part of its topic.
    Subscription(TopicKey, SubscriptionId, Arc<Subscription>),
    /// The dead-letter queue of a subscription. Follows the part of that subscription.
    DeadLetterQueue(TopicKey, SubscriptionId, QueueKey),
    /// The endpoint of a subscription. Follows the part of that subscription.
    HttpEndpoint(TopicKey, SubscriptionId, Arc<HttpEndpoint>),
    /// The next sequence number of a FIFO topic.
    Order(TopicKey, u64),
    /// A remembered deduplication id of a FIFO topic. Follows the `Order` of that topic.
    Accepted(TopicKey, Accepted),
    /// An ended subscription that can be restored. Follows the part of its topic. Since rules 6.
    Ended(Arc<EndedSubscription>),
    /// The service's URL for an active or ended subscription. Follows the part of that subscription. Since rules 8.
    CalledAt(TopicKey, SubscriptionId, Arc<str>),
}

impl TopicsPart {
    /// An upper estimate of the encoded size.
    pub(crate) fn size_bytes(&self) -> usize {
        match self {
            TopicsPart::Topic(_, topic) => {
                let texts = topic.attributes.iter().chain(&topic.tags);
                let texts = texts.map(|(name, value)| 8 + name.len() + value.len());
                512 + texts.sum::<usize>()
            }
            TopicsPart::Subscription(_, _, subscription) => {
                let filter = subscription.filter.as_ref().map_or(0, |filter| filter.text().len());
                1024 + filter
            }
            TopicsPart::HttpEndpoint(_, _, endpoint) => {
                let policy = endpoint.delivery_policy.as_ref().map_or(0, String::len);
                512 + endpoint.url.unmasked().len() + policy
            }
            TopicsPart::DeadLetterQueue(..) | TopicsPart::Order(..) => 768,
            TopicsPart::CalledAt(_, _, endpoint) => 768 + endpoint.len(),
            TopicsPart::Accepted(_, accepted) => 512 + accepted.size_bytes(),
            TopicsPart::Ended(ended) => {
                let Subscriber { subscription, http_endpoint, .. } = &ended.subscriber;
                let filter = subscription.filter.as_ref().map_or(0, |it| it.text().len());
                let policy = http_endpoint.as_ref().and_then(|it| it.delivery_policy.as_ref());
                let url = http_endpoint.as_ref().map_or(0, |it| it.url.unmasked().len());
                2_048 + filter + url + policy.map_or(0, String::len)
            }
        }
    }
}

impl Topics {
    /// The parts for a snapshot: all topics, then all subscriptions, then their further data, each in order.
    pub(crate) fn into_parts(self) -> impl Iterator<Item = TopicsPart> + Send {
        let topics = self.by_key.into_iter();
        let subscriptions = self.subscriptions.into_iter();
        let dead_letter_queues = self.dead_letter_queues.into_iter();
        let http_endpoints = self.http_endpoints.into_iter();
        let called_at = self.called_at.into_iter();
        let orders = self.orders.into_iter().flat_map(|(topic, order)| {
            let (next, accepted) = Arc::unwrap_or_clone(order).into_parts();
            let topic_key = topic.clone();
            let accepted = accepted.into_parts();
            std::iter::once(TopicsPart::Order(topic, next))
                .chain(accepted.map(move |it| TopicsPart::Accepted(topic_key.clone(), it)))
        });
        topics
            .map(|(key, topic)| TopicsPart::Topic(key, topic))
            .chain(subscriptions.map(|((topic_key, id), it)| TopicsPart::Subscription(topic_key, id, it)))
            .chain(dead_letter_queues.map(|((topic_key, id), it)| TopicsPart::DeadLetterQueue(topic_key, id, it)))
            .chain(http_endpoints.map(|((topic_key, id), it)| TopicsPart::HttpEndpoint(topic_key, id, it)))
            .chain(orders)
            .chain(self.ended.into_iter().map(|(_, it)| TopicsPart::Ended(it)))
            .chain(called_at.map(|((topic_key, id), it)| TopicsPart::CalledAt(topic_key, id, it)))
    }

    /// Restores the next part. `None` if it is inconsistent.
    pub(crate) fn restore(&mut self, part: TopicsPart) -> Option<()> {
        let is_new = match part {
            TopicsPart::Topic(key, topic) => self.by_key.insert(key, topic).is_none(),
            TopicsPart::Subscription(topic, id, subscription) => {
                self.by_key.get(&topic)?;
                let previous = self.subscriptions.insert((topic, id), subscription);
                previous.is_none()
            }
            TopicsPart::DeadLetterQueue(topic, id, queue) => {
                let key = (topic, id);
                self.subscriptions.get(&key)?;
                self.dead_letter_queues.insert(key, queue).is_none()
            }
            TopicsPart::HttpEndpoint(topic, id, endpoint) => {
                let key = (topic, id);
                self.subscriptions.get(&key)?;
                self.http_endpoints.insert(key, endpoint).is_none()
            }
            TopicsPart::Order(topic, next) => {
                self.by_key.get(&topic)?;
                let order = Arc::new(TopicOrder::from(next));
                self.orders.insert(topic, order).is_none()
            }
            TopicsPart::Ended(ended) => {
                let Subscriber { topic, id, .. } = &ended.subscriber;
                self.by_key.get(topic)?;
                let key = (topic.clone(), *id);
                self.ended.insert(key, ended).is_none()
            }
            TopicsPart::CalledAt(topic, id, endpoint) => {
                let key = (topic, id);
                if self.http_endpoints.get(&key).is_none() {
                    self.ended.get(&key)?;
                }
                self.called_at.insert(key, endpoint).is_none()
            }
            TopicsPart::Accepted(topic, accepted) => {
                let order = self.orders.get_mut(&topic)?;
                return Arc::make_mut(order).restore(accepted);
            }
        };
        is_new.then_some(())
    }

    /// A topic by its name.
    pub fn get(&self, key: &TopicKey) -> Option<&Topic> {
        self.by_key.get(key).map(Arc::as_ref)
    }

    pub(crate) fn find(&self, key: &TopicKey) -> Result<&Topic, TopicError> {
        self.get(key).ok_or(TopicError::DoesNotExist)
    }

    fn find_mut(&mut self, key: &TopicKey) -> Result<&mut Topic, TopicError> {
        let topic = self.by_key.get_mut(key).map(Arc::make_mut);
        topic.ok_or(TopicError::DoesNotExist)
    }

    /// The sequence numbers and deduplication memory of a FIFO topic.
    pub(crate) fn order_of(&mut self, key: &TopicKey) -> &mut TopicOrder {
        Arc::make_mut(self.orders.get_or_default(key))
    }

    fn create(&mut self, key: &TopicKey, attributes: &TopicAttributes, tags: &Tags) -> Result<(), TopicError> {
        if let Some(topic) = self.by_key.get(key) {
            let has_attribute = |name: &String, value| {
                let stored = topic.attributes.get(name).map(String::as_str);
                stored.or(default_of(name)) == Some(value)
            };
            let mut attributes = attributes.iter();
            let has_attributes = attributes.all(|(name, value)| has_attribute(name, value));
            let mut tags = tags.iter();
            let has_tags = tags.all(|(key, value)| topic.tags.get(key) == Some(value));
            return match (has_attributes, has_tags) {
                (true, true) => Ok(()),
                (false, _) => Err(TopicError::HasOtherAttributes),
                (true, false) => Err(TopicError::HasOtherTags),
            };
        }
        if self.by_key.len() >= MAX_TOPICS {
            return Err(TopicError::TooManyTopics);
        }
        if tags.len() > TAG_LIMIT {
            return Err(TopicError::TooManyTags);
        }
        let topic = Topic { attributes: attributes.clone(), tags: tags.clone(), ..Topic::default() };
        self.by_key.insert(key.clone(), Arc::new(topic));
        Ok(())
    }

    /// Deletes a topic and its subscriptions. Returns the internal queues of its HTTP subscriptions.
    fn delete(&mut self, key: &TopicKey, garbage: &mut Garbage) -> Vec<QueueKey> {
        let subscriptions: Vec<SubscriptionId> = self.subscriptions_to(key).map(|(id, _)| id).collect();
        let removed = subscriptions.into_iter();
        let removed = removed.filter_map(|id| self.forget_subscription(key, id));
        let outboxes = removed.collect();
        if let Some(order) = self.orders.remove(key) {
            garbage.forget(Arc::unwrap_or_clone(order).into_parts().1);
        }
        self.forget_ended(|ended| ended.subscriber.topic != *key);
        self.by_key.remove(key);
        outboxes
    }

    /// All topics, in the order of their keys.
    pub fn iter(&self) -> impl Iterator<Item = (&TopicKey, &Topic)> {
        self.by_key.iter().map(|(key, topic)| (key, topic.as_ref()))
    }

    /// All topics with their subscribers.
    pub fn details(&self) -> impl Iterator<Item = TopicDetails> {
        self.by_key.iter().map(|(key, topic)| TopicDetails {
            key: key.clone(),
            attributes: topic.attributes.clone(),
            tags: topic.tags.clone(),
            subscribers: self.subscribers_of(key).collect(),
        })
    }

    fn describe(&self, key: &TopicKey) -> Result<TopicOutcome, TopicError> {
        let topic = self.find(key)?;
        let subscriptions = self.subscriptions_to(key);
        let pending = subscriptions.filter(|(id, it)| it.queue.is_outbox() && self.is_pending(key, *id));
        Ok(TopicOutcome::Described {
            attributes: topic.attributes.clone(),
            subscriptions: topic.subscriptions,
            pending: pending.count() as u64,
            unsubscribed: topic.unsubscribed,
        })
    }

    fn list(&self, account: &str, region: &str, after: Option<&str>, limit: u16) -> TopicOutcome {
        let key =
            |name: &str| TopicKey { account: account.to_owned(), region: region.to_owned(), name: name.to_owned() };
        let from = match after {
            Some(after) => Bound::Excluded(key(after)),
            None => Bound::Included(key("")),
        };
        let keys = self.by_key.range_from(from).map(|(key, _)| key);
        let mut keys = keys.take_while(|key| key.account == account && key.region == region);
        let names = keys.by_ref().take(limit.into());
        TopicOutcome::Topics { names: names.map(|key| key.name.clone()).collect(), more: keys.next().is_some() }
    }

    fn set_attribute(&mut self, key: &TopicKey, name: &str, value: Option<&String>) -> Result<(), TopicError> {
        let attributes = &mut self.find_mut(key)?.attributes;
        match value {
            Some(value) => attributes.insert(name.to_owned(), value.clone()),
            None => attributes.remove(name),
        };
        Ok(())
    }

    fn tag(&mut self, key: &TopicKey, tags: &Tags) -> Result<(), TopicError> {
        let topic = self.find_mut(key)?;
        let mut merged = topic.tags.clone();
        merged.extend(tags.clone());
        if merged.len() > TAG_LIMIT {
            return Err(TopicError::TooManyTags);
        }
        topic.tags = merged;
        Ok(())
    }

    fn untag(&mut self, key: &TopicKey, keys: &[String]) -> Result<(), TopicError> {
        let tags = &mut self.find_mut(key)?.tags;
        tags.retain(|key, _| !keys.contains(key));
        Ok(())
    }

    fn set_contract(&mut self, key: &TopicKey, contract: Option<&str>, rules: RulesVersion) -> Result<(), TopicError> {
        let previous = self.find(key)?.contract().and_then(Contract::parse);
        let contract = contract.map(|text| {
            let contract = Contract::parse(text).ok_or_else(|| "it is none".to_owned());
            contract.and_then(|contract| contract.into_successor_of(previous.as_ref(), rules))
        });
        let contract = contract.transpose();
        let contract = contract.map_err(|why| TopicError::ContractIsInvalid { why })?;
        let text = contract.map(|contract| contract.to_text());
        self.set_attribute(key, CONTRACT, text.as_ref())
    }

    fn add_permission(
        &mut self,
        key: &TopicKey,
        permission: access_policy::Permission<'_>,
    ) -> Result<(), CommandError> {
        let previous = self.find(key)?.policy();
        let policy = access_policy::topic_policy_with_statement(previous, key, permission)?;
        if policy.len() > POLICY_BYTES {
            return Err(CommandError::TooManyPermissions);
        }
        self.set_attribute(key, POLICY, Some(&policy))?;
        Ok(())
    }

    /// Removes a statement from the access policy. Unknown labels are ignored.
    fn remove_permission(&mut self, key: &TopicKey, label: &str) -> Result<(), TopicError> {
        match access_policy::without_statement(self.find(key)?.policy(), label) {
            Ok(policy) => self.set_attribute(key, POLICY, policy.as_ref()),
            Err(_) => Ok(()),
        }
    }
}

/// The value that is equivalent to an absent attribute.
fn default_of(attribute: &str) -> Option<&'static str> {
    (attribute == "ContentBasedDeduplication").then_some("false")
}

impl Topic {
    /// The access policy, if it is not the default.
    pub fn policy(&self) -> Option<&str> {
        self.attributes.get(POLICY).map(String::as_str)
    }

    /// The tags, which conditions of access policies can refer to.
    pub fn tags(&self) -> &Tags {
        &self.tags
    }

    /// The [contract](contract::Contract), if the topic has one.
    pub fn contract(&self) -> Option<&str> {
        self.attributes.get(CONTRACT).map(String::as_str)
    }

    /// The delivery policy for HTTP endpoints, in SNS's JSON.
    pub fn delivery_policy(&self) -> Option<&str> {
        self.attributes.get("DeliveryPolicy").map(String::as_str)
    }

    /// The attribute KmsMasterKeyId, or an empty string for the default key.
    pub(crate) fn master_key(&self) -> &str {
        self.attributes.get("KmsMasterKeyId").map_or("", String::as_str)
    }

    /// The attribute SignatureVersion.
    pub fn signature_version(&self) -> Option<&str> {
        self.attributes.get("SignatureVersion").map(String::as_str)
    }

    /// The maximum size of a publish, in bytes.
    pub(crate) fn maximum_message_size(&self) -> usize {
        let size = self.attributes.get("MaximumMessageSize");
        let size = size.and_then(|size| size.parse().ok());
        size.unwrap_or(MAXIMUM_MESSAGE_SIZE)
    }

    /// The deduplication settings of a FIFO topic, as attributes of a FIFO queue.
    pub(crate) fn fifo(&self) -> FifoAttributes {
        let has_value = |name: &str, value: &str| self.attributes.get(name).is_some_and(|it| it == value);
        let deduplication_scope = if has_value("FifoThroughputScope", "MessageGroup") {
            DeduplicationScope::MessageGroup
        } else {
            DeduplicationScope::Queue
        };
        FifoAttributes {
            content_based_deduplication: has_value("ContentBasedDeduplication", "true"),
            deduplication_scope,
            throughput_limit: FifoThroughputLimit::default(),
        }
    }
}
