//! Reports how much of a group's log this node has, to a peer that has no data.

use std::time::Duration;

use openraft::async_runtime::WatchReceiver;

use super::rpc_handlers::GroupService;
use crate::applied;
use crate::elections::data_status::DataStatus;
use crate::elections::machine::voter::Completeness;
use crate::raft::tracking;
use crate::replication::read_index::confirm_leadership;

/// How long a leader waits for a majority to confirm it. After that, it answers like any other node.
const CONFIRMATION_TIMEOUT: Duration = Duration::from_millis(500);

impl GroupService {
    /// The status of this node's data, for a peer that has none.
    pub(crate) async fn data_status(&self) -> DataStatus {
        let completeness = self.guard.known_completeness().await;
        if self.log.last().is_none() && applied::applied_index(&self.applied).is_none() {
            return match (completeness, self.guard.cluster_id().await) {
                // A node that has started a bootstrap and not heard from all others has nothing yet.
                (Completeness::Empty, _) | (_, None) => DataStatus::Empty { bootstraps: self.bootstrap },
                (_, Some(cluster_id)) => DataStatus::Bootstrapped(cluster_id),
            };
        }
        if completeness != Completeness::Complete {
            return DataStatus::PartialLog(self.log.last());
        }

        if confirm_leadership(&self.raft, CONFIRMATION_TIMEOUT).await {
            DataStatus::LeaderLog(self.log.last())
        } else if !tracking::may_lead(&self.raft) {
            // Checked after the leadership: while a group moves, its leader may already have given up its vote.
            DataStatus::LearnerLog(self.log.last())
        } else if self.voter_count() > 2 {
            DataStatus::PartialLog(self.log.last())
        } else {
            DataStatus::CompleteLog(self.log.last())
        }
    }

    fn voter_count(&self) -> usize {
        let metrics = self.raft.server_metrics();
        let current = metrics.borrow_watched();
        current.membership_config.voter_ids().count()
    }
}
