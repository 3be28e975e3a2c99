//! Which partition of a spread queue a standard send prefers.

use super::route::Route;
use super::router::Router;

/// A partition with so many open requests from this node is busy.
const BUSY_REQUESTS: usize = 4;

/// Where the leader of a partition is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Distance {
    ThisNode,
    ThisZone,
    Far,
}

/// The partition with the least one gets the send.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Preference(Distance, usize);

impl Preference {
    /// A partition on [crowded](super::balance) nodes gets sends only while all others are busy.
    pub(super) fn of_crowded(open_requests: usize) -> Preference {
        Preference(Distance::Far, open_requests + BUSY_REQUESTS)
    }

    /// A busy partition counts as far, so under load all get the same number of open requests.
    pub(super) fn of(open_requests: usize, distance: impl FnOnce() -> Distance) -> Preference {
        let is_busy = open_requests >= BUSY_REQUESTS;
        Preference(
            if is_busy { Distance::Far } else { distance() },
            open_requests,
        )
    }
}

impl Router {
    pub(super) fn distance_to(&self, route: &Route) -> Distance {
        let members = self.groups.placed.borrow();
        let zone_of = |node| Some(&members.nodes().get(&node)?.addresses.zone);
        match route.leader() {
            Some(leader) if leader == self.me => Distance::ThisNode,
            Some(leader)
                if zone_of(leader) == zone_of(self.me) && route.current_detour().is_none() =>
            {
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
