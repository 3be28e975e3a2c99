//! Detects that the disk was rolled back to an older state: its machine was reset to a snapshot, or the data directory
//! was replaced by an old copy. Such a node has forgotten votes and acknowledged entries, and looks healthy.
//!
//! Each node reports its *disk time* to every peer, after each start or rollback, and then every ten seconds while its
//! log grows. A disk time is durable on the node's own disk before it is sent, and on the peer's disk before the peer
//! answers. A node that does not remember a disk time which a peer knows has lost everything that it stored since.
//! [`DiskTimes::next_unstored`] is the one exception.
//!
//! Nodes tell each other in their greetings which disk time they last received. If n1 has reported 100 and then 110 to
//! n2, and is reset to a copy from between the two, n2 greets it with 110, which n1 does not remember. A node's record
//! of these times is its *notes*, which it keeps in its log.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use tokio::time::Instant;
use zonemq_bug_injection::{Bug, is_injected};
use zonemq_wal::{GroupId, Record, Wal, WalFailed};
use zonemq_world::{Clock, World};

use crate::codec::DecodeError;
use crate::notes::NodeNote;
use crate::types::NodeId;

/// Milliseconds since the Unix epoch, but always later than all earlier disk times, even if the clock jumps back.
pub(crate) type DiskTime = u64;

/// The disk times that were reported to one peer.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct ReportedTime {
    /// The latest disk time that the peer has confirmed.
    confirmed: DiskTime,
    /// The latest disk time that the peer may have received. No later disk time is sent until this one is confirmed.
    latest: DiskTime,
}

impl ReportedTime {
    fn at(time: DiskTime) -> ReportedTime {
        ReportedTime { confirmed: time, latest: time }
    }

    /// Whether this node remembers reporting this time.
    fn includes(self, time: DiskTime) -> bool {
        time <= self.confirmed || time == self.latest
    }
}

/// The disk times that this node has sent and received, as they are stored in its log.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Notes {
    /// Reports before this time no longer count, because the node has recovered from its loss since.
    recovered_at: DiskTime,
    sent: BTreeMap<NodeId, ReportedTime>,
    /// The latest disk time of each peer.
    heard: BTreeMap<NodeId, DiskTime>,
    /// The latest result of [`DiskTimes::next_unstored`].
    #[serde(skip)]
    unstored: DiskTime,
}

impl Notes {
    fn sent(&self, peer: NodeId) -> ReportedTime {
        let sent = self.sent.get(&peer).copied();
        sent.unwrap_or(ReportedTime::at(self.recovered_at))
    }

    /// Returns a disk time that is later than all reported ones.
    fn next(&self, now: DiskTime) -> DiskTime {
        let sent = self.sent.values().map(|sent| sent.latest);
        now.max(sent.fold(self.recovered_at.max(self.unstored), DiskTime::max) + 1)
    }
}

/// The disk times that were reported to peers at some moment. The simulator uses this to decide how far it rolls a disk
/// back.
#[derive(Clone, Debug)]
pub struct ReportedDiskTimestamps(Notes);

impl ReportedDiskTimestamps {
    /// Whether `peer` would notice if the disk was reset from the state `later` to this one.
    pub fn differs_for(&self, peer: NodeId, later: &ReportedDiskTimestamps) -> bool {
        // No peer has received the time of a recovery.
        later.0.sent(peer).confirmed > self.0.sent(peer).latest.max(later.0.recovered_at)
    }
}

/// The log in which notes are written, and the clock.
#[derive(Clone)]
struct Store {
    wal: Wal,
    now: Arc<dyn Fn() -> DiskTime + Send + Sync>,
}

impl fmt::Debug for Store {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Store").field(&self.wal).finish()
    }
}

/// The disk times of this node and of its peers. Clones share them.
#[derive(Clone, Debug, Default)]
pub(crate) struct DiskTimes(Arc<Shared>);

