//! What applying a batch results in: replies, and events for those who wait.

use std::sync::Arc;

use super::Reply;
use crate::ids::{GroupId, MessageId, QueueKey};
use crate::message::ContentLocation;
use crate::state::garbage::Garbage;
use crate::time::Millis;
use crate::topics::report::DeliveryReport;

/// What the node needs to know about an applied batch, for long polls and for the history of messages.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "plain data")]
pub enum Event {
    /// Messages became visible.
    Visible { queue: Arc<QueueKey>, count: u64 },
    /// A message will become visible at this time, which may be earlier than the time known before.
    VisibleAt {
        queue: QueueKey,
        /// On the clock of the leader's stamps (see [`crate::state::State::readiness`]).
        stamp: Millis,
    },
    /// A message of a topic was delivered to the queue.
    Published {
        queue: Arc<QueueKey>,
        message: MessageId,
        /// The id that the publisher has received.
        original: MessageId,
    },
    /// Subscriptions have got a message, or have not.
    FannedOut(Box<DeliveryReport>),
    /// A FIFO queue has acknowledged a duplicate, and dropped it.
    Deduplicated { queue: QueueKey },
    /// A message was moved to another queue.
    Moved(Moved),
    /// The queue was deleted, which ends all long polls on it.
    QueueDeleted { queue: QueueKey },
    /// The queue was spread, so its receivers must wait for all partitions.
    QueueSpread { queue: QueueKey },
    /// The clock was advanced, so any queue may have new visible messages.
    ClockAdvanced,
    /// Another group has refused a message for this queue, and no other queue has taken it.
    Dropped {
        queue: Arc<QueueKey>,
        /// Whether it is the copy of a published message, which also has a [report](Event::FannedOut).
        is_copy: bool,
    },
    /// An item was appended to the channel to another group.
    Appended {
        to: GroupId,
        /// The number after it.
        end: u64,
    },
}

/// A message that was moved as a dead letter, or back from a dead-letter queue.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Moved {
    /// Its id before.
    pub message: MessageId,
    /// Its id since then. Dead letters keep theirs.
    pub now: MessageId,
    /// The queue that held it.
    pub from: Arc<QueueKey>,
    /// The queue that holds it now.
    pub to: Arc<QueueKey>,
}

/// The result of applying a [`Batch`](super::Batch).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Applied {
    /// One for each request, in order.
    pub replies: Vec<Reply<ContentLocation>>,
    /// In order of occurrence.
    pub events: Vec<Event>,
    /// Data of purged and deleted queues, to be dropped elsewhere.
    pub garbage: Garbage,
}
