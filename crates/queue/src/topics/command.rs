//! Commands about topics, and their results. Like [`Command`](crate::command::Command), these are stored in logs and
//! snapshots: new variants go at the end.
//!
//! The [glossary](crate#glossary) explains *outbox* and *rules*.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::ids::{QueueKey, SubscriptionId, TopicKey};
use crate::message::NewMessage;
use crate::queues::attributes::Tags;
use crate::topics::endpoint::{Confirmation, EmailProtocol, HttpEndpoint, NewSubscriber, Scheme, Token};
use crate::topics::subscription::{DeliveryFormat, FilterScope, Subscription, SubscriptionOptions};

/// Attributes of a topic by SNS name.
pub type TopicAttributes = BTreeMap<String, String>;

/// All commands about topics, except publishing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "plain data")]
pub enum TopicCommand {
    /// Creates a topic. Also succeeds if a topic of this name exists and has the given attributes and tags.
    Create {
        topic: TopicKey,
        /// The attributes that the client has set.
        attributes: TopicAttributes,
        tags: Tags,
    },
    /// Deletes a topic with all its subscriptions. Succeeds if it does not exist.
    Delete { topic: TopicKey },
    /// One page of topic names, in order.
    List {
        account: String,
        region: String,
        /// Only names after this one.
        after: Option<String>,
        /// The maximum number of names to return, at least 1.
        limit: u16,
    },
    /// Returns attributes and subscription counts of a topic.
    Describe { topic: TopicKey },
    /// Subscribes a queue. Also succeeds if it is already subscribed with the given attributes.
    Subscribe { topic: TopicKey, queue: QueueKey, wanted: Box<SubscriptionOptions> },
    /// Ends a subscription. Succeeds if it does not exist.
    Unsubscribe { topic: TopicKey, subscription: SubscriptionId },
    /// One page of subscriptions, in the order of their topics.
    ListSubscriptions {
        of: SubscriptionsOf,
        /// Only subscriptions after this one.
        after: Option<(TopicKey, SubscriptionId)>,
        /// The maximum number of subscriptions to return, at least 1.
        limit: u16,
    },
    /// Returns a subscription.
    DescribeSubscription { topic: TopicKey, subscription: SubscriptionId },
    /// Changes an attribute of a subscription.
    SetSubscription { topic: TopicKey, subscription: SubscriptionId, change: SubscriptionChange },
    /// Sets or removes an attribute of a topic.
    SetAttribute {
        topic: TopicKey,
        /// The SNS name of the attribute.
        name: String,
        /// `None` restores the default.
        value: Option<String>,
    },
    /// Adds tags, or overwrites their values.
    Tag { topic: TopicKey, tags: Tags },
    /// Removes tags. Unknown keys are ignored.
    Untag { topic: TopicKey, keys: Vec<String> },
    /// Returns the tags.
    ListTags { topic: TopicKey },
    /// Like Subscribe, with all options and for all endpoints.
    SubscribeWith { topic: TopicKey, subscriber: Box<NewSubscriber> },
    /// Confirms the subscription of an HTTP endpoint.
    Confirm {
        /// The token that was sent to the endpoint.
        token: Token,
    },
    /// Adds a statement to the access policy.
    AddPermission {
        topic: TopicKey,
        label: String,
        /// Accounts that are granted access.
        accounts: Vec<String>,
        /// Names of operations, or `*`.
        actions: Vec<String>,
    },
    /// Removes a statement from the access policy. Unknown labels are ignored.
    RemovePermission { topic: TopicKey, label: String },
    /// Sets, updates or removes the contract of a topic.
    SetContract {
        topic: TopicKey,
        /// In the format of [`Contract`](crate::topics::contract::Contract).
        contract: Option<String>,
    },
    /// Like SubscribeWith, for an HTTP endpoint. Since rules 8.
    SubscribeHttpEndpoint {
        topic: TopicKey,
        subscriber: Box<NewSubscriber>,
        /// The URL at which the client reached the service. Links in messages to the endpoint use it.
        called_at: String,
    },
    /// Like Confirm, with all options. Since rules 8.
    ConfirmWith {
        /// The topic that the client named.
        topic: TopicKey,
        /// The token that was sent to the endpoint.
        token: Token,
        /// The account that signed this request, if only signed requests may end the subscription
        /// (`AuthenticateOnUnsubscribe`).
        authenticated_by: Option<String>,
    },
}

