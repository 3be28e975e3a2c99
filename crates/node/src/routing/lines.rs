//! The long polls of [spread queues](zonemq_queue::spread) that wait on this node.
//!
//! The receivers that wait here for one queue form a *line*, and share one waiting task for each partition. So while
//! 1,000 receivers wait for a queue with 8 partitions, at most 8 requests wait at leaders. Each receiver still sends
//! its own receives: one when it arrives, and one for each partition that it is woken for. While a line exists, each
//! partition is either in the list of those that may have a message, or its task is waiting for one. A receiver that
//! finds a partition empty hands it back to the task.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::task::JoinSet;
use zonemq_bug_injection::{Bug, is_injected};
use zonemq_queue::ids::{GroupId, QueueKey};

/// The line of receivers of each queue. Clones share them.
#[derive(Clone, Debug, Default)]
pub(super) struct Lines(Arc<Mutex<BTreeMap<QueueKey, Weak<Line>>>>);

/// The receivers of one queue. Each holds a reference, so the waiting tasks end when the last one leaves.
#[derive(Debug)]
struct Line {
    queue: QueueKey,
    lines: Lines,
    signals: Arc<Signals>,
    _waits: JoinSet<()>,
}

#[derive(Debug)]
struct Signals {
    /// The partitions that may have a message, in the order of their turns.
    ready: Mutex<VecDeque<GroupId>>,
    /// Wakes the receiver that has waited longest.
    receivers: Notify,
    /// For each partition, wakes its task when a receiver has found it empty and removed it from `ready`.
    found_empty: BTreeMap<GroupId, Notify>,
}

/// A receiver in a line. If it leaves while a partition is ready, the next one takes over.
pub(super) struct Place(Arc<Line>);

impl Lines {
    /// Adds a receiver. `until_ready` resolves when a partition may have a message.
    pub(super) fn join<F: Future<Output = ()> + Send>(
        &self,
        queue: &QueueKey,
        partitions: impl Iterator<Item = GroupId>,
        until_ready: impl Fn(GroupId) -> F + Clone + Send + 'static,
    ) -> Place {
        let mut lines = self.0.lock();
        if let Some(line) = lines.get(queue).and_then(Weak::upgrade) {
            return Place(line);
        }
        // This is the first receiver of the queue: start one waiting task for each partition.
        let signals = Arc::new(Signals {
            ready: Mutex::default(),
            receivers: Notify::new(),
            found_empty: partitions.map(|group| (group, Notify::new())).collect(),
        });
        let mut waits = JoinSet::new();
        for &group in signals.found_empty.keys() {
            let signals = signals.clone();
            let until_ready = until_ready.clone();
            waits.spawn(async move {
                loop {
                    until_ready(group).await;
                    signals.ready.lock().push_back(group);
                    signals.receivers.notify_one();
                    signals.found_empty[&group].notified().await;
                }
            });
        }
        let line = Arc::new(Line { queue: queue.clone(), lines: self.clone(), signals, _waits: waits });
        lines.insert(queue.clone(), Arc::downgrade(&line));
        Place(line)
    }

    /// The number of receivers.
    pub(super) fn count(&self) -> usize {
        self.0.lock().values().map(Weak::strong_count).sum()
    }
}

impl Drop for Line {
    fn drop(&mut self) {
        let mut lines = self.lines.0.lock();
        // A new line may have taken its place.
        if lines.get(&self.queue).is_some_and(|it| it.strong_count() == 0) {
            lines.remove(&self.queue);
        }
    }
}

impl Place {
    /// Waits for a partition that may have a message. Ready partitions take turns.
    pub(super) async fn next_ready(&self) -> GroupId {
        let signals = &self.0.signals;
        loop {
            {
                let mut ready = signals.ready.lock();
                if let Some(next) = ready.pop_front() {
                    ready.push_back(next);
                    return next;
                }
            }
            signals.receivers.notified().await;
        }
    }

    /// Records that a partition had no message, so that its task waits for one again.
    pub(super) fn note_empty(&self, group: GroupId) {
        let signals = &self.0.signals;
        let mut ready = signals.ready.lock();
        if let Some(at) = ready.iter().position(|it| *it == group) {
            ready.remove(at);
            debug_assert!(!ready.contains(&group), "a partition is in the ready list only once");
            if !is_injected(Bug::WaitNotRenewed) {
                signals.found_empty[&group].notify_one();
            }
        }
    }

    /// Wakes another receiver if a partition is ready.
    pub(super) fn wake_another(&self) {
        if !self.0.signals.ready.lock().is_empty() {
            self.0.signals.receivers.notify_one();
        }
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        self.wake_another();
    }
}
