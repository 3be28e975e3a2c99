//! The best health that a cluster can have under the active faults.

use zonemq_history::event::Health;
use zonemq_scenario::Kind;

use super::injector::Injector;
use crate::cluster::Cluster;

impl Injector {
    /// The state that the cluster reaches once it has settled.
    pub(crate) fn best_health(&self, cluster: &Cluster) -> Health {
        if cluster.hosts.iter().any(|host| !host.is_up) {
            return Health::Faulty;
        }
        match &self.active[..] {
            [] => Health::Healthy,
            [only] if matches!(only.kind, Kind::Bridge | Kind::Ring) => Health::Connected,
            _ => Health::Faulty,
        }
    }

    /// Counts the beginnings and ends of faults, and the upgrades after them.
    pub(crate) fn changes(&self) -> usize {
        2 * self.faults.len() - self.active.len() + self.last_upgrades
    }
}
