//! Reads everything that a stopped node has stored of a group, without changing it, for `zonemq check-store`.

use std::path::Path;

use openraft::EntryPayload;
use zonemq_queue::cluster::members::NodeAddresses;
use zonemq_queue::ids::QueueKey;
use zonemq_wal::{EntryId, GroupId, OfflineLog, Progress};
use zonemq_world::World;

use crate::applied::AppliedState;
use crate::codec::{self, DecodeError};
use crate::notes::Note;
use crate::snapshots::store;
use crate::storage::entry;
use crate::storage::location_list::LocationList;
use crate::types::{LogId, NodeId, Payload, Vote};

/// Entries are read together up to this size.
const READ_BYTES: usize = 4 << 20;

/// The stored data of a group.
#[derive(Debug, Default)]
pub struct StoredGroup {
    /// The term of the latest vote, and the candidate.
    pub vote: Option<(u64, NodeId)>,
    /// The index of the last entry in the snapshot.
    pub snapshot: Option<u64>,
    /// The indexes of the first and the last entry in the log.
    pub entries: Option<(u64, u64)>,
    /// The nodes of the cluster and their addresses, after all stored entries are applied.
    pub members: Vec<(NodeId, NodeAddresses)>,
    /// The number of queue groups of the cluster. Only the cluster's own group knows it.
    pub queue_groups: usize,
    /// The queues and their number of messages, after all stored entries are applied.
    pub queues: Vec<(QueueKey, u64)>,
    /// The size of all message bodies.
    pub content_bytes: u64,
    /// Damaged or missing data.
    pub problems: Vec<StoredProblem>,
}

/// A problem with the stored data.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "plain data")]
pub enum StoredProblem {
    /// Entries are missing that this node may have acknowledged.
    #[error("the log ends with entry {}, although entry {last} had been written", format_index(*whole))]
    EntriesLost {
        /// The index of the last entry before the gap.
        whole: Option<u64>,
        /// The index of the last entry that had been written.
        last: u64,
    },
    /// This many intact entries follow a missing one, so Raft cannot use them.
    #[error("{0} intact entries follow the damage, and are kept until a peer replaces them")]
    EntriesAfterGap(usize),
    /// The log has lost the latest vote. When the node starts, it takes the vote from the log's end mark.
    #[error("the log has lost the latest vote, which only the end mark still has")]
    VoteLost,
    /// An earlier process has lost entries, and they are still missing.
    #[error("this node lost entries up to {0} earlier, and does not vote without restrictions until they are restored")]
    MissingEntries(u64),
    /// The snapshot is missing or unusable, so the effect of the purged entries is unknown.
    #[error("the snapshot cannot be used: {0}")]
    Snapshot(String),
    /// An entry cannot be read or decoded.
    #[error("entry {index} cannot be read: {reason}")]
    Entry {
        /// The index of the entry.
        index: u64,
        reason: String,
    },
    /// The body or attributes of a message cannot be read.
    #[error("the content of a message cannot be read (byte {offset} of entry {index}): {reason}")]
    Content {
        /// The index of the entry that has the body.
        index: u64,
        /// The offset in that entry.
        offset: u32,
        reason: String,
    },
    /// A vote, a note or a purge record cannot be decoded.
    #[error("a record in the log cannot be decoded: {0}")]
    Head(#[from] DecodeError),
}

fn format_index(index: Option<u64>) -> String {
    index.map_or_else(|| "none".to_owned(), |index| index.to_string())
}

impl StoredGroup {
    /// Reads all stored data of a group. `progress` counts the bytes that are read in addition to the log itself.
    pub async fn read<W: World>(
        world: &W,
        log: &OfflineLog<W>,
        group: GroupId,
        snapshots: &Path,
        progress: &Progress,
    ) -> StoredGroup {
        let mut stored = StoredGroup::default();
        let purged = match stored.read_head(log, group) {
            Ok(purged) => purged,
            Err(error) => {
                stored.problems.push(error.into());
                return stored;
            }
        };
        let applied = match store::peek(world, group, snapshots, progress).await {
            Ok(applied) => applied,
            Err(error) => return stored.without_snapshot(error.to_string()),
        };
        let snapshot = applied.as_ref().and_then(|applied| applied.last_applied);
        stored.snapshot = snapshot.map(|last| last.index);
        let mut applied = applied.unwrap_or_default();
        if applied.last_applied.map(|last| last.index) < purged.map(|purged| purged.index) {
            let reason = match stored.snapshot {
                Some(_) => "it is too old: the log starts after a later entry",
                None => "it is missing, and the log does not start at the first entry",
            };
            return stored.without_snapshot(reason.to_owned());
        }
        stored.apply_entries(log, group, &mut applied).await;
        let members = applied.state.members().nodes().iter();
        let members = members.map(|(id, member)| (*id, member.addresses.clone()));
        stored.members = members.collect();
        stored.queue_groups = applied.state.members().placement().len();
        let queues = applied.state.queues().map(|(key, described)| {
            let messages = described.visible + described.in_flight + described.delayed;
            (key.clone(), messages)
        });
        stored.queues = queues.collect();
        stored.read_contents(log, group, &applied, progress).await;
        stored
    }

