//! The commands with which Raft groups set up channels, deliver items and acknowledge them.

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
    /// Tells a group which names it holds, before its first queue. Ignored after the first time.
    SetDirectory {
        /// The group itself.
        group: GroupId,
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
    /// In the cluster's own group, once all [placed](crate::cluster::members::Members::placement) groups are
    /// bootstrapped: puts the directory into force. Ignored after the first time.
    BeginDirectory,
    /// Records the [revision](crate::cluster::access_keys::AccessKeys::revision) of the access keys that the leaders of
    /// this queue group must know. Since rules 11.
    RequireKeys {
        /// The command is ignored unless this revision is recorded.
        from: u64,
        /// It is lower than `from` only after a recovery has set back the cluster's own group.
        to: u64,
    },
    /// In the cluster's own group: chooses which queues are spread by themselves. Since rules 12, like the next ones.
    SetSpreading(Spreading),
    /// The same unless it has been chosen before, as a node proposes it from its options.
    InitSpreading(Spreading),
    /// At the home of a queue: gives it a partition in every queue group, unless it has them.
    Spread(QueueKey),
    /// At the home of a spread FIFO queue: no message of other partitions has been here for five minutes. Since
    /// rules 14, it is repeated when the home has nothing left to forward.
    EndHandOver(QueueKey, QueueId),
    /// At the home of a queue on which the groups disagree after a recovery, with the settings of a partition. Since
    /// rules 13 also in a group that lacks its partition.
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
    /// The rules of the sending group. The receiving group raises its own to them first.
    pub rules: RulesVersion,
    /// The number of the first item. All earlier ones were taken, or their refusal is in the log of the sending group.
    pub first: u64,
    /// A message has no content if no node can read it, and is then refused. Copies of spread queues never have one.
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

    /// Keeps the first items, up to the one with which it reaches this size.
    pub fn truncate(&mut self, bytes: usize) {
        let mut before = 0;
        self.items.retain(|(item, _)| {
            let is_kept = before < bytes;
            before += item.size_bytes();
            is_kept
        });
    }

    /// The queues that its messages are for, some of them repeatedly.
    pub fn destinations(&self) -> impl Iterator<Item = &QueueKey> {
        let items = self.items.iter();
        items.flat_map(|(item, _)| item.destinations().map(Arc::as_ref))
    }

    /// Whether an item is the copy of a spread queue, for whose acknowledgement a client may wait.
    pub fn has_copies(&self) -> bool {
        self.items.iter().any(|(item, _)| item.content().is_none())
    }

    /// Whether a message of a topic lacks its content. Other refused messages return to their queues, but this one may
    /// be lost.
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
    /// The number after the last item of the delivery.
    pub end: u64,
    /// In order. All else was taken.
    pub refused: Vec<Refusal>,
}

/// A queue did not take an item: it does not exist, rejects the message, or passes it on.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(from = "(u64, u64)", into = "(u64, u64)")]
pub struct Refusal {
    pub(super) item: u64,
    /// The position of the queue in the item. Only a message of a topic has several.
    pub(super) recipient: u32,
    /// Whether the home of a spread FIFO queue has left the message to the owner of its message group. Since rules 13.
    pub(super) is_passed_on: bool,
}

/// Shares a number with the recipient, so that other refusals have the encoding of earlier formats.
const PASSED_ON: u64 = 1 << u32::BITS;

impl From<(u64, u64)> for Refusal {
    fn from((item, recipient): (u64, u64)) -> Refusal {
        Refusal {
            item,
            recipient: u32::try_from(recipient & !PASSED_ON).unwrap_or(u32::MAX),
            is_passed_on: recipient & PASSED_ON != 0,
        }
    }
}

impl From<Refusal> for (u64, u64) {
    fn from(refusal: Refusal) -> (u64, u64) {
        let flag = if refusal.is_passed_on { PASSED_ON } else { 0 };
        (refusal.item, u64::from(refusal.recipient) | flag)
    }
}
