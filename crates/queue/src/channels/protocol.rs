//! The commands with which Raft groups set up channels, deliver items and acknowledge them.
//!
//! The [glossary](crate#glossary) explains the terms of this crate.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::item::Item;
use crate::cluster::rules::RulesVersion;
use crate::directory::Directory;
use crate::ids::{GroupId, QueueId, QueueKey};
use crate::message::Content;
use crate::spread::{Settings, Spreading};

/// A command that nodes propose to keep a queue group and its channels going. New variants go at the end.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum GroupCommand {
    /// Tells a group which queue and topic names it holds, before it gets its first queue. Ignored after the first
    /// time.
    SetDirectory {
        /// The id of the group that applies this command.
        group: GroupId,
        /// The directory, which is the same in all groups.
        directory: Directory,
    },
    /// Removes the items that another group has taken or refused.
    Acknowledge(Acknowledgement),
    /// Lets dead letters be sent again to a queue that had refused one, because that queue exists again or is no longer
    /// used as a dead-letter queue.
    QueueFound(QueueKey),
    /// Advances this group's clock to match the cluster's own group, whose clock was advanced by this many milliseconds
    /// in total. Repeating the command has no effect.
    FollowClock(u64),
    /// In the cluster's own group, once all [placed](crate::cluster::members::Members::placement) groups are
    /// bootstrapped: puts the directory into force. Ignored after the first time.
    BeginDirectory,
    /// Records the [revision](crate::cluster::access_keys::AccessKeys::revision) of the access keys that the leaders of
    /// this queue group must know. Since rules 11.
    RequireKeys {
        /// The expected revision. The command is ignored if the group has recorded a different one.
        from: u64,
        /// The new revision. It is lower than `from` only after a recovery has set back the cluster's own group.
        to: u64,
    },
    /// In the cluster's own group: chooses which queues are spread automatically. Since rules 12, like all later
    /// variants.
    SetSpreading(Spreading),
    /// Like `SetSpreading`, but ignored if a choice has been made. A node proposes it from its options.
    InitSpreading(Spreading),
    /// At the home of a queue: spreads the queue, unless it is spread already. Fails if the queue cannot be spread, or
    /// if a channel has no room for its settings.
    Spread(QueueKey),
    /// Ends the hand-over of a spread FIFO queue. The leader of the queue's home proposes it once the home has had no
    /// messages of other owners for five minutes.
    ///
    /// Since rules 14, the command also announces that the home has [stopped
    /// forwarding](crate::spread::Spread::has_stopped_forwarding). That must wait until no forwarded message is left in
    /// the home's channels, so the leader may propose the command again.
    EndHandOver(QueueKey, QueueId),
    /// Makes the groups agree on a spread queue again after a recovery. It is applied at the home, and carries the
    /// settings of a partition, if one exists. Since rules 13, it also restores a missing partition in another group.
    RestoreSpread(QueueKey, Option<Settings>),
}

impl GroupCommand {
    pub(crate) fn name(&self) -> &'static str {
        match self {
            GroupCommand::SetDirectory { .. } => "SetDirectory",
            GroupCommand::Acknowledge(_) => "Acknowledge",
            GroupCommand::QueueFound(_) => "QueueFound",
            GroupCommand::FollowClock(_) => "FollowClock",
            GroupCommand::BeginDirectory => "BeginDirectory",
            GroupCommand::RequireKeys { .. } => "RequireKeys",
            GroupCommand::SetSpreading(_) => "SetSpreading",
            GroupCommand::InitSpreading(_) => "InitSpreading",
            GroupCommand::Spread(_) => "Spread",
            GroupCommand::EndHandOver(..) => "EndHandOver",
            GroupCommand::RestoreSpread(..) => "RestoreSpread",
        }
    }
}

/// The next items of a channel, with their contents or with their locations.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "plain data")]
pub struct Delivery<C = Content> {
    pub from: GroupId,
    pub to: GroupId,
    /// The rules of the sending group. The receiving group first raises its rules version to this one.
    pub rules: RulesVersion,
    /// The number of the first item. All earlier items were accepted, or their refusal is in the log of the sending
    /// group.
    pub first: u64,
    /// The items with their contents. A message has no content if no node can read it, and is then refused. Items that
    /// change a spread queue have no content.
    pub items: Vec<(Arc<Item>, Option<C>)>,
}

