//! Turns the stored data of a learner into that of a voter which is lost for good, so that a cluster can continue after
//! all its voters have lost their data.

use zonemq_wal::{GroupId, OpenError, Options, Record, Wal, WalFailed};
use zonemq_world::World;

use crate::codec;
use crate::disk_times;
use crate::inspection::offline_check::StoredGroup;
use crate::types::{NodeId, SKIPPED_TERMS, Vote};

/// Why a learner's data cannot be used for a voter.
#[derive(Debug, thiserror::Error)]
pub enum PromoteError {
    /// There is no data to continue from.
    #[error("the copy has no data")]
    Empty,
    /// Other nodes had more data than this.
    #[error("the copy is damaged or incomplete: run `zonemq check-store` for details")]
    Damaged,
    /// The cluster has queue groups. Their replicas in this data folder have voted under the learner's id, so the
    /// folder cannot take another one.
    #[error("a cluster with queue groups needs no converted copy: start this node as it is, and run `zonemq recover`")]
    QueueGroups,
    /// The log cannot be opened.
    #[error(transparent)]
    Open(#[from] OpenError),
    /// The log cannot be written.
    #[error(transparent)]
    Log(#[from] WalFailed),
}

/// Prepares a learner's stored data so that the node `voter` can be started on it. `stored` was read from the same log.
pub async fn promote_copy<W: World>(
    world: &W,
    log: Options,
    stored: &StoredGroup,
    voter: NodeId,
) -> Result<(), PromoteError> {
    if !stored.problems.is_empty() {
        return Err(PromoteError::Damaged);
    }
    if stored.queue_groups > 0 {
        return Err(PromoteError::QueueGroups);
    }
    let (term, _) = stored.vote.ok_or(PromoteError::Empty)?;
    let vote = Vote::new(term + SKIPPED_TERMS, voter);
    let payload = codec::encode(&vote).into();
    let (wal, _) = Wal::open(world, log).await?;
    let group = GroupId::CLUSTER;
    let vote = Record::Vote { group, payload };
    let written = wal.append_durably(vec![vote, disk_times::fresh_notes_record(world)]);
    let written = written.await;
    wal.close().await;
    Ok(written?)
}
