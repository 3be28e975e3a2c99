//! The supervisor: a task that keeps each copy in its wanted state (a reconciliation loop), and observes the router's traffic.

mod traffic;

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::Context;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, MissedTickBehavior, interval, sleep_until};
use zonemq_regional::Traffic;
use zonemq_report::application::EventKind;

pub(crate) use self::traffic::{Client, Seen};
use super::copy::{Copy, Launcher, Wanted};
use super::crash::{Crash, Place, Survey};
use super::links::Links;
use super::plan::Plan;
use super::queues::Queues;
use super::work::Held;
use crate::local::cluster::{Cluster, DataFolder};
use crate::local::copies::{self, CopyReport};
use crate::local::journal::Journal;
use crate::local::launch;
use crate::local::sdk_environment::SdkEnvironment;
use crate::local::stopped_nodes::{self, StopKind};

/// The capacity of the channel from the router.
const WAITING_TRAFFIC: usize = 256;
const TICK: Duration = Duration::from_millis(20);
/// The time in which a copy can clean up before it is killed. Nothing of a temporary cluster remains, and a series of runs
/// would wait each time for the end of a long poll.
const GRACE: Duration = Duration::from_secs(5);
const TEMPORARY_GRACE: Duration = Duration::from_secs(1);
/// The messages of an ended copy are released after this time. The nodes must have cancelled its long polls by then, which
/// would otherwise receive the messages again.
const RELEASE_DELAY: Duration = Duration::from_millis(200);

pub(crate) fn traffic_channel() -> (mpsc::Sender<Traffic>, mpsc::Receiver<Traffic>) {
    mpsc::channel(WAITING_TRAFFIC)
}

/// What a supervisor does besides keeping the copies running.
#[derive(Default)]
pub(crate) struct Duties {
    /// Whether the messages of an ended copy return at once, so that a run of chaos waits for no visibility timeout.
    pub(crate) releases_messages: bool,
    /// The place at which a copy is killed.
    pub(crate) crash: Option<Place>,
    /// Gets all traffic, with its clients.
    pub(crate) recorder: Option<mpsc::Sender<Seen>>,
}

/// What a supervisor has learned.
#[derive(Debug, Default)]
pub(crate) struct Observations {
    pub(crate) survey: Survey,
    /// `None` if the run had no place, or has not reached it.
    pub(crate) crash: Option<Crash>,
    /// The processes of which no copy has made a request under its own key.
    pub(crate) silent_processes: BTreeSet<String>,
    pub(crate) is_journal_incomplete: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    Supervising,
    StoppingCopies,
    Finished,
}

/// A running supervisor. Dropping it kills the copies.
pub(crate) struct Supervisor {
    folder: DataFolder,
    phase: watch::Sender<Phase>,
    task: JoinSet<Observations>,
}

impl Supervisor {
    /// Starts to observe the traffic. The copies start with [`copies::start`].
    pub(crate) fn start(
        (folder, cluster): (&DataFolder, &Cluster),
        plan: &Plan,
        environment: &SdkEnvironment,
        traffic: mpsc::Receiver<Traffic>,
        duties: Duties,
    ) -> anyhow::Result<Supervisor> {
        let copies = plan.copies.iter().map(|it| Copy::new(it.clone(), copies::log_file(folder, &it.place.name)));
        let state = Supervision {
            folder: folder.clone(),
            grace: if cluster.temporary { TEMPORARY_GRACE } else { GRACE },
            launcher: Launcher { plan: plan.clone(), environment: environment.clone() },
            copies: copies.collect(),
            cut_off: BTreeSet::new(),
            published: Vec::new(),
            journal: Journal::open(folder)?,
            links: Links::follow(folder, cluster, !plan.copies.is_empty()),
            queues: Queues::of(folder, cluster),
            releases: JoinSet::new(),
            duties,
            timed_crash: None,
            observations: Observations::default(),
        };
        let (phase, phases) = watch::channel(Phase::Supervising);
        let mut task = JoinSet::new();
        task.spawn(state.run(traffic, phases));
        Ok(Supervisor { folder: folder.clone(), phase, task })
    }

    /// Stops the copies, and waits until they have ended. Traffic still passes afterwards.
    pub(crate) async fn stop_copies(&self) -> anyhow::Result<()> {
        self.phase.send_replace(Phase::StoppingCopies);
        let have_ended = || Ok(copies::published(&self.folder).iter().all(|it| it.status.pid.is_none()));
        launch::wait_until(2 * GRACE, have_ended).await.map(drop)
    }

