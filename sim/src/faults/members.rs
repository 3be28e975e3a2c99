//! Faults that add, replace and remove nodes, and kill the leader during a membership change.

use rand::RngExt;
use zonemq_scenario::Kind;

use super::effects::quality;
use super::injector::{Active, Injector};
use crate::cluster::joining::JoinRequest;
use crate::cluster::{Cluster, Crash, HostIndex};

/// Maximum number of nodes that join, because each host makes each step slower.
const MAX_NEW_NODES: usize = 4;
/// Probability per millisecond, so that the leader is killed at any point of the change.
const KILL_PROBABILITY: f64 = 0.3;

impl Injector {
    /// A new machine replaces one of the fault's targets.
    pub(super) fn replace(&mut self, cluster: &mut Cluster, active: &mut Active) {
        let is_leaving = |index: &HostIndex| self.leaving.contains(index);
        active.hosts.retain(|index| !is_leaving(index));
        active.hosts.truncate(1);
        // One of the initial nodes must stay, because clients only know these.
        let initial_nodes = cluster.initial_nodes();
        let leaving_nodes = (0..initial_nodes).filter(|index| is_leaving(&HostIndex(*index)));
        let is_last = leaving_nodes.count() + 1 >= initial_nodes;
        if is_last || !has_room(cluster) {
            active.hosts.clear();
        }
        for index in active.hosts.clone() {
            let old = cluster.host(index);
            let name = old.name.clone();
            let zone = old.zone.clone();
            let id = old.id;
            cluster.join(zone, JoinRequest::Replace(id));
            self.leaving.insert(index);
            let what = format!("a new machine is to take the place of {name}");
            self.note(cluster.now(), what);
        }
        self.plan_leader_kill();
    }

    /// A new machine joins in a new zone, with limited bandwidth until the fault ends.
    pub(super) fn add(&mut self, cluster: &mut Cluster, active: &mut Active, bytes_per_second: f64) {
        active.hosts.clear();
        if !has_room(cluster) {
            return;
        }
        let index = cluster.join(cluster.new_zone(), JoinRequest::Stay);
        let name = &cluster.host(index).name;
        let ip = cluster.host(index).ip;
        self.note(cluster.now(), format!("{name} is to join"));
        let others = cluster.node_ips().chain(cluster.client_ips());
        let others = others.filter(|other| *other != ip).collect();
        let rule = quality(Kind::SlowLink, bytes_per_second);
        active.links.push((others, vec![ip], rule));
        self.plan_leader_kill();
    }

    /// Removes the node that joined last.
    pub(super) fn remove(&mut self, cluster: &Cluster) {
        let mut newest = cluster.indexes().collect::<Vec<_>>().into_iter().rev();
        let newest = newest.find(|index| !self.leaving.contains(index));
        let Some((index, joining)) = newest.and_then(|index| Some((index, cluster.host(index).joining.as_ref()?)))
        else {
            return;
        };
        joining.leave();
        self.leaving.insert(index);
        cluster.coverage.add("node: to be removed", 1);
        let name = &cluster.host(index).name;
        self.note(cluster.now(), format!("{name} is to leave the cluster"));
        self.plan_leader_kill();
    }

    /// In half of the cases, the leader is killed during the joint configuration.
    fn plan_leader_kill(&mut self) {
        self.kills_leader_in_joint |= self.random.draw(|rng| rng.random_bool(0.5));
    }

    /// Kills the leader during a joint configuration, which lasts some milliseconds.
    pub(super) fn kill_leader_in_joint(&mut self, cluster: &mut Cluster) {
        if !self.kills_leader_in_joint {
            return;
        }
        let Some(leader) = cluster.leader().filter(|leader| cluster.is_joint(*leader)) else {
            return;
        };
        if self.random.draw(|rng| rng.random_bool(KILL_PROBABILITY)) {
            self.kills_leader_in_joint = false;
            cluster.crash(leader, Crash::Process);
            self.start_later(cluster, leader);
            cluster.coverage.add("node: leader killed while voters change", 1);
            let words = ("kill", "dies while voters change");
            self.name_surprise(cluster, words, leader, Some(super::injector::SUPERVISOR_PAUSE));
        }
    }
}

fn has_room(cluster: &Cluster) -> bool {
    cluster.hosts.len() < cluster.initial_nodes() + MAX_NEW_NODES
}
