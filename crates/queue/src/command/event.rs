//! The results of applying a batch: replies to its requests, and events for the node.
//!
//! The [glossary](crate#glossary) explains *channel*, *partition*, *queue group*, *queue time* and *spread queue*.

use std::sync::Arc;

use super::Reply;
use crate::ids::{GroupId, MessageId, QueueKey};
use crate::message::ContentLocation;
use crate::state::garbage::Garbage;
use crate::time::Millis;
use crate::topics::report::DeliveryReport;

/// A change that the node needs to know of, to wake long polls and to record the history of messages.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "plain data")]
pub enum Event {
    /// `count` messages, or message groups of a FIFO queue, became receivable.
    Visible { queue: Arc<QueueKey>, count: u64 },
    /// A message will become visible at this time, which may be earlier than the time known before.
    VisibleAt {
        queue: QueueKey,
        /// The time on the leader's clock, not the queue time (see [`crate::state::State::readiness`]).
        stamp: Millis,
    },
    /// A message of a topic was added to the queue.
    Published {
        queue: Arc<QueueKey>,
        message: MessageId,
        /// The id that the publisher has received.
        original: MessageId,
        /// Whether the queue is the dead-letter queue of a subscription, whose own queue has rejected the message.
        is_dead_letter: bool,
    },
    /// A FIFO topic has dropped a duplicate of the message with this id.
    PublishedAgain { original: MessageId },
    /// Reports which subscriptions have received a published message, and why the others have not.
    FannedOut(Box<DeliveryReport>),
    /// A FIFO queue has dropped a duplicate, which was sent to it or came from a topic.
    Deduplicated { queue: QueueKey },
    /// A message was moved to another queue.
    Moved(Moved),
    /// The queue was deleted, which ends all long polls on it.
    QueueDeleted { queue: QueueKey },
    /// The queue was spread, so its receivers must wait for all partitions.
    QueueSpread { queue: QueueKey },
    /// The clock was advanced, so any queue may have new visible messages.
    ClockAdvanced,
    /// Another Raft group has refused a message for this queue, and no other queue has taken it.
    Dropped {
        queue: Arc<QueueKey>,
        /// Whether the message came from a topic. In that case there is also a [report](Event::FannedOut).
        is_copy: bool,
    },
    /// An item was appended to the channel to another group.
    Appended {
        to: GroupId,
        /// The number of the item in its channel, plus one.
        end: u64,
    },
}

/// A message that was moved as a dead letter, or back from a dead-letter queue.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Moved {
    /// The message id before the move.
    pub message: MessageId,
    /// The message id after the move. A dead letter keeps its id, and a message that is moved back gets a new one.
    pub now: MessageId,
    /// The queue that the message has left.
    pub from: Arc<QueueKey>,
    /// The queue that holds the message now.
    pub to: Arc<QueueKey>,
}

/// The result of applying a [`Batch`](super::Batch).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Applied {
    /// One reply for each request, in order.
    pub replies: Vec<Reply<ContentLocation>>,
    /// The events, in order of occurrence.
    pub events: Vec<Event>,
    /// Data of purged and deleted queues, to be dropped elsewhere.
    pub garbage: Garbage,
}
