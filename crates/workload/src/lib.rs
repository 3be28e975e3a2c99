//! The clients of a scenario.
//!
//! The same clients run in the simulator and on real processes: network and random numbers come from `world`, time
//! from tokio. A [`Worker`] is one client of a workload, and the [`ClientPool`] tells all of them when to drain their
//! queues. Each request goes through a [`RecordedClient`] into a [`Recorder`], which creates the history for the judge.
//! [`calls()`] describes them for a report. An [`ApplicationClient`] takes the place of a worker if the application is
//! drawn at random from the seed. If the scenario has `[arrivals]` or `[workers]`, a worker sends or processes jobs:
//! see the module `jobs`.

mod application;
mod calls;
mod client;
mod descriptions;
mod expectations;
mod jobs;
mod lesson_client;
mod recorded_client;
mod recorder;
mod schedule;
mod seeded;
mod start;
mod topic;
mod verdict;
mod worker;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use zonemq_history::event::{EventKind, Operation};
use zonemq_report::{DueSends, Measurements};
use zonemq_scenario::{Application, Load, Planned, Workload};
use zonemq_world::{Network, Random};

pub use application::changes::{PERMISSION, SIZE_LIMIT};
pub use application::{ApplicationClient, GUEST_ACCOUNT, Job};
pub use calls::calls;
pub use client::{CallError, Client, Credentials, Nodes};
pub use expectations::{InvalidExpectation, check_expectations, expectations, unmeasurable};
pub use lesson_client::{Contacts, LessonClient, deduplication_id};
pub use recorded_client::{CALL_TIMEOUT, CallFilter, CallResult, Names, RecordedClient};
pub use recorder::{Recorder, Stopwatch};
pub use seeded::Seeded;
pub use start::{NOT_SET_UP, SET_UP_TIMEOUT, Start};
pub use verdict::verdict;
pub use worker::Worker;

use jobs::JobBoard;
use schedule::{Schedules, micros};

/// A queue is empty if nothing arrives for this long: all visibility timeouts and delays are over by then.
pub const QUIET: Duration = Duration::from_secs(8);
/// Maximum time for receivers to drain their queues, in addition to [`QUIET`].
pub const DRAIN_TIMEOUT: Duration = Duration::from_mins(2);

/// The current task of all clients, set by the engine.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    /// Senders send, and receivers receive.
    Work,
    /// Receivers continue until nothing has arrived for this long.
    Drain {
        /// Time without messages.
        quiet: Duration,
    },
}

/// The configuration of a client.
pub struct ClientConfig<N, C> {
    /// The client's name in the history.
    pub name: String,
    /// The network on which the client connects.
    pub network: N,
    /// The addresses of the nodes.
    pub nodes: Nodes,
    /// The index of the node in the client's zone, which the client uses whenever that node serves. Indexes wrap
    /// around.
    pub first: usize,
    /// The client's credentials, if it signs requests.
    pub credentials: Option<Credentials>,
    /// The source of the client's random decisions.
    pub random: C,
    /// Names of queues in requests.
    pub names: Names,
    /// The numbers of the only calls that the client makes, each with its time in milliseconds. `None` allows all
    /// calls.
    pub kept: Option<Vec<(u64, u64)>>,
}

/// The clients of a run. Clones share them.
#[derive(Clone)]
pub struct ClientPool {
    /// Records the requests of the clients.
    pub recorder: Recorder,
    /// When the clients begin to work.
    pub start: Start,
    schedules: Schedules,
    jobs: Option<Arc<JobBoard>>,
    load: Load,
    phase: watch::Sender<Phase>,
    /// Whether the queues and topics of a drawn application exist.
    is_set_up: watch::Sender<bool>,
    /// The clients of a drawn application that still work, except receivers that have found their queue empty since the
    /// faults ended.
    busy: watch::Sender<BTreeSet<String>>,
}

impl ClientPool {
    /// Creates a pool whose clients create their queues, and then wait for [`ClientPool::begin`]. Until then, the
    /// recorder's clock shows zero.
    pub fn waiting(load: &Load, recorder: Recorder) -> ClientPool {
        recorder.set_origin(None);
        ClientPool { start: Start::new(false), ..ClientPool::new(load, recorder) }
    }

    /// Plans the jobs of the load, if it has any, for a run with this seed, length and faults.
    #[must_use]
    pub fn with_jobs(self, seed: u64, length: Duration, faults: &[Planned]) -> ClientPool {
        let clock = (self.recorder.clone(), self.phase.subscribe());
        let jobs = JobBoard::of(&self.load, (seed, length), faults, clock).map(Arc::new);
        ClientPool { jobs, ..self }
    }

    /// Starts the scenario's clock at this time of the recorder's stopwatch, and lets the clients work.
    pub fn begin(&self, now: Duration) {
        self.recorder.set_origin(Some(now));
        self.start.begin();
    }