/// Which subscriptions to list.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "plain data")]
pub enum SubscriptionsOf {
    /// All subscriptions of an account in a region.
    Account {
        /// The AWS account: twelve digits.
        account: String,
        /// The AWS region, for example `us-east-1`.
        region: String,
    },
    /// The subscriptions to a topic.
    Topic(TopicKey),
}

/// A change of a subscription.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum SubscriptionChange {
    /// Sets `RawMessageDelivery`.
    Form(DeliveryFormat),
    /// Sets `FilterPolicyScope`.
    Scope(FilterScope),
    /// Sets or removes the filter policy.
    Filter(Option<String>),
    /// Sets or removes the dead-letter queue.
    DeadLetterQueue(Option<QueueKey>),
    /// Sets or removes the delivery policy.
    DeliveryPolicy(Option<String>),
}

impl TopicCommand {
    /// Whether the command can change the state.
    pub fn changes_state(&self) -> bool {
        match self {
            TopicCommand::List { .. }
            | TopicCommand::Describe { .. }
            | TopicCommand::ListSubscriptions { .. }
            | TopicCommand::DescribeSubscription { .. }
            | TopicCommand::ListTags { .. } => false,
            TopicCommand::Create { .. }
            | TopicCommand::Delete { .. }
            | TopicCommand::Subscribe { .. }
            | TopicCommand::SubscribeWith { .. }
            | TopicCommand::SubscribeHttpEndpoint { .. }
            | TopicCommand::Confirm { .. }
            | TopicCommand::ConfirmWith { .. }
            | TopicCommand::SetContract { .. }
            | TopicCommand::AddPermission { .. }
            | TopicCommand::RemovePermission { .. }
            | TopicCommand::Unsubscribe { .. }
            | TopicCommand::SetSubscription { .. }
            | TopicCommand::SetAttribute { .. }
            | TopicCommand::Tag { .. }
            | TopicCommand::Untag { .. } => true,
        }
    }

    /// The topic that the command is about. `None` for Confirm and for lists, even of the subscriptions of one topic.
    pub fn topic(&self) -> Option<&TopicKey> {
        match self {
            TopicCommand::List { .. } | TopicCommand::ListSubscriptions { .. } | TopicCommand::Confirm { .. } => None,
            TopicCommand::Create { topic, .. }
            | TopicCommand::Delete { topic, .. }
            | TopicCommand::Describe { topic, .. }
            | TopicCommand::Subscribe { topic, .. }
            | TopicCommand::SubscribeWith { topic, .. }
            | TopicCommand::SubscribeHttpEndpoint { topic, .. }
            | TopicCommand::Unsubscribe { topic, .. }
            | TopicCommand::DescribeSubscription { topic, .. }
            | TopicCommand::SetSubscription { topic, .. }
            | TopicCommand::SetAttribute { topic, .. }
            | TopicCommand::SetContract { topic, .. }
            | TopicCommand::ConfirmWith { topic, .. }
            | TopicCommand::AddPermission { topic, .. }
            | TopicCommand::RemovePermission { topic, .. }
            | TopicCommand::Tag { topic, .. }
            | TopicCommand::Untag { topic, .. }
            | TopicCommand::ListTags { topic, .. } => Some(topic),
        }
    }

