//! Snapshots of the state as a sequence of chunks. Each chunk is encoded, sent and written on its own, so that the
//! whole state is never in memory in encoded form.
//!
//! The [glossary](crate#glossary) explains the terms of this crate.

use std::collections::VecDeque;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::channels::Channels;
use crate::channels::snapshot::ChannelsPart;
use crate::cluster::access_keys::{AccessKeys, AccessKeysPart};
use crate::cluster::legacy_policies::{LegacyPolicies, LegacyPoliciesPart};
use crate::cluster::members::{Members, MembersPart};
use crate::cluster::rules::{Cluster, RulesVersion};
use crate::collections::interner::Interner;
use crate::collections::paged_map::PagedMap;
use crate::ids::QueueKey;
use crate::message::ContentLocation;
use crate::messages::MessagesPart;
use crate::messages::deduplication::Accepted;
use crate::messages::partition::{Partition, Partitions};
use crate::messages::redrive::move_task::{MoveTask, MoveTasks};
use crate::queues::catalog::{Catalog, CatalogHead, Deletion};
use crate::queues::entry::CatalogEntry;
use crate::queues::withdrawn_grants::WithdrawnGrants;
use crate::spread::{SpreadPart, SpreadQueues};
use crate::state::State;
use crate::state::clock::QueueClock;
use crate::state::sessions::{Sessions, SessionsPart};
use crate::state::skipped_time::SkippedTime;
use crate::topics::subscription::Heading;
use crate::topics::{Topics, TopicsPart};

/// The estimated size at which a chunk is full.
const CHUNK_BYTES: usize = 240 * 1024;

/// A chunk of a snapshot. [`SnapshotAssembly`] restores the state from all chunks in order.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SnapshotChunk {
    /// The number of the chunk in its snapshot, from 0.
    number: u64,
    position: ChunkPosition,
    parts: Vec<Part>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum ChunkPosition {
    MoreFollow,
    Last,
}

/// A part of a snapshot. The metadata comes first, then the cluster (unless it has the first rules and no registered
/// nodes), then the other parts in the order of `State::into_parts`, and last each queue with its messages. New
/// variants go at the end.
#[derive(Clone, Debug, Serialize, Deserialize)]
enum Part {
    SnapshotMetadata(Box<SnapshotMetadata>),
    Sessions(SessionsPart),
    Queue(QueueKey, Arc<CatalogEntry>),
    /// A remembered deduplication id of the preceding queue.
    Accepted(Accepted),
    Messages(MessagesPart),
    Cluster(Box<Cluster>),
    Topics(TopicsPart),
    AccessKeys(AccessKeysPart),
    Members(MembersPart),
    /// The access policies from before rules 8.
    LegacyPolicies(LegacyPoliciesPart),
    /// The directory and the channels. Only in clusters with queue groups.
    Channels(ChannelsPart),
    /// The access policies from before rules 10.
    PoliciesWithoutPartitions(LegacyPoliciesPart),
    /// The spread queues. Since rules 12.
    Spread(SpreadPart),
    /// The spans that the clock has skipped. Since rules 15.
    SkippedTime(SkippedTime),
    /// A recently deleted queue. Since rules 17, like the later variants. Under earlier rules, deletions are part of
    /// the metadata.
    Deletion(Deletion),
    /// The move tasks of a queue, newest first.
    MoveTasks(QueueKey, VecDeque<MoveTask>),
    GuardedQueue(QueueKey, Arc<WithdrawnGrants>),
}

/// Small parts of the state that are stored together.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct SnapshotMetadata {
    clock: QueueClock,
    move_tasks: MoveTasks,
    catalog: CatalogHead,
}

