//! Tracks whether this node's copy of the log is complete. A copy that has lost entries follows the leader to get them
//! back. Until then the node does not run for leader, and votes only for nodes that have those entries, because a
//! majority may rely on what this node acknowledged.
//!
//! There are four ways to find a loss. The log itself reports damage. A peer may know of entries that are missing here,
//! or of a later disk time (`disk_times.rs`). And the disk may be empty. A node whose disk is empty or
//! was rolled back takes part in nothing until `bootstrap/discovery.rs` has found out which entries it must get: it has
//! also lost its votes, so it might follow a leader that was replaced long ago. A log that cannot tell how much it has
//! lost counts as rolled back.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use openraft::async_runtime::WatchReceiver;
use tokio::sync::{Mutex, watch};
use zonemq_wal::{GroupId, RecoveredGroup, Wal, WalFailed};

use crate::codec::{self, DecodeError};
use crate::disk_times::DiskTimes;
use crate::elections::heartbeats::leave_term;
use crate::elections::machine::voter::Completeness;
use crate::members::Membership;
use crate::notes::{ClusterId, Note};
use crate::raft::Raft;
use crate::repair::acknowledged_index;
use crate::storage::content_repair::ContentRepair;
use crate::storage::log_store::LogStore;
use crate::types::LogId;

/// Guards the votes of one group on this node. Clones share it.
#[derive(Clone, Debug)]
pub(crate) struct VoteGuard {
    /// The completeness without the latest reports of peers, which [`VoteGuard::with_rollback`] adds.
    completeness: Arc<watch::Sender<Completeness>>,
    disk_times: DiskTimes,
    /// The cluster id in the group's [`Note`] in the log. Also serves as the lock under which notes are written.
    cluster_id: Arc<Mutex<Option<ClusterId>>>,
    is_closed: Arc<AtomicBool>,
    pub(crate) group: GroupId,
    wal: Wal,
}

