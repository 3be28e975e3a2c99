//! Decides when snapshots are taken: by the growth of the log, by the number and size of deleted messages, and when
//! members or access keys have changed.
//!
//! A segment of the log can be removed only when no group needs it. So the groups of a node are counted together, and
//! take their snapshots together, in rounds. Otherwise an idle group would keep every segment that it has written to.
//!
//! A snapshot costs about 65 bytes for each message, so the log must have grown by twice that as well as by the
//! configured size: with a million messages, by 130 MB. [`is_due`] and [`DeletedBodies`] have the rules.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use tokio::sync::mpsc;
use tokio::time::Instant;
use zonemq_bug_injection::{Bug, is_injected};
use zonemq_queue::state::State;
use zonemq_wal::{GroupId, Wal};
use zonemq_world::Ticks;

use crate::applied::{self, Applied, AppliedBytes};
use crate::raft::Raft;
use crate::storage::compaction::Compactor;

const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// The latest entries of a group are purged once this many full segments follow the segment that holds them. openraft
/// would keep these entries for followers that are slightly behind, however old they are.
const KEPT_SEGMENTS: u64 = 4;
/// The rounds that free the space after a group has left, or many bodies were deleted: one for the snapshots, one to
/// purge the entries, and one to copy the live data out of sparse segments.
const ROUNDS_TO_FREE_SPACE: u8 = 3;

/// A group in the schedule.
pub(crate) struct Scheduled {
    group: GroupId,
    raft: Raft,
    applied: Applied,
    applied_bytes: AppliedBytes,
    compactor: Compactor,
    bytes_at_last_round: u64,
    messages_at_last_round: u64,
    /// The size of all bodies in the snapshot from which the group has started. Later entries may delete them before
    /// the first check.
    content_bytes_at_start: u64,
    members: MembersSeen,
}

/// Starts a round when it is due: see [`is_due`]. Groups join through `new_groups`, and leave when they end.
pub(crate) async fn run(
    ticks: Ticks,
    wal: Wal,
    log_bytes: u64,
    lacks_space: Arc<AtomicBool>,
    mut new_groups: mpsc::UnboundedReceiver<Scheduled>,
) {
    let mut groups: Vec<Scheduled> = Vec::new();
    let mut checks = ticks.every(CHECK_INTERVAL);
    let mut last_round = Instant::now();
    let mut pending_rounds = 0;
    let mut last_release = Instant::now();
    let mut deleted_bodies = DeletedBodies::default();
    loop {
        checks.tick().await;
        while let Ok(group) = new_groups.try_recv() {
            deleted_bodies.peak_bytes += group.content_bytes_at_start;
            groups.push(group);
        }
        let groups_before = groups.len();
        groups.retain(|group| group.raft.metrics().borrow_watched().running_state.is_ok());
        if groups.len() < groups_before {
            pending_rounds = ROUNDS_TO_FREE_SPACE;
        }
        // While space is short, purge all entries that the snapshots cover. Otherwise the latest entries of many groups
        // can keep all segments alive, and no segment fills up while sends are refused. Also, a follower that is paused
        // for lack of memory must get a snapshot. Replaying the log would take it through the state that was too large.
        if lacks_space.load(Relaxed) && last_release.elapsed() >= ROUND_INTERVAL {
            last_release = Instant::now();
            for group in &groups {
                group.release_log().await;
            }
        }
        let mut since_last = SinceLastRound { time: last_round.elapsed(), ..SinceLastRound::default() };
        let mut snapshot_lacks_members = false;
        let mut content_bytes = 0;
        for group in &mut groups {
            since_last.applied_bytes += group.applied_bytes.now() - group.bytes_at_last_round;
            since_last.messages_before += group.messages_at_last_round;
            since_last.messages_now += applied::read(&group.applied, State::messages);
            content_bytes += applied::read(&group.applied, State::content_bytes);
            snapshot_lacks_members |= group.snapshot_lacks_members();
        }
        let is_pending_round_due = pending_rounds > 0 && since_last.time >= ROUND_INTERVAL;
        let frees_space = deleted_bodies.is_round_due(since_last, content_bytes, log_bytes);
        if is_due(since_last, log_bytes) || snapshot_lacks_members || is_pending_round_due || frees_space {
            deleted_bodies.begin_round(content_bytes);
            pending_rounds -= u8::from(pending_rounds > 0);
            last_round = Instant::now();
            for group in &mut groups {
                let is_quiet = group.applied_bytes.now() - group.bytes_at_last_round < log_bytes;
                if !(is_injected(Bug::IdleGroupKeepsTheLog) && is_quiet) {
                    group.run_round(&wal).await;
                }
            }
        }
    }
}

