//! The open part of a page: messages as plain structs, which can be changed. Snapshots encode all pages in this form.
//!
//! The [glossary](crate#glossary) explains *notification*.

use std::collections::VecDeque;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::{PageNumber, rank};
use crate::collections::key_set::keys_in;
use crate::collections::memory::{allocation_bytes, arc_bytes};
use crate::ids::MessageKey;
use crate::message::ContentLocation;
use crate::messages::stored_message::StoredMessage;
use crate::topics::subscription::Notification;

/// Messages among 64 consecutive keys.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Page {
    /// A bit for each existing key.
    pub(super) occupied: u64,
    /// One message for each bit of `occupied`, in the order of the keys. Most are added at the back, and removed from the
    /// front.
    pub(super) messages: VecDeque<StoredMessage>,
}

/// A clone has the same capacity, so that the memory estimate of a queue does not depend on when it was cloned.
impl Clone for Page {
    fn clone(&self) -> Page {
        let mut messages = VecDeque::with_capacity(self.messages.capacity());
        messages.extend(self.messages.iter().cloned());
        Page { occupied: self.occupied, messages }
    }
}

impl Page {
    pub(crate) fn content_locations(&self) -> impl Iterator<Item = ContentLocation> + '_ {
        self.messages.iter().map(|message| message.content)
    }

    pub(super) fn iter(&self, number: PageNumber) -> impl Iterator<Item = (MessageKey, &StoredMessage)> {
        keys_in(number.0, self.occupied).zip(&self.messages)
    }

    /// The data of notifications on this page.
    pub(crate) fn notifications(&self, number: PageNumber) -> Vec<(MessageKey, Arc<Notification>)> {
        let messages = self.iter(number);
        let found = messages.filter_map(|(key, it)| Some((key, it.notification()?.unpacked())));
        found.collect()
    }

    /// Whether the page is consistent and not empty.
    pub(super) fn is_consistent(&self) -> bool {
        self.occupied != 0 && self.messages.len() == self.occupied.count_ones() as usize
    }

    /// The index of the message with this bit.
    pub(super) fn find(&self, bit: u64) -> Option<usize> {
        (self.occupied & bit != 0).then(|| rank(self.occupied, bit))
    }

    /// Inserts a message whose bit is not set.
    pub(super) fn insert(&mut self, bit: u64, message: StoredMessage) {
        debug_assert_eq!(self.occupied & bit, 0, "the key is new");
        let at = rank(self.occupied, bit);
        if self.messages.len() == self.messages.capacity() {
            // The capacity doubles, beginning with 4, but never exceeds the 64 keys of a page.
            let len = self.messages.len();
            let spare = len.max(4).min(64 - len);
            self.messages.reserve_exact(spare);
        }
        self.occupied |= bit;
        self.messages.insert(at, message);
    }

    pub(super) fn remove(&mut self, bit: u64) -> Option<StoredMessage> {
        let at = self.find(bit)?;
        self.occupied &= !bit;
        let message = self.messages.remove(at)?;
        if self.messages.len() < self.messages.capacity() / 2 {
            self.messages.shrink_to_fit();
        }
        Some(message)
    }

    /// The memory of the page and of the allocations of its messages.
    pub(super) fn memory_bytes(&self) -> usize {
        let allocations = self.messages.iter().map(StoredMessage::memory_bytes);
        Self::EMPTY_BYTES
            + allocation_bytes(self.messages.capacity() * size_of::<StoredMessage>())
            + allocations.sum::<usize>()
    }

    /// The memory of a page without room for messages.
    pub(super) const EMPTY_BYTES: usize = arc_bytes(size_of::<Page>());

    /// An upper estimate of the encoded size.
    pub(crate) fn size_bytes(&self) -> usize {
        let messages = self.messages.iter().map(StoredMessage::encoded_bytes);
        32 + messages.sum::<usize>()
    }
}