/// Why the state of the log cannot be determined.
#[derive(Debug, thiserror::Error)]
pub(crate) enum VoteGuardError {
    #[error(transparent)]
    Note(#[from] DecodeError),
    #[error(transparent)]
    Log(#[from] WalFailed),
}

impl VoteGuard {
    /// Determines the completeness from the recovered log. If entries are lost, that fact is durable when this returns.
    /// `last` is the last entry that exists.
    pub(crate) async fn find(
        group: GroupId,
        wal: Wal,
        recovered: &RecoveredGroup,
        last: Option<LogId>,
        disk_times: DiskTimes,
    ) -> Result<VoteGuard, VoteGuardError> {
        let note = recovered.note.as_ref().map(|note| codec::decode(note));
        let note: Option<Note> = note.transpose()?;
        let missing = recovered.lost;
        let missing = missing.map(|entry| LogId::new_term_index(entry.term, entry.index));
        // Format 1 has no notes with cluster ids. There, a vote alone shows that the node was a member.
        let is_empty = last.is_none() && missing.is_none() && recovered.vote.is_none();
        let (missing_until, cluster_id) = match note {
            Some(Note::MissingUntil(until)) => (Some(until), None),
            Some(Note::Bootstrapping(id) | Note::Bootstrapped(id)) => (None, Some(id)),
            Some(Note::Complete | Note::ReplicaRemoved) | None => (None, None),
        };
        let completeness = match (missing_until.max(missing), note) {
            // The votes of this node are lost, so it has to ask the peers again, whatever its note says.
            _ if is_empty && !matches!(note, Some(Note::Bootstrapped(_))) => Completeness::Empty,
            (_, Some(Note::ReplicaRemoved)) => Completeness::Empty,
            (Some(until), _) => Completeness::MissingUntil(until),
            (None, _) => Completeness::Unknown,
        };
        disk_times.add_group(group);
        let guard = VoteGuard {
            completeness: Arc::new(watch::Sender::new(completeness)),
            disk_times,
            cluster_id: Arc::new(Mutex::new(cluster_id)),
            is_closed: Arc::default(),
            group,
            wal,
        };
        if let Completeness::MissingUntil(until) = completeness {
            tracing::error!(
                group = group.0,
                %until,
                "a part of the log is damaged or missing: until it is restored, this node votes only for nodes that \
                 have it"
            );
            // The entries after the damage stay on the disk until a leader replaces them.
            if missing > missing_until {
                guard.note(Note::MissingUntil(until)).await?;
            }
        }
        if recovered.is_vote_restored {
            tracing::error!(group = group.0, "the log has lost the latest vote: it was restored from the end mark");
        }
        Ok(guard)
    }

    /// How complete this node's copy of the log is now.
    pub(crate) fn completeness(&self) -> Completeness {
        self.with_rollback(*self.completeness.borrow())
    }

    /// Adjusts a stored `completeness` by a rollback that a peer has just reported, which must count at once.
    fn with_rollback(&self, completeness: Completeness) -> Completeness {
        if completeness != Completeness::Empty && self.disk_times.is_rolled_back_for(self.group) {
            Completeness::RolledBack
        } else {
            completeness
        }
    }

    /// Subscribes to changes of the completeness.
    pub(crate) fn changes(&self) -> watch::Receiver<Completeness> {
        self.completeness.subscribe()
    }

    /// Waits until the peers were asked, and returns the completeness.
    pub(crate) async fn known_completeness(&self) -> Completeness {
        let mut completeness = self.completeness.subscribe();
        let known = completeness.wait_for(|current| *current != Completeness::Unknown).await;
        // The sender lives as long as `self`.
        known.map_or(Completeness::Unknown, |known| self.with_rollback(*known))
    }

    /// Waits until nothing is missing.
    pub(crate) async fn until_complete(&self) {
        let mut completeness = self.completeness.subscribe();
        // The sender lives as long as `self`.
        let complete = completeness.wait_for(|current| self.with_rollback(*current) == Completeness::Complete);
        let _ = complete.await;
    }

    /// If `is_known` is true, waits until the copy is neither empty nor rolled back. If it is false, waits until the
    /// copy is empty or rolled back.
    pub(crate) async fn until_loss_is_known(&self, is_known: bool) {
        let mut completeness = self.completeness.subscribe();
        // The sender lives as long as `self`.
        let is_lost = |current: &Completeness| matches!(current, Completeness::Empty | Completeness::RolledBack);
        let _ = completeness.wait_for(|current| is_lost(current) != is_known).await;
    }

    /// The id of the cluster in which this node has taken part, if it is noted.
    pub(crate) async fn cluster_id(&self) -> Option<ClusterId> {
        *self.cluster_id.lock().await
    }

    /// Notes durably that this node is bootstrapping a cluster.
    pub(crate) async fn begin_bootstrap(&self, id: ClusterId) -> Result<(), WalFailed> {
        let mut cluster_id = self.cluster_id.lock().await;
        self.note(Note::Bootstrapping(id)).await?;
        *cluster_id = Some(id);
        Ok(())
    }

    /// Notes durably that this node, which has no data, takes part in the bootstrap of the cluster `id`. Returns
    /// `false` if it has noted another id, or has data and no noted id.
    pub(crate) async fn take_part(&self, id: ClusterId) -> Result<bool, WalFailed> {
        let mut cluster_id = self.cluster_id.lock().await;
        match *cluster_id {
            Some(noted) => Ok(noted == id),
            None if self.completeness() == Completeness::Empty => {
                self.note(Note::Bootstrapped(id)).await?;
                *cluster_id = Some(id);
                self.completeness.send_replace(Completeness::Complete);
                Ok(true)
            }
            None => Ok(false),
        }
    }

    /// Marks the log as complete on the node that bootstraps the cluster, once all others have noted the cluster's id.
    pub(crate) fn bootstrapped(&self) {
        self.completeness.send_replace(Completeness::Complete);
    }

    /// Notes durably that entries up to `until` are missing, or with `None` that nothing is missing. Does nothing after
    /// [`close`](Self::close).
    pub(crate) async fn set_missing(&self, until: Option<LogId>) -> Result<(), WalFailed> {
        let _note_lock = self.cluster_id.lock().await;
        if self.is_closed.load(Relaxed) {
            return Ok(());
        }
        let (note, completeness) = match until {
            Some(until) => (Note::MissingUntil(until), Completeness::MissingUntil(until)),
            None => (Note::Complete, Completeness::Complete),
        };
        let previous = *self.completeness.borrow();
        if matches!(previous, Completeness::Empty | Completeness::RolledBack) {
            let note = note.record(self.group);
            self.disk_times.recover(self.group, vec![note]).await?;
        } else {
            self.note(note).await?;
        }
        self.completeness.send_replace(completeness);
        Ok(())
    }

    /// Writes no further note about missing entries, because the replica is given up.
    pub(crate) async fn close(&self) {
        let _note_lock = self.cluster_id.lock().await;
        self.is_closed.store(true, Relaxed);
    }

    async fn note(&self, note: Note) -> Result<(), WalFailed> {
        let note = note.record(self.group);
        self.wal.append_durably(vec![note]).await
    }

    /// Asks the peers what this node has acknowledged, and lets it vote and run for leader as soon as nothing is
    /// missing. Then watches for rollbacks until Raft ends.
    pub(crate) async fn run(self, raft: Raft, log: LogStore, repair: ContentRepair) {
        if self.check_at_start(&log, &repair).await.is_err() {
            // A failure of the log stops the node.
            return;
        }
        let is_unhandled = || !matches!(*self.completeness.borrow(), Completeness::Empty | Completeness::RolledBack);
        loop {
            tokio::select! {
                biased;
                () = self.disk_times.until_rolled_back(self.group, is_unhandled) => {
                    self.log_rollback();
                    self.completeness.send_replace(Completeness::RolledBack);
                    step_down(&raft, &log, &repair.membership).await;
                }
                is_complete = self.restore_missing_entries(&raft, &repair) => if is_complete {
                    self.disk_times.until_rolled_back(self.group, is_unhandled).await;
                } else {
                    return;
                }
            }
        }
    }

    fn log_rollback(&self) {
        let group = self.group.0;
        let next_step = "The node waits until the others have a leader, and fetches the lost data from there";
        if self.wal.had_unknown_loss() {
            tracing::error!(group, "the log is damaged, and it is unknown how much of it is lost. {next_step}");
        } else {
            tracing::error!(
                group,
                lost = ?self.disk_times.rolled_back_by(),
                "this node's disk was rolled back to an older state: its machine was reset to a snapshot, or its data \
                 directory was replaced by an old copy. {next_step}"
            );
        }
    }

    /// Asks the peers whether a log that seems complete really is. That includes a log whose lost entries are back
    /// without a leader: from the peers, or because an operator has restored the file.
    async fn check_at_start(&self, log: &LogStore, repair: &ContentRepair) -> Result<(), WalFailed> {
        match self.completeness() {
            Completeness::MissingUntil(until) if log.last() >= Some(until) && repair.missing().is_empty() => {
                self.ask_peers(log, repair).await
            }
            Completeness::Unknown => self.ask_peers(log, repair).await,
            _ => Ok(()),
        }
    }

    /// Asks the peers for entries that this node has acknowledged and no longer has.
    async fn ask_peers(&self, log: &LogStore, repair: &ContentRepair) -> Result<(), WalFailed> {
        let others = repair.membership.others();
        let acknowledged = acknowledged_index::ask(&repair.peers, &others, self.group).await;
        // In the meantime a leader may have sent more entries, and received an acknowledgement for them.
        let last = log.last();
        match acknowledged {
            Some(acknowledged) if Some(acknowledged) > last => {
                tracing::error!(
                    group = self.group.0,
                    ?last,
                    until = %acknowledged,
                    "the log ends before the last entry that this node has acknowledged: its data directory was \
                     replaced by an old copy. Until the entries are restored, this node votes only for nodes that \
                     have them"
                );
                self.set_missing(Some(acknowledged)).await?;
            }
            _ if matches!(*self.completeness.borrow(), Completeness::MissingUntil(_)) => {
                self.mark_complete_again().await?;
            }
            _ => drop(self.completeness.send_replace(Completeness::Complete)),
        }
        Ok(())
    }

    /// Waits until all missing entries are applied here. An entry of a later term is enough: its leader was elected by
    /// nodes that had all committed entries. Returns `false` if Raft or the log has ended.
    async fn restore_missing_entries(&self, raft: &Raft, repair: &ContentRepair) -> bool {
        if self.until_applied(raft).await.is_none() {
            return false;
        }
        if matches!(*self.completeness.borrow(), Completeness::MissingUntil(_)) {
            // A snapshot may cover entries that were lost. The message bodies in them must be restored before this node
            // counts as a copy.
            repair.restore_missing(repair.missing()).await;
            return self.mark_complete_again().await.is_ok();
        }
        true
    }

    async fn mark_complete_again(&self) -> Result<(), WalFailed> {
        self.set_missing(None).await?;
        let complete = "the log is complete again: this node votes without restrictions";
        // For queue groups, this is not logged as a warning, because every move of a replica ends here.
        match self.group {
            GroupId::CLUSTER => tracing::warn!(group = 0, "{complete}"),
            GroupId(group) => tracing::info!(group, "{complete}"),
        }
        Ok(())
    }

    /// Waits until all missing entries are applied. Returns `None` if Raft has ended.
    async fn until_applied(&self, raft: &Raft) -> Option<()> {
        let mut metrics = raft.metrics();
        let mut completeness = self.completeness.subscribe();
        loop {
            let is_done = match *completeness.borrow_and_update() {
                Completeness::Unknown | Completeness::Empty | Completeness::RolledBack => false,
                Completeness::MissingUntil(until) => metrics.borrow_watched().last_applied >= Some(until),
                Completeness::Complete => true,
            };
            if is_done {
                return Some(());
            }
            tokio::select! {
                changed = metrics.changed() => changed.ok()?,
                changed = completeness.changed() => changed.ok()?,
            }
        }
    }
}

/// Gives up leadership, since entries that this node has lost may be committed.
async fn step_down(raft: &Raft, log: &LogStore, membership: &Membership) {
    let leader = raft.metrics().borrow_watched().current_leader;
    if leader == Some(membership.me) {
        leave_term(raft, log, membership).await;
    }
}
