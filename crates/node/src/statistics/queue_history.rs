//! An in-memory time series of each queue during the last hour: how many messages it held, and how many passed through it.
//!
//! Every five seconds, a replica makes a *record*, with a [`Point`] for each queue that has changed. So idle queues add no
//! points. Records are stored as [`Step`]s. A step begins as one record; if there are more than [`MAX_POINTS`] points, the
//! oldest steps of the same minute are merged, and only if that is not enough, the oldest are dropped.
//!
//! The records from one start of a replica to its stop are a *run*, with a random id. Only leaders count traffic, so
//! replicas also keep [copies] of what other runs have recorded while they led.

pub(crate) mod copies;
mod periods;
mod step;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use zonemq_queue::ids::QueueKey;
use zonemq_queue::state::inspect::QueueStatistics;
use zonemq_queue::time::Millis;

use self::step::{Holds, Point, Step};
use super::message_counts::Counts;
use super::queue_samples::{STEP_MILLIS, Standing};

pub(crate) const STEP: Duration = Duration::from_millis(STEP_MILLIS);
/// The number of records that are kept: an hour.
const MAX_RECORDS: u32 = 720;
/// The number of points above which steps are merged or dropped. Each takes 36 bytes, so this is 18 MiB.
const MAX_POINTS: usize = 1 << 19;
/// The number of recent steps that are never merged. Rates and short periods need the last minute in full detail.
const UNMERGED_STEPS: usize = 12;
/// The number of recent steps over which rates are averaged.
const RATE_STEPS: usize = 2;

/// The state of a queue, as applied on this node.
#[derive(Clone, Debug)]
pub(crate) struct QueueReading {
    pub(crate) key: QueueKey,
    pub(crate) holds: QueueStatistics,
    pub(crate) oldest_age_millis: Option<u64>,
    /// Messages that passed through the queue while this node led.
    pub(crate) moved: Counts,
}

/// The input of the history for one queue: its reading, when its oldest message arrived, and its count of duplicates.
#[derive(Clone, Debug)]
pub(crate) struct QueueRecord {
    pub(crate) reading: QueueReading,
    pub(crate) waiting_since: Option<Millis>,
    pub(crate) duplicates: u64,
}

/// The history of all queues. Clones share it.
#[derive(Clone, Debug, Default)]
pub(crate) struct QueueHistory(Arc<Mutex<Histories>>);

#[derive(Debug, Default)]
struct Histories {
    /// The id of this run of the replica, which distinguishes it from all other runs in its group.
    run: u64,
    own: History,
    copies: Copies,
    /// The Raft terms that the replica has seen since its last record.
    standing: Standing,
    /// Since when this node has been the leader; `None` if it does not lead.
    leads_since: Option<Millis>,
    /// The time of a record that waits for an election, and the term at that time.
    due: Option<(Millis, u64)>,
}

/// The copies of other runs, by their ids. A copy knows only the queues that have had messages.
#[derive(Debug, Default)]
struct Copies(BTreeMap<u64, History>);

/// The records of one run of one replica.
#[derive(Debug, Default)]
struct History {
    queues: BTreeMap<QueueKey, KnownQueue>,
    /// The number for the next new queue. Points refer to queues by number, and numbers are never reused.
    next_number: u32,
    steps: VecDeque<Step>,
    /// The total numbers of records and of points in `steps`.
    records: u32,
    points: usize,
    /// The messages that queues held before the first step, by the queue's number. Empty queues are left out.
    before: BTreeMap<u32, Holds>,
    /// The number and the time of the last record that was dropped.
    last_dropped: Option<(u64, Millis)>,
}

/// A queue's number, and its values in the last record, from which the next changes are computed.
#[derive(Clone, Copy, Debug, Default)]
struct KnownQueue {
    number: u32,
    /// The time of the first record that included the queue.
    since: Millis,
    holds: Holds,
    moved: Counts,
    duplicates: u64,
}

