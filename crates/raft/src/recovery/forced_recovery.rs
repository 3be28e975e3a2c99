//! Continues a group from one replica after its majority is lost for good, whatever its membership was.
//!
//! The replica commits its whole log, and installs the resulting state as a snapshot in which it is the only voter.
//! Term and index of that snapshot are far above all that the group has used. So no log id is ever used twice, and
//! every other replica takes the snapshot instead of comparing its entries with those of the new leader.
//!
//! To openraft, these steps look like the messages of a leader. That leader has an id that no node has.

use std::collections::BTreeSet;

pub use zonemq_queue::cluster::raft_groups::Continuation;
use zonemq_queue::state::State;

use crate::applied::{self, AppliedState};
use crate::group::Group;
use crate::snapshots::file::Snapshot;
use crate::types::{AppendRequest, LogId, Membership, NO_NODE, SKIPPED_TERMS, StoredMembership, Vote};

/// The number of indexes that a recovery skips, because lost nodes may have used more than the remaining nodes know.
const SKIPPED_INDEXES: u64 = 1_000_000;

/// Why a group does not continue from this replica.
#[derive(Debug, thiserror::Error)]
pub enum ContinueError {
    /// An earlier call has not ended yet.
    #[error("it is being recovered")]
    Busy,
    /// The group has a leader again, and needs no recovery.
    #[error("it has a leader again")]
    HasLeader,
    /// Raft or the disk has failed.
    #[error("{0}")]
    Failed(String),
}

#[expect(clippy::needless_pass_by_value, reason = "for map_err")]
fn failed(error: impl ToString) -> ContinueError {
    ContinueError::Failed(error.to_string())
}

impl Group {
    /// Makes this replica the only voter of its group. Entries that only other replicas have are lost, even if they
    /// were acknowledged. If this is interrupted, it can be repeated.
    pub async fn continue_alone(&self, continuation: Continuation) -> Result<(), ContinueError> {
        let _recovery_lock = self.recovering.try_lock().map_err(|_| ContinueError::Busy)?;
        let raft = self.raft();
        let service = self.service();
        let status = self.status();
        service.guard.known_completeness().await;
        if status.copy == crate::CopyState::Complete && self.confirm_leadership().await {
            return Err(ContinueError::HasLeader);
        }
        service.keep_damaged_files().await.map_err(failed)?;
        let last = service.log.last();
        let term = continuation.term.max(status.term) + SKIPPED_TERMS;
        let index = continuation.index.max(last.map_or(0, |last| last.index)) + SKIPPED_INDEXES;
        tracing::warn!(
            group = self.id().0,
            ?last,
            is_empty = continuation.is_empty,
            "an operator accepts the loss of all data that this node does not have: the group continues here"
        );
        let vote = Vote::new_committed(term, NO_NODE);
        let own_state = self.commit_own_log(vote, last).await?;
        let state = if continuation.is_empty { State::default() } else { own_state };

        let last_applied = Some(LogId::new_term_index(term, index));
        let members = Membership::new_with_defaults(vec![BTreeSet::from([self.me()])], continuation.learners);
        let applied = AppliedState { last_applied, membership: StoredMembership::new(last_applied, members), state };
        let meta = applied.meta();
        let snapshot = service.snapshot_receiver.snapshot_store.save(applied).await.map_err(failed)?;
        // No other leader has stamped anything in the new term.
        self.time().lead(term);
        raft.install_full_snapshot(vote, Snapshot { meta, snapshot }).await.map_err(failed)?;
        service.guard.set_missing(None).await.map_err(failed)?;
        raft.trigger().elect(false).await.map_err(failed)
    }

    /// Commits the log up to `last`, by passing openraft an append of a made-up leader with this `vote`. Returns the
    /// resulting state.
    async fn commit_own_log(&self, vote: Vote, last: Option<LogId>) -> Result<State, ContinueError> {
        let request = AppendRequest { vote, prev_log_id: last, entries: Vec::new(), leader_commit: last };
        let response = self.raft().append_entries(request).await.map_err(failed)?;
        if response.is_err() || self.service().log.last() != last {
            return Err(ContinueError::HasLeader);
        }
        if let Some(last) = last {
            self.until_applied(last.index).await;
        }
        Ok(applied::read(&self.service().applied, State::clone))
    }
}
