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

/// What a group other than the cluster's own follows.
#[derive(Clone, Debug)]
pub(crate) struct QueueGroup {
    /// This node's replica of the cluster's own group.
    pub(crate) cluster: Arc<Group>,
}

impl LeaderService {
    /// The service of a queue group, which shares the parts of the node with this one of the cluster's own group.
    pub(crate) fn for_queue_group(
        &self,
        group: Arc<Group>,
        session: Arc<Session>,
    ) -> LeaderService {
        let cluster = self.group.clone();
        LeaderService {
            group,
            session,
            queue_group: Some(QueueGroup { cluster }),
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
}

impl QueueGroup {
    /// Fails if this node does not lead, or if its copy of the cluster's group is behind. Without the secrets in there,
    /// it would store bodies unencrypted, and could not decrypt the others.
    pub(super) async fn prepare(&self, service: &LeaderService) -> Result<(), ProposeError> {
        let rules_of = |state: &State| state.cluster().rules;
        if !service.group.read(|state| state.directory().is_in_force()) {
            let directory = self.cluster.read(|state| state.directory().clone());
            if !directory.is_in_force() {
                return Err(ProposeError::NotLeader { leader: None });
            }
            let group = GroupId(service.group.id().0);
            let command = GroupCommand::SetDirectory { group, directory };
            service.maintain(command).await?;
        }
        let advanced = self.cluster.read(State::advanced_millis);
        if service.group.read(State::advanced_millis) < advanced {
            service
                .maintain(GroupCommand::FollowClock(advanced))
                .await?;
        }
        loop {
            let (own, wanted) = (service.group.read(rules_of), self.cluster.read(rules_of));
            if own > wanted || service.encryption.lacks_key(wanted) {
                return Err(ProposeError::NotLeader { leader: None });
            }
            if own == wanted {
                return Ok(());
            }
            let raise = Command::RaiseRules { to: own.next() };
            service.propose_own(raise).await?;
        }
    }
}
