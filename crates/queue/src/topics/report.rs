//! Reports of what happened to a published message at each subscription, for the leader's statistics. They are events,
//! and not part of the state.
//!
//! The [glossary](crate#glossary) explains *queue group*.

use std::fmt;
use std::sync::Arc;

use super::filters::Omissions;
use super::subscription::Subscription;
use crate::ids::{MessageId, QueueKey, RequestId, SubscriptionId, TopicKey};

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
    /// The request that has published the message, and the position of the message in it.
    pub origin: (RequestId, usize),
    /// Why filter policies have rejected the message. The log does not contain the reasons, so this is empty until the
    /// leader adds those that it recorded for [`origin`](Self::origin).
    pub omissions: Omissions,
}

/// The result for one subscription's copy of a message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CopyResult {
    /// The subscriber has received the copy.
    Delivered,
    /// The filter policy does not match. This is the subscription as it was at the publish.
    Filtered(Arc<Subscription>),
    /// This FIFO queue has dropped the copy as a duplicate.
    Duplicate(Arc<QueueKey>),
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
    /// The queue's access policy denies the topic, or no longer allows it.
    Denied,
    /// The queue is in another group, which does not say why.
    Unknown,
}

impl fmt::Display for Rejection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Rejection::NoQueue => "does not exist",
            Rejection::TooLarge => "has too small a MaximumMessageSize",
            Rejection::TooManyAttributes => "takes at most 10 attributes with raw delivery",
            Rejection::Denied => "has a policy that does not allow this topic to send",
            Rejection::Unknown => "does not exist, or has too small a MaximumMessageSize",
        })
    }
}
