//! The visible messages that went to the back of a standard queue, by their positions there.
//!
//! Messages that go back together keep their order, so the distance from key to position is the same for many of them.
//! For new dead letters it is always 1. Such messages share a bitmap of 64 positions.

use super::fair_order::Position;
use crate::collections::key_set::KEYS_IN_A_WORD;
use crate::collections::memory::allocation_bytes;
use crate::collections::paged_map::PagedMap;
use crate::ids::MessageKey;

/// A set of messages with distinct positions.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Requeued {
    /// At most one message, without an allocation: most message groups have no more.
    One(Option<(Position, MessageKey)>),
    /// At least two messages.
    Many(Box<Bitmaps>),
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Bitmaps {
    /// By the position divided by 64, and the distance. No bitmap is empty.
    words: PagedMap<(u64, u64), u64>,
    len: usize,
}

impl Default for Requeued {
    fn default() -> Self {
        Requeued::One(None)
    }
}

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

    /// Looks at up to 64 bitmaps.
    fn first(&self) -> Option<(Position, MessageKey)> {
        let (&(first, _), _) = self.words.first()?;
        let words = self.words.iter().take_while(|((it, _), _)| *it == first);
        let firsts = words.map(|((_, distance), bits)| {
            let position = first * KEYS_IN_A_WORD + u64::from(bits.trailing_zeros());
            (
                Position(position),
                MessageKey(position.wrapping_sub(*distance)),
            )
        });
        firsts.min()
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

    /// Whether the message was not in the set.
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

    /// How much more these messages take on a node of release 0.4, in a map from positions to keys.
    pub(super) fn saved_bytes(&self) -> usize {
        const SMALLEST_MAP_BYTES: usize = 304;
        const ENTRY_BYTES: usize = 18;
        match self.len() {
            0 => 0,
            len => SMALLEST_MAP_BYTES
                .max(len * ENTRY_BYTES)
                .saturating_sub(self.memory_bytes()),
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
