//! Opens everything that a group has on the disk, and starts the tasks that maintain it.

use std::path::Path;
use std::sync::{Arc, OnceLock};

use parking_lot::RwLock;
use tokio::sync::{Mutex, mpsc, watch};
use zonemq_bug_injection::{Bug, is_injected};
use zonemq_queue::cluster::rules::RulesVersion;
use zonemq_queue::state::State;
use zonemq_wal::{GroupId, RecoveredGroup, WalFailed};
use zonemq_world::{Disk, World};

use crate::applied::{Applied, AppliedBytes, AppliedState, EntryEvents};
use crate::clock::queue_time::QueueTime;
use crate::codec::DecodeError;
use crate::elections::data_status;
use crate::elections::vote_guard::{VoteGuard, VoteGuardError};
use crate::group_config::GroupConfig;
use crate::host::Host;
use crate::members::Membership;
use crate::notes::Note;
use crate::repair::entry_repair::EntryRepair;
use crate::repair::log_damage::DamagedLog;
use crate::snapshots::fetch;
use crate::snapshots::file::{SnapshotError, SnapshotFile, UnsupportedRules};
use crate::snapshots::store::{Loaded, SnapshotStore};
use crate::snapshots::transfer::SnapshotReceiver;
use crate::state_machine::consistency_check::ConsistencyCheck;
use crate::state_machine::{Replica, StateMachine, Watchers};
use crate::storage::compaction::Compactor;
use crate::storage::content_repair::ContentRepair;
use crate::storage::log_store::LogStore;
use crate::storage::message_bodies::MessageBodies;
use crate::transport::peers::Peers;
use crate::types::NodeId;

