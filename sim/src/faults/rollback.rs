//! Disks that return to an old state, like those of virtual machines that are restored from a snapshot.
//!
//! A node can only learn from its peers that this has happened. `crates/raft/README.md` describes the limit: a node
//! does not notice the loss of data that it reported to no peer. So a disk is rolled back far enough for every peer to
//! notice.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use zonemq_raft::ReportedDiskTimestamps;
use zonemq_world::World;

use super::injector::Injector;
use crate::cluster::{Cluster, HostIndex};
use crate::world::disk::DiskSnapshot;

/// Interval between saved states of each disk.
const SAVE_INTERVAL: Duration = Duration::from_millis(250);

/// The state of a disk at a time.
#[derive(Debug)]
struct DiskState {
    at: Duration,
    disk: DiskSnapshot,
    reported: ReportedDiskTimestamps,
}

/// The saved states of all disks.
#[derive(Debug, Default)]
pub(super) struct DiskHistories {
    saved_at: Duration,
    /// The voters at the last saved state.
    voters: BTreeSet<u64>,
    states: BTreeMap<HostIndex, Vec<DiskState>>,
    /// The disk times that each node had reported to its peers at its last saved state.
    reported: BTreeMap<HostIndex, ReportedDiskTimestamps>,
}

impl DiskHistories {
    /// Saves the states of the disks of running nodes.
    pub(super) fn save(&mut self, cluster: &Cluster) {
        let now = cluster.now();
        if now < self.saved_at + SAVE_INTERVAL {
            return;
        }
        self.saved_at = now;
        let voters = cluster.voters();
        if !voters.is_empty() {
            self.voters = voters;
        }
        for index in cluster.indexes() {
            let Some(group) = cluster.group(index) else {
                continue;
            };
            let reported = group.reported_disk_times();
            self.reported.insert(index, reported.clone());
            let disk = cluster.host(index).world.disk().durable();
            let past = DiskState { at: now, disk, reported };
            self.states.entry(index).or_default().push(past);
        }
    }

    /// Rolls a disk back by this time, or further if a voter would not notice it. Returns by how much, if there is
    /// such a state. The node must not be running.
    fn roll_back(&mut self, cluster: &Cluster, index: HostIndex, by: Duration) -> Option<Duration> {
        let now = cluster.now();
        let me = cluster.host(index).id;
        let others = self.voters.iter().filter(|voter| **voter != me);
        let reported = self.reported.get(&index)?;
        let disk_histories = self.states.get_mut(&index)?;
        let is_noticed = |past: &DiskState| {
            let mut others = others.clone();
            past.at + by <= now && others.all(|peer| past.reported.differs_for(*peer, reported))
        };
        let place = disk_histories.iter().rposition(is_noticed)?;
        // Later states no longer exist.
        disk_histories.truncate(place + 1);
        let past = disk_histories.last()?;
        cluster.host(index).world.disk().roll_back(&past.disk);
        Some(now.saturating_sub(past.at))
    }
}

impl Injector {
    /// Rolls back the disks of these nodes, which must not be running.
    pub(super) fn roll_back(&mut self, cluster: &Cluster, hosts: &[HostIndex], by: Duration) {
        for &index in hosts {
            let name = &cluster.host(index).name;
            let histories = self.disk_histories.as_mut();
            let rolled_back = histories.and_then(|disk_histories| disk_histories.roll_back(cluster, index, by));
            let what = match rolled_back {
                Some(by) => format!("the disk of {name} is as it was {:.2} s ago", by.as_secs_f64()),
                None => format!("{name} has no former state that all others would notice"),
            };
            self.note(cluster.now(), what);
            if rolled_back.is_some() {
                self.destroyed.insert(index);
                // The data that the node refused to read may be gone.
                self.refused.remove(&index);
            }
        }
    }
}
