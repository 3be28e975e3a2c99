//! One Raft group on this node: proposals, reads and status.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures_util::future::BoxFuture;
use openraft::async_runtime::WatchReceiver;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::Instant;
use zonemq_queue::command::{Reply, Request};
use zonemq_queue::message::{Content, ContentLocation};
use zonemq_queue::state::State;
use zonemq_wal::{GroupId, RecoveredGroup};
use zonemq_world::World;

use crate::applied::{self, Applied, EntryEvents};
use crate::batching::batch::{Attached, ProposeError};
use crate::batching::distance::Distance;
use crate::batching::proposer::Proposer;
use crate::batching::stamper::Stamper;
use crate::bootstrap::discovery::Discovery;
use crate::clock::queue_time::QueueTime;
use crate::clock_sync::ClockSync;
use crate::elections::heartbeat_replies::HeartbeatReplies;
use crate::elections::leadership::{Leadership, publish_leadership};
use crate::elections::vote_guard::VoteGuardError;
use crate::elections::{Elections, SharedMachine};
use crate::group_config::GroupConfig;
use crate::group_store::{GroupStore, StoreError};
use crate::host::Host;
use crate::members::{GroupMembers, Membership};
use crate::openraft_config::raft_config;
use crate::raft::tracking;
use crate::raft::{Raft, until_ended};
use crate::repair::acknowledged_index::Acknowledged;
use crate::repair::scrub::{Scrub, ScrubStats};
use crate::replication::network::PeerNetwork;
use crate::replication::read_index::ReadIndex;
use crate::replication::read_rounds::ReadRounds;
use crate::server::capture::BackupSupport;
use crate::server::rpc_handlers::GroupService;
use crate::snapshot_schedule::Scheduled;
use crate::snapshots::file::{SnapshotError, UnsupportedRules};
use crate::state_machine::StateMachine;
use crate::state_machine::consistency_check::ConsistencyCheck;
use crate::storage::content_repair::ContentRepair;
use crate::storage::log_store::LogStore;
use crate::storage::message_bodies::MessageBodies;
use crate::storage::recent_entries::RecentEntries;
use crate::transport::exclusion::ExclusionReason;
use crate::transport::peers::Peers;
use crate::types::NodeId;

/// Why a group does not start.
#[derive(Debug, thiserror::Error)]
pub enum GroupError {
    /// The disk has failed to read or write. The failure may be temporary.
    #[error(transparent)]
    Disk(Box<dyn std::error::Error + Send + Sync>),
    /// The stored data cannot be used.
    #[error(transparent)]
    Store(Box<dyn std::error::Error + Send + Sync>),
    /// A later release has upgraded the data.
    #[error(transparent)]
    UnsupportedRules(UnsupportedRules),
    /// openraft reported an error.
    #[error("Raft cannot be started: {0}")]
    Raft(String),
}

impl From<StoreError> for GroupError {
    fn from(error: StoreError) -> GroupError {
        match error {
            StoreError::Snapshot(SnapshotError::UnsupportedRules(newer)) => GroupError::UnsupportedRules(newer),
            StoreError::Snapshot(SnapshotError::Disk(_))
            | StoreError::Repair(_)
            | StoreError::VoteGuard(VoteGuardError::Log(_)) => GroupError::Disk(Box::new(error)),
            error => GroupError::Store(Box::new(error)),
        }
    }
}

/// Why a group has ended, so that the node must stop.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum StopReason {
    /// The cluster uses a rules version that this build does not know.
    UnsupportedRules(UnsupportedRules),
    /// Raft could not read or write its data, or the state differs from that of the other nodes.
    Failed(String),
    /// This process must not be a node of the cluster.
    Excluded(ExclusionReason),
}

/// One Raft group on this node.
#[derive(Debug)]
pub struct Group {
    config: GroupConfig,
    raft: Raft,
    host: Arc<Host>,
    proposer: Proposer,
    read_rounds: ReadRounds,
    contents: MessageBodies,
    time: QueueTime,
    service: GroupService,
    applied: Applied,
    leadership: watch::Receiver<Leadership>,
    membership: Membership,
    consistency_check: ConsistencyCheck,
    /// Locked while the group is [restarted from this replica](Group::continue_alone).
    pub(crate) recovering: tokio::sync::Mutex<()>,
    /// The latest term in which this node has begun to transfer its leadership, and when it began.
    pub(crate) transfer: watch::Sender<Option<(u64, Instant)>>,
    stopped_by: Arc<OnceLock<UnsupportedRules>>,
    scrubbed: Arc<ScrubStats>,
    recent_entries: RecentEntries,
    _tasks: JoinSet<()>,
}

