//! The scrub: regularly reads everything that a group stores, at a low rate, so that damage is repaired while the peers
//! still have the data.
//!
//! As in ZFS, each pass verifies checksums: of the snapshot, the log entries and the message bodies. A damaged snapshot
//! or entry is replaced by a new snapshot of the state in memory, and a damaged body is fetched from a peer.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tokio::time::sleep;
use zonemq_queue::message::ContentLocation;
use zonemq_wal::{SegmentId, Wal};

use crate::applied;
use crate::background::{Pace, Worker};
use crate::raft::{Raft, until_ended};
use crate::snapshots::file::{self, FILE_HEADER_BYTES};
use crate::storage::content_repair::ContentRepair;
use crate::storage::entry;
use crate::storage::location_list::{LocationList, whole_entries};
use crate::storage::log_store::LogStore;
use crate::storage::segment_lookup::with_segments;

/// The bytes that are read in one step. With `STEP_PAUSE` after each, that is about 8 MiB per second on a node.
const READ_BYTES: usize = 1 << 20;
const STEP_PAUSE: Duration = Duration::from_millis(125);
/// The pause before the first pass if the log was damaged when it was opened. It doubles as long as damage remains, as
/// when peers are down.
const PAUSE_AFTER_DAMAGE: Duration = Duration::from_secs(2);
/// The locations of all message bodies in this many segments are held in memory at once.
const SEGMENTS_AT_A_TIME: usize = 8;

/// Statistics of the scrub.
#[derive(Debug, Default)]
pub struct ScrubStats {
    passes: AtomicU64,
    damaged: AtomicU64,
}

impl ScrubStats {
    /// The number of completed passes.
    pub fn passes(&self) -> u64 {
        self.passes.load(Ordering::Relaxed)
    }

    /// The number of damaged message bodies, entries and snapshots that were found.
    pub fn damaged(&self) -> u64 {
        self.damaged.load(Ordering::Relaxed)
    }
}

/// The scrub of one group.
pub(crate) struct Scrub {
    pub(crate) raft: Raft,
    pub(crate) wal: Wal,
    pub(crate) log: LogStore,
    pub(crate) repair: ContentRepair,
    pub(crate) stats: Arc<ScrubStats>,
    /// The pause between two passes.
    pub(crate) pause: Duration,
    pub(crate) pace: Pace,
}

impl Scrub {
    /// Starts the scrub, which runs until Raft ends, and returns its statistics.
    pub(crate) fn start(self, worker: &Worker) -> Arc<ScrubStats> {
        let stats = self.stats.clone();
        let ended = until_ended(&self.raft);
        worker.spawn(async move {
            tokio::select! {
                biased;
                () = ended => {}
                () = self.run() => {}
            }
        });
        stats
    }

    async fn run(self) {
        let mut retry_pause = self.wal.had_damage().then_some(PAUSE_AFTER_DAMAGE);
        loop {
            sleep(retry_pause.map_or(self.pause, |retry_pause| retry_pause.min(self.pause))).await;
            let damaged_before = self.stats.damaged();
            self.read_snapshot().await;
            self.read_entries().await;
            self.find_missing().await;
            self.read_contents().await;
            self.stats.passes.fetch_add(1, Ordering::Relaxed);
            let has_found_damage = self.stats.damaged() > damaged_before;
            retry_pause = retry_pause.filter(|_| has_found_damage).map(|pause| pause.saturating_mul(2));
        }
    }

    fn count_damage(&self) {
        self.stats.damaged.fetch_add(1, Ordering::Relaxed);
    }

    /// Takes a new snapshot, which replaces a damaged snapshot or damaged entries.
    async fn replace_by_snapshot(&self) {
        self.count_damage();
        // An error means that Raft has ended, which is reported elsewhere.
        let _ = self.raft.trigger().snapshot().await;
    }

