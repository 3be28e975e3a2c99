//! The simulated cluster of a lesson, and its client.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context, anyhow, bail};
use serde_json::{Value, json};
use tokio::sync::{mpsc, oneshot};
use zonemq_lessons::{
    Action, Answer, Check, ClientNotes, Lesson, NodeView, Notes, Outcome, Queue, RecordedReceive,
    RecordedSend, RecordedStep, Sent, Step,
};
use zonemq_recording::{KEPT, Recording, micros};
use zonemq_scenario::{Size, Store};
use zonemq_sim_determinism as determinism;
use zonemq_workload::{Contacts, LessonClient, Names, Stopwatch};

use super::faults::{Faults, lose_answers};
use super::nodes;
use crate::builds::Builds;
use crate::cluster::{Cluster, HostIndex};
use crate::joining::{JoinRequest, request_change};
use crate::observer::Observer;
use crate::run;
use crate::script::Scripted;
use crate::world::{self, EPOCH, SimNetwork};

/// With this seed, clients need not sign.
const SEED: u64 = 1;
/// After this time, the nodes have agreed on their rules, and nothing happens any more without a client.
const QUIET_AFTER: Duration = Duration::from_secs(8);
/// Maximum time for a step.
const TIMEOUT: Duration = Duration::from_secs(40);
/// What is recorded before and after a step.
const MARGIN: Duration = Duration::from_millis(50);
/// Time between a fault and the message that is sent "at the same moment".
const FAULT_LEAD: Duration = Duration::from_millis(5);
/// Time between two steps.
const PAUSE: Duration = Duration::from_millis(500);

/// A task for the client.
enum Task {
    Connect(SocketAddr),
    Create(&'static [Queue], SocketAddr),
    Perform(Action, Contacts),
    /// A request of the operator for a membership change.
    Change(SocketAddr, Value),
}

type Order = (Task, oneshot::Sender<Result<ClientNotes, String>>);

/// The cluster of a lesson, with notes on its state.
pub(super) struct LessonRunner {
    pub(super) cluster: Cluster,
    orders: mpsc::UnboundedSender<Order>,
    pub(super) notes: Notes,
    faults: Faults,
    /// Nodes that the cluster has removed, and when.
    removed: Vec<(HostIndex, Duration)>,
    /// What the simulator sees of the nodes.
    observer: Observer,
}

impl Scripted for LessonRunner {
    fn now(&self) -> Duration {
        self.cluster.now()
    }

    fn step(&mut self) -> anyhow::Result<()> {
        let (_, ended) = self.cluster.step()?;
        determinism::advance(EPOCH + self.cluster.now());
        self.observer.look(&self.cluster);
        for (index, end) in ended {
            if !end.was_removed() {
                bail!("a node has stopped: {}", end.reason);
            }
            self.removed.push((index, self.cluster.now()));
        }
        Ok(())
    }
}

impl LessonRunner {
    /// Starts a cluster, and creates the queues of the lesson.
    pub(super) fn enter(lesson: &Lesson, observer: Observer) -> anyhow::Result<LessonRunner> {
        run::watch_panics();
        let sim = run::simulation(SEED);
        let (size, store) = (Size::default(), Store::default());
        let mut cluster = Cluster::start(
            sim,
            SEED,
            size,
            store.into(),
            1,
            Builds::Newest,
            world::recorder,
        );
        let (orders, waiting) = mpsc::unbounded_channel();
        let host = cluster.clients().first().context("no host for clients")?;
        let (name, network) = (host.name.clone(), SimNetwork::new(&cluster.fabric, host.ip));
        let client = LessonClient::new(
            network.clone(),
            cluster.credentials.clone(),
            Names::default(),
            Stopwatch::new(world::elapsed),
        );
        cluster.sim.client(name, async move {
            serve(client, network, waiting).await;
            Ok(())
        });
        let mut runner = LessonRunner {
            cluster,
            orders,
            notes: Notes::default(),
            faults: Faults::default(),
            removed: Vec::new(),
            observer,
        };
        runner.pass(QUIET_AFTER)?;
        runner.look(&Check::Converged)?;
        runner.notes.note_leader(&runner.views());
        let contacts = runner.contacts()?;
        runner.ask(Task::Create(lesson.queues, contacts.former.1))?;
        runner.pass(PAUSE)?;
        Ok(runner)
    }

