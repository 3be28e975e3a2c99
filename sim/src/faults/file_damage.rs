//! Faults that stop a node, and then damage one of its files.

use std::collections::BTreeMap;
use std::ops::Range;
use std::time::Duration;

use rand::RngExt;
use rand::seq::IndexedRandom;
use zonemq_faults::{LinkRule, Passage};
use zonemq_raft::CopyState;
use zonemq_scenario::{Kind, Planned};
use zonemq_world::World;

use super::injector::{Active, Injector};
use crate::cluster::{Cluster, Crash, HostIndex};
use crate::world::disk::{DiskFaults, PowerLoss};

pub(super) const NO_NODE_TO_DAMAGE: &str =
    "its target is not running with a complete log, or another node has lost data";

/// With `--sync-end-mark off`, a node need not notice the loss of writes that became durable within this time before a crash.
const UNNOTICED_LOSS_WINDOW: Duration = Duration::from_millis(100);
/// After a start or a fault of its disk, a node has this time to record the end of its log.
const CATCH_UP: Duration = Duration::from_secs(1);

/// The state of the faults that damage files, during a run.
#[derive(Debug, Default)]
pub(super) struct FileDamages {
    is_planned: bool,
    /// The only node that is damaged in this run. Damage to data that is rarely read can stay unrepaired for long, so
    /// there is no moment from which a second node could safely follow.
    damaged: Option<HostIndex>,
    /// Whether the damaged node has lost a full segment, or the header of one. Only then may it ask for an empty data
    /// folder.
    may_refuse: bool,
    stopping: Option<Stopping>,
    /// The latest period in which each node was down, or its disk was slow or failing.
    impaired: BTreeMap<HostIndex, Range<Duration>>,
}

/// A node that is damaged as soon as it has stopped.
#[derive(Clone, Copy, Debug)]
struct Stopping {
    host: HostIndex,
    kind: Kind,
    power_cut_at: Duration,
}

impl FileDamages {
    pub(super) fn new(plan: &[Planned]) -> FileDamages {
        FileDamages { is_planned: plan.iter().any(|it| it.fault.kind.damages_a_file()), ..FileDamages::default() }
    }

    /// If the node crashes now, it need not notice the loss of writes that became durable after this time.
    fn window_start(&self, cluster: &Cluster, host: HostIndex) -> Duration {
        let now = cluster.now();
        let impaired = self.impaired.get(&host).filter(|it| now < it.end + CATCH_UP);
        // The sync of the end mark may have to wait for the previous sync.
        let window = UNNOTICED_LOSS_WINDOW + 2 * cluster.host(host).world.disk().extra_sync_time();
        impaired.map_or(now, |it| it.start).saturating_sub(window)
    }
}

impl Injector {
    /// The node with a damaged file. Unlike a [destroyed](Injector::destroyed) one, it must start and repair itself.
    pub(crate) fn damaged(&self) -> Option<HostIndex> {
        self.file_damages.damaged
    }

    /// If a node is right to refuse its data, empties its disk, as its error message advises. Returns whether the node
    /// was right.
    pub(super) fn follow_advice(&mut self, cluster: &Cluster, host: HostIndex) -> bool {
        let is_justified = self.damaged() == Some(host) && self.file_damages.may_refuse;
        if is_justified {
            cluster.host(host).world.disk().replace();
            self.destroyed.insert(host);
            let name = &cluster.host(host).name;
            self.note(cluster.now(), format!("the operator empties the disk of {name}"));
        }
        is_justified
    }

    /// Chooses one of these hosts whose damage the cluster must survive.
    pub(super) fn host_to_damage(&self, cluster: &Cluster, mut hosts: Vec<HostIndex>) -> Option<HostIndex> {
        if self.active.iter().any(|it| it.kind.damages_a_file()) {
            return None;
        }
        let replicas = cluster.replicas();
        hosts.retain(|host| {
            let mut harmed = self.destroyed.iter().chain(&self.file_damages.damaged);
            let mut host_replicas = replicas.iter().filter(|(at, _)| at == host);
            cluster.group(*host).is_some()
                && harmed.all(|it| it == host)
                && host_replicas.all(|(_, it)| it.status().copy == CopyState::Complete)
        });
        self.random.draw(|rng| hosts.choose(rng).copied())
    }

