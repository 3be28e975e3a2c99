//! The messages of a queue by key, in pages of 64 consecutive keys.
//!
//! A backlog of millions of messages should take little memory, but a message must be cheap to change. So each page has
//! two parts, like the delta store and the compressed main store of a column store. Messages that were added or changed
//! lately are *open*: plain structs (`open.rs`). The others are *packed* into immutable, compressed columns
//! (`packed.rs`). A change moves only that message to the open part, and a removal only clears the bit of its row. When
//! half of the rows are unused, the others are opened and the packed part is freed.
//!
//! A queue may have 512 open messages, and one more for every 256 messages: 4,418 in a queue of a million. Beyond that,
//! pages are packed in round-robin order. A key is never both open and in a live packed row. Replicas differ in which
//! messages are open, so comparisons and hashes ignore that.
//!
//! Both parts of a page are shared with clones of the state until one of them changes a part. So a snapshot only copies
//! the lists of pages.

mod open;
mod packed;
mod view;

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};
use std::ops::Bound;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use zonemq_bug_injection::{Limit, limit};

use super::stored_message::{DeadLetterHistory, StoredMessage};
use crate::collections::key_set::{KEYS_IN_A_WORD, keys_in};
use crate::collections::memory::{MemoryCounter, tree_bytes};
use crate::ids::MessageKey;
use crate::message::ContentLocation;

pub(crate) use open::Page;
use packed::PackedMessages;
pub(crate) use view::MessageView;
use view::PageView;

/// The number of open messages that every queue may have. Small queues therefore never pack.
const OPEN_MESSAGES: usize = 512;
/// A queue may have one more open message for each this many messages, so that the messages in flight of a large queue
/// rarely cause packing.
const MESSAGES_PER_OPEN_MESSAGE: u64 = 256;

/// Messages by key. A page can have an open and a packed part. Empty parts are removed.
#[derive(Clone, Debug, Default)]
pub(crate) struct Pages {
    open: BTreeMap<PageNumber, Arc<Page>>,
    packed: BTreeMap<PageNumber, PackedPart>,
    /// The number of messages in all open parts.
    open_len: usize,
    /// The page that was packed last. Packing proceeds in round-robin order, so that no page stays open for ever, and
    /// no page is packed again and again.
    last_packed: PageNumber,
    totals: Totals,
    /// The memory of the open and packed parts, including the heap memory of open messages.
    memory: MemoryCounter,
}

/// The number of a page: message key divided by 64.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct PageNumber(u64);

/// The packed messages of a page. More than half of its rows are live.
#[derive(Clone, Debug)]
struct PackedPart {
    messages: Arc<PackedMessages>,
    /// A bit for each key that has a row.
    rows: u64,
    /// The bits of `rows` whose messages have been neither opened nor removed since the page was packed.
    live: u64,
}

/// Sums over all messages.
#[derive(Clone, Copy, Debug, Default)]
struct Totals {
    len: u64,
    content_bytes: u64,
    /// The number of messages with a [`DeadLetterHistory`].
    histories: usize,
}

impl Totals {
    fn add(&mut self, message: &StoredMessage) {
        self.len += 1;
        self.content_bytes += u64::from(message.content.length);
        self.histories += usize::from(message.history().is_some());
    }

    fn subtract(&mut self, message: &StoredMessage) {
        self.len -= 1;
        self.content_bytes -= u64::from(message.content.length);
        self.histories -= usize::from(message.history().is_some());
    }
}

impl PageNumber {
    pub(crate) fn of(key: MessageKey) -> PageNumber {
        PageNumber(key.0 / KEYS_IN_A_WORD)
    }
}

/// The page of a key, and a mask with the key's bit in the bitmaps of that page.
fn split(key: MessageKey) -> (PageNumber, u64) {
    (PageNumber::of(key), 1 << (key.0 % KEYS_IN_A_WORD))
}

/// The number of bits in `bits` below the single bit `bit`. This is the index of a key among the existing keys of a page.
fn rank(bits: u64, bit: u64) -> usize {
    (bits & (bit - 1)).count_ones() as usize
}

