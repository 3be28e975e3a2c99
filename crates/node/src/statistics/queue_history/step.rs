//! A *step* of the history of queues. A replica takes a *record* of its queues every five seconds. A step stores one
//! record, or several records of the same minute that were merged to save memory, as one [`Point`] for each queue that
//! has changed.

use serde::{Deserialize, Serialize};
use zonemq_queue::time::Millis;

use crate::statistics::queue_samples::Standing;

/// Records are merged only within this period. It is the usual period of CloudWatch, whose samples therefore stay exact.
const MERGED_SECONDS: u64 = 60;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Step {
    /// The number of the step's last record. Records are numbered from 1.
    pub(super) number: u64,
    pub(super) records: u32,
    /// The times of the step's first and last record.
    pub(super) first_at: Millis,
    pub(super) at: Millis,
    pub(super) queue_time: Millis,
    pub(super) standing: Standing,
    /// Queues that have changed, ordered by their number.
    pub(super) changed: Box<[Point]>,
}

/// The messages that the queue with this `number` holds at the end of a step, and its traffic during the step.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "[u32; 9]", into = "[u32; 9]")]
pub(super) struct Point {
    pub(super) number: u32,
    pub(super) holds: Holds,
    pub(super) sent: u32,
    pub(super) received: u32,
    pub(super) deleted: u32,
    pub(super) duplicates: u32,
}

impl From<Point> for [u32; 9] {
    fn from(it: Point) -> Self {
        let Holds { visible, in_flight, delayed, waiting_since } = it.holds;
        [it.number, visible, in_flight, delayed, waiting_since, it.sent, it.received, it.deleted, it.duplicates]
    }
}

impl From<[u32; 9]> for Point {
    fn from(numbers: [u32; 9]) -> Self {
        let [number, visible, in_flight, delayed, waiting_since, sent, received, deleted, duplicates] = numbers;
        let holds = Holds { visible, in_flight, delayed, waiting_since };
        Point { number, holds, sent, received, deleted, duplicates }
    }
}

/// The numbers of messages in a queue, by state.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Holds {
    pub(super) visible: u32,
    pub(super) in_flight: u32,
    pub(super) delayed: u32,
    /// When the queue's oldest message in this group arrived, in seconds of queue time; 0 if there is none.
    pub(super) waiting_since: u32,
}

/// The start of the period of `seconds` to which a record belongs, in seconds. A record describes the time before it, so
/// one at 60 s belongs to the minute that starts at 0.
pub(super) fn period_of(at: Millis, seconds: u64) -> u64 {
    at.0.saturating_sub(1) / 1000 / seconds * seconds
}

impl Step {
    /// The number of the record that precedes this step.
    pub(super) fn follows(&self) -> u64 {
        self.number.saturating_sub(self.records.into())
    }

    pub(super) fn point(&self, number: u32) -> Option<&Point> {
        let at = self.changed.binary_search_by_key(&number, |it| it.number);
        self.changed.get(at.ok()?)
    }

    /// The time and point of each record of this step, for the queue with this number. Merged records get equal shares of
    /// the messages, so that curves have no gaps or spikes.
    pub(super) fn records_of(&self, number: u32, step_millis: u64) -> impl Iterator<Item = (Millis, Option<Point>)> {
        let point = self.point(number);
        (0..self.records).rev().map(move |records_before_end| {
            let share = |total: u32| total / self.records + u32::from(records_before_end < total % self.records);
            let at = self.at.0.saturating_sub(u64::from(records_before_end) * step_millis);
            let point = point.map(|it| Point {
                sent: share(it.sent),
                received: share(it.received),
                deleted: share(it.deleted),
                ..*it
            });
            (Millis(at), point)
        })
    }

    pub(super) fn can_merge(&self, later: &Step) -> bool {
        self.at <= later.first_at
            && later.follows() == self.number
            && period_of(self.at, MERGED_SECONDS) == period_of(later.at, MERGED_SECONDS)
    }

    pub(super) fn merge(&mut self, later: Step) {
        debug_assert!(self.can_merge(&later), "only consecutive steps of one minute are merged");
        let mut points = std::mem::take(&mut self.changed).into_vec();
        points.extend(later.changed);
        // The sort is stable, so the later point of a queue follows the earlier one.
        points.sort_by_key(|point| point.number);
        points.dedup_by(|later, point| {
            let is_same_queue = later.number == point.number;
            if is_same_queue {
                point.holds = later.holds;
                point.sent = point.sent.saturating_add(later.sent);
                point.received = point.received.saturating_add(later.received);
                point.deleted = point.deleted.saturating_add(later.deleted);
                point.duplicates = point.duplicates.saturating_add(later.duplicates);
            }
            is_same_queue
        });
        // Copy the points instead of shrinking the vector, since an allocator may keep the whole block when it shrinks to
        // half.
        self.changed = points.as_slice().into();
        self.records += later.records;
        self.standing.extend(&later.standing);
        self.number = later.number;
        self.at = later.at;
        self.queue_time = later.queue_time;
    }
}
