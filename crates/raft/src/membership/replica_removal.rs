//! Removes this node's replica of a queue group that has moved to other nodes, and frees the replica's disk space.
//!
//! If the group ever returns, the node is treated as if its disk had been emptied: it takes part in nothing until a
//! leader has sent it all entries that it may have acknowledged (`bootstrap/discovery.rs`). It keeps only its vote.

use std::collections::BTreeMap;
use std::io;

use zonemq_bug_injection::{Bug, is_injected};
use zonemq_wal::{GroupId, LiveData, Record, RecoveredGroup};

use crate::codec;
use crate::group::Group;
use crate::host::Host;
use crate::notes::Note;
use crate::types::LogId;

/// Whether this is the log of a replica that must be started. Otherwise the node has none, or has given it up.
pub fn is_replica(log: &RecoveredGroup) -> bool {
    let has_data = !log.entries.is_empty() || log.purged.is_some() || log.lost.is_some();
    has_data && !Note::ReplicaRemoved.is_in(log)
}

impl Group {
    /// Stops the replica and drops its data. The group must have committed a membership without this node, and all
    /// entries up to the index `committed`. Returns the log with which the group can be started again.
    pub async fn remove_replica(&self, committed: u64) -> io::Result<RecoveredGroup> {
        let group = self.id();
        let host = self.host();
        host.served.set(group, None);
        self.service().guard.close().await;
        self.stop().await;
        let last = self.service().log.last().map_or(0, |last| last.index);
        // The entry's term is not known. With term 0, every later snapshot replaces it.
        let purged = LogId::new_term_index(0, committed.max(last));
        let index = purged.index;
        let payload = codec::encode(&purged).into();
        let records = vec![
            // A damaged log may have further entries after a gap.
            Record::TruncateAfter { group, index: Some(index) },
            Record::PurgeThrough { group, index, payload },
            Note::ReplicaRemoved.record(group),
        ];
        let mut log = RecoveredGroup::default();
        let vote = self.service().log.vote().filter(|_| !is_injected(Bug::ReturnsWithoutItsVote));
        log.vote = vote.map(|it| codec::encode(&it).into());
        for record in &records {
            log.replay(record);
        }
        let disk_times = &host.peers.me.disk_times;
        let written = disk_times.recover(group, records).await;
        written.map_err(io::Error::other)?;
        disk_times.remove_group(group);
        self.service().snapshot_receiver.snapshot_store.discard().await?;
        Ok(log)
    }
}

impl Host {
    /// Releases all sealed log segments for a group that does not run here. The current segment needs another call once
    /// it is sealed.
    pub fn release_segments(&self, group: GroupId) {
        let no_live_data = LiveData { through: u64::MAX, before: self.wal.current_segment(), bytes: BTreeMap::new() };
        self.wal.retire(group, no_live_data);
    }
}
