//! The duties of a leader that has nothing to replicate: it sends heartbeats, and steps down if its entries reach no
//! majority.
//!
//! openraft's own timer is off. It wakes up five times per heartbeat, which was most of the work of an idle node.

use std::collections::VecDeque;
use std::ops::Range;
use std::time::Duration;

use openraft::Instant as _;
use openraft::async_runtime::WatchReceiver;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};
use zonemq_wal::GroupId;

use super::leader_contact::LeaderContact;
use super::node_heartbeats::{Delegation, NodeHeartbeats};
use super::timing::{
    IDLE_AFTER, OWN_HEARTBEAT_ONE_IN, PROGRESS_BYTES, QUORUM_LEASE, STALL_LIMIT, STEP_DOWN_PAUSE,
};
use crate::elections::leadership::Leadership;
use crate::membership::members::{GroupMembers, Membership};
use crate::raft::Raft;
use crate::replication::applied::{self, Applied};
use crate::storage::log_store::LogStore;
use crate::types::{NodeId, RaftMetrics, Vote, VoteRequest};

/// The heartbeats of one node in one group.
pub(crate) struct Heartbeats {
    pub(crate) raft: Raft,
    pub(crate) log: LogStore,
    pub(crate) membership: Membership,
    pub(crate) contact: watch::Sender<LeaderContact>,
    pub(crate) group: GroupId,
    pub(crate) applied: Applied,
    pub(crate) of_node: NodeHeartbeats,
}

impl Heartbeats {
    /// Runs until Raft ends.
    pub(crate) async fn run(self, mut leadership: watch::Receiver<Leadership>) {
        let mut stall = Stall::default();
        let mut led_since = Instant::now();
        let mut last_sent = Instant::now();
        let (mut last_entry, mut last_entry_since) = (None, Instant::now());
        loop {
            if leadership.borrow_and_update().leader != Some(self.membership.me) {
                stall = Stall::default();
                self.of_node.delegate(self.group, None);
                if leadership.changed().await.is_err() {
                    return;
                }
                led_since = Instant::now();
                continue;
            }
            let members = self.membership.now();
            let answered = self.raft.metrics().borrow_watched().last_quorum_acked;
            let unanswered_for = answered.map_or_else(|| led_since.elapsed(), |at| at.elapsed());
            let now_last = self.log.last();
            if now_last != last_entry {
                (last_entry, last_entry_since) = (now_last, Instant::now());
            }
            let delegation = self.delegation(last_sent, last_entry_since.elapsed() >= IDLE_AFTER);
            let next = delegation
                .as_ref()
                .map_or_else(|| self.of_node.next(1), |it| it.between[1]);
            // First, because the heartbeat tells the followers whether the group is idle.
            self.of_node.delegate(self.group, delegation);
            last_sent = Instant::now();
            if may_send_heartbeat(members.all_voters().len(), unanswered_for)
                && self.raft.trigger().heartbeat().await.is_err()
            {
                return;
            }
            if self.is_stalled(&mut stall, &members) {
                self.step_down().await;
                stall = Stall::default();
            }
            tokio::select! {
                biased;
                () = sleep_until(next) => {}
                Ok(()) = leadership.changed() => {}
            }
        }
    }

    /// Leaves the next heartbeats to the node, if all followers have answered the last one. The cluster's own group
    /// does so only once there are queue groups: until then, nodes of earlier releases may take part in it.
    fn delegation(&self, last_sent: Instant, is_idle: bool) -> Option<Delegation> {
        let is_one_of_many = self.group != GroupId::CLUSTER
            || applied::read(&self.applied, |state| state.directory().is_in_force());
        if !is_one_of_many {
            return None;
        }
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let followers = self.membership.others();
        let has_answered = |node: &NodeId| {
            let answered = metrics.heartbeat.as_ref().and_then(|all| *all.get(node)?);
            answered.is_some_and(|at| at.elapsed() <= last_sent.elapsed())
        };
        followers.iter().all(has_answered).then(|| Delegation {
            vote: metrics.vote,
            followers,
            is_idle,
            between: [Instant::now(), self.of_node.next(OWN_HEARTBEAT_ONE_IN)],
        })
    }

