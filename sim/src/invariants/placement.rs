//! Whether the queue groups of a simulated cluster are where its placement wants them.

use std::collections::BTreeSet;

use zonemq_queue::cluster::members::Placement;
use zonemq_raft::GroupId;

use crate::cluster::{Cluster, HostIndex};

impl Cluster {
    /// The placement according to the leader of the cluster's own group.
    pub(crate) fn placement(&self) -> Option<Placement> {
        let group = self.group(self.leader()?)?;
        Some(group.read(|state| state.members().placement().clone()))
    }

    /// Describes a queue group that has not settled: its wanted voters, and no other nodes, must have applied
    /// all entries of its leader. A move to an `excused` node never ends.
    pub(crate) fn unsettled_queue_group(&self, excused: &BTreeSet<HostIndex>) -> Option<String> {
        let is_bootstrapping = self.group(self.leader()?)?.read(|it| it.members().is_bootstrapping());
        if is_bootstrapping {
            return excused.is_empty().then(|| "the queue groups are not founded".to_owned());
        }
        let mut groups = (1..).map(GroupId).zip(self.placement()?);
        groups.find_map(|(group, wanted)| {
            let problem = self.problem_of(group, &wanted, excused)?;
            Some(format!("group {} {problem}", group.0))
        })
    }

    fn problem_of(&self, group: GroupId, wanted: &[u64], excused: &BTreeSet<HostIndex>) -> Option<String> {
        let Some(leader) = self.leader_of(group).and_then(|at| self.replica(at, group)) else {
            return Some("has no leader".to_owned());
        };
        let members = leader.members();
        let last = leader.status().last_log_index;
        let needs_excused_node = self.hosts_of(wanted).iter().any(|at| excused.contains(at));
        let wanted: BTreeSet<u64> = wanted.iter().copied().collect();
        let is_placed = members.voters == [wanted.clone()] && members.learners.is_empty();
        if !is_placed {
            return (!needs_excused_node).then(|| format!("has {members:?} instead of {wanted:?}"));
        }
        let mut hosts = self.indexes().filter(|at| !excused.contains(at));
        hosts.find_map(|at| {
            let host = self.host(at);
            let replica = self.replica(at, group);
            let applied = replica.map(|it| it.applied_index());
            let expected = wanted.contains(&host.id).then_some(last);
            (applied != expected).then(|| format!("has applied {applied:?} on {} instead of {expected:?}", host.name))
        })
    }
}
