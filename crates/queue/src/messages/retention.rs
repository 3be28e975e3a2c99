//! Retention: finds the message that expires next.
//!
//! Most messages expire in the order of their keys. Dead letters in a standard queue do not, because they keep the age
//! that they had in their source queue. They have an index by age, which lists only the oldest dead letter of each page
//! of 64 keys. When that letter is removed, its page is scanned for the next one.
//!
//! The [glossary](crate#glossary) explains *dead letter*.

use zonemq_bug_injection::{Bug, is_injected};

use super::pages::{PageNumber, Pages};
use super::stored_message::StoredMessage;
use super::{Messages, Order};
use crate::collections::paged_map::PagedMap;
use crate::collections::paged_set::PagedSet;
use crate::ids::MessageKey;
use crate::state::skipped_time::SkippedTime;
use crate::time::{Millis, Seconds};

/// The index by age of the dead letters in a standard queue.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct DeadLettersByAge {
    /// The send time and key of the oldest dead letter of each page.
    by_age: PagedSet<(Millis, MessageKey)>,
    /// The same entries as in `by_age`, by page.
    by_page: PagedMap<PageNumber, (Millis, MessageKey)>,
    /// The number of all dead letters, listed or not.
    len: u64,
}

impl DeadLettersByAge {
    pub(super) fn len(&self) -> u64 {
        self.len
    }

    fn insert(&mut self, sent_at: Millis, key: MessageKey) {
        self.len += 1;
        let page = PageNumber::of(key);
        if self.by_page.get(&page).is_none_or(|it| (sent_at, key) < *it) {
            self.set_oldest(page, Some((sent_at, key)));
        }
    }

    /// Removes a dead letter from the index. It must already have been removed from `messages`.
    pub(super) fn remove(&mut self, key: MessageKey, messages: &Pages) {
        self.len -= 1;
        let page = PageNumber::of(key);
        if self.by_page.get(&page).is_some_and(|(_, it)| *it == key) {
            let letters = messages.on_page(page).filter(|(_, it)| it.is_dead_letter());
            self.set_oldest(page, letters.map(|(key, it)| (it.sent_at(), key)).min());
        }
    }

    fn set_oldest(&mut self, page: PageNumber, oldest: Option<(Millis, MessageKey)>) {
        let before = match oldest {
            Some(letter) => {
                self.by_age.insert(letter);
                self.by_page.insert(page, letter)
            }
            None => self.by_page.remove(&page),
        };
        if let Some(letter) = before {
            self.by_age.remove(&letter);
        }
    }

    pub(super) fn memory_bytes(&self) -> usize {
        debug_assert_eq!(self.by_age.len(), self.by_page.len(), "both indexes list one letter for each page");
        self.by_age.memory_bytes() + self.by_page.memory_bytes()
    }
}

impl Messages {
    /// Whether the message is in `dead_letters_by_age`: in a standard queue, a dead letter keeps its age.
    pub(super) fn keeps_its_age(&self, message: &StoredMessage) -> bool {
        matches!(self.order, Order::Standard(_)) && message.dead_letter_source().is_some()
    }

    /// Adds a message to the index by which it expires.
    pub(super) fn index_by_age(&mut self, key: MessageKey, message: &StoredMessage) {
        if self.keeps_its_age(message) {
            self.dead_letters_by_age.insert(message.sent_at, key);
        } else {
            self.by_arrival.insert(key);
        }
    }

    /// The oldest message, if its retention period has ended, so that it must not be received any more.
    pub(crate) fn expired(&self, now: Millis, retention: Seconds, skipped: &SkippedTime) -> Option<MessageKey> {
        let (sent_at, key) = self.oldest()?;
        let is_expired = skipped.end_of(sent_at, retention) <= now && !is_injected(Bug::RetentionIgnored);
        is_expired.then_some(key)
    }

    /// The message that expires first, and when it was sent.
    pub(super) fn oldest(&self) -> Option<(Millis, MessageKey)> {
        let by_arrival = self.by_arrival.first();
        debug_assert!(by_arrival.is_none_or(|key| self.by_key.view(key).is_some()), "an aging message is in the queue");
        let by_arrival = by_arrival.and_then(|key| Some((self.by_key.view(key)?.sent_at(), key)));
        let dead_letters_by_age = self.dead_letters_by_age.by_age.first().copied();
        by_arrival.into_iter().chain(dead_letters_by_age).min()
    }
}
