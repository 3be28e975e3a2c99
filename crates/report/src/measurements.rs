//! The measurements of a run: rate, latency and gaps of its senders. Times are microseconds since the start of the run.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use zonemq_recording::{Role, RoleChange};

use crate::due_sends::{DueMeasurements, DueSends, percentile};
use crate::message_log::MessageLog;
use crate::queue::QueueMeasurements;
use crate::timeline::{Call, CallEnd, Fault};

const MIN_INTERVAL: u64 = 200_000;
/// The maximum number of time intervals in a run. Longer runs get longer intervals.
const MAX_INTERVALS: u64 = 200;

/// The measurements of a run. They cover all requests, also those that a report leaves out.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Measurements {
    /// From the start of the first send to the end of the last one.
    pub(crate) total: Period,
    /// The period `total`, divided into equal parts.
    pub(crate) intervals: Vec<Period>,
    /// Sends that failed, or whose result is unknown.
    pub(crate) unacknowledged: u64,
    /// The longest time without an acknowledged send, for each zone that has senders.
    pub(crate) gaps: BTreeMap<String, Gap>,
    /// Elections that a node won, without the first one.
    pub(crate) elections: u64,
    /// The longest time by which a fault began or ended later than planned. Simulated faults are never late.
    #[serde(default)]
    pub fault_delay: u64,
    /// The longest time from a fault of the leader to the first send that was acknowledged under another leader.
    #[serde(default)]
    pub(crate) failover: Option<u64>,
    /// Acknowledged messages that the judge found lost; `None` without a judge.
    #[serde(default)]
    pub lost: Option<u64>,
    /// Availability, and latency from the due time. Missing in reports of earlier releases.
    #[serde(default)]
    pub(crate) due: Option<DueMeasurements>,
    /// The beginning and the end of each fault, and then of each burst of jobs.
    #[serde(default)]
    pub(crate) disturbances: Vec<(u64, u64)>,
    /// All queues together. Only for runs with workers, or with an application.
    #[serde(default)]
    pub(crate) queue: Option<QueueMeasurements>,
    /// The measurements of each queue and each tenant, by their names.
    #[serde(default)]
    pub(crate) queues: BTreeMap<String, QueueMeasurements>,
    #[serde(default)]
    pub(crate) tenants: BTreeMap<String, QueueMeasurements>,
}

/// The sends that were acknowledged in a period. A batch counts once.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Period {
    pub(crate) from: u64,
    pub(crate) to: u64,
    pub(crate) acknowledged: u64,
    pub(crate) p50: Option<u64>,
    pub(crate) p99: Option<u64>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Gap {
    pub(crate) from: u64,
    pub(crate) to: u64,
}

impl Measurements {
    /// Measures a run by the requests of its clients, the roles of its nodes, and its faults.
    pub fn of(calls: &[Call], roles: &[RoleChange], faults: &[Fault]) -> Measurements {
        let is_send = |call: &&Call| ["SendMessage", "Publish"].iter().any(|it| call.operation.starts_with(it));
        let sends: Vec<&Call> = calls.iter().filter(is_send).collect();
        let all = Sends::new(&sends);
        let zones: BTreeSet<&String> = sends.iter().map(|send| &send.zone).collect();
        let gaps = zones.into_iter().map(|zone| {
            let zone_sends: Vec<&Call> = sends.iter().copied().filter(|send| send.zone == *zone).collect();
            (zone.clone(), Sends::new(&zone_sends).longest_gap())
        });
        let leaders = roles.iter().filter(|change| change.role == Role::Leader);
        let terms: BTreeSet<u64> = leaders.map(|change| change.term).collect();
        Measurements {
            total: all.period(all.from, all.to),
            intervals: all.intervals(),
            unacknowledged: (sends.len() - all.acknowledged.len()) as u64,
            gaps: gaps.collect(),
            elections: terms.len().saturating_sub(1) as u64,
            fault_delay: 0,
            failover: faults.iter().filter_map(|fault| all.failover(fault, roles)).max(),
            lost: Some(0),
            due: None,
            disturbances: faults.iter().map(|it| (it.from, it.to)).collect(),
            queue: None,
            queues: BTreeMap::new(),
            tenants: BTreeMap::new(),
        }
    }

