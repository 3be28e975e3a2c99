//! Clients as in production: senders whose jobs arrive on a schedule regardless of the responses (an open-loop load),
//! and workers that take time for each job. They share a [`JobBoard`] outside of the queue.

mod measurements;
mod paces;
pub(crate) mod sender;
pub(crate) mod worker;

use std::ops::Range;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use tokio::sync::{Semaphore, watch};
use tokio::time::timeout;
use zonemq_history::event::NewMessage;
use zonemq_scenario::{Job, Jobs, Load, Planned, Role, Source, WorkQueue};

use crate::Phase;
use crate::recorder::Recorder;
use crate::seeded::Seeded;

/// The maximum number of open requests of all senders together. Each needs a connection, and a process may be limited
/// to 1,024 open files.
const MAX_OPEN_REQUESTS: usize = 700;
const BODY_PREFIX: &str = "job-";

/// The jobs of a run, and their results.
pub(crate) struct JobBoard {
    pub(crate) settings: Jobs,
    plan: Vec<Job>,
    length: Duration,
    /// The faults of workers.
    faults: Vec<Planned>,
    senders: usize,
    open: Semaphore,
    recorder: Recorder,
    phases: watch::Receiver<Phase>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// The names of the senders, which take the jobs in turn.
    senders: Vec<String>,
    /// The number of workers that have been assigned a queue. `collectors` counts the same for receivers of dead
    /// letters.
    workers: usize,
    collectors: usize,
    /// The time that the workers have spent, for each queue.
    efforts: Vec<Effort>,
    /// The result of each job of the plan.
    job_results: Vec<JobResult>,
    /// Attempts that were not made because of [`MAX_OPEN_REQUESTS`].
    skipped: u64,
    /// Jobs that a sender began late, because its machine was busy.
    late: usize,
}

#[derive(Clone, Copy, Default)]
struct JobResult {
    acknowledged: Option<Duration>,
    /// A bit for each queue whose workers have done the job.
    done_in: u32,
}

/// The time that the workers of a queue have spent on their deliveries.
#[derive(Clone, Copy, Default)]
struct Effort {
    /// The deliveries whose work has ended within the run, and the time of that work.
    finished: u32,
    finished_work: Duration,
    /// Includes the work that the end of the run has cut off.
    work: Duration,
    requests: Duration,
}

impl JobBoard {
    /// Plans the jobs of a load, if it has any. They follow from the seed alone.
    pub(crate) fn of(
        load: &Load,
        (seed, length): (u64, Duration),
        faults: &[Planned],
        (recorder, phases): (Recorder, watch::Receiver<Phase>),
    ) -> Option<JobBoard> {
        let settings = load.jobs.clone()?;
        let groups = load.message_groups.or(settings.workload().groups());
        let groups = groups.and_then(|it| u32::try_from(it).ok()).unwrap_or(1);
        let plan = settings.plan(length, groups, |source| generator_for(source, seed));
        let faults = faults.iter().filter(|it| it.fault.kind.hits_workers());
        Some(JobBoard {
            state: Mutex::new(State {
                job_results: vec![JobResult::default(); plan.len()],
                efforts: vec![Effort::default(); settings.queues.len()],
                ..State::default()
            }),
            settings,
            plan,
            length,
            faults: faults.cloned().collect(),
            senders: usize::try_from(load.senders).unwrap_or(1),
            open: Semaphore::new(MAX_OPEN_REQUESTS),
            recorder,
            phases,
        })
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    /// Registers a sender, and returns its position among the senders.
    pub(crate) fn add_sender(&self, name: &str) -> usize {
        let mut state = self.state();
        state.senders.push(name.to_owned());
        state.senders.len() - 1
    }

    /// Assigns a queue to the next client of a role, and returns the queue's position. Clients are created for the
    /// zones in turn, so the workers of each queue are in all zones.
    pub(crate) fn assign_queue(&self, role: Role) -> Option<usize> {
        let mut state = self.state();
        let queues = self.settings.queues.iter().enumerate();
        let clients = |queue: &WorkQueue| match role {
            Role::Sender => 0,
            Role::Receiver => queue.workers.count,
            Role::Administrator => queue.dead_letter_queue().is_some().into(),
        };
        let assigned = match role {
            Role::Sender => return None,
            Role::Receiver => &mut state.workers,
            Role::Administrator => &mut state.collectors,
        };
        *assigned += 1;
        queues.flat_map(|(position, it)| (0..clients(it)).map(move |_| position)).nth(*assigned - 1)
    }

    /// The queue or the topic of the senders.
    fn target(&self) -> &'static str {
        self.settings.workload().target()
    }

    fn tenant_of(&self, number: usize) -> Option<&str> {
        self.settings.sources[self.plan[number].source].tenant.as_deref()
    }

