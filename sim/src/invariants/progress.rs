//! Tells the judge when the cluster must make progress, and checks that its logs grow only with the work.

use std::time::Duration;

use zonemq_history::event::{EventKind, Health};
use zonemq_raft::GroupId;
use zonemq_workload::Recorder;

use crate::cluster::Cluster;
use crate::faults::Injector;
use crate::run::STEP;

/// This long after a change, no node relies on a status report from before it.
const SETTLING: Duration = Duration::from_secs(4);
/// A new cluster has no outdated status reports, so it settles sooner.
const FIRST_SETTLING: Duration = Duration::from_secs(1);
/// Comparing the positions of all replicas costs more than a step.
const MILLIS_BETWEEN_CHECKS: u128 = 10;
/// Logs and work are compared over periods of this length.
const PERIOD: Duration = Duration::from_secs(2);
/// The background work of a period, such as move tasks, expirations and upgrades, counts as this many calls.
const BACKGROUND_CALLS: u64 = 10;

/// The entries in all logs and the calls of all clients, until some time.
#[derive(Clone, Copy, Debug)]
struct Totals {
    at: Duration,
    entries: u64,
    calls: u64,
}

/// Follows the health of a cluster.
#[derive(Debug)]
pub(crate) struct Progress {
    groups: Vec<GroupId>,
    /// The last value of [`Injector::changes`].
    changes: usize,
    /// The terms of the leaders of all groups, while only links are cut.
    terms: Vec<u64>,
    /// The state that the cluster is in from this time on, unless something changes.
    next: Option<(Health, Duration)>,
    recorded: Health,
    period: Option<Totals>,
    pub(crate) violations: Vec<String>,
}

impl Progress {
    pub(crate) fn new(queue_groups: u32) -> Progress {
        Progress {
            groups: (0..=queue_groups).map(GroupId).collect(),
            changes: 0,
            terms: Vec::new(),
            next: None,
            recorded: Health::Faulty,
            period: None,
            violations: Vec::new(),
        }
    }

    /// Records changes of the cluster's health in the history. Call this after each step.
    pub(crate) fn observe(&mut self, cluster: &Cluster, injector: &Injector, recorder: &Recorder) {
        let now = cluster.now();
        let best = injector.best_health(cluster);
        let changes = std::mem::replace(&mut self.changes, injector.changes());
        if best == Health::Faulty || changes != self.changes {
            self.next = None;
        } else if now.as_millis().is_multiple_of(MILLIS_BETWEEN_CHECKS) {
            self.settle(cluster, injector, best);
        }
        let due = self.next.filter(|(_, from)| *from <= now);
        let state = due.map_or(Health::Faulty, |(state, _)| state);
        if std::mem::replace(&mut self.recorded, state) != state {
            // Faults begin between steps. A removed node stops by itself, and its clients see that within the step.
            let has_stopped = best == Health::Faulty && changes == self.changes;
            let since = now.saturating_sub(if has_stopped { STEP } else { Duration::ZERO });
            recorder.note_at(since, EventKind::Health { state });
            cluster.coverage.add(&format!("progress: periods that are {state:?}").to_lowercase(), 1);
            self.period = None;
        }
        let is_over = |period: Totals| recorder.scenario_time(now) >= period.at + PERIOD;
        if state == Health::Healthy && self.period.is_none_or(is_over) {
            self.compare_with_work(cluster, recorder);
        }
    }

    fn settle(&mut self, cluster: &Cluster, injector: &Injector, best: Health) {
        let has_settled = if best == Health::Connected {
            let term = |group: &GroupId| {
                let leader = cluster.replica(cluster.leader_of(*group)?, *group)?;
                leader.led_term().filter(|_| leader.status().hears_majority == Some(true))
            };
            let terms: Vec<u64> = self.groups.iter().filter_map(term).collect();
            let is_stable = terms.len() == self.groups.len() && terms == self.terms;
            self.terms = terms;
            is_stable
        } else {
            let gone = injector.gone();
            self.next.is_some() || (cluster.is_settled(&gone) && cluster.unsettled_queue_group(&gone).is_none())
        };
        let settling = if self.changes == 0 { FIRST_SETTLING } else { SETTLING };
        let next = self.next.unwrap_or((best, cluster.now() + settling));
        self.next = has_settled.then_some(next);
    }

    /// Reports logs that grow faster than the calls explain. A call needs a few entries in its own group. For each
    /// other group, it needs one for a delivery and one for the acknowledgement.
    fn compare_with_work(&mut self, cluster: &Cluster, recorder: &Recorder) {
        let replicas = cluster.replicas();
        let last_of = |group: &GroupId| {
            let group_replicas = replicas.iter().filter(|(_, it)| it.id() == *group);
            group_replicas.map(|(_, it)| it.applied_index()).max()
        };
        let now = Totals {
            at: recorder.scenario_time(cluster.now()),
            entries: self.groups.iter().filter_map(last_of).sum(),
            calls: recorder.calls(),
        };
        let Some(before) = self.period.replace(now) else {
            return;
        };
        let entries = now.entries - before.entries;
        let calls = now.calls - before.calls;
        if entries > (calls + BACKGROUND_CALLS) * (1 + 2 * self.groups.len() as u64) {
            self.violations.push(format!(
                "log growth: {entries} entries were written for {calls} calls between {:.3} s and {:.3} s",
                before.at.as_secs_f64(),
                now.at.as_secs_f64()
            ));
        }
    }
}
