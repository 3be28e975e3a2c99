//! Raises the rules version after a rolling upgrade, like a feature gate for the whole cluster.
//!
//! All replicas must apply the log in the same way, so new behaviour of the state machine belongs to a *rules version*,
//! which changes through the log. Each node registers the highest version that its release knows. The leader raises the
//! version only once every replica knows it, and has done so for `raise_after`, during which a downgrade is still
//! possible. A new cluster skips that wait, and the rules of the previous release are put in force immediately. The
//! leader also records the initial data of a cluster: the key for secrets, the cluster id and the members.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use zonemq_bug_injection::{Bug, is_injected};
use zonemq_queue::cluster::access_keys::AccessKeyCommand;
use zonemq_queue::cluster::rules::{Build, Cluster, RulesVersion};
use zonemq_queue::command::Command;
use zonemq_queue::time::Millis;
use zonemq_raft::Role;
use zonemq_world::World;

use super::context::MembershipContext;
use crate::member_list::initial_members;

/// The pause between checks after a change. It doubles while nothing changes, up to [`LONGEST_PAUSE`].
const SHORTEST_PAUSE: Duration = Duration::from_millis(10);
const LONGEST_PAUSE: Duration = Duration::from_secs(1);

#[derive(Clone, Debug)]
pub(crate) struct RulesUpgrade {
    pub(crate) me: u64,
    pub(crate) build: Build,
    pub(crate) raise_after: Option<Duration>,
    /// Set to true while no version is due to be raised and no initial data is missing. A new cluster's requests wait for
    /// that.
    pub(crate) settled: watch::Sender<bool>,
}

impl RulesUpgrade {
    /// Registers this node's release, and raises the rules version when that is due. Runs until the node stops.
    pub(crate) async fn run(self, node: Arc<MembershipContext>) {
        let mut pause = SHORTEST_PAUSE;
        let mut last_command = None;
        loop {
            let next_command = self.next(&node);
            if let Some(command) = next_command.clone() {
                // If this fails, the next round tries again.
                let _ = node.dispatcher.execute(command, None).await;
            }
            // Hurry only after a new command. A node that lags behind repeats its command until it sees the effect.
            if next_command.is_some() && next_command != last_command {
                pause = SHORTEST_PAUSE;
            }
            last_command = next_command;
            node.dispatcher.peers.ticks().sleep(pause).await;
            pause = LONGEST_PAUSE.min(pause * 2);
        }
    }

    /// Returns the next command that this node should propose, if any, and updates `settled`.
    fn next(&self, node: &MembershipContext) -> Option<Command> {
        let group = node.groups.cluster();
        let now = group.time().now();
        let (cluster, is_new, are_members_known, cluster_id) = group.read(|state| {
            let are_members_known = state.members().are_known();
            let cluster_id = state.access_keys().cluster_id();
            (state.cluster().clone(), state.is_new(), are_members_known, cluster_id)
        });
        if let Some(cluster_id) = cluster_id {
            node.dispatcher.peers.know_cluster_id(cluster_id);
        }
        // The leader may have no requests, or run an earlier release, which would wait for all nodes.
        if let Some(to) = cluster.step_to_served_rules() {
            return Some(Command::RaiseRules { to });
        }
        let registered = cluster.nodes.get(&self.me);
        if registered.is_none_or(|registered| registered.build != self.build) {
            return Some(Command::RegisterNode { node: self.me, build: self.build.clone() });
        }
        let replicas = node.member_list.replicas(&group.members());
        let due_version = self.raised(&cluster, &replicas, is_new, now);
        let are_registered = replicas.iter().all(|node| cluster.nodes.contains_key(node));
        // The key is part of the initial data, so that bodies are encrypted from the first message on.
        let keyring = node.encryption.keyring_without_key();
        let has_initial_data = keyring.is_none() && are_members_known;
        let is_settled = due_version.is_none() && (are_registered || !is_new) && has_initial_data;
        self.settled.send_if_modified(|known| std::mem::replace(known, is_settled) != is_settled);
        let is_leader = group.status().role == Role::Leader;
        if let Some(keyring) = keyring.filter(|_| is_leader) {
            let command = keyring.new_key(node.world.random())?;
            return Some(Command::AccessKey(Box::new(command)));
        }
        // The cluster id is recorded before any node can join, because new nodes read it from the state.
        if cluster_id.is_none()
            && is_leader
            && let Some(cluster_id) = node.dispatcher.peers.cluster_id()
        {
            let command = AccessKeyCommand::set_cluster_id(cluster_id);
            return Some(Command::AccessKey(Box::new(command)));
        }
        if !are_members_known && is_leader {
            let initial_members = initial_members(&node.config.members);
            return Some(Command::Member(Box::new(initial_members)));
        }
        let to = due_version.filter(|_| is_leader)?;
        tracing::info!(rules = to.0, "all nodes support the next rules: they are put in force");
        Some(Command::RaiseRules { to })
    }

    /// The next rules version, if it may be put in force now. A new cluster does not wait, since nobody would downgrade it.
    fn raised(&self, cluster: &Cluster, replicas: &BTreeSet<u64>, is_new: bool, now: Millis) -> Option<RulesVersion> {
        let blocking_upgrade = cluster.blocking_upgrade(replicas).count();
        let is_minority = || blocking_upgrade * 2 < replicas.len();
        if blocking_upgrade > 0 && !(is_injected(Bug::RaisedByMajority) && is_minority()) {
            return None;
        }
        let last_registration = cluster.nodes.values().map(|node| node.since).max()?;
        let known_for = Duration::from_millis(now.millis_since(last_registration));
        let is_due = is_new || self.raise_after.is_some_and(|after| known_for >= after);
        let common_version =
            replicas.iter().filter_map(|node| cluster.nodes.get(node)).map(|it| it.build.knows).min()?;
        is_due.then(|| cluster.rules.step_towards(common_version))
    }
}

#[cfg(test)]
mod tests {
    use zonemq_queue::cluster::rules::RegisteredBuild;

    use super::*;
    use crate::leader::bootstrap_barrier::BootstrapBarrier;

    fn cluster(knows: [u16; 3]) -> Cluster {
        let registered = |(node, knows)| {
            let build = Build { release: "1".to_owned(), knows: RulesVersion(knows) };
            let since = Millis(1_000 * node);
            (node, RegisteredBuild { build, since })
        };
        Cluster { rules: RulesVersion(1), nodes: (1..).zip(knows).map(registered).collect() }
    }

    #[test]
    fn rules_version_upgrade_is_delayed_for_rollback_except_in_a_new_cluster() {
        let upgrade = |raise_after| RulesUpgrade {
            me: 1,
            build: cluster([2, 2, 2]).nodes[&1].build.clone(),
            raise_after,
            settled: BootstrapBarrier::channel().0,
        };
        let after = upgrade(Some(Duration::from_mins(10)));
        let all = cluster([2, 2, 3]);
        let raised = |upgrade: &RulesUpgrade, cluster, is_new, now| {
            upgrade.raised(cluster, &BTreeSet::from([1, 2, 3]), is_new, Millis(now))
        };
        assert_eq!(raised(&after, &all, false, 602_999), None);
        assert_eq!(raised(&after, &all, false, 603_000), Some(RulesVersion(2)));
        assert_eq!(raised(&after, &all, true, 3_000), Some(RulesVersion(2)));
        assert_eq!(raised(&upgrade(None), &all, false, u64::MAX), None);
        let old = cluster([2, 1, 3]);
        assert_eq!(raised(&after, &old, true, u64::MAX), None);
    }
}