impl Holds {
    fn of(record: &QueueRecord) -> Holds {
        let holds = record.reading.holds;
        Holds {
            visible: saturating_u32(holds.visible),
            in_flight: saturating_u32(holds.in_flight),
            delayed: saturating_u32(holds.delayed),
            waiting_since: record.waiting_since.map_or(0, |at| saturating_u32(at.0 / 1000)),
        }
    }
}

/// The time of a record, and the replica's view of its group at that time.
#[derive(Clone, Debug, Default)]
pub(crate) struct Moment {
    pub(crate) at: Millis,
    /// The queue time, which differs from `at` if a test has advanced the clock.
    pub(crate) queue_time: Millis,
    pub(crate) standing: Standing,
}

/// The times for which a curve has values.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Window {
    /// The start of the first interval.
    pub(crate) from_millis: u64,
    /// The length of each interval.
    pub(crate) interval_millis: u64,
    pub(crate) intervals: usize,
}

/// The history of a queue, with a value for each interval of a window.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Curves {
    /// Visible messages at the end of the interval. `None` if this node has no record of the interval, or does not know
    /// the queue.
    pub(crate) visible: Vec<Option<u32>>,
    /// Messages sent while this node led.
    pub(crate) sent: Vec<u32>,
    pub(crate) received: Vec<u32>,
    pub(crate) deleted: Vec<u32>,
}

/// Messages per second.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Rates {
    #[serde(rename = "sent_per_second")]
    pub(crate) sent: f64,
    #[serde(rename = "received_per_second")]
    pub(crate) received: f64,
    #[serde(rename = "deleted_per_second")]
    pub(crate) deleted: f64,
}

impl QueueHistory {
    /// Begins a run. Must be called first. `is_new` says that the replica's log is empty, so no earlier counts are missing.
    pub(crate) fn begin(&self, run: u64, is_new: bool) {
        let mut histories = self.0.lock();
        histories.run = run;
        histories.standing.first_term = is_new.then_some(0);
    }

    /// Notes the current term, and whether this node leads in it.
    pub(crate) fn note_term(&self, term: u64, leads: bool, at: Millis) {
        let mut histories = self.0.lock();
        // An empty replica whose first term is a later one has joined an old group.
        if histories.standing.last_term == 0 && term > 1 {
            histories.standing.first_term = None;
        }
        histories.standing.last_term = term;
        histories.standing.led_terms.extend(leads.then_some(term));
        histories.leads_since = leads.then(|| histories.leads_since.unwrap_or(at));
    }

    /// Notes that the record for this time has become due in this term.
    pub(crate) fn note_due(&self, at: Millis, term: u64) {
        self.0.lock().due = Some((at, term));
    }

    /// Takes the time and term that [`Self::note_due`] has stored, so that only one caller makes the record.
    pub(crate) fn take_due(&self) -> Option<(Millis, u64)> {
        self.0.lock().due.take()
    }

    /// Adds a record. The terms in `moment` are replaced by those from [`Self::note_term`]. `queues` must be sorted by key.
    /// Returns whether this node has led since the previous record.
    pub(crate) fn record(&self, mut moment: Moment, queues: &[QueueRecord]) -> bool {
        let histories = &mut *self.0.lock();
        moment.standing = Standing {
            first_term: histories.standing.first_term,
            last_term: histories.standing.last_term,
            led_terms: std::mem::take(&mut histories.standing.led_terms),
            ..moment.standing
        };
        histories.standing.first_term = Some(moment.standing.last_term);
        let has_led = !moment.standing.led_terms.is_empty();
        histories.own.record(moment, queues, MAX_POINTS);
        histories.copies.expire(&histories.own);
        has_led
    }

    /// Marks the first term of the next record as unknown. This is needed after a record that was delayed until an
    /// election had ended: the next record may also cover a term from before that election.
    pub(crate) fn forget_first_term(&self) {
        self.0.lock().standing.first_term = None;
    }

    /// Since when this node has been the leader; `None` if it does not lead.
    pub(crate) fn leads_since(&self) -> Option<Millis> {
        self.0.lock().leads_since
    }

