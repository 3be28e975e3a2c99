//! Compares the state of this replica with the other replicas, after the same entries. The same log must give the same
//! state. If it does not, memory or a program is faulty, and the replica that differs from the majority must stop
//! serving.
//!
//! At fixed indexes of the log, each replica hashes a clone of its state in the background, and asks the others for
//! their hashes. Of three replicas, one that differs from the two others stops. A missing answer does not count as
//! agreement: a leader usually has its hash before the followers have applied the entry. So a replica asks again until
//! a majority agrees on one hash, or until the next comparison takes over.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use tokio::sync::{mpsc, watch};
use tokio::time::{sleep, timeout};
use zonemq_queue::state::State;
use zonemq_wal::GroupId;

use crate::applied::hash;
use crate::background::Worker;
use crate::members::Membership;
use crate::snapshots::store::SnapshotStore;
use crate::transport::frame::Service;
use crate::transport::peers::Peers;

/// How long to wait for a peer's hash. Later answers are ignored.
const REPLY_TIMEOUT: Duration = Duration::from_secs(2);
/// The pauses before all peers are asked again. Each is twice as long as the one before.
const FIRST_PAUSE: Duration = Duration::from_millis(100);
const LONGEST_PAUSE: Duration = Duration::from_secs(10);
/// The number of recent hashes that are kept. A replica that is further behind finds none to compare with.
const MAX_HASHES: usize = 256;
/// For each of this many messages, the interval between comparisons grows by its base length. Hashing them takes about
/// 0.1 s.
const MESSAGES_PER_INTERVAL: u64 = 500_000;

/// Whether the state after this entry is compared. All replicas agree on this.
fn is_due(index: u64, every: u64, messages: u64) -> bool {
    index.is_multiple_of(every * (1 + messages / MESSAGES_PER_INTERVAL))
}

/// Asks a peer for the hash of its state after an entry.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct HashRequest {
    pub(crate) index: u64,
}

/// A peer's hash of its state after the requested entry. `None` if it has not hashed that state, or no longer keeps the
/// hash.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct HashReply {
    pub(crate) hash: Option<u64>,
}

/// The hashes of this replica's latest states, by the index of the last entry.
#[derive(Clone, Debug, Default)]
pub(crate) struct Hashes(Arc<Mutex<BTreeMap<u64, u64>>>);

impl Hashes {
    pub(crate) fn get(&self, index: u64) -> Option<u64> {
        let hashes = self.0.lock();
        hashes.get(&index).copied()
    }

    /// The last entry after which the state was hashed, and that hash.
    pub(crate) fn last(&self) -> Option<(u64, u64)> {
        let hashes = self.0.lock();
        hashes.last_key_value().map(|(index, hash)| (*index, *hash))
    }

    fn insert(&self, index: u64, hash: u64) {
        let mut hashes = self.0.lock();
        hashes.insert(index, hash);
        if hashes.len() > MAX_HASHES {
            hashes.pop_first();
        }
    }
}

/// The result of a comparison.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Verdict {
    /// The majority agrees with this replica, and none that has answered differs.
    Agreed,
    /// Another replica differs, and the majority agrees with this one.
    OthersDiffer,
    /// The majority agrees on a state that differs from this one.
    OwnStateDiffers,
    /// Some replica differs, and there are not enough answers for a majority.
    Undecided,
    /// No replica differs, and there are not enough answers for a majority.
    Unanswered,
}

fn compare_hashes(own_hash: u64, others: &[u64], replicas: usize) -> Verdict {
    let count = |hash: u64| others.iter().filter(|other| **other == hash).count();
    let is_majority = |votes: usize| votes * 2 > replicas;
    if others.iter().any(|it| *it != own_hash && is_majority(count(*it))) {
        return Verdict::OwnStateDiffers;
    }
    match (is_majority(1 + count(own_hash)), count(own_hash) == others.len()) {
        (true, true) => Verdict::Agreed,
        (true, false) => Verdict::OthersDiffer,
        (false, true) => Verdict::Unanswered,
        (false, false) => Verdict::Undecided,
    }
}

