//! openraft's log storage, on the write-ahead log of the node.
//!
//! The latest entries are also kept in memory, where they are read for applying them and for sending them to peers.
//! Older entries are read from the disk. An entry can be read as soon as it is appended; it is acknowledged once it is
//! durable.

mod in_memory;
pub(crate) mod replay;

use std::fmt::Debug;
use std::io;
use std::ops::{Bound, Range, RangeBounds};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{Stream, stream};
use in_memory::{Log, TAIL_BYTES, payload_bytes};
use openraft::storage::{IOFlushed, LogState, RaftLogStorage};
use openraft::{EntryPayload, OptionalSend, RaftLogReader};
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::oneshot;
use tokio::time::Instant;
use zonemq_bug_injection::{Bug, is_injected};
use zonemq_queue::message::ContentLocation;
use zonemq_recording::{ElectionStep, EventKind, Recorder};
use zonemq_wal::{EntryId, GroupId, ReadError, Record, RecoveredGroup, Wal, WalFailed};

use crate::codec::{self, DecodeError};
use crate::storage::entry;
use crate::types::{LogEntry, LogId, NO_NODE, NodeId, TypeConfig, Vote};

/// The entries of one append request are limited to this size, but there is always at least one.
const READ_BYTES: usize = 2 << 20;
/// The most bytes of bodies that are read from the page cache in the caller's task. Heartbeats would wait for a longer
/// read.
const READ_IN_PLACE_BYTES: usize = 64 << 10;

/// Why entries cannot be read.
#[derive(Debug, thiserror::Error)]
enum ReadLogError {
    #[error("entry {0} is purged: the log starts at entry {1}")]
    Purged(u64, u64),
    #[error(transparent)]
    Disk(#[from] io::Error),
}

impl From<ReadLogError> for io::Error {
    fn from(error: ReadLogError) -> io::Error {
        match error {
            ReadLogError::Disk(error) => error,
            purged @ ReadLogError::Purged(..) => io::Error::other(purged),
        }
    }
}

/// The log of one group. Clones share it.
#[derive(Clone, Debug)]
pub(crate) struct LogStore {
    me: NodeId,
    group: GroupId,
    wal: Wal,
    log: Arc<Mutex<Log>>,
    recorder: Recorder,
}

fn appended_event(first: LogId, last: LogId) -> EventKind {
    EventKind::Appended { from: first.index, to: last.index, term: last.leader_id.term }
}

/// Records a vote for a candidate. openraft also stores the leaders that a node follows as votes.
fn record_vote(recorder: &Recorder, vote: &Vote) {
    let term = vote.leader_id.term;
    let candidate = vote.leader_id.voted_for;
    if !vote.committed && candidate != NO_NODE {
        recorder.record(EventKind::Election(term, ElectionStep::Votes { candidate }));
    }
}

fn log_id(entry: EntryId) -> LogId {
    LogId::new_term_index(entry.term, entry.index)
}

impl LogStore {
    /// Creates the log of a group from the records that were recovered from the disk.
    pub(crate) fn new(
        me: NodeId,
        group: GroupId,
        wal: Wal,
        recovered: &RecoveredGroup,
        recorder: Recorder,
    ) -> Result<LogStore, DecodeError> {
        let vote = recovered.vote.as_ref().map(|vote| codec::decode(vote));
        let purged = recovered.purged.as_ref();
        let purged = purged.map(|(_, purged)| codec::decode(purged));
        let purged: Option<LogId> = purged.transpose()?;
        let entries = recovered.entries.iter().copied().map(log_id);
        let log = Log::recovered(vote.transpose()?, purged, entries);
        if let Some(last) = log.last {
            recorder.record(EventKind::Opened(last.index));
        }
        Ok(LogStore { me, group, wal, log: Arc::new(Mutex::new(log)), recorder })
    }

    /// The index of the last purged entry.
    pub(crate) fn purged_index(&self) -> Option<u64> {
        self.locked().purged.map(|purged| purged.index)
    }

    /// How long it took to make the latest vote durable. Zero before the first vote.
    pub(crate) fn vote_took(&self) -> Duration {
        self.locked().vote_took
    }

