//! Read-only views of messages.

use super::fair_order::RECEIVES_BEFORE_REQUEUE;
use super::stored_message::{DeadLetterHistory, StoredMessage};
use super::stored_notification::StoredNotification;
use super::visibility::Visibility;
use super::{Messages, Order};
use crate::ids::{MessageId, MessageKey};
use crate::message::SequenceNumber;
use crate::state::inspect::{InspectedMessage, MessageState};
use crate::time::{Millis, Seconds};

/// The maximum number of poison messages (received three times or more) that the search for the oldest message skips.
const MAX_POISON_MESSAGES: usize = 1000;

impl Messages {
    /// Whether a FIFO queue has a message of this group, in any state.
    pub(crate) fn has_group(&self, group: &str) -> bool {
        matches!(&self.order, Order::Fifo { order, .. } if order.has(group))
    }

    /// An estimate of the content bytes that the next receive returns: the number of messages, times the size of the
    /// first one or the average size, whichever is larger.
    pub(crate) fn next_receive_bytes(&self, max_messages: u64) -> u64 {
        let first = match &self.order {
            Order::Standard(order) => order.first().map(|(_, key)| key),
            Order::Fifo { order, .. } => order.first().next(),
        };
        first.and_then(|key| self.by_key.view(key)).map_or(0, |first| {
            let bytes_per_message = u64::from(first.content().length).max(self.content_bytes() / self.len());
            bytes_per_message * self.visible().min(max_messages)
        })
    }

    /// The groups of a FIFO queue that have messages.
    pub(crate) fn groups(&self) -> impl Iterator<Item = &str> {
        let groups = match &self.order {
            Order::Standard(_) => None,
            Order::Fifo { order, .. } => Some(order.groups()),
        };
        groups.into_iter().flatten()
    }

    /// The messages after the key `after`, or all, in the order of arrival. `delay` is the delay of the queue.
    pub(crate) fn inspect(&self, after: Option<MessageKey>, delay: Seconds) -> impl Iterator<Item = InspectedMessage> {
        let messages = self.by_key.after(after);
        messages.map(move |(key, message)| self.inspected(key, &message.read(), delay))
    }

    /// All keys and ids, in the order of arrival.
    pub(crate) fn ids(&self) -> impl Iterator<Item = (MessageKey, MessageId)> {
        self.by_key.iter().map(|(key, message)| (key, message.id()))
    }

    /// The message with this id. Scans all messages.
    pub(crate) fn inspect_by_id(&self, id: MessageId, delay: Seconds) -> Option<InspectedMessage> {
        let mut messages = self.by_key.iter();
        let (key, message) = messages.find(|(_, message)| message.id() == id)?;
        Some(self.inspected(key, &message.read(), delay))
    }

    /// When the oldest message was sent.
    pub(crate) fn oldest_sent_at(&self) -> Option<Millis> {
        self.oldest().map(|(sent_at, _)| sent_at)
    }

    /// See [`State::waiting_since`](crate::state::State::waiting_since).
    pub(crate) fn waiting_since(&self) -> Option<Millis> {
        let is_poison = |message: &StoredMessage| {
            matches!(self.order, Order::Standard(_)) && message.own_deliveries() >= RECEIVES_BEFORE_REQUEUE
        };
        let mut messages = self.by_key.iter().map(|(_, it)| it.read()).enumerate();
        let (_, message) = messages.find(|(skipped, it)| *skipped == MAX_POISON_MESSAGES || !is_poison(it))?;
        let moved_at = message.history().and_then(DeadLetterHistory::moved_at);
        Some(moved_at.unwrap_or(message.sent_at))
    }

    /// In a FIFO queue: when the last visibility timeout of the earlier messages of this message's group ends.
    fn group_locked_until(&self, key: MessageKey, message: &StoredMessage) -> Option<Millis> {
        let Order::Fifo { order, .. } = &self.order else {
            return None;
        };
        let earlier = order.in_flight(message.group()?).take_while(|it| *it < key);
        let ends = earlier.filter_map(|it| match self.by_key.get(it)?.visibility() {
            Visibility::InFlight { until } => Some(until),
            _ => None,
        });
        ends.max()
    }

    fn inspected(&self, key: MessageKey, message: &StoredMessage, delay: Seconds) -> InspectedMessage {
        InspectedMessage {
            key,
            id: message.id(),
            content: message.content,
            notification: message.notification().map(StoredNotification::unpacked),
            group_locked_until: self.group_locked_until(key, message),
            sent_at: message.sent_at,
            receive_count: message.receive_count,
            state: match message.visibility() {
                Visibility::Visible | Visibility::VisibleAtTheBack(_) => MessageState::Visible,
                Visibility::Delayed { until } => MessageState::DelayedUntil(until),
                Visibility::DelayedByQueue => MessageState::DelayedUntil(message.sent_at + delay),
                Visibility::InFlight { until } => MessageState::InFlightUntil(until),
            },
            message_group: message.group().map(|group| group.as_ref().to_owned()),
            sequence_number: match self.order {
                Order::Standard(_) => None,
                Order::Fifo { .. } => Some(SequenceNumber(key.0)),
            },
            dead_letter_source: message.dead_letter_source().map(|key| key.as_ref().clone()),
        }
    }
}
