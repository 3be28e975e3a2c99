//! The simulated cluster of a lesson: carries out its steps, and records them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, anyhow, bail};
use tokio::sync::{mpsc, oneshot};
use zonemq_bug_injection::Limit;
use zonemq_lessons::{
    Action, Answer, BrokenGuarantee, Check, ClientNotes, Elections, Lesson, NodeView, Notes, Queue, RecordedStep, Rule,
    Sent, Step,
};
use zonemq_recording::{KEPT, Recording, micros};
use zonemq_scenario::{Kind, Size, Store};
use zonemq_sim_determinism as determinism;
use zonemq_workload::{CallError, Contacts, Recorder};

use super::actions::Performed;
use super::client::{self, Order, Task};
use super::controls::{MOMENT, Timers};
use super::destruction::Beginning;
use super::disks::Disks;
use super::faults::{Faults, HostFault};
use super::overwriting::Overwriting;
use super::queues::Queues;
use super::written_rule::Trial;
use super::{BadScript, nodes};
use crate::cluster::builds::Builds;
use crate::cluster::software::{Cause, Layout};
use crate::cluster::{Cluster, HostIndex};
use crate::invariants::Invariants;
use crate::invariants::violation::Broken;
use crate::report::observer::Observer;
use crate::run;
use crate::script::Scripted;
use crate::world::{self, EPOCH, Gates};

/// After this time, the nodes have agreed on their rules, and nothing happens any more without a client.
pub(super) const QUIET_AFTER: Duration = Duration::from_secs(8);
/// The longest script. It bounds the time and the memory of a run.
const MAX_SCRIPT: Duration = Duration::from_mins(5);
/// Maximum time for the requests of a step.
const TIMEOUT: Duration = Duration::from_secs(40);
/// How long a step waits for its expected result.
const EXPECTED_WITHIN: Duration = Duration::from_secs(20);
/// The longest wait for a result that may never come: after a repair, or with a rule of Raft switched off.
pub(super) const SHORT_WAIT: Duration = Duration::from_secs(3);
/// The time that is recorded before and after a step.
const MARGIN: Duration = Duration::from_millis(50);
/// Time for the followers to learn of the last commit, before the next step.
const PAUSE: Duration = Duration::from_millis(100);
/// While messages are held, a recording begins this much earlier, so that it shows when the arriving messages were
/// sent.
const LEAD_IN: Duration = Duration::from_millis(2500);
const WHEN_NEW_NODES_VOTE: &str =
    " A new node gets a vote after five seconds if it replaces a voter, or if there are five nodes for the first time.";
const MILLIS_BETWEEN_ELECTION_CHECKS: u128 = 100;

/// Where the client reports its notes and the result of a task.
type Report = oneshot::Receiver<(ClientNotes, Result<(), CallError>)>;

/// The cluster of a lesson, with notes on its state.
pub(super) struct LessonRunner {
    pub(super) cluster: Cluster,
    orders: mpsc::UnboundedSender<Order>,
    /// A send whose answer may come in a later step, because messages are held.
    pub(super) waiting: Option<(Sent, Report)>,
    pub(super) history: Recorder,
    pub(super) notes: Notes,
    pub(super) faults: Faults,
    pub(super) gates: Gates,
    pub(super) timers: Timers,
    /// The rule of Raft that the lesson switches off, if any.
    pub(super) disabled_rule: Option<Rule>,
    pub(super) elections: Elections,
    pub(super) beginning: Beginning,
    /// Nodes that the cluster has removed, and when.
    removed: Vec<(HostIndex, Duration)>,
    pub(super) logs: nodes::Logs,
    pub(super) disks: Disks,
    queues: Queues,
    overwriting: Overwriting,
    /// The rule of Raft that a student has written, if the script has one.
    pub(super) trial: Option<Trial>,
    /// Whether all steps are over, and the simulation continues only for the verdict.
    pub(super) has_ended: bool,
    /// The end of the last step's recording.
    shown_until: Duration,
    pub(super) invariants: Invariants,
    /// The last time at which no election was overdue.
    pub(super) had_leader: Duration,
    /// The leader that a majority could reach at the last check, and its term.
    pub(super) stable_leader: Option<(HostIndex, u64)>,
    /// The nodes that have lost the end of their log, or their whole log.
    pub(super) truncated: BTreeSet<HostIndex>,
    /// The newest log file of each node before the last send, and the end of its data.
    pub(super) log_ends: BTreeMap<HostIndex, (PathBuf, u64)>,
    /// The first violation of each guarantee.
    pub(super) broken: Vec<BrokenGuarantee>,
    /// The simulator's own observations of the nodes. Present only if they are compared with the nodes' recordings.
    observer: Option<Observer>,
}

