//! The clock of the replicated state: the latest time stamp of a leader, plus the span by which an administrator has
//! advanced the clock.
//!
//! The [glossary](crate#glossary) explains *queue group*, *queue time* and *stamp*.

use serde::{Deserialize, Serialize};

use crate::time::Millis;

/// The most that one command advances the clock: ten years.
const LONGEST_ADVANCE_MILLIS: u64 = 10 * 365 * 24 * 3_600_000;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct QueueClock {
    /// The latest stamp of a batch.
    wall: Millis,
    /// The total by which the clock was advanced.
    advanced_millis: u64,
}

impl QueueClock {
    /// Sets the time to the stamp of a batch. Time never goes back, even if the clock of a new leader is behind.
    pub(crate) fn stamp(&mut self, stamp: Millis) {
        self.wall = self.wall.max(stamp);
    }

    pub(crate) fn advance(&mut self, millis: u64) {
        let millis = millis.min(LONGEST_ADVANCE_MILLIS);
        self.advanced_millis = self.advanced_millis.saturating_add(millis);
    }

    /// Raises the total advance to `advanced_millis`, unless it is already larger. Queue groups follow the cluster's own
    /// group in this way.
    pub(crate) fn follow(&mut self, advanced_millis: u64) {
        self.advanced_millis = self.advanced_millis.max(advanced_millis);
    }

    pub(crate) fn advanced_millis(&self) -> u64 {
        self.advanced_millis
    }

    /// The latest stamp, without the advance.
    pub(crate) fn wall(&self) -> Millis {
        self.wall
    }

    /// The queue time, which applies to delays, timeouts and retention periods.
    pub(crate) fn now(&self) -> Millis {
        self.at(self.wall)
    }

    /// The queue time if a batch with this stamp were applied.
    pub(crate) fn at(&self, stamp: Millis) -> Millis {
        Millis(self.wall.max(stamp).0.saturating_add(self.advanced_millis))
    }

    /// The stamp at which the queue time reaches `moment`.
    pub(crate) fn stamp_of(&self, moment: Millis) -> Millis {
        Millis(moment.0.saturating_sub(self.advanced_millis))
    }
}
