//! Channels carry dead letters, moved messages and messages of topics to queues in other Raft groups, exactly once and
//! in order.
//!
//! Two Raft groups cannot commit one step together. So a channel is a transactional outbox: the command that takes a
//! message from its queue also appends it, as a numbered *item*, to a list in the sender's state. The sender's leader
//! delivers items until they are acknowledged, and the receiver recognizes repetitions by their numbers.
//!
//! ```text
//! sending group                                              receiving group
//! a command appends items, which get numbers
//! the leader reads the first items ─────── Delivery ───────► accepts the items that are new,
//!                                                            and remembers which it has refused
//! removes them; a refused message ◄──── Acknowledgement ──── replies, in the same way to a repetition
//! goes back, or to a dead-letter queue
//! ```
//!
//! The delivery and the acknowledgement are commands, and may be lost, repeated or late. The receiving group never
//! waits for a channel of its own, so two full channels cannot block each other.
//!
//! A message stays in the state of its origin until a queue has taken it. The home of a spread FIFO queue may decline a
//! message, or *pass it on*. The origin then moves it to the channel to the owner of its message group (`routes.rs`),
//! even if that is the origin itself.
//!
//! Channels also carry *copies*: the settings of a spread queue, or its deletion, from its home to the other groups.
//!
//! The [glossary](crate#glossary) explains the terms of this crate.

mod ends;
mod inspect;
pub(crate) mod item;
mod protocol;
mod receiving;
mod references;
mod requests;
mod routes;
mod sending;
pub(crate) mod snapshot;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use uuid::fmt::Hyphenated;
use zonemq_bug_injection::{Bug, is_injected};

use crate::cluster::rules::RulesVersion;
use crate::collections::counts::Counts;
use crate::collections::memory::{MemoryCounter, arc_bytes};
use crate::collections::paged_map::PagedMap;
use crate::collections::paged_set::PagedSet;
use crate::directory::Directory;
use crate::ids::{GroupId, MessageKey, MoveTaskId, QueueId, QueueKey};
use crate::queues::attributes::{AttributeChanges, Change};
use crate::state::hash::stable_hash;
use crate::time::Millis;

pub use inspect::InChannel;
pub use item::Item;
use item::Kind;
pub use protocol::{Acknowledgement, Delivery, GroupCommand, Refusal};

/// The size at which a channel is full: publishes that need it are refused, and dead letters and moves wait. A channel
/// fills only while the receiving group is unavailable or slow.
const CHANNEL_BYTES: usize = 64 << 20;
/// The low bits of a queue id, which count the queues that one group has created.
const QUEUE_NUMBER_BITS: u32 = 48;

/// Counts of messages by receiving Raft group, FIFO queue and message group.
type ByMessageGroup = Counts<(GroupId, Arc<QueueKey>, Arc<str>)>;

/// The channels of one group, in both directions.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Channels {
    group: GroupId,
    directory: Directory,
    /// The revision of the access keys that a leader of this group must know.
    required_keys: u64,
    /// The channels to other groups, by receiving group.
    outgoing: BTreeMap<GroupId, Outgoing>,
    /// The channels from other groups, by sending group.
    incoming: BTreeMap<GroupId, Incoming>,
    /// Dead-letter queues in other groups that have refused a dead letter. Such a queue gets no more dead letters until
    /// it is known to exist again.
    missing: PagedSet<QueueKey>,
    /// For each queue that was purged while channels had items: its first message key after the purge. A refused
    /// message with a lower key is dropped instead of being put back.
    first_key_after_purge: PagedMap<QueueId, MessageKey>,
    /// The number of items of each move task. This and all later fields are derived from `outgoing`.
    moving: Counts<MoveTaskId>,
    /// The number of messages that may return to each message group of a FIFO queue.
    leaving: Counts<(QueueId, Arc<str>)>,
    /// The number of unacknowledged copies of each spread queue's settings. Copies for the cluster's own group do not
    /// count, because no request waits for them.
    copies: Counts<QueueKey>,
    /// The number of messages for each message group of a FIFO queue, in each channel.
    ordered: ByMessageGroup,
    /// The part of `ordered` whose topic or source queue has its home in another group. At the home of a spread FIFO
    /// queue, these are the messages that it *forwards*: it has taken them from their origin, and delivers them to
    /// their owners itself (see `routes.rs`).
    forwarded: ByMessageGroup,
    /// The number of items that are messages.
    messages: u64,
    /// The heap memory of all items.
    memory: MemoryCounter,
}

/// The channel to one group.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Outgoing {
    /// The unacknowledged items by their numbers, which have no gaps. Items never expire.
    items: PagedMap<u64, Arc<Item>>,
    /// The number of the next item.
    next: u64,
    /// The size of all items, including the contents of messages.
    bytes: usize,
    /// The part of `bytes` that is used by copies of the settings of spread queues.
    copy_bytes: usize,
}

