//! Destroys disks. A node with peers gets its data back from them, and a single node starts empty.

use std::collections::BTreeSet;

use zonemq_lessons::Queue;
use zonemq_raft::GroupId;
use zonemq_scenario::{Kind, Target};

use super::actions::{FAULT_SHOWN, Performed};
use super::client::Task;
use super::faults::HostFault;
use super::nodes::Logs;
use super::runner::{LessonRunner, QUIET_AFTER};
use crate::cluster::HostIndex;
use crate::script::Scripted;

/// The initial state of the cluster, which is set up again if its only disk is destroyed.
#[derive(Debug, Default)]
pub(super) struct Beginning {
    /// The last entry before the queues were created.
    entries: u64,
    queues: Vec<Queue>,
    /// Whether the only disk was destroyed, and its node has not started since.
    is_lost: bool,
}

impl LessonRunner {
    /// Creates the queues of the lesson.
    pub(super) fn create_queues(&mut self, queues: Vec<Queue>) -> anyhow::Result<()> {
        self.beginning = Beginning { entries: self.applied_by_leader(), queues: queues.clone(), is_lost: false };
        Ok(self.ask(Task::Create(queues, self.contacts(None)?.former.1))??)
    }

    /// If a single node has started with an empty disk, creates its queues again, as its operator would.
    pub(super) fn recreate_queues(&mut self) -> anyhow::Result<()> {
        if !self.beginning.is_lost || self.faults.any(|it| it.stopped().is_some()) {
            return Ok(());
        }
        self.invariants.forget(GroupId::CLUSTER);
        self.logs = Logs::default();
        self.until(QUIET_AFTER, |runner| runner.applied_by_leader() >= runner.beginning.entries)?;
        self.create_queues(self.beginning.queues.clone())
    }

    pub(super) fn applied_by_leader(&self) -> u64 {
        let leader = self.cluster.leader();
        let status = leader.and_then(|host| self.cluster.status(host));
        status.map_or(0, |status| status.applied_index)
    }

    /// Whether a majority of the logs stays intact if these are damaged as well.
    pub(super) fn survives_damage_of(&self, hosts: impl Iterator<Item = HostIndex>) -> bool {
        let damaged: BTreeSet<HostIndex> = hosts.chain(self.truncated.iter().copied()).collect();
        // Only a running node knows the voters.
        let voters = match self.cluster.voters().len() {
            0 => self.cluster.initial_nodes(),
            known => known,
        };
        2 * damaged.len() < voters
    }

    pub(super) fn destroy_disks(&mut self, who: &Target) -> anyhow::Result<Performed> {
        let hosts = self.resolve(who);
        if hosts.is_empty() {
            return Ok(Performed::no_target());
        }
        let is_single = self.cluster.hosts.len() == 1;
        if !is_single && !self.survives_damage_of(hosts.iter().copied()) {
            let why =
                "no cluster survives the loss of most of its disks, so a script destroys only those of a minority.";
            return Ok(Performed::Failed(why.to_owned()));
        }
        self.beginning.is_lost = is_single;
        let mut sentences = Vec::new();
        for host in hosts {
            self.truncated.insert(host);
            self.faults.begin(HostFault::new(Kind::DiskReplaced, host), &mut self.cluster);
            sentences.push(format!("{} has lost its disk", self.cluster.host(host).name));
        }
        self.pass(FAULT_SHOWN)?;
        Ok(Performed::Described(sentences.join("; ") + "."))
    }
}