impl Scheduled {
    pub(crate) fn new(
        group: GroupId,
        raft: Raft,
        applied: Applied,
        applied_bytes: AppliedBytes,
        compactor: Compactor,
    ) -> Scheduled {
        Scheduled {
            bytes_at_last_round: 0,
            messages_at_last_round: applied::read(&applied, State::messages),
            content_bytes_at_start: applied::read(&applied, State::content_bytes),
            members: MembersSeen::begin(applied::read(&applied, revision)),
            group,
            raft,
            applied,
            applied_bytes,
            compactor,
        }
    }

    /// The last entry in the latest snapshot.
    fn snapshot_index(&self) -> Option<u64> {
        let snapshot = self.raft.metrics().borrow_watched().snapshot;
        snapshot.map(|last| last.index)
    }

    fn snapshot_lacks_members(&mut self) -> bool {
        let snapshot = self.snapshot_index();
        let applied = &self.applied;
        let revision = applied::read(applied, revision);
        self.members.update(revision, || applied::applied_index(applied));
        self.members.are_missing_in(snapshot)
    }

    /// This group's part of a round: purges old entries, and takes a snapshot or compacts again. Errors mean that Raft
    /// has ended, which is reported elsewhere.
    async fn run_round(&mut self, wal: &Wal) {
        self.bytes_at_last_round = self.applied_bytes.now();
        self.messages_at_last_round = applied::read(&self.applied, State::messages);
        let snapshot = self.snapshot_index();
        if let Some(old) = self.last_old_entry(wal).min(snapshot) {
            let _ = self.raft.trigger().purge_log(old).await;
        }
        match snapshot.and_then(|index| Some((applied::state_at(&self.applied, index)?, index))) {
            // Nothing has changed since the snapshot. Compact anyway, because this group may now be the only one with
            // live data in some segments.
            Some((state, index)) => self.compactor.snapshot_taken(state, index),
            None => drop(self.raft.trigger().snapshot().await),
        }
    }

    /// Gives up all entries that are in the snapshot, and the segments that only they have kept.
    async fn release_log(&self) {
        let Some(index) = self.snapshot_index() else {
            return;
        };
        // A follower with a full disk learns of deletes only from a snapshot, which it gets once its next entry is
        // gone.
        let _ = self.raft.trigger().purge_log(index).await;
        if let Some(state) = applied::state_at(&self.applied, index) {
            self.compactor.snapshot_taken(state, index);
        }
    }

    /// The last entry before the [`KEPT_SEGMENTS`].
    fn last_old_entry(&self, wal: &Wal) -> Option<u64> {
        let first_kept = wal.current_segment().0.saturating_sub(KEPT_SEGMENTS);
        let sealed = wal.sealed_segments(self.group).into_iter();
        let old = sealed.filter(|segment| segment.id.0 < first_kept);
        old.map(|segment| segment.last_index).max()
    }
}

/// A number that increases with each change that a node must know after a restart, before this group has a leader.
/// These are changes of the members. With queue groups, changes of access keys and rules count too, because those
/// groups must not serve without them.
fn revision(state: &State) -> u64 {
    let for_queue_groups = state.access_keys().revision() + u64::from(state.cluster().rules.0);
    let has_queue_groups = !state.members().placement().is_empty();
    state.members().revision() + if has_queue_groups { for_queue_groups } else { 0 }
}