impl Outgoing {
    fn beginning_at(next: u64) -> Outgoing {
        Outgoing { next, ..Outgoing::default() }
    }

    /// The number of the first item, or of the next one if there is none.
    fn first(&self) -> u64 {
        self.next - self.items.len() as u64
    }

    fn is_full(&self) -> bool {
        self.bytes >= CHANNEL_BYTES
    }
}

/// The channel from one group.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Incoming {
    /// All items before this number were taken or refused.
    next: u64,
    /// The latest stamp at which the sender appended any of the items before `next`. An item with a later stamp is new
    /// whatever its number: after the loss of a majority, the sender continues from an earlier state, and uses numbers
    /// again.
    latest: Millis,
    /// The refusals that the sender may not know yet. If an acknowledgement is lost, the next acknowledgement must
    /// repeat them. They are dropped when a delivery begins after their items.
    refused: BTreeSet<Refusal>,
}

impl Incoming {
    /// An upper estimate of the encoded size.
    fn encoded_bytes(&self) -> usize {
        48 + 12 * self.refused.len()
    }
}

impl Channels {
    /// The home of a queue. `None` if that is this group, and for an outbox.
    pub(crate) fn other_group_of(&self, queue: &QueueKey) -> Option<GroupId> {
        let group = self.directory.group_of_queue(queue);
        // Messages for an HTTP endpoint wait in the group of their topic.
        (group != self.group && !queue.is_outbox()).then_some(group)
    }

    /// Whether there are other groups with queues.
    pub(crate) fn are_used(&self) -> bool {
        self.directory.is_in_force()
    }

    /// The number after which this group's queue ids begin. The group is in the high 16 bits, so ids are unique in the
    /// cluster, and a receipt handle is valid for no queue of another group.
    pub(crate) fn queue_ids_from(&self) -> QueueId {
        QueueId(u64::from(self.group.0) << QUEUE_NUMBER_BITS)
    }

    /// Appends an item, whether or not the channel is full. Returns the item's number plus one.
    fn append(&mut self, to: GroupId, item: Arc<Item>) -> u64 {
        self.update_counts(to, &item, 1);
        self.memory.add(item.memory_bytes());
        let channel = self.outgoing.entry(to).or_default();
        channel.bytes += item.size_bytes();
        channel.copy_bytes += item.content().map_or(item.size_bytes(), |_| 0);
        debug_assert!(channel.items.get(&channel.next).is_none(), "the number of an item is new");
        channel.items.insert(channel.next, item);
        channel.next += 1;
        channel.next
    }

    /// Removes the first item, if its number is less than `end`.
    fn remove_before(&mut self, to: GroupId, end: u64) -> Option<(u64, Arc<Item>)> {
        let channel = self.outgoing.get_mut(&to)?;
        let number = channel.first();
        if number >= end && !is_injected(Bug::ChannelSkips) {
            return None;
        }
        debug_assert!(channel.items.first().is_none_or(|(it, _)| *it == number), "the numbers of items have no gaps");
        let item = channel.items.remove(&number)?;
        channel.bytes -= item.size_bytes();
        channel.copy_bytes -= item.content().map_or(item.size_bytes(), |_| 0);
        debug_assert!(channel.copy_bytes <= channel.bytes, "copies are a part of the items");
        self.update_counts(to, &item, -1);
        self.memory.subtract(item.memory_bytes());
        Some((number, item))
    }

    /// Updates the derived counts for an item that is appended (`change` is 1) or removed (-1).
    fn update_counts(&mut self, to: GroupId, item: &Item, change: i64) {
        self.moving.change(item.move_task(), change);
        self.leaving.change(item.message_group(), change);
        for queue in item.destinations().filter(|it| it.is_fifo()) {
            let key = (to, Arc::clone(queue), item.group().into());
            if self.has_remote_source(item) {
                self.forwarded.change(Some(Clone::clone(&key)), change);
            }
            self.ordered.change(Some(key), change);
        }
        match &item.kind {
            Kind::Copy(_) if to == GroupId::CLUSTER => {}
            Kind::Copy(copy) => self.copies.change(Some(copy.0.clone()), change),
            _ => self.messages = self.messages.wrapping_add_signed(change),
        }
    }

    /// Whether the topic or the queue that a message comes from has its home in another group.
    fn has_remote_source(&self, item: &Item) -> bool {
        match &item.kind {
            Kind::Published(published, _) => self.directory.group_of_topic(&published.topic) != self.group,
            Kind::DeadLetter(it) | Kind::Moved(it, _) => self.other_group_of(&it.from).is_some(),
            Kind::Copy(_) => false,
        }
    }

