//! Decides whether another voter would commit much sooner than the leader, and should take over. This is pure logic.
//!
//! A leader in a zone that is slow but alive delays every commit, and Raft never replaces it. So the *commit time* of each
//! voter is estimated: the time after which a majority would have synced its entry, from measured round trips and syncs.
//! The leader's measured commit time is of no use, because it includes the load, which would move with the leadership.
//!
//! Measurements are ranges over the recent periods, which together form the *window*. To avoid flapping, the leader's best
//! period is compared with a candidate's worst. The leader hands over if its time is at least twice the candidate's, plus 5
//! ms, plus four times the delay of its own timers. For example, if a candidate needs at most 8 ms and timers are 1 ms
//! late, the leader must need at least 25 ms.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use zonemq_admin::responses::HandOver;
use zonemq_raft::{GroupMembers, TimeRange, time_to_majority};

/// A leader hands over if its commits take this many times as long as those of another voter, and [`MARGIN`] more.
const SLOWNESS_FACTOR: u32 = 2;
/// A difference below this is not worth the pause that a transfer of leadership causes.
const MARGIN: Duration = Duration::from_millis(5);
/// A node whose tasks wait for a processor also reads the answers to its pings late. So the margin grows by this many times
/// the delay of its timers.
const SCHEDULING_DELAY_FACTOR: u32 = 4;
/// Round trips below this are never a reason to move leadership, so nothing more needs to be measured.
pub(super) const NEAR_ROUND_TRIP: Duration = MARGIN.saturating_mul(SLOWNESS_FACTOR);
/// How long a new leader stays after a transfer that has not helped (see `has_slowness_followed`).
const FUTILE_PAUSE_SECONDS: u64 = 600;
/// Below this write rate, the load cannot be the reason why a leader's links are slow.
const LOAD_BYTES_PER_SECOND: u64 = 100_000;

/// The latencies that a node has measured, and its ability to lead. Nodes send this to each other as JSON.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct NodeTimes {
    /// The round-trip time to each peer that has answered, by node id.
    pub(super) round_trips: BTreeMap<u64, TimeRange>,
    /// How long a sync of the node's log takes.
    pub(super) sync: Option<TimeRange>,
    /// How late the node's timers fire.
    pub(super) scheduling_delay: Option<TimeRange>,
    /// The groups that the node could lead now.
    pub(super) can_lead: BTreeSet<u32>,
    /// The number of groups that the node leads.
    pub(super) leads: usize,
    /// The node's last transfer of leadership because of slowness, for each group.
    pub(super) hand_overs: Vec<HandOver>,
}

/// The voters of a group, and the times of those that have reported them.
#[derive(Clone, Copy, Debug)]
pub(super) struct Voters<'v> {
    pub(super) group: u32,
    pub(super) members: &'v GroupMembers,
    pub(super) times: &'v BTreeMap<u64, NodeTimes>,
}

/// The leader that decides.
#[derive(Clone, Copy, Debug)]
pub(super) struct Leader {
    pub(super) id: u64,
    pub(super) term: u64,
    /// The shortest mean round trip to a majority that the leader has had in this term.
    pub(super) shortest_round_trip: Option<Duration>,
    /// The mean rate at which the leader's node has written to its log in this term.
    pub(super) log_bytes_per_second: u64,
}

/// A voter that should take over.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Successor {
    pub(super) id: u64,
    /// The commit time of the leader at its best.
    pub(super) before: Duration,
    /// The commit time of the successor at its worst.
    pub(super) after: Duration,
}

