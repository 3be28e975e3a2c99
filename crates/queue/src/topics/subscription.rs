//! Subscriptions to topics: delivery format, filter policy, and the data of notifications.
//!
//! The [glossary](crate#glossary) explains *heading*, *notification* and *rules*.

use std::hash::{Hash, Hasher};
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::Value;
use zonemq_filter::{FilterPolicy, Message, Mismatch, PolicyError, Scope};

use crate::cluster::rules::RulesVersion;
use crate::ids::{MessageId, QueueKey, SubscriptionId, TopicKey};
use crate::message::SequenceNumber;
use crate::messages::encrypted_body::sha256;
use crate::time::Millis;

/// A subscription of a queue to a topic.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Subscription {
    /// The queue, which need not exist.
    pub queue: Arc<QueueKey>,
    /// The delivery format.
    pub form: DeliveryFormat,
    /// The scope of the filter policy, even if there is none.
    pub scope: FilterScope,
    /// The filter policy. Without one, all messages match.
    pub filter: Option<Filter>,
}

/// The options of a new subscription. `None` means the default or, if the subscription exists, its current value.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[allow(missing_docs, reason = "plain data")]
pub struct SubscriptionOptions {
    pub form: Option<DeliveryFormat>,
    /// The scope of the filter policy.
    pub scope: Option<FilterScope>,
    pub filter: Option<Filter>,
}

impl SubscriptionOptions {
    /// Whether an existing subscription has these options.
    pub(crate) fn is_met_by(&self, existing: &Subscription) -> bool {
        self.form.is_none_or(|form| form == existing.form)
            && self.scope.is_none_or(|scope| scope == existing.scope)
            && self.filter.as_ref().is_none_or(|filter| {
                let existing = existing.filter.as_ref();
                existing.is_some_and(|existing| filter.is_equivalent_to(existing))
            })
    }

    /// A new subscription with these options.
    pub(crate) fn of(&self, queue: &QueueKey) -> Subscription {
        Subscription {
            queue: Arc::new(queue.clone()),
            form: self.form.unwrap_or_default(),
            scope: self.scope.unwrap_or_default(),
            filter: self.filter.clone(),
        }
    }
}

/// The part of a message to which a filter policy applies.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[allow(missing_docs, reason = "plain data")]
pub enum FilterScope {
    #[default]
    MessageAttributes,
    MessageBody,
}

impl From<FilterScope> for Scope {
    fn from(scope: FilterScope) -> Scope {
        match scope {
            FilterScope::MessageAttributes => Scope::MessageAttributes,
            FilterScope::MessageBody => Scope::MessageBody,
        }
    }
}

/// The format in which messages are delivered.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum DeliveryFormat {
    /// The SNS envelope: JSON with the message and data of the topic.
    #[default]
    Envelope,
    /// The message as published (RawMessageDelivery).
    Raw,
}

/// A parsed filter policy. It is stored as text in logs and snapshots, so every later release must accept the same
/// policies. An extension of the syntax needs a new rules version.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(try_from = "WrittenFilter", into = "WrittenFilter")]
pub struct Filter {
    text: Arc<str>,
    scope: FilterScope,
    policy: FilterPolicy,
    /// The SHA-256 of `text`, which each publish needs.
    digest: [u8; 32],
}

/// The encoding of a [`Filter`], which is parsed again when it is read.
#[derive(Serialize, Deserialize)]
struct WrittenFilter {
    text: Arc<str>,
    scope: FilterScope,
}

impl TryFrom<WrittenFilter> for Filter {
    type Error = PolicyError;

    fn try_from(written: WrittenFilter) -> Result<Filter, PolicyError> {
        Filter::parse(&written.text, written.scope)
    }
}

impl From<Filter> for WrittenFilter {
    fn from(filter: Filter) -> WrittenFilter {
        WrittenFilter { text: filter.text, scope: filter.scope }
    }
}

