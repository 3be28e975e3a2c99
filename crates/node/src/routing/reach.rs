//! Tracks which groups this node reaches, directly or by [a detour](super::ways), and which groups are late in
//! delivering messages to other groups through their [channels](zonemq_queue::channels).

use std::time::Duration;

use tokio::time::{Instant, sleep};
use zonemq_bug_injection::{Bug, is_injected};
use zonemq_queue::state::State;

use super::groups::Groups;
use super::route::Route;
use super::ways::{Way, Ways};
use crate::leader::service::LeaderService;

/// A channel lags if its oldest item is older than this. A channel that keeps up holds an item for about 100 ms.
const LAG_MILLIS: u64 = 400;
/// How long a group counts as lagging after it has reported so. This bridges the time until its next report.
const LAG_TTL: Duration = Duration::from_secs(2);
/// How often a request checks whether this node still reaches its group.
pub(super) const REACH_CHECK_PAUSE: Duration = Duration::from_millis(250);

impl LeaderService {
    fn lags(&self) -> bool {
        let oldest = self.group.read(State::oldest_in_channels);
        oldest.is_some_and(|since| self.group.time().now().millis_since(since) > LAG_MILLIS)
    }
}

impl Groups {
    /// Whether this node has a path to a leader of the group that has a majority.
    pub(crate) fn reaches(&self, route: &Route) -> bool {
        self.serves(route) || route.current_detour().is_some()
    }

    /// Resolves when this node no longer reaches the group. The first check is delayed, for a node that has just
    /// started.
    pub(super) async fn until_lost(&self, route: &Route) {
        sleep(REACH_CHECK_PAUSE).await;
        while self.reaches(route) {
            sleep(REACH_CHECK_PAUSE).await;
        }
    }

    fn is_direct(&self, route: &Route, ways: &Ways) -> bool {
        // Without queue groups, followers send no reports that a leader could answer.
        let answers = |it| it == self.cluster().me() || !self.is_sharded() || ways.answers(it, Instant::now());
        self.serves(route) && route.leader().is_some_and(answers)
    }

    /// The node that passes on the requests for a group, unless they go straight to its leader.
    pub(crate) fn relay_to(&self, route: &Route) -> Option<u64> {
        let detour = route.current_detour()?;
        (!self.is_direct(route, &self.ways.lock())).then_some(detour.via)
    }

    /// A [`Way`] for each group that this node reaches, for its report.
    pub(crate) fn own_ways(&self) -> Vec<Way> {
        let ways = self.ways.lock();
        let me = self.cluster().me();
        let way_to = |route: &Route| {
            let group = route.id.0;
            let (next, links, since) = if self.is_direct(route, &ways) {
                let leader = route.leader()?;
                let report = route.report.borrow();
                // The cluster's own group does not report.
                let since = report.as_ref().map_or_else(Instant::now, |(at, _)| *at);
                (leader, u8::from(leader != me), since)
            } else {
                let detour = route.current_detour()?;
                (detour.via, detour.links, detour.since)
            };
            let lags = match route.local_service() {
                Some(own) if next == me => own.lags(),
                _ => ways.of(next, group).is_some_and(|it| it.lags),
            };
            let age_millis = u64::try_from(since.elapsed().as_millis()).ok()?;
            Some(Way { group, age_millis, links, lags })
        };
        let all = self.directory().all_groups().map(|it| self.route(it));
        all.filter_map(way_to).collect()
    }

    /// Stores which groups `node` reaches and which of them lag, and chooses the detours anew. `is_answer` means that
    /// its report answers one of this node.
    pub(crate) fn store_ways(&self, node: u64, reported: &[Way], is_answer: bool) {
        let now = Instant::now();
        let mut has_new_lag = false;
        for way in reported.iter().filter(|it| it.lags) {
            self.lagging.send_modify(|all| {
                let before = all.insert(way.group, now + LAG_TTL);
                has_new_lag |= before.is_none_or(|until| until < now);
            });
        }
        let mut ways = self.ways.lock();
        if node != self.cluster().me() && !is_injected(Bug::UnheardPartitionSkipped) {
            ways.store(node, reported, is_answer, now);
        }
        for route in self.directory().all_groups().map(|it| self.route(it)) {
            let detour = (!self.is_direct(route, &ways)).then(|| ways.detour(route.id.0, now)).flatten();
            route
                .detour
                .send_if_modified(|known| std::mem::replace(known, detour).map(|it| it.via) != detour.map(|it| it.via));
        }
        // Pass new lag on at once: a node that is cut off from that leader must learn of it before the publish is
        // answered.
        if has_new_lag {
            self.news.send_replace(());
        }
    }

    /// Ends the detour to the cluster's own group, when this node stops asking other nodes for their paths to leaders.
    pub(crate) fn forget_detour(&self) {
        self.all_routes()[0].detour.send_if_modified(|it| it.take().is_some());
    }

    /// Sends a report at once if a group that this node leads has begun to lag, provided that the cluster's rules
    /// version has reports of lag.
    pub(crate) fn announce_lag(&self, led: &LeaderService) {
        let id = led.group.id().0;
        let is_known = self.lagging.borrow().get(&id).is_some_and(|until| Instant::now() + LAG_TTL / 4 < *until);
        if led.lags() && !is_known {
            self.news.send_replace(());
        }
    }

    /// The groups whose channels may lag. Just after its start, a node assumes that all of them do.
    pub(super) fn lagging_routes(&self) -> Vec<&Route> {
        let now = Instant::now();
        let known = self.lagging.borrow();
        let lags = |it: &&Route| now < *known.get(&it.id.0).unwrap_or(&(self.started + LAG_TTL));
        self.routes_to_queues().filter(lags).collect()
    }
}
