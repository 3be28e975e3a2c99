//! What has become of the copies of a published message, for the leader's counts. None of this is part of the state.

use std::fmt;
use std::sync::Arc;

use zonemq_filter::Message;

use super::omission::Omission;
use super::subscription::{Filter, FilterScope, Subscription};
use crate::ids::{MessageId, QueueKey, SubscriptionId, TopicKey};

/// Made in the group of the topic: at the publish, and when another group has acknowledged its copies.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeliveryReport {
    /// The topic of the message.
    pub topic: Arc<TopicKey>,
    /// The id that the publisher was told.
    pub message: MessageId,
    /// Present in the report of the publish itself.
    pub published: Option<Publish>,
    /// In order. A copy that waits for another group or for an HTTP endpoint has none yet.
    pub results: Vec<(SubscriptionId, CopyResult)>,
}

/// The facts that only the report of the publish itself has.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Publish {
    /// The confirmed subscriptions of the topic.
    pub subscriptions: usize,
    /// The parts of the message that their filters have read.
    pub input: FilterInput,
}

/// What has happened to the copy for one subscription.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CopyResult {
    /// The subscriber has it.
    Delivered,
    /// The filter policy of the subscription, as it was then, does not match.
    Filtered(Arc<Subscription>),
    /// The subscribed queue has not taken it. One of the next two results follows.
    Rejected(Arc<QueueKey>, Rejection),
    /// The dead-letter queue of the subscription has it.
    DeadLettered,
    /// No queue has it.
    Dropped,
}

/// Why a queue has not taken a copy. It is displayed after the name of the queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rejection {
    /// The queue does not exist.
    NoQueue,
    /// The message exceeds its `MaximumMessageSize`.
    TooLarge,
    /// With raw delivery, the message has more attributes than a queue accepts.
    TooManyAttributes,
    /// The queue is in another group, which does not say why.
    Unknown,
}

impl fmt::Display for Rejection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Rejection::NoQueue => "does not exist",
            Rejection::TooLarge => "has too small a MaximumMessageSize",
            Rejection::TooManyAttributes => "takes at most 10 attributes with raw delivery",
            Rejection::Unknown => "does not exist, or has too small a MaximumMessageSize",
        })
    }
}

/// The parts of a message that filters have read. Finding out why one has rejected it is left to those who ask.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FilterInput {
    pub(super) attributes: Option<Message>,
    pub(super) body: Option<Message>,
}

impl FilterInput {
    /// Why this filter has rejected the message.
    pub fn omission_by(&self, filter: &Filter) -> Omission {
        let message = match filter.scope() {
            FilterScope::MessageAttributes => &self.attributes,
            FilterScope::MessageBody => &self.body,
        };
        Omission::by(filter, message.as_ref())
    }
}