    pub(crate) fn group(&self) -> GroupId {
        self.group
    }

    pub(crate) fn has_copies_of(&self, queue: &QueueKey) -> bool {
        self.copies.of(queue) > 0
    }

    /// Whether a message of this message group has left its FIFO queue through a channel, and would return if it were
    /// refused.
    pub(crate) fn is_leaving(&self, queue: QueueId, group: &str) -> bool {
        !self.leaving.is_empty() && self.leaving.of(&(queue, group.into())) > 0
    }

    /// The message groups of a FIFO queue for which [`is_leaving`](Self::is_leaving) is true.
    pub(crate) fn leaving_groups(&self, queue: QueueId) -> impl Iterator<Item = &str> {
        let keys = self.leaving.from(Bound::Included((queue, Arc::default())));
        keys.take_while(move |(id, _)| *id == queue).map(|(_, group)| &**group)
    }

    /// A hash that changes with each delivery and acknowledgement that has an effect here, but not when an item is
    /// appended.
    pub(crate) fn hash_of_exchanges(&self) -> u64 {
        let acknowledged = self.outgoing.iter().map(|(to, it)| (*to, it.first()));
        let acknowledged: Vec<_> = acknowledged.filter(|(_, count)| *count > 0).collect();
        stable_hash(&(acknowledged, &self.incoming, self.directory.queue_groups, self.required_keys))
    }

    /// The number of messages in all channels.
    pub(crate) fn messages(&self) -> u64 {
        self.messages
    }

    pub(crate) fn is_full(&self, to: GroupId) -> bool {
        self.outgoing.get(&to).is_some_and(Outgoing::is_full)
    }

    pub(crate) fn is_any_full(&self) -> bool {
        self.outgoing.values().any(Outgoing::is_full)
    }

    /// Whether a channel is too full for another copy of a spread queue's settings. Since rules 13, copies have a limit
    /// of their own, so that messages cannot crowd them out.
    pub(crate) fn lack_room_for_copies(&self, rules: RulesVersion) -> bool {
        if !rules.deliver_to_owners() {
            return self.is_any_full();
        }
        self.outgoing.values().any(|it| it.copy_bytes >= CHANNEL_BYTES)
    }

    /// Whether dead letters may be sent to this dead-letter queue in the group `to`.
    pub(crate) fn accepts_dead_letters(&self, to: GroupId, queue: &QueueKey) -> bool {
        !self.is_full(to) && !self.missing.contains(queue)
    }

    /// Lets dead letters be sent again to a queue that had refused one.
    pub(crate) fn note_found(&mut self, queue: &QueueKey) {
        self.missing.remove(queue);
    }

    /// Marks the dead-letter queue of a new redrive policy as existing. The dispatcher has just confirmed this with the
    /// group that holds the dead-letter queue.
    pub(crate) fn note_redrive_policy(&mut self, changes: &AttributeChanges) {
        if let Some(Change::Set(policy)) = &changes.redrive_policy {
            self.note_found(&policy.dead_letter_queue);
        }
    }

    /// The number of a move task's messages that are in channels.
    pub(crate) fn in_transit(&self, task: MoveTaskId) -> u64 {
        self.moving.of(&task)
    }

    /// Records that a queue was purged, so that its messages in channels, whose keys are below `next`, are not put
    /// back.
    pub(crate) fn note_purge(&mut self, queue: QueueId, next: MessageKey) {
        if self.len() > 0 {
            self.first_key_after_purge.insert(queue, next);
        }
    }

    pub(crate) fn forget_queue(&mut self, queue: QueueId) {
        self.first_key_after_purge.remove(&queue);
    }

    /// The size of the items in all channels, in bytes, including the contents of messages.
    pub(crate) fn bytes(&self) -> u64 {
        self.outgoing.values().map(|channel| channel.bytes as u64).sum()
    }

    /// The approximate memory of the items and their indexes.
    pub(crate) fn memory_bytes(&self) -> usize {
        let items = self.outgoing.values().map(|it| it.items.memory_bytes());
        // Each key has a copy of the name of a message group, which is often a UUID.
        let names = (self.leaving.len() + self.ordered.len()) * arc_bytes(Hyphenated::LENGTH);
        self.memory.bytes()
            + items.sum::<usize>()
            + names
            + self.leaving.memory_bytes()
            + self.ordered.memory_bytes()
            + self.forwarded.memory_bytes()
    }

    /// The number of items in all channels.
    pub(crate) fn len(&self) -> u64 {
        let channels = self.outgoing.values();
        channels.map(|channel| channel.items.len() as u64).sum()
    }

    pub(crate) fn items(&self) -> impl Iterator<Item = &Item> {
        let items = self.outgoing.values().flat_map(|it| it.items.iter());
        items.map(|(_, item)| &**item)
    }
}
