//! The simulator as an operator. While clients send and groups move, it destroys nodes for good. Then it does only what
//! the diagnosis says, until the cluster is whole. No claim of the diagnosis may be false, and no message may be lost of
//! which a committed copy has survived.

mod advice;
mod application;
mod backups;
mod claims;
mod ledger;
mod move_task;
mod recoveries;

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::Context;
use rand::RngExt;
use rand::seq::{IndexedRandom, SliceRandom};
use zonemq_admin::diagnosis::NextStep;
use zonemq_faults::LinkRule;
use zonemq_faults::Passage;
use zonemq_raft::GroupId;

use super::operator::Operator;
use crate::cluster::{Crash, HostIndex};
use crate::invariants::Invariants;
use crate::script::Scripted;
use crate::world::SimRandom;
use application::{Application, Received};
pub(super) use backups::check_backups;
use ledger::Ledger;
use recoveries::Recoveries;

const ZONES: [&str; 3] = ["a", "b", "c"];
/// After this time, no node remembers a leader that is gone, and every group that can has elected another.
const NOTICED_WITHIN: Duration = Duration::from_secs(5);

/// The state of one run of the check `outage` or `backup`.
struct Outage {
    operator: Operator,
    random: SimRandom,
    ledger: Ledger,
    application: Application,
    /// Nodes that run, but that neither the others nor the operator can reach.
    cut_off: Vec<HostIndex>,
    recoveries: Recoveries,
    /// The log of the run, for the report of a violation.
    story: Vec<String>,
    violations: Vec<String>,
}

/// Returns the violations.
pub(super) fn check(seed: u64) -> anyhow::Result<Vec<String>> {
    let random = SimRandom::new(seed, "outage");
    // Only with six nodes and few groups can some groups keep serving when all nodes of another group are destroyed.
    let fails_by_group = seed.is_multiple_of(3);
    let (queue_groups, per_zone) = random.draw(|rng| {
        if fails_by_group {
            return (rng.random_range(2..=3), 2);
        }
        ([0, 1, 6, 6][rng.random_range(0..4)], 1 + u8::from(rng.random_ratio(1, 8)))
    });
    let first: fn(&mut Outage) -> anyhow::Result<()> =
        if fails_by_group { Outage::destroy_a_group } else { Outage::grow_and_fail };
    Ok(Outage::begin(seed, random, per_zone, queue_groups)?.judge(|outage| {
        outage.send_for(1_000)?;
        first(outage)?;
        outage.follow_until_whole()?;
        outage.check_messages().map(drop)
    }))
}

impl Outage {
    fn begin(seed: u64, random: SimRandom, per_zone: u8, queue_groups: u32) -> anyhow::Result<Outage> {
        let mut operator = Operator::in_three_zones(seed, per_zone, queue_groups)?;
        let mut outage = Outage {
            ledger: Ledger::begin(&mut operator, queue_groups > 1 && seed % 2 == 1)?,
            application: Application::begin(&mut operator, seed)?,
            operator,
            random,
            cut_off: Vec::new(),
            recoveries: Recoveries::default(),
            story: Vec::new(),
            violations: Vec::new(),
        };
        outage.note(&format!("{} nodes with {queue_groups} queue groups", 3 * per_zone));
        Ok(outage)
    }

    /// Runs a script. Returns the violations, followed by the log of the run.
    fn judge(mut self, script: impl FnOnce(&mut Outage) -> anyhow::Result<()>) -> Vec<String> {
        if let Err(error) = script(&mut self) {
            self.violations.push(format!("liveness: {error:#}"));
        }
        self.take_invariants();
        if !self.violations.is_empty() {
            self.violations.append(&mut self.story);
        }
        self.violations
    }

    /// Drains all queues of the whole cluster. Returns the messages of the application.
    fn check_messages(&mut self) -> anyhow::Result<Vec<Received>> {
        let (received, lost) = self.application.check(&mut self.operator)?;
        self.violations.extend(lost);
        let lost = self.ledger.check(&mut self.operator)?;
        self.violations.extend(lost);
        Ok(received)
    }

    fn grow_and_fail(&mut self) -> anyhow::Result<()> {
        let first = self.operator.cluster.hosts.len();
        for number in first..self.random.draw(|rng| rng.random_range(first..=9)) {
            let host = self.operator.add_node(ZONES[number % 3])?;
            self.note(&format!("{} joins", self.name(host)));
        }
        // Moves begin at once, and end after five seconds or more.
        self.send_for(8_000)?;
        match self.random.draw(|rng| rng.random_range(0..10)) {
            0 => self.cut_off_for_a_while()?,
            1 | 2 if self.restore_backup()? => {}
            _ => self.destroy_some(8)?,
        }
        if self.random.draw(|rng| rng.random_ratio(1, 4)) {
            self.follow_one_step()?;
            self.send_for(7_000)?;
            self.destroy_some(2)?;
        }
        Ok(())
    }

