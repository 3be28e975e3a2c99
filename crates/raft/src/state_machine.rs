//! openraft's state machine: applies committed entries to the state of the queues, and takes and installs snapshots of
//! it.

pub(crate) mod consistency_check;

use std::io;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures_util::{Stream, TryStreamExt};
use openraft::storage::{ApplyResponder, EntryResponder, RaftStateMachine};
use openraft::{EntryPayload, OptionalSend, RaftSnapshotBuilder};
use parking_lot::Mutex;
use tokio::sync::mpsc;
use tokio::task::yield_now;
use tokio::time::Instant;
use zonemq_bug_injection::{Bug, is_injected};
use zonemq_queue::cluster::rules::RulesVersion;
use zonemq_queue::command::{self, Batch, Command, Request};
use zonemq_queue::ids::{RequestId, SessionId};
use zonemq_queue::state::State;
use zonemq_queue::state::garbage::Garbage;
use zonemq_queue::time::Millis;
use zonemq_recording::{EventKind, Recorder};

use crate::applied::{Applied, AppliedBytes, AppliedState, EntryEvents, applied_index};
use crate::background::background_drop::BackgroundDrop;
use crate::clock::queue_time::QueueTime;
use crate::snapshots::file::{Snapshot, SnapshotError, SnapshotFile, UnsupportedRules};
use crate::snapshots::store::SnapshotStore;
use crate::state_machine::consistency_check::ConsistencyCheck;
use crate::storage::compaction::Compactor;
use crate::storage::entry;
use crate::storage::log_store::LogStore;
use crate::storage::log_store::replay::is_marker;
use crate::types::{LogEntry, LogId, NodeId, SnapshotMeta, StoredMembership, TypeConfig};

/// How long entries are applied before the task yields. The tasks that answer heartbeats may share its thread.
const TIME_SLICE: Duration = Duration::from_millis(5);

/// The replicated state of one group.
pub(crate) struct StateMachine {
    replica: Replica,
    applied: Applied,
    snapshot_store: SnapshotStore,
    latest: Arc<Mutex<Option<SnapshotFile>>>,
    watchers: Watchers,
    log: LogStore,
    background_drop: BackgroundDrop,
    /// The time spent applying entries since the task last yielded.
    busy: Duration,
}

/// The node that a replica belongs to.
#[derive(Clone, Debug)]
pub(crate) struct Replica {
    pub(crate) node: NodeId,
    /// The newest rules version that this build knows.
    pub(crate) knows: RulesVersion,
    /// Set when an entry needs newer rules, which ends the replica.
    pub(crate) stopped_by: Arc<OnceLock<UnsupportedRules>>,
}

impl Replica {
    fn check(&self, needed: RulesVersion) -> io::Result<()> {
        UnsupportedRules::check(needed, self.knows).map_err(|newer| self.stop(newer))
    }

    /// Returns the error that makes openraft stop.
    fn stop(&self, newer: UnsupportedRules) -> io::Error {
        io::Error::other(*self.stopped_by.get_or_init(|| newer))
    }
}

/// The parts that are notified of applied entries.
pub(crate) struct Watchers {
    pub(crate) compactor: Compactor,
    pub(crate) consistency_check: ConsistencyCheck,
    pub(crate) applied_bytes: AppliedBytes,
    pub(crate) time: QueueTime,
    pub(crate) recorder: Recorder,
    pub(crate) events: mpsc::Sender<EntryEvents>,
}

impl StateMachine {
    /// Continues from the applied state of the latest snapshot.
    pub(crate) fn new(
        replica: Replica,
        applied: Applied,
        latest: Option<SnapshotFile>,
        snapshot_store: SnapshotStore,
        watchers: Watchers,
        log: LogStore,
        background_drop: BackgroundDrop,
    ) -> StateMachine {
        StateMachine {
            replica,
            applied,
            snapshot_store,
            latest: Arc::new(Mutex::new(latest)),
            watchers,
            log,
            background_drop,
            busy: Duration::ZERO,
        }
    }