impl<C> Delivery<C> {
    /// The contents, in order.
    pub fn contents(&self) -> impl Iterator<Item = &C> {
        self.items.iter().filter_map(|(_, content)| content.as_ref())
    }

    /// Replaces each content, in order.
    pub fn map_contents<D>(self, mut replace: impl FnMut(C) -> Option<D>) -> Delivery<D> {
        let items = self.items.into_iter();
        let items = items.map(|(item, content)| (item, content.and_then(&mut replace)));
        Delivery { from: self.from, to: self.to, rules: self.rules, first: self.first, items: items.collect() }
    }

    /// An upper estimate of the encoded size, with the contents.
    pub fn size_bytes(&self) -> usize {
        self.items.iter().map(|(item, _)| item.size_bytes()).sum()
    }

    /// Keeps the first items, up to and including the one with which the delivery reaches `target_bytes`.
    pub fn truncate(&mut self, target_bytes: usize) {
        let mut earlier_bytes = 0;
        self.items.retain(|(item, _)| {
            let is_kept = earlier_bytes < target_bytes;
            earlier_bytes += item.size_bytes();
            is_kept
        });
    }

    /// The queues that the messages are for. A queue may be returned more than once.
    pub fn destinations(&self) -> impl Iterator<Item = &QueueKey> {
        let items = self.items.iter();
        items.flat_map(|(item, _)| item.destinations().map(Arc::as_ref))
    }

    /// Whether any item is a change of a spread queue (its settings, its deletion or a move task) instead of a message.
    /// A client may be waiting for the acknowledgement of such an item.
    pub fn has_spread_changes(&self) -> bool {
        self.items.iter().any(|(item, _)| item.content().is_none())
    }

    /// Whether the delivery changes spread queues, and carries no message.
    pub fn has_only_spread_changes(&self) -> bool {
        self.has_spread_changes() && self.contents().next().is_none()
    }

    /// Whether a published message lacks its content, and so will be refused. Other refused messages return to their
    /// source queues. A published message has no source queue, so it may be lost.
    pub fn lacks_published_content(&self) -> bool {
        let mut items = self.items.iter();
        items.any(|(item, content)| content.is_none() && item.publication().is_some())
    }
}

/// The answer to a [`Delivery`].
#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Acknowledgement {
    /// The receiving group.
    pub by: GroupId,
    /// The number of the last item of the delivery, plus one.
    pub end: u64,
    /// The refusals, in the order of their items. Everything else was taken.
    pub refused: Vec<Refusal>,
}

/// Reports that a queue did not accept an item.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(from = "(u64, u64)", into = "(u64, u64)")]
pub struct Refusal {
    /// The number of the item in its channel.
    pub(super) item: u64,
    /// The index of the queue among the item's recipients. Only a published message has several.
    pub(super) recipient: u32,
    pub(super) reason: Reason,
}

/// The reason of a [`Refusal`]. Its number is encoded above the 32 bits of the recipient.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Reason {
    /// The queue does not exist or rejects the message, or the message has arrived without its content.
    Rejected = 0,
    /// The home of a spread FIFO queue has left the message to the owner of its message group. Since rules 13.
    PassedOn = 1,
    /// The queue's access policy denies the topic. Since rules 17.
    Denied = 2,
    /// The FIFO queue has dropped a published message as a duplicate. Since rules 17.
    Duplicate = 3,
}

impl From<(u64, u64)> for Refusal {
    fn from((item, reason_and_recipient): (u64, u64)) -> Refusal {
        #[expect(clippy::cast_possible_truncation, reason = "the low 32 bits are the recipient")]
        let recipient = reason_and_recipient as u32;
        let reason = match reason_and_recipient >> u32::BITS {
            1 => Reason::PassedOn,
            2 => Reason::Denied,
            3 => Reason::Duplicate,
            _ => Reason::Rejected,
        };
        Refusal { item, recipient, reason }
    }
}

impl From<Refusal> for (u64, u64) {
    fn from(refusal: Refusal) -> (u64, u64) {
        let reason = (refusal.reason as u64) << u32::BITS;
        (refusal.item, reason | u64::from(refusal.recipient))
    }
}
