//! Reads everything that a group needs from this node's own disk, without asking peers. The simulator uses it to find
//! out whether a damaged disk was repaired.

use crate::disk_times::ReportedDiskTimestamps;
use crate::elections::machine::voter::Completeness;
use crate::group::Group;
use crate::storage::entry;
use crate::storage::location_list::LocationList;
use crate::types::NodeId;

/// The result of reading all stored data of a group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DiskCheck {
    /// The number of entries that are not purged.
    pub entries: u64,
    /// The number of message bodies.
    pub contents: u64,
    /// The hash of all bodies and their locations. Nodes with the same messages have the same hash if everything can be
    /// read.
    pub contents_hash: u32,
    /// A description of each entry or body that is needed and cannot be read.
    pub problems: Vec<String>,
}

impl Group {
    /// Reads all entries and message bodies from the disk. Holds them in memory at once, so it is not for a large
    /// store.
    pub async fn check_disk(&self) -> DiskCheck {
        let mut report = DiskCheck::default();
        self.check_entries(&mut report).await;
        self.check_contents(&mut report).await;
        report
    }

    /// Whether this node votes without restrictions: the peers were asked about its log, and nothing is missing.
    pub fn may_vote(&self) -> bool {
        self.service().guard.completeness() == Completeness::Complete
    }

    /// Waits until this node votes without restrictions.
    pub async fn until_votes(&self) {
        self.service().guard.until_complete().await;
    }

    /// Waits until this peer would notice if the disk of this node was rolled back to its state before this process.
    pub async fn until_disk_time_is_known_by(&self, peer: NodeId) {
        self.peers().me.disk_times.until_reported(peer).await;
    }

    /// The disk times that were reported to peers so far. Peers detect a rolled back disk by them.
    pub fn reported_disk_times(&self) -> ReportedDiskTimestamps {
        self.peers().me.disk_times.reported_so_far()
    }

    async fn check_entries(&self, report: &mut DiskCheck) {
        let repair = self.repair();
        let (first, until) = repair.log.durable_range();
        for index in first..until {
            let read = repair.wal.read_entries(self.id(), index, index + 1, 0);
            match read.await {
                Ok(_) => report.entries += 1,
                Err(problem) => report.problems.push(format!("entry {index}: {problem}")),
            }
        }
    }

    async fn check_contents(&self, report: &mut DiskCheck) {
        let locations = self.read(|state| LocationList::in_log_order(state.content_locations()));
        let locations: Vec<_> = locations.into_iter().collect();
        let read = self.repair().log.contents_on_disk(&locations).await;
        for (location, read) in locations.iter().zip(read) {
            let problem = match entry::intact_content(read) {
                Ok(bytes) => {
                    report.contents += 1;
                    let index = location.index.to_le_bytes();
                    let offset = location.offset.to_le_bytes();
                    for part in [&index[..], &offset, &bytes] {
                        report.contents_hash = crc32c::crc32c_append(report.contents_hash, part);
                    }
                    continue;
                }
                Err(problem) => problem,
            };
            let index = location.index;
            let offset = location.offset;
            report.problems.push(format!("content at {offset} of entry {index}: {problem}"));
        }
    }
}
