//! Invariants of the nodes that hold at any time: Raft's safety properties from "In Search of an Understandable
//! Consensus Algorithm", figure 3, and that an entry only counts as durable if it survives a restart. Terms and
//! indexes count within one group, so each group is checked by itself.

pub(crate) mod placement;
pub(crate) mod pressure;
pub(crate) mod progress;
pub(crate) mod violation;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};

use zonemq_queue::state::State;
use zonemq_raft::{CopyState, Group, GroupId, GroupStatus, Role};

use self::violation::{Broken, Violation};
use crate::cluster::{Cluster, HostIndex};
use crate::run::spread;

/// Checks the invariants, and remembers the earlier states with which it compares the nodes.
#[derive(Debug, Default)]
pub(crate) struct Invariants {
    groups: BTreeMap<GroupId, GroupHistory>,
    /// The node of each id.
    ids: BTreeMap<u64, HostIndex>,
    /// New nodes that were seen as voters.
    voters: BTreeSet<u64>,
    /// Whether each node is a member, according to leaders.
    memberships: BTreeMap<u64, Membership>,
    /// The node with a damaged file. It may lack durable data, but must know that.
    pub(crate) damaged: Option<HostIndex>,
    /// New leaders since the last check, with their groups and terms.
    pub(crate) elected: Vec<(GroupId, u64, HostIndex)>,
    pub(crate) violations: Vec<Violation>,
    /// The number of entries that set up the cluster before a lesson. The replay and the evidence of a violation leave
    /// them out when they number entries.
    pub(crate) hidden_entries: u64,
}

/// The earlier states of one group, with which the checks compare.
#[derive(Debug, Default)]
struct GroupHistory {
    leaders: BTreeMap<u64, HostIndex>,
    /// By term: the last entry that a node in this term has known to be committed, as its index and its own term.
    committed: BTreeMap<u64, (u64, u64)>,
    /// The term of each applied entry, and the first node that applied it.
    applied: BTreeMap<u64, (u64, HostIndex)>,
    /// The hash of the state after an entry, and the first node that had it.
    states: BTreeMap<u64, (u64, HostIndex)>,
    hosts: BTreeMap<HostIndex, ReplicaHistory>,
}

/// The known state of a replica on a host, which outlives its node.
#[derive(Debug, Default)]
struct ReplicaHistory {
    /// Tells a restarted node from the previous one. The reference is weak, so that a stopped node is dropped.
    group: Weak<Group>,
    vote_term: u64,
    /// Index of the last entry that is committed, and durable on this node according to its reports to the leader.
    durable: u64,
}

/// Whether a node belongs to the Raft group.
#[derive(Clone, Copy, Debug)]
struct Membership {
    is_member: bool,
    /// The term of the leader with this view, and the end of its log then.
    since: (u64, u64),
    /// Whether this view is committed.
    is_certain: bool,
}

impl Membership {
    /// Records the view of a leader, and returns whether it contradicts a committed view.
    fn observe(&mut self, now: Membership, committed_index: u64) -> bool {
        let before = *self;
        if now.since.0 < before.since.0 {
            // A deposed leader can still apply a decision, which its successor has carried out already.
            return false;
        }
        if before.is_member != now.is_member || (!before.is_certain && before.since.0 != now.since.0) {
            *self = now;
        } else if before.since.1 <= committed_index {
            self.is_certain = true;
        }
        before.is_certain && before.is_member != now.is_member
    }
}