impl Scripted for LessonRunner {
    fn now(&self) -> Duration {
        self.cluster.now()
    }

    fn step(&mut self) -> anyhow::Result<()> {
        if self.disabled_rule == Some(Rule::CompareLogs) {
            self.overwriting.observe(&mut self.cluster, &mut self.faults);
        }
        let (_, ended) = self.cluster.step()?;
        determinism::advance(EPOCH + self.cluster.now());
        if let Some(observer) = &self.observer {
            observer.observe(&self.cluster);
        }
        self.invariants.check(&self.cluster, &self.truncated);
        self.faults.watch_votes(&mut self.cluster);
        self.disks.observe(&self.cluster, &self.faults);
        self.queues.observe(&self.cluster);
        if let Some(trial) = &mut self.trial {
            trial.observe(&self.cluster, self.has_ended)?;
        }
        if self.now().as_millis().is_multiple_of(MILLIS_BETWEEN_ELECTION_CHECKS) {
            self.check_elections();
            self.check_leader_stays();
        }
        if let Some((notes, _)) = self.waiting.as_mut().and_then(|(_, report)| report.try_recv().ok()) {
            self.notes.client = notes;
            self.waiting = None;
        }
        for (index, end) in ended {
            if end.cause == Cause::Removed {
                self.removed.push((index, self.cluster.now()));
            } else {
                let name = &self.cluster.host(index).name;
                self.invariants.report(Broken::NodeStopped, format!("{name} has stopped: {}", end.reason));
                self.faults.begin(HostFault::new(Kind::Kill, index), &mut self.cluster);
            }
        }
        Ok(())
    }
}

impl LessonRunner {
    /// Starts a cluster, and creates the queues of the lesson.
    pub(super) fn start(lesson: &Lesson, observer: Option<Observer>) -> anyhow::Result<LessonRunner> {
        run::watch_panics();
        let entry_limit =
            lesson.entries_per_message.map(|entry_limit| (Limit::EntriesInAnAppend, entry_limit.get().into()));
        zonemq_bug_injection::make_small(entry_limit.into_iter().collect());
        // Without jitter, a browser shows the same run as the program.
        let sim = run::simulation_with_jitter(lesson.seed, Duration::ZERO);
        let size = Size { zones: lesson.voters, ..Size::default() };
        let mut cluster = Cluster::start(
            sim,
            lesson.seed,
            size,
            // A lesson shows the one sync that Raft needs.
            Layout { takes_detours: lesson.takes_detours, sync_end_mark: false, ..Store::default().into() },
            1,
            Builds::Newest,
            world::recorder,
        );
        let (orders, history) = client::start(&mut cluster)?;
        let mut runner = LessonRunner {
            gates: cluster.fabric.add_gates(),
            cluster,
            orders,
            waiting: None,
            history,
            notes: Notes::of(lesson),
            faults: Faults::new(lesson.seed),
            timers: Timers::default(),
            disabled_rule: lesson.without,
            elections: lesson.elections,
            beginning: Beginning::default(),
            removed: Vec::new(),
            logs: nodes::Logs::default(),
            disks: Disks::default(),
            queues: Queues::default(),
            overwriting: Overwriting::default(),
            trial: None,
            has_ended: false,
            shown_until: Duration::ZERO,
            invariants: Invariants::default(),
            had_leader: Duration::ZERO,
            stable_leader: None,
            truncated: BTreeSet::new(),
            log_ends: BTreeMap::new(),
            broken: Vec::new(),
            observer,
        };
        runner.pass(QUIET_AFTER)?;
        runner.evaluate(&Check::Converged)?.map_err(|seen| anyhow!("the cluster does not start: {seen}"))?;
        runner.notes.note_leader(&runner.views());
        // The standard queue is always created, because a new step of a script must not change the earlier ones.
        let queues: BTreeSet<Queue> = lesson.queues.iter().copied().chain([Queue::Standard]).collect();
        runner.create_queues(queues.into_iter().collect())?;
        runner.pass(PAUSE)?;
        let now = runner.now();
        // This reads the logs before a node can be down.
        nodes::recorded(&mut runner, now.saturating_sub(MARGIN), now)?;
        runner.shown_until = now;
        let committed = runner.views().iter().map(|node| node.committed).max();
        runner.gates.pass_entries_until(committed.unwrap_or(0));
        runner.pass(MARGIN)?;
        runner.invariants.hidden_entries = runner.applied_by_leader();
        Ok(runner)
    }

