//! Keeps a queue group in step with the cluster's own group (group 0). Before its leader serves a request, the group
//! commits the directory of groups, and catches up with the rules version, the clock offset and the revision of the
//! access keys.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use zonemq_bug_injection::{Bug, is_injected};
use zonemq_queue::channels::GroupCommand;
use zonemq_queue::cluster::rules::RulesVersion;
use zonemq_queue::command::Command;
use zonemq_queue::ids::GroupId;
use zonemq_queue::state::State;
use zonemq_raft::{Group, ProposeError};
use zonemq_requests::Session;

use super::arrivals::Arrivals;
use super::filter_gate::FilterGate;
use super::long_polling::Waiters;
use super::service::{Capacity, LeaderService, Statistics};

impl LeaderService {
    /// Creates the service of a queue group. `self` is the service of the cluster's own group, whose node-wide parts it
    /// shares.
    pub(crate) fn for_queue_group(&self, group: Arc<Group>, session: Arc<Session>) -> LeaderService {
        LeaderService {
            group,
            session,
            cluster_group: Some(self.group.clone()),
            arrivals: Arrivals::default(),
            waiters: Waiters::default(),
            move_task_started: Arc::default(),
            space: Capacity { lacks_disk_space: Arc::default(), ..self.space.clone() },
            statistics: Statistics::default(),
            contracts: self.contracts.for_another_group(),
            filter_gate: FilterGate::default(),
            send_load: Arc::default(),
            current_in_term: Arc::default(),
            awaited_entry: Arc::default(),
            ..self.clone()
        }
    }

    /// Brings this queue group up to date with `cluster`. Fails if this node does not lead, or if its replica of the
    /// cluster's group is behind: without the secrets, it could neither encrypt nor decrypt bodies, and with old access
    /// keys it would accept deleted ones.
    pub(super) async fn prepare_queue_group(&self, cluster: &Group) -> Result<(), ProposeError> {
        self.ensure_current().await?;

        if !self.group.read(|state| state.directory().is_in_force()) {
            let directory = cluster.read(|state| state.directory().clone());
            if !directory.is_in_force() {
                return Err(ProposeError::NotLeader { leader: None });
            }
            let group = GroupId(self.group.id().0);
            let command = GroupCommand::SetDirectory { group, directory };
            self.maintain(command).await?;
        }
        let advanced = cluster.read(State::advanced_millis);
        if self.group.read(State::advanced_millis) < advanced {
            self.maintain(GroupCommand::FollowClock(advanced)).await?;
        }
        loop {
            let (own, wanted) = self.revisions(cluster);
            if self.is_outdated(own, wanted) {
                return Err(ProposeError::NotLeader { leader: None });
            } else if own.rules < wanted.rules {
                self.propose_own(Command::RaiseRules { to: own.rules.step_towards(wanted.rules) }).await?;
            } else if own.keys < wanted.keys {
                let (from, to) = (own.keys, wanted.keys);
                self.maintain(GroupCommand::RequireKeys { from, to }).await?;
            } else {
                return Ok(());
            }
        }
    }

    /// Whether this is a queue group that can serve nothing here until the node knows more of the cluster's own group.
    pub(crate) fn waits_for_cluster(&self) -> bool {
        self.cluster_group.as_ref().is_some_and(|cluster| {
            let (own, wanted) = self.revisions(cluster);
            let has_directory = |group: &Group| group.read(|state| state.directory().is_in_force());
            self.is_outdated(own, wanted) || !(has_directory(&self.group) || has_directory(cluster))
        })
    }

    /// Whether this node lacks the entry of the cluster's own group that it was told to await, and has no leader to get
    /// it from.
    pub(super) fn is_cut_off_from_change(&self) -> bool {
        self.cluster_group.as_ref().is_some_and(|cluster| {
            cluster.applied_index() < self.awaited_entry.load(Relaxed) && !cluster.status().has_working_leader()
        })
    }

    /// Returns the revisions that this queue group has recorded, and then those of this node's replica of the cluster's
    /// own group.
    pub(crate) fn revisions(&self, cluster: &Group) -> (Revisions, Revisions) {
        let own = self.group.read(|state| Revisions { rules: state.cluster().rules, keys: state.required_keys() });
        let known =
            cluster.read(|state| Revisions { rules: state.cluster().rules, keys: state.access_keys().revision() });
        (own, known)
    }

    fn is_outdated(&self, own: Revisions, known: Revisions) -> bool {
        own.rules > known.rules
            || known.rules < RulesVersion::OLDEST_SERVED
            || (own.keys > known.keys && !is_injected(Bug::OutdatedKeysServe))
            || self.encryption.lacks_key()
    }
}

/// The versions of the rules and of the access keys. A queue group must never go back to earlier ones.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Revisions {
    rules: RulesVersion,
    pub(crate) keys: u64,
}