    pub(crate) async fn finish(mut self) -> anyhow::Result<Observations> {
        self.phase.send_replace(Phase::Finished);
        let finished = self.task.join_next().await.context("the supervisor was not started")?;
        finished.context("the supervisor of the application has failed")
    }
}

struct Supervision {
    folder: DataFolder,
    grace: Duration,
    launcher: Launcher,
    copies: Vec<Copy>,
    /// The copies that the journal shows as cut off.
    cut_off: BTreeSet<usize>,
    published: Vec<CopyReport>,
    journal: Journal,
    links: Links,
    queues: Queues,
    releases: JoinSet<()>,
    duties: Duties,
    /// When to kill which copy during its work.
    timed_crash: Option<(Instant, usize)>,
    observations: Observations,
}

impl Supervision {
    async fn run(mut self, mut traffic: mpsc::Receiver<Traffic>, mut phase: watch::Receiver<Phase>) -> Observations {
        let mut ticks = interval(TICK);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        while *phase.borrow() != Phase::Finished {
            let (due, victim) = self.timed_crash.unwrap_or((Instant::now(), 0));
            tokio::select! {
                Some(traffic) = traffic.recv() => self.observe(traffic).await,
                () = sleep_until(due), if self.timed_crash.is_some() => {
                    self.timed_crash = None;
                    self.crash(victim).await;
                }
                _ = ticks.tick(), if !self.copies.is_empty() => self.reconcile(*phase.borrow()),
                Ok(()) = phase.changed() => {}
            }
        }
        while let Ok(traffic) = traffic.try_recv() {
            self.observe(traffic).await;
        }
        let processes = |has_made_request: bool| -> BTreeSet<String> {
            let copies = self.copies.iter().filter(|it| it.report().has_made_request == has_made_request);
            copies.map(|it| it.plan.place.process().to_owned()).collect()
        };
        let silent_processes = &processes(false) - &processes(true);
        Observations { silent_processes, is_journal_incomplete: self.journal.is_incomplete, ..self.observations }
    }

    fn reconcile(&mut self, phase: Phase) {
        let are_wanted = phase == Phase::Supervising && copies::are_wanted(&self.folder);
        let faults = stopped_nodes::read(&self.folder).stopped;
        let mut left_behind = Vec::new();
        for (number, copy) in self.copies.iter_mut().enumerate() {
            let fault = faults.iter().find(|it| it.copies.contains(&copy.plan.place.name));
            let wanted = match fault.map(|it| it.how) {
                _ if !are_wanted => Wanted::Stopped(self.grace),
                Some(StopKind::Killed) => Wanted::Killed,
                Some(StopKind::Paused) => Wanted::Paused,
                None => Wanted::Running,
            };
            copy.reconcile(wanted, &self.launcher, &mut self.journal);
            copy.rotate_log();
            left_behind.append(&mut copy.left_behind);
            let is_cut = self.links.is_cut(&copy.plan.place.zone);
            if is_cut && self.cut_off.insert(number) {
                self.journal.add(copy.name(), EventKind::CutOff);
            } else if !is_cut && self.cut_off.remove(&number) {
                self.journal.add(copy.name(), EventKind::Reconnected);
            }
        }
        self.release(left_behind);
        let reports: Vec<CopyReport> = self.copies.iter().map(Copy::report).collect();
        // After a failure, as on a full disk, the next tick tries again.
        if reports != self.published && copies::publish(&self.folder, &reports).is_ok() {
            self.published = reports;
        }
    }

    fn release(&mut self, messages: Vec<Held>) {
        while self.releases.try_join_next().is_some() {}
        if self.duties.releases_messages && !messages.is_empty() {
            let releasing = self.queues.clone().release(messages);
            self.releases.spawn(async move {
                tokio::time::sleep(RELEASE_DELAY).await;
                releasing.await;
            });
        }
    }

    /// Kills a copy at the place of this run, unless that would turn one of its messages into a dead letter. Returns whether it
    /// did.
    async fn crash(&mut self, victim: usize) -> bool {
        let copy = &mut self.copies[victim];
        let queues: BTreeSet<_> = copy.work.held().map(|it| (it.queue_url.clone(), it.name.queue.clone())).collect();
        for (url, queue) in queues {
            if self.queues.delivers_only_once(&url).await {
                self.observations.crash = Some(Crash::Spared { queue });
                return false;
            }
        }
        let ending = copy.kill(&mut self.journal);
        self.observations.crash = Some(Crash::Killed { copy: copy.name().to_owned(), ending });
        true
    }
}