impl PartialEq for Filter {
    fn eq(&self, other: &Filter) -> bool {
        (&self.text, self.scope) == (&other.text, other.scope)
    }
}

impl Eq for Filter {}

impl Hash for Filter {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (&self.text, self.scope).hash(state);
    }
}

impl Filter {
    /// Parses a policy.
    pub fn parse(text: &str, scope: FilterScope) -> Result<Filter, PolicyError> {
        Ok(Filter {
            text: text.into(),
            scope,
            policy: FilterPolicy::parse(text, scope.into())?,
            digest: sha256(text.as_bytes()),
        })
    }

    /// Whether both policies are equal, regardless of formatting.
    fn is_equivalent_to(&self, other: &Filter) -> bool {
        let value = |filter: &Filter| -> Option<Value> { serde_json::from_str(&filter.text).ok() };
        self == other || self.scope == other.scope && value(self) == value(other)
    }

    /// The original text.
    pub fn text(&self) -> &str {
        &self.text
    }

    pub(super) fn digest(&self) -> &[u8] {
        &self.digest
    }

    pub(super) fn comparisons(&self) -> usize {
        self.policy.comparisons()
    }

    pub(crate) fn mismatches(&self, message: &Message) -> Vec<Mismatch> {
        self.policy.mismatches(message)
    }

    pub(crate) fn scope(&self) -> FilterScope {
        self.scope
    }

    pub(crate) fn matches(&self, message: &Message, rules: RulesVersion) -> bool {
        if rules.filter_missing_values() {
            self.policy.matches(message)
        } else {
            self.policy.matches_by_legacy_rules(message)
        }
    }
}

/// The data of the SNS envelope, besides the published message.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[allow(missing_docs, reason = "plain data")]
pub struct Notification {
    pub topic: Arc<TopicKey>,
    pub subscription: SubscriptionId,
    /// The message id that was returned to the publisher. In the queue, the message has an id of its own.
    pub id: MessageId,
    /// The subject and the sequence number, if there are any.
    pub heading: Heading,
    /// When the message was published.
    pub published_at: Millis,
}

/// The optional subject and sequence number of a notification. New variants go at the end. The first two are encoded
/// like an `Option` of a subject, which is what earlier snapshots contain.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Heading {
    /// No optional fields.
    Plain,
    /// A subject.
    Subject(Arc<str>),
    /// A sequence number of a FIFO topic.
    Numbered {
        /// The sequence number that was returned to the publisher.
        number: SequenceNumber,
        /// The subject, if there is one.
        subject: Option<Arc<str>>,
    },
}

impl Heading {
    /// Combines the optional fields.
    pub(crate) fn of(number: Option<SequenceNumber>, subject: Option<Arc<str>>) -> Heading {
        match (number, subject) {
            (Some(number), subject) => Heading::Numbered { number, subject },
            (None, Some(subject)) => Heading::Subject(subject),
            (None, None) => Heading::Plain,
        }
    }

    /// The subject, if there is one.
    pub fn subject(&self) -> Option<&str> {
        match self {
            Heading::Plain => None,
            Heading::Subject(subject) => Some(subject),
            Heading::Numbered { subject, .. } => subject.as_deref(),
        }
    }

    /// The sequence number, for FIFO topics.
    pub fn sequence_number(&self) -> Option<SequenceNumber> {
        match self {
            Heading::Plain | Heading::Subject(_) => None,
            Heading::Numbered { number, .. } => Some(*number),
        }
    }
}

impl Notification {
    /// An upper estimate of the encoded size.
    pub(crate) fn size_bytes(&self) -> usize {
        Notification::size_bytes_with(&self.topic, &self.heading)
    }

    /// An upper estimate of the encoded size of any notification with this topic and heading.
    pub(super) fn size_bytes_with(topic: &TopicKey, heading: &Heading) -> usize {
        let subject = heading.subject().map_or(0, str::len);
        112 + topic.account.len() + topic.region.len() + topic.name.len() + subject
    }
}
