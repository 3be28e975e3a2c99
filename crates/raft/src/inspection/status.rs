//! The status of this node in a group.

use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use openraft::{Instant as _, ServerState};

use crate::elections::machine::voter::Completeness;
use crate::group::Group;
use crate::members::GroupMembers;
use crate::repair::log_damage::LogDamage;
use crate::role::Role;
use crate::timing::{HEARTBEAT_INTERVAL, QUORUM_LEASE};
use crate::types::{LogId, NO_NODE, NodeId};

/// A member counts as unreachable once it has not responded for this many heartbeat intervals.
const SILENT_HEARTBEATS: u32 = 3;

/// How complete a node's copy of the log is.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CopyState {
    /// Nothing is known to be missing. Just after a start, the peers may not have been asked yet.
    Complete,
    /// The disk is new, was emptied or was rolled back, and no leader has sent data yet.
    Empty,
    /// Some entries are missing, and the leader is sending them.
    Filling {
        /// The copy is complete once this entry is applied.
        until: u64,
    },
}

/// A node's role and progress in a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "plain data")]
pub struct GroupStatus {
    /// The role of the node.
    pub role: Role,
    pub term: u64,
    /// The leader of that term, if known.
    pub leader: Option<NodeId>,
    /// On a leader: whether a majority has answered recently. If not, nothing is committed.
    pub hears_majority: Option<bool>,
    /// On a follower: whether the leader was heard recently and can be reached directly.
    pub hears_leader: Option<bool>,
    /// How complete the node's log is.
    pub copy: CopyState,
    /// The index of the last entry in the node's log.
    pub last_log_index: u64,
    /// The index of the last entry that the node knows to be committed.
    pub committed_index: u64,
    /// Whether the node has learned the commit index since its start. Until then, `committed_index` is the last applied
    /// entry.
    pub knows_committed: bool,
    pub applied_index: u64,
    /// The index of the last entry in the node's snapshot.
    pub snapshot_index: u64,
    /// The term of the latest durable vote.
    pub vote_term: u64,
    /// The term of the entry at `committed_index`.
    pub committed_term: u64,
    /// The term of the last applied entry.
    pub applied_term: u64,
}

impl GroupStatus {
    /// Whether this node leads and hears a majority, or follows and hears the leader.
    pub fn has_working_leader(&self) -> bool {
        self.hears_majority.or(self.hears_leader) == Some(true)
    }
}

impl Group {
    /// The current status.
    pub fn status(&self) -> GroupStatus {
        let metrics = self.raft().metrics();
        let metrics = metrics.borrow_watched();
        let index = |log_id: Option<LogId>| log_id.map_or(0, |id| id.index);
        let term = |log_id: Option<LogId>| log_id.map_or(0, |id| id.leader_id.term);
        let role = Role::from(metrics.state);
        let last_answer = metrics.last_quorum_acked.map(|at| at.elapsed());
        let members = self.members();
        let is_majority_heard = || {
            let is_only_voter = members.is_majority(|node| node == self.me());
            let is_refused = !members.is_majority(|node| !self.service().heartbeat_replies.is_refused_by(node));
            let unanswered_for = self.service().elections.machine.unanswered_for(last_answer);
            !self.has_failed_to_hand_over(metrics.current_term)
                && ((hears_majority(is_only_voter, unanswered_for) && !is_refused)
                    || self.is_answered_by_majority(&members))
        };
        let leader = metrics.current_leader.filter(|leader| *leader != NO_NODE);
        let follows = role != Role::Leader && leader.is_some();
        let is_lost = |leader| self.peers().is_lost(leader);
        let hears_leader = || {
            let silence = self.service().elections.machine.silence();
            silence < QUORUM_LEASE.get() && !leader.is_some_and(is_lost)
        };
        // After a restart openraft does not know which entries were committed, but all applied ones were.
        let committed = metrics.cluster_committed.max(metrics.last_applied);
        GroupStatus {
            role,
            hears_majority: (role == Role::Leader).then(is_majority_heard),
            hears_leader: follows.then(hears_leader),
            term: metrics.current_term,
            leader,
            copy: match self.service().guard.completeness() {
                Completeness::Unknown | Completeness::Complete => CopyState::Complete,
                Completeness::Empty | Completeness::RolledBack => CopyState::Empty,
                Completeness::MissingUntil(until) => CopyState::Filling { until: until.index },
            },
            last_log_index: metrics.last_log_index.unwrap_or(0),
            committed_index: index(committed),
            knows_committed: metrics.cluster_committed.is_some(),
            applied_index: index(metrics.last_applied),
            snapshot_index: index(metrics.snapshot),
            vote_term: metrics.vote.leader_id.term,
            committed_term: term(committed),
            applied_term: term(metrics.last_applied),
        }
    }

