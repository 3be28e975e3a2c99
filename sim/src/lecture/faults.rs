//! The faults of lessons.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::Context;
use zonemq_lessons::{Check, Fault, Target};
use zonemq_recording::{Fault as RecordedFault, Recording, Role, RoleChange, micros};
use zonemq_world::faulty::{LinkRule, Passage};

use super::runner::LessonRunner;
use crate::cluster::{Cluster, Crash, HostIndex};
use crate::script::Scripted;
use crate::world::disk::PowerLoss;

/// How long machines have no power.
const WITHOUT_POWER: Duration = Duration::from_millis(1500);

/// An injected fault.
#[derive(Clone, Debug)]
struct Injected {
    words: String,
    from: Duration,
    to: Option<Duration>,
    /// The node whose links are cut.
    isolated: Option<HostIndex>,
    /// Machines without power, with their terms.
    dark: Vec<(HostIndex, u64)>,
}

/// All faults since the start of a lesson.
#[derive(Clone, Debug, Default)]
pub(super) struct Faults {
    all: Vec<Injected>,
    /// Nodes that are cut off.
    away: BTreeSet<u64>,
    /// The node whose answers to clients get lost.
    mute: Option<u64>,
}

/// Loses the answers of a node to clients, or lets them pass.
pub(super) fn lose_answers(node: u64, are_lost: bool, cluster: &Cluster) {
    let rule = if are_lost {
        LinkRule::passing(Passage::Swallowed)
    } else {
        LinkRule::default()
    };
    for host in cluster.hosts_of(&[node]) {
        for client in cluster.client_ips() {
            cluster.fabric.set(cluster.host(host).ip, client, rule);
        }
    }
}

impl Faults {
    /// Whether a node is cut off from the others.
    pub(super) fn is_away(&self, id: u64) -> bool {
        self.away.contains(&id)
    }

    /// The node whose answers to clients get lost.
    pub(super) fn answers_lost_by(&self) -> Option<u64> {
        self.mute
    }

    pub(super) fn inject(&mut self, fault: Fault, runner: &mut LessonRunner) -> anyhow::Result<()> {
        let leader = runner.notes.former;
        match fault {
            Fault::Kill { who } | Fault::Isolate { who } => {
                let node = match who {
                    Target::Leader => Some(leader),
                    Target::Follower => {
                        let mut followers = runner.followers().into_iter();
                        followers.find(|id| !self.is_away(*id))
                    }
                };
                let node = node.context("there is no follower")?;
                self.isolate(node, &runner.cluster);
                runner.notes.behind.get_or_insert(node);
            }
            Fault::SwapSides => {
                let follower = runner.notes.behind.context("no follower is cut off")?;
                self.isolate(leader, &runner.cluster);
                self.connect(follower, &runner.cluster);
            }
            Fault::LoseResponses => {
                self.mute = Some(leader);
                self.begin(format!("lose-responses n{leader}"), &runner.cluster);
            }
            Fault::PowerFailure { machines } => self.cut_power(machines, runner)?,
        }
        Ok(())
    }

    fn begin(&mut self, words: String, cluster: &Cluster) -> &mut Injected {
        self.all.push(Injected {
            words,
            from: cluster.now(),
            to: None,
            isolated: None,
            dark: Vec::new(),
        });
        let last = self.all.len() - 1;
        &mut self.all[last]
    }

    fn isolate(&mut self, id: u64, cluster: &Cluster) {
        self.away.insert(id);
        self.apply(cluster);
        let host = cluster.hosts_of(&[id]).first().copied();
        self.begin(format!("isolate n{id}"), cluster).isolated = host;
    }

    fn connect(&mut self, id: u64, cluster: &Cluster) {
        self.away.remove(&id);
        self.apply(cluster);
        let host = cluster.hosts_of(&[id]).first().copied();
        for fault in &mut self.all {
            if fault.to.is_none() && fault.isolated == host {
                fault.to = Some(cluster.now());
            }
        }
    }

    /// Cuts the links of all nodes that are away, and opens all others.
    fn apply(&self, cluster: &Cluster) {
        for one in &cluster.hosts {
            for other in &cluster.hosts {
                let is_cut = self.is_away(one.id) || self.is_away(other.id);
                let rule = if is_cut && one.id != other.id {
                    LinkRule::passing(Passage::Held)
                } else {
                    LinkRule::default()
                };
                cluster.fabric.set(one.ip, other.ip, rule);
            }
        }
    }

    /// Undoes all faults.
    pub(super) fn mend(&mut self, cluster: &Cluster) {
        self.away.clear();
        self.apply(cluster);
        if let Some(node) = self.mute.take() {
            lose_answers(node, false, cluster);
        }
        for fault in &mut self.all {
            fault.to.get_or_insert(cluster.now());
        }
    }

    /// Cuts the power of some machines, the leader's first, and returns it.
    fn cut_power(&mut self, machines: usize, runner: &mut LessonRunner) -> anyhow::Result<()> {
        let mut ids = vec![runner.notes.former];
        ids.extend(runner.followers());
        ids.truncate(machines);
        ids.sort_unstable();
        let hosts = runner.cluster.hosts_of(&ids);
        let names: Vec<String> = ids.iter().map(|id| format!("n{id}")).collect();
        let dark = hosts.iter().map(|host| {
            let status = runner.cluster.status(*host);
            (*host, status.map_or(0, |status| status.term))
        });
        let dark = dark.collect();
        let words = format!("power failure on {}", names.join(", "));
        self.begin(words, &runner.cluster).dark = dark;
        for host in &hosts {
            let crash = Crash::Power(PowerLoss::LosesUnsynced);
            runner.cluster.crash(*host, crash);
        }
        if machines == 1 {
            runner.look(&Check::NewLeader)?;
        }
        runner.pass(WITHOUT_POWER)?;
        for host in hosts {
            runner.cluster.restart(host);
        }
        if let Some(fault) = self.all.last_mut() {
            fault.to = Some(runner.cluster.now());
        }
        Ok(())
    }

    /// Adds all faults to a recording that begins at `start`.
    pub(super) fn add_to(&self, recording: &mut Recording, start: Duration, cluster: &Cluster) {
        let at = |time: Duration| micros(time.saturating_sub(start));
        let names: Vec<String> = recording
            .nodes
            .iter()
            .map(|node| node.name.clone())
            .collect();
        let place = |host: HostIndex| {
            let name = &cluster.host(host).name;
            names.iter().position(|known| known == name)
        };
        for fault in &self.all {
            if fault.to.is_some_and(|to| to < start) {
                continue;
            }
            let cut = fault.isolated.and_then(&place).map(|node| {
                let others = 0..recording.nodes.len();
                let others = others.filter(move |other| *other != node);
                others.flat_map(move |other| [(node, other), (other, node)])
            });
            recording.faults.push(RecordedFault {
                words: fault.words.clone(),
                cut: cut.into_iter().flatten().collect(),
                from: at(fault.from),
                to: fault.to.map(at),
            });
            let dark = fault.dark.iter();
            recording.roles.extend(dark.filter_map(|(host, term)| {
                Some(RoleChange {
                    at: at(fault.from),
                    node: place(*host)?,
                    role: Role::Down,
                    term: *term,
                })
            }));
        }
        recording.roles.sort_by_key(|change| change.at);
    }
}