    /// Begins to stop the node: by a power cut, by a power cut after its network has failed, or by an orderly stop.
    pub(super) fn begin_damage(&mut self, cluster: &Cluster, active: &mut Active) {
        let host = active.hosts[0];
        let now = cluster.now();
        let power_cut_at = match self.random.draw(|rng| rng.random_range(0..3)) {
            0 => now,
            1 => {
                // The network fails first. Otherwise, the end of a busy log would always be within the window.
                let target = vec![cluster.host(host).ip];
                let all: Vec<_> = cluster.node_ips().chain(cluster.client_ips()).collect();
                active.links = vec![(all, target, LinkRule::passing(Passage::Held))];
                self.links_are_stale = true;
                now + self.random.draw(|rng| rng.random_range(UNNOTICED_LOSS_WINDOW..2 * UNNOTICED_LOSS_WINDOW))
            }
            _ => {
                cluster.begin_shutdown(host);
                // Requests can hold up the stop for longer than the fault lasts.
                active.until.saturating_sub(UNNOTICED_LOSS_WINDOW)
            }
        };
        active.down = vec![host];
        self.file_damages.stopping = Some(Stopping { host, kind: active.kind, power_cut_at });
    }

    /// Tracks which nodes are impaired, and damages a file once the target has stopped. Call this in each step.
    pub(super) fn continue_damage(&mut self, cluster: &mut Cluster) {
        if !self.file_damages.is_planned {
            return;
        }
        let now = cluster.now();
        for host in cluster.indexes() {
            cluster.host(host).world.disk().record_confirmed_writes();
            let impairs = |it: &Active| it.hosts.contains(&host) && it.disk != DiskFaults::default();
            if cluster.group(host).is_none() || self.active.iter().any(impairs) {
                let period = self.file_damages.impaired.entry(host).or_insert(now..now);
                if period.end + CATCH_UP <= now {
                    period.start = now;
                }
                period.end = now;
            }
        }
        let is_due =
            |it: Stopping| it.power_cut_at <= now || cluster.has_shut_down(it.host) || !cluster.host(it.host).is_up;
        if self.file_damages.stopping.is_some_and(is_due) {
            self.finish_damage(cluster);
        }
    }

    /// Cuts the power of the node that is stopping, if there is one, and damages a file.
    pub(super) fn finish_damage(&mut self, cluster: &mut Cluster) {
        let Some(Stopping { host, kind, .. }) = self.file_damages.stopping.take() else {
            return;
        };
        let is_orderly = cluster.has_shut_down(host);
        let spared_after = if is_orderly || cluster.layout.sync_end_mark {
            Duration::MAX
        } else {
            self.file_damages.window_start(cluster, host)
        };
        let (crash, stop) = if is_orderly {
            (Crash::Process, "an orderly stop")
        } else {
            (Crash::Power(PowerLoss::TearsUnsynced), "a power cut")
        };
        cluster.crash(host, crash);
        let disk = cluster.host(host).world.disk();
        // A process that has ended leaves its unsynced writes in the memory of its machine.
        disk.lose_power(PowerLoss::TearsUnsynced);
        let before = disk.segments();
        let damage = disk.damage_a_file(kind, spared_after);
        let after = disk.segments();
        self.file_damages.may_refuse |= before.iter().rev().skip(1).any(|it| !after.contains(it));
        if damage.is_some() {
            self.file_damages.damaged = Some(host);
        }
        let damage = damage.as_deref().unwrap_or("no data is old enough to be damaged");
        let name = &cluster.host(host).name;
        self.note(cluster.now(), format!("after {stop} of {name}, {damage}"));
    }
}
