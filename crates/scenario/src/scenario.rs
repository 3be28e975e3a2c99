//! The contents of a scenario file.

use std::collections::BTreeMap;
use std::fmt;
use std::num::NonZero;
use std::time::Duration;

use serde::de::{self, MapAccess, Unexpected, Visitor};
use serde::{Deserialize, Deserializer};

use crate::jobs::{Arrivals, JobQueue, Jobs, Name, Subscriber, Tenant, Workers};
use crate::kind::{Amount, Kind};
use crate::links::Links;
use crate::settings::{DiskSettings, Network, RaftSettings, within};
use crate::size::Size;
use crate::target::Target;
use crate::workload::Load;

/// A cluster, its clients, and the faults that happen to it.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields, remote = "Self")]
#[allow(missing_docs, reason = "plain data")]
pub struct Scenario {
    /// The question that a run answers, in one sentence. Unlike `teaches`, it holds for any values that a sweep sets.
    #[serde(default)]
    pub question: String,
    /// Explains in one paragraph what the scenario shows.
    #[serde(default)]
    pub teaches: String,
    #[serde(default)]
    pub cluster: Size,
    #[serde(default)]
    pub network: Network,
    #[serde(default)]
    pub disk: DiskSettings,
    #[serde(default)]
    pub raft: RaftSettings,
    /// Sizes of stored files.
    #[serde(default)]
    pub store: Store,
    /// The load of its clients.
    #[serde(default)]
    pub workload: Load,
    /// Duration of the load.
    #[serde(default)]
    pub run: RunLength,
    /// Faults at given times.
    #[serde(default)]
    pub fault: Vec<TimedFault>,
    pub random: Option<RandomFaults>,
    /// Limits for the figures of a run, by their keys. Those of a queue or tenant have paths, as in
    /// `queues.billing.backlog_peak`.
    #[serde(default, deserialize_with = "expectations")]
    pub expect: BTreeMap<String, Limits>,
    // After parsing, the next five tables are combined into `workload.jobs`.
    arrivals: Option<Arrivals>,
    workers: Option<Workers>,
    queue: Option<JobQueue>,
    #[serde(default)]
    subscribers: BTreeMap<Name, Subscriber>,
    #[serde(default)]
    tenants: BTreeMap<Name, Tenant>,
}

impl<'de> Deserialize<'de> for Scenario {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Scenario, D::Error> {
        let mut scenario = Scenario::deserialize(from)?;
        let arrivals = scenario.arrivals.take();
        let workers = scenario.workers.take();
        let queue = scenario.queue.take();
        let has_named_tables = !scenario.subscribers.is_empty() || !scenario.tenants.is_empty();
        if arrivals.is_none() && workers.is_none() && queue.is_none() && !has_named_tables {
            return Ok(scenario);
        }
        let load = &mut scenario.workload;
        if load.drawn || load.workloads != Load::default().workloads {
            return Err(de::Error::custom(
                "[arrivals], [workers] and [queue] replace the lanes: remove workload.lanes and workload.drawn",
            ));
        }
        let tables = (arrivals.unwrap_or_default(), workers.unwrap_or_default(), queue.unwrap_or_default());
        let jobs = Jobs::new(tables, &scenario.subscribers, &scenario.tenants).map_err(de::Error::custom)?;
        load.workloads = vec![jobs.workload()];
        load.jobs = Some(jobs);
        Ok(scenario)
    }
}

/// The inclusive range of values that a figure may have.
#[derive(Clone, Copy, Debug, PartialEq, Deserialize)]
#[serde(deny_unknown_fields, expecting = "a limit, as in `backlog_peak.max = 100`")]
#[allow(missing_docs, reason = "plain data")]
pub struct Limits {
    pub min: Option<f64>,
    pub max: Option<f64>,
}

fn expectations<'de, D: Deserializer<'de>>(from: D) -> Result<BTreeMap<String, Limits>, D::Error> {
    from.deserialize_map(Expectations)
}

