//! Deduplication of FIFO queues and topics: remembers the messages of the last five minutes, even if they were
//! received, deleted or moved. A purge clears this memory.
//!
//! Accepted messages are stored by sequence number, so the oldest is dropped first. A second index maps a 64-bit digest
//! of the deduplication key to the sequence numbers, which avoids a second copy of the key. A lookup compares the full
//! keys, so a collision of digests never drops a message. A busy queue remembers millions of messages, so both
//! collections are copy-on-write, which keeps snapshots cheap.
//!
//! The [glossary](crate#glossary) explains *batch*, *rules* and *work budget*.

mod packed_key;

use serde::{Deserialize, Serialize};

use crate::collections::memory::MemoryCounter;
use crate::collections::paged_map::PagedMap;
use crate::collections::paged_set::PagedSet;
use crate::ids::MessageId;
use crate::message::{Content, NewMessage, SentMessage, SequenceNumber};
use crate::queues::attributes::{DeduplicationScope, FifoAttributes};
use crate::state::work_budget::WorkBudget;
use crate::time::{Millis, Seconds};

use packed_key::PackedKey;

/// The deduplication interval of SQS.
const WINDOW: Seconds = Seconds(300);

/// Messages with the same key are duplicates.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct AcceptedKey {
    /// The message group, if that is the deduplication scope.
    group: Option<String>,
    id: String,
}

/// The keys under which a new message may be a duplicate. The message is looked up under both keys, and remembered
/// under `own`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct DeduplicationKey {
    own: HashedKey,
    /// For an encrypted body: the key made from its fingerprint, which was used instead of the SHA-256 before rules 8.
    /// The message may have been accepted under it in the last five minutes.
    earlier: Option<HashedKey>,
}

/// The deduplication id of a message, whatever the scope.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct DeduplicationIds {
    /// The deduplication id under the current rules.
    own: String,
    /// For an encrypted body: its fingerprint, which was the id before rules 8.
    earlier: Option<String>,
}

impl DeduplicationIds {
    /// The ids of a message with this deduplication id.
    pub(crate) fn new(content: &Content, own: String) -> Self {
        let earlier = match content.deduplication_id {
            Some(_) => None,
            None => content.earlier_body_hash(),
        };
        DeduplicationIds { own, earlier }
    }

    /// An upper estimate of the encoded size.
    pub(crate) fn encoded_bytes(&self) -> usize {
        8 + self.own.len() + self.earlier.as_ref().map_or(0, String::len)
    }
}

impl DeduplicationKey {
    /// The keys of a message with this deduplication id.
    pub(crate) fn new(fifo: FifoAttributes, message: &NewMessage, id: String) -> Self {
        let ids = DeduplicationIds::new(&message.content, id);
        DeduplicationKey::of(fifo, message.message_group.as_deref(), ids)
    }

    /// The keys of a message in this group.
    pub(crate) fn of(fifo: FifoAttributes, group: Option<&str>, ids: DeduplicationIds) -> Self {
        let group = match fifo.deduplication_scope {
            DeduplicationScope::Queue => None,
            DeduplicationScope::MessageGroup => group,
        };
        let key = |id| HashedKey::new(group, id);
        DeduplicationKey { own: key(ids.own), earlier: ids.earlier.map(key) }
    }
}

/// A key with its digest, which a send needs several times.
#[derive(Clone, Debug, PartialEq, Eq)]
struct HashedKey {
    digest: u64,
    key: PackedKey,
}

impl HashedKey {
    fn new(group: Option<&str>, id: String) -> HashedKey {
        let key = PackedKey::new(group, id);
        HashedKey { digest: key.digest(), key }
    }
}

/// The deduplication id of a message: set by the sender, or made from the body. `None` if the sender has set none, and
/// content-based deduplication is off.
pub(crate) fn id_of(fifo: FifoAttributes, content: &Content) -> Option<String> {
    match &content.deduplication_id {
        Some(id) => Some(id.clone()),
        None => fifo.content_based_deduplication.then(|| content.body_hash()),
    }
}

/// An accepted message in a snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Accepted {
    /// When the deduplication interval of the message began.
    at: Millis,
    key: AcceptedKey,
    /// The reply that duplicates get.
    sent: SentMessage,
}

impl Accepted {
    /// An upper estimate of the encoded size.
    pub(crate) fn size_bytes(&self) -> usize {
        64 + self.key.id.len() + self.key.group.as_ref().map_or(0, String::len)
    }
}

