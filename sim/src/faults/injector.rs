//! Injects each fault of the plan at its time, undoes it, and restarts nodes that no fault keeps down.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::time::Duration;

use rand::RngExt;
use rand::seq::SliceRandom;
use zonemq_recording::micros;
use zonemq_report::FaultHits;
use zonemq_scenario::{Fault, Kind, Network, Planned};
use zonemq_world::World;

use super::effects::{LinkFault, disk_faults, millis, whole, why_no_effect};
use super::file_damage::{FileDamages, NO_NODE_TO_DAMAGE};
use super::rollback::DiskHistories;
use crate::cluster::software::{Cause, End};
use crate::cluster::{Cluster, Crash, HostIndex};
use crate::world::SimRandom;
use crate::world::disk::{DiskFaults, PowerLoss};

/// Pause before a node that stopped by itself is restarted, like a supervisor.
pub(super) const SUPERVISOR_PAUSE: Duration = Duration::from_secs(1);

/// An event for the output and the report.
#[derive(Clone, Debug)]
pub(crate) struct LogLine {
    pub(crate) at: Duration,
    pub(crate) what: String,
}

/// An active fault.
#[derive(Debug)]
pub(super) struct Active {
    pub(super) number: usize,
    pub(super) kind: Kind,
    pub(super) hosts: Vec<HostIndex>,
    pub(super) until: Duration,
    pub(super) links: Vec<LinkFault>,
    pub(super) disk: DiskFaults,
    /// Hosts that must not run now.
    pub(super) down: Vec<HostIndex>,
    /// When this fault next restarts a node, in a restart storm or a rolling restart.
    next_restart: Option<Duration>,
    pause: Duration,
}

/// Injects and undoes faults.
#[derive(Debug)]
pub(crate) struct Injector {
    /// The simulated time at which the scenario began. The plan, `log` and `faults` count from there.
    pub(crate) origin: Option<Duration>,
    pub(super) waiting: VecDeque<Planned>,
    pub(super) active: Vec<Active>,
    pub(super) random: SimRandom,
    /// The time of the next restart by the supervisor.
    pub(super) restarts: BTreeMap<HostIndex, Duration>,
    /// Nodes whose durable data was destroyed. They may refuse to start.
    pub(super) destroyed: BTreeSet<HostIndex>,
    /// Nodes that refused to start.
    pub(super) refused: BTreeSet<HostIndex>,
    /// Nodes that remain down in the recovery phase.
    pub(super) dead: BTreeSet<HostIndex>,
    /// Nodes that are being removed from the cluster.
    pub(super) leaving: BTreeSet<HostIndex>,
    /// Whether the leader is killed at the next change of voters.
    pub(super) kills_leader_in_joint: bool,
    /// The number of nodes that were restarted with a new build when all faults ended.
    pub(super) last_upgrades: usize,
    pub(crate) log: Vec<LogLine>,
    /// The faults of the plan that were injected, for reports.
    pub(crate) faults: Vec<zonemq_report::Fault>,
    /// Kills and upgrades of nodes that are not in the plan, for reports.
    pub(crate) surprises: Vec<zonemq_report::Fault>,
    pub(crate) hits: FaultHits,
    pub(crate) violations: Vec<String>,
    pub(super) links_are_stale: bool,
    /// The properties of the links between zones, before any fault.
    pub(super) network: Network,
    /// Earlier states of disks, if one will be rolled back.
    pub(super) disk_histories: Option<DiskHistories>,
    pub(super) file_damages: FileDamages,
}

impl Injector {
    pub(crate) fn new(plan: Vec<Planned>, seed: u64, network: Network) -> Injector {
        let rolls_back_disk = |planned: &Planned| planned.fault.kind == Kind::DiskRolledBack;
        Injector {
            disk_histories: plan.iter().any(rolls_back_disk).then(DiskHistories::default),
            file_damages: FileDamages::new(&plan),
            origin: None,
            waiting: plan.into(),
            active: Vec::new(),
            random: SimRandom::new(seed, "faults"),
            restarts: BTreeMap::new(),
            destroyed: BTreeSet::new(),
            refused: BTreeSet::new(),
            dead: BTreeSet::new(),
            leaving: BTreeSet::new(),
            kills_leader_in_joint: false,
            last_upgrades: 0,
            log: Vec::new(),
            faults: Vec::new(),
            surprises: Vec::new(),
            hits: FaultHits::default(),
            violations: Vec::new(),
            links_are_stale: network != Network::default(),
            network,
        }
    }