/// Hashes each state that arrives, and passes its index and hash to `compare`. Returns the index
/// after which this replica differs from the majority, or `None` when no more states come.
async fn find_own_difference<F: Future<Output = Verdict>>(
    mut states: mpsc::Receiver<(u64, Box<State>)>,
    hashes: &Hashes,
    compare: impl Fn(u64, u64) -> F,
) -> Option<u64> {
    let mut undecided = None;
    let mut pause = FIRST_PAUSE;
    let mut reported = None;
    loop {
        let newer = tokio::select! {
            biased;
            state = states.recv() => Some(state?),
            () = sleep(pause), if undecided.is_some() => None,
        };
        let newer = newer.map(|(index, state)| (index, hash(*state)));
        pause = (2 * pause).min(LONGEST_PAUSE);
        if let Some((index, own_hash)) = newer {
            hashes.insert(index, own_hash);
            pause = FIRST_PAUSE;
        }
        // An undecided state gets a last round, or states that follow each other quickly would never be decided.
        for (index, own_hash) in [undecided, newer].into_iter().flatten() {
            let verdict = compare(index, own_hash).await;
            let is_undecided = matches!(verdict, Verdict::Undecided | Verdict::Unanswered);
            undecided = is_undecided.then_some((index, own_hash));
            match verdict {
                Verdict::OwnStateDiffers => return Some(index),
                Verdict::OthersDiffer => {
                    tracing::error!(index, "the state of another node differs from that of the majority");
                }
                Verdict::Undecided if reported.replace(index) != Some(index) => {
                    tracing::error!(index, "the states of two nodes differ: the others are asked which one is right");
                }
                Verdict::Agreed | Verdict::Undecided | Verdict::Unanswered => {}
            }
        }
    }
}

/// The part of the check that the state machine calls.
#[derive(Clone, Debug)]
pub(crate) struct ConsistencyCheck {
    every: u64,
    states: mpsc::Sender<(u64, Box<State>)>,
    pub(crate) hashes: Hashes,
    verdict: watch::Receiver<Option<String>>,
}

impl ConsistencyCheck {
    /// Starts the check, which runs after each `every` entries, or less often for a large state.
    pub(crate) fn start(
        worker: &Worker,
        group: GroupId,
        every: u64,
        peers: Peers,
        membership: Membership,
        snapshot_store: SnapshotStore,
    ) -> ConsistencyCheck {
        let (states, waiting) = mpsc::channel(1);
        let (sender, verdict) = watch::channel(None);
        let hashes = Hashes::default();
        let work = ComparisonTask { group, peers, membership, hashes: hashes.clone(), snapshot_store, sender };
        worker.spawn(work.run(waiting));
        ConsistencyCheck { every, states, hashes, verdict }
    }

    /// Passes on the state after an entry, if it is to be compared. Skipped if an earlier state still waits for its
    /// comparison.
    pub(crate) fn applied(&self, index: u64, state: &State) {
        // The first condition is cheap and nearly always false; the second counts the messages of all queues.
        if index.is_multiple_of(self.every)
            && is_due(index, self.every, state.messages())
            && let Ok(permit) = self.states.try_reserve()
        {
            // A clone is cheap: pages of messages are copied on write.
            permit.send((index, Box::new(state.clone())));
        }
    }

    /// Resolves with the reason when this replica must stop.
    pub(crate) async fn failed(&self) -> String {
        let mut verdict = self.verdict.clone();
        let found = verdict.wait_for(Option::is_some).await;
        match found.ok().and_then(|reason| reason.clone()) {
            Some(reason) => reason,
            // The group has ended, which is reported elsewhere.
            None => std::future::pending().await,
        }
    }
}

struct ComparisonTask {
    group: GroupId,
    peers: Peers,
    membership: Membership,
    hashes: Hashes,
    snapshot_store: SnapshotStore,
    sender: watch::Sender<Option<String>>,
}

