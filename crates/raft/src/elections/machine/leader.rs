//! Decides when a leader sends heartbeats, and when it steps down.
//!
//! A network that drops large packets lets heartbeats through, but no entries. The followers then keep their leader
//! although nothing commits. So a leader steps down if an entry has waited for a majority for [`STALL_LIMIT`], provided
//! that the others can elect a successor without it, and the majority is not just receiving a lot of data slowly.

use std::collections::VecDeque;
use std::ops::Range;
use std::time::Duration;

use zonemq_bug_injection::holds_paper_elections;

use super::{Machine, Time, View};
use crate::timing::{PROGRESS_BYTES, QUORUM_LEASE, STALL_LIMIT, STEP_DOWN_PAUSE};
use crate::types::{LogId, NodeId, Vote};

/// How far a leader's entries have got.
#[derive(Debug)]
pub(in crate::elections) struct Progress {
    pub(crate) last_index: Option<u64>,
    pub(crate) committed: Option<LogId>,
    /// For each node that has answered a heartbeat: its id, the age of that answer, and its last replicated entry.
    pub(crate) followers: Vec<(NodeId, Duration, Option<LogId>)>,
}

/// The vote with which a leader leaves its term. It is for another node, because openraft does not notice that it is
/// deposed by a vote for itself.
pub(crate) fn vote_to_leave(term: u64, mut others: impl Iterator<Item = NodeId>) -> Option<Vote> {
    others.next().map(|other| Vote::new(term + 1, other))
}

impl Machine {
    /// Resets the leader's timers, because this node may have become the leader.
    pub(crate) fn begin_leading(&mut self, now: Time) {
        self.led_since = now;
        self.stall = Stall::default();
    }

    /// How long this leader has been without the answer of a majority. Until the first one, that is the time since its
    /// election.
    pub(crate) fn unanswered_for(&self, now: Time, quorum_age: Option<Duration>) -> Duration {
        quorum_age.unwrap_or(now.saturating_sub(self.led_since))
    }

    /// Whether the next heartbeat is sent. A leader without a majority pauses its heartbeats from time to time, if the
    /// group has four voters or more.
    ///
    /// A follower that hears a leader votes for no other node. So without the pause, a leader that reaches just one
    /// follower could keep the other voters from forming a majority. With three voters, one follower already gives the
    /// leader a majority. The Raft paper has no leases, and so no such pause.
    pub(in crate::elections) fn sends_heartbeat(&self, view: &View) -> bool {
        let Some(overdue) = self.unanswered_for(view.now, view.quorum_age).checked_sub(QUORUM_LEASE.get()) else {
            return true;
        };
        // Alternate between pausing and sending, for twice the quorum lease each.
        let phase = overdue.as_millis() / (2 * QUORUM_LEASE.get()).as_millis();
        view.members.all_voters().len() <= 3 || phase % 2 == 1 || holds_paper_elections()
    }

    /// Whether this leader steps down now: entries have waited for a majority for too long, and the other voters can
    /// elect a successor without it. `size_of_entries` returns the size of entries. In the Raft paper, only a later
    /// term deposes a leader.
    pub(in crate::elections) fn steps_down(
        &mut self,
        view: &View,
        progress: &Progress,
        size_of_entries: impl Fn(Range<u64>) -> usize,
    ) -> bool {
        if holds_paper_elections() || !can_be_replaced(view, progress) {
            self.stall = Stall::default();
            return false;
        }
        let last = progress.last_index;
        let committed = progress.committed.map(|id| id.index);
        let is_stalled = self.stall.duration(view.now, last, committed, size_of_entries) > STALL_LIMIT.get();
        if is_stalled {
            self.stall = Stall::default();
            self.defer(view.now + STEP_DOWN_PAUSE.get());
        }
        is_stalled
    }
}

/// Whether the other voters can replace this leader: a majority answers, not counting this node, and one of them has
/// all committed entries. That voter can be elected and then bring the others up to date.
fn can_be_replaced(view: &View, progress: &Progress) -> bool {
    let followers = progress.followers.iter();
    let mut answering = followers.filter(|(node, age, _)| *node != view.me && *age < QUORUM_LEASE.get());
    let members = &view.members;
    members.is_majority(|voter| answering.clone().any(|(node, ..)| *node == voter))
        && answering.any(|(node, _, last)| members.is_voter(*node) && *last >= progress.committed)
}

/// The entries that wait for a majority, and how long they have done so.
#[derive(Debug, Default)]
pub(super) struct Stall {
    /// The log's last index at each earlier check, with the time when that index was first seen. Only uncommitted
    /// indexes are kept.
    waiting: VecDeque<(u64, Time)>,
    committed: Option<u64>,
}

impl Stall {
    /// How long the oldest uncommitted entry has waited. The time starts again whenever [`PROGRESS_BYTES`] or more were
    /// committed since the previous call.
    fn duration(
        &mut self,
        now: Time,
        last: Option<u64>,
        committed: Option<u64>,
        size_of_entries: impl Fn(Range<u64>) -> usize,
    ) -> Duration {
        let next_index = |index: Option<u64>| index.map_or(0, |index| index + 1);
        let is_committed = |index: u64| Some(index) <= committed;
        while self.waiting.front().is_some_and(|(index, _)| is_committed(*index)) {
            self.waiting.pop_front();
        }
        if !self.waiting.is_empty()
            && self.committed < committed
            && size_of_entries(next_index(self.committed)..next_index(committed)) >= PROGRESS_BYTES
        {
            self.waiting.clear();
        }
        self.committed = committed;
        if let Some(index) = last.filter(|index| !is_committed(*index))
            && self.waiting.back().is_none_or(|(seen, _)| *seen < index)
        {
            self.waiting.push_back((index, now));
        }
        let first = self.waiting.front();
        first.map_or(Duration::ZERO, |(_, since)| now.saturating_sub(*since))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The longest wait of an entry within a minute, if ten entries are appended each second and `committed` ones are
    /// committed each `step` seconds, all of the same size.
    fn longest_wait(step: u64, committed: u64, bytes: usize) -> Duration {
        let mut stall = Stall::default();
        let moments = (0..60_000).step_by(80).map(Time::from_millis);
        let waits = moments.map(|now| {
            let last = 1 + now.as_secs() * 10;
            let taken = now.as_secs() / step * committed;
            let size_of_entries = |entries: Range<u64>| entries.count() * bytes;
            stall.duration(now, Some(last), Some(taken.min(last)), size_of_entries)
        });
        waits.max().unwrap()
    }

    #[test]
    fn stalled_replication_is_detected_even_if_small_entries_are_committed() {
        assert!(longest_wait(3, 2, 200) > STALL_LIMIT.get());
        // On a disk that takes a second for each write, the entries catch up.
        assert!(longest_wait(1, 10, 200) < STALL_LIMIT.get() / 2);
        // A slow network, on which large entries queue up.
        assert!(longest_wait(3, 1, 1 << 20) < STALL_LIMIT.get());
    }
}