    /// Stops if a batch raises the rules beyond what this build knows. Applying it by older rules would give another
    /// state than on the other nodes.
    fn check_rules(&self, batch: &Batch) -> io::Result<()> {
        let raises = batch.requests.iter().map(|request| match &request.command {
            Command::RaiseRules { to } => self.replica.check(*to),
            Command::Deliver(delivery) => self.replica.check(delivery.rules),
            _ => Ok(()),
        });
        raises.collect()
    }

    /// Applies the log up to and including this entry, in steps. No client waits for these entries.
    async fn apply_from_log(&mut self, through: u64) -> io::Result<()> {
        let mut next = applied_index(&self.applied).map_or(0, |last| last + 1);
        while next <= through {
            for entry in self.log.step(next..through + 1).await? {
                debug_assert_eq!(entry.log_id.index, next, "entries are read from the log without gaps");
                self.apply_and_notify(entry, None).await?;
                next += 1;
            }
        }
        Ok(())
    }

    /// Applies one entry, and passes on its replies and events.
    async fn apply_and_notify(
        &mut self,
        entry: LogEntry,
        responder: Option<ApplyResponder<TypeConfig>>,
    ) -> io::Result<()> {
        let began = Instant::now();
        let result = self.apply_entry(entry)?;
        self.busy += began.elapsed();
        let is_proposed_here = responder.is_some();
        if let Some(responder) = responder {
            responder.send(result.replies);
        }
        if !result.garbage.is_empty() {
            self.background_drop.free(result.garbage);
        }
        if !result.events.is_empty() {
            let events = EntryEvents { events: result.events, is_proposed_here };
            // The receiver is closed only when the node stops.
            let _ = self.watchers.events.send(events).await;
        }
        if self.busy >= TIME_SLICE {
            self.busy = Duration::ZERO;
            yield_now().await;
        }
        Ok(())
    }

    /// Applies one entry, and returns the replies for the leader's clients.
    fn apply_entry(&self, entry: LogEntry) -> io::Result<command::Applied> {
        let decoded = match &entry.payload {
            EntryPayload::Blank | EntryPayload::Membership(_) => None,
            EntryPayload::Normal(payload) => {
                self.watchers.applied_bytes.add(payload.0.len());
                let decoded = entry::decode_batch(payload, entry.log_id.index);
                let (batch, logged) = decoded.map_err(io::Error::other)?;
                self.check_rules(&batch)?;
                Some((batch, logged))
            }
        };
        let mut applied = self.applied.write();
        let result = decoded.map(|(mut batch, logged)| {
            if is_injected(Bug::ClockOfTheReplica) {
                // The clocks of two machines always differ slightly.
                batch.stamp.0 += self.replica.node * 100;
            }
            if is_injected(Bug::RuleWithoutGate) {
                raise_to_own_rules(&mut applied.state, self.replica.knows, batch.stamp);
            }
            let result = applied.state.apply(&batch, &logged);
            let term = entry.log_id.leader_id.term;
            self.watchers.time.applied(term, batch.stamp);
            result
        });
        if let EntryPayload::Membership(membership) = entry.payload {
            applied.membership = StoredMembership::new(Some(entry.log_id), membership);
        }
        applied.last_applied = Some(entry.log_id);
        let consistency_check = &self.watchers.consistency_check;
        consistency_check.applied(entry.log_id.index, &applied.state);
        Ok(result.unwrap_or(command::Applied { replies: Vec::new(), events: Vec::new(), garbage: Garbage::default() }))
    }
}

