//! The order in which messages of a standard queue are received, including fair queues.
//!
//! This is nearly the order of arrival: a message that becomes visible again returns to its old position, but after
//! three deliveries it goes to the back.
//!
//! *Fair queues*, as in SQS, keep one tenant (a message group) from delaying the others. A group becomes *noisy* when a
//! receive leaves it with visible messages, at least 30 messages in flight, and more than a tenth of all messages in
//! flight. For example, 30 of 200 is noisy, and 30 of 300 is not. Messages of noisy groups are received only if no
//! others are visible, beginning with the group that has the fewest in flight. A group is *quiet* again when it has no
//! visible messages, or five minutes after the last send to it. A message without a group is never noisy.
//!
//! Each group with visible messages is listed in exactly one of the indexes `quiet` and `noisy`, under the position of
//! its first message. Except while a snapshot is restored, all changes of a group go through `FairOrder::edit`, which
//! maintains that.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::requeued::Requeued;
use crate::collections::key_set::KeySet;
use crate::collections::memory::{MemoryCounter, arc_bytes};
use crate::collections::paged_map::PagedMap;
use crate::ids::MessageKey;
use crate::time::{Millis, Seconds};

/// After this many deliveries, a message goes to the back of the queue.
pub(super) const RECEIVES_BEFORE_REQUEUE: u32 = 3;
/// The minimum number of messages in flight for a group to become noisy.
const NOISY_IN_FLIGHT: u64 = 30;
/// A group becomes noisy only if it has more than one in this many of all messages in flight.
const NOISY_SHARE: u64 = 10;
/// A noisy group is quiet again if no message is sent to it for this time.
const QUIET_AFTER: Seconds = Seconds(300);

/// A position among the visible messages: the key of the message, or a later number at the back.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct Position(pub(crate) u64);

impl Position {
    /// The original position of a message.
    pub(crate) fn of(key: MessageKey) -> Position {
        Position(key.0)
    }
}

/// The visible and in-flight messages of one message group.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Group {
    /// Visible messages in their original positions.
    visible: KeySet,
    /// Visible messages that went to the back.
    back: Requeued,
    in_flight: u64,
    last_sent_at: Millis,
    /// If the group is noisy: the time under which it is listed in `FairOrder::noisy_until`.
    noisy_until: Option<Millis>,
}

impl Group {
    fn first(&self) -> Option<(Position, MessageKey)> {
        let original = self.visible.first().map(|key| (Position::of(key), key));
        original.into_iter().chain(self.back.first()).min()
    }

    /// Adds a visible message. Returns whether it was not in the group before.
    fn show(&mut self, position: Position, key: MessageKey) -> bool {
        if position == Position::of(key) { self.visible.insert(key) } else { self.back.insert(position, key) }
    }

    fn hide(&mut self, position: Position, key: MessageKey) {
        if position == Position::of(key) {
            let was_visible = self.visible.remove(key);
            debug_assert!(was_visible, "the message is visible in its group");
        } else {
            self.back.remove(position, key);
        }
    }

    /// The heap memory of the group and its name. It is 0 for a group without messages, which is about to be removed.
    fn memory_bytes(&self, name: &str) -> usize {
        if self.in_flight == 0 && self.visible.is_empty() && self.back.len() == 0 {
            return 0;
        }
        arc_bytes(name.len()) + self.visible.memory_bytes() + self.back.memory_bytes()
    }

    fn index_entry(&self) -> IndexEntry {
        match (self.first(), self.noisy_until) {
            (None, _) => IndexEntry::Absent,
            (Some((first, _)), None) => IndexEntry::Quiet(first),
            (Some((first, _)), Some(_)) => IndexEntry::Noisy(self.in_flight, first),
        }
    }
}

/// The entry that a group has in the indexes `quiet` and `noisy`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum IndexEntry {
    /// The group has no visible message.
    Absent,
    /// The group is quiet, and its first visible message has this position.
    Quiet(Position),
    /// The group is noisy. It has this many messages in flight, and its first visible message has this position.
    Noisy(u64, Position),
}

/// The data of a message group that a snapshot must store, because it cannot be rebuilt from the messages.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) struct GroupMemory {
    last_sent_at: Millis,
    noisy_until: Option<Millis>,
}

/// The visible messages of a standard queue in the order in which they are received.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct FairOrder {
    /// Messages without a group in their original positions.
    ungrouped: KeySet,
    /// Messages without a group that went to the back.
    back: Requeued,
    /// Quiet groups with visible messages, by the position of their first visible message.
    quiet: PagedMap<Position, Arc<str>>,
    /// Noisy groups, by their number of messages in flight and then by the position of their first visible message.
    noisy: BTreeSet<(u64, Position, Arc<str>)>,
    /// When noisy groups become quiet if no message is sent to them.
    noisy_until: BTreeSet<(Millis, Arc<str>)>,
    /// Groups with messages that are visible or in flight.
    groups: PagedMap<Arc<str>, Group>,
    visible: u64,
    in_flight: u64,
    /// The heap memory that the entries of `groups` own.
    memory: MemoryCounter,
}

