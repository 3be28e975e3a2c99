//! The simulated cluster of a lesson: carries out its steps, and judges the result.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context, anyhow, bail};
use tokio::sync::{mpsc, oneshot};
use zonemq_history::{Verdict, judge};
use zonemq_lessons::{BrokenGuarantee, Check, Lesson, NodeView, Notes, Queue, RecordedStep, Step};
use zonemq_recording::{KEPT, Recording, micros};
use zonemq_scenario::{Kind, Size, Store};
use zonemq_sim_determinism as determinism;
use zonemq_workload::{CallError, Contacts, Recorder};

use super::client::{self, Order, Task};
use super::faults::{Faults, HostFault};
use super::{BadScript, nodes};
use crate::builds::Builds;
use crate::cluster::{Cluster, HostIndex};
use crate::invariants::Invariants;
use crate::observer::Observer;
use crate::run;
use crate::script::Scripted;
use crate::world::{self, EPOCH};

/// After this time, the nodes have agreed on their rules, and nothing happens any more without a client.
const QUIET_AFTER: Duration = Duration::from_secs(8);
/// The longest script. It bounds the time and the memory of a run.
const MAX_SCRIPT: Duration = Duration::from_mins(5);
/// Maximum time for the requests of a step.
const TIMEOUT: Duration = Duration::from_secs(40);
/// How long a step waits for its expected result.
const EXPECTED_WITHIN: Duration = Duration::from_secs(20);
/// The longest wait for a result that may never come: after a repair, or without a rule.
pub(super) const SHORT_WAIT: Duration = Duration::from_secs(3);
/// What is recorded before and after a step.
const MARGIN: Duration = Duration::from_millis(50);
/// Time for the followers to learn of the last commit, before the next step.
const PAUSE: Duration = Duration::from_millis(100);

/// The cluster of a lesson, with notes on its state.
pub(super) struct LessonRunner {
    pub(super) cluster: Cluster,
    orders: mpsc::UnboundedSender<Order>,
    history: Recorder,
    pub(super) notes: Notes,
    pub(super) faults: Faults,
    has_all_rules: bool,
    /// Nodes that the cluster has removed, and when.
    removed: Vec<(HostIndex, Duration)>,
    pub(super) logs: nodes::Logs,
    invariants: Invariants,
    /// The first violation of each guarantee.
    broken: Vec<BrokenGuarantee>,
    /// What the simulator sees of the nodes, if that is compared with their recordings.
    observer: Option<Observer>,
}

impl Scripted for LessonRunner {
    fn now(&self) -> Duration {
        self.cluster.now()
    }

    fn step(&mut self) -> anyhow::Result<()> {
        let (_, ended) = self.cluster.step()?;
        determinism::advance(EPOCH + self.cluster.now());
        if let Some(observer) = &self.observer {
            observer.look(&self.cluster);
        }
        self.invariants.check(&self.cluster, &BTreeSet::new());
        self.faults.watch_votes(&mut self.cluster);
        for (index, end) in ended {
            if end.was_removed() {
                self.removed.push((index, self.cluster.now()));
            } else {
                let name = &self.cluster.host(index).name;
                self.invariants.violations.push(format!(
                    "a node goes on: {name} has stopped: {}",
                    end.reason
                ));
                self.faults
                    .begin(HostFault::new(Kind::Kill, index), &mut self.cluster);
            }
        }
        Ok(())
    }
}