/// Why the stored data cannot be opened.
#[derive(Debug, thiserror::Error)]
pub(crate) enum StoreError {
    #[error("a record in the log cannot be decoded: {0}")]
    Log(#[from] DecodeError),
    #[error(transparent)]
    VoteGuard(#[from] VoteGuardError),
    #[error(transparent)]
    Repair(#[from] WalFailed),
    #[error(
        "the snapshot cannot be used, and there is no other node to fetch it from: {0}; name a node with --member, \
         or restore the data directory from a copy"
    )]
    Snapshot(#[from] SnapshotError),
}

/// The opened store of one group.
pub(crate) struct GroupStore {
    pub(crate) log: LogStore,
    pub(crate) applied: Applied,
    pub(crate) contents: MessageBodies,
    pub(crate) snapshot_receiver: Arc<SnapshotReceiver>,
    pub(crate) guard: VoteGuard,
    pub(crate) damaged_log: Option<DamagedLog>,
    pub(crate) consistency_check: ConsistencyCheck,
    pub(crate) applied_bytes: AppliedBytes,
    pub(crate) compactor: Compactor,
    pub(crate) time: QueueTime,
    pub(crate) machine: StateMachine,
    pub(crate) stopped_by: Arc<OnceLock<UnsupportedRules>>,
}

impl GroupStore {
    /// Opens the store of a group. Events of applied entries are sent to `events`.
    pub(crate) async fn open<W: World>(
        world: &W,
        host: &Host,
        config: &GroupConfig,
        membership: &Membership,
        mut recovered: RecoveredGroup,
        events: mpsc::Sender<EntryEvents>,
    ) -> Result<GroupStore, StoreError> {
        let group = config.group;
        let knows = config.knows;
        let snapshots = &config.snapshots;
        let wal = &host.wal;
        let peers = &host.peers;
        let background = &host.background;
        let recorder = peers.me.recorder_of(group);
        let mut log = LogStore::new(config.me, group, wal.clone(), &recovered, recorder)?;
        let disk_times = peers.me.disk_times.clone();
        let guard = VoteGuard::find(group, wal.clone(), &recovered, log.last(), disk_times).await?;
        let snapshot_store = SnapshotStore::open(world, group, snapshots, background);
        let others = membership.others();
        let snapshot_receiver = Arc::new(SnapshotReceiver {
            group,
            wal: wal.clone(),
            snapshot_store: snapshot_store.clone(),
            latest: Mutex::default(),
            begun: watch::Sender::new(0),
        });
        let loaded = check_usable(snapshot_store.load(config.progress.clone()).await, &log, knows);
        if group == GroupId::CLUSTER {
            // The cluster id is in the snapshot, which may have to be fetched first. Until then, the node tells its
            // peers that it is empty.
            peers.me.cluster_id.set_empty();
        }
        let (latest, applied) =
            load_or_fetch_snapshot(loaded, &recovered, &log, peers, &others, &snapshot_receiver).await?;
        if group == GroupId::CLUSTER {
            announce_cluster_id(peers, &applied.state, &log, &guard).await;
        }
        // The repair would hide the injected bug.
        if recovered.lost.is_some() && !is_injected(Bug::SyncErrorIgnored) {
            let repairing = repair_entries(world, host, group, &mut recovered, &applied, snapshots);
            log = Box::pin(repairing).await?;
        }
        let time = QueueTime::new(world.clock().clone(), host.lag_notes.of(group));
        time.reached(applied.state.latest_stamp());
        let applied: Applied = Arc::new(RwLock::new(applied));
        let repair = ContentRepair {
            group,
            peers: peers.clone(),
            membership: membership.clone(),
            wal: wal.clone(),
            log: log.clone(),
            applied: applied.clone(),
        };
        let compactor = Compactor::start(background, repair.clone(), host.lacks_space.clone());
        let consistency_check = ConsistencyCheck::start(
            &background.state_hashes,
            group,
            config.compare_every,
            peers.clone(),
            membership.clone(),
            snapshot_store.clone(),
        );
        let applied_bytes = AppliedBytes::default();
        let stopped_by = Arc::new(OnceLock::new());
        let machine = StateMachine::new(
            Replica { node: membership.me, knows, stopped_by: stopped_by.clone() },
            applied.clone(),
            latest,
            snapshot_store,
            Watchers {
                compactor: compactor.clone(),
                consistency_check: consistency_check.clone(),
                applied_bytes: applied_bytes.clone(),
                time: time.clone(),
                recorder: peers.me.recorder_of(group),
                events,
            },
            log.clone(),
            background.drop.clone(),
        );
        Ok(GroupStore {
            damaged_log: DamagedLog::of(&repair, &recovered, snapshots, &host.kept_files),
            contents: MessageBodies { log: log.clone(), repair },
            snapshot_receiver,
            log,
            applied,
            guard,
            consistency_check,
            applied_bytes,
            compactor,
            time,
            machine,
            stopped_by,
        })
    }
}

/// Closes the gaps of a damaged log as far as possible, and returns the repaired log.
async fn repair_entries<W: World>(
    world: &W,
    host: &Host,
    group: GroupId,
    log: &mut RecoveredGroup,
    snapshot: &AppliedState,
    folder: &Path,
) -> Result<LogStore, StoreError> {
    let wal = &host.wal;
    let peers = &host.peers;
    let mut repair = EntryRepair { group, wal, peers, log };
    if let Some(last) = snapshot.last_applied {
        repair.skip_to(last).await?;
    }
    // After an unknown loss, the node needs a leader in any case.
    if !wal.had_unknown_loss() && !data_status::has_leader(peers, group).await {
        let free_bytes = world.disk().free_bytes(folder).await;
        repair.fetch(free_bytes.unwrap_or(0)).await?;
    }
    Ok(LogStore::new(peers.me.node, group, wal.clone(), log, peers.me.recorder_of(group))?)
}

/// The snapshot with which the group starts, if any, and its state.
async fn load_or_fetch_snapshot(
    loaded: Result<Option<Loaded>, SnapshotError>,
    recovered: &RecoveredGroup,
    log: &LogStore,
    peers: &Peers,
    others: &[NodeId],
    receiver: &SnapshotReceiver,
) -> Result<(Option<SnapshotFile>, AppliedState), SnapshotError> {
    let (at_least, contents_through) = match loaded {
        // A snapshot that is left over from a removed replica lacks its message bodies.
        _ if Note::ReplicaRemoved.is_in(recovered) => (log.purged_index().map(|purged| purged + 1), None),
        Ok(None) => return Ok(Default::default()),
        Ok(Some(loaded)) => return Ok((Some(loaded.snapshot_file), loaded.applied)),
        Err(error @ (SnapshotError::Disk(_) | SnapshotError::UnsupportedRules(_))) => {
            return Err(error);
        }
        Err(error) if others.is_empty() => return Err(error),
        Err(problem) => {
            tracing::error!(%problem, "the snapshot cannot be used: fetching one from the peers");
            (log.purged_index(), log.last().map(|last| last.index))
        }
    };
    let (file, applied) = fetch::fetch(peers, others, receiver, at_least, contents_through).await?;
    Ok((Some(file), applied))
}

/// Sets the id that this node sends in its greetings, if it has data of a cluster.
async fn announce_cluster_id(peers: &Peers, state: &State, log: &LogStore, guard: &VoteGuard) {
    if let Some(cluster_id) = state.access_keys().cluster_id() {
        peers.know_cluster_id(cluster_id);
    } else if log.last().is_some() {
        peers.me.cluster_id.set(guard.cluster_id().await);
    }
}

/// Checks that the log continues from the loaded snapshot.
fn check_usable(
    loaded: Result<Option<Loaded>, SnapshotError>,
    log: &LogStore,
    knows: RulesVersion,
) -> Result<Option<Loaded>, SnapshotError> {
    let loaded = loaded?;
    if let Some(loaded) = &loaded {
        UnsupportedRules::check(loaded.applied.state.cluster().rules, knows)?;
    }
    let last_applied = loaded.as_ref().and_then(|loaded| loaded.applied.last_applied);
    if last_applied.map(|last| last.index) < log.purged_index() {
        let reason = if loaded.is_some() {
            "it is too old: the log starts after a later entry"
        } else {
            "it is missing, and the log does not start at the first entry"
        };
        return Err(SnapshotError::Damaged(reason.to_owned()));
    }
    Ok(loaded)
}
