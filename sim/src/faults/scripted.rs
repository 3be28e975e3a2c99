//! Faults that a script begins and ends itself. No plan has their times, and no supervisor restarts nodes.

use std::time::Duration;

use zonemq_scenario::{Cut, Fault, Kind, Network};
use zonemq_world::World;

use super::injector::Injector;
use crate::cluster::{Cluster, HostIndex};
use crate::world::disk::PowerLoss;

impl Injector {
    /// An injector without a plan.
    pub(crate) fn for_script(seed: u64) -> Injector {
        Injector::new(Vec::new(), seed, Network::default())
    }

    /// Injects a fault whose target is resolved to this host, until [`Injector::undo`] gets its number.
    pub(crate) fn inject(
        &mut self,
        cluster: &mut Cluster,
        number: usize,
        (fault, cut): (&Fault, Cut),
        host: HostIndex,
    ) {
        self.network.cut = Some(cut);
        if fault.kind == Kind::PowerLoss && !cluster.host(host).is_up {
            // The writes of a process that has crashed before are still in the memory of its machine.
            let disk = cluster.host(host).world.disk();
            disk.lose_power(PowerLoss::LosesUnsynced);
        }
        let links = self.links(cluster, fault, &[host], &cluster.members());
        self.activate(cluster, (number, Duration::MAX), fault, vec![host], links);
        self.links_are_stale = true;
        self.apply_effects(cluster);
    }

    /// Undoes the faults with these numbers, and restarts their nodes unless another fault keeps them down.
    pub(crate) fn undo(&mut self, cluster: &mut Cluster, numbers: &[usize]) {
        let ended = self.active.extract_if(.., |it| numbers.contains(&it.number));
        for fault in ended.collect::<Vec<_>>() {
            self.end(cluster, &fault);
            for host in fault.down {
                self.restart_unless_kept_down(cluster, host, cluster.now());
            }
        }
        self.links_are_stale = true;
        self.apply_effects(cluster);
    }
}