    /// A simulated time on the scenario's clock.
    pub(crate) fn scenario_time(&self, now: Duration) -> Duration {
        now.saturating_sub(self.origin.unwrap_or(now))
    }

    /// Nodes that refuse to start with their data.
    pub(crate) fn refused(&self) -> &BTreeSet<HostIndex> {
        &self.refused
    }

    /// Nodes that will not be restarted.
    pub(crate) fn gone(&self) -> BTreeSet<HostIndex> {
        &self.refused | &self.dead
    }

    /// Nodes whose durable data was destroyed.
    pub(crate) fn destroyed(&self) -> &BTreeSet<HostIndex> {
        &self.destroyed
    }

    /// Injects and undoes faults that are due. `ended` are the nodes that stopped by themselves.
    pub(crate) fn step(&mut self, cluster: &mut Cluster, ended: Vec<(HostIndex, End)>) {
        let now = cluster.now();
        for (index, end) in ended {
            self.note_end(cluster, index, &end);
        }
        while let Some(origin) = self.origin
            && let Some(planned) = self.waiting.pop_front_if(|it| origin + it.at <= now)
        {
            self.begin(cluster, planned);
        }
        if let Some(disk_histories) = &mut self.disk_histories {
            disk_histories.save(cluster);
        }
        self.repeat_restarts(cluster, now);
        self.continue_damage(cluster);
        self.kill_leader_in_joint(cluster);
        let (expired, active) = std::mem::take(&mut self.active).into_iter().partition(|active| active.until <= now);
        self.active = active;
        let expired: Vec<Active> = expired;
        for fault in expired {
            self.end(cluster, &fault);
        }
        self.apply(cluster, now);
    }

    /// Schedules the restart of a node, like a supervisor.
    pub(super) fn start_later(&mut self, cluster: &Cluster, index: HostIndex) {
        self.restarts.insert(index, cluster.now() + SUPERVISOR_PAUSE);
    }

    pub(crate) fn note(&mut self, at: Duration, what: String) {
        tracing::info!(what, "fault");
        let at = self.scenario_time(at);
        self.log.push(LogLine { at, what });
    }

    fn note_end(&mut self, cluster: &Cluster, index: HostIndex, end: &End) {
        let now = cluster.now();
        let name = &cluster.host(index).name;
        self.note(now, format!("{name} gave up: {}", end.reason));
        cluster.coverage.add("node: gave up by itself", 1);
        if end.cause == Cause::Removed {
            cluster.coverage.add("node: removed", 1);
            if !self.leaving.contains(&index) {
                self.violations.push(format!("members: {name} was removed from the cluster, and nobody wanted that"));
            }
            self.dead.insert(index);
            return;
        }
        if end.cause == Cause::UnsupportedRules {
            let build = &cluster.host(index).build;
            if !build.is_downgraded() {
                self.violations
                    .push(format!("upgrade: {name} was left behind by rules that its build has never known"));
            }
            build.upgrade();
            self.start_later(cluster, index);
            return;
        }
        if end.cause != Cause::RefusedData || self.follow_advice(cluster, index) {
            self.start_later(cluster, index);
            return;
        }
        cluster.coverage.add("node: refused its damaged data", 1);
        self.refused.insert(index);
        if !self.destroyed.contains(&index) {
            let though = if self.damaged() == Some(index) {
                "its peers could repair its damaged file"
            } else {
                "nothing durable was taken from its disk"
            };
            self.violations.push(format!("durability: {name} refuses to start, though {though}: {}", end.reason));
        }
    }