impl SnapshotChunk {
    /// Where the contents of the messages in this chunk are stored in the log.
    pub fn content_locations(&self) -> impl Iterator<Item = ContentLocation> + '_ {
        let pages = self.parts.iter().filter_map(|part| match part {
            Part::Messages(MessagesPart::Page(_, page)) => Some(page),
            Part::Messages(_)
            | Part::SnapshotMetadata(_)
            | Part::Sessions(_)
            | Part::Queue(..)
            | Part::Accepted(_)
            | Part::Cluster(_)
            | Part::Topics(_)
            | Part::AccessKeys(_)
            | Part::Members(_)
            | Part::LegacyPolicies(_)
            | Part::PoliciesWithoutPartitions(_)
            | Part::Spread(_)
            | Part::SkippedTime(_)
            | Part::Deletion(_)
            | Part::MoveTasks(..)
            | Part::GuardedQueue(..)
            | Part::Channels(_) => None,
        });
        let items = self.parts.iter().filter_map(|part| match part {
            Part::Channels(part) => part.content_location(),
            _ => None,
        });
        items.chain(pages.flat_map(|page| page.content_locations()))
    }
}

impl Part {
    /// An upper estimate of the encoded size.
    fn size_bytes(&self) -> usize {
        match self {
            // These parts get a chunk of their own, so that a node that does not support the rules can stop reading
            // there.
            Part::SnapshotMetadata(_) | Part::Cluster(_) => CHUNK_BYTES,
            Part::Sessions(part) => part.size_bytes(),
            Part::Queue(_, entry) => entry.size_bytes(),
            Part::Accepted(accepted) => accepted.size_bytes(),
            Part::Messages(part) => part.size_bytes(),
            Part::Topics(part) => part.size_bytes(),
            Part::AccessKeys(part) => part.size_bytes(),
            Part::Members(part) => part.size_bytes(),
            Part::LegacyPolicies(part) | Part::PoliciesWithoutPartitions(part) => part.size_bytes(),
            Part::Channels(part) => part.size_bytes(),
            Part::Spread(part) => part.size_bytes(),
            Part::SkippedTime(_) => SkippedTime::MAX_BYTES,
            Part::Deletion(deletion) => deletion.size_bytes(),
            Part::MoveTasks(_, tasks) => 512 * (1 + tasks.len()),
            Part::GuardedQueue(_, grants) => grants.size_bytes(),
        }
    }
}

/// A part of the state, for comparing replicas: equal states have equal parts in the same order, in every build.
#[derive(Clone, Debug, Serialize)]
#[serde(transparent)]
pub struct StatePart(Part);

impl State {
    /// The parts of the state, to be compared with those of another replica.
    pub fn into_state_parts(self) -> impl Iterator<Item = StatePart> + Send {
        self.into_parts().map(StatePart)
    }

    /// Splits the state into chunks of at most about 256 KiB when encoded. Before rules 17, the first chunk has all
    /// move tasks and recently deleted queues, and can be larger.
    pub fn into_chunks(self) -> impl Iterator<Item = SnapshotChunk> + Send {
        let mut parts = self.into_parts().peekable();
        let mut number = 0;
        std::iter::from_fn(move || {
            let first = parts.next()?;
            let mut size_bytes = first.size_bytes();
            let mut chunk = SnapshotChunk { number, position: ChunkPosition::Last, parts: vec![first] };
            number += 1;
            while let Some(part) = parts.next_if(|part| size_bytes + part.size_bytes() <= CHUNK_BYTES) {
                size_bytes += part.size_bytes();
                chunk.parts.push(part);
            }
            if parts.peek().is_some() {
                chunk.position = ChunkPosition::MoreFollow;
            }
            Some(chunk)
        })
    }

