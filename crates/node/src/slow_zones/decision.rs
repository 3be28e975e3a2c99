//! Whether another voter would commit much sooner than the leader. Pure.
//!
//! All commit times are estimated in the same way, from round trips and syncs. The real commit time of the leader is of no
//! use here: it includes the load, which would follow the leadership.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use zonemq_admin::responses::HandOver;
use zonemq_raft::{GroupMembers, TimeRange, time_to_majority};

/// A leader hands over if its commits take this many times as long as those of another voter, and [`MARGIN`] more.
const FACTOR: u32 = 2;
/// Smaller differences are not worth the pause of a hand-over.
const MARGIN: Duration = Duration::from_millis(5);
/// A node whose tasks wait for its processor also reads pongs late. The margin grows by this many times that delay.
const SCHEDULING_DELAY_FACTOR: u32 = 4;
/// Round trips below this are never a reason to move leadership, so nothing more needs to be measured.
pub(super) const NEAR: Duration = MARGIN.saturating_mul(FACTOR);
/// For so long after a hand-over that has not helped, the new leader stays.
const FUTILE_PAUSE_SECONDS: u64 = 600;
/// With fewer writes, the load cannot be why a leader's links are slow.
const LOAD_BYTES_PER_SECOND: u64 = 100_000;

/// What a node has measured. It is sent as JSON.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct NodeTimes {
    /// To each peer that has answered.
    pub(super) round_trips: BTreeMap<u64, TimeRange>,
    /// Of its log.
    pub(super) sync: Option<TimeRange>,
    /// How late its timers fire.
    pub(super) scheduling_delay: Option<TimeRange>,
    /// The groups that it could lead now.
    pub(super) can_lead: BTreeSet<u32>,
    /// The number of groups that it leads.
    pub(super) leads: usize,
    /// Its last hand-over of each group.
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
    /// The shortest mean round trip to a majority that it has had in this term.
    pub(super) shortest_round_trip: Option<Duration>,
    /// What its node has written to the log in this term.
    pub(super) log_bytes_per_second: u64,
}

/// A voter that should take over.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Successor {
    pub(super) id: u64,
    /// The commit time of the leader at its best.
    pub(super) before: Duration,
    /// That of the successor at its worst.
    pub(super) after: Duration,
}

impl Voters<'_> {
    /// Compares the best period of the leader with the worst period of each voter that `keeps_up` with the log. So a
    /// difference counts only if it has lasted for the whole window, and jitter or loss on all links does not count.
    pub(super) fn successor(
        self,
        leader: Leader,
        keeps_up: impl Fn(u64) -> bool,
    ) -> Option<Successor> {
        if self.has_slowness_followed(leader) {
            return None;
        }
        let before = self.best_commit_time(leader.id)?;
        let own_delay = self.times.get(&leader.id)?.scheduling_delay?.best;
        let margin = MARGIN + own_delay * SCHEDULING_DELAY_FACTOR;
        let faster = self.times.iter().filter_map(|(&id, times)| {
            let is_able = id != leader.id
                && self.members.is_voter(id)
                && times.can_lead.contains(&self.group)
                && keeps_up(id);
            // It must store its vote before it leads, so its own disk counts even if a majority can do without it.
            let after = self
                .worst_commit_time(id)
                .filter(|_| is_able)?
                .max(times.sync?.worst);
            let is_faster = after.saturating_mul(FACTOR).saturating_add(margin) <= before;
            is_faster.then_some((times.leads, after, id))
        });
        let (_, after, id) = faster.min()?;
        Some(Successor { id, before, after })
    }

    /// Whether `leader` may give way to the node that the placement wants: that one is about as fast, both in its best
    /// and in its worst period. It would have to become slower in all periods to hand over again, so a bad moment of the
    /// leader does not send the group back and forth.
    pub(super) fn is_fast_enough(self, wanted: u64, leader: u64) -> bool {
        let Some(delay) = self.times.get(&wanted).and_then(|it| it.scheduling_delay) else {
            return false;
        };
        let is_close = |time_of: fn(Self, u64) -> Option<Duration>, delay: Duration| {
            let margin = (MARGIN + delay * SCHEDULING_DELAY_FACTOR) / 2;
            let times = time_of(self, wanted).zip(time_of(self, leader));
            times.is_some_and(|(its, own)| its <= own * 3 / 2 + margin)
        };
        is_close(Self::best_commit_time, delay.best)
            && is_close(Self::worst_commit_time, delay.worst)
    }

    /// Whether this leader has taken over from a slow one, is under load, and has not been faster at any time. Then
    /// leading may be what makes a node slow, as when the load fills its network interface, and the next one would fare no
    /// better.
    fn has_slowness_followed(self, leader: Leader) -> bool {
        let mut all = self.times.values().flat_map(|times| &times.hand_overs);
        all.any(|it| {
            let before = Duration::from_millis(it.commit_millis);
            (it.group, it.to, it.term) == (self.group, leader.id, leader.term)
                && leader.log_bytes_per_second >= LOAD_BYTES_PER_SECOND
                && it.seconds_ago < FUTILE_PAUSE_SECONDS
                && leader
                    .shortest_round_trip
                    .is_none_or(|now| now * FACTOR > before)
        })
    }

    /// A sync that was not reported counts as none.
    fn best_commit_time(self, leader: u64) -> Option<Duration> {
        let sync_of = |node| Some(self.sync_of(node).map_or(Duration::ZERO, |it| it.best));
        self.commit_time(leader, |it| Some(it.best), sync_of)
    }

    /// Links and disks that were not measured all the time count as failed.
    fn worst_commit_time(self, leader: u64) -> Option<Duration> {
        let worst = |it: TimeRange| it.is_complete.then_some(it.worst);
        self.commit_time(leader, worst, |node| worst(self.sync_of(node)?))
    }

    /// An entry is committed when a majority has synced it. The leader need not be a part of that majority.
    fn commit_time(
        self,
        leader: u64,
        round_trip: impl Fn(TimeRange) -> Option<Duration>,
        sync_of: impl Fn(u64) -> Option<Duration>,
    ) -> Option<Duration> {
        let round_trips = &self.times.get(&leader)?.round_trips;
        time_to_majority(self.members, |node| {
            let on_link = if node == leader {
                Duration::ZERO
            } else {
                round_trip(*round_trips.get(&node)?)?
            };
            on_link.checked_add(sync_of(node)?)
        })
    }

    fn sync_of(self, node: u64) -> Option<TimeRange> {
        self.times.get(&node)?.sync
    }
}

#[cfg(test)]
mod tests;