impl Group {
    /// Starts the group from its log and latest snapshot. Events of applied entries, such as messages that become
    /// visible, are sent to `events`.
    #[expect(clippy::too_many_lines, reason = "a flat list of the parts of a group")]
    pub async fn start<W: World>(
        world: &W,
        host: &Arc<Host>,
        config: GroupConfig,
        recovered: RecoveredGroup,
        events: mpsc::Sender<EntryEvents>,
    ) -> Result<Group, GroupError> {
        let (members_sender, membership) = Membership::begin(config.me, config.voters.clone());
        let peers = &host.peers;
        let background = &host.background;
        let has_voted = recovered.vote.is_some();
        let store = GroupStore::open(world, host, &config, &membership, recovered, events).await?;
        let log = store.log;
        let acknowledged = Acknowledged::default();
        let machine = SharedMachine::new();
        let heartbeat_replies = HeartbeatReplies::default();
        let network = PeerNetwork {
            peers: peers.clone(),
            group: config.group,
            log: log.clone(),
            acknowledged: acknowledged.clone(),
            membership: membership.clone(),
            machine: machine.clone(),
            first_copy_pace: background.first_copy_pace.clone(),
            heartbeats: host.heartbeats.clone(),
            heartbeat_replies: heartbeat_replies.clone(),
        };
        let raft = start_raft(&config, network, log.clone(), store.machine).await?;

        let mut tasks = JoinSet::new();
        let (leadership_sender, leadership) = watch::channel(Leadership::default());
        let recorder = peers.me.recorder_of(config.group);
        tasks.spawn(publish_leadership(raft.clone(), config.group, leadership_sender, recorder));
        tasks.spawn(tracking::follow(raft.clone(), members_sender));
        let clock_sync = ClockSync {
            applied: store.applied.clone(),
            time: store.time.clone(),
            raft: raft.clone(),
            peers: peers.clone(),
            group: config.group,
            membership: membership.clone(),
            leadership: leadership.clone(),
            lag_notes: host.lag_notes.clone(),
        };
        tasks.spawn(clock_sync.run());
        let guard = store.guard;
        let repair = &store.contents.repair;
        tasks.spawn(guard.clone().run(raft.clone(), log.clone(), repair.clone()));
        machine.update(|machine, now| machine.start(now, has_voted));
        let elections = Elections {
            raft: raft.clone(),
            log: log.clone(),
            peers: peers.clone(),
            guard: guard.clone(),
            membership: membership.clone(),
            machine,
            applied: store.applied.clone(),
            time_outs: Arc::default(),
            refusals: Arc::default(),
        };
        let applied = store.applied;
        let node_heartbeats = host.heartbeats.clone();
        let leader = elections.clone();
        let follower = elections.clone();
        tasks.spawn(leader.send_heartbeats(leadership.clone(), node_heartbeats));
        tasks.spawn(follower.campaign(leadership.clone(), world.random().clone()));
        let read_rounds = ReadRounds::default();
        let read_index = ReadIndex::new(raft.clone(), peers.clone(), config.group, membership.clone());
        tasks.spawn(read_rounds.clone().run(read_index));
        tasks.spawn(Discovery::new(world, &config, peers, &elections).run());
        let scrub = Scrub {
            raft: raft.clone(),
            wal: host.wal.clone(),
            log: log.clone(),
            repair: repair.clone(),
            stats: Arc::default(),
            pause: config.scrub_pause,
            pace: background.scrub_pace.clone(),
        };
        let scrubbed = scrub.start(&background.scrub);
        let backups = BackupSupport {
            held_until: watch::Sender::default(),
            raft: raft.clone(),
            compactor: store.compactor.clone(),
            repair: repair.clone(),
            pace: background.first_copy_pace.clone(),
            time: store.time.clone(),
        };
        host.schedule(Scheduled::new(
            config.group,
            raft.clone(),
            applied.clone(),
            store.applied_bytes,
            store.compactor,
        ));
        let stamper =
            Stamper { time: store.time.clone(), raft: raft.clone(), me: config.me, leadership: leadership.clone() };
        let distance = Distance::new(peers.clone(), membership.clone());
        let group = Group {
            proposer: Proposer::start(world, &config, stamper, distance, applied.clone()),
            read_rounds,
            contents: store.contents,
            time: store.time.clone(),
            service: GroupService {
                raft: raft.clone(),
                log,
                applied: applied.clone(),
                snapshot_receiver: store.snapshot_receiver,
                guard,
                damaged_log: store.damaged_log.map(Arc::new),
                elections,
                heartbeat_replies,
                backups,
                bootstrap: config.bootstrap,
                hashes: store.consistency_check.hashes.clone(),
                acknowledged,
                time: store.time,
            },
            consistency_check: store.consistency_check,
            recovering: tokio::sync::Mutex::default(),
            transfer: watch::Sender::default(),
            stopped_by: store.stopped_by,
            scrubbed,
            recent_entries: RecentEntries::default(),
            config,
            raft,
            host: host.clone(),
            applied,
            leadership,
            membership,
            _tasks: tasks,
        };
        host.served.set(group.id(), Some(group.service.clone()));
        Ok(group)
    }