impl LessonRunner {
    /// Starts a cluster, and creates the queues of the lesson.
    pub(super) fn enter(
        lesson: &Lesson,
        observer: Option<Observer>,
    ) -> anyhow::Result<LessonRunner> {
        run::watch_panics();
        let sim = run::simulation(lesson.seed);
        let (size, store) = (Size::default(), Store::default());
        let mut cluster = Cluster::start(
            sim,
            lesson.seed,
            size,
            store.into(),
            1,
            Builds::Newest,
            world::recorder,
        );
        let (orders, history) = client::start(&mut cluster)?;
        let mut runner = LessonRunner {
            cluster,
            orders,
            history,
            notes: Notes::default(),
            faults: Faults::new(lesson.seed),
            has_all_rules: lesson.without.is_none(),
            removed: Vec::new(),
            logs: nodes::Logs::default(),
            invariants: Invariants::default(),
            broken: Vec::new(),
            observer,
        };
        runner.pass(QUIET_AFTER)?;
        runner
            .evaluate(&Check::Converged)?
            .map_err(|seen| anyhow!("the cluster does not start: {seen}"))?;
        runner.notes.note_leader(&runner.views());
        // Always the standard queue too: a new step of a script must not change the earlier ones.
        let queues: BTreeSet<Queue> = lesson
            .queues
            .iter()
            .copied()
            .chain([Queue::Standard])
            .collect();
        runner.ask(Task::Create(
            queues.into_iter().collect(),
            runner.contacts(None)?.former.1,
        ))??;
        runner.pass(PAUSE)?;
        let now = runner.now();
        // This reads the logs before a node can be down.
        nodes::recorded(&mut runner, now.saturating_sub(MARGIN), now)?;
        runner.pass(MARGIN)?;
        Ok(runner)
    }

    /// Carries out a step, and returns its recording.
    pub(super) fn take(
        &mut self,
        step: &Step,
        number: usize,
    ) -> anyhow::Result<RecordedStep<Recording>> {
        if self.now() > QUIET_AFTER + MAX_SCRIPT {
            bail!(BadScript(format!(
                "a script takes at most {} simulated minutes: remove some steps",
                MAX_SCRIPT.as_secs() / 60
            )));
        }
        self.notes.begin(&step.act, &self.views());
        let (start, before) = (self.now().saturating_sub(MARGIN), self.notes.client.clone());
        let performed = self.perform(step)?;
        let seen = match (performed, &step.check) {
            (Err(why), _) => Err(why),
            (Ok(()), Check::Done) => {
                self.let_happen(&step.act)?;
                Ok(self.notes.describe(&step.act, &self.views()))
            }
            (Ok(()), check) => self.evaluate(check)?.map_err(|missed| {
                // Without a rule, it matters what happened, and not what is missing.
                if self.has_all_rules {
                    missed
                } else {
                    self.notes.describe(&step.act, &self.views())
                }
            }),
        };
        let recording = nodes::recorded(self, start, self.now() + PAUSE)?;
        self.pass(MARGIN)?;
        self.note_violations(Some(number));
        let requests = client::requests(&before, self.notes.client.clone(), start);
        Ok(RecordedStep {
            missed: seen.is_err() && !matches!(step.check, Check::Done),
            seen: seen.unwrap_or_else(|seen| seen),
            start: micros(start),
            sends: requests.sent,
            receives: requests.asked,
            changes: requests.changes,
            recording,
        })
    }

    /// Lets the client carry out a task.
    pub(super) fn ask(&mut self, task: Task) -> anyhow::Result<Result<(), CallError>> {
        let (done, mut result) = oneshot::channel();
        self.orders
            .send((task, done))
            .map_err(|_| anyhow!("the client has ended"))?;
        let end = self.cluster.now() + TIMEOUT;
        while self.cluster.now() < end {
            if let Ok((notes, result)) = result.try_recv() {
                self.notes.client = notes;
                return Ok(result);
            }
            self.step()?;
        }
        bail!("the client is not done in time")
    }

    fn expected_within(&self) -> Duration {
        if self.has_all_rules {
            EXPECTED_WITHIN
        } else {
            SHORT_WAIT
        }
    }

    /// Waits until the check is fulfilled. The inner result says what was seen, in both cases.
    fn evaluate(&mut self, check: &Check) -> anyhow::Result<Result<String, String>> {
        let end = self.cluster.now() + self.expected_within();
        loop {
            let is_over = self.cluster.now() > end;
            // The leader of a new term writes some entries. What is said must be what is shown.
            let is_early = matches!(check, Check::Converged) && !self.is_quiet() && !is_over;
            if !is_early
                && let Some(seen) = self.notes.evaluate(check, &self.views()).settle(is_over)
            {
                return Ok(seen);
            }
            self.step()?;
        }
    }