    /// The name of the operation.
    pub fn name(&self) -> &'static str {
        match self {
            TopicCommand::Create { .. } => "CreateTopic",
            TopicCommand::Delete { .. } => "DeleteTopic",
            TopicCommand::List { .. } => "ListTopics",
            TopicCommand::Describe { .. } => "GetTopicAttributes",
            TopicCommand::Subscribe { .. }
            | TopicCommand::SubscribeWith { .. }
            | TopicCommand::SubscribeHttpEndpoint { .. } => "Subscribe",
            TopicCommand::Confirm { .. } | TopicCommand::ConfirmWith { .. } => "ConfirmSubscription",
            TopicCommand::AddPermission { .. } => "AddPermission",
            TopicCommand::RemovePermission { .. } => "RemovePermission",
            TopicCommand::Unsubscribe { .. } => "Unsubscribe",
            TopicCommand::ListSubscriptions { .. } => "ListSubscriptions",
            TopicCommand::DescribeSubscription { .. } => "GetSubscriptionAttributes",
            TopicCommand::SetSubscription { .. } => "SetSubscriptionAttributes",
            TopicCommand::SetAttribute { .. } | TopicCommand::SetContract { .. } => "SetTopicAttributes",
            TopicCommand::Tag { .. } => "TagResource",
            TopicCommand::Untag { .. } => "UntagResource",
            TopicCommand::ListTags { .. } => "ListTagsForResource",
        }
    }
}

/// The result of a [`TopicCommand`] that returns data. The comment on each variant names the command that returns it.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[allow(missing_docs, reason = "plain data")]
pub enum TopicOutcome {
    /// List.
    Topics { names: Vec<String>, more: bool },
    /// Describe.
    Described {
        /// Attributes that were set, without defaults.
        attributes: TopicAttributes,
        subscriptions: u64,
        /// Subscriptions that are not confirmed yet.
        pending: u64,
        /// Number of ended subscriptions.
        unsubscribed: u64,
    },
    /// Subscribe.
    Subscribed(SubscriptionId),
    /// ListSubscriptions.
    Subscriptions { found: Vec<Subscriber>, more: bool },
    /// DescribeSubscription.
    Subscription(Box<Subscriber>),
    /// SubscribeWith, SubscribeHttpEndpoint: the endpoint has not confirmed yet.
    Pending(SubscriptionId),
    /// Confirm, ConfirmWith: the confirmed subscription and its topic.
    Confirmed(TopicKey, SubscriptionId),
}

/// A subscription with all its data.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Subscriber {
    /// The topic.
    pub topic: TopicKey,
    /// The last part of the subscription ARN.
    pub id: SubscriptionId,
    /// The subscribed queue, or the outbox of an HTTP endpoint, with the delivery format and filter.
    pub subscription: Arc<Subscription>,
    /// Where messages go that cannot be delivered.
    pub dead_letter_queue: Option<QueueKey>,
    /// The HTTP endpoint or the e-mail address, unless a queue is subscribed.
    pub http_endpoint: Option<Arc<HttpEndpoint>>,
}

impl Subscriber {
    /// Whether the subscription receives messages. HTTP endpoints must confirm first.
    pub fn is_confirmed(&self) -> bool {
        let endpoint = self.http_endpoint.as_ref();
        endpoint.is_none_or(|endpoint| endpoint.confirmation.is_given())
    }

    /// Whether an e-mail address is subscribed.
    pub fn is_email(&self) -> bool {
        let endpoint = self.http_endpoint.as_ref();
        endpoint.is_some_and(|endpoint| endpoint.email_protocol().is_some())
    }

    /// Whether only a signed request can end the subscription: a queue is subscribed, or it was confirmed with
    /// `AuthenticateOnUnsubscribe`.
    pub fn was_authenticated(&self) -> bool {
        let endpoint = self.http_endpoint.as_ref();
        endpoint.is_none_or(|endpoint| matches!(endpoint.confirmation, Confirmation::GivenBy { .. }))
    }

    /// The owner: the account of the queue, or the account that signed the confirmation, or else the account of the
    /// topic.
    pub fn owner(&self) -> &str {
        match self.http_endpoint.as_deref() {
            None => &self.subscription.queue.account,
            Some(HttpEndpoint { confirmation: Confirmation::GivenBy { account }, .. }) => account,
            Some(_) => &self.topic.account,
        }
    }
}

/// A topic with its subscriptions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "plain data")]
pub struct TopicDetails {
    pub key: TopicKey,
    /// Attributes that were set, without defaults.
    pub attributes: TopicAttributes,
    pub tags: Tags,
    /// The subscriptions, in the order of their ids.
    pub subscribers: Vec<Subscriber>,
}

/// A message to be published, or an alternative text of the preceding message.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Publication {
    /// Body and attributes.
    pub message: NewMessage,
    /// Whether this is a message or an alternative text.
    pub part: Part,
}

