//! Closes the gaps in a damaged log before Raft starts, which can use only the entries before the first gap.
//!
//! Usually a leader sends the entries from that gap on again. But if most logs are damaged, none of them can lead,
//! although each entry may have an intact copy. The log knows the term and index of each missing entry, and these
//! identify an entry on any node.
//!
//! This follows the idea of protocol-aware recovery (Alagappan et al., 2018). The repair is all or nothing: everything
//! from the first gap on is written again in one append, or the log stays as it is.

use std::ops::Range;
use std::time::Duration;

use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use serde::{Deserialize, Serialize};
use tokio::time::{sleep, timeout};
use zonemq_wal::{EntryId, GroupId, Record, RecoveredGroup, Wal, WalFailed};

use crate::codec;
use crate::transport::frame::Service;
use crate::transport::peers::Peers;
use crate::types::{LogId, NodeId};

/// A reply takes no further entry above this size.
const REPLY_BYTES: usize = 2 << 20;
/// The memory that an entry needs beside its payload.
const ENTRY_BYTES: usize = 64;
/// The most bytes that a repair writes. An appended entry replaces all later ones, so everything after the first gap is
/// written at once. If that would be more, the repair is left to a leader.
const MAX_REWRITTEN_BYTES: u64 = 256 << 20;
/// How long a node waits for entries, multiplied by its rank among the node ids. A node answers no peer while it waits,
/// so the nodes must give up at different times.
const WAIT_PER_RANK: Duration = Duration::from_secs(1);
const MAX_RANK: u32 = 5;
const RETRY_PAUSE: Duration = Duration::from_millis(200);

/// Asks a peer for the entries with these indexes.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct EntriesRequest {
    pub(crate) indexes: Range<u64>,
}

/// The term and the stored bytes of each requested entry, from the first one up to one that cannot be read or does not
/// fit.
pub(crate) type EntriesReply = Vec<(u64, Bytes)>;

/// Reads entries for a peer's [`EntriesRequest`], including entries that follow a gap in this node's log.
pub(crate) async fn read(wal: &Wal, group: GroupId, indexes: Range<u64>) -> EntriesReply {
    let mut reply = Vec::new();
    let mut bytes = 0;
    for index in indexes {
        let read = wal.read_entries(group, index, index + 1, 0).await;
        let Some(entry) = read.ok().and_then(|mut entries| entries.pop()) else {
            break;
        };
        bytes += entry.payload.len() + ENTRY_BYTES;
        reply.push((entry.term, entry.payload));
        if bytes >= REPLY_BYTES {
            break;
        }
    }
    reply
}

/// The repair of one group's log.
pub(crate) struct EntryRepair<'r> {
    pub(crate) group: GroupId,
    pub(crate) wal: &'r Wal,
    pub(crate) peers: &'r Peers,
    pub(crate) log: &'r mut RecoveredGroup,
}

impl EntryRepair<'_> {
    /// Purges the damaged entries that this node's own snapshot covers, so that the entries after them count again.
    pub(crate) async fn skip_to(&mut self, snapshot: LogId) -> Result<(), WalFailed> {
        let group = self.group;
        let term = snapshot.leader_id.term;
        let index = snapshot.index;
        if index < self.first_missing() || !self.log.should_have(EntryId { term, index }) {
            return Ok(());
        }
        let payload = codec::encode(&snapshot).into();
        self.append(vec![Record::PurgeThrough { group, index, payload }]).await
    }

    /// Fetches all missing entries. Changes nothing if one of them is not found in time, or if the repair would write
    /// more than [`MAX_REWRITTEN_BYTES`] or half of `free_bytes`.
    pub(crate) async fn fetch(&mut self, free_bytes: u64) -> Result<(), WalFailed> {
        let Some(last) = self.log.lost else {
            return Ok(());
        };
        let limit = MAX_REWRITTEN_BYTES.min(free_bytes / 2);
        let Some(records) = self.collect(last.index, limit).await else {
            return Ok(());
        };
        let entries = records.len() - self.log.after_gap.len();
        self.append(records).await?;
        tracing::warn!(group = self.group.0, entries, "restored damaged entries from the peers");
        Ok(())
    }

    async fn append(&mut self, records: Vec<Record>) -> Result<(), WalFailed> {
        self.log.replay_repair(&records);
        self.wal.append_durably(records).await
    }

    fn first_missing(&self) -> u64 {
        let purged = self.log.purged.as_ref().map(|(index, _)| *index);
        let last = self.log.entries.back().map(|last| last.index).or(purged);
        last.map_or(0, |last| last + 1)
    }

    /// All entries from the first gap up to `last`, from this node and its peers. `None` if one is not found, or they
    /// exceed `limit` bytes.
    async fn collect(&self, last: u64, limit: u64) -> Option<Vec<Record>> {
        let group = self.group;
        let intact = &self.log.after_gap;
        let mut records = Vec::new();
        let mut bytes = 0;
        let mut index = self.first_missing();
        while index <= last {
            let next_intact = intact.get(intact.partition_point(|it| it.index < index));
            let gap = index..next_intact.map_or(last + 1, |it| it.index);
            let entries = if gap.is_empty() {
                let own = read(self.wal, group, index..last + 1).await;
                self.matching_prefix(index, own)?
            } else {
                self.ask_all(gap).await?
            };
            for (term, payload) in entries {
                bytes += (payload.len() + ENTRY_BYTES) as u64;
                records.push(Record::Entry { group, term, index, payload });
                index += 1;
            }
            if bytes > limit {
                return None;
            }
        }
        Some(records)
    }

    /// Asks all peers for the entries of a gap, and returns the first usable reply, which may cover only its beginning.
    async fn ask_all(&self, gap: Range<u64>) -> Option<EntriesReply> {
        let nodes = self.peers.nodes();
        let lower_ids = nodes.iter().filter(|node| **node < self.peers.me.node).count();
        let rank = u32::try_from(lower_ids + 1).map_or(MAX_RANK, |rank| rank.min(MAX_RANK));
        let mut asked: FuturesUnordered<_> = nodes.into_iter().map(|node| self.ask(node, &gap)).collect();
        timeout(WAIT_PER_RANK * rank, asked.next()).await.ok()?
    }

    /// Repeats the request until the peer delivers entries, since the peer may still be starting.
    async fn ask(&self, node: NodeId, gap: &Range<u64>) -> EntriesReply {
        let request = EntriesRequest { indexes: gap.clone() };
        loop {
            let reply = self.peers.ask(node, Service::Entries, self.group, &request).await;
            if let Some(entries) = reply.and_then(|reply| self.matching_prefix(gap.start, reply)) {
                return entries;
            }
            sleep(RETRY_PAUSE).await;
        }
    }

    /// Truncates `entries`, which begin at the index `first`, to those whose terms match this log. `None` if none does.
    fn matching_prefix(&self, first: u64, mut entries: EntriesReply) -> Option<EntriesReply> {
        let ids = (first..).zip(&entries).map(|(index, &(term, _))| EntryId { term, index });
        let count = ids.take_while(|id| self.log.should_have(*id)).count();
        entries.truncate(count);
        (count > 0).then_some(entries)
    }
}