    /// Carries out a step, and returns its recording.
    pub(super) fn run_step(&mut self, step: &Step, number: usize) -> anyhow::Result<RecordedStep<Recording>> {
        if self.now() > QUIET_AFTER + MAX_SCRIPT {
            bail!(BadScript(format!(
                "a script takes at most {} simulated minutes: remove some steps",
                MAX_SCRIPT.as_secs() / 60
            )));
        }
        self.notes.begin(&step.act, &self.views());
        if !step.act.messages().is_empty() {
            self.note_log_ends();
        }
        let is_held = self.gates.is_holding();
        let start = self.now().saturating_sub(if is_held { LEAD_IN } else { MARGIN });
        let shown_from = self.shown_until;
        let before = self.notes.client.clone();
        let was_waiting = self.waiting.is_some();
        let done = self.perform(step)?;
        let seen = self.result(step, done)?;
        let is_brief = self.is_brief(&step.act);
        self.shown_until = self.now() + if is_brief { MOMENT } else { PAUSE };
        let (mut recording, snapshots) = nodes::recorded(self, start, self.shown_until)?;
        if is_held {
            nodes::show_from(&mut recording, micros(shown_from.saturating_sub(start)));
        }
        let held = self.held();
        if !is_brief {
            self.pass(MARGIN)?;
        }
        self.note_violations(Some(number));
        let mut after = self.notes.client.clone();
        let is_answered = was_waiting && after.sent.len() > before.sent.len() && step.act.messages().is_empty();
        let answer = is_answered.then(|| after.describe_last_send());
        after.sent.extend(self.waiting.iter().map(|(sent, _)| sent.clone()));
        let restarts = self.overwriting.take_restart_report();
        let requests = client::requests(&before, after, start);
        Ok(RecordedStep {
            missed: seen.is_err() && !matches!(step.check, Check::Done),
            seen: [Some(seen.unwrap_or_else(|seen| seen)), answer, restarts]
                .into_iter()
                .flatten()
                .collect::<Vec<_>>()
                .join(" "),
            start: micros(start),
            sends: requests.sent,
            receives: requests.asked,
            changes: requests.changes,
            held,
            snapshots,
            queues: self.queues.marks(&recording, start),
            written_commits: self.trial.as_ref().map_or_else(Vec::new, |trial| trial.commits(&recording, start)),
            recording,
        })
    }

    /// Waits for the result of a step. The inner result describes it, and is `Ok` if the step expects it.
    fn result(&mut self, step: &Step, done: Performed) -> anyhow::Result<Result<String, String>> {
        Ok(match (done, &step.check) {
            (Performed::Failed(why), check) if !matches!(check, Check::ReceiveFailed) => Err(why),
            (Performed::Described(description), Check::Done) => Ok(description),
            (_, Check::Done) => {
                self.show_consequences(&step.act)?;
                let seen = self.notes.describe(&step.act, &self.views());
                Ok(match step.act {
                    Action::AddNode => seen + WHEN_NEW_NODES_VOTE,
                    _ => seen,
                })
            }
            (_, check) => {
                if let Check::NoLeader = check {
                    self.show_consequences(&step.act)?;
                }
                // If a rule of Raft is switched off, describe what happened instead of the unmet expectation.
                self.evaluate(check)?.map_err(|missed| match self.disabled_rule {
                    None => missed,
                    Some(_) => self.notes.describe(&step.act, &self.views()),
                })
            }
        })
    }

    /// Gives the client a task, after it has finished a send that is still waiting.
    fn order(&mut self, task: Task) -> anyhow::Result<Report> {
        self.until(TIMEOUT, |runner| runner.waiting.is_none())?;
        let (done, report) = oneshot::channel();
        self.orders.send((task, done)).map_err(|_| anyhow!("the client has ended"))?;
        Ok(report)
    }

    /// Lets the client carry out a task.
    pub(super) fn ask(&mut self, task: Task) -> anyhow::Result<Result<(), CallError>> {
        let mut report = self.order(task)?;
        let end = self.cluster.now() + TIMEOUT;
        while self.cluster.now() < end {
            if let Ok((notes, result)) = report.try_recv() {
                self.notes.client = notes;
                return Ok(result);
            }
            self.step()?;
        }
        bail!("the client is not done in time")
    }

