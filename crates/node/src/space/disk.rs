//! Reserves disk space for operations that free space. Sends are rejected before a majority of the nodes has full
//! disks, so that messages can still be deleted, votes stored and snapshots written.
//!
//! Each node keeps a *reserve*: four log segments, 130 bytes for each message, and 64 KiB for each queue group. With
//! segments of 16 MiB, a million messages and no queue groups, that is 188 MiB. The disk counts as full once less is
//! free, and until a quarter more than the reserve is free again. While a disk is full, the node takes extra snapshots,
//! because only a snapshot lets the log drop the bodies of deleted messages.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Notify, watch};
use tokio::time::{Instant, sleep, timeout};
use zonemq_admin::prediction::names;
use zonemq_admin::responses::DiskSpace;
use zonemq_queue::state::State;
use zonemq_raft::Group;
use zonemq_wal::{Stats, Wal};
use zonemq_world::{AnyWorld, Disk, Urgency, World};

use super::memory::MemoryMonitor;

/// The longest and the shortest pause between checks of free space.
pub(crate) const CHECK_PAUSES: [Duration; 2] = [Duration::from_secs(1), Duration::from_millis(100)];
/// The assumed highest write rate, about 1 GiB a second. A disk is checked again before it could be full at that rate,
/// as far as [`CHECK_PAUSES`] allows.
const MAX_BYTES_PER_MILLISECOND: u64 = 1 << 20;
/// The log segments in the reserve: for the entries that delete a backlog, and for preallocated segments.
const RESERVED_SEGMENTS: u64 = 4;
/// The reserve for each queue group: two snapshots in whole blocks of the file system, and its log entries between
/// snapshots.
const RESERVED_GROUP_BYTES: u64 = 64 << 10;
/// The reserve for each message: its size in two snapshots, since a new one is written before the last is removed.
const SNAPSHOT_MESSAGE_BYTES: u64 = 130;
/// A rejected client waits at most this long to learn which disks are full.
const DECISION_TIMEOUT: Duration = Duration::from_millis(500);
/// While disks are full, a snapshot is taken whenever one in this many messages has been deleted, to free their space.
const SNAPSHOT_FRACTION: u64 = 8;
/// While disks are full and few messages are deleted, the time between snapshots. A second is added for every 10,000
/// messages.
const SNAPSHOT_PAUSE: Duration = Duration::from_secs(10);

