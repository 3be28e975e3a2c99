//! Recovery after a majority has lost its data for good. An operator accepts the loss and names the node whose data
//! counts; this never happens automatically.

use std::time::Duration;

use futures_util::future::join_all;
use tokio::time::{sleep, timeout};
use zonemq_wal::{GroupId, WalFailed};

use crate::elections::data_status::{self, DataStatus};
use crate::elections::machine::voter::Completeness;
use crate::group::Group;
use crate::repair::log_damage::KeepError;
use crate::types::{LogId, NodeId};

/// How long to wait for the named node. A node that was started a moment ago connects within this time, even on a busy
/// machine.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// Why a loss cannot be accepted.
#[derive(Debug, thiserror::Error)]
pub enum RecoveryError {
    /// This node has all its data.
    #[error("this node has all its data")]
    Whole,
    /// There is a leader that a majority follows.
    #[error("n{0} leads, and a majority follows it: nothing is lost, and the leader is sending this node its data")]
    Led(NodeId),
    /// The named node has no data to continue from.
    #[error("n{0} has no data")]
    Empty(NodeId),
    /// The named node does not answer, so the end of its log is unknown.
    #[error("n{0} does not answer: start it first")]
    Silent(NodeId),
    /// The named node is a learner, which cannot lead or vote.
    #[error("n{0} has a copy, but no vote: `zonemq recover --copy` lets a voter continue from it")]
    NoVote(NodeId),
    /// No running node has data of this queue group.
    #[error("no running node has data of queue group {0}: start one that has, or restore one from a backup")]
    NoReplica(u32),
    /// The damaged files cannot be copied.
    #[error(transparent)]
    Keep(#[from] KeepError),
    /// The log cannot be written any more.
    #[error(transparent)]
    Log(#[from] WalFailed),
}

impl Group {
    /// Accepts the loss of everything that node `from` does not have. `from` may be this node. From now on this node
    /// votes for `from`, and for nodes with as much data. If `from` has no data of a queue group, the most recent log
    /// among the nodes that answer counts.
    pub async fn recover_from(&self, from: NodeId) -> Result<(), RecoveryError> {
        let guard = &self.service().guard;
        if matches!(guard.known_completeness().await, Completeness::Complete | Completeness::Unknown) {
            return Err(RecoveryError::Whole);
        }
        if from != self.me() && self.id() == GroupId::CLUSTER {
            let connected = async {
                while data_status::ask(self.peers(), from, self.id()).await.is_none() {
                    sleep(RETRY_INTERVAL).await;
                }
            };
            // A node that stays silent is reported below.
            let _ = timeout(CONNECT_TIMEOUT, connected).await;
        }
        let others = self.peers().nodes().into_iter();
        let asked = others.map(|node| async move { (node, data_status::ask(self.peers(), node, self.id()).await) });
        let answers = join_all(asked).await;
        let leader_answer = answers.iter().find(|(_, status)| matches!(status, Some(DataStatus::LeaderLog(_))));
        if let Some((leader, _)) = leader_answer {
            return Err(RecoveryError::Led(*leader));
        }
        let from = self.choose_source(from, &answers)?;
        let missing_until = if from == self.me() {
            // This node's own log counts as complete from now on, provided that it has any entry.
            self.service().log.last().ok_or(RecoveryError::Empty(from))?;
            None
        } else {
            let answer = answers.into_iter().find(|(node, _)| *node == from);
            last_entry_of(from, answer.and_then(|(_, status)| status))?
        };
        self.service().keep_damaged_files().await?;
        tracing::warn!(
            group = self.id().0,
            from,
            "an operator accepts the loss of all data that this node does not have"
        );
        // The indexes after the log of `from` will be used again.
        self.service().snapshot_receiver.forget_bodies().await;
        Ok(guard.set_missing(missing_until).await?)
    }

    /// The node whose data counts. That is the `named` node, unless it has no data of this queue group. Then it is the
    /// node with the most recent log.
    fn choose_source(&self, named: NodeId, answers: &[(NodeId, Option<DataStatus>)]) -> Result<NodeId, RecoveryError> {
        if self.id() == GroupId::CLUSTER {
            return Ok(named);
        }
        let others = answers.iter();
        let others = others.map(|(node, status)| (*node, last_entry_of(*node, *status).ok().flatten()));
        let logs = others.chain([(self.me(), self.service().log.last())]);
        let logs = logs.filter(|(_, last)| last.is_some());
        let best = logs.max_by_key(|(node, last)| (*node == named, *last, *node));
        let best = best.map(|(node, _)| node);
        best.ok_or(RecoveryError::NoReplica(self.id().0))
    }
}

/// The last entry of the node whose data counts.
fn last_entry_of(from: NodeId, status: Option<DataStatus>) -> Result<Option<LogId>, RecoveryError> {
    match status {
        None => Err(RecoveryError::Silent(from)),
        Some(DataStatus::Empty { .. } | DataStatus::Bootstrapped(_)) => Err(RecoveryError::Empty(from)),
        Some(DataStatus::PartialLog(last) | DataStatus::CompleteLog(last) | DataStatus::LeaderLog(last)) => Ok(last),
        Some(DataStatus::LearnerLog(_)) => Err(RecoveryError::NoVote(from)),
    }
}