    /// The latest durable vote.
    pub(crate) fn vote(&self) -> Option<Vote> {
        self.locked().vote
    }

    /// The last entry.
    pub(crate) fn last(&self) -> Option<LogId> {
        self.locked().last
    }

    /// See [`Group::term_at`](crate::Group::term_at).
    pub(crate) fn term_at(&self, index: u64) -> Option<u64> {
        self.locked().term_at(index)
    }

    /// The range of entries that are durable and not purged: the first index, and the index after the last.
    pub(crate) fn durable_range(&self) -> (u64, u64) {
        let log = self.locked();
        (log.first, log.durable_until)
    }

    /// The payload bytes of these entries. An entry that is no longer in memory counts as `TAIL_BYTES`, the most that
    /// is kept there.
    pub(crate) fn latest_bytes(&self, entries: Range<u64>) -> usize {
        let log = self.locked();
        let bytes = |index| log.get(index).map_or(TAIL_BYTES, payload_bytes);
        entries.map(bytes).fold(0, usize::saturating_add)
    }

    /// See [`Group::limit_log_cache`](crate::Group::limit_log_cache).
    pub(crate) fn limit_tail(&self, bytes: usize) -> usize {
        self.locked().limit_tail(bytes)
    }

    /// How often the log was truncated.
    pub(crate) fn truncations(&self) -> u64 {
        self.locked().truncations
    }

    // Locks the part of the log that is in memory. The lock is never held across an `await`.
    fn locked(&self) -> MutexGuard<'_, Log> {
        self.log.lock()
    }

    /// Appends a record without waiting until it is durable. The log keeps the order, so this is safe for records whose
    /// only requirement is not to overtake earlier ones. A failure shows at the next append or vote, and stops the
    /// node.
    fn append_without_waiting(&self, record: Record) {
        self.wal.append(vec![record], Box::new(|_| {}));
    }

    /// Reads entries from `from` on, up to `limit` bytes, but at least one if there is any. A purged `from` is an
    /// error: returning later entries instead would hide a gap.
    async fn read(&self, from: u64, until: u64, limit: usize) -> Result<Vec<LogEntry>, ReadLogError> {
        let until = {
            let log = self.locked();
            let until = until.min(log.next_index());
            if from >= until {
                return Ok(Vec::new());
            }
            if from < log.first {
                return Err(ReadLogError::Purged(from, log.first));
            }
            let in_memory = log.tail.front().map_or(until, |first| first.log_id.index);
            if from >= in_memory {
                return Ok(log.read_tail(from, until, limit));
            }
            until.min(in_memory)
        };
        let read = self.wal.read_entries(self.group, from, until, limit).await;
        let first = self.locked().first;
        let decoded =
            read.map_err(|error| {
                if from < first { ReadLogError::Purged(from, first) } else { io::Error::other(error).into() }
            })?
            .into_iter()
            .map(|read| entry::from_record(read.term, read.index, read.payload));
        let decoded: Result<_, _> = decoded.collect();
        Ok(decoded.map_err(io::Error::other)?)
    }

    /// Reads encoded contents by location, in the same order. The caller has to check their checksums.
    pub(crate) async fn contents(&self, locations: &[ContentLocation]) -> Vec<Result<Bytes, ReadError>> {
        let mut contents: Vec<Option<Result<Bytes, ReadError>>> = {
            let log = self.locked();
            let in_memory = |location: &ContentLocation| match &log.get(location.index)?.payload {
                EntryPayload::Normal(payload) => entry::slice(payload, *location).map(Ok),
                EntryPayload::Blank | EntryPayload::Membership(_) => None,
            };
            locations.iter().map(in_memory).collect()
        };
        self.add_cached(locations, &mut contents);
        let on_disk = locations.iter().zip(&contents);
        let on_disk = on_disk.filter(|(_, found)| found.is_none());
        let on_disk: Vec<ContentLocation> = on_disk.map(|(location, _)| *location).collect();
        let mut read = self.contents_on_disk(&on_disk).await.into_iter();
        for content in &mut contents {
            if content.is_none() {
                *content = read.next();
            }
        }
        debug_assert!(!contents.iter().any(Option::is_none), "a read is missing");
        contents.into_iter().flatten().collect()
    }