    /// Lets the client send a message via this node, and waits for the answer only for a moment.
    pub(super) fn begin_send(
        &mut self,
        task: Task,
        (queue, body): (Queue, &str),
        through: u64,
    ) -> anyhow::Result<Performed> {
        let report = self.order(task)?;
        let sent = Sent {
            queue: queue.name().to_owned(),
            body: body.to_owned(),
            through,
            answer: Answer::Waiting,
            began: self.now(),
            ended: self.now(),
        };
        self.waiting = Some((sent, report));
        Ok(if self.until(MOMENT, |runner| runner.waiting.is_none())? {
            Performed::Done
        } else {
            Performed::Described(format!("the client of “{body}” waits for an answer."))
        })
    }

    pub(super) fn expected_within(&self) -> Duration {
        if self.disabled_rule.is_none() && self.trial.is_none() { EXPECTED_WITHIN } else { SHORT_WAIT }
    }

    /// Waits until the check is fulfilled. The inner result says what was seen, in both cases.
    fn evaluate(&mut self, check: &Check) -> anyhow::Result<Result<String, String>> {
        let end = self.cluster.now() + self.expected_within();
        loop {
            let is_timed_out = self.cluster.now() > end;
            // The leader of a new term writes some entries. The step waits for them, so that its text agrees with its
            // replay.
            let is_early = matches!(check, Check::Converged) && !self.is_quiet() && !is_timed_out;
            if !is_early && let Some(seen) = self.notes.evaluate(check, &self.views()).settle(is_timed_out) {
                return Ok(seen);
            }
            self.step()?;
        }
    }

    /// Whether all nodes follow one leader, and none has an entry that is not applied everywhere.
    pub(super) fn is_quiet(&self) -> bool {
        self.cluster.is_settled(&self.removed.iter().map(|(host, _)| *host).collect())
    }

    /// All nodes as they describe themselves, without those that the cluster has removed.
    fn views(&self) -> Vec<NodeView> {
        let voters = self.cluster.voters();
        let leaving = self.notes.leaving;
        let hosts = self.cluster.indexes().filter(|index| {
            let id = self.cluster.host(*index).id;
            id != 0 && (voters.contains(&id) || leaving != Some(id))
        });
        let view = |index: HostIndex| {
            let id = self.cluster.host(index).id;
            let status = self.cluster.status(index);
            NodeView {
                id,
                votes: voters.contains(&id),
                role: status.map_or_else(String::new, |status| status.role.as_str().to_owned()),
                term: status.map_or(0, |status| status.term),
                committed: status.map_or(0, |status| status.committed_index),
                applied: status.map_or(0, |status| status.applied_index),
            }
        };
        hosts.map(view).collect()
    }

    /// Whether a node is cut off from all others.
    fn is_isolated(&self, id: u64) -> bool {
        let hosts = self.cluster.hosts_of(&[id]);
        self.faults.any(|fault| hosts.iter().any(|host| fault.isolates(*host)))
    }

    /// The followers that vote and are not cut off, the last one first.
    pub(super) fn followers(&self) -> Vec<u64> {
        let views = self.views().into_iter().rev();
        let followers = views.filter(|node| node.role == "follower" && node.votes && !self.is_isolated(node.id));
        followers.map(|node| node.id).collect()
    }

    /// The nodes to send requests to, unless the step names one.
    pub(super) fn contacts(&self, via: Option<u64>) -> anyhow::Result<Contacts> {
        let former = via.unwrap_or(self.notes.former);
        let mut others = self.views();
        others.retain(|node| via.is_none() && !self.is_isolated(node.id));
        let address = |id| Some(self.cluster.host(*self.cluster.hosts_of(&[id]).first()?).api);
        Contacts::choose(former, &others, address)
            .with_context(|| BadScript(format!("n{former} has not joined the cluster yet")))
    }

    /// Fails if the nodes' recordings differ from the simulator's own observations.
    pub(super) fn check_recording(&mut self) -> anyhow::Result<()> {
        let Some(observer) = self.observer.clone() else {
            return Ok(());
        };
        let end = self.cluster.now();
        let start = end.saturating_sub(KEPT);
        let (mut recording, _) = nodes::recorded(self, start, end)?;
        for rpc in &mut recording.rpcs {
            rpc.sent += micros(start);
            rpc.received = rpc.received.map(|at| at + micros(start));
        }
        nodes::compare(&recording, &mut observer.seen())
    }

    /// The nodes that belonged to the cluster at this time or later.
    pub(super) fn members_since(&self, start: Duration) -> Vec<HostIndex> {
        let is_gone = |index: &HostIndex| {
            let mut removed = self.removed.iter();
            removed.any(|(removed, at)| removed == index && *at < start)
        };
        self.cluster.indexes().filter(|index| !is_gone(index)).collect()
    }
}
