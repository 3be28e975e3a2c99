//! Remembers the messages of a subscription whose last delivery attempt has failed, but which are not deleted yet. While
//! the dead-letter queue is full, such messages become visible again after each visibility timeout, and must not be posted
//! again. They are only in the leader's memory.

use std::collections::BTreeMap;

use zonemq_queue::ids::MessageId;
use zonemq_queue::time::Millis;

use crate::statistics::endpoint_events::GiveUpCause;

/// The longest retention period of a queue: 14 days.
const MAX_RETENTION_MILLIS: u64 = 14 * 24 * 60 * 60 * 1000;

/// The messages that were given up, ordered by the time at which they were sent.
#[derive(Debug, Default)]
pub(super) struct GivenUp(BTreeMap<(Millis, MessageId), GiveUpCause>);

impl GivenUp {
    /// Why a message was given up, if it was.
    pub(super) fn cause(&self, sent_at: Millis, id: MessageId) -> Option<GiveUpCause> {
        self.0.get(&(sent_at, id)).copied()
    }

    /// Adds a message, and forgets those that are so much older that they must have expired.
    pub(super) fn insert(&mut self, sent_at: Millis, id: MessageId, cause: GiveUpCause) {
        let has_expired = |(older, _): &(Millis, _)| older.0 + MAX_RETENTION_MILLIS < sent_at.0;
        while self.0.keys().next().is_some_and(has_expired) {
            self.0.pop_first();
        }
        self.0.insert((sent_at, id), cause);
    }

    pub(super) fn remove(&mut self, sent_at: Millis, id: MessageId) {
        self.0.remove(&(sent_at, id));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn given_up_message_is_forgotten_only_after_the_longest_retention() {
        let mut messages = GivenUp::default();
        messages.insert(Millis(0), MessageId(1), GiveUpCause::Overdue);
        messages.insert(Millis(MAX_RETENTION_MILLIS), MessageId(2), GiveUpCause::Overdue);
        assert!(messages.cause(Millis(0), MessageId(1)).is_some());
        messages.insert(Millis(MAX_RETENTION_MILLIS + 1), MessageId(3), GiveUpCause::Overdue);
        assert!(messages.cause(Millis(0), MessageId(1)).is_none());
        assert!(messages.cause(Millis(MAX_RETENTION_MILLIS), MessageId(2)).is_some());
    }
}