    /// Creates a pool whose clients work as soon as they have their queues.
    pub fn new(load: &Load, recorder: Recorder) -> ClientPool {
        ClientPool {
            recorder,
            start: Start::new(true),
            schedules: Schedules::default(),
            jobs: None,
            load: load.clone(),
            phase: watch::Sender::new(Phase::Work),
            is_set_up: watch::Sender::new(false),
            busy: watch::Sender::default(),
        }
    }

    /// Creates a client for a workload. It starts working in [`Worker::run`].
    pub fn worker<N: Network, C: Random>(&self, workload: Workload, config: ClientConfig<N, C>) -> Worker<N, C> {
        let client = self.recorded(config);
        let shared = (self.start.clone(), self.schedules.clone(), self.jobs.clone());
        Worker::new(client, workload, self.phase.subscribe(), shared, &self.load)
    }

    /// Creates a client of a drawn application. It starts working in [`ApplicationClient::run`].
    pub fn application_client<N: Network>(
        &self,
        application: &Application,
        config: ClientConfig<N, Seeded>,
    ) -> ApplicationClient<N> {
        ApplicationClient {
            client: self.recorded(config),
            application: application.clone(),
            phases: self.phase.subscribe(),
            start: self.start.clone(),
            setting_up: Some(self.start.setting_up()),
            is_set_up: self.is_set_up.clone(),
            busy: self.busy.clone(),
            number: 0,
        }
    }

    fn recorded<N: Network, C>(&self, config: ClientConfig<N, C>) -> RecordedClient<N, C> {
        RecordedClient {
            client: Client::new(config.network, config.nodes, config.first, config.credentials),
            name: config.name,
            recorder: self.recorder.clone(),
            random: config.random,
            names: config.names,
            permits: CallFilter::new(config.kept, self.phase.subscribe()),
            body_bytes: self.load.message_bytes,
            refusal: String::new(),
            timeout: CALL_TIMEOUT,
        }
    }

    /// Stops senders. Receivers that received nothing for as long as `quiet` declare their queues empty.
    pub fn begin_drain(&self, quiet: Duration) {
        self.recorder.note(EventKind::Healed);
        self.phase.send_replace(Phase::Drain { quiet });
    }

    /// The longest visibility timeout of the queues of jobs, or zero if the load has no jobs.
    fn max_visibility_timeout(&self) -> Duration {
        let queues = self.load.jobs.iter().flat_map(|it| &it.queues);
        Duration::from_secs(queues.map(|it| it.visibility_seconds).max().unwrap_or(0))
    }

    /// A queue is empty if nothing arrives for this long.
    pub fn quiet_time(&self) -> Duration {
        QUIET.max(self.max_visibility_timeout() + Duration::from_secs(3))
    }

    /// The longest time that draining may take. The quiet time begins again when a hidden job becomes visible.
    pub fn drain_limit(&self, quiet: Duration) -> Duration {
        self.max_visibility_timeout() + quiet + DRAIN_TIMEOUT
    }

    /// Adds the figures of the sends that were due in a run of this length, and those of its jobs. `zones` has the zone
    /// of each client.
    pub fn measure(&self, measurements: &mut Measurements, zones: &BTreeMap<String, String>, length: Duration) {
        let deadline = Duration::from_millis(self.load.deadline_millis);
        // Leave out later sends, because their results depend on how the run ends.
        let until = length.saturating_sub(deadline);
        let senders = if let Some(jobs) = &self.jobs {
            jobs.measure(measurements);
            jobs.due_sends(until)
        } else {
            let due = |name: String| {
                let sends = self.schedules.due_sends(&name, self.load.pace(), until);
                (name, sends)
            };
            self.schedules.senders().into_iter().map(due).collect()
        };
        let senders = senders
            .into_iter()
            .map(|(name, sends)| DueSends { zone: zones.get(&name).cloned().unwrap_or_default(), ..sends });
        measurements.add_due_sends(&senders.collect::<Vec<_>>(), micros(deadline));
    }

    /// A sentence for each way in which the clients, and not the cluster, have limited the run.
    pub fn warnings(&self) -> Vec<String> {
        let job_warnings = self.jobs.iter().flat_map(|it| it.warnings());
        let deadline = Duration::from_millis(self.load.deadline_millis);
        let all = job_warnings.chain(self.schedules.warning(deadline));
        all.map(|it| format!("the load was the limit: {it}"))
            .chain(self.jobs.iter().flat_map(|it| it.capacity_warnings()))
            .collect()
    }

    /// Records that all queues are empty.
    pub fn note_drained(&self) {
        let events = self.recorder.events().into_iter();
        let created = events.filter_map(|event| match event.kind {
            EventKind::Invoke { operation: Operation::CreateQueue { queue, .. }, .. } => Some(queue),
            _ => None,
        });
        for queue in created.collect::<BTreeSet<String>>() {
            self.recorder.note(EventKind::Drained { queue });
        }
    }
}