/// An accepted message in memory.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Entry {
    /// When the deduplication interval of the message began.
    at: Millis,
    key: PackedKey,
    /// The message id, as bytes so that the struct needs no 16-byte alignment.
    id: [u8; 16],
}

impl Entry {
    fn is_within_the_window(&self, now: Millis) -> bool {
        self.at + WINDOW > now
    }

    fn sent(&self, number: SequenceNumber) -> SentMessage {
        SentMessage { id: MessageId(u128::from_le_bytes(self.id)), sequence_number: Some(number) }
    }
}

/// The deduplication ids that one queue or topic remembers, which this crate calls its *deduplication memory*.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Deduplication {
    /// The accepted messages by sequence number, which is also the order of their arrival.
    accepted: PagedMap<SequenceNumber, Entry>,
    /// The digest of each key in `accepted`, with its sequence number.
    numbers: PagedSet<(u64, SequenceNumber)>,
    /// The heap memory of the keys in `accepted`.
    memory: MemoryCounter,
}

impl Deduplication {
    /// Drops messages that are older than five minutes, as far as the work budget of the batch allows.
    pub(crate) fn advance(&mut self, now: Millis, budget: &mut WorkBudget) {
        while let Some((number, oldest)) = self.accepted.first()
            && !oldest.is_within_the_window(now)
            && budget.take_step()
        {
            let number = *number;
            let digest = oldest.key.digest();
            self.memory.subtract(oldest.key.memory_bytes());
            debug_assert!(self.numbers.contains(&(digest, number)), "each remembered message is indexed by its digest");
            self.accepted.remove(&number);
            self.numbers.remove(&(digest, number));
        }
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        self.memory.bytes() + self.accepted.memory_bytes() + self.numbers.memory_bytes()
    }

    /// Whether the oldest remembered message was at least five minutes old at `time`.
    pub(crate) fn has_expired(&self, time: Millis) -> bool {
        let oldest = self.accepted.first();
        oldest.is_some_and(|(_, it)| !it.is_within_the_window(time))
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.accepted.is_empty()
    }

    /// The original reply, if a message with this key was accepted in the last five minutes.
    pub(crate) fn find(&self, now: Millis, key: &DeduplicationKey) -> Option<SentMessage> {
        let mut keys = std::iter::once(&key.own).chain(&key.earlier);
        keys.find_map(|key| self.find_key(now, key))
    }

    /// Whether a message with this key was accepted five minutes or more after `time`.
    pub(crate) fn is_used_again(&self, time: Millis, key: &DeduplicationKey) -> bool {
        let latest = self.latest(&key.own);
        latest.is_some_and(|(_, latest)| latest.at >= time + WINDOW)
    }

    fn find_key(&self, now: Millis, key: &HashedKey) -> Option<SentMessage> {
        let (number, entry) = self.latest(key)?;
        entry.is_within_the_window(now).then(|| entry.sent(number))
    }

    /// The latest message with this key.
    fn latest(&self, key: &HashedKey) -> Option<(SequenceNumber, &Entry)> {
        self.numbers
            .down_from((key.digest, SequenceNumber(u64::MAX)))
            .take_while(|(digest, _)| *digest == key.digest)
            .filter_map(|(_, number)| Some((*number, self.accepted.get(number)?)))
            .find(|(_, entry)| entry.key == key.key)
    }

    /// Remembers a new message and returns the reply to its sender. The caller has checked that it is not a
    /// duplicate.
    pub(crate) fn remember(
        &mut self,
        now: Millis,
        key: DeduplicationKey,
        id: MessageId,
        number: SequenceNumber,
    ) -> SentMessage {
        let sent = SentMessage { id, sequence_number: Some(number) };
        let duplicate = self.find_key(now, &key.own);
        assert!(duplicate.is_none(), "a duplicate was accepted");
        let is_new = self.insert(now, key.own, id, number);
        assert!(is_new, "a sequence number is used once");
        sent
    }

    /// Remembers a message, and returns whether its sequence number is new. An entry with the same key can still exist,
    /// if it is older than five minutes and not dropped yet.
    fn insert(&mut self, at: Millis, key: HashedKey, id: MessageId, number: SequenceNumber) -> bool {
        self.numbers.insert((key.digest, number));
        let key = key.key;
        let id = id.0.to_le_bytes();
        self.memory.add(key.memory_bytes());
        self.accepted.insert(number, Entry { at, key, id }).is_none()
    }

    /// The remembered messages for a snapshot, oldest first.
    pub(crate) fn into_parts(self) -> impl Iterator<Item = Accepted> + Send {
        self.accepted.into_iter().map(|(number, entry)| Accepted {
            at: entry.at,
            sent: entry.sent(number),
            key: entry.key.unpack(),
        })
    }

