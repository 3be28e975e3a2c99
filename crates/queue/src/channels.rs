//! Channels carry dead letters, moved messages and messages of topics to queues in other Raft groups, exactly once and
//! in order.
//!
//! ```text
//! sending group                                              receiving group
//! a command appends items, which get numbers
//! the leader reads the first ones ──────── Delivery ───────► takes those that it has not seen,
//!                                                            and remembers which it has refused
//! removes them; what was refused ◄──── Acknowledgement ───── answers, and a repetition in the same way
//! goes back, or to a dead-letter queue
//! ```
//!
//! Both messages are commands, and may be lost, repeated or late. The receiving group never writes to a channel itself,
//! so two full channels cannot block each other.

pub(crate) mod item;
mod mentions;
pub(crate) mod receiving;
mod sending;
pub(crate) mod snapshot;

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::cluster::rules::Rules;
use crate::collections::paged_map::PagedMap;
use crate::collections::paged_set::PagedSet;
use crate::command::{Command, Event, Outcome};
use crate::directory::Directory;
use crate::ids::{GroupNumber, MessageKey, MoveTaskId, QueueId, QueueKey};
use crate::message::{Content, ContentPlace};
use crate::state::{Context, State};

pub use item::Item;
use receiving::Incoming;
use sending::Outgoing;

/// The channels of one group, in both directions.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Channels {
    group: GroupNumber,
    directory: Directory,
    /// By receiving group.
    outgoing: BTreeMap<GroupNumber, Outgoing>,
    /// By sending group.
    incoming: BTreeMap<GroupNumber, Incoming>,
    /// Dead-letter queues of other groups that have refused a letter. No more letters leave for them.
    missing: PagedSet<QueueKey>,
    /// For queues that were purged while channels had items: their first key after the purge. Earlier messages never
    /// return.
    purged_below: PagedMap<QueueId, MessageKey>,
    /// The number of items of each move task. It follows from `outgoing`.
    moving: BTreeMap<MoveTaskId, u64>,
}

/// A command that nodes propose to keep a queue group and its channels going. New variants go at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum GroupCommand {
    /// Tells a group which names it holds, before its first queue. Ignored after the first time.
    SetDirectory {
        /// The group itself.
        group: GroupNumber,
        /// The same in all groups.
        directory: Directory,
    },
    /// Removes the items that another group has taken or refused.
    Acknowledge(Acknowledgement),
    /// A dead-letter queue that had refused a letter exists again, or is not needed any more.
    QueueFound(QueueKey),
    /// Advances the clock as far as that of the cluster's own group was advanced in all, in milliseconds. A repetition
    /// adds nothing.
    FollowClock(u64),
}

impl GroupCommand {
    pub(crate) fn name(&self) -> &'static str {
        match self {
            GroupCommand::SetDirectory { .. } => "SetDirectory",
            GroupCommand::Acknowledge(_) => "Acknowledge",
            GroupCommand::QueueFound(_) => "QueueFound",
            GroupCommand::FollowClock(_) => "FollowClock",
        }
    }
}

/// The first items of a channel, with their contents or with the places of these.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Delivery<C = Content> {
    /// The sending group.
    pub from: GroupNumber,
    /// The receiving group.
    pub to: GroupNumber,
    /// The rules of the sending group. The receiving group raises its own to them first.
    pub rules: Rules,
    /// The number of the first item. The sending group has removed all earlier ones.
    pub first: u64,
    /// An item has no content if no node can read it. It is then refused.
    pub items: Vec<(Arc<Item>, Option<C>)>,
}

impl<C> Delivery<C> {
    /// The contents, in order.
    pub fn contents(&self) -> impl Iterator<Item = &C> {
        self.items
            .iter()
            .filter_map(|(_, content)| content.as_ref())
    }

    /// Replaces each content, in order.
    pub fn map_contents<D>(self, mut replace: impl FnMut(C) -> Option<D>) -> Delivery<D> {
        let items = self.items.into_iter();
        let items = items.map(|(item, content)| (item, content.and_then(&mut replace)));
        Delivery {
            from: self.from,
            to: self.to,
            rules: self.rules,
            first: self.first,
            items: items.collect(),
        }
    }

