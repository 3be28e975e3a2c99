//! Deduplication of FIFO queues and topics: remembers the messages of the last five minutes, even if they were
//! received, deleted or moved. A purge clears this memory.
//!
//! A busy queue remembers millions of messages, so both maps are paged to make snapshots cheap.

use serde::{Deserialize, Serialize};

use crate::collections::paged_map::PagedMap;
use crate::ids::MessageId;
use crate::message::{Content, NewMessage, SentMessage, SequenceNumber};
use crate::messages::encrypted_body::sha256;
use crate::queues::attributes::{DeduplicationScope, FifoAttributes};
use crate::state::work_budget::WorkBudget;
use crate::time::{Millis, Seconds};

const WINDOW: Seconds = Seconds(300);

/// Messages with the same key are duplicates.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
struct AcceptedKey {
    /// Set if the deduplication scope is the message group.
    group: Option<String>,
    id: String,
}

/// The keys of a message. It is stored under its own key, and found by either of them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct DeduplicationKey {
    own: AcceptedKey,
    /// The key of the same body before rules 8, under which it may have been accepted in the last five minutes.
    earlier: Option<AcceptedKey>,
}

/// The deduplication id of a message, whatever the scope.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct DeduplicationIds {
    own: String,
    /// The id of the same body before rules 8.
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
        let key = |id| AcceptedKey {
            group: match fifo.deduplication_scope {
                DeduplicationScope::Queue => None,
                DeduplicationScope::MessageGroup => group.map(str::to_owned),
            },
            id,
        };
        DeduplicationKey {
            own: key(ids.own),
            earlier: ids.earlier.map(key),
        }
    }
}

impl AcceptedKey {
    /// A hash of fixed length, which differs for different keys.
    fn digest(&self) -> KeyDigest {
        let id = self.id.as_bytes();
        // The scope of a queue can change, so keys with and without a group must not collide.
        sha256(&match &self.group {
            None => [&[0], id].concat(),
            Some(group) => {
                let length = (group.len() as u64).to_be_bytes();
                [&[1], &length[..], group.as_bytes(), id].concat()
            }
        })
    }
}

/// SHA-256 of a key.
type KeyDigest = [u8; 32];

/// The deduplication id of a message: set by the sender, or made from the body.
pub(crate) fn id_of(fifo: FifoAttributes, content: &Content) -> Option<String> {
    match &content.deduplication_id {
        Some(id) => Some(id.clone()),
        None => fifo
            .content_based_deduplication
            .then(|| content.body_hash()),
    }
}

/// An accepted message.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Accepted {
    at: Millis,
    key: AcceptedKey,
    sent: SentMessage,
}

impl Accepted {
    fn is_within_the_window(&self, now: Millis) -> bool {
        self.at + WINDOW > now
    }

    /// An upper estimate of the encoded size.
    pub(crate) fn size_bytes(&self) -> usize {
        64 + self.key.id.len() + self.key.group.as_ref().map_or(0, String::len)
    }
}

/// The deduplication memory of one queue or topic.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Deduplication {
    /// By sequence number, which is also the order of age.
    accepted: PagedMap<SequenceNumber, Accepted>,
    /// Sequence numbers by the digests of keys.
    numbers: PagedMap<KeyDigest, SequenceNumber>,
}

impl Deduplication {
    /// Drops messages that are older than five minutes, as far as the work budget of the batch allows.
    pub(crate) fn advance(&mut self, now: Millis, budget: &mut WorkBudget) {
        while let Some((number, oldest)) = self.accepted.first()
            && !oldest.is_within_the_window(now)
            && budget.take_step()
        {
            let (number, digest) = (*number, oldest.key.digest());
            self.accepted.remove(&number);
            // Unless a later message has the same key.
            if self.numbers.get(&digest) == Some(&number) {
                self.numbers.remove(&digest);
            }
        }
    }

    pub(crate) fn len(&self) -> u64 {
        self.accepted.len() as u64
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.accepted.is_empty()
    }

    /// The original reply, if a message with this key was accepted in the last five minutes.
    pub(crate) fn find(&self, now: Millis, key: &DeduplicationKey) -> Option<&SentMessage> {
        let mut keys = std::iter::once(&key.own).chain(&key.earlier);
        keys.find_map(|key| self.find_digest(now, &key.digest()))
    }

    /// Whether a message with this key was accepted five minutes or more after `time`.
    pub(crate) fn is_used_again(&self, time: Millis, key: &DeduplicationKey) -> bool {
        let number = self.numbers.get(&key.own.digest());
        let latest = number.and_then(|number| self.accepted.get(number));
        latest.is_some_and(|latest| latest.at >= time + WINDOW)
    }

    fn find_digest(&self, now: Millis, digest: &KeyDigest) -> Option<&SentMessage> {
        let accepted = self.accepted.get(self.numbers.get(digest)?)?;
        accepted.is_within_the_window(now).then_some(&accepted.sent)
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
        let sent = SentMessage {
            id,
            sequence_number: Some(number),
        };
        let accepted = Accepted {
            at: now,
            key: key.own,
            sent: sent.clone(),
        };
        let digest = accepted.key.digest();
        let known = self.find_digest(now, &digest);
        assert!(known.is_none(), "a duplicate was accepted");
        let is_new = self.insert(number, digest, accepted);
        assert!(is_new, "a sequence number is used once");
        sent
    }

    /// Returns whether the sequence number is new. A message with the same key can exist if it is older than five
    /// minutes and not dropped yet.
    fn insert(&mut self, number: SequenceNumber, digest: KeyDigest, accepted: Accepted) -> bool {
        let latest = self.numbers.get(&digest);
        if latest.is_none_or(|latest| *latest < number) {
            self.numbers.insert(digest, number);
        }
        self.accepted.insert(number, accepted).is_none()
    }

    /// For snapshots, oldest first.
    pub(crate) fn into_parts(self) -> impl Iterator<Item = Accepted> + Send {
        self.accepted.into_iter().map(|(_, accepted)| accepted)
    }

    /// Restores a message. `None` if it exists already.
    pub(crate) fn restore(&mut self, accepted: Accepted) -> Option<()> {
        let number = accepted.sent.sequence_number?;
        let digest = accepted.key.digest();
        self.insert(number, digest, accepted).then_some(())
    }
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;
    use crate::collections::paged_map::Pages;

    fn key(name: u16) -> DeduplicationKey {
        let own = AcceptedKey {
            group: None,
            id: name.to_string(),
        };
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
        for name in 0..6400 {
            memory.remember(
                Millis(0),
                key(name),
                MessageId(0),
                SequenceNumber(name.into()),
            );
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
    fn deduplication_digest_distinguishes_group_from_id() {
        let key = |group: Option<&str>, id: &str| AcceptedKey {
            group: group.map(str::to_owned),
            id: id.to_owned(),
        };
        let digest = key(Some("a"), "bc").digest();
        assert_ne!(digest, key(Some("ab"), "c").digest());
        assert_ne!(digest, key(None, "\0\0\0\0\0\0\0\u{1}abc").digest());
    }
}
