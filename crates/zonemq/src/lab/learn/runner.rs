//! Runs a lesson on the local cluster, and evaluates the checks of its steps.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use zonemq_admin::responses::Role;
use zonemq_lessons::{Check, EntryNode, LEAST_NODES, Lesson, NodeView, Notes};
use zonemq_workload::{Contacts, LessonClient, Names, Stopwatch};
use zonemq_world::real::{RealWorld, Tcp};
use zonemq_world::{Random, World};

use crate::client::status::{self, ClusterStatus};
use crate::failure::Failure;
use crate::lab::fault;
use crate::lab::fault::Workarounds;
use crate::local::cluster::{Cluster, DataFolder, LocalNode};
use crate::options::DataArgs;

const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// How long to wait for the result of a step. An election takes half a second, and much longer on a busy machine.
const TIMEOUT: Duration = Duration::from_secs(20);

/// The cluster of a lesson, with notes on its state.
pub(super) struct LessonRunner {
    pub(super) data: DataArgs,
    folder: DataFolder,
    cluster: Cluster,
    pub(super) client: LessonClient<Tcp>,
    pub(super) notes: Notes,
    /// The number of the first fault, until it is undone.
    pub(super) first_fault: Option<u64>,
    pub(super) workarounds: Workarounds,
}

impl LessonRunner {
    /// Uses the learner's cluster if all nodes run and no fault is active, and creates the queues of the lesson.
    pub(super) async fn start(data: &DataArgs, lesson: &Lesson) -> Result<LessonRunner, Failure> {
        let (folder, cluster) = DataFolder::existing(&data.data)?;
        let world = RealWorld::new();
        let began = Instant::now();
        let names = Names {
            account: cluster.service.account.clone(),
            region: cluster.service.region.clone(),
            prefix: format!("learn-{:08x}-", world.random().next_u64() >> 32),
        };
        let stopwatch = Stopwatch::new(move || began.elapsed());
        let credentials = cluster.credentials(&folder)?;
        let mut runner = LessonRunner {
            data: data.clone(),
            client: LessonClient::new(world.network().clone(), credentials, names, stopwatch),
            folder,
            cluster,
            notes: Notes::of(lesson),
            first_fault: None,
            workarounds: Workarounds { leave_slow_zones: false, take_detours: lesson.takes_detours },
        };
        runner.check(lesson).await?;
        runner.notes.note_leader(&runner.views().await?);
        let contacts = runner.contacts().await?;
        let created = runner.client.create_queues(&lesson.queues, contacts.former.1);
        created.await.context("the queues cannot be created")?;
        Ok(runner)
    }

    /// Fails unless the cluster is ready for the lesson.
    async fn check(&self, lesson: &Lesson) -> Result<(), Failure> {
        let count = self.cluster.nodes.len();
        if count < LEAST_NODES {
            return Err(Failure::Usage(format!("a lesson needs {LEAST_NODES} nodes, and this cluster has {count}")));
        }
        let status = self.status().await?;
        if !status.queue_groups.is_empty() {
            return Err(Failure::usage(
                "lessons show one Raft group, and this cluster has queue groups: start another one with --data",
            ));
        }
        if status.nodes.iter().any(|node| node.role.is_none()) || !fault::active(&self.data).await?.is_empty() {
            return Err(Failure::usage(
                "a lesson needs a cluster without faults, in which all nodes run: `zonemq status` and `zonemq \
                 fault status` show its state, `zonemq up` starts it, and `zonemq fault heal` repairs it",
            ));
        }
        let voters = status.nodes.iter().filter(|node| node.votes()).count();
        if let Some(nodes) = lesson.nodes
            && (voters, count) != (nodes, nodes)
        {
            return Err(Failure::Usage(format!(
                "this lesson needs a cluster of {nodes} nodes that all vote, and in this one {voters} of \
                 {count} do: replace it with `zonemq up --fresh`, or start another one with --data"
            )));
        }
        Ok(())
    }

    async fn status(&self) -> anyhow::Result<ClusterStatus> {
        let cluster = Cluster { nodes: self.nodes(), ..self.cluster.clone() };
        status::collect(&self.folder, &cluster).await
    }

    /// All nodes as they describe themselves.
    pub(super) async fn views(&self) -> anyhow::Result<Vec<NodeView>> {
        let status = self.status().await?;
        let nodes = status.nodes.into_iter().map(|node| NodeView {
            id: node.id,
            votes: node.votes(),
            role: node.role.map_or("", Role::as_str).to_owned(),
            term: node.term.unwrap_or(0),
            committed: node.committed_index.unwrap_or(0),
            applied: node.applied_index.unwrap_or(0),
        });
        Ok(nodes.collect())
    }

    /// The current nodes: a lesson can add and remove some.
    fn nodes(&self) -> Vec<LocalNode> {
        let now = self.folder.load().ok().flatten();
        now.map_or_else(|| self.cluster.nodes.clone(), |now| now.nodes)
    }

    /// Chooses the node to replace: the oldest that is not the leader. The first node stays, because clients usually
    /// connect to it.
    pub(super) async fn note_leaving(&mut self) -> anyhow::Result<()> {
        let status = self.status().await?;
        let leader = status.leader();
        let voters = status.nodes.iter().filter(|node| node.votes());
        let others = voters.map(|node| node.id).filter(|id| Some(*id) != leader);
        let first = status.nodes.first().map(|node| node.id);
        self.notes.leaving = others.filter(|id| Some(*id) != first).min();
        Ok(())
    }

    /// Checks the result of a step, and waits for it if necessary. The sentence says what was seen, in both cases.
    pub(super) async fn evaluate(&self, check: &Check) -> anyhow::Result<Result<String, String>> {
        let deadline = Instant::now() + TIMEOUT;
        loop {
            let outcome = self.notes.evaluate(check, &self.views().await?);
            if let Some(seen) = outcome.settle(Instant::now() > deadline) {
                return Ok(seen);
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// The address of the node for a request, which the learner can use too.
    pub(super) fn api(&self, through: EntryNode) -> Option<SocketAddr> {
        let is_former = |node: &LocalNode| self.notes.former == node.id;
        let nodes = self.nodes();
        let wanted = |node: &&LocalNode| is_former(node) == (through == EntryNode::FormerLeader);
        nodes.iter().find(wanted).map(|node| node.api)
    }

    /// The nodes to send requests to.
    pub(super) async fn contacts(&self) -> anyhow::Result<Contacts> {
        let nodes = self.nodes();
        let views = self.views().await?;
        ensure!(views.iter().any(|node| !node.role.is_empty()), "no node responds");
        let address = |id| Some(nodes.iter().find(|node| node.id == id)?.api);
        Contacts::choose(self.notes.former, &views, address).context("no node has an address")
    }

    /// Undoes all faults, and deletes the queues of the lesson.
    pub(super) async fn clean_up(mut self) -> Result<(), Failure> {
        fault::heal_quietly(&self.data).await?;
        let contacts = self.contacts().await?;
        let deleted = self.client.delete_queues(contacts.other.1).await;
        deleted.context("the queues of the lesson cannot be deleted")?;
        Ok(())
    }
}
