//! Stores how far the queue time of each group is behind the wall clock of this machine. After a restart of all nodes,
//! the queue time continues with the same lag, so it advances by the downtime only. A lag of more than a minute may be
//! corrected instead: see `clock_sync.rs`.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use zonemq_wal::{GroupId, Wal};

use crate::codec::DecodeError;
use crate::notes::NodeNote;

/// The smallest change of the lag that is written to the log.
const PRECISION_MILLIS: u64 = 20;

/// The lag of one group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct NotedLag {
    /// The latest term with whose leader the queue time agreed.
    pub(crate) term: u64,
    /// The wall clock minus the queue time.
    pub(crate) millis: i64,
}

/// The stored lags of all groups of a node. Clones share them.
#[derive(Clone, Debug)]
pub(crate) struct LagNotes {
    wal: Wal,
    by_group: Arc<Mutex<BTreeMap<u32, NotedLag>>>,
}

impl LagNotes {
    pub(crate) fn load(wal: &Wal) -> Result<LagNotes, DecodeError> {
        Ok(LagNotes { wal: wal.clone(), by_group: Arc::new(Mutex::new(NodeNote::ClockLags.load(wal)?)) })
    }

    pub(crate) fn of(&self, group: GroupId) -> Option<NotedLag> {
        self.by_group.lock().get(&group.0).copied()
    }

    /// Stores the lag if its term is new, or it has changed by at least [`PRECISION_MILLIS`]. No caller waits for the
    /// write: an older note is only less exact.
    pub(crate) fn note(&self, group: GroupId, lag: NotedLag) {
        let mut by_group = self.by_group.lock();
        let is_same = |noted: &NotedLag| noted.term == lag.term && noted.millis.abs_diff(lag.millis) < PRECISION_MILLIS;
        if !by_group.get(&group.0).is_some_and(is_same) {
            by_group.insert(group.0, lag);
            let record = NodeNote::ClockLags.record(&*by_group);
            self.wal.append(vec![record], Box::new(|_| {}));
        }
    }
}