    /// Adds contents that are in the page cache. Reading them here takes less time than waking a thread.
    fn add_cached(&self, locations: &[ContentLocation], contents: &mut [Option<Result<Bytes, ReadError>>]) {
        let missing = locations.iter().zip(contents).filter(|(_, found)| found.is_none());
        let mut bytes = 0;
        for (location, content) in missing {
            bytes += location.length as usize;
            if bytes > READ_IN_PLACE_BYTES {
                return;
            }
            let read = self.wal.read_cached(self.group, entry::part_at(*location));
            *content = read.map(Ok);
        }
    }

    /// Reads encoded contents from the disk, even if they are in memory.
    pub(crate) async fn contents_on_disk(&self, locations: &[ContentLocation]) -> Vec<Result<Bytes, ReadError>> {
        if locations.is_empty() {
            return Vec::new();
        }
        let parts = locations.iter().copied().map(entry::part_at);
        let read = self.wal.read_parts(self.group, parts.collect()).await;
        read.unwrap_or_else(|_| vec![Err(ReadError::Closed); locations.len()])
    }
}

/// The first index of a range, and the one after its last.
fn bounds(range: &impl RangeBounds<u64>) -> (u64, u64) {
    let from = match range.start_bound() {
        Bound::Included(&index) => index,
        Bound::Excluded(&index) => index + 1,
        Bound::Unbounded => 0,
    };
    let until = match range.end_bound() {
        Bound::Included(&index) => index + 1,
        Bound::Excluded(&index) => index,
        Bound::Unbounded => u64::MAX,
    };
    (from, until)
}

impl RaftLogReader<TypeConfig> for LogStore {
    /// Streams committed entries for applying. openraft collects the whole stream, so most entries of a long range are
    /// replaced by markers: see [`replay`].
    async fn entries_stream<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> impl Stream<Item = io::Result<LogEntry>> + OptionalSend {
        let (from, until) = bounds(&range);
        let (entries, error) = match self.abridged(from..until).await {
            Ok(entries) => (entries, None),
            Err(error) => (Vec::new(), Some(Err(error))),
        };
        stream::iter(entries.into_iter().map(Ok).chain(error))
    }

    /// Reads entries in which openraft looks for log ids and memberships, 64 at a time. Their commands could take more
    /// memory than a small node has, so each batch is replaced by a [marker](replay).
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> Result<Vec<LogEntry>, io::Error> {
        let (mut next, until) = bounds(&range);
        let mut entries = Vec::new();
        loop {
            match self.read(next, until, READ_BYTES).await {
                Ok(read) if read.is_empty() => return Ok(entries),
                Ok(read) => {
                    next += read.len() as u64;
                    entries.extend(read.into_iter().map(replay::without_commands));
                }
                // Purged entries may be missing at the start of the range, and nowhere else.
                Err(ReadLogError::Purged(_, first)) if entries.is_empty() => next = first,
                Err(error) => return Err(error.into()),
            }
        }
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> Result<Vec<LogEntry>, io::Error> {
        Ok(self.read(start, end, READ_BYTES).await?)
    }

    async fn read_vote(&mut self) -> Result<Option<Vote>, io::Error> {
        Ok(self.locked().vote)
    }
}

impl RaftLogStorage<TypeConfig> for LogStore {
    type LogReader = LogStore;

    async fn get_log_state(&mut self) -> Result<LogState<TypeConfig>, io::Error> {
        let log = self.locked();
        Ok(LogState { last_purged_log_id: log.purged, last_log_id: log.last })
    }