    /// A window of `intervals` intervals that covers the last hour, or the whole history if that is shorter.
    pub(crate) fn window(&self, now: Millis, intervals: usize) -> Window {
        let step = STEP_MILLIS;
        let first = self.0.lock().own.steps.front().map_or(now, |step| step.first_at);
        let hour = step * u64::from(MAX_RECORDS);
        let end = Millis((now.0 / step + 1) * step);
        let span = end.millis_since(first).min(hour);
        let interval = span.div_ceil(intervals as u64).next_multiple_of(step);
        Window { from_millis: end.0.saturating_sub(interval * intervals as u64), interval_millis: interval, intervals }
    }

    pub(crate) fn curves(&self, queue: &QueueKey, window: Window) -> Curves {
        self.0.lock().own.curves(queue, window)
    }

    /// The current rates of a queue while this node leads.
    pub(crate) fn rates(&self, queue: &QueueKey) -> Rates {
        self.0.lock().own.rates(queue)
    }
}

/// Narrows a count to 32 bits, which is enough for the traffic of a few seconds and for the messages in a queue.
fn saturating_u32(count: u64) -> u32 {
    u32::try_from(count).unwrap_or(u32::MAX)
}

impl History {
    fn record(&mut self, Moment { at, queue_time, standing }: Moment, queues: &[QueueRecord], max_points: usize) {
        debug_assert!(queues.is_sorted_by(|a, b| a.reading.key < b.reading.key), "the queues are sorted and distinct");
        let mut changed = Vec::new();
        for record in queues {
            let reading = &record.reading;
            let holds = Holds::of(record);
            let moved = reading.moved;
            let duplicates = record.duplicates;
            let known = if let Some(known) = self.queues.get_mut(&reading.key) {
                known
            } else {
                let known = KnownQueue { number: self.next_number, since: at, ..KnownQueue::default() };
                self.next_number += 1;
                self.queues.entry(reading.key.clone()).or_insert(known)
            };
            if (known.holds, known.moved, known.duplicates) == (holds, moved, duplicates) {
                continue;
            }
            // If a counter has gone down, the queue was deleted and created again, and counts from zero.
            let since = |now: u64, before: u64| saturating_u32(now.checked_sub(before).unwrap_or(now));
            changed.push(Point {
                number: known.number,
                holds,
                sent: since(moved.sent, known.moved.sent),
                received: since(moved.received, known.moved.received),
                deleted: since(moved.deleted, known.moved.deleted),
                duplicates: since(duplicates, known.duplicates),
            });
            known.holds = holds;
            known.moved = moved;
            known.duplicates = duplicates;
        }
        if self.queues.len() > queues.len() {
            let exists = |key: &QueueKey| queues.binary_search_by(|it| it.reading.key.cmp(key)).is_ok();
            self.queues.retain(|key, _| exists(key));
        }
        changed.sort_unstable_by_key(|point| point.number);
        debug_assert!(changed.is_sorted_by(|a, b| a.number < b.number), "no two queues share a number");
        let changed = changed.into();
        self.push(Step {
            number: self.last().map_or(1, |(number, _)| number + 1),
            records: 1,
            first_at: at,
            at,
            queue_time,
            standing,
            changed,
        });
        while self.steps.front().is_some_and(|it| self.records - it.records >= MAX_RECORDS) {
            self.drop_first();
        }
        while self.points > max_points && self.steps.len() > 1 {
            if self.merge_oldest().is_none() {
                self.drop_first();
            }
        }
        debug_assert_eq!(
            self.points,
            self.steps.iter().map(|it| it.changed.len()).sum::<usize>(),
            "the total of points matches the steps"
        );
        debug_assert_eq!(
            self.records,
            self.steps.iter().map(|it| it.records).sum::<u32>(),
            "the total of records matches the steps"
        );
    }

    fn push(&mut self, step: Step) {
        self.points += step.changed.len();
        self.records += step.records;
        self.steps.push_back(step);
    }