/// Tracks whether the latest members are in a snapshot. After a restart, entries after the snapshot count again only
/// once a leader has confirmed them. If all nodes restart at once, they find each other by the members in their
/// snapshots.
#[derive(Debug)]
struct MembersSeen {
    revision: u64,
    /// The last applied index when a change of the members was noticed. `None` if they have not changed since the
    /// start.
    at: Option<u64>,
}

/// The revision of the initial members, which are part of each node's configuration.
const INITIAL_REVISION: u64 = 1;

impl MembersSeen {
    fn begin(revision: u64) -> MembersSeen {
        MembersSeen { revision: revision.max(INITIAL_REVISION), at: None }
    }

    fn update(&mut self, revision: u64, applied_index: impl FnOnce() -> Option<u64>) {
        if revision > self.revision {
            self.revision = revision;
            self.at = applied_index();
        }
    }

    fn are_missing_in(&self, snapshot: Option<u64>) -> bool {
        self.at.is_some() && snapshot < self.at
    }
}

/// The approximate size of a message in a snapshot.
const SNAPSHOT_MESSAGE_BYTES: u64 = 65;
/// The deletion of most messages makes a snapshot due only if the last round had at least this many. [`DeletedBodies`]
/// has a separate rule, by size.
const MANY_MESSAGES: u64 = 10_000;

/// The usual least time between two rounds. For its growth to start a round sooner, the log must have grown by
/// `EARLY_ROUND_FACTOR` times the configured size. Changed members and the deletion of most messages do not wait for
/// this interval. Snapshots half a second apart would cost 5 % of the throughput.
const ROUND_INTERVAL: Duration = Duration::from_secs(2);
const EARLY_ROUND_FACTOR: u64 = 4;

/// The changes of all groups since the last round.
#[derive(Clone, Copy, Debug, Default)]
struct SinceLastRound {
    applied_bytes: u64,
    messages_before: u64,
    messages_now: u64,
    time: Duration,
}

/// Whether a snapshot is due. The log must have grown by the configured size, and by twice the size of the new
/// snapshot. So each byte is written about 1.5 times, and a node with a large state starts from a log of about twice
/// the snapshot's size at most. A snapshot is also due if most messages of the last one are deleted, because their
/// bodies take space until then.
fn is_due(since_last: SinceLastRound, log_bytes: u64) -> bool {
    let SinceLastRound { applied_bytes, messages_before, messages_now, time } = since_last;
    let min_growth = if time >= ROUND_INTERVAL { log_bytes } else { EARLY_ROUND_FACTOR * log_bytes };
    let has_grown = applied_bytes >= min_growth.max(2 * messages_now * SNAPSHOT_MESSAGE_BYTES);
    let has_drained = messages_before >= MANY_MESSAGES && messages_now < messages_before / 2;
    has_grown || has_drained
}

/// The log is calm if it grows by at most the configured size divided by this number between two checks.
const SLOW_GROWTH_DIVISOR: u64 = 128;

/// Schedules rounds that free the space of deleted bodies, if the log grows too slowly to cause any. They wait until
/// the log is calm, so they cost no throughput.
#[derive(Debug, Default)]
struct DeletedBodies {
    /// The largest total size of all message bodies since the last round.
    peak_bytes: u64,
    /// The growth of the log since the last round, at the last check.
    applied_bytes: u64,
    pending_rounds: u8,
}

