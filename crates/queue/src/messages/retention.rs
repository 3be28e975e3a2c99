//! Retention: when messages expire.

use zonemq_bug_injection::{Bug, is_injected};

use super::stored_message::StoredMessage;
use super::{Messages, Order};
use crate::ids::MessageKey;
use crate::state::skipped_time::SkippedTime;
use crate::time::{Millis, Seconds};

impl Messages {
    /// Whether the message is in `older`: in a standard queue, a dead letter keeps its age.
    pub(super) fn keeps_its_age(&self, message: &StoredMessage) -> bool {
        matches!(self.order, Order::Standard(_)) && message.dead_letter_source().is_some()
    }

    pub(super) fn age(&mut self, key: MessageKey, message: &StoredMessage) {
        if self.keeps_its_age(message) {
            self.older.insert((message.sent_at, key));
        } else {
            self.aging.insert(key);
        }
    }

    /// The oldest message, if its retention period has ended, so that it must not be received any more.
    pub(crate) fn expired(
        &self,
        now: Millis,
        retention: Seconds,
        skipped: &SkippedTime,
    ) -> Option<MessageKey> {
        let (sent_at, key) = self.oldest()?;
        let is_expired =
            skipped.end_of(sent_at, retention) <= now && !is_injected(Bug::RetentionIgnored);
        is_expired.then_some(key)
    }

    /// The message that expires first, and when it was sent.
    pub(super) fn oldest(&self) -> Option<(Millis, MessageKey)> {
        let aging = self.aging.first().and_then(|key| {
            let message = self.by_key.get(key)?;
            Some((message.sent_at, key))
        });
        let older = self.older.first().copied();
        aging.into_iter().chain(older).min()
    }
}
