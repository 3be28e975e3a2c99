//! The messages of a queue by key, in pages of 64.
//!
//! A page is shared with clones of the state until one of them changes it. So a snapshot only copies the list of
//! pages, and later commands copy the pages that they change.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::stored_message::StoredMessage;
use super::stored_notification::StoredNotification;
use crate::collections::key_set::{KEYS_IN_A_WORD, keys_in};
use crate::collections::memory::{MemoryCounter, arc_bytes, tree_bytes};
use crate::ids::MessageKey;
use crate::message::ContentLocation;
use crate::topics::subscription::Notification;

/// Messages by key. Empty pages are removed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Pages {
    by_number: BTreeMap<PageNumber, Arc<Page>>,
    len: u64,
    content_bytes: u64,
    /// The capacity of all pages, and the allocations of their messages.
    memory: MemoryCounter,
}

/// The number of a page: message key divided by 64.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct PageNumber(u64);

/// The messages with 64 consecutive keys.
#[derive(Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Page {
    /// A bit for each existing key.
    occupied: u64,
    /// In the order of their keys. Most are added at the back, and removed from the front.
    messages: VecDeque<StoredMessage>,
}

/// A copy has the same capacity, so that the memory of a queue does not depend on its clones.
impl Clone for Page {
    fn clone(&self) -> Page {
        let mut messages = VecDeque::with_capacity(self.messages.capacity());
        messages.extend(self.messages.iter().cloned());
        Page {
            occupied: self.occupied,
            messages,
        }
    }
}

fn split(key: MessageKey) -> (PageNumber, u64) {
    let bit = 1 << (key.0 % KEYS_IN_A_WORD);
    (PageNumber(key.0 / KEYS_IN_A_WORD), bit)
}

impl Page {
    pub(crate) fn content_locations(&self) -> impl Iterator<Item = ContentLocation> + '_ {
        self.messages.iter().map(|message| message.content)
    }

    /// The data of notifications on this page.
    pub(super) fn notifications(&self, number: PageNumber) -> Vec<(MessageKey, Arc<Notification>)> {
        let messages = keys_in(number.0, self.occupied).zip(&self.messages);
        let found = messages.filter_map(|(key, it)| Some((key, it.notification()?.unpacked())));
        found.collect()
    }

    /// Whether the page is consistent and not empty.
    fn is_sound(&self) -> bool {
        self.occupied != 0 && self.messages.len() == self.occupied.count_ones() as usize
    }

    /// The index of the message with this bit, or where it would be inserted.
    fn rank(&self, bit: u64) -> usize {
        (self.occupied & (bit - 1)).count_ones() as usize
    }

    fn find(&self, bit: u64) -> Option<usize> {
        (self.occupied & bit != 0).then(|| self.rank(bit))
    }

    /// Inserts a message whose bit is not set.
    fn insert(&mut self, bit: u64, message: StoredMessage) {
        let at = self.rank(bit);
        if self.messages.len() == self.messages.capacity() {
            // Doubles, but ends at exactly 64.
            let len = self.messages.len();
            let spare = len.max(4).min(64 - len);
            self.messages.reserve_exact(spare);
        }
        self.occupied |= bit;
        self.messages.insert(at, message);
    }

    fn remove(&mut self, bit: u64) -> Option<StoredMessage> {
        let at = self.find(bit)?;
        self.occupied &= !bit;
        let message = self.messages.remove(at)?;
        if self.messages.len() < self.messages.capacity() / 2 {
            self.messages.shrink_to_fit();
        }
        Some(message)
    }

    /// An upper estimate of the encoded size.
    pub(super) fn size_bytes(&self) -> usize {
        let messages = self.messages.iter().map(StoredMessage::encoded_bytes);
        32 + messages.sum::<usize>()
    }
}

impl Pages {
    pub(crate) fn len(&self) -> u64 {
        self.len
    }

    pub(crate) fn content_bytes(&self) -> u64 {
        self.content_bytes
    }

    pub(crate) fn get(&self, key: MessageKey) -> Option<&StoredMessage> {
        let (number, bit) = split(key);
        let page = self.by_number.get(&number)?;
        page.messages.get(page.find(bit)?)
    }