    fn begin(&mut self, cluster: &mut Cluster, planned: Planned) {
        if planned.fault.kind.hits_workers() {
            return self.note_fault_of_workers(cluster, &planned);
        }
        let now = cluster.now();
        let Planned { number, lasts, fault, .. } = planned;
        let mut members = cluster.members();
        self.random.draw(|rng| members.nodes.shuffle(rng));
        // Empty if no node has this role at the moment.
        let targets = fault.target.nodes().resolve(&members);
        let mut hosts = cluster.hosts_of(&targets.unwrap_or_default());
        let mut why = format!("no node is {} at that moment", fault.target);
        if fault.kind.damages_a_file() && !hosts.is_empty() {
            hosts = Vec::from_iter(self.host_to_damage(cluster, hosts));
            NO_NODE_TO_DAMAGE.clone_into(&mut why);
        }
        self.name_fault(cluster, (number, lasts), &fault, &hosts);
        let kind = fault.kind.to_string();
        if hosts.is_empty() {
            return self.hits.miss(number, &kind, &why);
        }
        let links = self.links(cluster, &fault, &hosts, &members);
        // A fault without an effect still becomes active, because a second kill keeps a node down for longer.
        match why_no_effect(cluster, (fault.kind, lasts), &hosts, &links) {
            Some(why) => self.hits.miss(number, &kind, why),
            None => self.hits.hit(number),
        }
        cluster.coverage.add(&format!("fault: {kind}"), 1);
        self.activate(cluster, (number, now + lasts), &fault, hosts, links);
    }

    /// Makes a fault take effect on these hosts and links, under its number and until its end.
    #[expect(clippy::too_many_lines, reason = "one arm for each kind")]
    pub(super) fn activate(
        &mut self,
        cluster: &mut Cluster,
        (number, until): (usize, Duration),
        fault: &Fault,
        hosts: Vec<HostIndex>,
        links: Vec<LinkFault>,
    ) {
        let now = cluster.now();
        let mut active = Active {
            number,
            kind: fault.kind,
            links,
            disk: disk_faults(fault.kind, fault.amount),
            down: Vec::new(),
            next_restart: None,
            pause: millis(fault.amount),
            until,
            hosts,
        };
        self.links_are_stale |= !active.links.is_empty();
        match fault.kind {
            Kind::Kill => take_down(cluster, &mut active, Crash::Process),
            Kind::PowerLoss => {
                take_down(cluster, &mut active, Crash::Power(PowerLoss::LosesUnsynced));
            }
            Kind::TornPowerLoss => {
                take_down(cluster, &mut active, Crash::Power(PowerLoss::TearsUnsynced));
            }
            Kind::BitFlip => {
                take_down(cluster, &mut active, Crash::Process);
                for index in active.hosts.clone() {
                    if let Some(place) = cluster.host(index).world.disk().flip_bit() {
                        self.note(now, format!("a bit flipped in {place}"));
                        self.destroyed.insert(index);
                    }
                }
            }
            Kind::DiskReplaced => {
                self.random.draw(|rng| active.hosts.shuffle(rng));
                active.hosts.truncate(share(active.hosts.len(), fault.amount));
                take_down(cluster, &mut active, Crash::Process);
                for index in active.hosts.clone() {
                    cluster.host(index).world.disk().replace();
                    self.note(now, format!("the disk of {} is empty", cluster.host(index).name));
                    self.destroyed.insert(index);
                    // The data that the node refused to read is gone.
                    self.refused.remove(&index);
                }
            }
            Kind::DiskRolledBack => {
                take_down(cluster, &mut active, Crash::Process);
                self.roll_back(cluster, &active.hosts, active.pause);
            }
            kind if kind.damages_a_file() => self.begin_damage(cluster, &mut active),
            Kind::NodeReplaced => {
                self.replace(cluster, &mut active);
                if fault.amount <= 0.5 {
                    take_down(cluster, &mut active, Crash::Process);
                }
                self.links_are_stale = true;
            }
            Kind::NodeAdded => {
                self.add(cluster, &mut active, fault.amount);
                self.links_are_stale = true;
            }
            Kind::NodeRemoved => self.remove(cluster),
            Kind::AddressesChanged => {
                cluster.addresses.change_peer_port();
                active.hosts = cluster.indexes().collect();
                take_down(cluster, &mut active, Crash::Process);
                cluster.coverage.add("node: addresses changed", 1);
            }
            Kind::SmallDisk => {
                let mut free_bytes = whole(fault.amount);
                for index in &active.hosts {
                    cluster.host(*index).world.disk().limit_free_space(Some(free_bytes));
                    free_bytes *= 2;
                }
            }
            Kind::RestartStorm => active.next_restart = Some(now),
            Kind::RollingRestart => {
                active.hosts = cluster.indexes().collect();
                active.next_restart = Some(now);
            }
            Kind::MisdirectedWrite => {
                for index in active.hosts.clone() {
                    let disk = cluster.host(index).world.disk();
                    disk.set_faults(|faults| faults.misdirects_next_write = true);
                    self.destroyed.insert(index);
                }
            }
            Kind::ClockJump =>
            {
                #[expect(clippy::cast_possible_truncation, reason = "some days in milliseconds")]
                for index in &active.hosts {
                    cluster.host(*index).world.clock().jump(fault.amount as i64);
                    cluster.coverage.add("clock: jumps", 1);
                }
            }
            Kind::ClockDrift =>
            {
                #[expect(clippy::cast_possible_truncation, reason = "less than a million")]
                for index in &active.hosts {
                    let clock = cluster.host(*index).world.clock();
                    clock.drift(now, fault.amount as i64);
                    cluster.coverage.add("clock: drifts", 1);
                }
            }
            // The effects of other kinds are in `links` and `disk`.
            _ => {}
        }
        self.active.push(active);
    }

