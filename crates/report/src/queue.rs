//! The measurements of a queue: its backlog, how late messages are, and how much work is repeated. Times are
//! microseconds since the start of the run.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::due_sends::percentile;
use crate::growth::Growth;
use crate::message_log::{Message, MessageLog, WorkerTime};

const MIN_INTERVAL: u64 = 1_000_000;
/// The maximum number of time intervals in a run. Longer runs get longer intervals.
const MAX_INTERVALS: u64 = 100;
/// A shorter time before the first disturbance does not show which backlog is normal.
const MIN_BASELINE_TIME: u64 = 1_000_000;
/// A queue counts as recovered although its backlog exceeds twice the normal one by this many messages.
const RECOVERY_TOLERANCE: u64 = 5;

/// The measurements of the messages of a queue, of a tenant, or of a whole run. A value that the clients could not
/// observe is `None`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct QueueMeasurements {
    pub(crate) total: Interval,
    /// The interval `total`, divided into equal parts.
    pub(crate) intervals: Vec<Interval>,
    pub(crate) backlog: Option<Backlog>,
    /// From the acknowledgement of a send to the first delivery.
    pub(crate) wait_mean: Option<u64>,
    /// From the send of a job until it was done, or until the end if it was not.
    pub(crate) done_p50: Option<u64>,
    pub(crate) done_p99: Option<u64>,
    #[serde(default)]
    pub(crate) done_mean: Option<u64>,
    #[serde(default)]
    pub(crate) workers: Option<WorkerTime>,
    /// The running maxima, if the backlog is known. Missing in reports of earlier releases.
    #[serde(default)]
    pub(crate) growth: Option<Growth>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Interval {
    pub(crate) from: u64,
    pub(crate) to: u64,
    /// At the end of the interval: the messages in the queue, the age of the oldest one, and the dead letters so far.
    pub(crate) backlog: u64,
    pub(crate) oldest: u64,
    pub(crate) dead: u64,
    /// The highest values of `backlog` and `oldest` within the interval. Reports of earlier releases have zero.
    #[serde(default)]
    pub(crate) backlog_peak: u64,
    #[serde(default)]
    pub(crate) oldest_peak: u64,
    /// Jobs that were done for the first time, and percentiles of their times since the send.
    pub(crate) done: u64,
    pub(crate) done_p50: Option<u64>,
    #[serde(default)]
    pub(crate) done_p99: Option<u64>,
    pub(crate) deliveries: u64,
    /// Deliveries of a job that had been delivered before.
    pub(crate) repeated: u64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Backlog {
    pub(crate) peak: u64,
    pub(crate) peak_at: u64,
    /// The highest age of a message.
    pub(crate) oldest: u64,
    pub(crate) recovery: Recovery,
    /// The time that all messages together have spent in the queue.
    #[serde(default)]
    pub(crate) queued_for: Option<u64>,
    /// The number of messages that are older than all in the queue at the end, and of the dead letters among them.
    /// Younger messages would distort this share, because successes leave a queue sooner than failures.
    #[serde(default)]
    pub(crate) settled: (u64, u64),
}

/// Whether the backlog became as small again as it had been before the first fault or burst.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Recovery {
    /// Nothing has disturbed the run, or nothing shows what is normal.
    #[default]
    Unknown,
    /// The backlog was normal this long after the end of the last fault or burst.
    After(u64),
    Never,
}

/// All messages of one job.
#[derive(Default)]
struct Job {
    sent: Option<u64>,
    deliveries: Vec<u64>,
    done: Option<u64>,
    is_dead: bool,
}