    /// Restores a message. `None` if it exists already.
    pub(crate) fn restore(&mut self, accepted: Accepted) -> Option<()> {
        let Accepted { at, key, sent } = accepted;
        let key = HashedKey::new(key.group.as_deref(), key.id);
        self.insert(at, key, sent.id, sent.sequence_number?).then_some(())
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;
    use crate::collections::paged_map::Pages;

    fn key(name: u16) -> DeduplicationKey {
        let own = HashedKey::new(None, name.to_string());
        DeduplicationKey { own, earlier: None }
    }

    #[derive(Clone, Debug)]
    enum Step {
        /// Sends a message with this key, unless it is a duplicate. The sequence number increases by the second
        /// value.
        Accept(u16, u64),
        /// Milliseconds that pass, and steps of maintenance.
        Wait(u64, usize),
    }

    fn step() -> impl Strategy<Value = Step> {
        prop_oneof![
            4 => (0_u16..200, 1_u64..100).prop_map(|(name, gap)| Step::Accept(name, gap)),
            1 => (0_u64..200_000, 0_usize..30).prop_map(|(millis, steps)| Step::Wait(millis, steps)),
        ]
    }

    proptest! {
        #[test]
        fn only_ids_within_the_deduplication_window_are_duplicates(
            steps in vec(step(), 0..400)
        ) {
            let mut memory = Deduplication::default();
            let (mut now, mut number) = (Millis(0), SequenceNumber(0));
            let mut accepted: Vec<(Millis, u16, SequenceNumber)> = Vec::new();
            for step in steps {
                match step {
                    Step::Accept(name, gap) => {
                        if memory.find(now, &key(name)).is_none() {
                            number.0 += gap;
                            memory.remember(now, key(name), MessageId(name.into()), number);
                            accepted.push((now, name, number));
                        }
                    }
                    Step::Wait(millis, steps) => {
                        now.0 += millis;
                        memory.advance(now, &mut WorkBudget::of(steps));
                        accepted.retain(|(at, ..)| *at + WINDOW > now);
                    }
                }
            }
            let known = |name: u16| memory.find(now, &key(name)).and_then(|sent| sent.sequence_number);
            for name in 0..200 {
                let model = accepted.iter().find(|(_, accepted, _)| *accepted == name);
                prop_assert_eq!(known(name), model.map(|(_, _, number)| *number));
            }

            // Restoring works in any order.
            let mut restored = Deduplication::default();
            let parts: Vec<_> = memory.clone().into_parts().collect();
            prop_assert!(parts.is_sorted_by_key(|part| part.at));
            for part in parts.into_iter().rev() {
                prop_assert_eq!(restored.restore(part.clone()), Some(()));
                prop_assert_eq!(restored.restore(part), None, "twice");
            }
            prop_assert_eq!(restored, memory);
        }
    }

    #[test]
    fn clones_of_deduplication_ids_share_all_unchanged_pages() {
        let mut memory = Deduplication::default();
        for name in 1..6400 {
            memory.remember(Millis(0), key(name), MessageId(0), SequenceNumber(name.into()));
        }
        let snapshot = memory.clone();
        memory.remember(Millis(1), key(6400), MessageId(0), SequenceNumber(6400));
        memory.remember(Millis(1), key(6401), MessageId(0), SequenceNumber(6401));
        let own = |pages: Pages| pages.all - pages.shared;
        assert_eq!(own(snapshot.accepted.pages()), 1);
        assert!(own(snapshot.numbers.pages()) <= 2);
        assert_eq!(snapshot.find(Millis(1), &key(6400)), None);
    }

    #[test]
    fn keys_with_the_same_digest_are_not_duplicates() {
        let keys = [(Some("a"), "bc"), (Some("ab"), "c"), (None, "abc")].map(|(group, id)| {
            let own = HashedKey::new(group, id.to_owned());
            DeduplicationKey { own, earlier: None }
        });
        let mut memory = Deduplication::default();
        let mut sent = Vec::new();
        for (number, key) in (0..).map(SequenceNumber).zip(&keys) {
            assert_eq!(key.own.digest, keys[0].own.digest);
            assert_eq!(memory.find(Millis(0), key), None);
            sent.push(Some(memory.remember(Millis(0), key.clone(), MessageId(0), number)));
        }
        assert_eq!(sent, keys.map(|key| memory.find(Millis(0), &key)));
    }
}
