//! Reports of what happened to a published message at each subscription, for the leader's statistics. They are events,
//! and not part of the state.
//!
//! The [glossary](crate#glossary) explains *queue group*.

use std::fmt;
use std::sync::Arc;

use zonemq_filter::Message;

use super::omission::Omission;
use super::subscription::{Filter, FilterScope, Subscription};
use crate::ids::{MessageId, QueueKey, SubscriptionId, TopicKey};

/// The results of one published message. The topic's Raft group makes a report at the publish, and another one each time
/// a different group acknowledges its copies of the message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeliveryReport {
    /// The topic of the message.
    pub topic: Arc<TopicKey>,
    /// The message id that the publisher received.
    pub message: MessageId,
    /// Present in the report of the publish itself.
    pub published: Option<Publish>,
    /// The results, in the order in which they occurred. A copy that waits for another group or for an HTTP endpoint has
    /// none yet.
    pub results: Vec<(SubscriptionId, CopyResult)>,
}

/// The facts that only the report of the publish itself has.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Publish {
    /// The number of confirmed subscriptions of the topic.
    pub subscriptions: usize,
    /// The parts of the message that the subscriptions' filters have read.
    pub input: FilterInput,
}

/// The result for one subscription's copy of a message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CopyResult {
    /// The subscriber has received the copy.
    Delivered,
    /// The filter policy does not match. This is the subscription as it was at the publish.
    Filtered(Arc<Subscription>),
    /// The subscribed queue has not taken the copy. `DeadLettered` or `Dropped` follows.
    Rejected(Arc<QueueKey>, Rejection),
    /// The dead-letter queue of the subscription has taken the copy.
    DeadLettered,
    /// No queue has taken the copy.
    Dropped,
}

/// Why a queue has not taken a copy. It is displayed after the name of the queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rejection {
    /// The queue does not exist.
    NoQueue,
    /// The message exceeds the queue's `MaximumMessageSize`.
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

/// The parts of a message that filters have read. They are kept so that the reason for a rejection can be computed later,
/// and only if it is needed.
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
