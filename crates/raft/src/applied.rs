//! The applied state, shared by all its readers.

use std::hash::Hasher;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::RwLock;
use zonemq_queue::command::Event;
use zonemq_queue::state::State;
use zonemq_queue::state::hash::StableHasher;

use crate::codec;
use crate::types::{LogId, SnapshotMeta, StoredMembership};

/// The events that resulted from applying one entry.
#[derive(Debug)]
pub struct EntryEvents {
    /// The events, in the order in which they happened.
    pub events: Vec<Event>,
    /// Whether this process has proposed the entry. That is true on at most one replica, and only once, even if logs
    /// are replayed.
    pub is_proposed_here: bool,
}

/// Everything that a replica needs to continue from a snapshot, besides the log.
#[derive(Clone, Debug, Default)]
pub(crate) struct AppliedState {
    pub(crate) last_applied: Option<LogId>,
    pub(crate) membership: StoredMembership,
    pub(crate) state: State,
}

impl AppliedState {
    pub(crate) fn meta(&self) -> SnapshotMeta {
        SnapshotMeta { last_log_id: self.last_applied, last_membership: self.membership.clone() }
    }
}

/// The applied state, and the last entry that it includes.
pub(crate) type Applied = Arc<RwLock<AppliedState>>;

/// Reads the applied state.
pub(crate) fn read<T>(applied: &Applied, read: impl FnOnce(&State) -> T) -> T {
    read(&applied.read().state)
}

/// The applied state with its last entry. A clone is cheap: pages of messages are copied on write.
pub(crate) fn cloned(applied: &Applied) -> AppliedState {
    applied.read().clone()
}

/// The index of the last applied entry, if there is one.
pub(crate) fn applied_index(applied: &Applied) -> Option<u64> {
    let applied = applied.read();
    applied.last_applied.map(|last| last.index)
}

/// The applied state, if `index` is its last applied entry. A clone is cheap: pages of messages are copied on write.
pub(crate) fn state_at(applied: &Applied, index: u64) -> Option<State> {
    let applied = applied.read();
    (applied.last_applied?.index == index).then(|| applied.state.clone())
}

/// The index of the last applied entry, and the hash of the state after it.
pub(crate) fn fingerprint(applied: &Applied) -> (u64, u64) {
    let applied = applied.read();
    let index = applied.last_applied.map_or(0, |last| last.index);
    (index, hash(applied.state.clone()))
}

/// Hashes the state in the encoding of snapshots, so that builds with different types can be compared.
pub(crate) fn hash(state: State) -> u64 {
    let mut hasher = StableHasher::default();
    let mut encoded = Vec::new();
    for part in state.into_state_parts() {
        codec::encode_into(&part, &mut encoded);
        hasher.write(&encoded);
        encoded.clear();
    }
    hasher.finish()
}

/// Counts the payload bytes that this process has applied. Entries after the last snapshot are applied again after a
/// restart and count again, so nodes that are restarted often take snapshots as well. Clones share it.
#[derive(Clone, Debug, Default)]
pub(crate) struct AppliedBytes(Arc<AtomicU64>);

impl AppliedBytes {
    pub(crate) fn add(&self, bytes: usize) {
        self.0.fetch_add(bytes as u64, Ordering::Relaxed);
    }

    pub(crate) fn now(&self) -> u64 {
        self.0.load(Ordering::Relaxed)
    }
}
