//! Log compaction: frees disk space after each snapshot. Segments without live data are removed. Where only a small
//! part of a segment is live, that part is copied to the end of the log, so that the segment can be removed as well.
//!
//! This is the segment cleaning of a log-structured file system (Rosenblum and Ousterhout, 1992). *Live* data is the
//! bodies of the messages in the snapshot. A segment of 16 MiB is copied if all groups together need less than 8 MiB of
//! it, and this group's entries in it are purged. A segment is given up only after all its live bodies were copied.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use tokio::sync::{mpsc, watch};
use tokio::time::timeout;
use zonemq_queue::message::ContentLocation;
use zonemq_queue::state::State;
use zonemq_wal::{GroupId, LiveData, Part, SealedSegment, SegmentId, Wal};

use crate::background::{Background, Pace, Worker};
use crate::storage::content_repair::{ContentRepair, Restored, append_retained};
use crate::storage::entry;
use crate::storage::location_list::{LocationList, whole_entries};
use crate::storage::log_store::LogStore;
use crate::storage::segment_lookup::with_segments;

/// A segment is sparse if less than one part in this many of its payload is live.
const SPARSE_DIVISOR: u64 = 2;
/// The bytes that are copied in one step. With `COPY_PAUSE` after each, that is about 20 MiB per second on a node,
/// which leaves most of the disk to the clients.
const COPY_BYTES: usize = 1 << 20;
const COPY_PAUSE: Duration = Duration::from_millis(50);
/// How often a paused compaction checks whether space has become short.
const SPACE_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// A snapshot that is durable.
struct SnapshotTaken {
    state: State,
    through: u64,
}

/// The bodies that a snapshot needs. A compaction can wait and run for minutes. If it kept the state, each page that
/// changes meanwhile would be in memory twice, and a purge would free nothing.
#[derive(Debug)]
struct LiveBodies {
    locations: LocationList,
    through: u64,
}

/// Starts a compaction after each snapshot.
#[derive(Clone, Debug)]
pub(crate) struct Compactor {
    /// The latest snapshot after which no compaction has begun.
    next: Arc<Mutex<Option<LiveBodies>>>,
    /// The latest snapshot whose message bodies have not been listed yet.
    unlisted: Arc<Mutex<Option<SnapshotTaken>>>,
    worker: Worker,
    taken: mpsc::Sender<()>,
    /// Counts the pauses: each receiver of this channel is a [`CompactionPause`].
    pauses: watch::Sender<()>,
}

/// A guard that keeps new compactions from starting, unless space is short. So if the state is cloned while the guard
/// exists, the bodies of its messages stay in the log until the guard is dropped.
#[derive(Debug)]
pub(crate) struct CompactionPause {
    _receiver: watch::Receiver<()>,
}

impl std::fmt::Debug for SnapshotTaken {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "snapshot through {}", self.through)
    }
}

impl Compactor {
    /// Starts the task that compacts the log of a group.
    pub(crate) fn start(background: &Background, repair: ContentRepair, lacks_space: Arc<AtomicBool>) -> Compactor {
        let (taken, mut waiting) = mpsc::channel(1);
        let compactor = Compactor {
            next: Arc::default(),
            unlisted: Arc::default(),
            worker: background.compactor.clone(),
            taken,
            pauses: watch::Sender::default(),
        };
        let next = Arc::clone(&compactor.next);
        let pauses = compactor.pauses.clone();
        let task = CompactionTask {
            group: repair.group,
            wal: repair.wal.clone(),
            log: repair.log.clone(),
            repair,
            pace: background.compaction_pace.clone(),
        };
        background.compactor.spawn(async move {
            while waiting.recv().await.is_some() {
                let snapshot = next.lock().take();
                if let Some(snapshot) = snapshot {
                    // Pauses are checked after taking the snapshot: a pause that begins later is for a state at least
                    // as new.
                    while pauses.receiver_count() > 0 && !lacks_space.load(Relaxed) {
                        let _ = timeout(SPACE_CHECK_INTERVAL, pauses.closed()).await;
                    }
                    task.compact(snapshot.locations, snapshot.through).await;
                }
            }
        });
        compactor
    }

