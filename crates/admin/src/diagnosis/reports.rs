//! The statuses of the nodes, with their replicas sorted by Raft group.

use std::collections::{BTreeMap, BTreeSet};

use crate::responses::{MemberStanding, QueueGroup, Replica, ReplicaCopy, Status, StatusMember, WantedRole};

/// The reports of all nodes that respond.
pub(super) struct Reports<'s> {
    pub(super) statuses: BTreeMap<u64, &'s Status>,
    /// The replicas by group, then by node.
    replicas: BTreeMap<u32, BTreeMap<u64, Replica>>,
    /// The report with the latest members.
    latest: Option<&'s Status>,
    /// Members that have created another cluster. They count as silent.
    pub(super) in_other_cluster: BTreeSet<u64>,
    /// The nodes of restored clusters, and the nodes of other clusters. `None` unless both kinds respond.
    pub(super) restored_and_others: Option<[BTreeSet<u64>; 2]>,
}

impl<'s> Reports<'s> {
    pub(super) fn of(statuses: &'s [Status]) -> Reports<'s> {
        // Nodes that have all lost their disks may have created a second cluster, which lacks the nodes that joined the
        // first. So the cluster with the most members counts as the first.
        let original = statuses.iter().filter(|it| it.cluster_fingerprint.is_some());
        let original = original.max_by_key(|it| (it.members.len(), it.last_log_index));
        let original = original.and_then(|it| it.cluster_fingerprint);
        let nodes_where_restored = |is_restored| -> BTreeSet<u64> {
            let known = statuses.iter().filter(|it| it.cluster_fingerprint.is_some());
            known.filter(|it| it.is_restored == is_restored).map(|it| it.id).collect()
        };
        let kinds = [nodes_where_restored(true), nodes_where_restored(false)];
        let (in_other_cluster, statuses): (Vec<&Status>, Vec<&Status>) =
            statuses.iter().partition(|it| it.cluster_fingerprint.is_some() && it.cluster_fingerprint != original);
        let mut replicas: BTreeMap<u32, BTreeMap<u64, Replica>> = BTreeMap::new();
        for status in &statuses {
            for replica in status.replicas.iter().flatten().cloned() {
                replicas.entry(replica.group).or_default().insert(status.id, replica);
            }
        }
        let recency = |it: &&Status| (it.hears_majority == Some(true), it.members_revision, it.term);
        Reports {
            statuses: statuses.iter().map(|status| (status.id, *status)).collect(),
            replicas,
            latest: statuses.into_iter().max_by_key(recency),
            restored_and_others: Some(kinds).filter(|it| !it.iter().any(BTreeSet::is_empty)),
            in_other_cluster: in_other_cluster.iter().map(|it| it.id).collect(),
        }
    }

    /// The numbers of all groups, beginning with the cluster's own.
    pub(super) fn groups(&self) -> std::ops::RangeInclusive<u32> {
        let placed = self.statuses.values().filter_map(|it| it.queue_groups.last());
        let all = placed.map(|it| it.report.group).chain(self.replicas.keys().copied());
        0..=all.max().unwrap_or(0)
    }

    pub(super) fn members(&self) -> &'s [StatusMember] {
        self.latest.map_or(&[], |it| &it.members)
    }

    pub(super) fn is_bootstrapping(&self) -> bool {
        self.latest.is_some_and(|it| it.bootstraps_queue_groups)
    }

    /// Whether a recovery has removed voters from a cluster that had three.
    pub(super) fn was_replicated(&self) -> bool {
        self.latest.is_some_and(|it| it.was_replicated)
    }

    /// The nodes that cannot decrypt the stored data.
    pub(super) fn without_key(&self) -> BTreeSet<u64> {
        let statuses = self.statuses.values();
        statuses.filter(|it| it.missing_key.is_some()).map(|it| it.id).collect()
    }

    pub(super) fn responds(&self, node: u64) -> bool {
        self.statuses.contains_key(&node)
    }

    /// All nodes that may have data and do not respond, including those that are being removed.
    pub(super) fn silent(&self) -> BTreeSet<u64> {
        let mut all = self.longest_log(0).map_or_default(|(_, it)| it.members.all());
        all.extend(self.members().iter().map(|member| member.id));
        all.retain(|node| !self.responds(*node));
        all
    }

    pub(super) fn replicas(&self, group: u32) -> impl Iterator<Item = (u64, &Replica)> {
        let replicas = self.replicas.get(&group).into_iter().flatten();
        replicas.map(|(node, replica)| (*node, replica))
    }

    pub(super) fn replica(&self, group: u32, node: u64) -> Option<&Replica> {
        self.replicas.get(&group)?.get(&node)
    }

    pub(super) fn with_data(&self, group: u32) -> impl Iterator<Item = (u64, &Replica)> {
        let has_data = |replica: &Replica| replica.copy != ReplicaCopy::Empty && replica.last_log.1 > 0;
        self.replicas(group).filter(move |(_, replica)| has_data(replica))
    }

    /// The replica with the most up-to-date log in Raft's order. It has every committed entry that any other replica
    /// has.
    pub(super) fn longest_log(&self, group: u32) -> Option<(u64, &Replica)> {
        self.with_data(group).max_by_key(|(_, it)| (it.last_log, it.copy == ReplicaCopy::Whole, it.may_lead))
    }

    /// For each node that responds, the latest report that it has received from a leader of the queue group.
    pub(super) fn heard(&self, group: u32) -> impl Iterator<Item = &'s QueueGroup> {
        self.statuses.values().filter_map(move |status| queue_group(status, group))
    }

    /// The nodes that should vote in a group.
    pub(super) fn wanted(&self, group: u32) -> BTreeSet<u64> {
        if group == 0 {
            let voters = self.members().iter().filter(|it| should_vote(it));
            return voters.map(|member| member.id).collect();
        }
        let placed = self.latest.and_then(|status| queue_group(status, group));
        placed.map_or_default(|it| it.wanted.iter().copied().collect())
    }
}

/// Whether a member should vote in the cluster's own group.
pub(super) fn should_vote(member: &StatusMember) -> bool {
    match member.wanted {
        Some(role) => role == WantedRole::Voter,
        None => member.standing != Some(MemberStanding::Learner),
    }
}

pub(super) fn queue_group(status: &Status, group: u32) -> Option<&QueueGroup> {
    Some(&status.queue_groups.get(group.checked_sub(1)? as usize)?.report)
}
