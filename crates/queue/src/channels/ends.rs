//! Finds the items in channels that a later request must not overtake.
//!
//! The result has an *end* for each receiving group: the number of the last such item, plus one. The leader holds the
//! request until that group has acknowledged all items before the end.
//!
//! The [glossary](crate#glossary) explains *channel* and *spread queue*.

use std::collections::BTreeMap;

use super::Channels;
use super::item::{Item, Kind};
use crate::ids::{GroupId, QueueKey};
use crate::state::State;

impl Channels {
    /// The end of each channel's items for which `is_wanted` is true. Scans all items.
    fn ends_of(&self, is_wanted: impl Fn(&Item) -> bool) -> BTreeMap<GroupId, u64> {
        let ends = self.outgoing.iter().filter_map(|(to, channel)| {
            let (last, _) = channel.items.iter().filter(|(_, it)| is_wanted(it)).last()?;
            Some((*to, last + 1))
        });
        ends.collect()
    }
}

impl State {
    /// For each channel that has items, the number of its last item plus one.
    pub fn channel_ends(&self) -> BTreeMap<GroupId, u64> {
        let channels = self.channels.outgoing.iter();
        let non_empty = channels.filter(|(_, it)| it.first() < it.next);
        non_empty.map(|(to, it)| (*to, it.next)).collect()
    }

    /// Like [`channel_ends`](Self::channel_ends), but only for the channels that have messages for these message groups
    /// of a FIFO queue.
    pub fn channel_ends_of_groups(&self, queue: &QueueKey, groups: &[String]) -> BTreeMap<GroupId, u64> {
        let mut ends = self.channel_ends();
        ends.retain(|to, _| groups.iter().any(|it| self.channels.has_message_for(*to, queue, it)));
        ends
    }

    /// For each channel, the number of its last message for a queue, plus one. Scans all items.
    pub fn channel_ends_of_queue(&self, queue: &QueueKey) -> BTreeMap<GroupId, u64> {
        self.channels.ends_of(|item| item.destinations().any(|it| **it == *queue))
    }

    /// For each channel, the number of its last copy of a spread queue's settings, plus one. Scans all items.
    pub fn channel_ends_of_copies(&self, queue: &QueueKey) -> BTreeMap<GroupId, u64> {
        self.channels.ends_of(|item| matches!(&item.kind, Kind::Copy(it) if it.0 == *queue))
    }
}