impl DeletedBodies {
    /// Whether a round should begin, given the current size of all bodies. To be called at each check. The freed space
    /// must be worth the snapshots, as in [`is_due`].
    fn is_round_due(&mut self, since_last: SinceLastRound, content_bytes: u64, log_bytes: u64) -> bool {
        self.peak_bytes = self.peak_bytes.max(content_bytes);
        let snapshots = u64::from(ROUNDS_TO_FREE_SPACE) * since_last.messages_now * SNAPSHOT_MESSAGE_BYTES;
        if self.peak_bytes - content_bytes >= log_bytes.max(2 * snapshots) {
            self.pending_rounds = ROUNDS_TO_FREE_SPACE;
        }
        let previous_bytes = std::mem::replace(&mut self.applied_bytes, since_last.applied_bytes);
        let is_calm = since_last.applied_bytes.saturating_sub(previous_bytes) <= log_bytes / SLOW_GROWTH_DIVISOR;
        let is_due = self.pending_rounds > 0 && is_calm && since_last.time >= ROUND_INTERVAL;
        self.pending_rounds -= u8::from(is_due);
        is_due
    }

    fn begin_round(&mut self, content_bytes: u64) {
        self.peak_bytes = content_bytes;
        self.applied_bytes = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LOG: u64 = 64 << 20;

    fn after(time: Duration, applied_bytes: u64, messages_before: u64, messages_now: u64) -> bool {
        let since_last = SinceLastRound { applied_bytes, messages_before, messages_now, time };
        is_due(since_last, LOG)
    }

    #[test]
    fn snapshots_are_due_by_log_growth_or_deleted_messages() {
        assert!(!after(ROUND_INTERVAL, LOG - 1, 0, 0));
        assert!(after(ROUND_INTERVAL, LOG, 0, 0));
        assert!(!after(ROUND_INTERVAL, 9 * LOG, 5_000_000, 5_000_000));
        assert!(after(ROUND_INTERVAL, 10 * LOG, 5_000_000, 5_000_000));
        assert!(after(ROUND_INTERVAL, 1, 10_000, 4_999));
        assert!(!after(ROUND_INTERVAL, 1, 9_999, 0));
    }

    /// The rounds after a backlog has shrunk to these messages and bytes, while the log grows this much at each check.
    fn rounds_after(peak: u64, (messages_now, bytes): (u64, u64), growth: u64) -> usize {
        let mut deleted = DeletedBodies::default();
        deleted.begin_round(peak);
        let mut since_last = SinceLastRound { messages_now, time: ROUND_INTERVAL, ..SinceLastRound::default() };
        let is_due = |_: &u32| {
            since_last.applied_bytes += growth;
            let is_due = deleted.is_round_due(since_last, bytes, LOG);
            if is_due {
                deleted.begin_round(bytes);
                since_last.applied_bytes = 0;
            }
            is_due
        };
        (0..20).filter(is_due).count()
    }

    #[test]
    fn deleted_bodies_trigger_snapshots_if_few_writes_arrive_and_enough_space_is_freed() {
        assert_eq!(rounds_after(LOG, (0, 0), 0), 3);
        assert_eq!(rounds_after(LOG - 1, (0, 0), 0), 0);
        assert_eq!(rounds_after(20 * LOG, (1_000, 19 * LOG), 1_000), 3);
        assert_eq!(rounds_after(20 * LOG, (1_000_000, 19 * LOG), 0), 0);
        assert_eq!(rounds_after(20 * LOG, (0, 0), LOG / 10), 0);
    }

    #[test]
    fn membership_change_triggers_a_snapshot() {
        let mut members = MembersSeen::begin(0);
        members.update(INITIAL_REVISION, || Some(5));
        assert!(!members.are_missing_in(None));
        members.update(2, || Some(9));
        assert!(members.are_missing_in(None) && members.are_missing_in(Some(8)));
        members.update(2, || Some(20));
        assert!(!members.are_missing_in(Some(9)));
    }

    #[test]
    fn a_fast_growing_log_delays_snapshots_up_to_a_limit() {
        let soon = ROUND_INTERVAL / 2;
        assert!(!after(soon, 4 * LOG - 1, 0, 0));
        assert!(after(soon, 4 * LOG, 0, 0));
        assert!(after(soon, 1, 10_000, 4_999), "what is gone takes room");
    }
}