impl FairOrder {
    /// Marks noisy groups as quiet if no message was sent to them lately.
    pub(crate) fn advance(&mut self, now: Millis) {
        while let Some((until, name)) = self.noisy_until.first().cloned()
            && until <= now
        {
            self.noisy_until.pop_first();
            let last_sent_at = self.groups.get(&name).map(|group| group.last_sent_at);
            debug_assert!(last_sent_at.is_some(), "a noisy group exists");
            match last_sent_at.map(|last_sent_at| last_sent_at + QUIET_AFTER) {
                // A message was sent to the group in the meantime, so it stays noisy for longer.
                Some(later) if later > now => {
                    self.noisy_until.insert((later, name.clone()));
                    self.edit(&name, |group| group.noisy_until = Some(later));
                }
                Some(_) | None => self.edit(&name, |group| group.noisy_until = None),
            }
        }
    }

    pub(crate) fn visible(&self) -> u64 {
        self.visible
    }

    /// The number of visible messages that have a group.
    pub(crate) fn visible_in_groups(&self) -> u64 {
        self.visible - self.ungrouped.len() - self.back.len() as u64
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        self.memory.bytes()
            + self.ungrouped.memory_bytes()
            + self.back.memory_bytes()
            + self.quiet.memory_bytes()
            + self.groups.memory_bytes()
    }

    /// The number of noisy groups.
    pub(crate) fn noisy_groups(&self) -> u64 {
        self.noisy_until.len() as u64
    }

    /// The next message to be received, and its position.
    pub(crate) fn first(&self) -> Option<(Position, MessageKey)> {
        let ungrouped = self.ungrouped.first().map(|key| (Position::of(key), key));
        let quiet = self.quiet.first();
        let quiet = quiet.and_then(|(_, name)| self.first_of(name));
        let quiet = ungrouped.into_iter().chain(self.back.first()).chain(quiet);
        let quiet = quiet.min();
        debug_assert!(
            quiet.is_some() || !self.noisy.is_empty() || self.visible == 0,
            "every visible message can be found"
        );
        if quiet.is_some() {
            return quiet;
        }
        let (_, _, name) = self.noisy.first()?;
        self.first_of(name)
    }

    fn first_of(&self, name: &Arc<str>) -> Option<(Position, MessageKey)> {
        self.groups.get(name)?.first()
    }

    /// The shared name of a group with messages in this queue.
    pub(crate) fn name_of(&self, group: &str) -> Option<Arc<str>> {
        let (name, _) = self.groups.get_key_value(group)?;
        Some(Arc::clone(name))
    }

    /// Records a send, which keeps a noisy group noisy.
    pub(crate) fn sent(&mut self, group: Option<&Arc<str>>, now: Millis) {
        if let Some(name) = group {
            self.edit(name, |group| group.last_sent_at = now);
        }
    }

    /// The position of a message that becomes visible. `back` is the next free position at the back of the queue.
    pub(crate) fn position(key: MessageKey, receive_count: u32, back: u64) -> Position {
        if receive_count >= RECEIVES_BEFORE_REQUEUE { Position(back) } else { Position::of(key) }
    }

    /// Makes a message visible.
    pub(crate) fn show(&mut self, position: Position, key: MessageKey, group: Option<&Arc<str>>) {
        self.visible += 1;
        match group {
            None if position == Position::of(key) => drop(self.ungrouped.insert(key)),
            None => drop(self.back.insert(position, key)),
            Some(name) => self.edit(name, |group| {
                group.show(position, key);
            }),
        }
    }

    /// Removes a message that is received or deleted.
    pub(crate) fn hide(&mut self, position: Position, key: MessageKey, group: Option<&Arc<str>>) {
        self.visible -= 1;
        match group {
            None if position == Position::of(key) => drop(self.ungrouped.remove(key)),
            None => self.back.remove(position, key),
            Some(name) => self.edit(name, |group| group.hide(position, key)),
        }
    }

    /// Counts a message as in flight, which can make its group noisy.
    pub(crate) fn received(&mut self, group: Option<&Arc<str>>) {
        self.in_flight += 1;
        let Some(name) = group else {
            return;
        };
        let total_in_flight = self.in_flight;
        let mut newly_noisy_until = None;
        self.edit(name, |group| {
            group.in_flight += 1;
            let is_noisy = group.in_flight >= NOISY_IN_FLIGHT && group.in_flight * NOISY_SHARE > total_in_flight;
            if is_noisy && group.noisy_until.is_none() && group.first().is_some() {
                newly_noisy_until = Some(group.last_sent_at + QUIET_AFTER);
                group.noisy_until = newly_noisy_until;
            }
        });
        if let Some(until) = newly_noisy_until {
            self.noisy_until.insert((until, Arc::clone(name)));
        }
    }

