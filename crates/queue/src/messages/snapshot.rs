//! The messages of a queue in snapshots. Indexes, such as the order of visible messages, are not stored but rebuilt.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::pages::{Page, PageNumber};
use super::stored_message::DeadLetterHistory;
use super::stored_notification::StoredNotification;
use super::visibility::Visibility;
use super::{Messages, Order, group_of};
use crate::collections::interner::Interner;
use crate::ids::{MessageKey, QueueKey};
use crate::messages::fair_order::{GroupMemory, Position};
use crate::messages::receive_attempts::ReceiveAttempt;
use crate::topics::subscription::{Heading, Notification};

/// A part of a snapshot, much smaller than a chunk. New variants go at the end.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum MessagesPart {
    /// The counters of the queue. This part comes first.
    Numbers {
        next: u64,
        became_receivable: u64,
    },
    /// A receive with a ReceiveRequestAttemptId.
    Attempt(String, ReceiveAttempt),
    /// Data of a message group in a standard queue besides its messages.
    Group(Arc<str>, GroupMemory),
    Page(PageNumber, Arc<Page>),
    /// The history of a dead letter on one of the preceding pages.
    DeadLetterHistory(MessageKey, DeadLetterHistory),
    /// The envelope data of a message on the preceding page.
    Notification(MessageKey, Arc<Notification>),
}

impl MessagesPart {
    /// An upper estimate of the encoded size.
    pub(crate) fn size_bytes(&self) -> usize {
        match self {
            MessagesPart::Numbers { .. } | MessagesPart::DeadLetterHistory(..) => 32,
            MessagesPart::Attempt(id, attempt) => 32 + id.len() + attempt.size_bytes(),
            MessagesPart::Group(name, _) => 32 + name.len(),
            MessagesPart::Page(_, page) => page.size_bytes(),
            MessagesPart::Notification(_, notification) => notification.size_bytes(),
        }
    }
}

impl Messages {
    /// The parts for a snapshot, in the order that [`restore`](Self::restore) requires.
    pub(crate) fn into_parts(self) -> impl Iterator<Item = MessagesPart> + Send {
        let numbers = MessagesPart::Numbers { next: self.next, became_receivable: self.became_receivable };
        let (groups, attempts) = match self.order {
            Order::Standard(order) => (Some(order.into_group_records()), None),
            Order::Fifo { attempts, .. } => (None, Some(attempts.into_iter())),
        };
        let attempts = attempts.into_iter().flatten();
        let groups = groups.into_iter().flatten();
        let histories = self.by_key.histories();
        let pages = self.by_key.into_pages();
        std::iter::once(numbers)
            .chain(attempts.map(|(id, attempt)| MessagesPart::Attempt(id, attempt)))
            .chain(groups.map(|(name, memory)| MessagesPart::Group(name, memory)))
            .chain(pages.flat_map(|(number, page)| {
                let parts = page.notifications(number).into_iter();
                let parts = parts.map(|(key, it)| MessagesPart::Notification(key, it));
                std::iter::once(MessagesPart::Page(number, page)).chain(parts)
            }))
            .chain(histories.map(|(key, history)| MessagesPart::DeadLetterHistory(key, history)))
    }

    /// Restores the next part. `None` if it is inconsistent.
    pub(crate) fn restore(
        &mut self,
        key: &QueueKey,
        part: MessagesPart,
        headings: &mut Interner<Heading>,
    ) -> Option<()> {
        match (part, &mut self.order) {
            (MessagesPart::Numbers { next, became_receivable }, _) => {
                *self = Messages { next, became_receivable, ..Messages::new(key) };
            }
            (MessagesPart::Attempt(id, attempt), Order::Fifo { attempts, .. }) => {
                attempts.restore(id, attempt);
            }
            (MessagesPart::Group(name, memory), Order::Standard(order)) => {
                order.restore_group(name, memory);
            }
            (MessagesPart::Page(number, page), _) => {
                for key in self.by_key.push_page(number, page)? {
                    self.restore_message(key)?;
                }
            }
            (MessagesPart::Notification(key, notification), _) => {
                let stored = StoredNotification::new(&notification, &mut self.origins, |it| headings.intern(it));
                self.by_key.add_fields(key, |it| it.set_notification(stored))?;
            }
            (MessagesPart::DeadLetterHistory(key, history), _) => {
                self.by_key.view(key).filter(|it| it.is_dead_letter())?;
                self.by_key.add_fields(key, |it| it.set_history(history))?;
            }
            (MessagesPart::Attempt(..), Order::Standard(_)) | (MessagesPart::Group(..), Order::Fifo { .. }) => {
                return None;
            }
        }
        Some(())
    }

    /// Adds a restored message to the indexes.
    fn restore_message(&mut self, key: MessageKey) -> Option<()> {
        if key.0 >= self.next {
            return None;
        }
        let mut message = self.by_key.get(key)?.into_owned();
        self.share_names(&mut message);
        self.index_by_age(key, &message);
        let group = message.group();
        match message.visibility() {
            Visibility::Visible | Visibility::VisibleAtTheBack(_) => {}
            Visibility::Delayed { until } => drop(self.delayed.insert((until, key))),
            Visibility::DelayedByQueue => drop(self.delayed_by_queue.insert(key)),
            Visibility::InFlight { until } => drop(self.in_flight.insert((until, key))),
        }
        match (&mut self.order, message.visibility()) {
            (Order::Standard(_), Visibility::DelayedByQueue) => return None,
            (_, Visibility::Delayed { .. } | Visibility::DelayedByQueue) => {
                self.count_delayed(group, 1);
            }
            (Order::Standard(order), Visibility::Visible) => {
                order.restore_visible(Position::of(key), key, group)?;
            }
            (Order::Standard(order), Visibility::VisibleAtTheBack(position)) => {
                order.restore_visible(position, key, group)?;
            }
            (Order::Standard(order), Visibility::InFlight { .. }) => {
                order.restore_in_flight(group)?;
            }
            (Order::Fifo { order, .. }, Visibility::Visible) => {
                order.show(Position::of(key), key, group_of(group.cloned()));
            }
            (Order::Fifo { order, .. }, Visibility::VisibleAtTheBack(position)) => {
                order.show(position, key, group_of(group.cloned()));
            }
            (Order::Fifo { order, .. }, Visibility::InFlight { .. }) => {
                order.show(Position::of(key), key, group_of(group.cloned()));
                order.receive(key, group_of(group.cloned()));
            }
        }
        // Stores the copy whose names are shared with the other messages.
        if message.group().is_some() || message.dead_letter_source().is_some() {
            *self.by_key.get_mut(key)? = message;
        }
        Some(())
    }

    /// Completes the indexes after the last part. `None` if parts are missing.
    pub(crate) fn finish_restoring(&mut self) -> Option<()> {
        match &mut self.order {
            Order::Standard(order) => order.finish_restoring(),
            Order::Fifo { .. } => Some(()),
        }
    }
}