    /// Carries out a step, and returns its recording. Fails if it has not shown what it should.
    pub(super) fn take(&mut self, step: &Step) -> anyhow::Result<RecordedStep<Recording>> {
        let views = self.views();
        if let Action::Fault { .. } = step.act {
            self.notes.note_leader(&views);
        }
        self.notes.note_committed(&views);
        let began = self.cluster.now();
        let (sent, asked) = (self.notes.client.sent.len(), self.notes.client.asked.len());
        self.perform(&step.act)?;
        let mut seen = self.look(&step.check)?;
        if let Check::Converged = step.check {
            // The leader of a new term writes some entries. What is said must be what is shown.
            while !self.is_quiet() {
                self.step()?;
            }
            seen = self.look(&step.check)?;
        }
        let (start, now) = (began.saturating_sub(MARGIN), self.cluster.now());
        let recording = nodes::recorded(self, start, now + MARGIN)?;
        let sends = self.notes.client.sent[sent..].iter();
        let sends = sends.map(|sent| recorded_send(sent, start)).collect();
        let receives = self.notes.client.asked[asked..].iter();
        let receives = receives.map(|asked| RecordedReceive {
            through: asked.through,
            bodies: asked.bodies.clone(),
            began: micros(asked.began.saturating_sub(start)),
            ended: micros(asked.ended.saturating_sub(start)),
        });
        let receives = receives.collect();
        self.pass(PAUSE)?;
        Ok(RecordedStep {
            seen,
            sends,
            receives,
            recording,
        })
    }

    fn perform(&mut self, act: &Action) -> anyhow::Result<()> {
        match act {
            Action::Fault { fault, .. } => {
                let mut faults = std::mem::take(&mut self.faults);
                let injected = faults.inject(*fault, self);
                self.faults = faults;
                injected?;
                // A client notices nothing for a moment.
                self.pass(FAULT_LEAD)?;
            }
            Action::Heal => self.faults.mend(&self.cluster),
            Action::AddNode => {
                let zone = self.cluster.new_zone();
                self.cluster.join(zone, JoinRequest::Stay);
            }
            Action::ReplaceNode => {
                let followers = self.followers();
                // The first node stays, because clients usually connect to it.
                let old = followers.into_iter().find(|id| *id != 1);
                let old = old.context("no node can be replaced")?;
                self.notes.leaving = Some(old);
                let change = json!({ "action": "replace", "node": old });
                let at = self.contacts()?.former.1;
                self.ask(Task::Change(at, change))?;
            }
            _ => {}
        }
        let contacts = self.contacts()?;
        if let Some(node) = self.faults.answers_lost_by() {
            // A connection needs answers as well. Only those to requests get lost.
            lose_answers(node, false, &self.cluster);
            self.ask(Task::Connect(contacts.former.1))?;
            lose_answers(node, true, &self.cluster);
        }
        self.notes.client = self.ask(Task::Perform(*act, contacts))?;
        Ok(())
    }

    /// Lets the client carry out a task.
    fn ask(&mut self, task: Task) -> anyhow::Result<ClientNotes> {
        let (done, mut result) = oneshot::channel();
        let sent = self.orders.send((task, done));
        sent.map_err(|_| anyhow!("the client has ended"))?;
        let end = self.cluster.now() + TIMEOUT;
        while self.cluster.now() < end {
            if let Ok(notes) = result.try_recv() {
                return notes.map_err(|why| anyhow!("the client failed: {why}"));
            }
            self.step()?;
        }
        bail!("the client is not done in time")
    }

    /// Waits until the check is fulfilled. Returns what was seen.
    pub(super) fn look(&mut self, check: &Check) -> anyhow::Result<String> {
        let end = self.cluster.now() + TIMEOUT;
        loop {
            match self.notes.look(check, &self.views()) {
                Outcome::Seen(words) => return Ok(words),
                Outcome::Missed(words) => bail!("it does not show what it says: {words}"),
                Outcome::NotYet(words) if self.cluster.now() > end => {
                    bail!("it does not show what it says in time: {words}")
                }
                Outcome::NotYet(_) => self.step()?,
            }
        }
    }

