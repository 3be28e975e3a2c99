//! openraft with zonemq's types and state machine.

pub(crate) mod message_summary;
pub(crate) mod tracking;

use crate::state_machine::StateMachine;
use crate::types::TypeConfig;

/// The handle of a running Raft node. Clones share it.
pub(crate) type Raft = openraft::Raft<TypeConfig, StateMachine>;

/// Resolves when Raft has ended.
pub(crate) fn until_ended(raft: &Raft) -> impl Future<Output = ()> + Send + use<> {
    // All of openraft's channels close when Raft ends. This channel rarely changes, whereas the channels of the metrics
    // would wake the caller for each entry.
    let mut snapshots = raft.watch_snapshot_progress();
    async move { while snapshots.changed().await.is_ok() {} }
}
