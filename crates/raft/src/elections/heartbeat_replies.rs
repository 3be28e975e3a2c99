//! The latest reply of each follower to a heartbeat. Only these replies prove that this node still leads: openraft also
//! counts replies to appends, and may credit a late one to a request that was sent long after it.

use std::collections::BTreeMap;
use std::time::Duration;

use openraft::ServerState;
use openraft::async_runtime::WatchReceiver;
use openraft::raft::linearizable_read::LinearizerOption;
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};
use zonemq_bug_injection::{Bug, is_injected};

use crate::membership::members::Membership;
use crate::raft::Raft;
use crate::types::NodeId;

/// A follower's reply to a heartbeat.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum HeartbeatReply {
    /// It follows the leader of this term, and votes for no other node during a lease that began after `sent`.
    Accepted { term: u64, sent: Instant },
    /// Its node runs, but has no replica of the group, or one that must not follow a leader yet.
    Refused,
}

/// The replies in one group. Clones share them.
#[derive(Clone, Debug)]
pub(crate) struct HeartbeatReplies {
    membership: Membership,
    latest: watch::Sender<BTreeMap<NodeId, HeartbeatReply>>,
}

impl HeartbeatReplies {
    pub(crate) fn new(membership: Membership) -> HeartbeatReplies {
        HeartbeatReplies {
            membership,
            latest: watch::Sender::default(),
        }
    }

    pub(crate) fn note(&self, follower: NodeId, reply: HeartbeatReply) {
        self.latest.send_modify(|latest| {
            latest.insert(follower, reply);
        });
    }

    /// Whether this follower has refused the latest heartbeat.
    pub(crate) fn is_refused_by(&self, follower: NodeId) -> bool {
        self.latest.borrow().get(&follower) == Some(&HeartbeatReply::Refused)
            && !is_injected(Bug::RefusalCountsAsAnswer)
    }

    /// Whether this node leads, has applied everything that was committed before this call, and is followed by a
    /// majority according to heartbeats that were sent at most `max_age` before it. Waits up to `wait`.
    pub(crate) async fn confirm_leadership(
        &self,
        raft: &Raft,
        max_age: Duration,
        wait: Duration,
    ) -> bool {
        let asked = Instant::now();
        let term = {
            let metrics = raft.server_metrics();
            let now = metrics.borrow_watched();
            if now.state != ServerState::Leader {
                return false;
            }
            now.vote.leader_id.term
        };
        if is_injected(Bug::LeadershipNotConfirmed) {
            return true;
        }
        let is_followed = |latest: &BTreeMap<NodeId, HeartbeatReply>| {
            let follows = |node| match latest.get(&node) {
                Some(HeartbeatReply::Accepted { term: its, sent }) => {
                    *its == term && *sent + max_age >= asked
                }
                Some(HeartbeatReply::Refused) | None => node == self.membership.me,
            };
            self.membership.now().is_majority(follows) || is_injected(Bug::LateReplyConfirmsLeader)
        };
        let is_proven = is_followed(&self.latest.borrow());
        if !is_proven && raft.trigger().heartbeat().await.is_err() {
            return false;
        }
        let option = LinearizerOption::new(Some(max_age), true).with_wait_timeout(wait);
        if raft.ensure_linearizable(option).await.is_err() {
            return false;
        }
        is_proven || {
            let mut latest = self.latest.subscribe();
            matches!(
                timeout_at(asked + wait, latest.wait_for(is_followed)).await,
                Ok(Ok(_))
            )
        }
    }
}