impl Invariants {
    /// Compares the positions of nodes with earlier ones. Data on disks of `destroyed` hosts may be lost.
    pub(crate) fn check(&mut self, cluster: &Cluster, destroyed: &BTreeSet<HostIndex>) {
        for index in cluster.indexes() {
            self.check_id(cluster, index);
        }
        for (index, group) in cluster.replicas() {
            let id = group.id();
            let status = group.status();
            if !destroyed.contains(&index) {
                self.check_durability(cluster, index, &group, status);
            }
            self.check_log(cluster, index, id, status);
            if status.role == Role::Leader {
                self.check_leader(cluster, index, &group, status);
                self.note_durable(cluster, &group, status);
                if id == GroupId::CLUSTER {
                    self.check_voters(cluster, &group, status);
                    self.check_members(&group, status);
                } else {
                    self.check_copies(cluster, &group);
                }
            }
            let last = self.history(id).committed.entry(status.term).or_default();
            *last = (status.committed_index, status.committed_term).max(*last);
        }
    }

    fn history(&mut self, group: GroupId) -> &mut GroupHistory {
        self.groups.entry(group).or_default()
    }

    /// Durable data survives every restart: the vote, and all entries that count as committed.
    fn check_durability(&mut self, cluster: &Cluster, index: HostIndex, group: &Arc<Group>, status: GroupStatus) {
        let known = self.history(group.id()).hosts.entry(index).or_default();
        let voted = known.vote_term;
        let durable = known.durable;
        known.vote_term = voted.max(status.vote_term);
        let handle = Arc::downgrade(group);
        let is_new = !known.group.ptr_eq(&handle);
        known.group = handle;
        let name = &cluster.host(index).name;
        let is_damaged = self.damaged == Some(index);
        let abstains = is_damaged && status.copy == CopyState::Empty;
        let knows_its_loss = is_damaged && status.copy != CopyState::Complete;
        // A damaged node that waits for a missing entry follows no leader of an earlier term than that entry's, and
        // votes only in later terms.
        let awaited = group.missing_until().filter(|_| is_damaged);
        let lowest_term = status.vote_term.max(awaited.map_or(0, |(term, _)| term));
        if lowest_term < voted && !abstains {
            self.report_in_group(
                group.id(),
                Broken::DurableVotes,
                &format!("{name} has voted in term {voted}, and then only knows of term {}", status.vote_term),
            );
        }
        if is_new && status.last_log_index < durable && !knows_its_loss {
            self.report_in_group(
                group.id(),
                Broken::DurableEntries,
                &format!(
                    "{name} has confirmed entry {}, but starts again with {}",
                    self.number(durable),
                    self.describe_log(status)
                ),
            );
        }
    }

    /// The number under which an entry is shown to users; 0 for a hidden entry.
    pub(crate) fn number(&self, index: u64) -> u64 {
        index.saturating_sub(self.hidden_entries)
    }

    fn describe_log(&self, status: GroupStatus) -> String {
        match self.number(status.last_log_index) {
            0 => "an empty log".to_owned(),
            last => format!("a log that ends at entry {last}"),
        }
    }

    fn note_durable(&mut self, cluster: &Cluster, group: &Group, status: GroupStatus) {
        for (node, durable) in group.durable_indexes() {
            let host = cluster.indexes().find(|index| cluster.host(*index).id == node);
            if let Some(host) = host {
                // Later entries can still be replaced by another leader.
                let certain = durable.min(status.committed_index);
                let known = self.history(group.id()).hosts.entry(host).or_default();
                known.durable = known.durable.max(certain);
            }
        }
    }

    /// There is at most one leader in a term, and it has all entries that were committed in earlier terms.
    fn check_leader(&mut self, cluster: &Cluster, index: HostIndex, replica: &Group, status: GroupStatus) {
        let group = replica.id();
        let term = status.term;
        let mut is_new = false;
        let known = *self.history(group).leaders.entry(term).or_insert_with(|| {
            is_new = true;
            index
        });
        if is_new {
            self.elected.push((group, term, index));
        }
        let name = &cluster.host(index).name;
        if known != index {
            let other = &cluster.host(known).name;
            self.report_in_group(group, Broken::ElectionSafety, &format!("{other} and {name} both led in term {term}"));
        }
        let earlier = self.history(group).committed.range(..term);
        let Some((entry, entry_term)) = earlier.map(|(_, last)| *last).max().filter(|_| is_new) else {
            return;
        };
        // Logs that agree on one entry agree on all earlier ones. A purged entry was applied, which `check_log` covers.
        let instead = match replica.term_at(entry) {
            _ if entry > status.last_log_index => self.describe_log(status),
            Some(other) if other != entry_term => format!("one of term {other} in its place"),
            _ => return,
        };
        self.report_in_group(
            group,
            Broken::LeaderCompleteness,
            &format!(
                "entry {} of term {entry_term} is committed, but {name} leads in term {term} with {instead}",
                self.number(entry)
            ),
        );
    }

