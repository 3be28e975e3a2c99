//! Messages that have left their queue for another queue, and are put back if the destination refuses them.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::delays::Delay;
use super::stored_message::DeadLetterHistory;
use super::stored_notification::StoredNotification;
use super::{Messages, StoredMessage};
use crate::ids::{MessageId, MessageKey};
use crate::message::ContentLocation;
use crate::time::Millis;
use crate::topics::subscription::Notification;

/// A message outside of any queue, with all data that is needed to put it back.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Removed {
    key: MessageKey,
    message: StoredMessage,
    /// When the retention period began in the queue that the message has left.
    retention_start: Millis,
    history: Option<DeadLetterHistory>,
    /// The data of the SNS envelope, which the encoding of `message` does not include.
    notification: Option<Arc<Notification>>,
}

impl Removed {
    pub(crate) fn key(&self) -> MessageKey {
        self.key
    }

    pub(crate) fn id(&self) -> MessageId {
        self.message.id()
    }

    pub(crate) fn group(&self) -> Option<&str> {
        self.message.group().map(|group| &**group)
    }

    pub(crate) fn content(&self) -> ContentLocation {
        self.message.content
    }

    /// Replaces the location of the content, after it has been copied to the log of another Raft group.
    pub(crate) fn stored_at(mut self, content: ContentLocation) -> Removed {
        self.message.content = content;
        self
    }

    /// An upper estimate of the encoded size.
    pub(crate) fn encoded_bytes(&self) -> usize {
        let notification = self.notification.as_deref();
        40 + self.message.encoded_bytes() + notification.map_or(0, Notification::size_bytes)
    }
}

impl Messages {
    /// Removes a message, to be moved to another queue.
    pub(crate) fn take(&mut self, key: MessageKey) -> Option<Removed> {
        let removed = self.copy(key)?;
        self.remove(key);
        Some(removed)
    }

    /// A message as [`take`](Self::take) returns it, without removing it from the queue.
    pub(super) fn copy(&self, key: MessageKey) -> Option<Removed> {
        let mut message = self.by_key.get(key)?.into_owned();
        let history = message.history();
        let retention_start = message.sent_at;
        let notification = message.notification().map(StoredNotification::unpacked);
        // In the next queue, the original send time counts.
        message.sent_at = message.first_sent_at();
        message.drop_unencoded_fields();
        Some(Removed { key, message, retention_start, history, notification })
    }

    /// Converts a message that arrives from a queue into the form in which this queue stores it.
    pub(super) fn adopt(&mut self, removed: Removed) -> StoredMessage {
        let mut message = removed.message;
        if let Some(notification) = removed.notification {
            let stored = StoredNotification::new(&notification, &mut self.origins, |it| Arc::new(it.clone()));
            message.set_notification(stored);
        }
        message
    }

    /// Makes a message visible again under its old key. In a FIFO queue, it thus precedes the later messages of its
    /// group.
    pub(crate) fn put_back(&mut self, now: Millis, removed: Removed) {
        let key = removed.key;
        let history = removed.history;
        let retention_start = removed.retention_start;
        let mut message = self.adopt(removed);
        message.sent_at = retention_start;
        if let Some(history) = history {
            message.set_history(history);
        }
        self.insert_as(key, now, Delay::None, message);
    }
}