    /// Whether another node should lead: entries have waited for a majority for too long, and the other voters can do
    /// without this one.
    fn is_stalled(&self, stall: &mut Stall, members: &GroupMembers) -> bool {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        if !can_be_replaced(&metrics, members) {
            *stall = Stall::default();
            return false;
        }
        let committed = metrics.cluster_committed.map(|last| last.index);
        let bytes_of = |entries| self.log.latest_bytes(entries);
        stall.lasts(metrics.last_log_index, committed, bytes_of) > STALL_LIMIT.get()
    }

    /// Gives up leadership, so that the other voters elect a new leader.
    async fn step_down(&self) {
        let term = self.raft.metrics().borrow_watched().current_term;
        tracing::warn!(
            term,
            "this leader steps down: its heartbeats reach a majority, but its entries do not. The network between \
             the nodes may drop large packets: check its MTU"
        );
        self.contact
            .send_modify(|contact| contact.defer(STEP_DOWN_PAUSE.get()));
        leave_term(&self.raft, &self.log, &self.membership).await;
    }
}

/// Moves to the next term without a leader, and leaves the election to the other voters. Does nothing if there are
/// none.
pub(super) async fn leave_term(raft: &Raft, log: &LogStore, membership: &Membership) {
    // openraft does not notice that it is deposed by a vote for itself.
    let Some(other) = membership.other_voters().first().copied() else {
        return;
    };
    let term = raft.metrics().borrow_watched().current_term;
    let request = VoteRequest {
        vote: Vote::new(term + 1, other),
        last_log_id: log.last(),
        leadership_transfer: true,
    };
    // An error means that Raft has ended, which is reported elsewhere.
    let _ = raft.vote(request).await;
}

/// Whether a leader that no majority has answered for this long still sends heartbeats. A follower that hears a leader
/// votes for no other node. With four voters or more, a leader that reaches one of them would keep that vote from the
/// majority that the others need; with three it would not. So it pauses its heartbeats from time to time.
fn may_send_heartbeat(voters: usize, unanswered_for: Duration) -> bool {
    let Some(over) = unanswered_for.checked_sub(QUORUM_LEASE.get()) else {
        return true;
    };
    let turns = over.as_millis() / (2 * QUORUM_LEASE.get()).as_millis();
    voters <= 3 || turns % 2 == 1
}

/// Whether the other voters can replace this leader: a majority answers, not counting this node, and one of them has
/// all committed entries. That one can be elected and then bring the others up to date.
fn can_be_replaced(metrics: &RaftMetrics, members: &GroupMembers) -> bool {
    let answers = |node: NodeId| {
        let answered = metrics.heartbeat.as_ref().and_then(|all| *all.get(&node)?);
        node != metrics.id && answered.is_some_and(|at| at.elapsed() < QUORUM_LEASE.get())
    };
    let has_all = |node: NodeId| {
        let matching = metrics
            .replication
            .as_ref()
            .and_then(|all| *all.get(&node)?);
        matching >= metrics.cluster_committed
    };
    let voters = members.all_voters();
    members.is_majority(answers) && voters.iter().any(|node| answers(*node) && has_all(*node))
}

/// The entries that wait for a majority, and how long they have done so.
#[derive(Debug, Default)]
struct Stall {
    /// Earlier ends of the log, and when each was first seen.
    waiting: VecDeque<(u64, Instant)>,
    committed: Option<u64>,
}

