//! The reports that the nodes of a cluster with queue groups exchange: each node's disk, and the state of the groups
//! that it leads.
//!
//! A node has no replica of most groups, so it learns their leaders from these reports. A report counts for
//! `REPORT_TTL`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use tokio::time::Instant;
use zonemq_admin::responses::DiskSpace;
use zonemq_queue::cluster::members::Members;
use zonemq_queue::state::State;
use zonemq_raft::{GroupId, GroupMembers, codec};

use super::groups::Groups;
use super::route::{GroupReport, REPORT_TTL};
use super::ways::Way;
use crate::leader::service::LeaderService;
use crate::space::decision::FreeSpace;
use crate::space::disk::DiskMonitor;

/// A member is behind if it lacks an entry that was committed this long ago.
const MAX_LAG: Duration = Duration::from_secs(1);

/// The report of a node. It is part of the format on the link.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct NodeReport {
    node: u64,
    disk: DiskSpace,
    /// Whether the node knows the placement of the queue groups, and is not about to stop.
    is_ready: bool,
    /// The groups whose replicas on the node are complete, and could serve as leaders.
    complete: BTreeSet<u32>,
    led: Vec<GroupReport>,
}

/// Makes the reports of this node, and keeps those of all nodes.
#[derive(Debug)]
pub(crate) struct Reports {
    me: u64,
    groups: Arc<Groups>,
    disk_monitor: DiskMonitor,
    /// Turns true before the node gives away its leaderships.
    leaving: watch::Receiver<bool>,
    received: Mutex<BTreeMap<u64, (Instant, NodeReport)>>,
    /// Earlier commit indexes of each group that this node has led.
    commits: Mutex<BTreeMap<GroupId, Commits>>,
    started: Instant,
}

impl Reports {
    pub(crate) fn new(me: u64, groups: Arc<Groups>, leaving: watch::Receiver<bool>) -> Reports {
        Reports {
            me,
            disk_monitor: groups.of_cluster().space.disk_monitor.clone(),
            groups,
            leaving,
            received: Mutex::default(),
            commits: Mutex::default(),
            started: Instant::now(),
        }
    }

    /// The encoded report of this node, followed by the groups that the node reaches.
    pub(crate) fn encoded(&self) -> Bytes {
        codec::encode(&(self.own(), self.groups.own_ways())).into()
    }

    /// Stores the encoded report of any node. A report of a later release that cannot be decoded is ignored.
    /// `is_answer` means that it answers a report of this node.
    pub(crate) fn store(&self, encoded: &[u8], is_answer: bool) {
        if let Ok((report, ways)) = codec::decode::<(NodeReport, Vec<Way>)>(encoded) {
            let node = report.node;
            self.insert(report);
            self.groups.store_ways(node, &ways, is_answer);
        }
    }

    fn own(&self) -> NodeReport {
        let members = self.groups.placed.borrow().clone();
        let mut complete = BTreeSet::new();
        let mut led = Vec::new();
        for replica in self.groups.replicas().skip(1) {
            let id = replica.group.id();
            let status = replica.group.status();
            if replica.is_complete() {
                complete.insert(id.0);
            }
            if status.hears_majority == Some(true) {
                let mut commits = self.commits.lock();
                let required_index =
                    commits.entry(id).or_default().required_index(Instant::now(), status.committed_index);
                led.push(self.report_on_group(&replica, &members, required_index));
            }
        }
        NodeReport {
            node: self.me,
            disk: self.disk_monitor.disk(),
            is_ready: !members.placement().is_empty() && !self.is_leaving(),
            complete,
            led,
        }
    }

    /// The report on a group that this node leads. Members that lack the entry `required_index` are listed as behind.
    fn report_on_group(&self, replica: &LeaderService, members: &Members, required_index: u64) -> GroupReport {
        let group = &replica.group;
        let status = replica.group.status();
        let placed = wanted_voters(members, group.id());
        let placed = GroupMembers { voters: vec![placed.iter().copied().collect()], learners: BTreeSet::new() };
        let is_settled = group.committed_members() == Some(placed);
        let lagging = group.durable_indexes().into_iter().filter(|(_, durable_index)| *durable_index < required_index);
        GroupReport {
            group: group.id().0,
            leader: self.me,
            term: status.term,
            committed_index: status.committed_index,
            members: GroupMembers::clone(&group.members()),
            settled_at: is_settled.then(|| members.revision()),
            behind: lagging.map(|(node, _)| node).chain(group.silent()).collect(),
            messages: group.read(State::messages),
            refuses_sends: replica.refuses_sends(),
        }
    }

