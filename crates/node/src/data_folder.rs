//! The data folder of a stopped node: `zonemq check-store` reads it, and `zonemq recover --copy` transfers it to
//! another node.

use std::collections::BTreeMap;
use std::path::Path;

use zonemq_raft::{GroupId, PromoteError, StoredGroup, is_replica};
use zonemq_wal::{DamagedWrite, OfflineLog, OpenError, Options, Progress};
use zonemq_world::World;

use crate::config::{NodeConfig, log_folder, snapshots_folder};

/// Content of a data folder.
#[derive(Debug)]
pub struct Stored {
    /// Number of log files.
    pub segments: usize,
    /// Size of the log files, including preallocated space.
    pub log_bytes: u64,
    /// Damaged writes in the log. The `problems` of each group describe the data that they have cost.
    pub damage: Vec<DamagedWrite>,
    /// Damaged writes that the node restores from their copies when it starts.
    pub restorable: Vec<DamagedWrite>,
    /// Whether the log may have lost more data than the groups' `problems` describe.
    pub has_unknown_loss: bool,
    /// Whether the log has a readable end mark. Without one, a lost end can look like a torn write.
    pub has_end_mark: bool,
    /// The replica of the cluster's own Raft group, which holds the members and the access keys.
    pub group: StoredGroup,
    /// The replicas of queue groups, by number.
    pub queue_groups: BTreeMap<u32, StoredGroup>,
}

impl Stored {
    /// Reads a node's data folder, see [`crate::NodeConfig::data`].
    pub async fn read<W: World>(world: &W, data: &Path, progress: &Progress) -> Result<Stored, OpenError> {
        let log = OfflineLog::read_with(world, log_options(data, progress.clone())).await?;
        let snapshots = snapshots_folder(data);
        let mut queue_groups = BTreeMap::new();
        for (id, group_log) in &log.recovered.groups {
            if *id != GroupId::CLUSTER && is_replica(group_log) {
                let stored = StoredGroup::read(world, &log, *id, &snapshots, progress).await;
                queue_groups.insert(id.0, stored);
            }
        }
        Ok(Stored {
            queue_groups,
            group: StoredGroup::read(world, &log, GroupId::CLUSTER, &snapshots, progress).await,
            segments: log.segments,
            log_bytes: log.bytes,
            damage: log.recovered.damage,
            restorable: log.recovered.restored,
            has_unknown_loss: log.recovered.has_unknown_loss,
            has_end_mark: log.recovered.has_end_mark,
        })
    }

    /// All replicas, beginning with the replica of the cluster's own group.
    pub fn groups(&self) -> impl Iterator<Item = &StoredGroup> {
        std::iter::once(&self.group).chain(self.queue_groups.values())
    }

    /// Whether no data is missing, and all damage in the log is already known to the node.
    pub fn is_complete(&self) -> bool {
        !self.has_unknown_loss
            && self.damage.iter().all(|damage| damage.is_known)
            && self.groups().all(|group| group.problems.is_empty())
    }

    /// Converts the folder `data`, from which `self` was read, into the data of node `voter`, which has lost its own. That
    /// node continues with the data when it is started on this folder.
    pub async fn inherit<W: World>(&self, world: &W, data: &Path, voter: u64) -> Result<(), PromoteError> {
        if !self.is_complete() {
            return Err(PromoteError::Damaged);
        }
        let log = log_options(data, Progress::default());
        zonemq_raft::promote_copy(world, log, &self.group, voter).await
    }
}

fn log_options(data: &Path, progress: Progress) -> Options {
    Options { directory: log_folder(data), segment_bytes: NodeConfig::SEGMENT_BYTES, open_segments: 1, progress }
}
