//! The order in which messages of a FIFO queue are received.
//!
//! Messages of a group are received strictly in order, and only those before the first message in flight are available.
//! So one receive can return several messages of a group, and the group is blocked while its first message is in
//! flight. Delayed messages are not part of the order yet.
//!
//! Groups are ordered by the position of their first message. That position is the message's key. A message that
//! becomes visible again after a delivery moves behind all messages that are in the queue at that time. So a message
//! that cannot be processed only delays its own group.
//!
//! The [glossary](crate#glossary) explains *message group*, which is what *group* means in this file.

use std::ops::Bound;
use std::sync::Arc;

use zonemq_bug_injection::{Bug, is_injected};

use crate::collections::counts::Counts;
use crate::collections::key_set::KeySet;
use crate::collections::memory::{MemoryCounter, arc_bytes};
use crate::collections::paged_map::PagedMap;
use crate::ids::MessageKey;
use crate::messages::fair_order::Position;

/// The visible and in-flight messages of one message group. A visible message behind one in flight cannot be received.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Group {
    visible: KeySet,
    in_flight: KeySet,
}

impl Group {
    fn is_empty(&self) -> bool {
        self.visible.is_empty() && self.in_flight.is_empty()
    }

    /// The heap memory of the group and its name. It is 0 for a group without messages, which is about to be removed.
    fn memory_bytes(&self, name: &str) -> usize {
        if self.is_empty() {
            return 0;
        }
        arc_bytes(name.len()) + self.visible.memory_bytes() + self.in_flight.memory_bytes()
    }

    /// The messages that can be received: the visible ones before the first message in flight.
    fn receivable(&self) -> impl Iterator<Item = MessageKey> {
        let locked_from = self.in_flight.first();
        self.visible.iter().take_while(move |key| locked_from.is_none_or(|locked| *key < locked))
    }
}

/// The messages of a FIFO queue by group.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct FifoOrder {
    /// The message groups with visible or in-flight messages.
    groups: PagedMap<Arc<str>, Group>,
    /// Groups whose first message is visible, by the position of that message.
    unlocked: PagedMap<Position, Arc<str>>,
    /// Positions of visible messages that were delivered before. The position of all others follows from their key.
    requeued_positions: PagedMap<MessageKey, Position>,
    /// The number of delayed messages of each group.
    delayed: Counts<Arc<str>>,
    visible: u64,
    /// The heap memory that the message groups own, including the names in `delayed`.
    memory: MemoryCounter,
}

impl FifoOrder {
    /// The messages of a group that are in flight, in order.
    pub(crate) fn in_flight(&self, group: &str) -> impl Iterator<Item = MessageKey> {
        self.groups.get(group).into_iter().flat_map(|it| it.in_flight.iter())
    }

    pub(crate) fn visible(&self) -> u64 {
        self.visible
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        self.memory.bytes()
            + self.groups.memory_bytes()
            + self.unlocked.memory_bytes()
            + self.requeued_positions.memory_bytes()
            + self.delayed.memory_bytes()
    }

    pub(crate) fn can_receive(&self) -> bool {
        !self.unlocked.is_empty()
    }

    /// The available messages of the next group, in order.
    pub(crate) fn first(&self) -> impl Iterator<Item = MessageKey> {
        let group = self.unlocked.first();
        let members = group.and_then(|(_, name)| self.groups.get(name));
        members.into_iter().flat_map(Group::receivable)
    }

    /// The shared name of a group with messages in this queue.
    pub(crate) fn name_of(&self, group: &str) -> Option<Arc<str>> {
        let name = self.groups.get_key_value(group).map(|(name, _)| name);
        name.or_else(|| self.delayed.key(group)).cloned()
    }

    /// Whether the group has a message, in any state.
    pub(crate) fn has(&self, group: &str) -> bool {
        self.groups.get(group).is_some() || (self.delayed.of(group) > 0 && !is_injected(Bug::DelayedGroupPassedOn))
    }

