//! Spread queues: a queue that needs more than one Raft group has a partition in every queue group.
//!
//! The group that the queue's name selects is its *home*. The home keeps the settings, copies them to the other groups
//! (`copies.rs`), and holds a partition itself. The cluster's own group gets a [`Spread`] for each such queue, so every
//! node knows where to send requests. The message groups of a FIFO queue leave the home one by one (`hand_over.rs`).
//!
//! The [glossary](crate#glossary) explains *home*, *partition*, *queue group*, *rules* and *spread queue*.

mod copies;
mod hand_over;
mod queries;
mod replies;
pub(crate) mod settings;

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

use crate::collections::paged_map::PagedMap;
use crate::ids::{GroupId, MessageKey, QueueId, QueueKey};

pub use queries::ChangeKind;
pub use settings::Settings;

/// The low bits of a message key, which count the messages of a partition. The bits above are the number of the
/// partition's group, or 0 at the home. So receipt handles name their partition, and sequence numbers rise when a message
/// group leaves the home. All keys stay below 2^53, which JSON can express.
const KEY_BITS: u32 = 46;

/// The facts about a spread queue that all groups know.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Spread {
    /// The id of the queue, which is the same in all partitions. A later queue of this name has another one.
    pub id: QueueId,
    /// Grows each time the home sends the settings to the other groups. One high bit is
    /// [`has_stopped_forwarding`](Self::has_stopped_forwarding).
    pub revision: u64,
    /// Whether the home of this FIFO queue may know messages of message groups that other partitions own.
    pub is_handing_over: bool,
    /// Whether this FIFO queue has been changed to deduplicate across message groups, and so across partitions.
    pub deduplicates_across_partitions: bool,
}

impl Spread {
    /// The bit of `revision` for `has_stopped_forwarding`. A field of its own would change the encoding of stored
    /// entries. The bit is never cleared.
    const STOPPED_FORWARDING: u64 = 1 << 48;

    /// Whether the home of this FIFO queue has announced that it *forwards* no more messages. Under rules 12, a home
    /// takes messages from other groups and delivers them to the owners of their message groups itself. Until the last
    /// forwarded message has arrived, a message that goes straight to an owner could overtake it. Since rules 14.
    pub fn has_stopped_forwarding(self) -> bool {
        self.revision & Spread::STOPPED_FORWARDING != 0
    }

    /// Whether this is the first revision, with which the queue was spread.
    fn is_first_copy(self) -> bool {
        self.revision & !Spread::STOPPED_FORWARDING == 1
    }
}

/// Which queues are spread without an operator's request. New variants go at the end.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Spreading {
    /// No queue is spread automatically.
    #[default]
    OnRequest,
    /// Busy standard queues and high-throughput FIFO queues, once the cluster has enough nodes to gain from it.
    Busy,
    /// Every queue that can be spread, before its first message. For tests of clients.
    All,
}

impl Spreading {
    /// The name on the command line and in JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            Spreading::OnRequest => "on-request",
            Spreading::Busy => "busy",
            Spreading::All => "all",
        }
    }
}

impl fmt::Display for Spreading {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// The text names no [`Spreading`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("expected busy, all or on-request")]
pub struct UnknownSpreading;

impl FromStr for Spreading {
    type Err = UnknownSpreading;

    fn from_str(text: &str) -> Result<Spreading, UnknownSpreading> {
        let mut all = [Spreading::OnRequest, Spreading::Busy, Spreading::All].into_iter();
        all.find(|it| it.as_str() == text).ok_or(UnknownSpreading)
    }
}

impl MessageKey {
    /// The first key of the partition in this group, unless that is the home.
    pub fn first_in(group: GroupId) -> MessageKey {
        MessageKey(u64::from(group.0) << KEY_BITS)
    }

    /// The number of keys that are left after this one in its partition.
    pub(crate) fn remaining(self) -> u64 {
        !self.0 & ((1 << KEY_BITS) - 1)
    }

    /// The group whose partition has issued this key. `None` for the home, and for queues that are not spread.
    pub fn partition(self) -> Option<GroupId> {
        // Only 18 bits are left after the shift, so the number fits.
        let group = (self.0 >> KEY_BITS) as u32;
        (group > 0).then_some(GroupId(group))
    }
}

/// The spread queues of the cluster, as far as this group knows them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct SpreadQueues {
    by_queue: PagedMap<QueueKey, Spread>,
    /// Which queues are spread automatically. Set only in the cluster's own group, once it has been chosen.
    pub(crate) spreading: Option<Spreading>,
}

/// A part of a snapshot. New variants go at the end.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum SpreadPart {
    Spreading(Spreading),
    Queue(QueueKey, Spread),
}

impl SpreadPart {
    /// An upper estimate of the encoded size.
    pub(crate) fn size_bytes(&self) -> usize {
        match self {
            SpreadPart::Spreading(_) => 8,
            SpreadPart::Queue(queue, _) => 32 + queue.encoded_bytes(),
        }
    }
}

impl SpreadQueues {
    pub(crate) fn into_parts(self) -> impl Iterator<Item = SpreadPart> + Send {
        let queues = self.by_queue.into_iter();
        let queues = queues.map(|(queue, spread)| SpreadPart::Queue(queue, spread));
        let spreading = self.spreading.map(SpreadPart::Spreading);
        spreading.into_iter().chain(queues)
    }

    /// Restores a part. `None` if it exists already.
    pub(crate) fn restore(&mut self, part: SpreadPart) -> Option<()> {
        let is_new = match part {
            SpreadPart::Spreading(spreading) => self.spreading.replace(spreading).is_none(),
            SpreadPart::Queue(queue, spread) => self.by_queue.insert(queue, spread).is_none(),
        };
        is_new.then_some(())
    }
}
