//! The fields that only some stored messages have: the message group, and the data of notifications and dead letters.
//!
//! Most messages have none of them, or only a group, so these cases need no allocation, and the others are boxed. The
//! encoding is an `Option<OptionalFields>` whatever the layout in memory is. The notification and the history of a dead
//! letter are not part of it: snapshots and channels store them beside the message, and add them again after decoding.
//!
//! The [glossary](crate#glossary) explains *channel* and *notification*.

use std::sync::Arc;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::stored_message::DeadLetterHistory;
use super::stored_notification::StoredNotification;
use crate::collections::memory::allocation_bytes;
use crate::ids::{MessageId, QueueKey};

/// The optional fields of a message, in 16 bytes.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Optional {
    /// The message has only a message group, which needs no allocation.
    Group(Arc<str>),
    /// `None` for a message without any optional field.
    Other(Option<Box<Details>>),
}

/// The fields of a notification or a dead letter. Snapshots and channels store the notification and the history
/// separately.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Details {
    /// A notification without other optional fields, which is the most common case.
    Notification(StoredNotification),
    /// Any other combination. All three fields are `None` only while a notification is stored beside the message.
    Other {
        notification: Option<Box<StoredNotification>>,
        fields: Option<Box<OptionalFields>>,
        /// Present only if `fields` has a dead-letter source.
        history: Option<Box<DeadLetterHistory>>,
    },
}

impl Default for Details {
    fn default() -> Self {
        Details::Other { notification: None, fields: None, history: None }
    }
}

impl Details {
    fn fields_mut(&mut self) -> &mut OptionalFields {
        match self {
            Details::Notification(it) => {
                *self = Details::Other { notification: Some(Box::new(it.clone())), fields: None, history: None };
                self.fields_mut()
            }
            Details::Other { fields, .. } => fields.get_or_insert_default(),
        }
    }
}

/// The optional fields that are encoded with the message. A notification is encoded with this struct even if all its
/// fields are `None`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct OptionalFields {
    group: Option<Arc<str>>,
    /// For a dead letter: the queue from which it was moved.
    pub(super) dead_letter_source: Option<Arc<QueueKey>>,
    /// For a dead letter in a FIFO queue: the id that it had when it was moved there. Boxed, because it would double
    /// the size of this struct.
    pub(super) dead_letter_id: Option<Box<MessageId>>,
}

impl OptionalFields {
    fn of_group(group: Option<&Arc<str>>) -> Self {
        OptionalFields { group: group.cloned(), ..OptionalFields::default() }
    }
}

impl Optional {
    pub(super) fn of_group(group: Option<Arc<str>>) -> Self {
        group.map_or(Optional::Other(None), Optional::Group)
    }

    /// The value for a notification without its data. It is encoded as `Some` with empty fields, and not as `None`.
    pub(super) fn empty() -> Self {
        Optional::Other(Some(Box::default()))
    }

    /// Whether this is the value of [`Optional::empty`].
    pub(super) fn is_empty(&self) -> bool {
        self.details().is_some() && self.fields().is_none() && self.notification().is_none()
    }

    /// Chooses the layout for decoded fields. Equal fields always get the same layout, so that a restored message
    /// equals its original.
    fn of_fields(fields: OptionalFields) -> Self {
        if fields.dead_letter_source.is_none() && fields.dead_letter_id.is_none() {
            return fields.group.map_or_else(Optional::empty, Optional::Group);
        }
        Optional::boxed(fields)
    }

    fn boxed(fields: OptionalFields) -> Self {
        Optional::Other(Some(Box::new(Details::Other {
            notification: None,
            fields: Some(Box::new(fields)),
            history: None,
        })))
    }

    fn details(&self) -> Option<&Details> {
        match self {
            Optional::Group(_) => None,
            Optional::Other(details) => details.as_deref(),
        }
    }

    fn details_mut(&mut self) -> &mut Details {
        match self {
            Optional::Group(group) => {
                *self = Optional::boxed(OptionalFields::of_group(Some(group)));
                self.details_mut()
            }
            Optional::Other(details) => details.get_or_insert_default(),
        }
    }

    pub(super) fn fields(&self) -> Option<&OptionalFields> {
        match self.details()? {
            Details::Notification(_) => None,
            Details::Other { fields, .. } => fields.as_deref(),
        }
    }

    /// The fields, which are allocated if necessary. The caller must set at least one field, or equal messages would
    /// differ in layout.
    pub(super) fn fields_mut(&mut self) -> &mut OptionalFields {
        self.details_mut().fields_mut()
    }

    pub(super) fn group(&self) -> Option<&Arc<str>> {
        match self {
            Optional::Group(group) => Some(group),
            Optional::Other(_) => self.fields()?.group.as_ref(),
        }
    }

    pub(super) fn set_group(&mut self, group: Arc<str>) {
        match self.details() {
            Some(_) => self.fields_mut().group = Some(group),
            None => *self = Optional::Group(group),
        }
    }

    pub(super) fn notification(&self) -> Option<&StoredNotification> {
        match self.details()? {
            Details::Notification(it) => Some(it),
            Details::Other { notification, .. } => notification.as_deref(),
        }
    }

    pub(super) fn set_notification(&mut self, new: StoredNotification) {
        match self.details_mut() {
            Details::Other { notification, fields: Some(_), .. } => *notification = Some(Box::new(new)),
            details => *details = Details::Notification(new),
        }
    }

    pub(super) fn history(&self) -> Option<DeadLetterHistory> {
        match self.details()? {
            Details::Notification(_) => None,
            Details::Other { history, .. } => history.as_deref().copied(),
        }
    }

    /// Sets the history of a dead letter. The message must already have a dead-letter source.
    pub(super) fn set_history(&mut self, new: DeadLetterHistory) {
        debug_assert!(self.fields().is_some(), "only a dead letter has a history");
        if let Details::Other { history, .. } = self.details_mut() {
            *history = Some(Box::new(new));
        }
    }

    /// Drops the notification and the history, which are not encoded with the message.
    pub(super) fn drop_unencoded_fields(&mut self) {
        if self.details().is_some() {
            *self = Optional::of_fields(self.fields().cloned().unwrap_or_default());
        }
    }

    /// The approximate heap memory of the fields, without the names that the messages of a queue share.
    pub(super) fn memory_bytes(&self) -> usize {
        if self.details().is_none() {
            return 0;
        }
        let notification = self.notification();
        let boxes = self.fields().map_or(0, |fields| {
            let id = fields.dead_letter_id.as_deref().map_or(0, size_of_val);
            allocation_bytes(size_of_val(fields)) + id + allocation_bytes(notification.map_or(0, size_of_val))
        });
        allocation_bytes(size_of::<Details>())
            + boxes
            + self.history().map_or(0, |it| size_of_val(&it))
            + notification.map_or(0, StoredNotification::memory_bytes)
    }
}

impl Serialize for Optional {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match (self, self.fields()) {
            (Optional::Other(None), _) => serializer.serialize_none(),
            (_, Some(fields)) => serializer.serialize_some(fields),
            (_, None) => serializer.serialize_some(&OptionalFields::of_group(self.group())),
        }
    }
}

impl<'de> Deserialize<'de> for Optional {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let fields = Option::deserialize(deserializer)?;
        Ok(fields.map_or(Optional::Other(None), Optional::of_fields))
    }
}