struct Expectations;

impl<'de> Visitor<'de> for Expectations {
    type Value = BTreeMap<String, Limits>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a table of limits, as in `backlog_peak.max = 100`")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut table: A) -> Result<Self::Value, A::Error> {
        let mut all = BTreeMap::new();
        while let Some(key) = table.next_key::<String>()? {
            if key != "queues" && key != "tenants" {
                all.insert(key, table.next_value()?);
                continue;
            }
            for (name, limits) in table.next_value::<BTreeMap<String, Self::Value>>()? {
                all.extend(limits.into_iter().map(|(figure, it)| (format!("{key}.{name}.{figure}"), it)));
            }
        }
        Ok(all)
    }
}

/// How simulated nodes store data: in small files, so that files change and snapshots are taken during a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Store {
    /// Size of a log file.
    #[serde(deserialize_with = "segment_bytes")]
    pub segment_bytes: u64,
    /// Amount of log between two snapshots.
    pub snapshot_log_bytes: u64,
    /// Pause between two scrubs.
    pub scrub_pause_millis: u64,
    /// The memory budget of each node.
    pub memory_bytes: u64,
    /// A different memory budget for n1.
    pub first_node_memory_bytes: Option<u64>,
}

/// Reads the size of a log file. The file must hold its header and its first record, and its offsets have 32 bits.
fn segment_bytes<'de, D: Deserializer<'de>>(from: D) -> Result<u64, D::Error> {
    within(from, 4288..=u32::MAX.into())
}

impl Default for Store {
    fn default() -> Self {
        Store {
            segment_bytes: 64 << 10,
            snapshot_log_bytes: 128 << 10,
            scrub_pause_millis: 5_000,
            memory_bytes: 1 << 40,
            first_node_memory_bytes: None,
        }
    }
}

/// The time in which clients send and faults happen.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[allow(clippy::struct_excessive_bools, reason = "independent keys of a file")]
pub struct RunLength {
    /// The duration of the load.
    #[serde(deserialize_with = "seconds")]
    pub seconds: Duration,
    /// Whether the seed of a simulation also chooses small limits, old builds, nodes that stay dead, and cuts that drop
    /// packets.
    pub surprises: bool,
    /// Whether a simulation must also make progress whenever it can.
    pub progress: bool,
    /// Whether a simulation must also serve or refuse each call in time, while memory or throttled disks are the limit.
    pub backpressure: bool,
    /// Whether the judge checks that requests with a server error do not take effect much later.
    pub requests_expire: bool,
    /// In a simulation, all nodes begin with a build that knows this rules version, and get the newest when they restart.
    pub upgrade_from: Option<NonZero<u16>>,
}

impl Default for RunLength {
    fn default() -> Self {
        RunLength {
            seconds: Duration::from_secs(20),
            surprises: true,
            progress: false,
            backpressure: false,
            requests_expire: false,
            upgrade_from: None,
        }
    }
}

/// A fault with its time.
#[derive(Clone, Debug, PartialEq, Deserialize)]
#[serde(try_from = "WrittenFault")]
#[allow(missing_docs, reason = "plain data")]
pub struct TimedFault {
    pub kind: Kind,
    pub target: Links,
    pub at: Duration,
    /// Period, if it is repeated until the end.
    pub every: Option<Duration>,
    pub lasts: Duration,
    /// The strength of the fault. It is random if absent.
    pub amount: Option<f64>,
}

/// A fault as it is written in the file, before validation.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct WrittenFault {
    kind: Kind,
    /// Its meaning depends on the kind.
    target: String,
    #[serde(deserialize_with = "seconds")]
    at: Duration,
    #[serde(default, deserialize_with = "some_seconds")]
    every: Option<Duration>,
    #[serde(default, deserialize_with = "seconds")]
    lasts: Duration,
    amount: Option<f64>,
}