/// The role of a text in a publish. New variants go at the end. The first two are encoded like an `Option` of a subject,
/// which is what earlier log entries contain.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Part {
    /// A message without a subject.
    Message,
    /// A message with a subject, which only the SNS envelope contains.
    WithSubject(String),
    /// The text for HTTP endpoints, in place of the preceding message. If a message has two such texts for plain HTTP,
    /// the second is for Lambda functions. Since rules 6.
    TextFor(Scheme),
}

impl Publication {
    /// Whether this is a message, and not an alternative text of the preceding one.
    pub fn is_message(&self) -> bool {
        !matches!(self.part, Part::TextFor(_))
    }

    pub(crate) fn subject(&self) -> Option<&str> {
        match &self.part {
            Part::WithSubject(subject) => Some(subject),
            Part::Message | Part::TextFor(_) => None,
        }
    }
}

/// Why a command about topics failed.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize, thiserror::Error)]
pub enum TopicError {
    /// The topic does not exist.
    #[error("the topic does not exist")]
    DoesNotExist,
    /// Create: the topic of this name has other attributes.
    #[error("a topic of this name exists with other attributes")]
    HasOtherAttributes,
    /// Create: the topic of this name has other tags.
    #[error("a topic of this name exists with other tags")]
    HasOtherTags,
    /// The subscription does not exist.
    #[error("the subscription does not exist")]
    SubscriptionDoesNotExist,
    /// Subscribe: the endpoint is already subscribed with other attributes.
    #[error("the endpoint is already subscribed with other attributes")]
    SubscriptionExists,
    /// SetSubscription: the filter policy is not valid for its scope.
    #[error("the filter policy is not valid: {why}")]
    FilterPolicyIsInvalid {
        /// The error message that SNS would give.
        why: String,
    },
    /// Create: the limit for topics is reached.
    #[error("the limit for topics is reached")]
    TooManyTopics,
    /// Subscribe, Confirm: the limit for the subscriptions of a topic, or for the HTTP endpoints of a Raft group, is
    /// reached.
    #[error("the limit for subscriptions of a topic is reached")]
    TooManySubscriptions,
    /// Create, Tag: the topic would have more than 50 tags.
    #[error("a topic can have at most 50 tags")]
    TooManyTags,
    /// Publish: the FIFO topic has no content-based deduplication, and the message has no deduplication id.
    #[error("the message has no deduplication id, and the topic has no content-based deduplication")]
    DeduplicationIdMissing,
    /// Publish: all messages of the request together exceed the limit of the topic.
    #[error("the message is longer than {limit} bytes")]
    MessageTooLong {
        /// The topic's MaximumMessageSize.
        limit: u64,
    },
    /// Confirm: no subscription has this token.
    #[error("no subscription has this token")]
    TokenIsUnknown,
    /// SetSubscription: only subscriptions of HTTP endpoints have a delivery policy.
    #[error("the subscription is not that of an HTTP endpoint")]
    NoHttpEndpoint,
    /// Subscribe, SetSubscription: only one of the two queues is FIFO.
    #[error("the dead-letter queue is of another type than the queue that is subscribed")]
    DeadLetterQueueOfOtherType,
    /// SetContract: the contract is malformed, or incompatible with the previous version.
    #[error("the contract is not valid: {why}")]
    ContractIsInvalid {
        /// The path in the schema or message, and the reason.
        why: String,
    },
    /// Publish: the message violates the contract of the topic. Returned by the leader, never stored in the log.
    #[error("the message violates the contract of its topic: {why}")]
    ContractIsBroken {
        /// The path in the schema or message, and the reason.
        why: String,
    },
    /// ConfirmWith: the token belongs to a subscription to another topic than the one that was named. Since rules 10,
    /// this is an error only if the two topics are in different regions.
    #[error("the token is for a subscription to another topic")]
    TokenIsOfOtherTopic,
    /// Subscribe, SetSubscription: e-mail has no raw delivery. Since rules 16.
    #[error("the protocol {} has no raw delivery", .0.as_str())]
    NoRawDelivery(EmailProtocol),
}