impl Voters<'_> {
    /// Chooses a voter that should take over, if any. The best period of the leader is compared with the worst period of
    /// each voter that `keeps_up` with the log. So a difference counts only if it has lasted for the whole window, and
    /// jitter or loss on all links does not count. Among several, the voter that leads the fewest groups wins.
    pub(super) fn successor(self, leader: Leader, keeps_up: impl Fn(u64) -> bool) -> Option<Successor> {
        if self.has_slowness_followed(leader) {
            return None;
        }
        let before = self.best_commit_time(leader.id)?;
        let own_delay = self.times.get(&leader.id)?.scheduling_delay?.best;
        let margin = MARGIN + own_delay * SCHEDULING_DELAY_FACTOR;
        let faster = self.times.iter().filter_map(|(&id, times)| {
            let is_eligible =
                id != leader.id && self.members.is_voter(id) && times.can_lead.contains(&self.group) && keeps_up(id);
            // A successor must sync its vote before it leads, so its own disk counts even if a majority can do without it.
            let after = self.worst_commit_time(id).filter(|_| is_eligible)?.max(times.sync?.worst);
            let is_faster = after.saturating_mul(SLOWNESS_FACTOR).saturating_add(margin) <= before;
            is_faster.then_some((times.leads, after, id))
        });
        let (_, after, id) = faster.min()?;
        debug_assert!(id != leader.id && after < before, "a successor is another node, and faster than the leader");
        Some(Successor { id, before, after })
    }

    /// Whether `leader` may give way to the node that the placement wants. That node's commit time must be within 1.5 times
    /// the leader's, plus half the margin, in both their best and their worst periods. It would have to become slower in
    /// all periods to hand over again, so a bad moment of the leader does not send the group back and forth (hysteresis).
    pub(super) fn is_fast_enough(self, wanted: u64, leader: u64) -> bool {
        let Some(delay) = self.times.get(&wanted).and_then(|it| it.scheduling_delay) else {
            return false;
        };
        let is_close = |time_of: fn(Self, u64) -> Option<Duration>, delay: Duration| {
            let margin = (MARGIN + delay * SCHEDULING_DELAY_FACTOR) / 2;
            let times = time_of(self, wanted).zip(time_of(self, leader));
            times.is_some_and(|(wanted_time, leader_time)| wanted_time <= leader_time * 3 / 2 + margin)
        };
        is_close(Self::best_commit_time, delay.best) && is_close(Self::worst_commit_time, delay.worst)
    }

    /// Whether this leader has recently taken over from a slow one, is under load, and has never been clearly faster. Then
    /// leading itself may make a node slow, as when the load fills its network interface, and a successor would fare no
    /// better.
    fn has_slowness_followed(self, leader: Leader) -> bool {
        let mut hand_overs = self.times.values().flat_map(|times| &times.hand_overs);
        hand_overs.any(|it| {
            let before = Duration::from_millis(it.commit_millis);
            (it.group, it.to, it.term) == (self.group, leader.id, leader.term)
                && leader.log_bytes_per_second >= LOAD_BYTES_PER_SECOND
                && it.seconds_ago < FUTILE_PAUSE_SECONDS
                && leader.shortest_round_trip.is_none_or(|round_trip| round_trip * SLOWNESS_FACTOR > before)
        })
    }

    /// The commit time that a node would have as the leader, in its best period. An unreported sync time counts as zero.
    fn best_commit_time(self, leader: u64) -> Option<Duration> {
        let sync_of = |node| Some(self.sync_of(node).map_or(Duration::ZERO, |it| it.best));
        self.commit_time(leader, |it| Some(it.best), sync_of)
    }

    /// The commit time that a node would have as the leader, in its worst period. Links and disks that were not measured
    /// during the whole window count as failed.
    fn worst_commit_time(self, leader: u64) -> Option<Duration> {
        let worst = |it: TimeRange| it.is_complete.then_some(it.worst);
        self.commit_time(leader, worst, |node| worst(self.sync_of(node)?))
    }

    /// The time until a majority has synced an entry of `leader`: each voter takes its round trip plus its sync. The leader
    /// need not be a part of that majority.
    fn commit_time(
        self,
        leader: u64,
        round_trip: impl Fn(TimeRange) -> Option<Duration>,
        sync_of: impl Fn(u64) -> Option<Duration>,
    ) -> Option<Duration> {
        let round_trips = &self.times.get(&leader)?.round_trips;
        time_to_majority(self.members, |node| {
            let on_link = if node == leader { Duration::ZERO } else { round_trip(*round_trips.get(&node)?)? };
            on_link.checked_add(sync_of(node)?)
        })
    }

    fn sync_of(self, node: u64) -> Option<TimeRange> {
        self.times.get(&node)?.sync
    }
}

#[cfg(test)]
mod tests;