    fn into_parts(self) -> impl Iterator<Item = Part> + Send {
        let State {
            clock,
            skipped,
            mut catalog,
            partitions,
            mut move_tasks,
            sessions,
            cluster,
            topics,
            access_keys,
            members,
            legacy_policies,
            policies_without_partitions,
            channels,
            spread,
            guarded_queues,
        } = self;
        let is_split = cluster.rules.split_snapshot_metadata();
        let deletions = is_split.then(|| catalog.take_deletions());
        let tasks = is_split.then(|| move_tasks.take_tasks());
        let tasks = tasks.into_iter().flatten();
        let guarded_queues = guarded_queues.into_iter();
        let (catalog, entries) = catalog.into_parts();
        let metadata = SnapshotMetadata { clock, move_tasks, catalog };
        // The catalog and the partitions have the same queues in the same order.
        let queues = entries.zip(partitions.into_parts());
        let queues = queues.flat_map(|((key, entry), partition)| {
            debug_assert_eq!(entry.id, partition.queue, "the entry and the partition are of the same queue");
            std::iter::once(Part::Queue(key, entry))
                .chain(partition.deduplication.into_parts().map(Part::Accepted))
                .chain(partition.messages.into_parts().map(Part::Messages))
        });
        let cluster = (cluster != Cluster::default()).then(|| Part::Cluster(Box::new(cluster)));
        std::iter::once(Part::SnapshotMetadata(Box::new(metadata)))
            .chain(cluster)
            .chain(sessions.into_parts().map(Part::Sessions))
            .chain(topics.into_parts().map(Part::Topics))
            .chain(access_keys.into_parts().map(Part::AccessKeys))
            .chain(members.into_parts().map(Part::Members))
            .chain(legacy_policies.into_parts().map(Part::LegacyPolicies))
            .chain(channels.into_parts().map(Part::Channels))
            .chain(policies_without_partitions.into_parts().map(Part::PoliciesWithoutPartitions))
            .chain(spread.into_parts().map(Part::Spread))
            .chain((skipped != SkippedTime::default()).then_some(Part::SkippedTime(skipped)))
            .chain(deletions.into_iter().flatten().map(Part::Deletion))
            .chain(tasks.map(|(queue, tasks)| Part::MoveTasks(queue, tasks)))
            .chain(guarded_queues.map(|(queue, grants)| Part::GuardedQueue(queue, grants)))
            .chain(queues)
    }
}

/// Restores a state from its chunks.
#[derive(Debug, Default)]
pub struct SnapshotAssembly {
    chunks: u64,
    is_complete: bool,
    metadata: Option<(QueueClock, MoveTasks, Catalog)>,
    sessions: Sessions,
    cluster: Cluster,
    partitions: Partitions,
    topics: Topics,
    access_keys: AccessKeys,
    members: Members,
    legacy_policies: LegacyPolicies,
    policies_without_partitions: LegacyPolicies,
    channels: Channels,
    spread: SpreadQueues,
    skipped: SkippedTime,
    guarded_queues: PagedMap<QueueKey, Arc<WithdrawnGrants>>,
    /// Lets the copies of a published message share their heading again, which a snapshot repeats for each copy.
    headings: Interner<Heading>,
    /// The queue whose messages are being restored.
    partition: Option<(QueueKey, Partition)>,
}

/// The chunks are incomplete, out of order or inconsistent.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[allow(missing_docs, reason = "plain data")]
pub enum AssemblyError {
    /// A chunk arrived out of order.
    #[error("chunk {found} of the snapshot arrived instead of chunk {expected}")]
    OutOfOrder {
        /// The number of the chunk that should have followed.
        expected: u64,
        /// The number of the chunk that arrived.
        found: u64,
    },
    /// The chunk is inconsistent with itself or with earlier chunks.
    #[error("chunk {number} of the snapshot is inconsistent")]
    DoesNotFit { number: u64 },
    /// The last chunk is missing.
    #[error("the snapshot ends after {chunks} chunks, but more should follow")]
    Incomplete {
        /// The number of chunks that arrived.
        chunks: u64,
    },
}

impl SnapshotAssembly {
    /// Adds the next chunk. After an error, the assembly cannot be used any more.
    pub fn push(&mut self, chunk: SnapshotChunk) -> Result<(), AssemblyError> {
        let number = chunk.number;
        if number != self.chunks || self.is_complete {
            return Err(AssemblyError::OutOfOrder { expected: self.chunks, found: number });
        }
        self.chunks += 1;
        let mut parts = chunk.parts.into_iter();
        parts.try_for_each(|part| self.restore_part(part)).ok_or(AssemblyError::DoesNotFit { number })?;
        self.is_complete = chunk.position == ChunkPosition::Last;
        Ok(())
    }