    /// An id always belongs to the same node.
    fn check_id(&mut self, cluster: &Cluster, index: HostIndex) {
        let host = cluster.host(index);
        if host.id == 0 {
            return;
        }
        let first = *self.ids.entry(host.id).or_insert(index);
        if first != index {
            let other = &cluster.host(first).name;
            self.report(
                Broken::DuplicateId(host.id),
                format!("{other} and {} were both given the id {}", host.name, host.id),
            );
        }
    }

    /// Voters have a copy of the data.
    fn check_voters(&mut self, cluster: &Cluster, group: &Group, status: GroupStatus) {
        for voter in group.members().all_voters() {
            // The initial nodes vote before there is data.
            let is_bootstrap_node = voter <= cluster.initial_nodes() as u64;
            if is_bootstrap_node || self.voters.contains(&voter) || status.committed_index <= 100 {
                continue;
            }
            let mut hosts = cluster.hosts_of(&[voter]).into_iter();
            let Some(own) = hosts.find_map(|host| cluster.status(host)) else {
                continue;
            };
            self.voters.insert(voter);
            let entries = own.last_log_index;
            if entries < status.committed_index / 2 {
                self.report(
                    Broken::VoterWithoutData,
                    format!("node {voter} votes, and has {entries} of {} entries", status.committed_index),
                );
            }
        }
    }

    /// A queue group that moves never has fewer voters than at its founding.
    fn check_copies(&mut self, cluster: &Cluster, group: &Group) {
        let fewest = group.members().voters.iter().map(BTreeSet::len).min();
        if let Some(fewest) = fewest.filter(|it| *it < cluster.initial_nodes().min(3)) {
            self.report_in_group(group.id(), Broken::TooFewVoters(group.id()), &format!("only {fewest} nodes vote"));
        }
    }

    /// Nodes join and leave as decided, and do not return.
    fn check_members(&mut self, group: &Group, status: GroupStatus) {
        if status.applied_term != status.term {
            // The leader may not know all decisions yet.
            return;
        }
        let members = group.members().all();
        let since = (status.term, status.last_log_index);
        for node in 1..=self.ids.len() as u64 {
            let is_member = members.contains(&node);
            if !is_member && !self.memberships.contains_key(&node) {
                // The node has not joined yet, and may be removed before it does.
                continue;
            }
            let now = Membership { is_member, since, is_certain: false };
            let known = self.memberships.entry(node).or_insert(now);
            if known.observe(now, status.committed_index) {
                let is_decided = group.read(|state| state.members().nodes().contains_key(&node));
                if is_decided != is_member {
                    let became = if is_member { "is back" } else { "is gone" };
                    self.report(Broken::UndecidedMember, format!("node {node} {became}, and nobody has decided that"));
                }
            }
        }
    }

    /// All nodes have the same entry at the same index.
    fn check_log(&mut self, cluster: &Cluster, index: HostIndex, group: GroupId, status: GroupStatus) {
        let applied = status.applied_index;
        let term = status.applied_term;
        let (known, first) = *self.history(group).applied.entry(applied).or_insert((term, index));
        if known != term {
            let (one, other) = names(cluster, first, index);
            self.report_in_group(
                group,
                Broken::LogMatching,
                &format!("entry {} is of term {known} at {one} and of term {term} at {other}", self.number(applied)),
            );
        }
    }