    /// The group's id.
    pub fn id(&self) -> GroupId {
        self.config.group
    }

    /// The id of this node.
    pub fn me(&self) -> NodeId {
        self.config.me
    }

    /// The current members, as far as this node knows.
    pub fn members(&self) -> Arc<GroupMembers> {
        self.membership.now()
    }

    /// Whether this node may have to lead: it is a voter, or was one before a change that may not be committed yet.
    pub fn may_lead(&self) -> bool {
        tracking::may_lead(&self.raft)
    }

    pub(crate) fn peers(&self) -> &Peers {
        &self.host.peers
    }

    pub(crate) fn host(&self) -> &Host {
        &self.host
    }

    pub(crate) fn raft(&self) -> &Raft {
        &self.raft
    }

    /// The group's queue time: the clock of its state machine.
    pub fn time(&self) -> &QueueTime {
        &self.time
    }

    pub(crate) fn service(&self) -> &GroupService {
        &self.service
    }

    pub(crate) fn recent_entries(&self) -> &RecentEntries {
        &self.recent_entries
    }

    pub(crate) fn repair(&self) -> &ContentRepair {
        &self.contents.repair
    }

    /// The current leader. The receiver is notified of changes.
    pub fn leadership(&self) -> watch::Receiver<Leadership> {
        self.leadership.clone()
    }

    /// The current term of this node.
    pub fn term(&self) -> u64 {
        self.leadership.borrow().term
    }

    /// Executes a request if this node leads. Resolves when the request is durable on a majority and applied here.
    pub fn propose(&self, request: Box<Request>) -> impl Future<Output = Result<Reply, ProposeError>> {
        self.propose_with(request, Vec::new())
    }

    /// Like [`propose`](Self::propose), with further requests that are executed at the end of the same log entry.
    pub async fn propose_with(&self, request: Box<Request>, attached: Vec<Attached>) -> Result<Reply, ProposeError> {
        self.read_bodies(self.proposer.propose(request, attached).await?).await
    }

    /// Executes a request, and leaves it to the caller to [read the bodies](Self::read_bodies) of its reply.
    pub async fn propose_unread(&self, request: Box<Request>) -> Result<Reply<ContentLocation>, ProposeError> {
        self.proposer.propose(request, Vec::new()).await
    }

    /// Completes a reply with the bodies of its messages.
    pub async fn read_bodies(&self, reply: Reply<ContentLocation>) -> Result<Reply, ProposeError> {
        let filled = self.contents.fill(reply).await;
        filled.map_err(|_| ProposeError::Unreadable)
    }

    /// Reads message bodies from the log, or from a peer if they are damaged here. `None` for each body that was
    /// deleted, or that no node can deliver now.
    pub async fn contents(&self, locations: &[ContentLocation]) -> Vec<Option<Content>> {
        self.contents.readable(locations).await
    }

    /// Reads the applied state, which may lag behind the committed entries.
    pub fn read<T>(&self, read: impl FnOnce(&State) -> T) -> T {
        applied::read(&self.applied, read)
    }

    /// The index of the last applied entry.
    pub fn applied_index(&self) -> u64 {
        applied::applied_index(&self.applied).unwrap_or(0)
    }