    /// Whether no node has an entry that is not applied everywhere.
    fn is_quiet(&self) -> bool {
        let hosts = self.members_since(self.cluster.now());
        let statuses = hosts.into_iter().map(|host| self.cluster.status(host));
        let positions = statuses
            .map(|status| status.map(|status| (status.last_log_index, status.applied_index)));
        let positions: Vec<_> = positions.collect();
        positions.iter().all(|position| {
            position.is_some_and(|(last, applied)| last == applied) && *position == positions[0]
        })
    }

    /// All nodes as they describe themselves, without those that the cluster has removed.
    pub(super) fn views(&self) -> Vec<NodeView> {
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

    /// The followers that vote and are not cut off, the last one first.
    pub(super) fn followers(&self) -> Vec<u64> {
        let views = self.views().into_iter().rev();
        let followers = views.filter(|node| node.role == "follower" && node.votes);
        let is_away = |id: &u64| self.faults.is_away(*id);
        followers
            .map(|node| node.id)
            .filter(|id| !is_away(id))
            .collect()
    }

    /// The nodes to send requests to.
    fn contacts(&self) -> anyhow::Result<Contacts> {
        let at = |id: u64| {
            let hosts = self.cluster.hosts_of(&[id]).into_iter();
            let mut hosts = hosts.map(|index| (id, self.cluster.host(index).api));
            hosts.next()
        };
        let former = self.notes.former;
        let views = self.views();
        let is_other = |node: &&NodeView| {
            !node.role.is_empty() && node.id != former && !self.faults.is_away(node.id)
        };
        let other = views.iter().find(is_other).and_then(|node| at(node.id));
        let former = at(former).context("there was no leader")?;
        Ok(Contacts {
            former,
            other: other.unwrap_or(former),
        })
    }

    /// Fails if what the nodes have recorded is not what the simulator has seen of them.
    pub(super) fn check_recording(&mut self) -> anyhow::Result<()> {
        let end = self.cluster.now();
        let start = end.saturating_sub(KEPT);
        let mut recording = nodes::recorded(self, start, end)?;
        for rpc in &mut recording.rpcs {
            rpc.sent += micros(start);
            rpc.received = rpc.received.map(|at| at + micros(start));
        }
        nodes::compare(&recording, &mut self.observer.seen())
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

    /// Completes a recording with what only the simulator knows.
    pub(super) fn complete(&self, recording: &mut Recording, start: Duration) {
        self.faults.add_to(recording, start, &self.cluster);
    }
}

fn recorded_send(sent: &Sent, start: Duration) -> RecordedSend {
    let at = |time: Duration| micros(time.saturating_sub(start));
    RecordedSend {
        queue: sent.queue.clone(),
        body: sent.body.to_owned(),
        through: sent.through,
        answer: match &sent.answer {
            Answer::Acknowledged => "acknowledged".to_owned(),
            Answer::Unknown => "unknown".to_owned(),
            Answer::Refused(why) => why.clone(),
        },
        began: at(sent.began),
        ended: at(sent.ended),
    }
}

/// Carries out the tasks of the client on its host.
async fn serve(
    mut client: LessonClient<SimNetwork>,
    network: SimNetwork,
    mut orders: mpsc::UnboundedReceiver<Order>,
) {
    while let Some((task, done)) = orders.recv().await {
        let result = match task {
            Task::Connect(at) => client.connect(at).await,
            Task::Create(queues, at) => client.create_queues(queues, at).await,
            Task::Perform(act, contacts) => client.perform(&act, contacts).await,
            Task::Change(at, change) => {
                let changed = request_change(&network, at, &change).await;
                if let Err(error) = changed {
                    let _ = done.send(Err(error.to_string()));
                    continue;
                }
                Ok(())
            }
        };
        let notes = result.map(|()| client.notes.clone());
        // Nobody waits any more after a timeout.
        let _ = done.send(notes.map_err(|error| error.to_string()));
    }
    // Otherwise, the simulation would end with the client.
    std::future::pending::<()>().await;
}
