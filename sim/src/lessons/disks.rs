//! Tracks the real contents of the disks in a lesson, to correct its recordings. Nodes record only what they believe,
//! and nothing while they are down.

use std::collections::BTreeMap;
use std::time::Duration;

use zonemq_lessons::SnapshotMark;
use zonemq_recording::{Progress, Recording, micros};
use zonemq_scenario::Kind;

use super::faults::{Faults, HostFault};
use crate::cluster::Cluster;

/// The state of one machine.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Stored {
    /// The last entry on the machine's disk, if its node skips the sync and so believes that there are more.
    synced: Option<u64>,
    /// The last entry that is only in its snapshot.
    purged: u64,
    /// Whether the machine has lost power since its node last ran.
    is_erased: bool,
    /// Whether its disk was destroyed since its node last ran.
    is_destroyed: bool,
    is_running: bool,
}

/// The changes of all machines, by their names.
#[derive(Debug, Default)]
pub(super) struct Disks {
    changes: BTreeMap<String, Vec<(Duration, Stored)>>,
    pub(super) is_sync_skipped: bool,
}

impl Disks {
    /// Records the disks that have changed. Call this after each step of the simulation.
    pub(super) fn observe(&mut self, cluster: &Cluster, faults: &Faults) {
        for index in cluster.indexes() {
            let name = &cluster.host(index).name;
            let last = self.changes.get(name).and_then(|changes| changes.last());
            let before = last.map_or_else(Stored::default, |(_, stored)| *stored);
            let now = match cluster.group(index) {
                None => Stored {
                    is_erased: before.is_erased || faults.has(HostFault::new(Kind::PowerLoss, index)),
                    is_destroyed: before.is_destroyed || faults.has(HostFault::new(Kind::DiskReplaced, index)),
                    is_running: false,
                    ..before
                },
                Some(group) => {
                    let purged = group.purged_index();
                    // A node that starts syncs its log in any case.
                    let limit = before.synced.filter(|_| before.is_running).unwrap_or(u64::MAX);
                    let synced = || group.durable_index().min(limit).max(purged);
                    Stored {
                        synced: self.is_sync_skipped.then(synced),
                        purged,
                        is_erased: false,
                        is_destroyed: false,
                        is_running: true,
                    }
                }
            };
            if now != before {
                self.changes.entry(name.clone()).or_default().push((cluster.now(), now));
            }
        }
    }

    /// Corrects the log positions in a recording that begins at `start`, and returns the snapshots of its nodes.
    pub(super) fn correct(&self, recording: &mut Recording, start: Duration) -> Vec<SnapshotMark> {
        let mut corrected = Vec::<Progress>::new();
        let mut snapshots = Vec::<SnapshotMark>::new();
        for (node, named) in recording.nodes.iter().enumerate() {
            let changes = self.changes.get(&named.name).into_iter().flatten();
            let changes: Vec<(u64, Stored)> =
                changes.map(|(at, stored)| (micros(at.saturating_sub(start)), *stored)).collect();
            let mut positions: Vec<Progress> =
                recording.progress.iter().filter(|it| it.node == node).copied().collect();
            for &(at, _) in changes.iter().filter(|(at, _)| *at > 0) {
                let place = positions.partition_point(|it| it.at <= at);
                if let Some(&before) = place.checked_sub(1).and_then(|place| positions.get(place)) {
                    positions.insert(place, Progress { at, ..before });
                }
            }
            let mut purged = 0;
            for position in positions {
                let stored = changes.iter().rfind(|(at, _)| *at <= position.at);
                let stored = stored.map_or_else(Stored::default, |(_, stored)| *stored);
                let now = stored.applied_to(position);
                if corrected.last().is_none_or(|last| Progress { at: now.at, ..*last } != now) {
                    corrected.push(now);
                }
                if stored.purged != purged {
                    purged = stored.purged;
                    snapshots.push(SnapshotMark { at: now.at, node, index: purged });
                }
            }
        }
        corrected.sort_by_key(|position| position.at);
        snapshots.sort_by_key(|snapshot| snapshot.at);
        recording.progress = corrected;
        snapshots
    }
}

impl Stored {
    fn applied_to(self, recorded: Progress) -> Progress {
        if self.is_destroyed {
            return Progress { at: recorded.at, node: recorded.node, durable: Some(0), ..Progress::default() };
        }
        let believed = recorded.durable.unwrap_or(recorded.last);
        let durable = believed.min(self.synced.unwrap_or(believed)).max(self.purged);
        let last = if self.is_erased { durable } else { recorded.last.max(self.purged) };
        let within_log = |index: u64| index.max(self.purged).min(last);
        Progress {
            last,
            durable: Some(durable),
            committed: within_log(recorded.committed),
            applied: within_log(recorded.applied),
            ..recorded
        }
    }
}