    async fn read_snapshot(&self) {
        let Ok(Some(snapshot)) = self.raft.get_snapshot().await else {
            return;
        };
        let snapshot_file = snapshot.snapshot;
        let mut offset = FILE_HEADER_BYTES;
        let mut bytes_since_pause = 0;
        let problem = loop {
            let read = match snapshot_file.frame(offset).await {
                Ok(Some(bytes)) => file::decode_frame(&bytes, offset).map(|_| bytes.len()),
                Ok(None) => return,
                Err(error) => Err(error),
            };
            match read {
                Ok(bytes) => {
                    offset += bytes as u64;
                    bytes_since_pause += bytes;
                }
                Err(error) => break error,
            }
            if bytes_since_pause > READ_BYTES {
                bytes_since_pause = 0;
                self.pace.pause(STEP_PAUSE).await;
            }
        };
        tracing::error!(%problem, "the snapshot is damaged: taking a new one");
        self.replace_by_snapshot().await;
    }

    async fn read_entries(&self) {
        let (mut next, until) = self.log.durable_range();
        while next < until {
            let read = self.wal.read_entries(self.repair.group, next, until, READ_BYTES).await;
            match read {
                Ok(entries) => next += entries.len() as u64,
                // The entries were purged or truncated meanwhile.
                Err(_) if next < self.log.durable_range().0 => next = self.log.durable_range().0,
                Err(_) if next >= self.log.durable_range().1 => return,
                Err(problem) => {
                    tracing::error!(%problem, "an entry is damaged: taking a snapshot that replaces it");
                    return self.replace_by_snapshot().await;
                }
            }
            self.pace.pause(STEP_PAUSE).await;
        }
    }

    async fn find_missing(&self) {
        let entries = self.repair.restore_missing(self.repair.missing()).await;
        let damaged = &self.stats.damaged;
        damaged.fetch_add(entries as u64, Ordering::Relaxed);
    }

    async fn read_contents(&self) {
        let sealed = self.wal.sealed_segments(self.repair.group);
        let mut segments: Vec<SegmentId> = sealed.iter().map(|segment| segment.id).collect();
        segments.push(self.wal.current_segment());
        for segments in segments.chunks(SEGMENTS_AT_A_TIME) {
            let mut entries = self.locations_in(segments).into_entries();
            while let Some(next) = whole_entries(&mut entries, READ_BYTES) {
                if self.check(&next).await {
                    // Drop deleted messages from the bodies that are still to be checked: their segment may be gone,
                    // and each failed read would cost a scan.
                    let rest = entries.flatten().collect();
                    entries = self.repair.live_among(rest).into_entries();
                }
                self.pace.pause(STEP_PAUSE).await;
            }
        }
    }

    /// The locations of the message bodies in these segments, in order.
    fn locations_in(&self, segments: &[SegmentId]) -> LocationList {
        // A clone is cheap, and does not block the state machine: pages of messages are copied on write.
        let state = applied::read(&self.repair.applied, Clone::clone);
        let locations = with_segments(&self.wal, self.repair.group, state.content_locations());
        let is_in_segments = |segment: Option<SegmentId>| segment.is_some_and(|segment| segments.contains(&segment));
        LocationList::in_log_order(
            locations.filter_map(|(location, segment)| is_in_segments(segment).then_some(location)),
        )
    }

    /// Reads these bodies, and restores the damaged ones. Returns whether some are gone because their messages were
    /// deleted.
    async fn check(&self, locations: &[ContentLocation]) -> bool {
        let read = self.log.contents_on_disk(locations).await;
        let unreadable = locations.iter().zip(read).filter_map(|(location, read)| {
            let is_intact = read.is_ok_and(|bytes| entry::is_content(&bytes));
            (!is_intact).then_some(*location)
        });
        let unreadable: Vec<ContentLocation> = unreadable.collect();
        let damaged = self.repair.restore_all(&unreadable).await;
        for location in damaged.keys() {
            tracing::error!(place = ?location, "the content of a message is damaged");
            self.count_damage();
        }
        damaged.len() < unreadable.len()
    }
}