    /// The rules of the state, as far as its chunks have arrived.
    pub fn rules(&self) -> RulesVersion {
        self.cluster.rules
    }

    fn restore_part(&mut self, part: Part) -> Option<()> {
        match part {
            Part::SnapshotMetadata(metadata) => {
                let SnapshotMetadata { clock, move_tasks, catalog } = *metadata;
                let catalog = Catalog::restore(catalog);
                let previous = self.metadata.replace((clock, move_tasks, catalog));
                previous.is_none().then_some(())
            }
            Part::Cluster(cluster) => {
                self.cluster = *cluster;
                Some(())
            }
            Part::Sessions(part) => self.sessions.restore(part),
            Part::Topics(part) => self.topics.restore(part),
            Part::AccessKeys(part) => self.access_keys.restore(part),
            Part::Members(part) => self.members.restore(part),
            Part::LegacyPolicies(part) => self.legacy_policies.restore(part),
            Part::PoliciesWithoutPartitions(part) => self.policies_without_partitions.restore(part),
            Part::Channels(part) => self.channels.restore(part),
            Part::Spread(part) => self.spread.restore(part),
            Part::SkippedTime(skipped) => {
                self.skipped = skipped;
                Some(())
            }
            Part::Deletion(deletion) => {
                let (_, _, catalog) = self.metadata.as_mut()?;
                catalog.note_deletion(deletion);
                Some(())
            }
            Part::MoveTasks(queue, tasks) => {
                let (_, move_tasks, _) = self.metadata.as_mut()?;
                move_tasks.restore_tasks(queue, tasks)
            }
            Part::GuardedQueue(queue, grants) => {
                let previous = self.guarded_queues.insert(queue, grants);
                previous.is_none().then_some(())
            }
            Part::Queue(key, entry) => {
                self.finish_partition()?;
                let partition = Partition::new(&key, entry.id, Arc::clone(&entry.attributes));
                self.partition = Some((key.clone(), partition));
                let (_, _, catalog) = self.metadata.as_mut()?;
                catalog.restore_entry(key, entry)
            }
            Part::Accepted(accepted) => {
                let (_, partition) = self.partition.as_mut()?;
                partition.deduplication.restore(accepted)
            }
            Part::Messages(part) => {
                let (key, partition) = self.partition.as_mut()?;
                partition.messages.restore(key, part, &mut self.headings)
            }
        }
    }

    fn finish_partition(&mut self) -> Option<()> {
        if let Some((key, mut partition)) = self.partition.take() {
            partition.messages.finish_restoring()?;
            self.partitions.insert(key, partition);
        }
        Some(())
    }

    /// The restored state, if all chunks have arrived.
    pub fn finish(mut self) -> Result<State, AssemblyError> {
        if !self.is_complete {
            return Err(AssemblyError::Incomplete { chunks: self.chunks });
        }
        let inconsistent = AssemblyError::DoesNotFit { number: self.chunks - 1 };
        self.finish_partition().ok_or(inconsistent)?;
        let (clock, move_tasks, catalog) = self.metadata.ok_or(inconsistent)?;
        Ok(State {
            clock,
            skipped: self.skipped,
            catalog,
            partitions: self.partitions,
            move_tasks,
            sessions: self.sessions,
            cluster: self.cluster,
            topics: self.topics,
            access_keys: self.access_keys,
            members: self.members,
            legacy_policies: self.legacy_policies,
            policies_without_partitions: self.policies_without_partitions,
            channels: self.channels,
            spread: self.spread,
            guarded_queues: self.guarded_queues,
        })
    }
}

#[cfg(test)]
mod tests;
