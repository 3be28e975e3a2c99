//! Remembers the messages of a subscription whose last delivery attempt has failed, but which are not deleted yet. While
//! the dead-letter queue is full, such messages become visible again after each visibility timeout, and must not be posted
//! again. The set is only in the leader's memory.

use std::collections::BTreeSet;

use zonemq_queue::ids::MessageId;
use zonemq_queue::time::Millis;

/// The longest retention period of a queue: 14 days.
const MAX_RETENTION_MILLIS: u64 = 14 * 24 * 60 * 60 * 1000;

/// The messages that were given up, ordered by the time at which they were sent.
#[derive(Debug, Default)]
pub(super) struct GivenUp(BTreeSet<(Millis, MessageId)>);

impl GivenUp {
    pub(super) fn contains(&self, sent_at: Millis, id: MessageId) -> bool {
        self.0.contains(&(sent_at, id))
    }

    /// Adds a message, and forgets those that are so much older that they must have expired.
    pub(super) fn insert(&mut self, sent_at: Millis, id: MessageId) {
        let has_expired = |(older, _): &(Millis, _)| older.0 + MAX_RETENTION_MILLIS < sent_at.0;
        while self.0.first().is_some_and(has_expired) {
            self.0.pop_first();
        }
        self.0.insert((sent_at, id));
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
        messages.insert(Millis(0), MessageId(1));
        messages.insert(Millis(MAX_RETENTION_MILLIS), MessageId(2));
        assert!(messages.contains(Millis(0), MessageId(1)));
        messages.insert(Millis(MAX_RETENTION_MILLIS + 1), MessageId(3));
        assert!(!messages.contains(Millis(0), MessageId(1)));
        assert!(messages.contains(Millis(MAX_RETENTION_MILLIS), MessageId(2)));
    }
}