    /// The term of an entry of the log. `None` if it is purged, or beyond the end.
    pub fn term_at(&self, index: u64) -> Option<u64> {
        self.service.log.term_at(index)
    }

    /// Waits until this entry is applied. Never returns if Raft ends before.
    pub async fn until_applied(&self, index: u64) {
        let wait = self.raft.wait(None);
        if wait.applied_index_at_least(Some(index), "").await.is_err() {
            std::future::pending::<()>().await;
        }
    }

    /// The index of the last applied entry, and the hash of the state after it. Nodes that have applied the same
    /// entries have the same hash.
    pub fn fingerprint(&self) -> (u64, u64) {
        applied::fingerprint(&self.applied)
    }

    /// The last entry after which this node has hashed its state for a comparison with the other replicas, and that
    /// hash. Builds that know the same rules agree on it.
    pub fn last_compared(&self) -> Option<(u64, u64)> {
        self.consistency_check.hashes.last()
    }

    /// Whether this node is certainly the leader and has applied everything that was committed before this call. Takes
    /// a round of heartbeats, which concurrent calls share.
    pub async fn confirm_leadership(&self) -> bool {
        self.confirm_leadership_within(Duration::ZERO).await
    }

    /// Like [`confirm_leadership`](Self::confirm_leadership), but the round may begin up to `delay` later, so that more
    /// calls share it.
    pub async fn confirm_leadership_within(&self, delay: Duration) -> bool {
        self.read_rounds.join(delay).await
    }

    /// On the leader: the last entry that each node has acknowledged as durable. Empty on other nodes.
    pub fn durable_indexes(&self) -> Vec<(NodeId, u64)> {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        let nodes = metrics.replication.iter().flatten();
        nodes.map(|(node, matching)| (*node, matching.map_or(0, |id| id.index))).collect()
    }

    /// Starts a snapshot unless one is being written, and does not wait for it. The space of deleted messages is freed
    /// only after a snapshot.
    pub async fn take_snapshot(&self) {
        // An error means that Raft has ended, which is reported elsewhere.
        let _ = self.raft.trigger().snapshot().await;
    }

    /// Tells all groups of this node whether space is short. If so, the groups keep as little of the log as they can.
    pub fn note_lack_of_space(&self, is_short: bool) {
        self.host.lacks_space.store(is_short, Relaxed);
    }

    /// Keeps at most `bytes` of log entries in memory, as far as they are durable. Returns the excess that still waits
    /// for the disk.
    pub fn limit_log_cache(&self, bytes: usize) -> usize {
        self.service.log.limit_tail(bytes)
    }

    /// Statistics of the scrub, which regularly reads and checks all stored data.
    pub fn scrubbed(&self) -> &ScrubStats {
        &self.scrubbed
    }

    /// Resolves with the reason when this node must stop.
    pub async fn ended(&self) -> StopReason {
        let reason = tokio::select! {
            biased;
            reason = self.consistency_check.failed() => reason,
            reason = self.raft_ended() => reason,
            exclusion = self.peers().exclusion() => return StopReason::Excluded(exclusion),
        };
        match self.stopped_by.get() {
            Some(newer) => StopReason::UnsupportedRules(*newer),
            None => StopReason::Failed(reason),
        }
    }

    async fn raft_ended(&self) -> String {
        until_ended(&self.raft).await;
        match &self.raft.metrics().borrow_watched().running_state {
            Err(fatal) => fatal.to_string(),
            Ok(()) => "Raft has ended".to_owned(),
        }
    }

    /// Shuts Raft down.
    pub async fn stop(&self) {
        self.time.note_lag(&self.host.lag_notes, self.id());
        if let Err(error) = self.raft.shutdown().await {
            tracing::warn!(%error, "Raft was not shut down cleanly");
        }
    }
}

/// Starts openraft. This is not an `async fn`, whose code would be generated in each crate that awaits it: openraft's
/// core is compiled here, once.
fn start_raft(
    config: &GroupConfig,
    network: PeerNetwork,
    log: LogStore,
    machine: StateMachine,
) -> BoxFuture<'static, Result<Raft, GroupError>> {
    let me = config.me;
    Box::pin(async move {
        let raft_config = raft_config().map_err(|error| GroupError::Raft(error.to_string()))?;
        Raft::new(me, Arc::new(raft_config), network, log, machine)
            .await
            .map_err(|error| GroupError::Raft(error.to_string()))
    })
}