    /// The names of the groups with messages. A group with both delayed and other messages is returned twice.
    pub(crate) fn groups(&self) -> impl Iterator<Item = &str> {
        let groups = self.groups.iter().map(|(name, _)| name);
        let all = groups.chain(self.delayed.from(Bound::Unbounded));
        all.map(|name| &**name)
    }

    /// Updates the count for a message of the group that becomes delayed (`change` is 1), or stops being delayed (-1).
    pub(crate) fn count_delayed(&mut self, group: Arc<str>, change: i64) {
        let name_bytes = arc_bytes(group.len());
        let groups_before = self.delayed.len();
        self.delayed.change(Some(group), change);
        self.memory.replace(groups_before * name_bytes, self.delayed.len() * name_bytes);
    }

    /// Makes a message visible: it is new, its delay has ended, or its visibility timeout has ended. Returns whether
    /// this made its group available.
    pub(crate) fn show(&mut self, position: Position, key: MessageKey, group: Arc<str>) -> bool {
        self.visible += 1;
        if position != Position::of(key) {
            self.requeued_positions.insert(key, position);
        }
        self.edit(group, |members| {
            members.in_flight.remove(key);
            members.visible.insert(key);
        })
    }

    /// Marks a visible message as in flight, which blocks the later messages of its group.
    pub(crate) fn receive(&mut self, key: MessageKey, group: Arc<str>) {
        self.visible -= 1;
        self.edit(group, |members| {
            let was_visible = members.visible.remove(key);
            debug_assert!(was_visible, "only a visible message is received");
            if !is_injected(Bug::GroupLockLost) {
                members.in_flight.insert(key);
            }
        });
        // The old position is dropped last, because `edit` needs it to find the group in `unlocked`.
        self.requeued_positions.remove(&key);
    }

    /// Removes a message. Returns whether this made its group available.
    pub(crate) fn remove(&mut self, key: MessageKey, group: Arc<str>) -> bool {
        let mut was_visible = false;
        let unlocked = self.edit(group, |members| {
            was_visible = members.visible.remove(key);
            members.in_flight.remove(key);
        });
        self.visible -= u64::from(was_visible);
        self.requeued_positions.remove(&key);
        unlocked
    }

    fn position(&self, key: MessageKey) -> Position {
        let requeued_positions = self.requeued_positions.get(&key);
        requeued_positions.copied().unwrap_or(Position::of(key))
    }

    /// Applies `change` to a group, and updates its entry in `unlocked`. Returns whether this made the group available.
    fn edit(&mut self, name: Arc<str>, change: impl FnOnce(&mut Group)) -> bool {
        let members = self.groups.get_or_default(&name);
        let before = members.receivable().next();
        let bytes = members.memory_bytes(&name);
        change(members);
        self.memory.replace(bytes, members.memory_bytes(&name));
        let after = members.receivable().next();
        if members.is_empty() {
            self.groups.remove(&name);
        }
        // Most changes do not affect the first message of the group, so its entry in `unlocked` stays the same.
        if before != after {
            if let Some(before) = before {
                self.unlocked.remove(&self.position(before));
            }
            if let Some(after) = after {
                self.unlocked.insert(self.position(after), name);
            }
        }
        before.is_none() && after.is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clones_of_a_fifo_queue_share_all_unchanged_message_groups() {
        let mut order = FifoOrder::default();
        for number in 0..10_000 {
            let key = MessageKey(number);
            order.show(Position::of(key), key, number.to_string().into());
        }
        let snapshot = order.clone();
        let key = MessageKey(10_000);
        order.show(Position::of(key), key, "0".into());
        for pages in [snapshot.groups.pages(), order.groups.pages()] {
            assert_eq!(pages.all - pages.shared, 1);
        }
        // The first message is the same as before, and so is the position of the group.
        let pages = snapshot.unlocked.pages();
        assert_eq!(pages.all, pages.shared);
    }
}