impl ComparisonTask {
    async fn run(self, waiting: mpsc::Receiver<(u64, Box<State>)>) {
        let compare = |index, own_hash| self.compare(index, own_hash);
        if let Some(index) = find_own_difference(waiting, &self.hashes, compare).await {
            self.stop_replica(index).await;
        }
    }

    async fn compare(&self, index: u64, own_hash: u64) -> Verdict {
        let replicas = self.membership.now().all().len();
        compare_hashes(own_hash, &self.ask(index).await, replicas)
    }

    async fn ask(&self, index: u64) -> Vec<u64> {
        let others = self.membership.others();
        let request = &HashRequest { index };
        let asked = others.iter().map(|node| async move {
            let asked = self.peers.ask(*node, Service::StateHash, self.group, request);
            let reply: HashReply = timeout(REPLY_TIMEOUT, asked).await.ok()??;
            reply.hash
        });
        join_all(asked).await.into_iter().flatten().collect()
    }

    /// Removes the snapshot, so that the next start does not load a wrong state.
    async fn stop_replica(&self, index: u64) {
        let mut reason = format!(
            "after entry {index} the state of this node differs from that of the majority, although the log is the \
             same: its memory may be faulty"
        );
        if let Err(error) = self.snapshot_store.discard().await {
            let problem = format!("; its snapshot cannot be removed: {error}");
            reason.push_str(&problem);
        }
        self.sender.send_replace(Some(reason));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replica_whose_state_hash_differs_from_the_majority_is_identified() {
        assert_eq!(compare_hashes(1, &[], 1), Verdict::Agreed);
        assert_eq!(compare_hashes(1, &[], 3), Verdict::Unanswered);
        assert_eq!(compare_hashes(1, &[1], 5), Verdict::Unanswered);
        assert_eq!(compare_hashes(1, &[1], 3), Verdict::Agreed);
        assert_eq!(compare_hashes(1, &[1, 2], 3), Verdict::OthersDiffer);
        assert_eq!(compare_hashes(1, &[2, 2], 3), Verdict::OwnStateDiffers);
        assert_eq!(compare_hashes(1, &[2], 3), Verdict::Undecided);
        assert_eq!(compare_hashes(1, &[2, 3], 3), Verdict::Undecided);
        assert_eq!(compare_hashes(1, &[2, 2, 1], 5), Verdict::Undecided);
        assert_eq!(compare_hashes(1, &[2], 2), Verdict::Undecided);
    }

    /// Compares `count` states, which come at this interval, with two peers that differ and know each hash only `late`.
    async fn difference(count: u64, interval: Duration, late: Duration) -> Option<u64> {
        let (states, waiting) = mpsc::channel(1);
        let began = tokio::time::Instant::now();
        let compare = |index, own_hash: u64| {
            let is_known = began.elapsed() >= interval * u32::try_from(index).unwrap() + late;
            let others = is_known.then_some([!own_hash; 2]);
            std::future::ready(compare_hashes(own_hash, others.as_slice().as_flattened(), 3))
        };
        let applying = async move {
            for index in 0..count {
                let _ = states.send((index, Box::default())).await;
                sleep(interval).await;
            }
        };
        let hashes = Hashes::default();
        tokio::join!(find_own_difference(waiting, &hashes, compare), applying).0
    }

    #[tokio::test(start_paused = true)]
    async fn replica_that_differs_finds_out_however_late_its_peers_have_their_hashes() {
        let idle = Duration::from_hours(1);
        let busy = FIRST_PAUSE / 2;
        assert_eq!(difference(1, idle, idle / 2).await, Some(0));
        assert_eq!(difference(5, busy, busy / 2).await, Some(0));
    }

    #[test]
    fn replica_hashes_are_compared_less_often_for_larger_states() {
        assert!(is_due(2_000, 1_000, 499_999));
        assert!(!is_due(2_001, 1_000, 0));
        assert!(!is_due(1_000, 1_000, 500_000));
        assert!(is_due(2_000, 1_000, 500_000));
    }
}