    fn insert(&self, mut report: NodeReport) {
        for group in std::mem::take(&mut report.led) {
            if let Some(route) = self.groups.get(GroupId(group.group)) {
                route.store(group);
            }
        }
        let mut received = self.received.lock();
        received.insert(report.node, (Instant::now(), report));
        received.retain(|_, (at, _)| at.elapsed() < REPORT_TTL);
        // Without queue groups, no further report may come that would clear the flag again.
        let is_any_full = received.values().any(|(_, it)| it.disk.is_full) && !self.groups.queue_groups().is_empty();
        self.disk_monitor.note_any_full(is_any_full);
    }

    /// Whether this node is about to stop.
    pub(crate) fn is_leaving(&self) -> bool {
        *self.leaving.borrow()
    }

    /// Whether this node has run long enough to have received a report from each leader.
    pub(crate) fn are_complete(&self) -> bool {
        self.started.elapsed() >= REPORT_TTL
    }

    /// Whether another node has reported within [`REPORT_TTL`].
    pub(crate) fn hears_peers(&self) -> bool {
        self.disks().keys().any(|node| *node != self.me)
    }

    /// The disks of the nodes that have reported within [`REPORT_TTL`].
    pub(crate) fn disks(&self) -> BTreeMap<u64, DiskSpace> {
        let received = self.received.lock();
        let current = received.values().filter(|(at, _)| at.elapsed() < REPORT_TTL);
        current.map(|(_, it)| (it.node, it.disk)).collect()
    }

    pub(crate) fn is_ready_for_replicas(&self, node: u64) -> bool {
        self.is_ready(node, |_| true)
    }

    pub(crate) fn is_ready_to_lead(&self, node: u64, group: GroupId) -> bool {
        self.is_ready(node, |report| report.complete.contains(&group.0))
    }

    fn is_ready(&self, node: u64, extra_condition: impl Fn(&NodeReport) -> bool) -> bool {
        self.received.lock().get(&node).is_some_and(|(at, report)| {
            let has_space = FreeSpace::from(report.disk) == FreeSpace::Ample;
            at.elapsed() < REPORT_TTL && report.is_ready && has_space && extra_condition(report)
        })
    }
}

/// Two earlier commit indexes of a group, used to find the members that lag. Reports may follow each other within
/// milliseconds, so the commit index of the previous report is too recent for that.
#[derive(Debug, Default)]
struct Commits {
    /// A commit index that is at least [`MAX_LAG`] old.
    required_index: u64,
    /// A later commit index with its time. It becomes `required_index` once it is old enough.
    next: Option<(Instant, u64)>,
}

impl Commits {
    fn required_index(&mut self, now: Instant, committed: u64) -> u64 {
        if let Some((_, index)) = self.next.take_if(|(at, _)| now.duration_since(*at) >= MAX_LAG) {
            self.required_index = index;
        }
        self.next.get_or_insert((now, committed));
        self.required_index
    }
}

/// The nodes that should vote in a queue group, its leader first. Empty if this node does not know them yet.
pub(crate) fn wanted_voters(members: &Members, group: GroupId) -> &[u64] {
    let at = (group.0 as usize).checked_sub(1);
    let voters = at.and_then(|at| members.placement().get(at));
    voters.map_or(&[], Vec::as_slice)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn member_is_behind_only_if_it_lacks_what_was_committed_a_second_ago() {
        let start = Instant::now();
        let mut commits = Commits::default();
        let required = [(0, 10), (5, 11), (999, 20), (1_000, 21), (1_005, 22), (2_000, 30)]
            .map(|(millis, committed)| commits.required_index(start + Duration::from_millis(millis), committed));
        assert_eq!(required, [0, 0, 0, 10, 10, 21]);
    }
}
