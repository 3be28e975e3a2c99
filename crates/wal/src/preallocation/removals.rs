//! Paces the removal of old segments.
//!
//! Deleting a long queue frees many segments at once. If the file system discards freed blocks on the disk, all syncs
//! would wait for that, so the segments are removed one by one. The pause between two removals is 20 seconds divided by
//! the number of waiting segments, but at most 250 ms. So it is 250 ms for up to 80 segments, and 20 ms while 1,000
//! wait. There is no pause while a new segment waits for disk space, or when the log is closed.

use std::collections::VecDeque;
use std::time::Duration;

use tokio::time::Instant;

use crate::segment::SegmentId;

/// The longest pause between two removals.
pub(super) const REMOVAL_PAUSE: Duration = Duration::from_millis(250);
/// The pause between two removals is this time divided by the number of waiting segments.
const PAUSE_BUDGET: Duration = Duration::from_secs(20);

/// The segments to remove.
pub(super) struct Removals {
    segments: VecDeque<SegmentId>,
    /// The time of the last removal.
    last: Instant,
}

impl Removals {
    pub(super) fn new() -> Removals {
        Removals { segments: VecDeque::new(), last: Instant::now() }
    }

    pub(super) fn add(&mut self, id: SegmentId) {
        self.segments.push_back(id);
    }

    /// The time until the next removal; `None` if there is nothing to remove.
    pub(super) fn due_in(&self) -> Option<Duration> {
        let pause = pause_between(self.segments.len()).saturating_sub(self.last.elapsed());
        (!self.segments.is_empty()).then_some(pause)
    }

    /// Returns the segment to remove now.
    pub(super) fn next(&mut self) -> Option<SegmentId> {
        self.last = Instant::now();
        self.segments.pop_front()
    }
}

/// The pause between two removals while this many segments wait.
fn pause_between(segments: usize) -> Duration {
    let share = PAUSE_BUDGET / u32::try_from(segments.max(1)).unwrap_or(u32::MAX);
    share.min(REMOVAL_PAUSE)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn old_segments_are_deleted_faster_when_many_are_waiting() {
        assert_eq!(pause_between(1), REMOVAL_PAUSE);
        assert_eq!(pause_between(80), REMOVAL_PAUSE);
        assert_eq!(pause_between(2_000), PAUSE_BUDGET / 2_000);
    }
}