    /// Whether the workers of all queues have done a job.
    fn is_done(&self, number: usize) -> bool {
        self.state().job_results[number].done_in.count_ones() as usize == self.settings.queues.len()
    }

    fn is_working(&self) -> bool {
        *self.phases.borrow() == Phase::Work
    }

    /// Waits until this time of the scenario. Returns `false` if draining begins first.
    async fn wait_while_working(&self, time: Duration) -> bool {
        let mut phases = self.phases.clone();
        let left = time.saturating_sub(self.recorder.elapsed());
        // Even a timer of no length takes a millisecond.
        if !left.is_zero() {
            let _ = timeout(left, phases.wait_for(|it| *it != Phase::Work)).await;
        }
        self.is_working()
    }

    /// The message of an attempt. Without deduplication, each one is a new message, and so needs a body of its own.
    fn message(&self, number: usize, attempt: u64) -> NewMessage {
        let is_fifo = self.settings.is_fifo;
        let body = format!("{BODY_PREFIX}{number}");
        let tenant = self.tenant_of(number).filter(|_| is_fifo || self.settings.is_fair);
        NewMessage {
            group: tenant.map(str::to_owned).or_else(|| is_fifo.then(|| format!("g{}", self.plan[number].group))),
            deduplication_id: is_fifo.then(|| body.clone()),
            body: if is_fifo || attempt == 1 { body } else { format!("{body}.{attempt}") },
            ..NewMessage::default()
        }
    }

    /// The position in the plan of the job with this body.
    fn number_of(&self, body: &str) -> Option<usize> {
        let number = body.strip_prefix(BODY_PREFIX)?.split(['.', ' ']).next()?;
        number.parse().ok().filter(|it| *it < self.plan.len())
    }

    fn bursts(&self) -> impl Iterator<Item = Range<Duration>> {
        let bursts = self.settings.sources.iter().flat_map(|it| it.bursts(self.length));
        bursts.map(|(time, _)| time)
    }
}

fn generator_for(source: &Source, seed: u64) -> Seeded {
    let name = source.tenant.as_ref().map(|it| format!("jobs of {it}"));
    Seeded::new(seed, name.as_deref().unwrap_or("jobs"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn settings(text: &str) -> Jobs {
        zonemq_scenario::parse("", text).unwrap().workload.jobs.unwrap()
    }

    fn plan(text: &str) -> Vec<Job> {
        settings(text).plan(Duration::from_secs(100), 1, |it| generator_for(it, 1))
    }

    #[test]
    fn jobs_of_a_tenant_do_not_depend_on_the_rate_of_another() {
        let of_second = |rate: u32| {
            let jobs = plan(&format!(
                "arrivals = {{ per_second = 3, pattern = 'poisson' }}\ntenants = {{ a.per_second = {rate}, b = {{}} }}"
            ));
            assert!(jobs.is_sorted_by_key(|it| it.due));
            jobs.into_iter().filter(|it| it.source == 1).collect::<Vec<_>>()
        };
        assert!((250..350).contains(&of_second(1).len()));
        assert_eq!(of_second(1), of_second(50));
    }

    #[test]
    fn a_burst_adds_its_jobs_to_even_arrivals_and_poison_hits_the_next_job() {
        let jobs =
            plan("[arrivals]\nper_second = 2\npoison_at = [1]\nburst = [{ at = 10, lasts = 5, per_second = 8 }]");
        let before = |seconds| jobs.partition_point(|it| it.due < Duration::from_secs(seconds));
        assert_eq!([10, 15, 100].map(before), [20, 70, 240]);
        let poison: Vec<_> = jobs.iter().filter(|it| it.is_poison).map(|it| it.due).collect();
        assert_eq!(poison, [Duration::from_millis(1_250)]);
    }

    #[test]
    fn poisson_arrivals_and_exponential_work_have_their_mean_and_their_spread() {
        let text = "arrivals = { per_second = 100, pattern = 'poisson', poison_percent = 10 }
                    workers = { work_millis = 10, work = 'exponential' }";
        let jobs = plan(text);
        let workers = settings(text).queues[0].workers;
        assert!((9_700..10_300).contains(&jobs.len()), "{}", jobs.len());
        let mean = Duration::from_millis(10);
        let gaps = jobs.windows(2).filter(|it| it[1].due > it[0].due + mean);
        // In an exponential distribution, a share of 1/e of the values is above the mean.
        for above in [gaps.count(), jobs.iter().filter(|it| workers.time_for(it) > mean).count()] {
            assert!((3_500..3_850).contains(&above), "{above}");
        }
        assert!((900..1_100).contains(&jobs.iter().filter(|it| it.is_poison).count()));
    }
}