/// Time until the next check.
pub(crate) fn check_pause(disk: DiskSpace) -> Duration {
    let [longest, shortest] = CHECK_PAUSES;
    if disk.is_full {
        return longest;
    }
    let margin = disk.free_bytes.saturating_sub(disk.reserve_bytes);
    Duration::from_millis(margin / MAX_BYTES_PER_MILLISECOND).clamp(shortest, longest)
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct LeaderDecision {
    pub(crate) refuses_sends: bool,
    pub(crate) full_disks: Vec<u64>,
    /// Whether the leader has a majority, if this node is a follower and knows it.
    pub(crate) leader_hears_majority: Option<bool>,
    /// Whether this node leads, and has paused replication to followers with full disks: they get small snapshots
    /// only.
    pub(crate) has_paused_followers: bool,
}

/// Free space of this node, and the leader's decision for all nodes. Clones share them.
#[derive(Clone, Debug)]
pub(crate) struct DiskMonitor {
    pub(crate) disk: watch::Sender<DiskSpace>,
    pub(crate) decision: watch::Sender<LeaderDecision>,
    /// Wakes the task that updates `decision`.
    pub(crate) refresh: Arc<Notify>,
    /// Whether the current report of any node shows a full disk. Only nodes with queue groups report.
    pub(crate) is_any_full: watch::Sender<bool>,
    log: Arc<Stats>,
}

impl DiskMonitor {
    pub(crate) fn new(log: Arc<Stats>) -> DiskMonitor {
        DiskMonitor {
            disk: watch::Sender::default(),
            decision: watch::Sender::default(),
            refresh: Arc::default(),
            is_any_full: watch::Sender::default(),
            log,
        }
    }

    /// Whether the log of this node has run out of space.
    pub(crate) fn is_log_full(&self) -> bool {
        self.log.lacks_space()
    }

    pub(crate) fn note_any_full(&self, is_any_full: bool) {
        self.is_any_full.send_if_modified(|current| std::mem::replace(current, is_any_full) != is_any_full);
    }

    /// Whether sends are rejected, as reported by this node. A follower reports its leader's decision, whatever its
    /// own disk.
    pub(crate) fn are_sends_refused(&self, leads: bool) -> bool {
        self.decision().refuses_sends || (leads && self.log.lacks_space())
    }

    /// Free space at the last check.
    pub(crate) fn disk(&self) -> DiskSpace {
        let disk = *self.disk.borrow();
        DiskSpace { is_full: disk.is_full || self.log.lacks_space(), ..disk }
    }

    pub(crate) fn free_bytes(&self) -> u64 {
        self.disk().free_bytes
    }

    /// Space that sends may not use.
    pub(crate) fn reserve_bytes(&self) -> u64 {
        self.disk().reserve_bytes
    }

    /// Nodes with full disks, as far as this node knows.
    pub(crate) fn full_disks(&self) -> Vec<u64> {
        self.decision().full_disks.clone()
    }

    /// Whether this node's leader has a majority, if the leader has reported that recently.
    pub(crate) fn leader_hears_majority(&self) -> Option<bool> {
        self.decision().leader_hears_majority
    }

    /// Lists the full disks in a sentence, if there are any.
    pub(crate) fn full_disks_in_words(&self) -> Option<String> {
        match &self.full_disks()[..] {
            [] => None,
            [node] => Some(format!("the disk of n{node} is full")),
            nodes => Some(format!("the disks of {} are full", names(nodes))),
        }
    }

    /// The error message for rejected sends.
    pub(crate) fn rejection_message(&self) -> String {
        let full = self.full_disks_in_words();
        let full = full.unwrap_or_else(|| "too few nodes have space on their disks".to_owned());
        format!(
            "Sends are refused: {full}. Messages can be received and deleted, and be sent again when there is space."
        )
    }

    fn decision(&self) -> watch::Ref<'_, LeaderDecision> {
        self.decision.borrow()
    }

    /// Like [`rejection_message`](Self::rejection_message), but first waits briefly for this node to learn the leader's
    /// decision.
    pub(crate) async fn latest_rejection_message(&self) -> String {
        let mut decision = self.decision.subscribe();
        if !decision.borrow().refuses_sends {
            self.refresh.notify_one();
        }
        let refuses = decision.wait_for(|decision| decision.refuses_sends);
        // If the leader has changed its decision, the current state is used.
        let _ = timeout(DECISION_TIMEOUT, refuses).await;
        self.rejection_message()
    }

    /// Starts a task that checks the free space of `folder`, and that the log's files still exist. While any node lacks
    /// space, it takes snapshots to free some. `replicas` returns the groups of this node, or `None` to end the task.
    pub(crate) fn watch(
        &self,
        world: &AnyWorld,
        wal: Wal,
        folder: PathBuf,
        segment_bytes: u64,
        memory: Arc<MemoryMonitor>,
        replicas: impl Fn() -> Option<Vec<Arc<Group>>> + Send + 'static,
    ) -> std::io::Result<()> {
        let disk = world.disk().clone();
        let space = self.clone();
        world.disk().spawn("disk-space", Urgency::Background, async move {
            let mut last_snapshot = LastSnapshot::default();
            let mut log_checked_at: Option<Instant> = None;
            while let Some(groups) = replicas() {
                let messages = groups.iter().map(|group| group.read(State::messages)).sum();
                let for_queue_groups = groups.len().saturating_sub(1) as u64 * RESERVED_GROUP_BYTES;
                let reserve = RESERVED_SEGMENTS * segment_bytes + messages * SNAPSHOT_MESSAGE_BYTES + for_queue_groups;
                // If free space cannot be read, the disk does not count as full.
                let free = disk.free_bytes(&folder).await.unwrap_or(u64::MAX);
                space.record(free, reserve);
                let needs_space = space.disk().is_full
                    || space.decision().has_paused_followers
                    || !memory.own.lock().paused_nodes.is_empty()
                    || *space.is_any_full.borrow();
                // A request for a snapshot is ignored while another is being written, so check whether the last
                // one is current.
                let mut statuses = groups.iter().map(|group| group.status());
                let is_behind = statuses.any(|it| it.snapshot_index < it.applied_index);
                if last_snapshot.is_outdated(needs_space, is_behind, messages, Instant::now()) {
                    for group in &groups {
                        group.take_snapshot().await;
                    }
                }
                if let Some(group) = groups.first() {
                    group.note_lack_of_space(needs_space);
                }
                drop(groups);
                if log_checked_at.is_none_or(|at| at.elapsed() >= CHECK_PAUSES[0]) {
                    // Problems are reported as a failure of the log.
                    let _ = wal.check_files().await;
                    log_checked_at = Some(Instant::now());
                }
                let pause = check_pause(space.disk());
                sleep(pause).await;
            }
        })
    }

    fn record(&self, free_bytes: u64, reserve_bytes: u64) {
        // Hysteresis: a full disk needs the reserve plus a quarter of it, and that quarter is at least one segment.
        // Otherwise, sends would alternately be accepted and rejected.
        let hysteresis = reserve_bytes / RESERVED_SEGMENTS;
        let was_full = self.disk.borrow().is_full;
        let needed = reserve_bytes + if was_full { hysteresis } else { 0 };
        let is_full = free_bytes < needed;
        let disk = DiskSpace { free_bytes, reserve_bytes, is_full };
        if self.disk.send_replace(disk).is_full != is_full {
            let free = free_bytes >> 20;
            let reserve = reserve_bytes >> 20;
            if is_full {
                tracing::warn!(
                    free,
                    reserve,
                    "the disk is full: less space (MiB) is free than is reserved for deletes, votes and snapshots"
                );
            } else {
                tracing::info!(free, reserve, "the disk has free space (MiB) again");
            }
        }
    }
}