    /// An upper estimate of the encoded size, with the contents.
    pub fn size_bytes(&self) -> usize {
        self.items.iter().map(|(item, _)| item.size_bytes()).sum()
    }

    /// Whether a message of a topic lacks its content. Other refused messages return to their queues, but this one may
    /// be lost.
    pub fn lacks_published_content(&self) -> bool {
        let mut items = self.items.iter();
        items.any(|(item, content)| content.is_none() && item.is_published())
    }
}

/// The answer to a [`Delivery`].
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Acknowledgement {
    /// The receiving group.
    pub by: GroupNumber,
    /// The number after the last item of the delivery.
    pub end: u64,
    /// In order. All else was taken.
    pub refused: Vec<Refusal>,
}

/// A queue did not take an item: it does not exist, or rejects the message.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Refusal {
    item: u64,
    /// The position of the queue in the item. Only a message of a topic has several.
    recipient: usize,
}

/// The result of a client's command that has appended items to channels. The leader holds it back until they have
/// arrived, so that the client finds them there.
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Sending<C = Content> {
    /// What the client gets.
    pub outcome: Outcome<C>,
    /// For each receiving group, the number after the last item of the command.
    pub ends: BTreeMap<GroupNumber, u64>,
}

impl Sending<ContentPlace> {
    /// Wraps the outcome of a client's command if these events of it show that it has appended items.
    pub(crate) fn around(
        outcome: Outcome<ContentPlace>,
        command: &Command,
        events: &[Event],
    ) -> Outcome<ContentPlace> {
        let ends = events.iter().filter_map(|event| match event {
            Event::Appended { to, end } => Some((*to, *end)),
            _ => None,
        });
        let ends: BTreeMap<GroupNumber, u64> = ends.collect();
        let is_internal = matches!(command, Command::MoveMessages { .. } | Command::Group(_));
        if ends.is_empty() || is_internal {
            return outcome;
        }
        Outcome::Sending(Box::new(Sending { outcome, ends }))
    }
}

impl Channels {
    /// The group of a queue, unless it is this one.
    pub(crate) fn other_group_of(&self, queue: &QueueKey) -> Option<GroupNumber> {
        let group = self.directory.group_of_queue(queue);
        // Messages for an HTTP endpoint wait in the group of their topic.
        (group != self.group && !queue.is_outbox()).then_some(group)
    }

    /// Whether there are other groups with queues.
    pub(crate) fn are_used(&self) -> bool {
        self.directory != Directory::default()
    }

    /// Queue ids are unique among all groups, so that a receipt handle is valid for no queue of another group.
    pub(crate) fn queue_ids_from(&self) -> QueueId {
        QueueId(u64::from(self.group.0) << 48)
    }
}

impl State {
    pub(crate) fn apply_to_group(
        &mut self,
        command: &GroupCommand,
        context: &mut Context<'_>,
    ) -> Outcome<ContentPlace> {
        match command {
            GroupCommand::SetDirectory { .. } if self.channels.are_used() => {}
            GroupCommand::SetDirectory { group, directory } => {
                self.channels.group = *group;
                self.channels.directory = *directory;
            }
            GroupCommand::Acknowledge(answer) => self.acknowledge(answer, context),
            GroupCommand::QueueFound(queue) => self.channels.note_found(queue),
            GroupCommand::FollowClock(millis) => {
                self.clock.follow(*millis);
                context.events.push(Event::ClockAdvanced);
            }
        }
        Outcome::Done
    }

    /// The directory, as far as this group has been told.
    pub fn directory(&self) -> Directory {
        self.channels.directory
    }

    /// Whether a queue of this name belongs to this group.
    pub fn is_home_of(&self, queue: &QueueKey) -> bool {
        self.channels.other_group_of(queue).is_none()
    }
}
