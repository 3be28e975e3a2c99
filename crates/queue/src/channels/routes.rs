//! Which channel a message takes, and which items a later request must not overtake.
//!
//! A message goes to the home of its queue. If that is a spread FIFO queue whose hand-over has ended, it goes straight to
//! the owner of its message group, unless an earlier message of that message group is still on its way through the home.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;

use zonemq_bug_injection::{Bug, is_injected};

use super::Channels;
use super::item::{Item, Kind};
use crate::ids::{GroupId, QueueKey};
use crate::state::State;

impl Channels {
    /// Whether the channel to a group has a message for this message group of a FIFO queue.
    fn carry(&self, to: GroupId, queue: &QueueKey, group: &str) -> bool {
        !self.ordered.is_empty()
            && self
                .ordered
                .of(&(to, Arc::new(queue.clone()), group.into()))
                > 0
    }

    /// Whether this home must forward a message itself, because it still has earlier ones of that message group for
    /// their owner. The origin would deliver it sooner.
    pub(super) fn still_forward(&self, owner: GroupId, queue: &QueueKey, group: &str) -> bool {
        !self.forwarded.is_empty()
            && self
                .forwarded
                .of(&(owner, Arc::new(queue.clone()), group.into()))
                > 0
    }

    /// Whether a full channel has messages for this FIFO queue.
    fn are_full_for(&self, queue: &QueueKey) -> bool {
        let mut full = self.outgoing.iter().filter(|(_, it)| it.is_full());
        full.any(|(to, _)| {
            let first = Bound::Included((*to, Arc::new(queue.clone()), "".into()));
            let next = self.ordered.from(first).next();
            next.is_some_and(|(channel, it, _)| channel == to && **it == *queue)
        })
    }

    /// For each channel with such items, the number after the last one. Scans all items.
    fn ends_of(&self, is_wanted: impl Fn(&Item) -> bool) -> BTreeMap<GroupId, u64> {
        let ends = self.outgoing.iter().filter_map(|(to, channel)| {
            let (last, _) = channel
                .items
                .iter()
                .filter(|(_, it)| is_wanted(it))
                .last()?;
            Some((*to, last + 1))
        });
        ends.collect()
    }
}

impl State {
    /// The group to which a message for this queue goes next, unless it stays in this one.
    pub(crate) fn next_group_of(&self, queue: &QueueKey, group: Option<&str>) -> Option<GroupId> {
        let Some(home) = self.channels.other_group_of(queue) else {
            return self.passes_on(queue, group);
        };
        let (here, group) = (self.channels.group, group.unwrap_or_default());
        // The cluster's own group is no guest: it may still know a deleted queue when its name is used again.
        let goes_straight = |_: &GroupId| {
            self.is_guest(queue)
                && self.spread_of(queue).is_some_and(|it| !it.is_handing_over)
                && ![home, here]
                    .iter()
                    .any(|to| self.channels.carry(*to, queue, group))
                && !is_injected(Bug::HomeForwardsLetters)
                && !is_injected(Bug::OwnerNotAwaited)
        };
        match self.owner_in(queue, group).filter(goes_straight) {
            Some(owner) => (owner != here).then_some(owner),
            None => Some(home),
        }
    }

    /// The owner of a message group, if this group knows that the queue is a spread FIFO queue, and delivers to owners.
    fn owner_in(&self, queue: &QueueKey, group: &str) -> Option<GroupId> {
        let is_owned = queue.is_fifo()
            && self.cluster.rules.deliver_to_owners()
            && self.spread_of(queue).is_some();
        is_owned.then(|| self.directory().owner_of(group))
    }

    /// Whether a message for this queue needs a channel that is full, now or when its home has passed it on.
    pub(crate) fn needs_full_channel(&self, queue: &QueueKey, group: Option<&str>) -> bool {
        let owner = self.owner_in(queue, group.unwrap_or_default());
        let mut needed = self
            .next_group_of(queue, group)
            .into_iter()
            .flat_map(|next| [Some(next), owner]);
        needed.any(|to| to.is_some_and(|to| self.channels.is_full(to)))
    }

    /// Whether the dead letters of a queue may need a full channel to the owner of their message group. That of a guest's
    /// letters is the guest itself. A channel that other queues have filled takes the letters of one more receive.
    pub(crate) fn may_fill_owners(&self, source: &QueueKey, target: &QueueKey) -> bool {
        self.channels.are_full_for(target)
            && self.owner_in(target, "").is_some()
            && (!self.is_guest(source) || self.channels.is_full(self.channels.group))
    }

    /// For each channel that has items, the number after the last one.
    pub fn channel_ends(&self) -> BTreeMap<GroupId, u64> {
        let channels = self.channels.outgoing.iter();
        let used = channels.filter(|(_, it)| it.first() < it.next);
        used.map(|(to, it)| (*to, it.next)).collect()
    }

    /// The same for the channels that have messages for these message groups of a FIFO queue.
    pub fn channel_ends_of_groups(
        &self,
        queue: &QueueKey,
        groups: &[String],
    ) -> BTreeMap<GroupId, u64> {
        let mut ends = self.channel_ends();
        ends.retain(|to, _| groups.iter().any(|it| self.channels.carry(*to, queue, it)));
        ends
    }

    /// The same for all messages for a queue. Scans all items.
    pub fn channel_ends_of_queue(&self, queue: &QueueKey) -> BTreeMap<GroupId, u64> {
        (self.channels).ends_of(|item| item.destinations().any(|it| **it == *queue))
    }

    /// The same for the copies of a spread queue. Scans all items.
    pub fn channel_ends_of_copies(&self, queue: &QueueKey) -> BTreeMap<GroupId, u64> {
        (self.channels).ends_of(|item| matches!(&item.kind, Kind::Copy(it) if it.0 == *queue))
    }

    /// Whether messages have come for a partition that this group does not have: not yet, or not any more.
    pub fn lacks_partition_of(&self, queue: &QueueKey) -> bool {
        queue.is_fifo() && !self.is_home_of(queue) && self.partitions.find(queue).is_err()
    }
}
