//! Statistics of the log, for metrics.
//!
//! The [glossary](crate#glossary) explains *batch*.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use tokio::sync::watch;

use crate::segment::SegmentId;

/// Counters since the log was opened.
#[derive(Debug, Default)]
pub struct Stats {
    written_bytes: AtomicU64,
    written_entries: AtomicU64,
    sync_nanos: AtomicU64,
    /// A histogram of the sync times, indexed by [`bucket_of`].
    syncs: [AtomicU64; BUCKETS],
    lacks_space: AtomicBool,
    /// The id of the latest segment whose preallocation was attempted, successfully or not.
    attempted: watch::Sender<u64>,
}

/// The number of buckets in the histogram of sync times. The first ends at 16 microseconds, and each further one at
/// twice the previous bound. The last has no upper bound, and the one before it ends at about 4 seconds.
const BUCKETS: usize = 20;
const FIRST_BUCKET_NANOS: u64 = 16_000;

fn bucket_of(nanos: u64) -> usize {
    let rank = nanos.div_ceil(FIRST_BUCKET_NANOS).max(1).next_power_of_two();
    (rank.ilog2() as usize).min(BUCKETS - 1)
}

/// How long the writes took to become durable.
#[derive(Clone, Debug, PartialEq)]
pub struct SyncTimes {
    /// The sum of all durations.
    pub total: Duration,
    /// The upper bound of each bucket in seconds, and the number of writes in it.
    pub buckets: Vec<(f64, u64)>,
}

impl Stats {
    pub(crate) fn count_write(&self, bytes: usize, sync: Duration) {
        let nanos = u64::try_from(sync.as_nanos()).unwrap_or(u64::MAX);
        self.written_bytes.fetch_add(bytes as u64, Ordering::Relaxed);
        self.sync_nanos.fetch_add(nanos, Ordering::Relaxed);
        self.syncs[bucket_of(nanos)].fetch_add(1, Ordering::Relaxed);
    }

    pub(crate) fn count_entry(&self) {
        self.written_entries.fetch_add(1, Ordering::Relaxed);
    }

    /// Notes an attempt to preallocate a segment. Returns whether [`Stats::lacks_space`] has changed.
    pub(crate) fn note_attempt(&self, segment: SegmentId, lacks_space: bool) -> bool {
        let lacked_space = self.lacks_space.swap(lacks_space, Ordering::Relaxed);
        self.attempted.send_modify(|it| *it = segment.0.max(*it));
        lacked_space != lacks_space
    }

    /// Waits for the first attempt to preallocate this segment, and returns whether there is room.
    pub(crate) async fn has_room_for(&self, segment: SegmentId) -> bool {
        let mut attempted = self.attempted.subscribe();
        // The sender lives as long as `self`.
        let _ = attempted.wait_for(|latest| *latest >= segment.0).await;
        !self.lacks_space()
    }

    /// Whether the disk was too full for the next segment at the last attempt. The rest of the current segment is then
    /// reserved for records that free space. Quotas can be noticed only this way.
    pub fn lacks_space(&self) -> bool {
        self.lacks_space.load(Ordering::Relaxed)
    }

    /// The number of bytes that were written in batches, including headers.
    pub fn written_bytes(&self) -> u64 {
        self.written_bytes.load(Ordering::Relaxed)
    }

    /// The number of entries that were written, for all groups together.
    pub fn written_entries(&self) -> u64 {
        self.written_entries.load(Ordering::Relaxed)
    }

    /// How long the writes took to become durable.
    pub fn sync_times(&self) -> SyncTimes {
        let bounds = (0..BUCKETS).map(|bucket| {
            if bucket == BUCKETS - 1 {
                f64::INFINITY
            } else {
                Duration::from_nanos(FIRST_BUCKET_NANOS << bucket).as_secs_f64()
            }
        });
        let counts = self.syncs.iter().map(|count| count.load(Ordering::Relaxed));
        SyncTimes {
            total: Duration::from_nanos(self.sync_nanos.load(Ordering::Relaxed)),
            buckets: bounds.zip(counts).collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fsync_durations_are_counted_in_the_right_histogram_bucket() {
        for (nanos, bucket) in [(0, 0), (16_000, 0), (16_001, 1), (32_000, 1), (32_001, 2), (u64::MAX / 2, 19)] {
            assert_eq!(bucket_of(nanos), bucket, "{nanos} ns");
        }
        let stats = Stats::default();
        stats.count_write(10, Duration::from_micros(20));
        stats.count_write(5, Duration::from_mins(1));
        let times = stats.sync_times();
        assert_eq!(stats.written_bytes(), 15);
        assert_eq!(times.buckets[1], (0.000_032, 1));
        assert_eq!(times.buckets[19], (f64::INFINITY, 1));
        assert_eq!(times.buckets.iter().map(|(_, count)| count).sum::<u64>(), 2);
    }
}