    /// The caller must not add or remove optional fields, because their memory is counted.
    pub(crate) fn get_mut(&mut self, key: MessageKey) -> Option<&mut StoredMessage> {
        let (number, bit) = split(key);
        let page = self.by_number.get_mut(&number)?;
        let at = page.find(bit)?;
        Arc::make_mut(page).messages.get_mut(at)
    }

    pub(super) fn set_notification(
        &mut self,
        key: MessageKey,
        notification: StoredNotification,
    ) -> Option<()> {
        let message = self.get_mut(key)?;
        let before = message.memory_bytes();
        message.set_notification(notification);
        let after = message.memory_bytes();
        self.memory.replace(before, after);
        Some(())
    }

    /// Inserts a message with a new key.
    pub(crate) fn insert(&mut self, key: MessageKey, message: StoredMessage) {
        let (number, bit) = split(key);
        let page = self.by_number.entry(number).or_default();
        assert_eq!(page.occupied & bit, 0, "a key is used once");
        self.content_bytes += u64::from(message.content.length);
        self.memory.add(message.memory_bytes());
        let capacity = page.messages.capacity();
        Arc::make_mut(page).insert(bit, message);
        self.memory
            .resize::<StoredMessage>(capacity, page.messages.capacity());
        self.len += 1;
    }

    pub(crate) fn remove(&mut self, key: MessageKey) -> Option<StoredMessage> {
        let (number, bit) = split(key);
        let page = self.by_number.get_mut(&number)?;
        page.find(bit)?;
        let page = Arc::make_mut(page);
        let capacity = page.messages.capacity();
        let message = page.remove(bit)?;
        self.memory.subtract(message.memory_bytes());
        if page.messages.is_empty() {
            self.memory.resize::<StoredMessage>(capacity, 0);
            self.by_number.remove(&number);
        } else {
            self.memory
                .resize::<StoredMessage>(capacity, page.messages.capacity());
        }
        self.len -= 1;
        self.content_bytes -= u64::from(message.content.length);
        Some(message)
    }

    /// In order.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (MessageKey, &StoredMessage)> {
        self.by_number
            .iter()
            .flat_map(|(number, page)| keys_in(number.0, page.occupied).zip(&page.messages))
    }

    /// The messages after this key, or all, in order.
    pub(crate) fn after(
        &self,
        key: Option<MessageKey>,
    ) -> impl Iterator<Item = (MessageKey, &StoredMessage)> {
        let first = key.map_or(PageNumber(0), |key| split(key).0);
        let pages = self.by_number.range(first..);
        let messages =
            pages.flat_map(|(number, page)| keys_in(number.0, page.occupied).zip(&page.messages));
        messages.skip_while(move |(at, _)| key.is_some_and(|key| *at <= key))
    }

    /// All pages in order.
    pub(crate) fn into_pages(self) -> impl Iterator<Item = (PageNumber, Arc<Page>)> + Send {
        self.by_number.into_iter()
    }

    /// Appends a page and returns its keys. `None` if the page is inconsistent or out of order.
    pub(crate) fn push_page(
        &mut self,
        number: PageNumber,
        page: Arc<Page>,
    ) -> Option<Vec<MessageKey>> {
        let last = self.by_number.last_key_value().map(|(last, _)| *last);
        if !page.is_sound() || last.is_some_and(|last| last >= number) {
            return None;
        }
        number.0.checked_mul(KEYS_IN_A_WORD)?;
        let keys = keys_in(number.0, page.occupied).collect();
        self.len += page.messages.len() as u64;
        let lengths = page
            .content_locations()
            .map(|location| u64::from(location.length));
        self.content_bytes += lengths.sum::<u64>();
        let allocations = page.messages.iter().map(StoredMessage::memory_bytes);
        self.memory.add(allocations.sum());
        self.memory
            .resize::<StoredMessage>(0, page.messages.capacity());
        self.by_number.insert(number, page);
        Some(keys)
    }

    /// The number of pages that are shared with a clone.
    #[cfg(test)]
    pub(super) fn shared_pages(&self) -> usize {
        let pages = self.by_number.values();
        pages.filter(|page| Arc::strong_count(page) > 1).count()
    }

    /// The approximate memory of the messages, without the names that they share.
    pub(crate) fn memory_bytes(&self) -> usize {
        let pages = self.by_number.len();
        self.memory.bytes()
            + pages * arc_bytes(size_of::<Page>())
            + tree_bytes::<(PageNumber, usize)>(pages)
    }
}

#[cfg(test)]
mod tests;
