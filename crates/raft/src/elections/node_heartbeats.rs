//! One heartbeat from a node to each peer, for all groups that the node leads.
//!
//! A Raft heartbeat passes through several tasks of openraft on both sides, which is most of the cost of an idle group.
//! So a group whose followers all answer sends only every ninth heartbeat itself, and leaves the others to its node.
//! For an idle group, the node omits these heartbeats, and the group's own heartbeats tell its followers to wait that
//! long.
//!
//! A node's heartbeat only keeps a follower from starting an election. It is never counted as an answer of a majority,
//! so neither commits nor the leader's lease depend on it.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until, timeout_at};
use zonemq_wal::GroupId;
use zonemq_world::{Ticks, millis};

use crate::codec;
use crate::timing::HEARTBEAT_INTERVAL;
use crate::transport::frame::Service;
use crate::transport::peers::Peers;
use crate::types::{NodeId, Vote};

/// The groups in which the sender leads the receiver, each with the vote that has made it the leader.
pub(crate) type NodeHeartbeat = Vec<(u32, Vote)>;

/// A group's request that its node sends heartbeats on its behalf.
#[derive(Clone, Debug)]
pub(crate) struct Delegation {
    pub(crate) vote: Vote,
    pub(crate) followers: Vec<NodeId>,
    /// Whether the group has had no entries for a while.
    pub(crate) is_idle: bool,
    /// When the group sent its last own heartbeat.
    pub(crate) since: Instant,
    /// When the group sends its next own heartbeat. The node stops then, so a group that hangs does not seem alive.
    pub(crate) until: Instant,
}

/// The heartbeats of one node. Clones share them.
#[derive(Clone, Debug)]
pub(crate) struct NodeHeartbeats {
    ticks: Ticks,
    delegations: watch::Sender<BTreeMap<GroupId, Delegation>>,
}

impl NodeHeartbeats {
    pub(crate) fn new() -> NodeHeartbeats {
        NodeHeartbeats { ticks: Ticks::start(), delegations: watch::Sender::default() }
    }

    /// The next multiple of `beats` heartbeat intervals since the node's start. All groups use the same times, so the
    /// node wakes up once, and each peer gets one packet.
    pub(crate) fn next(&self, beats: u64) -> Instant {
        debug_assert!(beats > 0, "an interval has at least one heartbeat");
        let interval = beats * millis(HEARTBEAT_INTERVAL.get());
        self.ticks.next(Duration::from_millis(interval))
    }

    /// Sends heartbeats on behalf of a group, or stops doing so.
    pub(crate) fn delegate(&self, group: GroupId, delegation: Option<Delegation>) {
        self.delegations.send_if_modified(|by_group| match delegation {
            Some(delegation) => by_group.insert(group, delegation).is_none_or(|it| it.is_idle),
            None => by_group.remove(&group).is_some(),
        });
    }

    /// Whether nothing is sent for a group between its own heartbeats.
    pub(crate) fn is_idle(&self, group: GroupId) -> bool {
        let by_group = self.delegations.borrow();
        by_group.get(&group).is_some_and(|it| it.is_idle)
    }

    /// Sends the heartbeats. Sleeps while no group needs any.
    pub(crate) async fn run(self, peers: Peers) {
        let mut delegations = self.delegations.subscribe();
        let mut now = self.next(1);
        let is_needed = |by_group: &BTreeMap<_, Delegation>| by_group.values().any(|it| !it.is_idle);
        loop {
            if !is_needed(&delegations.borrow()) {
                // The sender lives as long as `self`.
                let _ = delegations.wait_for(is_needed).await;
                now = self.next(1);
            }
            sleep_until(now).await;
            let due = self.due(now);
            now = self.next(1);
            let calls = due.into_iter().map(|(peer, heartbeat)| {
                let message = codec::encode(&heartbeat).into();
                peers.call(peer, Service::NodeHeartbeat, GroupId::CLUSTER, message)
            });
            // The answers carry no information. A peer that is gone is noticed by the heartbeats of the groups.
            let _ = timeout_at(now, join_all(calls)).await;
        }
    }

    /// The heartbeat for each peer at this moment.
    fn due(&self, now: Instant) -> BTreeMap<NodeId, NodeHeartbeat> {
        let mut due: BTreeMap<NodeId, NodeHeartbeat> = BTreeMap::new();
        for (group, delegation) in &*self.delegations.borrow() {
            let is_due = !delegation.is_idle && delegation.since < now && now < delegation.until;
            for follower in delegation.followers.iter().filter(|_| is_due) {
                due.entry(*follower).or_default().push((group.0, delegation.vote));
            }
        }
        due
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    const IDLE: u32 = 3;

    #[tokio::test(start_paused = true)]
    async fn groups_that_were_elected_at_different_times_send_heartbeats_together() {
        let heartbeats = NodeHeartbeats::new();
        let started = Instant::now();
        advance(HEARTBEAT_INTERVAL.get() * 7).await;
        for _ in 0..8 {
            assert_eq!(heartbeats.next(1), started + HEARTBEAT_INTERVAL.get() * 8);
            assert_eq!(heartbeats.next(5), started + HEARTBEAT_INTERVAL.get() * 10);
            advance(HEARTBEAT_INTERVAL.get() / 8).await;
        }
        assert_eq!(heartbeats.next(1), started + HEARTBEAT_INTERVAL.get() * 9);
    }

    #[test]
    fn heartbeats_of_busy_groups_are_combined_into_one_for_each_peer() {
        let heartbeats = NodeHeartbeats::new();
        let started = Instant::now();
        let at = |beat| started + HEARTBEAT_INTERVAL.get() * beat;
        let vote = Vote::new_committed(7, 1);
        for (group, followers, until) in [(1, vec![2, 3], 5), (2, vec![3, 4], 2), (IDLE, vec![2, 5], 5)] {
            let delegation = Delegation { vote, followers, is_idle: group == IDLE, since: at(0), until: at(until) };
            heartbeats.delegate(GroupId(group), Some(delegation));
        }
        let (first, second) = ((1, vote), (2, vote));
        let both = [(2, vec![first]), (3, vec![first, second]), (4, vec![second])];
        assert_eq!(heartbeats.due(at(1)), both.into());
        assert_eq!(heartbeats.due(at(2)), [(2, vec![first]), (3, vec![first])].into());
        assert_eq!(heartbeats.due(at(5)), [].into());
        heartbeats.delegate(GroupId(1), None);
        assert_eq!(heartbeats.due(at(2)), [].into());
    }
}
