//! The recovery phase: undoes all faults after the clients have worked.

use std::time::Duration;

use rand::RngExt;
use rand::seq::SliceRandom;
use zonemq_node::RulesVersion;
use zonemq_world::World;

use super::injector::Injector;
use crate::cluster::builds::Builds;
use crate::cluster::{Cluster, Crash, HostIndex};

impl Injector {
    /// Undoes all faults and injects no more. With `surprises`, some nodes remain down for ever in a third of the runs,
    /// if there is a majority without them.
    pub(crate) fn heal(&mut self, cluster: &mut Cluster, surprises: bool) {
        self.waiting.clear();
        for fault in std::mem::take(&mut self.active) {
            self.end(cluster, &fault);
        }
        let now = cluster.now();
        self.end_faults_of_workers(now);
        for host in &cluster.hosts {
            host.world.clock().correct();
        }
        self.restarts.clear();
        self.kills_leader_in_joint = false;
        self.upgrade(cluster);
        if surprises && self.random.draw(|rng| rng.random_ratio(1, 3)) {
            self.leave_dead(cluster);
        }
        self.apply(cluster, now);
        self.note(now, "all faults are over".to_owned());
    }

    /// Installs the new build on all nodes with an old one, at the same time.
    fn upgrade(&mut self, cluster: &mut Cluster) {
        cluster.builds = Builds::Newest;
        for index in cluster.indexes() {
            if cluster.host(index).build.knows() < RulesVersion::NEWEST {
                cluster.crash(index, Crash::Process);
                cluster.host(index).build.upgrade();
                self.last_upgrades += 1;
                let words = ("upgrade", "is upgraded, with a restart");
                self.name_surprise(cluster, words, index, Some(Duration::ZERO));
            }
        }
    }

    /// Stops some voters for ever. Voters whose disks lost data already count as down, because they may need all
    /// others to recover.
    fn leave_dead(&mut self, cluster: &mut Cluster) {
        // A new node may need all others to get its copy, and a node that is being removed will leave soon.
        let members_are_changing =
            cluster.hosts.iter().any(|host| host.id == 0) || self.leaving.iter().any(|it| !self.dead.contains(it));
        let Some(voters) = cluster.settled_voters().filter(|_| !members_are_changing) else {
            return;
        };
        let members = cluster.hosts_of(&voters);
        let minority = (members.len() - 1) / 2;
        let mut intact = members.clone();
        intact.retain(|index| !self.destroyed.contains(index) && !self.refused.contains(index));
        intact.retain(|index| self.damaged() != Some(*index));
        let impaired = members.len() - intact.len();
        let max_dead = minority.saturating_sub(impaired);
        if max_dead == 0 {
            return;
        }
        let count = self.random.draw(|rng| {
            intact.shuffle(rng);
            rng.random_range(1..=max_dead)
        });
        let Some(placement) = cluster.placement() else {
            return;
        };
        if cluster.unsettled_queue_group(&self.gone()).is_some() && cluster.hosts.len() > members.len() {
            return;
        }
        for index in intact.into_iter().take(count) {
            let is_impaired = |it: &&HostIndex| {
                **it == index
                    || self.damaged() == Some(**it)
                    || [&self.dead, &self.destroyed, &self.refused].iter().any(|all| all.contains(it))
            };
            let loses_majority =
                |voters: &Vec<u64>| 2 * cluster.hosts_of(voters).iter().filter(is_impaired).count() >= voters.len();
            if placement.iter().any(loses_majority) {
                continue;
            }
            cluster.crash(index, Crash::ForGood);
            cluster.coverage.add("node: dead for good", 1);
            let words = ("permanent kill", "is killed, and stays down for good");
            self.name_surprise(cluster, words, index, None);
            self.dead.insert(index);
        }
    }
}
