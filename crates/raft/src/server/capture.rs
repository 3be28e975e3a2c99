//! The leader's side of a backup.
//!
//! The leader *captures* its state by cloning it, and pauses compaction, so that the message bodies of that state stay
//! in the log until the backup ends, unless disk space runs short. The node need not lead any more while they are read.
//! A capture also briefly *holds* the [channels](zonemq_queue::channels) to other groups, so that the backup can find
//! states of all groups that agree on the messages between them.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use tokio::time::Instant;
use zonemq_queue::command::Batch;

use crate::applied;
use crate::background::Pace;
use crate::clock::queue_time::QueueTime;
use crate::codec;
use crate::raft::Raft;
use crate::replication::read_index::confirm_leadership;
use crate::snapshots::parts::Parts;
use crate::snapshots::transfer::time_to_copy;
use crate::storage::compaction::{CompactionPause, Compactor};
use crate::storage::content_repair::ContentRepair;
use crate::timing::QUORUM_LEASE;

/// How long a capture holds the channels at most, in case the node that makes the backup is gone.
const LONGEST_HOLD: Duration = Duration::from_secs(3);

/// A request of the node that makes a backup. The codec writes the position of a variant, so add new ones at the end
/// only.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(crate) enum Order {
    Capture,
    ReleaseChannels,
    /// Asks for the next part of the captured state. The reply is empty after the last part.
    NextPart,
}

/// A leader's summary of the state that it has captured. It is part of the format on the link.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Captured {
    /// See [`State::hash_of_exchanges`](zonemq_queue::state::State::hash_of_exchanges).
    pub exchanges: u64,
    /// The number of groups in the cluster, including the cluster's own, as far as this group knows.
    pub groups: u32,
    /// The number of messages in queues and channels.
    pub messages: u64,
    /// The size of the messages' bodies. A shared body counts for each message.
    pub content_bytes: u64,
}

/// The parts of a group that its backups need. Clones share them.
#[derive(Clone, Debug)]
pub(crate) struct BackupSupport {
    /// The time until which the channels are held.
    pub(crate) held_until: watch::Sender<Option<Instant>>,
    pub(crate) raft: Raft,
    pub(crate) compactor: Compactor,
    pub(crate) repair: ContentRepair,
    pub(crate) pace: Pace,
    pub(crate) time: QueueTime,
}

/// One backup of a group.
pub(crate) struct Capture {
    support: BackupSupport,
    parts: Option<Parts>,
    /// The end of the hold that this backup has begun.
    held_until: Option<Instant>,
    /// The bytes that the node had written to its log at the previous part. If that has changed, clients write, and the
    /// backup slows down.
    written_bytes: u64,
    _pause: CompactionPause,
}

impl Capture {
    pub(crate) fn new(support: BackupSupport) -> Capture {
        Capture { _pause: support.compactor.pause(), support, parts: None, held_until: None, written_bytes: 0 }
    }

    /// Returns the encoded reply, or why there is none.
    pub(crate) async fn execute(&mut self, order: Order) -> Result<Vec<u8>, String> {
        match order {
            Order::Capture => Ok(codec::encode(&self.capture().await?)),
            Order::ReleaseChannels => {
                self.release_channels();
                Ok(Vec::new())
            }
            Order::NextPart => self.next_part().await,
        }
    }

    async fn capture(&mut self) -> Result<Captured, String> {
        let support = &self.support;
        self.held_until = Some(Instant::now() + LONGEST_HOLD);
        support.held_until.send_replace(self.held_until);
        if !confirm_leadership(&support.raft, QUORUM_LEASE.get()).await {
            return Err("it does not lead the group with a majority".to_owned());
        }
        let mut applied = applied::cloned(&support.repair.applied);
        if support.time.is_known() {
            // A restore interprets the gap between the latest time stamp and the wall clock as a lag of the group's
            // clock. An idle group has an old stamp but no lag, so an empty batch updates the stamp.
            let tick = Batch { stamp: support.time.now(), nonce: 0, requests: Vec::new() };
            applied.state.apply(&tick, &[]);
        }
        let state = &applied.state;
        let captured = Captured {
            exchanges: state.hash_of_exchanges(),
            groups: state.directory().all_groups().next_back().map_or(1, |last| last.0 + 1),
            messages: state.messages(),
            content_bytes: state.content_bytes(),
        };
        self.parts = Some(Parts::for_backup(applied, support.repair.clone()));
        Ok(captured)
    }

    /// Ends this backup's hold of the channels. A later hold belongs to another backup, and stays.
    fn release_channels(&mut self) {
        let own_deadline = self.held_until.take();
        let held_until = &self.support.held_until;
        held_until.send_if_modified(|until| until.take_if(|until| Some(*until) == own_deadline).is_some());
    }

    async fn next_part(&mut self) -> Result<Vec<u8>, String> {
        let parts = self.parts.as_mut().ok_or("nothing was captured")?;
        // Encoding the state never waits, so without this yield it would keep heartbeats from being sent.
        tokio::task::yield_now().await;
        let part = parts.next().await.map_err(|error| error.to_string())?;
        let part = part.unwrap_or_default();
        let support = &self.support;
        let written = support.repair.wal.stats().written_bytes();
        if std::mem::replace(&mut self.written_bytes, written) != written {
            support.pace.pause(time_to_copy(part.len())).await;
        }
        Ok(part)
    }
}

impl Drop for Capture {
    fn drop(&mut self) {
        self.release_channels();
    }
}