impl Pages {
    pub(crate) fn len(&self) -> u64 {
        self.totals.len
    }

    /// The number of messages that are packed.
    pub(crate) fn packed_len(&self) -> u64 {
        self.len() - self.open_len as u64
    }

    pub(crate) fn content_bytes(&self) -> u64 {
        self.totals.content_bytes
    }

    /// A view of a message, which reads single fields without unpacking the others.
    pub(crate) fn view(&self, key: MessageKey) -> Option<MessageView<'_>> {
        let number = PageNumber::of(key);
        let open = self.open.get(&number).and_then(|it| it.view(key));
        open.or_else(|| self.packed.get(&number)?.view(key))
    }

    pub(crate) fn get(&self, key: MessageKey) -> Option<Cow<'_, StoredMessage>> {
        self.view(key).map(MessageView::read)
    }

    /// Opens a message for a change. The caller must not add or remove optional fields, because their memory is counted:
    /// see [`add_fields`](Self::add_fields).
    pub(crate) fn get_mut(&mut self, key: MessageKey) -> Option<&mut StoredMessage> {
        let (number, bit) = split(key);
        if self.packed.get(&number).is_some_and(|it| it.live & bit != 0) {
            self.limit_open_messages(number);
            let message = self.take_packed(key)?;
            self.put_open(key, message);
        }
        let page = self.open.get_mut(&number)?;
        let at = page.find(bit)?;
        Arc::make_mut(page).messages.get_mut(at)
    }

    /// Lets `add` add optional fields to a message.
    pub(crate) fn add_fields(&mut self, key: MessageKey, add: impl FnOnce(&mut StoredMessage)) -> Option<()> {
        let mut totals = self.totals;
        let message = self.get_mut(key)?;
        let before = message.memory_bytes();
        totals.subtract(message);
        add(message);
        totals.add(message);
        let after = message.memory_bytes();
        self.totals = totals;
        self.memory.replace(before, after);
        Some(())
    }

    /// Inserts a message with a new key.
    pub(crate) fn insert(&mut self, key: MessageKey, message: StoredMessage) {
        let (number, bit) = split(key);
        self.limit_open_messages(number);
        let packed = self.packed.get(&number).map_or(0, |it| it.live);
        assert_eq!(packed & bit, 0, "a key is used once");
        self.totals.add(&message);
        self.put_open(key, message);
    }

    pub(crate) fn remove(&mut self, key: MessageKey) -> Option<StoredMessage> {
        let message = self.take_open(key).or_else(|| {
            self.limit_open_messages(PageNumber::of(key));
            self.take_packed(key)
        })?;
        self.totals.subtract(&message);
        Some(message)
    }

    fn put_open(&mut self, key: MessageKey, message: StoredMessage) {
        let (number, bit) = split(key);
        debug_assert!(
            self.packed.get(&number).is_none_or(|it| it.live & bit == 0),
            "a message is not both open and packed"
        );
        let page = self.open.entry(number).or_insert_with(|| {
            self.memory.add(Page::EMPTY_BYTES);
            Arc::default()
        });
        assert_eq!(page.occupied & bit, 0, "a key is used once");
        self.memory.add(message.memory_bytes());
        let capacity = page.messages.capacity();
        Arc::make_mut(page).insert(bit, message);
        self.memory.resize::<StoredMessage>(capacity, page.messages.capacity());
        self.open_len += 1;
    }

    fn take_open(&mut self, key: MessageKey) -> Option<StoredMessage> {
        let (number, bit) = split(key);
        let page = self.open.get_mut(&number)?;
        page.find(bit)?;
        debug_assert!(page.is_consistent(), "an open page has a message for each bit");
        let page = Arc::make_mut(page);
        let capacity = page.messages.capacity();
        let message = page.remove(bit)?;
        self.memory.subtract(message.memory_bytes());
        if page.messages.is_empty() {
            self.memory.resize::<StoredMessage>(capacity, 0);
            self.memory.subtract(Page::EMPTY_BYTES);
            self.open.remove(&number);
        } else {
            self.memory.resize::<StoredMessage>(capacity, page.messages.capacity());
        }
        self.open_len -= 1;
        Some(message)
    }

    /// Removes a message from the packed part of its page. Once half of the rows are unused, the remaining messages are
    /// opened and the packed part is freed.
    fn take_packed(&mut self, key: MessageKey) -> Option<StoredMessage> {
        let (number, bit) = split(key);
        let part = self.packed.get_mut(&number)?;
        let message = part.view(key)?.read().into_owned();
        part.live &= !bit;
        if 2 * part.live.count_ones() <= part.rows.count_ones() {
            let part = self.packed.remove(&number)?;
            self.memory.subtract(part.messages.memory_bytes());
            for key in keys_in(number.0, part.live) {
                debug_assert!(
                    part.view(key).is_some(),
                    "each live row has a message, or the rest of the page would be lost"
                );
                self.put_open(key, part.view(key)?.read().into_owned());
            }
        }
        Some(message)
    }

    /// Packs pages in round-robin order while too many messages are open. The page `in_use` is packed only if no other
    /// page has open messages.
    fn limit_open_messages(&mut self, in_use: PageNumber) {
        let share = usize::try_from(self.len() / MESSAGES_PER_OPEN_MESSAGE).unwrap_or(0);
        while self.open_len > limit(Limit::OpenMessages, OPEN_MESSAGES + share) {
            let later = (Bound::Excluded(self.last_packed), Bound::Unbounded);
            let candidates = self.open.range(later).chain(&self.open);
            let next = candidates.map(|(number, _)| *number).find(|it| *it != in_use);
            self.pack(next.unwrap_or(in_use));
        }
    }

    /// Packs every page. Tests do this between commands, to show that packing changes no result.
    pub(crate) fn pack_all(&mut self) {
        while let Some(&number) = self.open.keys().next() {
            self.pack(number);
        }
    }

    /// Merges the open and the packed messages of a page into a new packed part.
    fn pack(&mut self, number: PageNumber) {
        let Some(open) = self.open.get(&number) else {
            return;
        };
        self.open_len -= open.messages.len();
        self.memory.subtract(open.memory_bytes());
        let packed = self.packed.get(&number);
        self.memory.subtract(packed.map_or(0, |it| it.messages.memory_bytes()));
        let Some(page) = self.take_page(number) else {
            return;
        };
        debug_assert!(page.is_consistent(), "a page has a message for each bit");
        let part = PackedPart {
            messages: Arc::new(PackedMessages::new(page.iter(number))),
            rows: page.occupied,
            live: page.occupied,
        };
        self.memory.add(part.messages.memory_bytes());
        self.packed.insert(number, part);
        self.last_packed = number;
    }

    /// Removes both parts of a page, and returns all of its messages. The counters are left to the caller.
    fn take_page(&mut self, number: PageNumber) -> Option<Arc<Page>> {
        let open = self.open.remove(&number);
        let Some(packed) = self.packed.remove(&number) else {
            return open;
        };
        let page = PageView { number, open: open.as_deref(), packed: Some(&packed) };
        Some(Arc::new(page.unpacked()))
    }

    /// The pages from `first` on, in order, each with its open and its packed part.
    fn pages_from(&self, first: PageNumber) -> impl Iterator<Item = PageView<'_>> {
        let mut open = self.open.range(first..).peekable();
        let mut packed = self.packed.range(first..).peekable();
        std::iter::from_fn(move || {
            let numbers = [open.peek().map(|it| it.0), packed.peek().map(|it| it.0)];
            let number = *numbers.into_iter().flatten().min()?;
            Some(PageView {
                number,
                open: open.next_if(|it| *it.0 == number).map(|it| &**it.1),
                packed: packed.next_if(|it| *it.0 == number).map(|it| it.1),
            })
        })
    }

    /// All messages, in the order of their keys.
    pub(crate) fn iter(&self) -> impl Iterator<Item = (MessageKey, MessageView<'_>)> {
        self.pages_from(PageNumber(0)).flat_map(PageView::messages)
    }

    /// Where the contents of all messages are stored in the log, in the order of the keys.
    pub(crate) fn content_locations(&self) -> impl Iterator<Item = ContentLocation> {
        self.pages_from(PageNumber(0)).flat_map(PageView::content_locations)
    }

    /// The messages after this key, or all, in order.
    pub(crate) fn after(&self, key: Option<MessageKey>) -> impl Iterator<Item = (MessageKey, MessageView<'_>)> {
        let pages = self.pages_from(key.map_or(PageNumber(0), PageNumber::of));
        let messages = pages.flat_map(PageView::messages);
        messages.skip_while(move |(at, _)| key.is_some_and(|key| *at <= key))
    }

    /// The messages of one page, in order.
    pub(crate) fn on_page(&self, number: PageNumber) -> impl Iterator<Item = (MessageKey, MessageView<'_>)> {
        let page = PageView { number, open: self.open.get(&number).map(Arc::as_ref), packed: self.packed.get(&number) };
        page.messages()
    }

    /// All pages in order. They are unpacked, and freed, one at a time.
    pub(crate) fn into_pages(mut self) -> impl Iterator<Item = (PageNumber, Arc<Page>)> + Send {
        std::iter::from_fn(move || {
            let number = self.pages_from(PageNumber(0)).next()?.number;
            Some((number, self.take_page(number)?))
        })
    }

    /// The histories of dead letters, in the order of their keys. The iterator owns a clone of the pages.
    pub(crate) fn histories(&self) -> impl Iterator<Item = (MessageKey, DeadLetterHistory)> + Send + use<> {
        let pages = (self.totals.histories > 0).then(|| self.clone().into_pages());
        pages.into_iter().flatten().flat_map(|(number, page)| {
            let messages = page.iter(number);
            let histories = messages.filter_map(|(key, it)| Some((key, it.history()?)));
            histories.collect::<Vec<_>>()
        })
    }

    /// Appends a page from a snapshot, and returns its keys. `None` if the page is inconsistent or out of order.
    pub(crate) fn push_page(&mut self, number: PageNumber, page: Arc<Page>) -> Option<Vec<MessageKey>> {
        if !page.is_consistent() || self.pages_from(number).next().is_some() {
            return None;
        }
        // A damaged snapshot may have a page number whose keys would overflow.
        number.0.checked_mul(KEYS_IN_A_WORD)?;
        self.limit_open_messages(number);
        let keys = keys_in(number.0, page.occupied).collect();
        page.messages.iter().for_each(|it| self.totals.add(it));
        self.open_len += page.messages.len();
        self.memory.add(page.memory_bytes());
        self.open.insert(number, page);
        Some(keys)
    }

    /// The number of parts of pages that are not shared with a clone.
    #[cfg(test)]
    pub(super) fn own_parts(&self) -> usize {
        let open = self.open.values().map(Arc::strong_count);
        let packed = self.packed.values();
        let packed = packed.map(|it| Arc::strong_count(&it.messages));
        open.chain(packed).filter(|owners| *owners == 1).count()
    }

    /// The approximate memory of the messages, without the names that they share.
    pub(crate) fn memory_bytes(&self) -> usize {
        self.memory.bytes()
            + tree_bytes::<(PageNumber, usize)>(self.open.len())
            + tree_bytes::<(PageNumber, PackedPart)>(self.packed.len())
    }

    fn read_all(&self) -> impl Iterator<Item = (MessageKey, Cow<'_, StoredMessage>)> {
        self.iter().map(|(key, message)| (key, message.read()))
    }
}

impl PartialEq for Pages {
    fn eq(&self, other: &Self) -> bool {
        self.read_all().eq(other.read_all())
    }
}

impl Eq for Pages {}

impl Hash for Pages {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u64(self.len());
        self.read_all().for_each(|entry| entry.hash(state));
    }
}

#[cfg(test)]
mod tests;
