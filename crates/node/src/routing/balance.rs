//! Which queue groups are on nodes that store much more than others, or have much less space left.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use tokio::time::Instant;
use zonemq_admin::responses::DiskSpace;
use zonemq_bug_injection::{Bug, is_injected};
use zonemq_queue::ids::QueueKey;

use super::route::Route;
use super::router::Router;

/// A node may hold a tenth more messages than others, and so many more.
const TOLERATED_MESSAGES: u64 = 200;
/// With so much free space, a disk counts as empty.
const AMPLE_BYTES: u64 = 8 << 30;
const UPDATE_PAUSE: Duration = Duration::from_millis(10);

/// The crowded groups, and when they were found.
#[derive(Debug, Default)]
pub(super) struct Balance(BTreeSet<u32>, Option<Instant>);

struct Group {
    id: u32,
    voters: BTreeSet<u64>,
    messages: u64,
}

/// A group is as full as its fullest node. So none is crowded if all have the same nodes, and never all are.
fn crowded(groups: &[Group], disks: &BTreeMap<u64, DiskSpace>) -> BTreeSet<u32> {
    let mut stored: BTreeMap<u64, u64> = BTreeMap::new();
    for group in groups {
        for node in &group.voters {
            *stored.entry(*node).or_default() += group.messages;
        }
    }
    let backlog = |group: &Group| group.voters.iter().map(|it| stored[it]).max().unwrap_or(0);
    let space = |group: &Group| {
        let own = group.voters.iter().filter_map(|it| disks.get(it));
        own.map(|it| it.free_bytes.saturating_sub(it.reserve_bytes))
            .fold(AMPLE_BYTES, u64::min)
    };
    let most_space = groups.iter().map(space).max().unwrap_or(0);
    let has_space = |group: &&Group| space(group) >= most_space / 2;
    let least = groups
        .iter()
        .filter(has_space)
        .map(backlog)
        .min()
        .unwrap_or(0);
    let is_crowded = |group: &&Group| {
        !has_space(group) || backlog(group) > least + least / 10 + TOLERATED_MESSAGES
    };
    groups.iter().filter(is_crowded).map(|it| it.id).collect()
}

impl Router {
    /// The crowded groups, for a send to this queue.
    pub(super) fn crowded_groups(&self, queue: &QueueKey) -> BTreeSet<u32> {
        let estimate = |route: &Route| {
            let report = route.current_report()?;
            // A report is up to a second old. A replica here tells whether consumers have kept up since.
            let waiting = route.replica().map_or(u64::MAX, |it| {
                it.group.read(|state| state.visible_messages(queue))
            });
            let messages = report.messages + route.sent_since_report.load(Relaxed).min(waiting);
            Some(Group {
                id: route.id.0,
                voters: report.members.all_voters(),
                messages,
            })
        };
        let mut known = self.groups.balance.lock();
        if known.1.is_none_or(|at| at.elapsed() >= UPDATE_PAUSE)
            && !is_injected(Bug::NearestPartitionFills)
        {
            let groups: Vec<Group> = self
                .groups
                .queue_groups()
                .iter()
                .filter_map(estimate)
                .collect();
            *known = Balance(
                crowded(&groups, &self.reports.disks()),
                Some(Instant::now()),
            );
        }
        known.0.clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Groups 1 and 2 share their nodes.
    fn crowded_with(messages: [u64; 3], free_bytes_of_n6: u64) -> Vec<u32> {
        let groups = (1..).zip([[1, 2, 3], [1, 2, 3], [4, 5, 6]]).zip(messages);
        let groups: Vec<_> = groups
            .map(|((id, voters), messages)| Group {
                id,
                voters: voters.into(),
                messages,
            })
            .collect();
        let disk = DiskSpace {
            free_bytes: free_bytes_of_n6,
            reserve_bytes: 0,
            is_full: false,
        };
        crowded(&groups, &[(6, disk)].into()).into_iter().collect()
    }

    #[test]
    fn the_backlog_of_nodes_decides_unless_one_lacks_space() {
        assert_eq!(crowded_with([5_000, 0, 4_500], AMPLE_BYTES), [0; 0]);
        assert_eq!(crowded_with([5_000, 0, 4_000], AMPLE_BYTES), [1, 2]);
        assert_eq!(crowded_with([5_000, 0, 0], AMPLE_BYTES / 4), [3]);
    }
}
