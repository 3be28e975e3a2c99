//! Clients as in production: jobs arrive without waiting for replies, and workers take time for them. The tables
//! `[arrivals]`, `[workers]` and `[queue]` describe them, and `[subscribers]` and `[tenants]` divide them.

mod divisions;

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use serde::{Deserialize, Deserializer, de};
use zonemq_history::event::{DeadLetters, Settings};

pub(crate) use self::divisions::{Name, Subscriber, Tenant};
use crate::plan::RandomSource;
use crate::scenario::seconds;
use crate::settings::within;
use crate::workload::Workload;

/// The maximum number of jobs in a run, with a copy for each subscriber. Each takes a few kilobytes in its history.
pub const MAX_JOBS: u32 = 200_000;
const MAX_LISTED: usize = 1_000;
/// The prefix of the name of a dead-letter queue.
const DEAD_PREFIX: &str = "dead-";

/// The senders, and the queues with their workers.
#[derive(Clone, Debug, PartialEq)]
pub struct Jobs {
    /// The table `[arrivals]`. Use `sources` for rates and bursts, since tenants can have their own.
    pub arrivals: Arrivals,
    /// The tenants, or one source without a name.
    pub sources: Vec<Source>,
    /// The queue of the senders, or those that are subscribed to their topic.
    pub queues: Vec<WorkQueue>,
    /// Whether the senders publish to a topic.
    pub has_topic: bool,
    /// Whether the queues and the topic are FIFO.
    pub is_fifo: bool,
    /// Whether the jobs of a tenant have its name as their message group.
    pub is_fair: bool,
}

/// A stream of jobs.
#[derive(Clone, Debug, PartialEq)]
pub struct Source {
    /// The name of its tenant.
    pub tenant: Option<String>,
    per_second: f64,
    pub(crate) burst: Vec<Burst>,
}

/// A queue with its workers.
#[derive(Clone, Debug, PartialEq)]
#[allow(missing_docs, reason = "plain data")]
pub struct WorkQueue {
    pub name: String,
    pub workers: Workers,
    pub visibility_seconds: u64,
    max_receives: u64,
}

/// When jobs arrive at the senders, and how these retry.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Arrivals {
    /// The mean rate at all senders together.
    #[serde(deserialize_with = "rate")]
    pub per_second: f64,
    /// The times between two jobs.
    pub pattern: Pattern,
    /// Times with more jobs.
    #[serde(deserialize_with = "listed")]
    pub burst: Vec<Burst>,
    /// The share of the jobs on which each worker fails.
    #[serde(deserialize_with = "percent")]
    pub poison_percent: f64,
    /// The first job after each of these times also fails on every worker.
    #[serde(deserialize_with = "listed")]
    pub poison_at: Vec<Moment>,
    /// How long a sender waits in each attempt.
    #[serde(deserialize_with = "number::<_, 1, 60_000>")]
    pub timeout_millis: u64,
    /// The event that a sender waits for.
    pub wait_for: WaitFor,
    /// The maximum number of attempts for a job, including the first.
    #[serde(deserialize_with = "number::<_, 1, 10>")]
    pub attempts: u64,
    /// The longest pause before the second attempt. It is random, and doubles with each further one.
    #[serde(deserialize_with = "number::<_, 0, 60_000>")]
    pub backoff_millis: u64,
}

/// The times between two jobs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Pattern {
    /// All are equal.
    Even,
    /// They are independent, as between the requests of many users.
    Poisson,
}

/// The event that makes an attempt successful.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum WaitFor {
    /// The queue has stored the job.
    Acknowledgement,
    /// A worker has done it.
    Work,
}

/// A time of the scenario.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
pub struct Moment(#[serde(deserialize_with = "seconds")] pub Duration);

/// A time in which jobs arrive in addition to the usual ones.
#[derive(Clone, Copy, Debug, PartialEq, Deserialize)]
#[serde(deny_unknown_fields)]
#[allow(missing_docs, reason = "plain data")]
pub struct Burst {
    #[serde(deserialize_with = "seconds")]
    pub at: Duration,
    #[serde(deserialize_with = "seconds")]
    pub lasts: Duration,
    #[serde(deserialize_with = "rate")]
    pub per_second: f64,
}

/// The receivers. Each takes one job, works, and then deletes it.
#[derive(Clone, Copy, Debug, PartialEq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Workers {
    /// Their number in all zones together.
    #[serde(deserialize_with = "number::<_, 1, 1_000>")]
    pub count: u64,
    /// The mean time for a job.
    #[serde(deserialize_with = "number::<_, 0, 600_000>")]
    pub work_millis: u64,
    /// How that time varies.
    pub work: Work,
    /// The probability that a worker fails at the end of its work. Each delivery has a chance of its own.
    #[serde(deserialize_with = "percent")]
    pub fail_percent: f64,
}

