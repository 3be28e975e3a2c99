//! Notifications: messages that a topic delivered to the queue.
//!
//! The [glossary](crate#glossary) explains *notification*.

use std::sync::Arc;

use super::stored_notification::StoredNotification;
use super::{Messages, StoredMessage};
use crate::cluster::rules::RulesVersion;
use crate::command::{Notified, Outcome};
use crate::ids::{QueueId, SubscriptionId};
use crate::message::{ContentLocation, LoggedMessage, ReceivedMessage, SequenceNumber};
use crate::time::{Millis, Seconds};
use crate::topics::published::Published;

impl Messages {
    /// Adds a message of a topic, and returns its sequence number. `notification` is `None` for raw delivery, which has
    /// no envelope.
    pub(crate) fn notify(
        &mut self,
        now: Millis,
        delay: Seconds,
        copy: LoggedMessage,
        group: Option<&str>,
        notification: Option<(&Published, SubscriptionId)>,
        rules: RulesVersion,
    ) -> SequenceNumber {
        let group = group.map(Arc::from);
        let mut message = StoredMessage::new(now, copy.identity, copy.content, group);
        if let Some((published, subscription)) = notification {
            let notification = StoredNotification::of_copy(published, subscription, &mut self.origins);
            message.set_notification(notification);
        }
        self.insert(now, self.delay_of(now, delay, rules), message)
    }

    /// The result of a receive, with the data of notifications if there are any.
    pub(crate) fn with_notifications(
        &self,
        received: Vec<ReceivedMessage<ContentLocation>>,
    ) -> Outcome<ContentLocation> {
        let has_notification = |message: &ReceivedMessage<ContentLocation>| {
            let stored = self.by_key.get(message.receipt_handle.message);
            stored.is_some_and(|stored| stored.notification().is_some())
        };
        if received.iter().any(has_notification) {
            Outcome::Notified(self.notified(received))
        } else {
            Outcome::Received(received)
        }
    }

    /// See [`State::visible_sent_by`](crate::state::State::visible_sent_by).
    pub(crate) fn visible_sent_by(&self, queue: QueueId, time: Millis, max: usize) -> Vec<Notified<ContentLocation>> {
        let old = self.by_key.iter().take_while(|(_, it)| it.sent_at() <= time);
        let visible = old.filter(|(key, _)| self.visible_message(*key).is_some());
        let messages = visible.take(max).map(|(key, _)| self.delivery(queue, key));
        self.notified(messages.collect())
    }

    /// Received messages with the data of notifications.
    pub(crate) fn notified(&self, received: Vec<ReceivedMessage<ContentLocation>>) -> Vec<Notified<ContentLocation>> {
        let notification = |message: &ReceivedMessage<ContentLocation>| {
            let stored = self.by_key.get(message.receipt_handle.message)?;
            stored.notification().map(StoredNotification::unpacked)
        };
        let notified = received.into_iter().map(|message| Notified { notification: notification(&message), message });
        notified.collect()
    }
}