    /// Counts a message as no longer in flight: it was deleted, or became visible again.
    pub(crate) fn end_flight(&mut self, group: Option<&Arc<str>>) {
        self.in_flight -= 1;
        if let Some(name) = group {
            self.edit(name, |group| group.in_flight -= 1);
        }
    }

    /// Applies `change` to a group, and updates its entry in `quiet` or `noisy`. A noisy group without visible messages
    /// is quiet again, and a group without any messages is removed.
    fn edit(&mut self, name: &Arc<str>, change: impl FnOnce(&mut Group)) {
        let group = self.groups.get_or_default(name);
        let before = group.index_entry();
        let bytes = group.memory_bytes(name);
        change(group);
        self.memory.replace(bytes, group.memory_bytes(name));
        let after = group.index_entry();
        if after == IndexEntry::Absent
            && let Some(until) = group.noisy_until.take()
        {
            self.noisy_until.remove(&(until, Arc::clone(name)));
        }
        if after == IndexEntry::Absent && group.in_flight == 0 {
            self.groups.remove(name);
        }
        // Most changes do not affect the first message of the group, so its index entry stays the same.
        if before != after {
            self.remove_from_index(before, name);
            self.add_to_index(after, name);
        }
    }

    fn add_to_index(&mut self, index_entry: IndexEntry, name: &Arc<str>) {
        let name = Arc::clone(name);
        match index_entry {
            IndexEntry::Absent => {}
            IndexEntry::Quiet(first) => drop(self.quiet.insert(first, name)),
            IndexEntry::Noisy(in_flight, first) => {
                self.noisy.insert((in_flight, first, name));
            }
        }
    }

    fn remove_from_index(&mut self, index_entry: IndexEntry, name: &Arc<str>) {
        match index_entry {
            IndexEntry::Absent => {}
            IndexEntry::Quiet(first) => drop(self.quiet.remove(&first)),
            IndexEntry::Noisy(in_flight, first) => {
                self.noisy.remove(&(in_flight, first, Arc::clone(name)));
            }
        }
    }

    /// The data of each message group that a snapshot must store besides the messages.
    pub(crate) fn into_group_records(self) -> impl Iterator<Item = (Arc<str>, GroupMemory)> + Send {
        self.groups.into_iter().map(|(name, group)| {
            let memory = GroupMemory { last_sent_at: group.last_sent_at, noisy_until: group.noisy_until };
            (name, memory)
        })
    }

    /// Restores a group from a snapshot. Must be called before its messages are restored.
    pub(crate) fn restore_group(&mut self, name: Arc<str>, memory: GroupMemory) {
        let group = Group { last_sent_at: memory.last_sent_at, noisy_until: memory.noisy_until, ..Group::default() };
        self.groups.insert(name, group);
    }

    /// Restores a visible message. `None` if its group or position is inconsistent.
    pub(crate) fn restore_visible(
        &mut self,
        position: Position,
        key: MessageKey,
        group: Option<&Arc<str>>,
    ) -> Option<()> {
        let Some(name) = group else {
            self.show(position, key, None);
            return Some(());
        };
        self.visible += 1;
        self.groups.get_mut(name)?.show(position, key).then_some(())
    }

    /// Restores a message in flight.
    pub(crate) fn restore_in_flight(&mut self, group: Option<&Arc<str>>) -> Option<()> {
        self.in_flight += 1;
        if let Some(name) = group {
            self.groups.get_mut(name)?.in_flight += 1;
        }
        Some(())
    }

    /// Adds the positions of groups when all messages are restored. `None` if a group is inconsistent.
    pub(crate) fn finish_restoring(&mut self) -> Option<()> {
        let groups = self.groups.clone();
        for (name, group) in groups.iter() {
            self.memory.add(group.memory_bytes(name));
            if let Some(until) = group.noisy_until {
                self.noisy_until.insert((until, Arc::clone(name)));
            }
            match group.index_entry() {
                IndexEntry::Absent if group.in_flight > 0 && group.noisy_until.is_none() => {}
                IndexEntry::Absent => return None,
                index_entry => self.add_to_index(index_entry, name),
            }
        }
        Some(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clones_of_a_fair_queue_share_all_unchanged_message_groups() {
        let mut order = FairOrder::default();
        for number in 0..10_000 {
            let name: Arc<str> = number.to_string().into();
            let key = MessageKey(number);
            order.show(Position::of(key), key, Some(&name));
        }
        let snapshot = order.clone();
        let key = MessageKey(10_000);
        order.show(Position::of(key), key, Some(&"0".into()));
        for pages in [snapshot.groups.pages(), order.groups.pages()] {
            assert_eq!(pages.all - pages.shared, 1);
        }
        // The first message is the same as before, and so is the position of the group.
        let pages = snapshot.quiet.pages();
        assert_eq!(pages.all, pages.shared);
    }
}