/// How the time for a job varies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Work {
    /// All jobs take the same time.
    Fixed,
    /// Most jobs are short, and a few are long.
    Exponential,
}

/// The attributes of the queue.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(crate) struct JobQueue {
    /// Whether it is a FIFO queue.
    pub(crate) fifo: bool,
    /// The visibility timeout. The end of a run waits for this long.
    #[serde(deserialize_with = "number::<_, 1, 300>")]
    pub(crate) visibility_seconds: u64,
    /// After this many receives, a job moves to a dead-letter queue. With 0, there is none.
    #[serde(deserialize_with = "number::<_, 0, 1_000>")]
    pub(crate) max_receives: u64,
    /// Whether a standard queue can tell the tenants apart.
    pub(crate) fair: bool,
}

/// A job in the plan of a run.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Job {
    /// When it arrives at its sender.
    pub due: Duration,
    /// The job's work time as a multiple of the mean, if work times vary.
    size: f64,
    /// The position of its source.
    pub source: usize,
    /// Whether the worker fails at the end of that time.
    pub is_poison: bool,
    /// Its message group, in a FIFO queue without tenants.
    pub group: u32,
}

impl Default for Arrivals {
    fn default() -> Self {
        Arrivals {
            per_second: 20.0,
            pattern: Pattern::Even,
            burst: Vec::new(),
            poison_percent: 0.0,
            poison_at: Vec::new(),
            timeout_millis: 8_000,
            wait_for: WaitFor::Acknowledgement,
            attempts: 3,
            backoff_millis: 100,
        }
    }
}

impl Default for Workers {
    fn default() -> Self {
        Workers { count: 4, work_millis: 0, work: Work::Fixed, fail_percent: 0.0 }
    }
}

impl Default for JobQueue {
    fn default() -> Self {
        JobQueue { fifo: false, visibility_seconds: 5, max_receives: 0, fair: true }
    }
}

impl Workers {
    /// How long a worker needs for a job.
    pub fn time_for(&self, job: &Job) -> Duration {
        let mean = Duration::from_millis(self.work_millis);
        match self.work {
            Work::Fixed => mean,
            Work::Exponential => mean.mul_f64(job.size),
        }
    }
}

impl WorkQueue {
    /// The queue for jobs that were received too often.
    pub fn dead_letter_queue(&self) -> Option<String> {
        (self.max_receives > 0).then(|| format!("{DEAD_PREFIX}{}", self.name))
    }
}

impl Source {
    /// The times of the bursts in a run of this length.
    pub fn bursts(&self, length: Duration) -> impl Iterator<Item = (Range<Duration>, f64)> {
        let bursts = self.burst.iter().map(move |it| {
            let end = it.at.saturating_add(it.lasts).min(length);
            (it.at..end, it.per_second)
        });
        bursts.filter(|(time, _)| !time.is_empty())
    }

    /// The run in parts with a constant rate. Times are seconds.
    fn rates(&self, length: Duration) -> Vec<(Range<f64>, f64)> {
        let changes = self.bursts(length).flat_map(|(it, _)| [it.start, it.end]);
        let mut times: Vec<Duration> = changes.chain([Duration::ZERO, length]).collect();
        times.sort_unstable();
        let parts = times.windows(2).map(|part| {
            let active = self.bursts(length).filter(|(it, _)| it.contains(&part[0]));
            let rate = self.per_second + active.map(|(_, rate)| rate).sum::<f64>();
            (part[0].as_secs_f64()..part[1].as_secs_f64(), rate)
        });
        parts.collect()
    }

    /// The mean number of jobs in a run of this length.
    fn expected(&self, length: Duration) -> f64 {
        let parts = self.rates(length).into_iter();
        parts.map(|(it, rate)| (it.end - it.start) * rate).sum()
    }
}

impl Jobs {
    /// The clients of these tables. A key that a subscriber or a tenant leaves out has its value from `[arrivals]`,
    /// `[workers]` and `[queue]`.
    pub(crate) fn new(
        (arrivals, workers, queue): (Arrivals, Workers, JobQueue),
        subscribers: &BTreeMap<Name, Subscriber>,
        tenants: &BTreeMap<Name, Tenant>,
    ) -> Result<Jobs, String> {
        let default_queue = WorkQueue {
            name: if queue.fifo { Workload::FifoJobs } else { Workload::Jobs }.target().to_owned(),
            workers,
            visibility_seconds: queue.visibility_seconds,
            max_receives: queue.max_receives,
        };
        let source = Source { tenant: None, per_second: arrivals.per_second, burst: arrivals.burst.clone() };
        Ok(Jobs {
            arrivals,
            sources: divisions::sources(source, tenants)?,
            queues: divisions::queues(default_queue, queue.fifo, subscribers)?,
            has_topic: !subscribers.is_empty(),
            is_fifo: queue.fifo,
            is_fair: queue.fair,
        })
    }

