//! The fields of one message in the state. Its content stays in the log.
//!
//! The [glossary](crate#glossary) explains *dead letter*, *notification* and *rules*.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use zonemq_bug_injection::{Bug, is_injected};

use super::optional_fields::Optional;
use super::stored_notification::StoredNotification;
use super::visibility::{PackedVisibility, Visibility};
use crate::cluster::rules::RulesVersion;
use crate::ids::{MessageId, MessageKey, QueueId, QueueKey};
use crate::message::{ContentLocation, ReceivedMessage, SequenceNumber};
use crate::messages::identity::{self, Identity};
use crate::messages::receipt_handle::ReceiptHandle;
use crate::time::Millis;

/// A message as stored in the state, unless it is [packed](super::pages).
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct StoredMessage {
    id: MessageId,
    /// The secret from which the tokens of receipt handles are derived.
    pub(super) secret: u64,
    pub(crate) content: ContentLocation,
    visibility: PackedVisibility,
    /// The start of the retention period.
    pub(super) sent_at: Millis,
    /// When the message was first received. Only valid if `receive_count` is not 0, like `last_received_at`.
    pub(super) first_received_at: Millis,
    pub(super) last_received_at: Millis,
    pub(super) receive_count: u32,
    optional: Optional,
}

impl StoredMessage {
    /// A new message that was never received.
    pub(super) fn new(
        now: Millis,
        identity: Identity,
        content: ContentLocation,
        group: Option<Arc<str>>,
    ) -> StoredMessage {
        StoredMessage {
            id: identity.id,
            secret: identity.secret,
            content,
            visibility: PackedVisibility::Visible,
            sent_at: now,
            first_received_at: now,
            last_received_at: now,
            receive_count: 0,
            optional: Optional::of_group(group),
        }
    }

    /// A new message with the same content, for another queue.
    pub(super) fn moved(&self, now: Millis, identity: Identity) -> StoredMessage {
        let mut moved = StoredMessage::new(now, identity, self.content, self.group().cloned());
        if let Some(id) = self.dead_letter_id() {
            moved.set_dead_letter_id(id);
        }
        if let Some(notification) = self.notification() {
            moved.set_notification(notification.clone());
        }
        moved
    }

    pub(super) fn id(&self) -> MessageId {
        self.id
    }

    pub(crate) fn group(&self) -> Option<&Arc<str>> {
        self.optional.group()
    }

    pub(crate) fn dead_letter_source(&self) -> Option<&Arc<QueueKey>> {
        self.optional.fields()?.dead_letter_source.as_ref()
    }

    pub(super) fn dead_letter_id(&self) -> Option<MessageId> {
        self.optional.fields()?.dead_letter_id.as_deref().copied()
    }

    pub(super) fn notification(&self) -> Option<&StoredNotification> {
        self.optional.notification()
    }

    pub(super) fn set_notification(&mut self, notification: StoredNotification) {
        self.optional.set_notification(notification);
    }

    /// The data from the message's previous queues. `None` unless it became a dead letter under rules 3 or later.
    pub(super) fn history(&self) -> Option<DeadLetterHistory> {
        self.optional.history()
    }

    /// Sets the data from previous queues. The message must already have a dead-letter source.
    pub(super) fn set_history(&mut self, history: DeadLetterHistory) {
        self.optional.set_history(history);
    }

    /// Drops the notification and the history, which are not encoded with the message.
    pub(super) fn drop_unencoded_fields(&mut self) {
        self.optional.drop_unencoded_fields();
    }

    /// Whether this is a notification without other optional fields whose envelope data is detached:
    /// `drop_unencoded_fields` has removed that data, or it is not yet added after decoding.
    pub(super) fn is_detached_notification(&self) -> bool {
        self.optional.is_empty()
    }

    pub(super) fn mark_detached_notification(&mut self) {
        self.optional = Optional::empty();
    }

    /// How often the current queue has delivered the message, without the deliveries by previous queues.
    pub(super) fn own_deliveries(&self) -> u32 {
        let history = self.history();
        let history = history.filter(|_| !is_injected(Bug::ReceivesElsewhereCount));
        self.receive_count.saturating_sub(history.map_or(0, |it| it.receive_count))
    }

    /// When the message was first sent, as shown to receivers.
    pub(super) fn first_sent_at(&self) -> Millis {
        match self.history() {
            Some(history) if history.moved_at().is_none() => history.sent_at,
            Some(_) | None => self.sent_at,
        }
    }

