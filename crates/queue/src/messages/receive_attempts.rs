//! ReceiveRequestAttemptId: if a consumer of a FIFO queue loses the response to a receive, it retries with the same
//! id and gets the same messages and handles.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::collections::memory::{MemoryCounter, allocation_bytes, tree_bytes};
use crate::ids::MessageKey;
use crate::time::{Millis, Seconds};

/// How long SQS remembers a receive attempt.
const WINDOW: Seconds = Seconds(300);

/// A message that a receive attempt returned. The delivery is unchanged as long as the message still has this receive
/// count and this end of its visibility timeout.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct ReceivedBefore {
    pub(crate) message: MessageKey,
    pub(crate) receive_count: u32,
    pub(crate) hidden_until: Millis,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct ReceiveAttempt {
    /// When the attempt was last made.
    at: Millis,
    /// The messages that the attempt returned.
    given: Vec<ReceivedBefore>,
}

impl ReceiveAttempt {
    /// The heap memory of the attempt, including a copy of its id in each of the two indexes.
    fn memory_bytes(&self, id: &str) -> usize {
        2 * allocation_bytes(id.len()) + allocation_bytes(size_of_val(self.given.as_slice()))
    }

    /// An upper estimate of the encoded size.
    pub(crate) fn size_bytes(&self) -> usize {
        16 + self.given.len() * 32
    }
}

/// The attempts of the last five minutes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct ReceiveAttempts {
    by_id: BTreeMap<String, ReceiveAttempt>,
    by_age: BTreeSet<(Millis, String)>,
    /// The heap memory that the attempts and their ids own.
    memory: MemoryCounter,
}

impl ReceiveAttempts {
    /// Drops attempts that are older than five minutes.
    pub(crate) fn advance(&mut self, now: Millis) {
        debug_assert_eq!(self.by_id.len(), self.by_age.len(), "both indexes have all attempts");
        while let Some((at, _)) = self.by_age.first()
            && *at + WINDOW <= now
        {
            if let Some((_, id)) = self.by_age.pop_first()
                && let Some(attempt) = self.by_id.remove(&id)
            {
                self.memory.subtract(attempt.memory_bytes(&id));
            }
        }
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        let len = self.by_id.len();
        self.memory.bytes() + tree_bytes::<(String, ReceiveAttempt)>(len) + tree_bytes::<(Millis, String)>(len)
    }

    /// Whether the oldest attempt was at least five minutes old at `time`.
    pub(crate) fn has_expired(&self, time: Millis) -> bool {
        self.by_age.first().is_some_and(|(at, _)| *at + WINDOW <= time)
    }

    /// The messages that were returned for this id.
    pub(crate) fn find(&self, id: &str) -> Option<&[ReceivedBefore]> {
        self.by_id.get(id).map(|attempt| attempt.given.as_slice())
    }

    /// Stores the messages that are returned for this id, replacing earlier ones.
    pub(crate) fn remember(&mut self, now: Millis, id: &str, given: Vec<ReceivedBefore>) {
        self.restore(id.to_owned(), ReceiveAttempt { at: now, given });
    }

    /// All attempts by id.
    pub(crate) fn into_iter(self) -> impl Iterator<Item = (String, ReceiveAttempt)> + Send {
        self.by_id.into_iter()
    }

    pub(crate) fn restore(&mut self, id: String, attempt: ReceiveAttempt) {
        let at = attempt.at;
        self.memory.add(attempt.memory_bytes(&id));
        if let Some(previous) = self.by_id.insert(id.clone(), attempt) {
            self.by_age.remove(&(previous.at, id.clone()));
            self.memory.subtract(previous.memory_bytes(&id));
        }
        self.by_age.insert((at, id));
    }
}