impl RaftStateMachine<TypeConfig> for StateMachine {
    type SnapshotData = SnapshotFile;
    type SnapshotBuilder = SnapshotBuilder;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, StoredMembership), io::Error> {
        let applied = self.applied.read();
        Ok((applied.last_applied, applied.membership.clone()))
    }

    async fn apply<Strm>(&mut self, mut entries: Strm) -> Result<(), io::Error>
    where
        Strm: Stream<Item = Result<EntryResponder<TypeConfig>, io::Error>> + Unpin + OptionalSend,
    {
        let mut last = None;
        while let Some((entry, responder)) = entries.try_next().await? {
            last = Some(entry.log_id.index);
            if is_marker(&entry) {
                self.apply_from_log(entry.log_id.index).await?;
            } else {
                self.apply_and_notify(entry, responder).await?;
            }
        }
        if let Some(last) = last {
            self.watchers.recorder.record(EventKind::Applied(last));
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> SnapshotBuilder {
        let applied = self.applied.read();
        SnapshotBuilder {
            // A clone is cheap: pages of messages are copied on write.
            applied: applied.clone(),
            snapshot_store: self.snapshot_store.clone(),
            latest: self.latest.clone(),
            compactor: self.watchers.compactor.clone(),
        }
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, snapshot: SnapshotFile) -> Result<(), io::Error> {
        let installed = self.snapshot_store.install(&snapshot).await;
        let installed = installed.map_err(|error| match error {
            SnapshotError::UnsupportedRules(newer) => self.replica.stop(newer),
            error => io::Error::other(error),
        })?;
        self.replica.check(installed.state.cluster().rules)?;
        set_latest(&self.latest, snapshot);
        // Learn the time from the snapshot: it may be all that the node ever gets from a leader whose time is behind
        // its own.
        let term = meta.last_log_id.map_or(0, |last| last.leader_id.term);
        self.watchers.time.applied(term, installed.state.latest_stamp());
        let state = installed.state.clone();
        let mut applied = self.applied.write();
        let replaced = std::mem::replace(&mut *applied, installed);
        drop(applied);
        self.background_drop.free(replaced);
        // Transfers that were broken off may have left bodies that no message needs.
        let through = meta.last_log_id.map_or(0, |last| last.index);
        self.watchers.compactor.snapshot_taken(state, through);
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<Snapshot>, io::Error> {
        let latest = self.latest.lock();
        Ok(latest
            .clone()
            .map(|snapshot_file| Snapshot { meta: snapshot_file.info.meta.clone(), snapshot: snapshot_file }))
    }
}

/// The injected bug of a node that applies entries by the rules of its own build.
fn raise_to_own_rules(state: &mut State, knows: RulesVersion, stamp: Millis) {
    let to = state.cluster().rules.next();
    if to <= knows {
        let request = Request {
            id: RequestId { session: SessionId(0), sequence: to.0.into() },
            finished_below: 0,
            requester: None,
            max_bytes: None,
            decisions: None,
            command: Command::RaiseRules { to },
        };
        let batch = Batch { stamp, nonce: 0, requests: vec![request] };
        state.apply(&batch, &[]);
    }
}

fn set_latest(latest: &Mutex<Option<SnapshotFile>>, snapshot_file: SnapshotFile) {
    *latest.lock() = Some(snapshot_file);
}

/// A clone of the state, which is written to a snapshot while the original changes.
pub(crate) struct SnapshotBuilder {
    applied: AppliedState,
    snapshot_store: SnapshotStore,
    latest: Arc<Mutex<Option<SnapshotFile>>>,
    compactor: Compactor,
}

impl RaftSnapshotBuilder<TypeConfig> for SnapshotBuilder {
    type SnapshotData = SnapshotFile;

    async fn build_snapshot(&mut self) -> Result<Snapshot, io::Error> {
        let mut applied = std::mem::take(&mut self.applied);
        let meta = applied.meta();
        let through = applied.last_applied.map_or(0, |last| last.index);
        applied.state = applied.state.for_snapshot();
        let state = applied.state.clone();
        let snapshot_file = self.snapshot_store.save(applied).await?;
        set_latest(&self.latest, snapshot_file.clone());
        self.compactor.snapshot_taken(state, through);
        Ok(Snapshot { meta, snapshot: snapshot_file })
    }
}
