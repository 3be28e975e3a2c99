//! Read-only views of the messages that wait in channels, and of the queues that use channels.
//!
//! The [glossary](crate#glossary) explains *batch*, *channel*, *queue group*, *spread queue* and *stamp*.

use std::collections::{BTreeMap, BTreeSet};

use super::item::{Item, Kind, Transfer};
use crate::ids::{GroupId, MessageId, QueueKey};
use crate::message::ContentLocation;
use crate::spread::ChangeKind;
use crate::state::State;
use crate::time::Millis;
use crate::topics::published::{Published, Recipient};

/// A message in a channel, as shown to operators.
#[derive(Clone, Copy, Debug)]
pub struct InChannel<'s> {
    message: Message<'s>,
    since: Millis,
}

#[derive(Clone, Copy, Debug)]
enum Message<'s> {
    Transfer(&'s Transfer),
    Published(&'s Published, &'s [Recipient]),
}

impl<'s> InChannel<'s> {
    fn of(item: &'s Item) -> Option<InChannel<'s>> {
        let message = match &item.kind {
            Kind::DeadLetter(transfer) | Kind::Moved(transfer, _) => Message::Transfer(transfer),
            Kind::Published(published, recipients) => Message::Published(published, recipients),
            Kind::Copy(_) => return None,
        };
        let since = item.appended_at;
        Some(InChannel { message, since })
    }

    /// The id that the message had in its queue, or that its publisher was given.
    pub fn id(self) -> MessageId {
        match self.message {
            Message::Transfer(transfer) => transfer.message.id(),
            Message::Published(published, _) => published.id,
        }
    }

    /// The name of the queue or topic that the message comes from.
    pub fn origin(self) -> &'s str {
        match self.message {
            Message::Transfer(transfer) => &transfer.from.name,
            Message::Published(published, _) => &published.topic.name,
        }
    }

    /// The queues that the message is for.
    pub fn destinations(self) -> impl Iterator<Item = &'s QueueKey> {
        let (transfer_target, subscribers) = match self.message {
            Message::Transfer(transfer) => (Some(&*transfer.to), &[][..]),
            Message::Published(_, recipients) => (None, recipients),
        };
        transfer_target.into_iter().chain(subscribers.iter().map(|it| &*it.queue))
    }

    /// Whether the message has left this queue, or is for it.
    pub fn concerns(self, queue: &QueueKey) -> bool {
        let has_left = matches!(self.message, Message::Transfer(it) if *it.from == *queue);
        has_left || self.destinations().any(|it| it == queue)
    }

    /// The stamp of the batch that put the message into the channel.
    pub fn since(self) -> Millis {
        self.since
    }

    /// Where the content is stored in the log of the sending group.
    pub fn content(self) -> ContentLocation {
        match self.message {
            Message::Transfer(transfer) => transfer.message.content(),
            Message::Published(published, _) => published.content,
        }
    }
}

impl State {
    /// The messages in all outgoing channels of this group. A message that has already arrived is among them until it
    /// is acknowledged.
    pub fn in_channels(&self) -> impl Iterator<Item = InChannel<'_>> {
        self.channels.items().filter_map(InChannel::of)
    }

    /// The stamp of the oldest item in the channels of this group.
    pub fn oldest_in_channels(&self) -> Option<Millis> {
        let first = self.channels.outgoing.values().filter_map(|channel| channel.items.first());
        first.map(|(_, item)| item.appended_at).min()
    }

    /// Whether any change of a spread queue has not been acknowledged by all queue groups.
    pub fn has_any_pending_copies(&self) -> bool {
        !self.channels.copies.is_empty()
    }

    /// The changes of spread queues that were stored before `stamp`, each with the queue groups that have not
    /// acknowledged it. This reads all older items of the channels.
    pub fn changes_pending_since(&self, stamp: Millis) -> BTreeMap<(&QueueKey, ChangeKind), BTreeSet<GroupId>> {
        let mut pending: BTreeMap<_, BTreeSet<GroupId>> = BTreeMap::new();
        let channels = self.channels.outgoing.iter();
        for (to, channel) in channels.filter(|(to, _)| **to != GroupId::CLUSTER) {
            let items = channel.items.iter().map(|(_, item)| item);
            for item in items.take_while(|item| item.appended_at < stamp) {
                if let Kind::Copy(copy) = &item.kind {
                    pending.entry((&copy.0, copy.1.kind())).or_default().insert(*to);
                }
            }
        }
        pending
    }

    /// The pairs of a dead-letter queue in another group and one of its source queues in this group, in order.
    pub fn dead_letter_queues_elsewhere(&self) -> impl Iterator<Item = &(QueueKey, QueueKey)> {
        let links = self.catalog.dead_letter_links();
        links.filter(|(target, source)| !self.is_home_of(target) && self.is_home_of(source))
    }
}