    /// The term and index of the last entry of the log; zeros if it is empty.
    pub fn last_log_position(&self) -> (u64, u64) {
        let last = self.service().log.last();
        last.map_or((0, 0), |last| (last.leader_id.term, last.index))
    }

    /// While entries are missing: the term and index that the log of a candidate must reach to get this node's vote.
    pub fn missing_until(&self) -> Option<(u64, u64)> {
        match self.service().guard.completeness() {
            Completeness::MissingUntil(until) => Some((until.leader_id.term, until.index)),
            _ => None,
        }
    }

    /// The damage of this node's log, until a leader begins to repair it.
    pub fn log_damage(&self) -> Option<LogDamage> {
        Some(self.service().unrepaired()?.damage)
    }

    /// The term in which this node leads, if it does.
    pub fn led_term(&self) -> Option<u64> {
        let metrics = self.raft().metrics();
        let metrics = metrics.borrow_watched();
        (metrics.state == ServerState::Leader).then_some(metrics.current_term)
    }

    /// On the leader: whether the replica on `node` has responded recently.
    pub fn answers(&self, node: NodeId) -> bool {
        self.peers().answers_within(node, QUORUM_LEASE.get()) && !self.service().heartbeat_replies.is_refused_by(node)
    }

    /// On the leader: whether a reply to `node` would arrive, judged by its recent responses. Open connections prove
    /// nothing, since a node that is cut off does not close them.
    pub fn can_reach(&self, node: NodeId) -> bool {
        if node == self.me() {
            true
        } else if self.members().all().contains(&node) {
            self.peers().answers_within(node, SILENT_HEARTBEATS * HEARTBEAT_INTERVAL.get())
        } else {
            self.peers().answers_requests(node)
        }
    }

    /// On the leader: the nodes that do not respond. Empty on other nodes.
    pub fn silent(&self) -> impl Iterator<Item = NodeId> {
        let leads = self.status().role == Role::Leader;
        let all = self.members().all().into_iter();
        all.filter(move |node| leads && *node != self.me() && !self.answers(*node))
    }

    /// Whether a majority responds on its connections. With a slow disk, a follower's Raft messages are late although
    /// it is alive.
    fn is_answered_by_majority(&self, members: &GroupMembers) -> bool {
        let me = self.me();
        members.is_majority(|node| node == me || self.answers(node))
    }

    /// Waits until the status fulfils a condition.
    pub async fn wait_for(&self, is_met: impl Fn(&GroupStatus) -> bool) -> GroupStatus {
        let mut metrics = self.raft().metrics();
        let mut copy = self.service().guard.changes();
        loop {
            copy.mark_unchanged();
            let status = self.status();
            if is_met(&status) {
                return status;
            }
            let changed = tokio::select! {
                changed = metrics.changed() => changed.is_ok(),
                changed = copy.changed() => changed.is_ok(),
            };
            if !changed {
                // Raft has ended, which is reported elsewhere.
                return std::future::pending().await;
            }
        }
    }
}

/// Whether a leader hears a majority. A leader that has lost its vote depends on the others, even if the group has only
/// one voter.
fn hears_majority(is_only_voter: bool, unanswered_for: Duration) -> bool {
    is_only_voter || unanswered_for < QUORUM_LEASE.get()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::elections::machine::Machine;

    #[test]
    fn leader_reports_a_quorum_only_if_a_majority_responded_recently() {
        assert!(hears_majority(false, Duration::from_millis(1300)));
        assert!(!hears_majority(false, Duration::from_millis(1500)));
        assert!(hears_majority(true, Duration::MAX), "the only voter is a majority");
    }

    #[test]
    fn leader_whose_voters_fail_right_after_its_election_reports_a_quorum_for_one_lease() {
        let elected = Duration::from_mins(1);
        let mut machine = Machine::default();
        machine.begin_leading(elected);
        let hears_after = |time| hears_majority(false, machine.unanswered_for(elected + time, None));
        assert!(hears_after(Duration::ZERO));
        assert!(!hears_after(QUORUM_LEASE.get()));
    }
}