impl TryFrom<WrittenFault> for TimedFault {
    type Error = String;

    fn try_from(written: WrittenFault) -> Result<TimedFault, String> {
        let WrittenFault { kind, target, at, every, lasts, amount } = written;
        let target = match target.parse::<Links>() {
            Ok(Links::Of(_)) | Err(_) if matches!(kind, Kind::Kill | Kind::Pause) => {
                Links::Of(Target::parse_with_processes(&target).map_err(|why| why.to_string())?)
            }
            parsed => parsed.map_err(|why| why.to_string())?,
        };
        if !matches!(target, Links::Of(_)) && !kind.applies_to_links() {
            return Err(format!(
                "{kind} cannot happen to the link {target}: isolate, half-open, delay, jitter, loss \
                 and slow-link can"
            ));
        }
        if every.is_some_and(|every| every.is_zero()) {
            return Err(format!("{kind} cannot happen every 0 seconds"));
        }
        if let Some(amount) = amount
            && let Some(Amount { unit, possible, .. }) = kind.amount()
            && !possible.contains(&amount)
        {
            return Err(format!(
                "the amount of {kind} is {} to {}, {unit}, and not {amount}",
                possible.start(),
                possible.end()
            ));
        }
        Ok(TimedFault { kind, target, at, every, lasts, amount })
    }
}

/// Random faults.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RandomFaults {
    /// Minimum and maximum time between two faults.
    pub pause_millis: [u64; 2],
    /// Minimum and maximum duration.
    pub lasts_millis: [u64; 2],
    /// Relative frequencies of kinds; if absent, all are equally frequent.
    #[serde(default)]
    pub weights: BTreeMap<Kind, u32>,
    /// Leave out different kinds in each run.
    #[serde(default)]
    pub swarm: bool,
}

impl Scenario {
    /// Whether the file asks for any fault.
    pub fn has_faults(&self) -> bool {
        self.random.is_some() || !self.fault.is_empty()
    }

    /// The kinds of faults that can happen in a run.
    pub fn kinds(&self) -> Vec<Kind> {
        let mut kinds: Vec<Kind> = self.fault.iter().map(|fault| fault.kind).collect();
        if let Some(random) = &self.random {
            let weights = random.weights().into_iter();
            kinds.extend(weights.filter(|(_, weight)| *weight > 0).map(|(kind, _)| kind));
        }
        kinds.sort_unstable();
        kinds.dedup();
        kinds
    }
}

impl RandomFaults {
    /// The kinds with their weights.
    pub(crate) fn weights(&self) -> Vec<(Kind, u32)> {
        if self.weights.is_empty() {
            // Kinds after `ClockDrift` are left out, because a longer list would change the faults of every seed.
            let kinds = Kind::ALL.into_iter().filter(|kind| *kind <= Kind::ClockDrift);
            return kinds.map(|kind| (kind, 1)).collect();
        }
        let named = self.weights.iter().map(|(kind, weight)| (*kind, *weight));
        named.collect()
    }
}

pub(crate) fn seconds<'de, D: Deserializer<'de>>(from: D) -> Result<Duration, D::Error> {
    from.deserialize_any(Seconds)
}

struct Seconds;

impl Visitor<'_> for Seconds {
    type Value = Duration;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a number of seconds, as 5 or 0.5")
    }

    fn visit_f64<E: de::Error>(self, seconds: f64) -> Result<Duration, E> {
        let given = Duration::try_from_secs_f64(seconds);
        given.map_err(|_| E::invalid_value(Unexpected::Float(seconds), &self))
    }

    fn visit_i64<E: de::Error>(self, seconds: i64) -> Result<Duration, E> {
        let given = u64::try_from(seconds).map(Duration::from_secs);
        given.map_err(|_| E::invalid_value(Unexpected::Signed(seconds), &self))
    }
}

fn some_seconds<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Duration>, D::Error> {
    seconds(from).map(Some)
}