    /// Lets clients send for a random time, up to this many milliseconds.
    fn send_for(&mut self, millis: u64) -> anyhow::Result<()> {
        let time = Duration::from_millis(self.random.draw(|rng| rng.random_range(0..=millis)));
        self.work_for(time, true)
    }

    /// Lets the application send requests to random nodes for this time. The ledger sends too if `with_ledger` is set.
    /// Requests are still under way when the time is over.
    fn work_for(&mut self, time: Duration, with_ledger: bool) -> anyhow::Result<()> {
        let end = self.operator.now() + time;
        while self.operator.now() < end {
            let hosts: Vec<HostIndex> = self.operator.cluster.running().collect();
            let (host, pause) = self.random.draw(|rng| (hosts.choose(rng).copied(), rng.random_range(1..100)));
            let host = host.unwrap_or(self.operator.contact);
            self.application.act(&self.operator, host);
            if with_ledger {
                self.ledger.send(&self.operator, host, &self.random);
            } else {
                self.application.add_permission(&self.operator, host);
            }
            for _ in 0..pause {
                self.operator.step()?;
                if with_ledger {
                    self.ledger.collect(&self.operator);
                }
            }
        }
        Ok(())
    }

    /// Chooses between one and `max_count` of the running nodes, but never all that have data.
    fn some_nodes(&self, max_count: usize) -> Vec<HostIndex> {
        let cluster = &self.operator.cluster;
        let mut hosts: Vec<HostIndex> = cluster.running().collect();
        self.random.draw(|rng| hosts.shuffle(rng));
        let has_data = |host: &HostIndex| cluster.status(*host).is_some_and(|it| it.applied_index > 0);
        if let Some(spared) = hosts.iter().position(has_data) {
            hosts.remove(spared);
        }
        // Few nodes are more likely than many.
        let count = self.random.draw(|rng| rng.random_range(1..=max_count).min(rng.random_range(1..=max_count) + 1));
        hosts.truncate(count);
        hosts
    }

    fn destroy_some(&mut self, max_count: usize) -> anyhow::Result<()> {
        let destroyed = self.some_nodes(max_count);
        // A recovery has a choice only if the logs that survive differ.
        let running = self.operator.cluster.running();
        let mut lagging: Vec<HostIndex> = running.filter(|it| !destroyed.contains(it)).collect();
        self.random.draw(|rng| {
            lagging.shuffle(rng);
            lagging.truncate(usize::from(rng.random_bool(0.8)));
        });
        self.destroy(destroyed, &lagging)
    }

    /// Destroys the nodes of one queue group, perhaps except one that lags.
    fn destroy_a_group(&mut self) -> anyhow::Result<()> {
        self.send_for(4_000)?;
        let mut groups = self.operator.groups();
        groups.retain(|it| *it != GroupId::CLUSTER);
        let group = self.random.draw(|rng| groups.choose(rng).copied());
        let group = group.context("there is no queue group")?;
        let mut hosts = self.operator.hosts_of(group);
        let spared = self.random.draw(|rng| {
            hosts.shuffle(rng);
            usize::from(rng.random_bool(0.5))
        });
        let destroyed = hosts.split_off(spared);
        self.destroy(destroyed, &hosts)
    }

    /// Each destroyed node stays away, or returns with an empty disk. The `lagging` nodes are stopped for a while
    /// beforehand, so that their logs fall behind.
    fn destroy(&mut self, destroyed: Vec<HostIndex>, lagging: &[HostIndex]) -> anyhow::Result<()> {
        for host in lagging {
            self.operator.cluster.crash(*host, Crash::Process);
            self.note(&format!("{} is stopped", self.name(*host)));
            self.send_for(3_000)?;
        }
        let share = self.random.draw(|rng| [0.0, 0.5, 1.0][rng.random_range(0..3)]);
        for host in destroyed {
            self.wipe(host);
            if self.random.draw(|rng| rng.random_bool(share)) && !self.operator.gone.contains(&host) {
                self.operator.cluster.restart(host);
                self.note(&format!("{} returns with an empty disk", self.name(host)));
            } else {
                self.operator.gone.insert(host);
                self.note(&format!("{} is destroyed", self.name(host)));
            }
        }
        self.operator.restart(lagging, Duration::ZERO)?;
        self.record_survivors()
    }

