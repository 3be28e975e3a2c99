//! The items of a channel: messages that wait for delivery to another Raft group.
//!
//! The [glossary](crate#glossary) explains the terms of this crate.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::collections::memory::arc_bytes;
use crate::ids::{MessageId, MoveTaskId, QueueId, QueueKey, TopicKey};
use crate::message::ContentLocation;
use crate::messages::Removed;
use crate::spread::settings::QueueCopy;
use crate::time::Millis;
use crate::topics::published::{Published, Recipient};

/// An element of a channel: a message on its way to another group, or a change of a spread queue. The content of a
/// message stays in the log of the sending group until it has arrived.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Item {
    pub(crate) kind: Kind,
    /// The stamp of the batch that appended the item.
    pub(super) appended_at: Millis,
}

/// The payload of an item. New variants go at the end.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) enum Kind {
    DeadLetter(Transfer),
    /// A message that returns from a dead-letter queue, with its move task. The task is `None` if an operator has moved
    /// the single message, or if this group only relays it to its owner.
    Moved(Transfer, Option<MoveTaskId>),
    /// A published message with its recipients. One item serves many queues, so the receiving group stores the content
    /// once.
    Published(Published, Vec<Recipient>),
    /// A change of a spread queue, from its home. Since rules 12.
    Copy(Arc<(QueueKey, QueueCopy)>),
}

/// A message that has left its queue for another one.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Transfer {
    pub(crate) from: Arc<QueueKey>,
    /// The id of the queue `from`, so that a refused message never returns to a later queue of the same name.
    pub(crate) from_id: QueueId,
    pub(crate) to: Arc<QueueKey>,
    pub(crate) message: Removed,
}

impl Item {
    /// Where the content is stored in the log of the sending group.
    pub(crate) fn content(&self) -> Option<ContentLocation> {
        match &self.kind {
            Kind::DeadLetter(transfer) | Kind::Moved(transfer, _) => Some(transfer.message.content()),
            Kind::Published(published, _) => Some(published.content),
            Kind::Copy(_) => None,
        }
    }

    /// The FIFO queue and message group to which the message returns if it is refused.
    pub(super) fn message_group(&self) -> Option<(QueueId, Arc<str>)> {
        match &self.kind {
            Kind::DeadLetter(it) | Kind::Moved(it, _) if it.from.is_fifo() => Some((it.from_id, self.group().into())),
            _ => None,
        }
    }

    /// The topic and the id of the message, if it was published.
    pub fn publication(&self) -> Option<(&TopicKey, MessageId)> {
        match &self.kind {
            Kind::Published(published, _) => Some((&published.topic, published.id)),
            Kind::DeadLetter(_) | Kind::Moved(..) | Kind::Copy(_) => None,
        }
    }

    pub(super) fn move_task(&self) -> Option<MoveTaskId> {
        match self.kind {
            Kind::Moved(_, task) => task,
            Kind::DeadLetter(_) | Kind::Published(..) | Kind::Copy(_) => None,
        }
    }

    /// The queues that the message is for.
    pub(crate) fn destinations(&self) -> impl Iterator<Item = &Arc<QueueKey>> {
        let (transfer_target, subscribers) = match &self.kind {
            Kind::DeadLetter(it) | Kind::Moved(it, _) => (Some(&it.to), &[][..]),
            Kind::Published(_, recipients) => (None, &recipients[..]),
            Kind::Copy(_) => (None, &[][..]),
        };
        transfer_target.into_iter().chain(subscribers.iter().map(|it| &it.queue))
    }

    /// The message group of the message, or an empty string if it has none.
    pub(super) fn group(&self) -> &str {
        let group = match &self.kind {
            Kind::DeadLetter(it) | Kind::Moved(it, _) => it.message.group(),
            Kind::Published(published, _) => published.message_group.as_deref(),
            Kind::Copy(_) => None,
        };
        group.unwrap_or_default()
    }

    /// The approximate memory. Names take about twice their encoded size when they are not shared, as after a restart.
    pub(super) fn memory_bytes(&self) -> usize {
        arc_bytes(size_of::<Item>()) + 2 * self.encoded_bytes()
    }

    /// An upper estimate of the encoded size, without the content.
    pub(super) fn encoded_bytes(&self) -> usize {
        match &self.kind {
            Kind::DeadLetter(transfer) | Kind::Moved(transfer, _) => {
                let names = transfer.from.encoded_bytes() + transfer.to.encoded_bytes();
                48 + names + transfer.message.encoded_bytes()
            }
            Kind::Published(published, recipients) => {
                let recipients = recipients.iter().map(|it| 24 + it.queue.encoded_bytes());
                16 + published.encoded_bytes() + recipients.sum::<usize>()
            }
            Kind::Copy(copy) => copy.0.encoded_bytes() + copy.1.encoded_bytes(),
        }
    }

    /// An upper estimate of the encoded size, including the content.
    pub(super) fn size_bytes(&self) -> usize {
        self.encoded_bytes() + self.content().map_or(0, |it| it.length as usize)
    }
}