    async fn get_log_reader(&mut self) -> LogStore {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> Result<(), io::Error> {
        let began = Instant::now();
        let (done, durable) = oneshot::channel();
        let record = Record::Vote { group: self.group, payload: codec::encode(vote).into() };
        self.wal.append(
            vec![record],
            Box::new(move |result| {
                // The receiver is gone if openraft has ended.
                let _ = done.send(result);
            }),
        );
        if !is_injected(Bug::VoteNotAwaited) {
            durable.await.map_err(|_| io::Error::other("the log was closed"))?.map_err(io::Error::other)?;
        }
        record_vote(&self.recorder, vote);
        let mut log = self.locked();
        log.vote = Some(*vote);
        log.vote_took = began.elapsed();
        Ok(())
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<TypeConfig>) -> Result<(), io::Error>
    where
        I: IntoIterator<Item = LogEntry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let entries: Vec<LogEntry> = entries.into_iter().collect();
        let records = entries.iter().map(|entry| entry::to_record(self.group, entry));
        let records: Vec<Record> = records.collect();
        let term = |entry: &LogEntry| entry.log_id.leader_id.term;
        for run in entries.chunk_by(|one, next| term(one) == term(next)) {
            if let [first, ..] = run
                && let [.., last] = run
            {
                self.recorder.record(appended_event(first.log_id, last.log_id));
            }
        }
        let (until, truncations) = {
            let mut log = self.locked();
            for entry in entries {
                log.push(entry, self.me);
            }
            (log.next_index(), log.truncations)
        };
        if is_injected(Bug::AppendAcknowledgedAtOnce) {
            callback.io_completed(Ok(()));
            self.wal.append(records, Box::new(|_| {}));
            return Ok(());
        }
        let log = self.clone();
        let done = Box::new(move |result: Result<(), WalFailed>| {
            if result.is_ok() {
                let durable_until = log.locked().became_durable(until, truncations);
                let last = durable_until.saturating_sub(1);
                log.recorder.record(EventKind::Durable(last));
            }
            callback.io_completed(result.map_err(io::Error::other));
        });
        self.wal.append(records, done);
        Ok(())
    }

    async fn truncate_after(&mut self, last_log_id: Option<LogId>) -> Result<(), io::Error> {
        let removed = self.locked().commands_after(last_log_id);
        self.locked().truncate_after(last_log_id);
        if !removed.is_empty() {
            self.recorder.record(EventKind::Removed(removed));
        }
        self.append_without_waiting(Record::TruncateAfter {
            group: self.group,
            index: last_log_id.map(|log_id| log_id.index),
        });
        Ok(())
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> Result<(), io::Error> {
        // The commit index is not stored: after a restart, the node learns it from the leader.
        if let Some(committed) = committed {
            self.recorder.record(EventKind::Committed(committed.index));
        }
        Ok(())
    }

    async fn purge(&mut self, log_id: LogId) -> Result<(), io::Error> {
        if self.last().is_none_or(|last| last.index < log_id.index) {
            // Entries after a damaged entry may come from another leader than this snapshot, so they must not be kept
            // after it.
            let group = self.group;
            let index = Some(log_id.index);
            self.append_without_waiting(Record::TruncateAfter { group, index });
        }
        self.locked().purge_through(log_id);
        self.append_without_waiting(Record::PurgeThrough {
            group: self.group,
            index: log_id.index,
            payload: codec::encode(&log_id).into(),
        });
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use openraft::storage::RaftLogStorageExt;

    use super::*;
    use crate::test_node::TestNode;

    #[tokio::test]
    async fn log_read_that_starts_at_a_purged_index_fails_instead_of_hiding_a_gap() {
        let node = TestNode::start().await;
        let mut log = node.store().await.log;
        let at = |index| LogId::new_term_index(1, index);
        let entries = (0..10).map(|index| LogEntry { log_id: at(index), payload: EntryPayload::Blank });
        log.blocking_append(entries).await.unwrap();
        log.purge(at(5)).await.unwrap();

        let indexes = |read: io::Result<Vec<LogEntry>>| -> Vec<u64> {
            let read = read.unwrap().into_iter();
            read.map(|entry| entry.log_id.index).collect()
        };
        let purged = log.read(4, 8, READ_BYTES).await;
        assert_matches!(purged, Err(ReadLogError::Purged(4, 6)));
        assert!(log.limited_get_log_entries(4, 8).await.is_err());
        assert_eq!(indexes(log.limited_get_log_entries(6, 8).await), [6, 7]);
        // Here openraft expects the rest of the range.
        assert_eq!(indexes(log.try_get_log_entries(4..8).await), [6, 7]);
    }
}