impl Stall {
    /// How long the oldest waiting entry has waited. If a majority has taken [`PROGRESS_BYTES`] at once since then, the
    /// time since that moment.
    fn lasts(
        &mut self,
        last: Option<u64>,
        committed: Option<u64>,
        bytes_of: impl Fn(Range<u64>) -> usize,
    ) -> Duration {
        let next = |index: Option<u64>| index.map_or(0, |index| index + 1);
        let is_through = |end: u64| Some(end) <= committed;
        while self
            .waiting
            .front()
            .is_some_and(|(end, _)| is_through(*end))
        {
            self.waiting.pop_front();
        }
        if !self.waiting.is_empty()
            && self.committed < committed
            && bytes_of(next(self.committed)..next(committed)) >= PROGRESS_BYTES
        {
            self.waiting.clear();
        }
        self.committed = committed;
        if let Some(end) = last.filter(|end| !is_through(*end))
            && self.waiting.back().is_none_or(|(seen, _)| *seen < end)
        {
            self.waiting.push_back((end, Instant::now()));
        }
        let first = self.waiting.front();
        first.map_or(Duration::ZERO, |(_, since)| since.elapsed())
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use openraft::type_config::TypeConfigExt;
    use tokio::time::advance;

    use super::*;
    use crate::elections::timing::HEARTBEAT_INTERVAL;
    use crate::types::{LogId, TypeConfig};

    /// The longest wait of an entry within a minute, if `appended` entries are appended each second and `committed`
    /// ones are committed each `step`, all of the same size.
    async fn longest_wait(appended: u64, step: Duration, committed: u64, bytes: usize) -> Duration {
        let (mut stall, began) = (Stall::default(), Instant::now());
        let mut longest = Duration::ZERO;
        while began.elapsed() < Duration::from_mins(1) {
            let last = 1 + began.elapsed().as_secs() * appended;
            let steps = began.elapsed().as_millis() / step.as_millis();
            let taken = u64::try_from(steps).unwrap() * committed;
            let bytes_of = |entries: Range<u64>| entries.count() * bytes;
            let lasts = stall.lasts(Some(last), Some(taken.min(last)), bytes_of);
            longest = longest.max(lasts);
            advance(HEARTBEAT_INTERVAL.get()).await;
        }
        longest
    }

    #[tokio::test(start_paused = true)]
    async fn stalled_replication_is_detected_even_if_small_entries_are_committed() {
        let second = Duration::from_secs(1);
        assert!(longest_wait(10, 3 * second, 2, 200).await > STALL_LIMIT.get());
        // On a disk that takes a second for each write, the entries catch up.
        assert!(longest_wait(10, second, 10, 200).await < STALL_LIMIT.get() / 2);
        // A slow network, on which large entries queue up.
        assert!(longest_wait(10, 3 * second, 1, 1 << 20).await < STALL_LIMIT.get());
    }

    #[test]
    fn a_leader_can_be_replaced_by_a_voter_with_all_committed_entries() {
        let members = GroupMembers::of_voters(BTreeSet::from([1, 2, 3]));
        let at = |index| Some(LogId::new_term_index(7, index));
        let now = || Some(TypeConfig::now().into());
        let mut metrics = RaftMetrics::new_initial(1);
        metrics.cluster_committed = at(9);
        metrics.heartbeat = Some([(2, now()), (3, now())].into());
        metrics.replication = Some([(2, at(4)), (3, at(9))].into());
        assert!(can_be_replaced(&metrics, &members));
        metrics.replication = Some([(2, at(4)), (3, at(8))].into());
        assert!(!can_be_replaced(&metrics, &members));
        // The node that has everything does not answer, so it cannot be elected.
        metrics.replication = Some([(2, at(4)), (3, at(9))].into());
        metrics.heartbeat = Some([(2, None), (3, now())].into());
        assert!(!can_be_replaced(&metrics, &members));
    }

    #[test]
    fn a_leader_without_a_majority_of_many_voters_pauses_heartbeats() {
        let speaks =
            |voters| [1, 3, 5, 7].map(|turn| may_send_heartbeat(voters, QUORUM_LEASE.get() * turn));
        assert_eq!(speaks(5), [false, true, false, true]);
        assert_eq!(speaks(3), [true; 4]);
        assert!(may_send_heartbeat(5, QUORUM_LEASE.get() / 2));
    }
}