    pub(super) fn visibility(&self) -> Visibility {
        self.visibility.into()
    }

    pub(super) fn set_visibility(&mut self, visibility: Visibility) {
        self.visibility = visibility.into();
    }

    /// The approximate heap memory of the optional fields, in bytes.
    pub(super) fn memory_bytes(&self) -> usize {
        self.optional.memory_bytes()
    }

    pub(super) fn set_group(&mut self, group: Arc<str>) {
        self.optional.set_group(group);
    }

    pub(super) fn set_dead_letter_source(&mut self, source: Arc<QueueKey>) {
        self.optional.fields_mut().dead_letter_source = Some(source);
    }

    /// Sets the deduplication id of a dead letter in a FIFO queue.
    pub(super) fn set_dead_letter_id(&mut self, id: MessageId) {
        self.optional.fields_mut().dead_letter_id = Some(Box::new(id));
    }

    /// An upper estimate of the encoded size.
    pub(super) fn encoded_bytes(&self) -> usize {
        let group = self.group().map_or(0, |group| group.len());
        let source = self.dead_letter_source().map_or(0, |key| key.account.len() + key.region.len() + key.name.len());
        // The longest variable-length encoding of each field: 17 bytes for an id, 9 for a `u64` and 5 for a `u32`.
        17 + 3 * 9 + 2 * 5 + 10 + 4 * 9 + 5 + 1 + 2 * 3 + group + 4 + source + 18
    }

    /// Whether the delivery that the handle names is the latest one, and still in flight.
    pub(super) fn is_delivery_in_flight(&self, handle: &ReceiptHandle) -> bool {
        let is_current = handle.receive_count == self.receive_count || is_injected(Bug::OldHandleWorks);
        matches!(self.visibility(), Visibility::InFlight { .. }) && is_current
    }

    /// The latest delivery of the message.
    pub(super) fn as_received(
        &self,
        queue: QueueId,
        key: MessageKey,
        sequence_number: Option<SequenceNumber>,
    ) -> ReceivedMessage<ContentLocation> {
        ReceivedMessage {
            id: self.id,
            receipt_handle: ReceiptHandle {
                queue,
                message: key,
                receive_count: self.receive_count,
                token: identity::token(self.secret, self.receive_count),
            },
            content: self.content,
            sent_at: self.first_sent_at(),
            first_received_at: self.first_received_at,
            receive_count: self.receive_count,
            message_group: self.group().map(|group| group.as_ref().to_owned()),
            sequence_number,
            dead_letter_source: self.dead_letter_source().map(|key| key.as_ref().clone()),
            dead_letter_id: self.dead_letter_id(),
        }
    }
}

/// Data of a dead letter from its previous queues.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct DeadLetterHistory {
    /// Deliveries by previous queues. ApproximateReceiveCount includes them, the redrive policy of the current queue
    /// does not.
    pub(super) receive_count: u32,
    /// One of two times, in one field because the encoding cannot change. Without the bit [`IS_TIME_OF_MOVE`], this is
    /// when the message was first sent. With the bit, it is when the message became a dead letter, and the message's
    /// own `sent_at` is still its first send time.
    pub(super) sent_at: Millis,
}

/// See [`DeadLetterHistory::sent_at`].
const IS_TIME_OF_MOVE: u64 = 1 << 63;

impl DeadLetterHistory {
    /// The history of a message that becomes a dead letter now, and was first sent at `sent_at`. `letter.sent_at` must
    /// already be the start of its retention period in the dead-letter queue.
    pub(super) fn new(letter: &StoredMessage, sent_at: Millis, now: Millis, rules: RulesVersion) -> DeadLetterHistory {
        // If the letter itself still has its first send time, the field is free for the time of the move.
        let is_field_free = letter.sent_at == sent_at && rules.records_dead_letter_arrival();
        DeadLetterHistory {
            receive_count: letter.receive_count,
            sent_at: if is_field_free { Millis(now.0 | IS_TIME_OF_MOVE) } else { sent_at },
        }
    }

    /// When the message became a dead letter. `None` if its retention period began with the move, or if the move was
    /// before rules 14.
    pub(super) fn moved_at(self) -> Option<Millis> {
        self.sent_at.0.checked_sub(IS_TIME_OF_MOVE).map(Millis)
    }
}