    /// Whether all nodes follow one leader, and none has an entry that is not applied everywhere.
    pub(super) fn is_quiet(&self) -> bool {
        self.cluster
            .is_settled(&self.removed.iter().map(|(host, _)| *host).collect())
    }

    fn note_violations(&mut self, step: Option<usize>) {
        self.invariants.check_states(&self.cluster);
        let panics = run::panics()
            .into_iter()
            .map(|panic| format!("panic: {panic}"));
        for text in self.invariants.violations.clone().into_iter().chain(panics) {
            let (guarantee, evidence) = text.split_once(": ").unwrap_or((&text, ""));
            self.note_broken(guarantee, evidence.trim_end_matches(" (group 0)"), step);
        }
    }

    fn note_broken(&mut self, guarantee: &str, evidence: &str, step: Option<usize>) {
        if self.broken.iter().all(|known| known.guarantee != guarantee) {
            self.broken.push(BrokenGuarantee {
                guarantee: guarantee.to_owned(),
                evidence: evidence.to_owned(),
                step,
            });
        }
    }

    /// Heals all faults, drains the queues, and returns the guarantees that were broken since the start.
    pub(super) fn judge(mut self) -> anyhow::Result<Vec<BrokenGuarantee>> {
        self.faults.end(&mut self.cluster, |_| true);
        self.until(self.expected_within(), LessonRunner::is_quiet)?;
        let mut drained = Err(CallError::Failed("no node leads".to_owned()));
        // After a long isolation, the nodes can need several elections.
        for _ in 0..3 {
            self.until(TIMEOUT / 4, |runner| runner.cluster.leader().is_some())?;
            let leader = self.cluster.leader().map(|host| self.cluster.host(host).id);
            if drained.is_err() && leader.is_some() {
                drained = self.ask(Task::Drain(self.contacts(leader)?))?;
            }
        }
        if let Verdict::Violated(_, violations) = judge(&self.history.history()?) {
            for violation in violations {
                self.note_broken(violation.invariant.as_str(), &violation.story, None);
            }
        }
        if let Err(error) = drained {
            self.note_broken(
                "liveness",
                &format!("the queues cannot be drained after all faults were healed: {error}"),
                None,
            );
        }
        self.note_violations(None);
        Ok(self.broken)
    }

    /// All nodes as they describe themselves, without those that the cluster has removed.
    fn views(&self) -> Vec<NodeView> {
        let voters = self.cluster.voters();
        let left = self.notes.leaving;
        let hosts = self.cluster.indexes().filter(|index| {
            let id = self.cluster.host(*index).id;
            id != 0 && (voters.contains(&id) || left != Some(id))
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
    fn is_away(&self, id: u64) -> bool {
        self.cluster
            .hosts_of(&[id])
            .into_iter()
            .any(|host| self.faults.has(HostFault::new(Kind::Isolate, host)))
    }

    /// The followers that vote and are not cut off, the last one first.
    pub(super) fn followers(&self) -> Vec<u64> {
        let views = self.views().into_iter().rev();
        let followers =
            views.filter(|node| node.role == "follower" && node.votes && !self.is_away(node.id));
        followers.map(|node| node.id).collect()
    }

    /// The nodes to send requests to, unless the step names one.
    pub(super) fn contacts(&self, via: Option<u64>) -> anyhow::Result<Contacts> {
        let former = via.unwrap_or(self.notes.former);
        let mut others = self.views();
        others.retain(|node| via.is_none() && !self.is_away(node.id));
        let address = |id| {
            Some(
                self.cluster
                    .host(*self.cluster.hosts_of(&[id]).first()?)
                    .api,
            )
        };
        Contacts::choose(former, &others, address)
            .with_context(|| BadScript(format!("n{former} has not joined the cluster yet")))
    }

    /// Fails if what the nodes have recorded is not what the simulator has seen of them.
    pub(super) fn check_recording(&mut self) -> anyhow::Result<()> {
        let Some(observer) = self.observer.clone() else {
            return Ok(());
        };
        let end = self.cluster.now();
        let start = end.saturating_sub(KEPT);
        let mut recording = nodes::recorded(self, start, end)?;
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
        self.cluster
            .indexes()
            .filter(|index| !is_gone(index))
            .collect()
    }
}
