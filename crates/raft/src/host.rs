//! What all Raft groups of a node share: the log, the connections to the peers, and the background threads.

use std::io;
use std::sync::Arc;

use tokio::time::Instant;
use zonemq_wal::Wal;
use zonemq_world::World;

use crate::background::Background;
use crate::codec::DecodeError;
use crate::transport::peers::Peers;

/// Why the groups of a node cannot start.
#[derive(Debug, thiserror::Error)]
pub enum HostError {
    /// The node's own note in the log is not valid.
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
    pub(crate) background: Background,
    /// The heartbeats of all groups are sent at whole intervals after this.
    pub(crate) started: Instant,
}

impl Host {
    /// Prepares a node for its groups, which are started with [`Group::start`](crate::Group::start).
    pub async fn start<W: World>(
        world: &W,
        wal: Wal,
        peers: Peers,
    ) -> Result<Arc<Host>, HostError> {
        peers.me.disk_times.load(world, &wal).await?;
        Ok(Arc::new(Host {
            wal,
            peers,
            background: Background::start(world)?,
            started: Instant::now(),
        }))
    }
}