    /// Equal logs result in equal states.
    pub(crate) fn check_states(&mut self, cluster: &Cluster) {
        let groups = cluster.replicas();
        for &(index, ref group) in &groups {
            // Hashing a state costs more than all other checks, so it is done only if there is a hash to compare with.
            let applied = group.applied_index();
            let same_index = groups.iter().filter(|(_, it)| it.id() == group.id() && it.applied_index() == applied);
            if !self.history(group.id()).states.contains_key(&applied) && same_index.count() < 2 {
                continue;
            }
            let (applied, hash) = group.fingerprint();
            let (known, first) = *self.history(group.id()).states.entry(applied).or_insert((hash, index));
            if known != hash {
                let (one, other) = names(cluster, first, index);
                self.report_in_group(
                    group.id(),
                    Broken::StateMachineSafety,
                    &format!("{one} and {other} have applied entry {} and differ", self.number(applied)),
                );
            }
            cluster.coverage.add("states compared", 1);
        }
        if let Some(states) = self.latest_states(&groups) {
            for violation in spread::violations(&states) {
                self.report(violation.kind, violation.evidence);
            }
        }
    }

    /// The state of each group after the last entry that any node has applied, so that they fit together. `None` while
    /// a group has no leader, or if no queue is spread.
    fn latest_states(&self, replicas: &[(HostIndex, Arc<Group>)]) -> Option<BTreeMap<GroupId, State>> {
        let has_spread = |(_, it): &(HostIndex, Arc<Group>)| it.read(State::spread_count) > 0;
        replicas.iter().any(has_spread).then_some(())?;
        let latest_state = |(group, history): (&GroupId, &GroupHistory)| {
            let (last, _) = history.applied.last_key_value()?;
            // `last` misses what a leader applied in the step in which it crashed. The next leader has those entries
            // once it has applied one of its own term.
            let is_latest = |it: &Group| {
                let status = it.status();
                let leads = status.role == Role::Leader && status.applied_term == status.term;
                it.id() == *group && leads && it.applied_index() >= *last
            };
            let (_, latest) = replicas.iter().find(|(_, it)| is_latest(it))?;
            Some((*group, latest.read(State::clone)))
        };
        self.groups.iter().map(latest_state).collect()
    }

    /// Removes the violations, and returns them as text.
    pub(crate) fn take_violations(&mut self) -> Vec<String> {
        self.violations.drain(..).map(|it| it.to_string()).collect()
    }

    /// Forgets the past of a group, because a recovery gives up committed entries.
    pub(crate) fn forget(&mut self, group: GroupId) {
        *self.history(group) = GroupHistory::default();
        if group == GroupId::CLUSTER {
            self.memberships.clear();
        }
    }

    fn report_in_group(&mut self, group: GroupId, kind: Broken, evidence: &str) {
        self.report(kind, format!("{evidence} (group {})", group.0));
    }

    pub(crate) fn report(&mut self, kind: Broken, evidence: String) {
        let violation = Violation { kind, evidence };
        if !self.violations.contains(&violation) {
            self.violations.push(violation);
        }
    }
}

/// The names of two hosts that disagree. A host can disagree with its own past.
fn names(cluster: &Cluster, first: HostIndex, second: HostIndex) -> (&str, String) {
    let (one, other) = (&cluster.host(first).name, &cluster.host(second).name);
    let suffix = if first == second { " after its restart" } else { "" };
    (one, format!("{other}{suffix}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn view_of_a_deposed_leader_is_no_change_of_members() {
        let view = |is_member, term| Membership { is_member, since: (term, 10), is_certain: false };
        let mut known = view(true, 2);
        assert!(!known.observe(view(true, 2), 10));
        assert!(!known.observe(view(false, 1), 10));
        assert!(known.observe(view(false, 2), 10));
    }
}