    fn wipe(&mut self, host: HostIndex) {
        self.operator.cluster.crash(host, Crash::Process);
        self.operator.disk(host).replace();
        self.operator.emptied.insert(host);
    }

    fn record_survivors(&mut self) -> anyhow::Result<()> {
        // Messages for the groups that have failed wait in channels. Messages that these groups accepted before the
        // failure leave the channels once the next delivery has timed out.
        self.work_for(NOTICED_WITHIN + Duration::from_secs(1), false)?;
        let violation = self.application.check_permissions(&self.operator);
        self.violations.extend(violation);
        // The logs and tools of a second cluster say nothing about the first.
        if let Some(step @ NextStep::Stop { nodes }) = self.diagnose()?.next_steps.first() {
            self.note(&step.to_string());
            self.stop(nodes);
            self.operator.pass(NOTICED_WITHIN)?;
        }
        self.ledger.forget_lost(&self.operator);
        self.application.record_survivors(&self.operator);
        self.check_tools()
    }

    /// Nodes that are only cut off look the same as destroyed ones.
    fn cut_off_for_a_while(&mut self) -> anyhow::Result<()> {
        self.cut_off = self.some_nodes(4);
        let names: Vec<String> = self.cut_off.iter().map(|host| self.name(*host)).collect();
        self.note(&format!("{names:?} are cut off"));
        self.operator.set_links(&self.cut_off, LinkRule::passing(Passage::Held));
        self.record_survivors()?;
        self.operator.set_links(&std::mem::take(&mut self.cut_off), LinkRule::default());
        self.operator.pass(NOTICED_WITHIN)
    }

    /// Makes the backup that the diagnosis advises, and restores it after all disks are lost. Returns `false` if no
    /// backup is advised now.
    fn restore_backup(&mut self) -> anyhow::Result<bool> {
        // Each new node must be a member in the backup.
        self.operator.pass(Duration::from_millis(500))?;
        let Some(backup) = self.diagnose()?.backup.filter(|it| it.at_once) else {
            return Ok(false);
        };
        let hosts = self.operator.cluster.hosts_of(&Vec::from_iter(backup.nodes));
        let mut copies = Vec::new();
        for host in &hosts {
            self.operator.cluster.crash(*host, Crash::Process);
            copies.push((*host, self.operator.disk(*host).durable()));
            self.note(&format!("{} is stopped for a backup", self.name(*host)));
        }
        let served = self.ledger.send_to_each_group(&mut self.operator);
        self.violations.extend(served.err().map(|error| format!("backup: it stops a group: {error:#}")));
        self.operator.restart(&hosts, Duration::ZERO)?;
        self.send_for(3_000)?;

        let all = self.operator.cluster.indexes().collect::<Vec<_>>();
        for host in &all {
            self.wipe(*host);
        }
        for (host, copy) in &copies {
            self.operator.disk(*host).roll_back(copy);
        }
        self.take_invariants();
        // The backup sets all groups back.
        self.operator.invariants = Invariants::default();
        self.operator.restart(&all, Duration::ZERO)?;
        self.note("all disks are lost, and the backup is restored");
        self.record_survivors()?;
        let missing: BTreeSet<GroupId> =
            self.operator.groups().into_iter().filter(|it| ledger::longest_log(&self.operator, *it).1 == 0).collect();
        if !missing.is_empty() {
            self.violations.push(format!("backup: it lacks {missing:?}"));
        }
        Ok(true)
    }

    /// Collects the broken invariants that no recovery until now explains.
    fn take_invariants(&mut self) {
        let invariants = &mut self.operator.invariants;
        invariants.check_states(&self.operator.cluster);
        invariants.violations.retain(|it| !self.recoveries.explain(it.kind));
        self.violations.extend(invariants.take_violations());
    }

    /// The running node with the most data, as an operator would choose it.
    fn best_node(&self) -> anyhow::Result<HostIndex> {
        let cluster = &self.operator.cluster;
        let running = cluster.indexes().filter(|host| !self.cut_off.contains(host));
        let best = running.filter_map(|host| Some((cluster.group(host)?.last_log_position(), host))).max();
        Ok(best.context("no node runs")?.1)
    }

    fn name(&self, host: HostIndex) -> String {
        format!("n{}", self.operator.cluster.host(host).id)
    }

    fn note(&mut self, what: &str) {
        tracing::info!(what, "operator");
        self.story.push(format!("  {:6.1} s  {what}", self.operator.now().as_secs_f64()));
    }
}
