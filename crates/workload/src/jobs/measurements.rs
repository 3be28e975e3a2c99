//! The figures of jobs, from their plan and from the history of their clients.

use std::collections::BTreeMap;
use std::time::Duration;

use zonemq_history::event::{Event, EventKind, Operation, Outcome};
use zonemq_report::{Deletion, DueSends, Measurements, MessageLog, WorkerTime};
use zonemq_scenario::WorkQueue;

use super::{Effort, JobBoard, MAX_OPEN_REQUESTS};
use crate::schedule::micros;

/// The report has a warning if workers spend more than this share of their time on requests.
const MAX_SHARE_OF_REQUESTS: f64 = 0.2;
/// That warning is omitted if the workers are busy for less than this share of the run, because they have capacity to
/// spare.
const MIN_UTILISATION: f64 = 0.5;

impl JobBoard {
    /// The results of the jobs that were due before `until`, by the name of their sender.
    pub(crate) fn due_sends(&self, until: Duration) -> Vec<(String, DueSends)> {
        let state = self.state();
        let sends_of_sender = |(position, name): (usize, &String)| {
            let own_jobs = self.plan.iter().zip(&state.job_results).skip(position).step_by(self.senders);
            let mut due = DueSends::default();
            for (job, result) in own_jobs.take_while(|(job, _)| job.due < until) {
                match result.acknowledged {
                    Some(at) => due.latencies.push(micros(at.saturating_sub(job.due))),
                    None => due.unacknowledged += 1,
                }
            }
            (name.clone(), due)
        };
        state.senders.iter().enumerate().map(sends_of_sender).collect()
    }

    /// Adds the figures of the queues.
    pub(crate) fn measure(&self, measurements: &mut Measurements) {
        for burst in self.bursts() {
            measurements.add_burst(micros(burst.start), micros(burst.end));
        }
        let mut logs = self.message_logs(&self.recorder.events());
        for (queue, effort) in self.settings.queues.iter().zip(&self.state().efforts) {
            logs.entry(queue.name.clone()).or_default().workers = Some(WorkerTime {
                busy: micros(effort.work + effort.requests),
                available: queue.workers.count.saturating_mul(micros(self.length)),
            });
        }
        measurements.add_queues(&logs, micros(self.length));
    }

    /// A warning for each queue whose workers were busy, and have lost much of their capacity to slow requests.
    pub(crate) fn capacity_warnings(&self) -> Vec<String> {
        let warning = |(queue, effort): (&WorkQueue, &Effort)| {
            let busy = effort.work + effort.requests;
            let workers = u32::try_from(queue.workers.count).map_or(0.0, f64::from);
            let utilisation = busy.div_duration_f64(self.length) / workers;
            let has_lost_capacity = queue.workers.work_millis > 0
                && !effort.finished_work.is_zero()
                && utilisation > MIN_UTILISATION
                && effort.requests > busy.mul_f64(MAX_SHARE_OF_REQUESTS);
            let capacity = workers * f64::from(effort.finished) / effort.finished_work.as_secs_f64();
            has_lost_capacity.then(|| {
                format!(
                    "the workers of the queue {} were busy for {:.0}% of the run, and can do only {:.0} jobs a second instead \
                     of {:.0}, because each job also needs a receive and a delete: add workers, or use a faster cluster",
                    queue.name,
                    100.0 * utilisation,
                    capacity * effort.work.div_duration_f64(busy),
                    capacity
                )
            })
        };
        self.settings.queues.iter().zip(&self.state().efforts).filter_map(warning).collect()
    }

    /// A sentence for each way in which the senders have not produced the load that the scenario sets.
    pub(crate) fn warnings(&self) -> Vec<String> {
        let state = self.state();
        let jobs = self.plan.len();
        let skipped = state.skipped;
        let late = state.late;
        let warnings = [
            (skipped > 0).then(|| {
                format!(
                    "{skipped} attempts were not made, because {MAX_OPEN_REQUESTS} requests were open: lower \
                     arrivals.per_second or arrivals.timeout_millis"
                )
            }),
            (late * 100 > jobs).then(|| {
                format!("{late} of {jobs} jobs began late, because this machine is busy: lower arrivals.per_second")
            }),
            (jobs == self.settings.max_jobs()).then(|| format!("no more than {jobs} jobs arrive: use a shorter run")),
        ];
        warnings.into_iter().flatten().collect()
    }

    /// The log of each queue with workers, by its name.
    fn message_logs(&self, events: &[Event]) -> BTreeMap<String, MessageLog> {
        let queues = self.settings.queues.iter();
        let mut logs: BTreeMap<_, _> = queues.clone().map(|it| (it.name.clone(), MessageLog::default())).collect();
        let sources: BTreeMap<_, _> = queues.filter_map(|it| Some((it.dead_letter_queue()?, &it.name))).collect();
        let mut open = BTreeMap::new();
        for Event { at, kind } in events {
            let (call, outcome) = match kind {
                EventKind::Invoke { call, operation, .. } => {
                    if let Operation::Send { queue, messages } = operation
                        && let Some(log) = logs.get_mut(queue)
                    {
                        for it in messages {
                            let number = self.number_of(&it.body);
                            log.sent(&it.body, number, *at);
                            if let Some(tenant) = number.and_then(|it| self.tenant_of(it)) {
                                log.of_tenant(&it.body, tenant);
                            }
                        }
                    }
                    open.insert(call, operation);
                    continue;
                }
                EventKind::Ok { call, outcome } => (call, Some(outcome)),
                EventKind::Failed { call, .. } | EventKind::Unknown { call, .. } => (call, None),
                _ => continue,
            };
            let Some(
                operation @ (Operation::Send { queue, .. }
                | Operation::Receive { queue, .. }
                | Operation::Delete { queue, .. }),
            ) = open.remove(call)
            else {
                continue;
            };
            let source = sources.get(queue).copied();
            let Some(log) = logs.get_mut(source.unwrap_or(queue)) else {
                continue;
            };
            match (operation, outcome) {
                (Operation::Send { messages, .. }, Some(_)) => {
                    for it in messages {
                        log.stored(&it.body, *at);
                    }
                }
                (_, Some(Outcome::Received { messages })) => {
                    for it in messages {
                        match source {
                            None => log.delivered(&it.body, &it.handle, *at),
                            Some(_) => log.dead(&it.body, *at),
                        }
                    }
                }
                (Operation::Delete { handles, .. }, _) => {
                    for (position, handle) in handles.iter().enumerate() {
                        log.deleted(handle, deletion(kind, position), *at);
                    }
                }
                _ => {}
            }
        }
        logs
    }
}

/// The result for the handle at `position`, in a delete that has ended with the event `end`.
fn deletion(end: &EventKind, position: usize) -> Deletion {
    match end {
        EventKind::Ok { outcome: Outcome::Deleted { refusals }, .. } if refusals.get(position) == Some(&None) => {
            Deletion::Accepted
        }
        EventKind::Unknown { .. } => Deletion::Unknown,
        _ => Deletion::Refused,
    }
}