    fn without_snapshot(mut self, reason: String) -> StoredGroup {
        self.problems.push(StoredProblem::Snapshot(reason));
        self
    }

    /// Reads the vote, the note and the purge record. Returns the last purged entry.
    fn read_head<W: World>(&mut self, log: &OfflineLog<W>, group: GroupId) -> Result<Option<LogId>, DecodeError> {
        let Some(recovered) = log.recovered.groups.get(&group) else {
            return Ok(None);
        };
        if let Some(vote) = &recovered.vote {
            let vote: Vote = codec::decode(vote)?;
            let candidate = vote.leader_id();
            self.vote = Some((candidate.term, candidate.voted_for));
        }
        let first = recovered.entries.front().map(|entry| entry.index);
        let last = recovered.entries.back().map(|entry| entry.index);
        self.entries = first.zip(last);
        let purged = recovered.purged.as_ref();
        let purged = purged.map(|(_, purged)| codec::decode::<LogId>(purged));
        let purged = purged.transpose()?;
        if let Some(EntryId { index, .. }) = recovered.lost {
            self.problems
                .push(StoredProblem::EntriesLost { whole: last.or(purged.map(|purged| purged.index)), last: index });
        }
        if !recovered.after_gap.is_empty() {
            self.problems.push(StoredProblem::EntriesAfterGap(recovered.after_gap.len()));
        }
        if recovered.is_vote_restored {
            self.problems.push(StoredProblem::VoteLost);
        }
        let end = recovered.entries.back();
        let end = end.map(|it| LogId::new_term_index(it.term, it.index)).or(purged);
        if let Some(note) = &recovered.note
            && let Note::MissingUntil(until) = codec::decode(note)?
            && end < Some(until)
        {
            self.problems.push(StoredProblem::MissingEntries(until.index));
        }
        Ok(purged)
    }

    /// Applies the entries after the snapshot, as if all of them were committed.
    async fn apply_entries<W: World>(&mut self, log: &OfflineLog<W>, group: GroupId, applied: &mut AppliedState) {
        let Some((first, last)) = self.entries else {
            return;
        };
        let mut next = first;
        while next <= last {
            let read = log.read_entries(group, next, last + 1, READ_BYTES).await;
            let entries = match read {
                Ok(entries) => entries,
                Err(error) => return self.unreadable_entry(next, &error),
            };
            for read in entries {
                next = read.index + 1;
                let decoded = entry::from_record(read.term, read.index, read.payload);
                let result = decoded.and_then(|entry| match entry.payload {
                    EntryPayload::Normal(payload) => apply(applied, read.index, &payload),
                    EntryPayload::Blank | EntryPayload::Membership(_) => Ok(()),
                });
                if let Err(error) = result {
                    return self.unreadable_entry(read.index, &error);
                }
            }
        }
    }

    fn unreadable_entry(&mut self, index: u64, reason: &impl ToString) {
        let reason = reason.to_string();
        self.problems.push(StoredProblem::Entry { index, reason });
    }

    async fn read_contents<W: World>(
        &mut self,
        log: &OfflineLog<W>,
        group: GroupId,
        applied: &AppliedState,
        progress: &Progress,
    ) {
        let locations = LocationList::in_log_order(applied.state.content_locations());
        let bytes = locations.iter().map(|location| u64::from(location.length));
        self.content_bytes = bytes.sum();
        progress.add_total(self.content_bytes);
        for entry_locations in locations.into_entries() {
            let parts: Vec<_> = entry_locations.iter().copied().map(entry::part_at).collect();
            let read = log.read_parts(group, &parts).await;
            for (location, read) in entry_locations.iter().zip(read) {
                progress.add_done(location.length.into());
                if let Err(reason) = entry::intact_content(read) {
                    self.problems.push(StoredProblem::Content {
                        index: location.index,
                        offset: location.offset,
                        reason,
                    });
                }
            }
        }
    }
}

/// Applies an entry unless the snapshot includes it.
fn apply(applied: &mut AppliedState, index: u64, payload: &Payload) -> Result<(), entry::EntryError> {
    if applied.last_applied.is_none_or(|last| last.index < index) {
        let (batch, logged) = entry::decode_batch(payload, index)?;
        applied.state.apply(&batch, &logged);
    }
    Ok(())
}