    /// Adds availability, for this deadline in microseconds, and the latency from the due time.
    pub fn add_due_sends(&mut self, senders: &[DueSends], deadline: u64) {
        self.due = Some(DueMeasurements::of(senders, deadline));
    }

    /// Adds a time with more jobs than usual, before [the queues](Self::add_queues).
    pub fn add_burst(&mut self, from: u64, to: u64) {
        self.disturbances.push((from, to));
    }

    /// Adds the figures of these queues until `end`: of all together, of each by its name, and of each tenant.
    pub fn add_queues(&mut self, logs: &BTreeMap<String, MessageLog>, end: u64) {
        let measure = |logs: &[&MessageLog], tenant| QueueMeasurements::of(logs, tenant, end, &self.disturbances);
        let all: Vec<&MessageLog> = logs.values().collect();
        let messages = all.iter().flat_map(|log| log.messages.values());
        let tenants: BTreeSet<&str> = messages.filter_map(|it| it.tenant.as_deref()).collect();
        self.queue = Some(measure(&all, None));
        self.queues = logs.iter().map(|(name, log)| (name.clone(), measure(&[log], None))).collect();
        self.tenants = tenants.into_iter().map(|name| (name.to_owned(), measure(&all, Some(name)))).collect();
    }
}

struct Sends {
    from: u64,
    to: u64,
    /// The end time and the latency of each acknowledged send, ordered by time.
    acknowledged: Vec<(u64, u64)>,
}

impl Sends {
    fn new(sends: &[&Call]) -> Sends {
        let succeeded = sends.iter().filter(|send| send.end == CallEnd::Ok);
        let mut acknowledged: Vec<(u64, u64)> =
            succeeded.filter_map(|send| send.to.map(|to| (to, to.saturating_sub(send.from)))).collect();
        acknowledged.sort_unstable();
        let times = sends.iter().flat_map(|send| send.to.into_iter().chain([send.from]));
        Sends { from: times.clone().min().unwrap_or_default(), to: times.max().unwrap_or_default(), acknowledged }
    }

    /// The sends that were acknowledged after `from`, up to and including `to`.
    fn period(&self, from: u64, to: u64) -> Period {
        let count_until = |time| self.acknowledged.partition_point(|(at, _)| *at <= time);
        let within = &self.acknowledged[count_until(from)..count_until(to)];
        let mut latencies: Vec<u64> = within.iter().map(|(_, latency)| *latency).collect();
        latencies.sort_unstable();
        Period {
            from,
            to,
            acknowledged: within.len() as u64,
            p50: percentile(&latencies, 50),
            p99: percentile(&latencies, 99),
        }
    }

    fn intervals(&self) -> Vec<Period> {
        let duration = self.to - self.from;
        let length = duration.div_ceil(MAX_INTERVALS).max(MIN_INTERVAL);
        let starts = (0..duration / length).map(|number| self.from + number * length);
        starts.map(|from| self.period(from, from + length)).collect()
    }

    /// `None` if the fault did not hit the leader, or if the leader outlasted it. If no send is acknowledged
    /// afterwards, the failover counts until the sends and the fault have ended.
    fn failover(&self, fault: &Fault, roles: &[RoleChange]) -> Option<u64> {
        let elected = roles.iter().filter(|change| change.role == Role::Leader);
        let old = elected.clone().filter(|change| change.at <= fault.from).max_by_key(|change| change.term)?;
        let new = elected.clone().find(|change| change.at > fault.from && change.term > old.term)?;
        // A leader that is killed and restarted at once is replaced after the end of its fault.
        let was_down = roles.iter().any(|it| {
            it.node == old.node && it.role == Role::Down && (fault.from..=fault.to + MIN_INTERVAL).contains(&it.at)
        });
        if !fault.nodes.contains(&old.node) || (new.at > fault.to && !was_down) {
            return None;
        }
        let first = self.acknowledged.iter().find(|(at, _)| *at >= new.at);
        Some(first.map_or(self.to.max(fault.to).max(new.at), |(at, _)| *at) - fault.from)
    }

    fn longest_gap(&self) -> Gap {
        let times = self.acknowledged.iter().map(|(at, _)| *at);
        let starts = [self.from].into_iter().chain(times.clone());
        let gaps = starts.zip(times.chain([self.to])).map(|(from, to)| Gap { from, to });
        gaps.max_by_key(|gap| gap.to - gap.from).unwrap_or_default()
    }
}
