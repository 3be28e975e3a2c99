//! Chooses the partition of a [spread queue](zonemq_queue::spread) for a standard send.
//!
//! An idle node prefers the partition whose leader is nearest. Under load, this becomes least-outstanding-requests
//! balancing: a local partition with 3 open requests beats a far one with 0, but with 4 it loses.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use tokio::time::Instant;
use zonemq_bug_injection::{Bug, is_injected};
use zonemq_queue::ids::QueueKey;

use super::balance::{Balance, Group, crowded};
use super::dispatcher::Dispatcher;
use super::route::Route;

/// A partition counts as busy once it has this many open requests from this node.
const BUSY_REQUESTS: usize = 4;
/// How long the set of [crowded](super::balance) groups is cached.
const UPDATE_PAUSE: Duration = Duration::from_millis(10);

/// Where the leader of a partition is, relative to this node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Distance {
    ThisNode,
    ThisZone,
    Far,
}

/// The rank of a partition: its distance, and then its number of open requests. The lowest rank gets the send.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Preference(Distance, usize);

impl Preference {
    /// The rank of a partition on [crowded](super::balance) nodes. It loses to every partition that is neither crowded
    /// nor busy.
    pub(super) fn of_crowded(open_requests: usize) -> Preference {
        Preference(Distance::Far, open_requests + BUSY_REQUESTS)
    }

    /// The rank of a partition that is not crowded. A busy one counts as far, so under load all get about the same
    /// number of open requests.
    pub(super) fn of(open_requests: usize, distance: impl FnOnce() -> Distance) -> Preference {
        let is_busy = open_requests >= BUSY_REQUESTS;
        Preference(if is_busy { Distance::Far } else { distance() }, open_requests)
    }
}

impl Dispatcher {
    /// The numbers of the crowded groups, for a send to this queue.
    pub(super) fn crowded_groups(&self, queue: &QueueKey) -> BTreeSet<u32> {
        let estimate = |route: &Route| {
            let report = route.current_report()?;
            // A report can be up to `REPORT_TTL` old, so add this node's sends since then. If there is a local replica,
            // add no more than the queue's visible messages there: the others were consumed.
            let waiting =
                route.local_service().map_or(u64::MAX, |it| it.group.read(|state| state.visible_messages(queue)));
            let messages = report.messages + route.sent_since_report.load(Relaxed).min(waiting);
            Some(Group { id: route.id.0, voters: report.members.all_voters(), messages })
        };
        let mut known = self.groups.balance.lock();
        if known.computed_at.is_none_or(|at| at.elapsed() >= UPDATE_PAUSE) && !is_injected(Bug::NearestPartitionFills) {
            let groups: Vec<Group> = self.groups.queue_groups().iter().filter_map(estimate).collect();
            *known = Balance { crowded: crowded(&groups, &self.reports.disks()), computed_at: Some(Instant::now()) };
        }
        known.crowded.clone()
    }

    pub(super) fn distance_to(&self, route: &Route) -> Distance {
        let members = self.groups.placed.borrow();
        let zone_of = |node| Some(&members.nodes().get(&node)?.addresses.zone);
        match route.leader() {
            Some(leader) if leader == self.me => Distance::ThisNode,
            Some(leader) if zone_of(leader) == zone_of(self.me) && route.current_detour().is_none() => {
                Distance::ThisZone
            }
            _ => Distance::Far,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Distance::{Far, ThisNode, ThisZone};
    use super::*;

    #[test]
    fn sends_stay_nearby_until_those_partitions_are_busy_and_then_even_out() {
        let distances = [Far, ThisZone, ThisNode, Far];
        let open_after = |sends| {
            let mut open = [0; 4];
            for _ in 0..sends {
                let best = (0..4).min_by_key(|at| Preference::of(open[*at], || distances[*at]));
                open[best.unwrap()] += 1;
            }
            open
        };
        assert_eq!(open_after(4), [0, 0, 4, 0]);
        assert_eq!(open_after(8), [0, 4, 4, 0]);
        assert_eq!(open_after(16), [4; 4]);
        assert_eq!(open_after(400), [100; 4]);
    }
}