    pub(super) fn end(&mut self, cluster: &mut Cluster, fault: &Active) {
        self.note(cluster.now(), format!("[{}] {} is over", fault.number, fault.kind));
        self.links_are_stale |= !fault.links.is_empty();
        let now = micros(self.scenario_time(cluster.now()));
        let spans = self.faults.iter_mut();
        for span in spans.filter(|span| span.number == Some(fault.number)) {
            span.to = now;
        }
        match fault.kind {
            Kind::Kill if !fault.pause.is_zero() => {
                for index in &fault.hosts {
                    let delay = fault.pause.mul_f64(self.random.draw(RngExt::random::<f64>));
                    let at = cluster.now() + delay;
                    self.restarts.insert(*index, at);
                }
            }
            Kind::ClockJump | Kind::ClockDrift => {
                for index in &fault.hosts {
                    cluster.host(*index).world.clock().correct();
                }
            }
            Kind::SmallDisk => {
                for index in &fault.hosts {
                    cluster.host(*index).world.disk().limit_free_space(None);
                }
            }
            kind if kind.damages_a_file() => self.finish_damage(cluster),
            // The damage only has an effect when the node reads the data again.
            Kind::MisdirectedWrite => {
                for index in &fault.hosts {
                    let disk = cluster.host(*index).world.disk();
                    disk.set_faults(|faults| faults.misdirects_next_write = false);
                    cluster.crash(*index, Crash::Process);
                }
            }
            _ => {}
        }
    }

    fn repeat_restarts(&mut self, cluster: &mut Cluster, now: Duration) {
        for active in &mut self.active {
            if active.next_restart.is_none_or(|at| at > now) {
                continue;
            }
            active.next_restart = Some(now + active.pause);
            if active.kind == Kind::RestartStorm {
                // `apply` restarts these nodes in the same step.
                for index in &active.hosts {
                    cluster.crash(*index, Crash::Process);
                }
                continue;
            }
            active.down.clear();
            if active.hosts.is_empty() {
                active.next_restart = None;
            } else {
                let next = active.hosts.remove(0);
                cluster.crash(next, Crash::Process);
                active.down.push(next);
            }
        }
    }

    /// Applies the effects of all active faults, and restarts the nodes that nothing keeps down.
    pub(super) fn apply(&mut self, cluster: &mut Cluster, now: Duration) {
        self.apply_effects(cluster);
        for index in cluster.indexes() {
            self.restart_unless_kept_down(cluster, index, now);
            let host = cluster.host(index);
            cluster.fabric.set_closed(host.api, !host.is_up);
        }
    }

    pub(super) fn restart_unless_kept_down(&mut self, cluster: &mut Cluster, index: HostIndex, now: Duration) {
        let is_kept_down = self.active.iter().any(|it| it.down.contains(&index))
            || self.refused.contains(&index)
            || self.dead.contains(&index)
            || self.restarts.get(&index).is_some_and(|at| *at > now);
        if !is_kept_down {
            self.restarts.remove(&index);
            cluster.restart(index);
        }
    }
}

/// The given fraction of `total` nodes, rounded up to at least one.
#[expect(clippy::cast_precision_loss, reason = "a few nodes")]
fn share(total: usize, share: f64) -> usize {
    (1..total).find(|count| *count as f64 >= total as f64 * share).unwrap_or(total)
}

fn take_down(cluster: &mut Cluster, active: &mut Active, crash: Crash) {
    for index in &active.hosts {
        cluster.crash(*index, crash);
    }
    active.down.clone_from(&active.hosts);
}
