//! Chooses the channel for a message, so that the messages of a FIFO message group stay in order.
//!
//! A message begins in its *origin*: the group of its topic, or of the queue that it leaves. Most messages go to the
//! *home* of their queue, and stay there. The messages of a spread FIFO queue must reach the *owner* of their message
//! group, in order. There are three ways:
//!
//! | way | channels | rules |
//! |---|---|---|
//! | forwarded | origin to home, then home to owner | 12 |
//! | passed on | origin to home, which declines it, then origin to owner | since 13 |
//! | straight | origin to owner, or none if they are the same | since 13 |
//!
//! Each channel keeps its order. So a message can overtake an earlier one of its origin only by taking another way.
//! The table lists where the earlier message can be, and what keeps the later message behind it:
//!
//! | case: the earlier message is | the later message |
//! |---|---|
//! | 1. in the queue at home | does not go straight during the hand-over, and the home keeps it too |
//! | 2. in the channel from the origin to the home | does not go straight |
//! | 3. in the channel from the origin to the owner | enters the same channel. If the origin is the owner, it does not go straight |
//! | 4. in the channel from the home to the owner | does not go straight until the home has stopped forwarding, and the home forwards it too |
//!
//! Case 4 arises only in a cluster that has forwarded messages under rules 12. Under rules 13, an origin goes straight
//! without waiting until the home has stopped forwarding, so an upgrade from rules 12 skips rules 13 if it can.
//!
//! The [glossary](crate#glossary) explains the terms of this crate.

use std::ops::Bound;
use std::sync::Arc;

use zonemq_bug_injection::{Bug, is_injected};

use super::{ByMessageGroup, Channels};
use crate::ids::{GroupId, QueueKey};
use crate::state::State;

fn has_message_group(counts: &ByMessageGroup, to: GroupId, queue: &QueueKey, message_group: &str) -> bool {
    !counts.is_empty() && counts.of(&(to, Arc::new(queue.clone()), message_group.into())) > 0
}

fn has_queue(counts: &ByMessageGroup, to: GroupId, queue: &QueueKey) -> bool {
    let first = Bound::Included((to, Arc::new(queue.clone()), "".into()));
    let next = counts.from(first).next();
    next.is_some_and(|(channel, it, _)| *channel == to && **it == *queue)
}

impl Channels {
    /// Whether the channel to a group has a message for this message group of a FIFO queue.
    pub(super) fn has_message_for(&self, to: GroupId, queue: &QueueKey, message_group: &str) -> bool {
        has_message_group(&self.ordered, to, queue, message_group)
    }

    /// Whether this group, as the home, still forwards an earlier message of this message group to its owner (case 4
    /// above).
    pub(super) fn is_still_forwarding(&self, owner: GroupId, queue: &QueueKey, message_group: &str) -> bool {
        has_message_group(&self.forwarded, owner, queue, message_group)
    }
}

impl State {
    /// The group to which a message for this queue goes next, unless it stays in this one.
    pub(crate) fn next_group_of(&self, queue: &QueueKey, message_group: Option<&str>) -> Option<GroupId> {
        let Some(home) = self.channels.other_group_of(queue) else {
            return self.passes_on(queue, message_group);
        };
        let message_group = message_group.unwrap_or_default();
        let next = self
            .owner_in(queue, message_group)
            .filter(|_| self.may_go_straight(home, queue, message_group))
            .unwrap_or(home);
        (next != self.channels.group).then_some(next)
    }

    /// Whether a message may skip the home and go straight to its owner, because it cannot overtake an earlier one.
    fn may_go_straight(&self, home: GroupId, queue: &QueueKey, message_group: &str) -> bool {
        // The cluster's own group has no partition, and may still know a deleted queue when its name is used again.
        let Some(spread) = self.spread_of(queue).filter(|_| self.is_guest(queue)) else {
            return false;
        };
        let is_in_channel_to = |group| self.channels.has_message_for(group, queue, message_group);
        let home_may_forward = self.cluster.rules.wait_for_forwarding_home() && !spread.has_stopped_forwarding();
        // Cases 1 to 4 of the table at the top of this file.
        let could_overtake = spread.is_handing_over
            || is_in_channel_to(home)
            || is_in_channel_to(self.channels.group)
            || home_may_forward;
        !could_overtake && !is_injected(Bug::HomeForwardsLetters) && !is_injected(Bug::OwnerNotAwaited)
    }

    /// Whether the home of a spread FIFO queue should now announce that it has stopped forwarding. This is the case if
    /// it has not done so yet, and no forwarded message is left in its channels. Since rules 13, the home never begins
    /// to forward another message group, so the announcement stays true.
    pub fn can_stop_forwarding(&self, queue: &QueueKey) -> bool {
        let Channels { outgoing, forwarded, .. } = &self.channels;
        self.cluster.rules.wait_for_forwarding_home()
            && queue.is_fifo()
            && self.spread_of(queue).is_some_and(|it| !it.has_stopped_forwarding())
            && !outgoing.keys().any(|to| has_queue(forwarded, *to, queue))
    }

    /// Whether this is a spread FIFO queue whose messages the origin itself delivers to their owners.
    fn delivers_to_owners(&self, queue: &QueueKey) -> bool {
        queue.is_fifo() && self.cluster.rules.deliver_to_owners() && self.spread_of(queue).is_some()
    }

    /// The owner of a message group, if the origin itself delivers this queue's messages to their owners.
    fn owner_in(&self, queue: &QueueKey, message_group: &str) -> Option<GroupId> {
        self.delivers_to_owners(queue).then(|| self.directory().owner_of(message_group))
    }

    /// Whether a message for this queue needs a channel that is full, now or when its home has passed it on.
    pub(crate) fn needs_full_channel(&self, queue: &QueueKey, message_group: Option<&str>) -> bool {
        let Some(next) = self.next_group_of(queue, message_group) else {
            return false;
        };
        let owner = self.owner_in(queue, message_group.unwrap_or_default());
        self.channels.is_full(next) || owner.is_some_and(|it| self.channels.is_full(it))
    }

    /// Whether dead letters from `source` must wait, because `target` is a spread FIFO queue, and a full channel
    /// already has messages for it. A channel that only other queues have filled does not count, so it takes the dead
    /// letters of one more receive. A guest of `source` is itself the owner of its dead letters, so it waits only if
    /// its channel to itself is full.
    pub(crate) fn must_delay_dead_letters(&self, source: &QueueKey, target: &QueueKey) -> bool {
        let channels = &self.channels;
        let mut full = channels.outgoing.iter().filter(|(_, it)| it.is_full());
        full.any(|(to, _)| has_queue(&channels.ordered, *to, target))
            && self.delivers_to_owners(target)
            && (!self.is_guest(source) || channels.is_full(channels.group))
    }

    /// Whether this is a FIFO queue of which this group is not the home, and has no partition: not yet, or not any
    /// more.
    pub fn lacks_partition_of(&self, queue: &QueueKey) -> bool {
        queue.is_fifo() && !self.is_home_of(queue) && self.partitions.find(queue).is_err()
    }
}