impl QueueMeasurements {
    /// Measures the messages of these queues until `end`: all of them, or those of a tenant.
    pub(crate) fn of(logs: &[&MessageLog], tenant: Option<&str>, end: u64, disturbances: &[(u64, u64)]) -> Self {
        let is_stored_by_end = |it: &Message| it.stored.is_some_and(|at| at <= end);
        // A job is not done either if none of its sends was stored.
        let is_sent_by_end = |it: &Message| it.sent.is_some_and(|(_, at)| at <= end);
        let is_wanted = |(_, it): &(&u64, &Message)| {
            (tenant.is_none() || it.tenant.as_deref() == tenant) && (is_stored_by_end(it) || is_sent_by_end(it))
        };
        let messages_by_queue = logs.iter().map(|log| log.messages.iter().filter(is_wanted));
        let jobs: Vec<Job> = messages_by_queue.clone().flat_map(jobs).collect();
        let messages: Vec<&Message> =
            messages_by_queue.flatten().map(|(_, it)| it).filter(|it| is_stored_by_end(it)).collect();
        let sizes = sizes(&messages, end);
        let interval = |from, to| Interval::of(&messages, &jobs, &sizes, (from, to));
        let length = end.div_ceil(MAX_INTERVALS).max(MIN_INTERVAL);
        let total = interval(0, end);
        // A message that still waits counts with its age, or the figures would hide the worst ones.
        let until_end = |at: Option<u64>| at.map_or(end, |at| at.min(end));
        let knows_times = total.deliveries > 0 && jobs.iter().all(|job| job.sent.is_some());
        let waits = messages
            .iter()
            .filter(|_| knows_times)
            .filter_map(|it| Some(until_end(it.deliveries.first().copied()).saturating_sub(it.stored?)));
        let wanted = jobs.iter().filter(|job| knows_times && (job.done.is_some() || !job.is_dead));
        let times = wanted.filter_map(|job| Some(until_end(job.done).saturating_sub(job.sent?)));
        let mut times: Vec<u64> = times.collect();
        times.sort_unstable();
        let is_complete = logs.iter().all(|it| !it.is_incomplete) && messages.iter().all(|it| it.sent.is_some());
        QueueMeasurements {
            total,
            intervals: (0..end / length).map(|number| interval(number * length, (number + 1) * length)).collect(),
            backlog: is_complete.then(|| Backlog::of(&messages, &sizes, end, disturbances)),
            growth: is_complete.then(|| Growth::of(&sizes, messages.iter().filter_map(|it| time_in_queue(it)), end)),
            wait_mean: waits.clone().sum::<u64>().checked_div(waits.count() as u64),
            done_p50: percentile(&times, 50),
            done_p99: percentile(&times, 99),
            done_mean: times.iter().sum::<u64>().checked_div(times.len() as u64),
            workers: logs.iter().filter_map(|it| it.workers).filter(|_| tenant.is_none()).reduce(|one, other| {
                WorkerTime { busy: one.busy + other.busy, available: one.available + other.available }
            }),
        }
    }
}

fn jobs<'m>(messages: impl Iterator<Item = (&'m u64, &'m Message)>) -> Vec<Job> {
    let earlier = |one: Option<u64>, other| one.into_iter().chain(other).min();
    let mut jobs: BTreeMap<u64, Job> = BTreeMap::new();
    for (key, message) in messages {
        let job = jobs.entry(message.sent.map_or(*key, |(job, _)| job)).or_default();
        job.sent = earlier(job.sent, message.sent.map(|(_, at)| at));
        job.done = earlier(job.done, message.done);
        job.is_dead |= message.is_dead;
        job.deliveries.extend(&message.deliveries);
        job.deliveries.sort_unstable();
    }
    jobs.into_values().collect()
}

impl Interval {
    /// The time after `from`, up to and including `to`.
    fn of(messages: &[&Message], jobs: &[Job], sizes: &[(u64, u64)], (from, to): (u64, u64)) -> Interval {
        let is_within = |at: &u64| (from == 0 || *at > from) && *at <= to;
        let has_left = |it: &Message| it.left.is_some_and(|at| at <= to);
        let queued = messages.iter().filter(|it| !has_left(it));
        let ages = queued.filter_map(|it| to.checked_sub(it.stored?));
        let done = jobs.iter().filter(|job| job.done.is_some_and(|at| is_within(&at)));
        let times = done.clone().filter_map(|job| job.done?.checked_sub(job.sent?));
        let mut times: Vec<u64> = times.collect();
        times.sort_unstable();
        let deliveries = |skipped| {
            let all = jobs.iter().flat_map(|job| job.deliveries.iter().skip(skipped));
            all.filter(|at| is_within(at)).count() as u64
        };
        let stays = messages.iter().filter_map(|it| time_in_queue(it));
        let highest_ages =
            stays.filter(|(_, left)| *left >= from).map(|(stored, left)| left.min(to).saturating_sub(stored));
        Interval {
            from,
            to,
            backlog: ages.clone().count() as u64,
            oldest: ages.max().unwrap_or(0),
            dead: messages.iter().filter(|it| it.is_dead && has_left(it)).count() as u64,
            backlog_peak: highest(&sizes[current(sizes, from)..=current(sizes, to)]).1,
            oldest_peak: highest_ages.max().unwrap_or(0),
            done: done.count() as u64,
            done_p50: percentile(&times, 50),
            done_p99: percentile(&times, 99),
            deliveries: deliveries(0),
            repeated: deliveries(1),
        }
    }
}

