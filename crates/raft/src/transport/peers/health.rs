//! Failure detection and distances: whether a peer answers, whether its process has ended, and its round trips.

use std::time::Duration;

use bytes::Bytes;
use tokio::time::Instant;
use zonemq_wal::GroupId;

use super::Peers;
use crate::members::{GroupMembers, time_to_majority};
use crate::transport::connection::PING_INTERVAL;
use crate::transport::frame::{FrameContent, Service};
use crate::transport::recent_times::RecentTimes;
use crate::types::NodeId;

/// The padding of a large ping. It fits into the initial congestion window of TCP, so it needs no second round trip.
const PADDING_BYTES: usize = 12 << 10;

impl Peers {
    /// Resolves when this peer cannot be reached, loses its connection, or refuses the group's streams. Returns whether
    /// it has lost a connection.
    pub(crate) async fn gone(&self, node: NodeId, group: GroupId) -> bool {
        // No message is sent in this stream: it ends with the connection.
        if let Ok(client) = self.client(node, Service::Append)
            && let closed_before = client.reach.closed_connections()
            && let Ok((_sender, mut receiver)) = client.open(Service::Append, group)
        {
            drop(receiver.next().await);
            return client.reach.closed_connections() > closed_before;
        }
        // The node is unknown or the queue of its client is full, which says nothing about its process.
        std::future::pending().await
    }

    /// Whether the peer's machine has refused the latest connection that [`gone`](Self::gone) has tried to open.
    pub(crate) fn refuses_connections(&self, node: NodeId) -> bool {
        let client = self.client(node, Service::Append);
        client.is_ok_and(|client| client.reach.refuses_connections())
    }

    /// Whether the last attempt to reach this peer has failed. Followers keep trying to reach their leader: see
    /// `elections`.
    pub(crate) fn is_lost(&self, node: NodeId) -> bool {
        let client = self.client(node, Service::Append);
        client.is_ok_and(|client| client.reach.is_lost())
    }

    /// Whether this peer has responded within `limit`. Valid only for followers of this leader, which get heartbeats.
    /// Any frame counts as a response, so a follower with a slow disk does not look silent.
    pub(crate) fn answers_within(&self, node: NodeId, limit: Duration) -> bool {
        let client = self.client(node, Service::Heartbeat);
        client.is_ok_and(|client| client.reach.answers_within(limit))
    }

    /// Whether a peer has responded within a second on the connection for forwarded requests. Valid only for a peer to
    /// which this node forwards regularly. A slow request does not count as silence, since pings follow it.
    pub(crate) fn answers_requests(&self, node: NodeId) -> bool {
        let client = self.client(node, Service::Forward);
        client.is_ok_and(|client| client.reach.answers_within(2 * PING_INTERVAL))
    }

    /// Whether the last connection for forwarded requests to this peer has failed, and no new one has been opened.
    pub fn has_lost_requests_to(&self, node: NodeId) -> bool {
        self.client(node, Service::Forward).is_ok_and(|client| client.reach.is_lost())
    }

    /// Returns whether a peer responds within this time, and pings it unless it has just done so. Regular calls notice
    /// a cut link sooner than Raft does, whose idle groups leave out heartbeats.
    pub fn answers_pings(&self, node: NodeId, limit: Duration) -> bool {
        self.client(node, Service::Heartbeat).is_ok_and(|client| {
            // Pings are most of the traffic of an idle cluster. A leader needs none, since its heartbeats get replies.
            if !client.reach.has_answered_within(limit * 5 / 8) {
                client.ping();
            }
            client.reach.answers_within(limit)
        })
    }

    /// Begins to measure a round trip to a peer, unless one was begun within the last 0.1 s.
    pub fn measure_round_trip(&self, node: NodeId) {
        if let Ok(client) = self.client(node, Service::Heartbeat)
            && client.reach.round_trips.take_turn()
        {
            client.ping();
        }
    }

    /// Reads the round trips that were measured to a peer. `None` if it is unknown.
    pub fn round_trips<T>(&self, node: NodeId, read: impl FnOnce(&RecentTimes) -> Option<T>) -> Option<T> {
        let client = self.client(node, Service::Heartbeat).ok()?;
        read(&client.reach.round_trips.times())
    }

    /// Begins to measure the round trip of a large message. It does not share a connection with heartbeats.
    pub fn measure_large_round_trip(&self, node: NodeId) {
        if let Ok(client) = self.client(node, Service::Snapshot) {
            client.send_ping(FrameContent::PaddedPing(Bytes::from_static(&[0; PADDING_BYTES])));
        }
    }

    /// The lowest mean round trip of large messages to a peer within [`RecentTimes::WINDOW`], or zero if too few were
    /// measured.
    pub fn large_round_trip(&self, node: NodeId) -> Duration {
        let client = self.client(node, Service::Snapshot).ok();
        client.and_then(|it| it.reach.round_trips.times().best_of_several(Instant::now())).unwrap_or_default()
    }

    /// The time in which a majority of `members` answers. `read` chooses the round trip of each peer from its
    /// measurements.
    pub fn round_trip_to_majority(
        &self,
        members: &GroupMembers,
        read: impl Fn(&RecentTimes) -> Option<Duration>,
    ) -> Option<Duration> {
        time_to_majority(members, |node| {
            if node == self.me.node {
                return Some(Duration::ZERO);
            }
            self.round_trips(node, &read)
        })
    }
}