#[derive(Debug, Default)]
struct Shared {
    notes: Mutex<Notes>,
    /// Locked while notes are written, so that an older version never overwrites a newer one.
    store: tokio::sync::Mutex<Option<Store>>,
    /// The latest disk time that a peer knows and this node does not remember; 0 if there is none.
    forgotten: AtomicU64,
    /// For each group: whether it has yet to record which entries it has lost in the rollback. Locked while `forgotten`
    /// changes.
    affected: Mutex<BTreeMap<GroupId, bool>>,
    /// Notifies of changes of `forgotten` and `affected`.
    changed: watch::Sender<()>,
    /// The peers with which this process has compared notes.
    met: watch::Sender<BTreeSet<NodeId>>,
    /// The peers that know a disk time of this process.
    informed: watch::Sender<BTreeMap<NodeId, LastReport>>,
}

impl DiskTimes {
    /// Loads the notes from the log, and registers `groups`. If the log has lost unknown writes, all groups count as
    /// rolled back.
    pub(crate) async fn load<W: World>(&self, world: &W, wal: &Wal, groups: &[GroupId]) -> Result<(), DecodeError> {
        let is_lost = wal.had_unknown_loss();
        *self.0.affected.lock() = groups.iter().map(|group| (*group, is_lost)).collect();
        // No peer has named a forgotten disk time, so use 1, the earliest that marks a rollback.
        self.0.forgotten.fetch_max(is_lost.into(), Ordering::SeqCst);
        *self.notes() = NodeNote::DiskTimes.load(wal)?;
        let clock = world.clock().clone();
        *self.0.store.lock().await = Some(Store { wal: wal.clone(), now: Arc::new(move || clock.now_millis()) });
        Ok(())
    }