    /// The number and the time of the last record.
    fn last(&self) -> Option<(u64, Millis)> {
        self.steps.back().map(|it| (it.number, it.at)).or(self.last_dropped)
    }

    /// Merges the oldest two neighbouring steps of the same minute, leaving the latest [`UNMERGED_STEPS`] as they are.
    /// Returns `None` if there is no such pair.
    fn merge_oldest(&mut self) -> Option<()> {
        let mut old = 1..self.steps.len().saturating_sub(UNMERGED_STEPS);
        let at = old.find(|at| self.steps[at - 1].can_merge(&self.steps[*at]))?;
        let later = self.steps.remove(at)?;
        let step = &mut self.steps[at - 1];
        self.points -= step.changed.len() + later.changed.len();
        step.merge(later);
        self.points += step.changed.len();
        Some(())
    }

    fn drop_first(&mut self) {
        let Some(step) = self.steps.pop_front() else {
            return;
        };
        self.points -= step.changed.len();
        self.records -= step.records;
        self.last_dropped = Some((step.number, step.at));
        for point in step.changed {
            if point.holds == Holds::default() {
                self.before.remove(&point.number);
            } else {
                self.before.insert(point.number, point.holds);
            }
        }
        if self.before.len() > self.queues.len() {
            let numbers: BTreeSet<u32> = self.queues.values().map(|known| known.number).collect();
            self.before.retain(|number, _| numbers.contains(number));
        }
    }

    fn curves(&self, queue: &QueueKey, window: Window) -> Curves {
        let intervals = window.intervals;
        let mut curves = Curves {
            visible: vec![None; intervals],
            sent: vec![0; intervals],
            received: vec![0; intervals],
            deleted: vec![0; intervals],
        };
        let Some(known) = self.queues.get(queue) else {
            return curves;
        };
        let mut visible = self.before.get(&known.number).map_or(0, |it| it.visible);
        for (at, point) in self.steps.iter().flat_map(|it| it.records_of(known.number, STEP_MILLIS)) {
            visible = point.map_or(visible, |point| point.holds.visible);
            // A record describes the time before it, so one at the end of an interval belongs to that interval.
            let since = at.0.checked_sub(window.from_millis + 1);
            let index = since.map(|since| since / window.interval_millis.max(1));
            let index = index.and_then(|index| usize::try_from(index).ok());
            let Some(index) = index.filter(|index| *index < intervals) else {
                continue;
            };
            curves.visible[index] = Some(visible);
            if let Some(point) = point {
                curves.sent[index] += point.sent;
                curves.received[index] += point.received;
                curves.deleted[index] += point.deleted;
            }
        }
        curves
    }

    fn rates(&self, queue: &QueueKey) -> Rates {
        let Some(known) = self.queues.get(queue) else {
            return Rates::default();
        };
        let steps = self.steps.iter().rev().take(RATE_STEPS);
        let seconds = STEP.as_secs_f64() * f64::from(saturating_u32(steps.len().max(1) as u64));
        let points: Vec<&Point> = steps.filter_map(|step| step.point(known.number)).collect();
        let rate = |field: fn(&Point) -> u32| {
            let counts = points.iter().map(|point| f64::from(field(point)));
            counts.fold(0.0, |sum, count| sum + count) / seconds
        };
        Rates {
            sent: rate(|point| point.sent),
            received: rate(|point| point.received),
            deleted: rate(|point| point.deleted),
        }
    }
}

impl Curves {
    /// Adds the messages that passed through the queue while another node led.
    pub(crate) fn add(&mut self, other: &Curves) {
        let own = [&mut self.sent, &mut self.received, &mut self.deleted];
        let others = [&other.sent, &other.received, &other.deleted];
        for (own, other) in own.into_iter().zip(others) {
            for (own, other) in own.iter_mut().zip(other) {
                *own = own.saturating_add(*other);
            }
        }
    }
}

#[cfg(test)]
mod tests;
