//! Channels in snapshots.
//!
//! The [glossary](crate#glossary) explains *channel*, *queue group* and *rules*.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::{Channels, Incoming, Item, Outgoing};
use crate::ids::{GroupId, MessageKey, QueueId, QueueKey};
use crate::message::ContentLocation;

const PINNED_NAMES_PER_PART: usize = 1_000;

/// A part of a snapshot, smaller than a chunk. New variants go at the end.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum ChannelsPart {
    /// The id of this Raft group, and the number of queue groups.
    Directory(GroupId, u32),
    /// Up to 1,000 hashes of the names that stay in the cluster's own group.
    PinnedNames(Vec<u64>),
    /// Begins the channel to a group, with the number of its first item.
    Outgoing(GroupId, u64),
    /// The next item of a channel.
    Item(GroupId, Arc<Item>),
    Incoming(GroupId, Incoming),
    /// A dead-letter queue in another group that has refused a dead letter.
    Missing(QueueKey),
    /// A purged queue, and its first message key after the purge.
    PurgedBelow(QueueId, MessageKey),
    /// The revision of the access keys that a leader of this group must know. Since rules 11.
    RequiredKeys(u64),
}

impl ChannelsPart {
    /// An upper estimate of the encoded size.
    pub(crate) fn size_bytes(&self) -> usize {
        match self {
            ChannelsPart::Directory(..)
            | ChannelsPart::Outgoing(..)
            | ChannelsPart::PurgedBelow(..)
            | ChannelsPart::RequiredKeys(_) => 32,
            ChannelsPart::PinnedNames(hashes) => 16 + 9 * hashes.len(),
            ChannelsPart::Item(_, item) => item.encoded_bytes(),
            ChannelsPart::Incoming(_, channel) => channel.encoded_bytes(),
            ChannelsPart::Missing(queue) => 8 + queue.encoded_bytes(),
        }
    }

    pub(crate) fn content_location(&self) -> Option<ContentLocation> {
        match self {
            ChannelsPart::Item(_, item) => item.content(),
            _ => None,
        }
    }
}

impl Channels {
    /// The parts for a snapshot. There are none in a cluster with one group.
    pub(crate) fn into_parts(self) -> impl Iterator<Item = ChannelsPart> + Send {
        let directory = ChannelsPart::Directory(self.group, self.directory.queue_groups);
        let directory = self.are_used().then_some(directory);
        let pinned_names: Vec<u64> = self.directory.pinned_names.iter().copied().collect();
        let pinned_names = pinned_names.chunks(PINNED_NAMES_PER_PART).map(<[u64]>::to_vec);
        let pinned_names: Vec<ChannelsPart> = pinned_names.map(ChannelsPart::PinnedNames).collect();
        let outgoing = self.outgoing.into_iter().flat_map(|(to, channel)| {
            let head = ChannelsPart::Outgoing(to, channel.first());
            let items = channel.items.into_iter();
            std::iter::once(head).chain(items.map(move |(_, item)| ChannelsPart::Item(to, item)))
        });
        let incoming = self.incoming.into_iter();
        let purged = self.first_key_after_purge.into_iter();
        directory
            .into_iter()
            .chain(pinned_names)
            .chain(outgoing)
            .chain(incoming.map(|(from, channel)| ChannelsPart::Incoming(from, channel)))
            .chain(self.missing.into_iter().map(ChannelsPart::Missing))
            .chain(purged.map(|(queue, first)| ChannelsPart::PurgedBelow(queue, first)))
            .chain((self.required_keys > 0).then_some(ChannelsPart::RequiredKeys(self.required_keys)))
    }

    /// Restores the next part. `None` if it is inconsistent with those before.
    pub(crate) fn restore(&mut self, part: ChannelsPart) -> Option<()> {
        match part {
            ChannelsPart::Directory(group, queue_groups) => {
                self.group = group;
                self.directory.queue_groups = queue_groups;
            }
            ChannelsPart::PinnedNames(hashes) => {
                Arc::make_mut(&mut self.directory.pinned_names).extend(hashes);
            }
            ChannelsPart::Outgoing(to, first) => {
                self.outgoing.insert(to, Outgoing::beginning_at(first));
            }
            ChannelsPart::Item(to, item) => {
                // The channel must exist, and its next number must not overflow.
                self.outgoing.get(&to)?.next.checked_add(1)?;
                self.append(to, item);
            }
            ChannelsPart::Incoming(from, channel) => drop(self.incoming.insert(from, channel)),
            ChannelsPart::RequiredKeys(revision) => self.required_keys = revision,
            ChannelsPart::Missing(queue) => drop(self.missing.insert(queue)),
            ChannelsPart::PurgedBelow(queue, first) => drop(self.first_key_after_purge.insert(queue, first)),
        }
        Some(())
    }
}
