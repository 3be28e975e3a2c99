//! The visible messages that went to the back of a standard queue after several deliveries, ordered by their new
//! positions.
//!
//! A map from position to key would need an entry for each message. But messages that go to the back together keep
//! their order, so many have the same distance from key to position (always 1 for new dead letters). Messages with the
//! same distance and the same block of 64 positions therefore share one bitmap. For example, the keys 10, 11 and 12 at
//! the positions 130, 131 and 132 are the bits 2, 3 and 4 of the bitmap for block 2 and distance 120.

use super::fair_order::Position;
use crate::collections::key_set::KEYS_IN_A_WORD;
use crate::collections::memory::allocation_bytes;
use crate::collections::paged_map::PagedMap;
use crate::ids::MessageKey;

/// A set of messages with distinct positions.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Requeued {
    /// At most one message, without an allocation: most message groups have at most one such message.
    One(Option<(Position, MessageKey)>),
    /// At least two messages.
    Many(Box<Bitmaps>),
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Bitmaps {
    /// The bitmaps by block (position divided by 64) and distance (position minus key). No bitmap is empty.
    words: PagedMap<(u64, u64), u64>,
    len: usize,
}

impl Default for Requeued {
    fn default() -> Self {
        Requeued::One(None)
    }
}

/// The block and distance under which the bitmap of a message is stored, and the mask of its bit.
fn split(position: Position, key: MessageKey) -> ((u64, u64), u64) {
    let word = (position.0 / KEYS_IN_A_WORD, position.0.wrapping_sub(key.0));
    (word, 1 << (position.0 % KEYS_IN_A_WORD))
}

impl Bitmaps {
    fn insert(&mut self, position: Position, key: MessageKey) -> bool {
        let (word, bit) = split(position, key);
        let bits = self.words.get_or_default(&word);
        let is_new = *bits & bit == 0;
        *bits |= bit;
        self.len += usize::from(is_new);
        is_new
    }

    fn remove(&mut self, position: Position, key: MessageKey) {
        let (word, bit) = split(position, key);
        let Some(bits) = self.words.get_mut(&word).filter(|it| **it & bit != 0) else {
            return;
        };
        *bits &= !bit;
        if *bits == 0 {
            self.words.remove(&word);
        }
        self.len -= 1;
    }

    /// The message with the lowest position. This compares the bitmaps of the first block, which are at most 64.
    fn first(&self) -> Option<(Position, MessageKey)> {
        let (&(first_block, _), _) = self.words.first()?;
        let words = self.words.iter().take_while(|((it, _), _)| *it == first_block);
        let candidates = words.map(|((_, distance), bits)| {
            let position = first_block * KEYS_IN_A_WORD + u64::from(bits.trailing_zeros());
            (Position(position), MessageKey(position.wrapping_sub(*distance)))
        });
        candidates.min()
    }
}

impl Requeued {
    pub(super) fn len(&self) -> usize {
        match self {
            Requeued::One(message) => usize::from(message.is_some()),
            Requeued::Many(bitmaps) => bitmaps.len,
        }
    }

    pub(super) fn first(&self) -> Option<(Position, MessageKey)> {
        match self {
            Requeued::One(message) => *message,
            Requeued::Many(bitmaps) => bitmaps.first(),
        }
    }

    /// Adds a message. Returns whether it was not in the set.
    pub(super) fn insert(&mut self, position: Position, key: MessageKey) -> bool {
        match self {
            Requeued::One(None) => *self = Requeued::One(Some((position, key))),
            Requeued::One(Some(other)) if *other == (position, key) => return false,
            Requeued::One(Some((other_position, other_key))) => {
                let mut bitmaps = Bitmaps::default();
                bitmaps.insert(*other_position, *other_key);
                bitmaps.insert(position, key);
                *self = Requeued::Many(Box::new(bitmaps));
            }
            Requeued::Many(bitmaps) => return bitmaps.insert(position, key),
        }
        true
    }

    pub(super) fn remove(&mut self, position: Position, key: MessageKey) {
        match self {
            Requeued::One(message) => drop(message.take_if(|it| *it == (position, key))),
            Requeued::Many(bitmaps) => {
                bitmaps.remove(position, key);
                if bitmaps.len == 1 {
                    *self = Requeued::One(bitmaps.first());
                }
            }
        }
    }

    pub(super) fn memory_bytes(&self) -> usize {
        match self {
            Requeued::One(_) => 0,
            Requeued::Many(it) => allocation_bytes(size_of::<Bitmaps>()) + it.words.memory_bytes(),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn requeued_messages_behave_like_a_map_from_positions_to_keys(
            steps in prop::collection::vec((100..240_u64, 1..4_u64, any::<bool>()), 0..400),
        ) {
            let (mut set, mut expected) = (Requeued::default(), BTreeMap::new());
            for (position, distance, takes_first) in steps {
                let new = (Position(position), MessageKey(position - distance));
                let first = set.first().filter(|_| takes_first);
                let (position, key) = first.unwrap_or(new);
                if let Some(key) = expected.remove(&position) {
                    prop_assert!(!set.insert(position, key));
                    set.remove(position, key);
                } else {
                    prop_assert!(set.insert(position, key));
                    expected.insert(position, key);
                }
                prop_assert_eq!(set.len(), expected.len());
                prop_assert_eq!(set.first(), expected.first_key_value().map(|(a, b)| (*a, *b)));
            }
            let mut rebuilt = Requeued::default();
            for (position, key) in expected {
                rebuilt.insert(position, key);
            }
            prop_assert_eq!(set, rebuilt, "whatever was in it before");
        }
    }
}