    fn notes(&self) -> MutexGuard<'_, Notes> {
        self.0.notes.lock()
    }

    /// Adds a group that starts now. If the node has not yet recovered from a rollback, that rollback affects the new
    /// group too.
    pub(crate) fn add_group(&self, group: GroupId) {
        let mut affected = self.0.affected.lock();
        affected.entry(group).or_insert(self.is_rolled_back());
    }

    /// Forgets a group whose replica is removed from this node. The caller calls [`DiskTimes::recover`] first.
    pub(crate) fn remove_group(&self, group: GroupId) {
        self.0.affected.lock().remove(&group);
    }

    /// The latest disk time of a peer, which is sent to it in each greeting.
    pub(crate) fn heard(&self, peer: NodeId) -> Option<DiskTime> {
        self.notes().heard.get(&peer).copied()
    }

    /// Compares the latest disk time that a peer has received from this node with the notes.
    pub(crate) fn compare(&self, peer: NodeId, heard: Option<DiskTime>) {
        let sent = self.notes().sent(peer);
        let unstored = self.notes().unstored;
        if heard == Some(sent.latest) && sent.confirmed < sent.latest {
            self.confirm(peer, sent.latest);
        }
        let forgotten = heard.filter(|heard| !sent.includes(*heard) && *heard > unstored);
        if let Some(forgotten) = forgotten.filter(|_| !is_injected(Bug::OlderDiskUnnoticed)) {
            let mut affected = self.0.affected.lock();
            if self.0.forgotten.fetch_max(forgotten, Ordering::SeqCst) < forgotten {
                affected.values_mut().for_each(|is_affected| *is_affected = true);
            }
            drop(affected);
            self.0.changed.send_replace(());
        }
        self.0.met.send_if_modified(|met| met.insert(peer));
    }

    /// Whether this process has compared notes with this peer.
    pub(crate) fn has_met(&self, peer: NodeId) -> bool {
        self.0.met.borrow().contains(&peer)
    }

    /// Waits until this process has compared notes with this peer.
    pub(crate) async fn until_met(&self, peer: NodeId) {
        let mut met = self.0.met.subscribe();
        // The sender lives as long as `self`.
        let _ = met.wait_for(|met| met.contains(&peer)).await;
    }

    /// Whether the disk was rolled back and some group has not recovered from that yet.
    pub(crate) fn is_rolled_back(&self) -> bool {
        self.0.forgotten.load(Ordering::SeqCst) > 0
    }

    /// Whether the disk was rolled back and this group has not recovered from that yet.
    pub(crate) fn is_rolled_back_for(&self, group: GroupId) -> bool {
        self.is_rolled_back() && self.0.affected.lock().get(&group) != Some(&false)
    }

    /// Waits until a rollback of this group is detected and `is_unhandled` is true. `is_unhandled` is checked again at
    /// each change of a rollback.
    pub(crate) async fn until_rolled_back(&self, group: GroupId, is_unhandled: impl Fn() -> bool) {
        let mut changes = self.0.changed.subscribe();
        while !(self.is_rolled_back_for(group) && is_unhandled()) {
            // The sender lives as long as `self`.
            let _ = changes.changed().await;
        }
    }

    /// The time between the last disk time that this node remembers and the latest that it has forgotten. The real
    /// rollback may be shorter or longer.
    pub(crate) fn rolled_back_by(&self) -> Duration {
        let forgotten = self.0.forgotten.load(Ordering::SeqCst);
        let notes = self.notes();
        let remembered = notes.sent.values().map(|sent| sent.latest).max();
        let remembered = remembered.unwrap_or(0).max(notes.recovered_at);
        Duration::from_millis(forgotten.saturating_sub(remembered))
    }

    /// Stores a peer's disk time durably.
    pub(crate) async fn hear(&self, peer: NodeId, time: DiskTime) -> Result<(), WalFailed> {
        let keep_latest = |notes: &mut Notes, _| {
            let heard = notes.heard.entry(peer).or_default();
            *heard = time.max(*heard);
        };
        self.write(Vec::new(), keep_latest).await
    }

    /// Ends the rollback of a group: `records` say which entries it has lost. With the last group, earlier reports no
    /// longer count. Until then, the rollback is detected again after a restart. Everything is written durably at once,
    /// or nothing. This is also called without a rollback, when an empty replica is filled or a replica is removed.
    pub(crate) async fn recover(&self, group: GroupId, records: Vec<Record>) -> Result<(), WalFailed> {
        let forgotten = self.0.forgotten.load(Ordering::SeqCst);
        // A later report may arrive in the meantime, which affects all groups again.
        let is_latest = || self.0.forgotten.load(Ordering::SeqCst) == forgotten;
        let mut is_last = false;
        self.write(records, |notes, now| {
            let mut affected = self.0.affected.lock();
            affected.insert(group, !is_latest());
            // Without a rollback, only the cluster's own group ends earlier reports: a queue group can be empty on a
            // disk that has lost nothing.
            let is_disk_affected = forgotten > 0 || group == GroupId::CLUSTER;
            is_last = is_disk_affected && affected.values().all(|is_affected| !is_affected);
            if is_last {
                notes.recovered_at = notes.next(now).max(forgotten + 1);
                notes.sent.clear();
            }
        })
        .await?;
        if is_last
            && let Some(store) = &*self.0.store.lock().await
            && store.wal.had_unknown_loss()
        {
            store.wal.clear_unknown_loss().await?;
        }
        let _affected = self.0.affected.lock();
        if is_last && is_latest() {
            self.0.forgotten.store(0, Ordering::SeqCst);
        }
        self.0.changed.send_if_modified(|()| forgotten > 0);
        Ok(())
    }

    /// Notifies when a rollback is detected, and when a group has recovered from it.
    pub(crate) fn rollbacks(&self) -> watch::Receiver<()> {
        self.0.changed.subscribe()
    }

    /// The peers with which this process has compared notes.
    pub(crate) fn met(&self) -> watch::Receiver<BTreeSet<NodeId>> {
        self.0.met.subscribe()
    }

    /// The peers that know a disk time of this process.
    pub(crate) fn informed(&self) -> &watch::Sender<BTreeMap<NodeId, LastReport>> {
        &self.0.informed
    }

    /// The disk time that this peer may have received, and has not confirmed.
    pub(crate) fn unconfirmed(&self, peer: NodeId) -> Option<DiskTime> {
        let sent = self.notes().sent(peer);
        (sent.confirmed < sent.latest).then_some(sent.latest)
    }

    /// Stores the next disk time for a peer durably, and forgets the nodes that were removed.
    pub(crate) async fn store_next(
        &self,
        peer: NodeId,
        is_member: impl Fn(&NodeId) -> bool,
    ) -> Result<DiskTime, WalFailed> {
        let mut latest = 0;
        self.write(Vec::new(), |notes, now| {
            latest = notes.next(now);
            notes.sent.retain(|peer, _| is_member(peer));
            notes.heard.retain(|peer, _| is_member(peer));
            let confirmed = notes.sent(peer).confirmed;
            debug_assert!(confirmed < latest, "disk times only increase");
            notes.sent.insert(peer, ReportedTime { confirmed, latest });
        })
        .await?;
        Ok(latest)
    }

    /// The next disk time while some groups have recovered from a rollback and others have not, and otherwise `None`.
    /// The recovered groups acknowledge entries again, so the peers must be able to detect a return to the previous
    /// disk. For the other groups, the peers must still detect the rollback of this disk after a restart. Reporting a
    /// time that neither disk has stored achieves both.
    pub(crate) async fn next_unstored(&self) -> Option<DiskTime> {
        let now = (self.0.store.lock().await.as_ref()?.now)();
        let mut notes = self.notes();
        let affected = self.0.affected.lock();
        let unrecovered = affected.values().filter(|it| **it).count();
        (1..affected.len()).contains(&unrecovered).then(|| {
            let forgotten = self.0.forgotten.load(Ordering::SeqCst);
            notes.unstored = notes.next(now).max(forgotten + 1);
            notes.unstored
        })
    }

    /// Notes that a peer has stored this disk time.
    pub(crate) fn confirm(&self, peer: NodeId, time: DiskTime) {
        let mut notes = self.notes();
        if notes.sent(peer).latest == time {
            notes.sent.insert(peer, ReportedTime::at(time));
        }
    }

    /// Waits until this peer would notice if the disk was rolled back to its state before this process.
    pub(crate) async fn until_reported(&self, peer: NodeId) {
        let mut informed = self.0.informed.subscribe();
        // The sender lives as long as `self`.
        let _ = informed.wait_for(|informed| informed.contains_key(&peer)).await;
    }

    /// The disk times that were reported so far.
    pub(crate) fn reported_so_far(&self) -> ReportedDiskTimestamps {
        ReportedDiskTimestamps(self.notes().clone())
    }

    async fn write(
        &self,
        mut records: Vec<Record>,
        change: impl FnOnce(&mut Notes, DiskTime),
    ) -> Result<(), WalFailed> {
        let store = self.0.store.lock().await;
        let store = store.as_ref().ok_or(WalFailed::Closed)?;
        records.push({
            let mut notes = self.notes();
            change(&mut notes, (store.now)());
            NodeNote::DiskTimes.record(&*notes)
        });
        store.wal.append_durably(records).await
    }
}

/// Fresh notes for a node that an operator starts on the data of another node. Peers know disk times of both nodes, and
/// none of these times may count as a rollback.
pub(crate) fn fresh_notes_record<W: World>(world: &W) -> Record {
    let notes = Notes { recovered_at: world.clock().now_millis(), ..Notes::default() };
    NodeNote::DiskTimes.record(&notes)
}

/// When a disk time was last reported to a peer.
#[derive(Debug)]
pub(crate) struct LastReport {
    /// The number of entries that this process had written to its log at the time of the report.
    pub(crate) entries: u64,
    pub(crate) at: Instant,
}

#[cfg(test)]
mod tests;
