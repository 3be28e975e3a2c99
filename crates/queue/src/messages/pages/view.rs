//! Reads the messages of a page, whether they are open (plain structs) or packed (compressed columns).

use std::borrow::Cow;

use super::packed::PackedMessages;
use super::{PackedPart, Page, PageNumber, rank, split};
use crate::collections::key_set::keys_in;
use crate::ids::{MessageId, MessageKey};
use crate::message::ContentLocation;
use crate::messages::stored_message::StoredMessage;
use crate::time::Millis;

/// A reference to a stored message. Only [`read`](Self::read) can allocate.
#[derive(Clone, Copy)]
pub(crate) enum MessageView<'p> {
    Open(&'p StoredMessage),
    /// A packed table, the row of the message in it, and the key of the message.
    Packed(&'p PackedMessages, usize, MessageKey),
}

impl<'p> MessageView<'p> {
    /// The whole message, which is unpacked into a copy if need be.
    pub(crate) fn read(self) -> Cow<'p, StoredMessage> {
        match self {
            Self::Open(message) => Cow::Borrowed(message),
            Self::Packed(messages, row, key) => Cow::Owned(messages.unpack(row, key)),
        }
    }

    pub(crate) fn id(self) -> MessageId {
        match self {
            Self::Open(message) => message.id(),
            Self::Packed(messages, row, _) => messages.id(row),
        }
    }

    pub(crate) fn content(self) -> ContentLocation {
        match self {
            Self::Open(message) => message.content,
            Self::Packed(messages, row, _) => messages.contents()(row),
        }
    }

    /// The start of the retention period.
    pub(crate) fn sent_at(self) -> Millis {
        match self {
            Self::Open(message) => message.sent_at,
            Self::Packed(messages, row, _) => messages.sent_at(row),
        }
    }

    pub(crate) fn is_dead_letter(self) -> bool {
        match self {
            Self::Open(message) => message.dead_letter_source().is_some(),
            Self::Packed(messages, row, _) => messages.is_dead_letter(row),
        }
    }
}

impl Page {
    pub(super) fn view(&self, key: MessageKey) -> Option<MessageView<'_>> {
        let at = self.find(split(key).1)?;
        self.messages.get(at).map(MessageView::Open)
    }
}

impl PackedPart {
    pub(super) fn view(&self, key: MessageKey) -> Option<MessageView<'_>> {
        let (_, bit) = split(key);
        (self.live & bit != 0).then(|| MessageView::Packed(&self.messages, rank(self.rows, bit), key))
    }
}

/// Both parts of a page.
#[derive(Clone, Copy)]
pub(super) struct PageView<'p> {
    pub(super) number: PageNumber,
    pub(super) open: Option<&'p Page>,
    pub(super) packed: Option<&'p PackedPart>,
}

impl<'p> PageView<'p> {
    /// A bit for each existing key.
    fn occupied(self) -> u64 {
        self.open.map_or(0, |it| it.occupied) | self.packed.map_or(0, |it| it.live)
    }

    /// The messages of both parts, in the order of their keys.
    pub(super) fn messages(self) -> impl Iterator<Item = (MessageKey, MessageView<'p>)> {
        keys_in(self.number.0, self.occupied()).filter_map(move |key| {
            let open = self.open.and_then(|it| it.view(key));
            Some((key, open.or_else(|| self.packed?.view(key))?))
        })
    }

    /// The content locations, in the order of the keys. Each compaction of the log reads those of all messages, so the
    /// packed columns are looked up once for the page.
    pub(super) fn content_locations(self) -> impl Iterator<Item = ContentLocation> {
        let packed = self.packed.map(|it| it.messages.contents());
        self.messages().map(move |it| match (it.1, packed) {
            (MessageView::Packed(_, row, _), Some(contents)) => contents(row),
            (message, _) => message.content(),
        })
    }

    /// A copy in which all messages are open.
    pub(super) fn unpacked(self) -> Page {
        let occupied = self.occupied();
        let mut messages = Vec::with_capacity(occupied.count_ones() as usize);
        messages.extend(self.messages().map(|(_, it)| it.read().into_owned()));
        Page { occupied, messages: messages.into() }
    }
}
