//! The parts that all Raft groups of a node share: the log, the schedule of snapshots, the connections to the peers,
//! heartbeats, and the background threads.

use std::io;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use tokio::sync::mpsc;
use tokio::task::JoinSet;
use zonemq_wal::{GroupId, Wal};
use zonemq_world::{AnyClock, Clock, World};

use crate::background::Background;
use crate::clock::lag_notes::LagNotes;
use crate::codec::DecodeError;
use crate::elections::node_heartbeats::NodeHeartbeats;
use crate::repair::disk_time_reports;
use crate::repair::log_damage::KeptFiles;
use crate::server::rpc_server::ServedGroups;
use crate::snapshot_schedule::{self, Scheduled};
use crate::transport::peers::Peers;

/// Why the groups of a node cannot start.
#[derive(Debug, thiserror::Error)]
pub enum HostError {
    /// A record that the node keeps about itself in the log cannot be decoded.
    #[error("a record in the log cannot be decoded: {0}")]
    Log(#[from] DecodeError),
    /// The system refuses another thread.
    #[error("cannot start a thread: {0}")]
    Thread(#[from] io::Error),
}

/// Hosts the Raft groups of one node.
#[derive(Debug)]
pub struct Host {
    pub(crate) wal: Wal,
    pub(crate) peers: Peers,
    pub(crate) clock: AnyClock,
    pub(crate) background: Background,
    pub(crate) heartbeats: NodeHeartbeats,
    pub(crate) lag_notes: LagNotes,
    pub(crate) served: ServedGroups,
    /// Whether space is short: a disk of this node or of a peer is full, or a follower is paused.
    pub(crate) lacks_space: Arc<AtomicBool>,
    pub(crate) kept_files: Arc<KeptFiles>,
    scheduled: mpsc::UnboundedSender<Scheduled>,
    _tasks: JoinSet<()>,
}

impl Host {
    /// Prepares a node whose disk has data of `groups`. The caller must [start](crate::Group::start) each of them, and
    /// may start other groups at any time.
    ///
    /// Snapshots are due when the log has grown by `snapshot_log_bytes` since the last snapshots, or by twice their
    /// size if that is more. Under full load the log may grow to four times as much.
    pub async fn start<W: World>(
        world: &W,
        wal: Wal,
        peers: Peers,
        groups: &[GroupId],
        snapshot_log_bytes: u64,
    ) -> Result<Arc<Host>, HostError> {
        peers.me.disk_times.load(world, &wal, groups).await?;
        let (scheduled, new_groups) = mpsc::unbounded_channel();
        let mut tasks = JoinSet::new();
        let lacks_space = Arc::<AtomicBool>::default();
        tasks.spawn(snapshot_schedule::run(
            peers.ticks(),
            wal.clone(),
            snapshot_log_bytes,
            lacks_space.clone(),
            new_groups,
        ));
        tasks.spawn(disk_time_reports::run(peers.clone(), wal.clone()));
        let heartbeats = NodeHeartbeats::new();
        tasks.spawn(heartbeats.clone().run(peers.clone()));
        Ok(Arc::new(Host {
            lag_notes: LagNotes::load(&wal)?,
            wal,
            peers,
            clock: AnyClock::new(world.clock().clone()),
            background: Background::start(world)?,
            heartbeats,
            served: ServedGroups::default(),
            lacks_space,
            kept_files: KeptFiles::new(world.clock().now_millis()),
            scheduled,
            _tasks: tasks,
        }))
    }

    /// Adds a group to the schedule of snapshots.
    pub(crate) fn schedule(&self, group: Scheduled) {
        // The receiver lives as long as `self`.
        let _ = self.scheduled.send(group);
    }
}