/// The last snapshot that was taken to free space.
#[derive(Debug, Default)]
struct LastSnapshot {
    messages: u64,
    /// `None` while there is enough space.
    taken: Option<Instant>,
}

impl LastSnapshot {
    /// Whether to take a snapshot now, which is then recorded as taken. While `needs_space` is set, a snapshot is due
    /// at once, then whenever enough messages are deleted, and after a pause if the last snapshot lags the log
    /// (`is_behind`).
    fn is_outdated(&mut self, needs_space: bool, is_behind: bool, messages: u64, now: Instant) -> bool {
        let is_outdated = match self.taken {
            _ if !needs_space => false,
            None => true,
            Some(at) => {
                let has_shrunk = self.messages.saturating_sub(messages) > self.messages / SNAPSHOT_FRACTION;
                let interval = SNAPSHOT_PAUSE + Duration::from_millis(messages / 10);
                has_shrunk || (is_behind && now - at >= interval)
            }
        };
        if is_outdated {
            self.taken = Some(now);
            self.messages = messages;
        } else if needs_space {
            self.messages = self.messages.max(messages);
        } else {
            self.taken = None;
        }
        is_outdated
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_disk_is_checked_more_often_the_less_space_is_free() {
        let pause = |free_bytes, is_full| {
            let disk = DiskSpace { free_bytes, reserve_bytes: 64 << 20, is_full };
            check_pause(disk).as_millis()
        };
        assert_eq!(pause(u64::MAX, false), 1000);
        assert_eq!(pause((64 + 512) << 20, false), 512);
        assert_eq!(pause(65 << 20, false), 100);
        assert_eq!(pause(60 << 20, true), 1000);
    }

    #[test]
    fn disk_counts_as_full_until_one_segment_more_than_the_reserve_is_free() {
        let space = DiskMonitor::new(Arc::default());
        let is_full = |free_bytes| {
            space.record(free_bytes, 64);
            space.disk().is_full
        };
        assert_eq!([64, 63, 79, 80, 64].map(is_full), [false, true, true, false, false]);
    }

    #[test]
    fn when_disks_are_full_a_snapshot_is_taken_at_once_and_after_many_changes() {
        let begin = Instant::now();
        let mut last = LastSnapshot::default();
        let mut is_outdated = |needs_space, is_behind, messages, second| {
            let now = begin + Duration::from_secs(second);
            last.is_outdated(needs_space, is_behind, messages, now)
        };
        assert!(!is_outdated(false, true, 1000, 0));
        assert!(is_outdated(true, true, 1000, 0));
        assert!(!is_outdated(true, true, 880, 1));
        assert!(is_outdated(true, true, 870, 2), "an eighth is gone");
        assert!(!is_outdated(true, false, 870, 60), "nothing has changed");
        assert!(is_outdated(true, true, 870, 60));
        assert!(!is_outdated(true, true, 870, 65));
        assert!(!is_outdated(false, true, 0, 66));
        assert!(is_outdated(true, true, 0, 67), "what is deleted takes room until then");
    }

    #[test]
    fn the_error_for_a_rejected_send_names_the_full_disks() {
        let space = DiskMonitor::new(Arc::default());
        let rejection_message = |full_disks: &[u64]| {
            space.decision.send_modify(|now| now.full_disks = full_disks.to_vec());
            space.rejection_message()
        };
        assert!(rejection_message(&[2]).contains("the disk of n2 is full"));
        assert!(rejection_message(&[2, 3]).contains("the disks of n2, n3 are full"));
        assert!(rejection_message(&[]).contains("too few nodes have space"));
    }
}
