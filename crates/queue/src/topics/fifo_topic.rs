//! Sequence numbers and deduplication of FIFO topics.
//!
//! The [glossary](crate#glossary) explains *batch* and *work budget*.

use crate::ids::MessageId;
use crate::message::{SentMessage, SequenceNumber};
use crate::messages::deduplication::{Accepted, Deduplication, DeduplicationKey};
use crate::state::work_budget::WorkBudget;
use crate::time::Millis;

/// The sequence numbers and deduplication memory of a FIFO topic.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct TopicOrder {
    next: u64,
    deduplication: Deduplication,
}

/// The result of publishing a message to a FIFO topic.
pub(crate) enum Admission {
    New(SentMessage),
    /// The message is a duplicate. This is the reply to its original.
    Duplicate(SentMessage),
}

impl TopicOrder {
    /// An order without deduplication ids, whose next sequence number is `next`.
    pub(super) fn from(next: u64) -> TopicOrder {
        TopicOrder { next, deduplication: Deduplication::default() }
    }

    /// Skips this many sequence numbers, after a backup was restored.
    pub(crate) fn skip(&mut self, numbers: u64) {
        self.next += numbers;
    }

    pub(super) fn deduplication(&self) -> &Deduplication {
        &self.deduplication
    }

    pub(super) fn restore(&mut self, accepted: Accepted) -> Option<()> {
        self.deduplication.restore(accepted)
    }

    /// The next sequence number, and the deduplication memory.
    pub(super) fn into_parts(self) -> (u64, Deduplication) {
        (self.next, self.deduplication)
    }

    /// Drops deduplication ids that have expired, as far as the work budget of the batch allows.
    pub(crate) fn advance(&mut self, now: Millis, budget: &mut WorkBudget) {
        self.deduplication.advance(now, budget);
    }

    /// Assigns a sequence number, unless the message is a duplicate.
    pub(crate) fn admit(&mut self, now: Millis, key: DeduplicationKey, message: MessageId) -> Admission {
        if let Some(original) = self.deduplication.find(now, &key) {
            return Admission::Duplicate(original);
        }
        let number = SequenceNumber(self.next);
        self.next += 1;
        Admission::New(self.deduplication.remember(now, key, message, number))
    }
}
