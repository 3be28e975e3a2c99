//! Confirms that a node still leads before it answers without a log entry: Raft's ReadIndex (Ongaro's dissertation,
//! section 6.4).
//!
//! A deposed leader does not know the latest changes. So a majority must accept a heartbeat that was sent after the
//! request had arrived. No lease takes the place of that round trip, because the clock that would end it stands still
//! while a machine sleeps.
//!
//! openraft sends a follower no heartbeat while an earlier one is unanswered, so between distant zones a read would
//! take two round trips. [`ReadIndex`] therefore sends its own.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use openraft::async_runtime::WatchReceiver;
use openraft::raft::linearizable_read::LinearizerOption;
use openraft::{Instant as _, ServerState};
use parking_lot::Mutex;
use tokio::sync::Semaphore;
use tokio::time::timeout;
use zonemq_bug_injection::{Bug, is_injected};
use zonemq_wal::GroupId;

use super::append_entries;
use super::append_stream::decode_reply;
use crate::members::Membership;
use crate::raft::{Raft, message_summary};
use crate::timing::{LEADER_LEASE, MAX_ROUND_TRIP, QUORUM_LEASE};
use crate::transport::frame::Service;
use crate::transport::peers::Peers;
use crate::types::{AppendRequest, NodeId, Vote};

/// The maximum number of these heartbeats that one follower may leave unanswered. Nearby followers allow many rounds
/// per second, which would otherwise flood a narrow link to a distant follower.
const MAX_UNANSWERED: usize = 16;

/// Whether this node leads, has applied everything that was committed before this call, and a majority has accepted a
/// request that openraft sent after this call. Waits up to `wait` for that majority.
pub(crate) async fn confirm_leadership(raft: &Raft, wait: Duration) -> bool {
    let option = LinearizerOption::new(Some(Duration::ZERO), true).with_wait_timeout(wait);
    raft.ensure_linearizable(option).await.is_ok()
}

/// Confirms the leadership of one group in one round trip.
#[derive(Debug)]
pub(crate) struct ReadIndex {
    raft: Raft,
    peers: Peers,
    group: GroupId,
    membership: Membership,
    /// For each follower, the permits for unanswered heartbeats.
    windows: Mutex<BTreeMap<NodeId, Arc<Semaphore>>>,
}

impl ReadIndex {
    pub(crate) fn new(raft: Raft, peers: Peers, group: GroupId, membership: Membership) -> ReadIndex {
        ReadIndex { raft, peers, group, membership, windows: Mutex::default() }
    }

    /// Like [`confirm_leadership`], but calls overlap. A single voter sends nothing.
    pub(crate) async fn confirm(&self) -> bool {
        let (state, vote) = {
            let metrics = self.raft.server_metrics();
            let current = metrics.borrow_watched();
            (current.state, current.vote)
        };
        if state != ServerState::Leader {
            return false;
        }
        if is_injected(Bug::LeadershipNotConfirmed) {
            return true;
        }
        // openraft's lease is used only to get the read index without waiting. The round of heartbeats that follows
        // proves the leadership.
        let option = LinearizerOption::new(None, true).with_wait_timeout(QUORUM_LEASE.get());
        let Ok(read_index) = self.raft.get_read_linearizer(option).await else {
            return false;
        };
        if self.trusts_a_lease() || self.majority_accepts(vote).await {
            read_index.await_ready(&self.raft).await.is_ok()
        } else {
            // openraft tries again after a broken connection, and steps down if a follower knows a later term.
            confirm_leadership(&self.raft, QUORUM_LEASE.get()).await
        }
    }

    /// Whether an injected bug makes this leader skip the round of heartbeats.
    fn trusts_a_lease(&self) -> bool {
        let is_recent = || {
            let accepted_at = self.raft.metrics().borrow_watched().last_quorum_acked;
            accepted_at.is_some_and(|it| it.elapsed() < LEADER_LEASE.get() * 3 / 4)
        };
        is_injected(Bug::LateReplyConfirmsLeader) || (is_injected(Bug::ReadFromLease) && is_recent())
    }

    async fn majority_accepts(&self, vote: Vote) -> bool {
        let members = self.membership.now();
        let me = self.membership.me;
        let others = members.all_voters().into_iter().filter(|it| *it != me);
        let heartbeats = others.map(|node| self.heartbeat(node, vote));
        let mut replies: FuturesUnordered<_> = heartbeats.collect();
        let mut accepted = BTreeSet::from([me]);
        while !members.is_majority(|node| accepted.contains(&node)) {
            match replies.next().await {
                Some(node) => accepted.extend(node),
                None => return false,
            }
        }
        true
    }

    /// Sends a heartbeat that says nothing about the log. Returns the follower if it accepts this leader.
    async fn heartbeat(&self, follower: NodeId, vote: Vote) -> Option<NodeId> {
        let new_window = || Arc::new(Semaphore::new(MAX_UNANSWERED));
        let window = Arc::clone(self.windows.lock().entry(follower).or_insert_with(new_window));
        let permit = window.acquire_owned().await.ok()?;
        let request = AppendRequest { vote, prev_log_id: None, entries: Vec::new(), leader_commit: None };
        let peers = self.peers.clone();
        let group = self.group;
        let recorder = peers.me.recorder_of(group);
        message_summary::record_append(&recorder, follower, Service::Heartbeat, &request);
        let message = append_entries::encode(request).concat().into();
        // A separate task holds the permit until the reply arrives, even if other followers form a majority first.
        let call = tokio::spawn(async move {
            let _permit = permit;
            let call = peers.call(follower, Service::Heartbeat, group, message);
            timeout(MAX_ROUND_TRIP.get(), call).await.ok()?.ok()
        });
        let reply = decode_reply(&call.await.ok()??, self.membership.me, follower);
        reply.ok()?.is_ok().then_some(follower)
    }
}