    /// Lets no compaction begin until the result is dropped, unless space is short.
    pub(crate) fn pause(&self) -> CompactionPause {
        CompactionPause { _receiver: self.pauses.subscribe() }
    }

    /// Compacts the log after this snapshot. If a compaction is running, the next one follows it, for the latest
    /// snapshot that was taken meanwhile. That snapshot must not be skipped, since an idle group may take no other.
    pub(crate) fn snapshot_taken(&self, state: State, through: u64) {
        let snapshot = SnapshotTaken { state, through };
        *self.unlisted.lock() = Some(snapshot);
        let compactor = self.clone();
        self.worker.spawn(async move { compactor.list_bodies() });
    }

    fn list_bodies(&self) {
        let Some(SnapshotTaken { state, through }) = self.unlisted.lock().take() else {
            return;
        };
        let locations = LocationList::in_log_order(state.content_locations());
        *self.next.lock() = Some(LiveBodies { locations, through });
        // If the channel is full, the task will wake up anyway.
        let _ = self.taken.try_send(());
    }
}

struct CompactionTask {
    group: GroupId,
    wal: Wal,
    log: LogStore,
    repair: ContentRepair,
    pace: Pace,
}

impl CompactionTask {
    async fn compact(&self, bodies: LocationList, through: u64) {
        let before = self.wal.current_segment();
        let mut bytes: BTreeMap<SegmentId, u64> = BTreeMap::new();
        let mut missing = LocationList::default();
        for (location, segment) in with_segments(&self.wal, self.group, bodies.iter()) {
            match segment {
                Some(segment) => *bytes.entry(segment).or_default() += u64::from(location.length),
                None => missing.push(location),
            }
        }
        let live = LiveData { through, before, bytes };
        self.wal.retire(self.group, live.clone());
        // Most likely these messages were deleted after the snapshot.
        self.repair.restore_missing(missing).await;
        self.rewrite_sparse(bodies, live).await;
    }

    /// Copies the live data of sparse segments to the end of the log.
    async fn rewrite_sparse(&self, bodies: LocationList, mut live: LiveData) {
        let purged = self.log.purged_index();
        let sealed = self.wal.sealed_segments(self.group);
        let sparse = sealed.iter().filter(|it| is_sparse(it, &live, purged));
        let mut sparse: BTreeMap<SegmentId, LocationList> =
            sparse.map(|segment| (segment.id, LocationList::default())).collect();
        if sparse.is_empty() {
            return;
        }
        for (location, segment) in with_segments(&self.wal, self.group, bodies.into_iter()) {
            if let Some(segment) = segment
                && let Some(locations) = sparse.get_mut(&segment)
            {
                locations.push(location);
            }
        }
        for (segment, locations) in sparse {
            if self.copy(locations).await {
                live.bytes.remove(&segment);
                self.wal.retire(self.group, live.clone());
            }
        }
    }

    /// Reads message bodies, from the peers if necessary.
    async fn read(&self, locations: &[ContentLocation]) -> Vec<ReadBody> {
        let mut found = Restored::new();
        let mut unreadable = Vec::new();
        for (location, read) in locations.iter().zip(self.log.contents(locations).await) {
            match read.ok().filter(|bytes| entry::is_content(bytes)) {
                Some(bytes) => drop(found.insert(*location, Some(bytes))),
                None => unreadable.push(*location),
            }
        }
        found.extend(self.repair.restore_all(&unreadable).await);
        let body = |location| match found.get(location) {
            Some(Some(bytes)) => ReadBody::Content(bytes.clone()),
            Some(None) => ReadBody::Unreadable,
            None => ReadBody::Deleted,
        };
        locations.iter().map(body).collect()
    }