impl Backlog {
    fn of(messages: &[&Message], sizes: &[(u64, u64)], end: u64, disturbances: &[(u64, u64)]) -> Backlog {
        let ages = messages.iter().filter_map(|it| time_in_queue(it)).map(|(from, to)| to.min(end) - from);
        let (peak_at, peak) = highest(sizes);
        let queued = messages.iter().filter_map(|it| time_in_queue(it)).filter(|(_, left)| *left > end);
        let oldest_queued = queued.map(|(stored, _)| stored).min().unwrap_or(u64::MAX);
        let settled = messages.iter().filter(|it| it.stored < Some(oldest_queued));
        Backlog {
            peak,
            peak_at,
            oldest: ages.clone().max().unwrap_or(0),
            recovery: recovery(sizes, end, disturbances).unwrap_or_default(),
            queued_for: Some(ages.sum()),
            settled: (settled.clone().count() as u64, settled.filter(|it| it.is_dead).count() as u64),
        }
    }
}

/// From when until when a message was in its queue.
fn time_in_queue(message: &Message) -> Option<(u64, u64)> {
    let stored = message.stored?;
    Some((stored, message.left.map_or(u64::MAX, |at| at.max(stored))))
}

/// The time of each change and the backlog after it, from time 0 on.
fn sizes(messages: &[&Message], end: u64) -> Vec<(u64, u64)> {
    // At the same time, a message arrives before one leaves.
    let stays = messages.iter().filter_map(|it| time_in_queue(it));
    let changes = stays.flat_map(|(from, to)| [(from, false), (to, true)]);
    let mut changes: Vec<(u64, bool)> = changes.filter(|(at, _)| *at <= end).collect();
    changes.sort_unstable();
    let mut sizes = vec![(0, 0)];
    for (at, leaves) in changes {
        let size = sizes[sizes.len() - 1].1;
        sizes.push((at, if leaves { size - 1 } else { size + 1 }));
    }
    sizes
}

/// The position of the size that holds at this time.
fn current(sizes: &[(u64, u64)], time: u64) -> usize {
    sizes.partition_point(|(at, _)| *at <= time) - 1
}

/// The first time with the largest size, and that size.
fn highest(sizes: &[(u64, u64)]) -> (u64, u64) {
    let all = sizes.iter().copied().rev();
    all.max_by_key(|(_, size)| *size).unwrap_or_default()
}

fn recovery(sizes: &[(u64, u64)], end: u64, disturbances: &[(u64, u64)]) -> Option<Recovery> {
    let began = disturbances.iter().map(|(from, _)| *from).min();
    let began = began.filter(|at| *at >= MIN_BASELINE_TIME)?;
    let ended = disturbances.iter().map(|(_, to)| *to).max()?.min(end);
    let current = |time| current(sizes, time);
    let normal = highest(&sizes[..=current(began)]).1;
    // While sends fail, the backlog stays small. It grows afterwards, when they are repeated.
    let from = match highest(&sizes[current(ended)..]) {
        (at, peak) if peak > 2 * normal => at.max(ended),
        _ => ended,
    };
    let first_normal = sizes[current(from)..].iter().find(|(_, size)| *size <= normal);
    match first_normal {
        // A fault that lasts to the end can keep the backlog small as well.
        Some((at, _)) => (ended < end).then(|| Recovery::After(at.saturating_sub(ended))),
        // The first seconds may not have shown all of the normal backlog, such as jobs that wait for a retry.
        None => (sizes[sizes.len() - 1].1 > 2 * normal + RECOVERY_TOLERANCE).then_some(Recovery::Never),
    }
}
