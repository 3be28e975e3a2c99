//! Before the leader of a queue group serves a request, the group gets the directory, and follows the rules and the
//! clock of the cluster's own group.

use std::sync::Arc;

use zonemq_queue::channels::GroupCommand;
use zonemq_queue::command::Command;
use zonemq_queue::ids::GroupId;
use zonemq_queue::state::State;
use zonemq_raft::{Group, ProposeError};

use super::arrivals::Arrivals;
use super::long_polling::Waiters;
use super::message_counts::MessageCounters;
use super::queue_history::QueueHistory;
use super::request_ids::Session;
use super::service::LeaderService;

impl LeaderService {
    /// The service of a queue group, which shares the parts of the node with this one of the cluster's own group.
    pub(crate) fn for_queue_group(
        &self,
        group: Arc<Group>,
        session: Arc<Session>,
    ) -> LeaderService {
        LeaderService {
            group,
            session,
            cluster_group: Some(self.group.clone()),
            arrivals: Arrivals::default(),
            waiters: Waiters::default(),
            move_task_started: Arc::default(),
            lacks_disk_space: Arc::default(),
            message_counters: MessageCounters::default(),
            queue_history: QueueHistory::default(),
            filters_known_in_term: Arc::default(),
            ..self.clone()
        }
    }

    /// Fails if this node does not lead, or if its copy of the cluster's group is behind. Without the secrets in there,
    /// it would store bodies unencrypted, and could not decrypt the others.
    pub(super) async fn prepare_queue_group(&self, cluster: &Group) -> Result<(), ProposeError> {
        let rules_of = |state: &State| state.cluster().rules;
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
            let (own, wanted) = (self.group.read(rules_of), cluster.read(rules_of));
            if own > wanted || self.encryption.lacks_key(wanted) {
                return Err(ProposeError::NotLeader { leader: None });
            }
            if own == wanted {
                return Ok(());
            }
            let raise = Command::RaiseRules { to: own.next() };
            self.propose_own(raise).await?;
        }
    }
}