    /// Copies these message bodies, which are sorted. Returns whether all of them could be copied.
    async fn copy(&self, locations: LocationList) -> bool {
        let mut entries = locations.into_entries();
        let mut is_complete = true;
        while let Some(locations) = whole_entries(&mut entries, COPY_BYTES) {
            let found = self.read(&locations).await;
            let (kept, has_all_bodies) = group_by_entry(&locations, found);
            is_complete &= has_all_bodies;
            is_complete &= append_retained(&self.wal, self.group, kept).await;
            self.pace.pause(COPY_PAUSE).await;
        }
        is_complete
    }
}

/// Whether a group should copy its live data out of a segment. The live data of all groups is counted: otherwise,
/// groups that share a full segment would copy their parts again and again.
fn is_sparse(segment: &SealedSegment, live: &LiveData, purged: Option<u64>) -> bool {
    let own_bytes = live.bytes.get(&segment.id).copied().unwrap_or(0);
    let is_small = |others| (own_bytes + others) * SPARSE_DIVISOR < segment.payload_bytes;
    segment.id < live.before
        && Some(segment.last_index) <= purged
        && own_bytes > 0
        && segment.live_bytes_of_others.is_some_and(is_small)
}

/// The result of reading a message body.
#[derive(Clone, Debug, PartialEq, Eq)]
enum ReadBody {
    Content(Bytes),
    Deleted,
    /// Neither this node nor a peer can read it now.
    Unreadable,
}

/// Groups the bodies by entry, and tells whether all could be read. The copy replaces the whole entry, so an entry with
/// an unreadable body stays where it is: it may be readable later.
fn group_by_entry(locations: &[ContentLocation], found: Vec<ReadBody>) -> (Vec<(u64, Vec<Part>)>, bool) {
    let mut kept: Vec<(u64, Vec<Part>)> = Vec::new();
    debug_assert_eq!(locations.len(), found.len(), "a body without a result would be dropped from its entry");
    debug_assert!(locations.is_sorted(), "a second record for an entry would replace the first");
    let mut incomplete_entries = BTreeSet::new();
    for (location, found) in locations.iter().zip(found) {
        let index = location.index;
        let offset = location.offset;
        match found {
            ReadBody::Content(bytes) => {
                let part = Part { offset, bytes };
                match kept.last_mut() {
                    Some((last, parts)) if *last == index => parts.push(part),
                    _ => kept.push((index, vec![part])),
                }
            }
            ReadBody::Deleted => {}
            ReadBody::Unreadable => drop(incomplete_entries.insert(index)),
        }
    }
    kept.retain(|(index, _)| !incomplete_entries.contains(index));
    (kept, incomplete_entries.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn location(index: u64, offset: u32) -> ContentLocation {
        ContentLocation { index, offset, length: 10 }
    }

    #[test]
    fn compaction_skips_entries_with_unreadable_bodies() {
        let locations = [location(1, 0), location(1, 10), location(2, 0), location(2, 10)];
        let content = ReadBody::Content(Bytes::from_static(b"content"));
        let part = |offset| Part { offset, bytes: Bytes::from_static(b"content") };
        let unreadable = vec![content.clone(), ReadBody::Unreadable, content.clone(), content.clone()];
        let second = (2, vec![part(0), part(10)]);
        assert_eq!(group_by_entry(&locations, unreadable), (vec![second], false));
        let deleted = vec![content.clone(), ReadBody::Deleted, ReadBody::Deleted, content];
        let of_both = vec![(1, vec![part(0)]), (2, vec![part(10)])];
        assert_eq!(group_by_entry(&locations, deleted), (of_both, true));
    }

    #[test]
    fn segment_compaction_considers_the_live_data_of_all_raft_groups() {
        let is_sparse_with = |live_bytes_of_others| {
            let segment = SealedSegment { id: SegmentId(1), payload_bytes: 100, last_index: 9, live_bytes_of_others };
            let live = LiveData { through: 9, before: SegmentId(2), bytes: BTreeMap::from([(segment.id, 10)]) };
            is_sparse(&segment, &live, Some(9))
        };
        assert!(is_sparse_with(Some(39)));
        assert!(!is_sparse_with(Some(40)));
        assert!(!is_sparse_with(None));
    }
}