    /// The lane that stands for these clients.
    pub fn workload(&self) -> Workload {
        if self.is_fifo { Workload::FifoJobs } else { Workload::Jobs }
    }

    /// All queues with their settings, each after its dead-letter queue.
    pub(crate) fn settings(&self) -> Vec<(String, Settings)> {
        let queue_settings = |queue: &WorkQueue| {
            let plain = Settings {
                fifo: self.is_fifo,
                visibility_millis: 1_000 * queue.visibility_seconds,
                ..Settings::default()
            };
            let dead = queue.dead_letter_queue();
            let work_queue_settings = Settings {
                dead_letters: dead.clone().map(|name| DeadLetters { queue: name, max_receives: queue.max_receives }),
                subscribed: self.has_topic,
                ..plain.clone()
            };
            dead.map(|name| (name, plain)).into_iter().chain([(queue.name.clone(), work_queue_settings)])
        };
        self.queues.iter().flat_map(queue_settings).collect()
    }

    /// The mean number of messages in a run of this length, in all queues together.
    pub(crate) fn expected(&self, length: Duration) -> f64 {
        let jobs: f64 = self.sources.iter().map(|it| it.expected(length)).sum();
        self.queues.iter().map(|_| jobs).sum()
    }

    /// The maximum number of jobs in the plan of a run.
    pub fn max_jobs(&self) -> usize {
        MAX_JOBS as usize / self.queues.len().max(1)
    }

    /// The jobs of a run, ordered by time. They do not depend on the number of senders. A tenant's jobs do not depend
    /// on the other tenants' settings, because `rng_of` gives each source its own random numbers.
    pub fn plan<R: RandomSource>(&self, length: Duration, groups: u32, rng_of: impl Fn(&Source) -> R) -> Vec<Job> {
        let arrivals = &self.arrivals;
        let mut jobs = Vec::new();
        let count: f64 = self.sources.iter().map(|_| 1.0).sum();
        for ((position, source), turn) in self.sources.iter().enumerate().zip(0_u32..) {
            let mut rng = rng_of(source);
            let limit = jobs.len() + self.max_jobs();
            // The distance to the next job, in mean distances at the rate of each moment. Sources with the pattern
            // `Even` start at different offsets, so that their jobs alternate.
            let mut distance = (f64::from(turn) + 0.5) / count;
            for (Range { mut start, end }, rate) in source.rates(length) {
                while start + distance / rate < end && jobs.len() < limit {
                    start += distance / rate;
                    // Both numbers are always drawn, so that one setting does not change what follows from the others.
                    let [next, size] = [(); 2].map(|()| -rng.between(f64::EPSILON, 1.0).ln());
                    jobs.push(Job {
                        due: Duration::from_secs_f64(start),
                        size: size.abs(),
                        source: position,
                        is_poison: rng.between(f64::EPSILON, 100.0) <= arrivals.poison_percent,
                        group: rng.below(groups),
                    });
                    distance = match arrivals.pattern {
                        Pattern::Even => 1.0,
                        Pattern::Poisson => next,
                    };
                }
                distance = (distance - (end - start) * rate).max(0.0);
            }
            jobs.sort_by_key(|job| job.due);
            jobs.truncate(self.max_jobs());
        }
        for Moment(at) in &arrivals.poison_at {
            let next = jobs.partition_point(|job| job.due < *at);
            if let Some(job) = jobs.get_mut(next) {
                job.is_poison = true;
            }
        }
        jobs
    }
}

fn number<'de, D: Deserializer<'de>, const MIN: u64, const MAX: u64>(from: D) -> Result<u64, D::Error> {
    within(from, MIN..=MAX)
}

fn fraction<'de, D: Deserializer<'de>>(from: D, min: f64, max: f64) -> Result<f64, D::Error> {
    match f64::deserialize(from)? {
        number if (min..=max).contains(&number) => Ok(number),
        number => Err(de::Error::custom(format!("expected {min} to {max}, and not {number}"))),
    }
}

fn rate<'de, D: Deserializer<'de>>(from: D) -> Result<f64, D::Error> {
    fraction(from, 0.001, 100_000.0)
}

fn percent<'de, D: Deserializer<'de>>(from: D) -> Result<f64, D::Error> {
    fraction(from, 0.0, 100.0)
}

fn listed<'de, D: Deserializer<'de>, T: Deserialize<'de>>(from: D) -> Result<Vec<T>, D::Error> {
    match Vec::deserialize(from)? {
        items if items.len() <= MAX_LISTED => Ok(items),
        _ => Err(de::Error::custom(format!("expected at most {MAX_LISTED} items"))),
    }
}
