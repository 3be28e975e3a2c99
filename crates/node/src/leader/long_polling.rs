//! The lists of receivers that wait at the leader, without a log entry. For each message that becomes visible, by a
//! send or at the end of a delay or visibility timeout, one receiver is woken.
//!
//! Each queue has a first-come, first-served list. A wake-up is only a hint, and must never be lost: a receiver that
//! leaves passes it on, and an alarm soon wakes another receiver if the message is still there. A receiver that finds
//! nothing returns to its old position.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use tokio::sync::{Notify, mpsc, oneshot};
use tokio::time::Instant;
use zonemq_queue::command::Event;
use zonemq_queue::ids::QueueKey;
use zonemq_queue::state::Readiness;
use zonemq_queue::time::Millis;
use zonemq_raft::{EntryEvents, PendingReply, QueueTime};
use zonemq_requests::Lease;

use super::alarms::Alarms;
use super::announcements::Announcements;
use super::protocol::LongPoll;

/// The longest sleep between checks of the alarms. Alarms are in queue time, which unlike timers runs on while the
/// machine sleeps.
const MAX_SLEEP: Duration = Duration::from_secs(1);
/// The granularity of the alarm that wakes another receiver after a wake-up: see [`Waiters::wake_another_soon`].
const WAKE_NEXT_MILLIS: u64 = 100;

/// Waiting receivers by queue. Clones share them.
#[derive(Clone, Debug, Default)]
pub(crate) struct Waiters {
    shared: Arc<Shared>,
    pub(super) announcements: Announcements,
}

#[derive(Debug, Default)]
struct Shared {
    lists: Mutex<WaitLists>,
    /// Notified when the earliest alarm may have changed.
    alarms_changed: Notify,
}

#[derive(Debug, Default)]
struct WaitLists {
    by_queue: BTreeMap<QueueKey, VecDeque<Position>>,
    alarms: Alarms,
    next_number: u64,
}

/// A waiting long poll whose receive the leader may propose in the same entry as a send.
#[derive(Debug)]
pub(crate) struct Offer {
    pub(crate) poll: LongPoll,
    pub(crate) deadline: Instant,
    pub(crate) lease: Option<Lease>,
}

/// The result of a wake-up: the pending reply if the receive was proposed with a send, and otherwise `None`.
pub(crate) type Wakeup = Option<PendingReply>;

#[derive(Debug)]
struct Position {
    number: u64,
    /// `None` if the receiver's node sends the receive itself: for a spread queue, or before rules version 11.
    offer: Option<Arc<Offer>>,
    wake: oneshot::Sender<Wakeup>,
}

impl WaitLists {
    /// Wakes the receivers that have waited longest.
    fn wake(&mut self, queue: &QueueKey, mut count: u64) {
        let Some(list) = self.by_queue.get_mut(queue) else {
            return;
        };
        while count > 0 {
            let Some(position) = list.pop_front() else {
                break;
            };
            // A receiver that has just disconnected does not count.
            if position.wake.send(None).is_ok() {
                count -= 1;
            }
        }
        if list.is_empty() {
            self.by_queue.remove(queue);
        }
    }

    fn wake_all(&mut self) {
        for position in std::mem::take(&mut self.by_queue).into_values().flatten() {
            let _ = position.wake.send(None);
        }
        self.alarms = Alarms::default();
    }

    /// Sets the alarm of a queue that has waiting receivers. Returns whether it is the earliest alarm now.
    fn set_alarm(&mut self, at: Millis, queue: &QueueKey) -> bool {
        self.by_queue.contains_key(queue) && self.alarms.set(at, queue)
    }

    /// Adds a receiver to a queue's list, behind those with smaller numbers. Numbers are given in the order of arrival.
    fn insert(&mut self, queue: &QueueKey, number: u64, offer: Option<Arc<Offer>>) -> oneshot::Receiver<Wakeup> {
        let (wake, woken) = oneshot::channel();
        let list = self.by_queue.entry(queue.clone()).or_default();
        let at = list.partition_point(|position| position.number < number);
        debug_assert!(list.get(at).is_none_or(|next| next.number > number), "a receiver is in its list only once");
        list.insert(at, Position { number, offer, wake });
        woken
    }

    fn remove(&mut self, queue: &QueueKey, number: u64) {
        let Some(list) = self.by_queue.get_mut(queue) else {
            return;
        };
        if let Ok(at) = list.binary_search_by_key(&number, |position| position.number) {
            list.remove(at);
        }
        if list.is_empty() {
            self.by_queue.remove(queue);
        }
    }

    fn take_event(&mut self, event: Event) {
        match event {
            Event::Visible { queue, count } => self.wake(&queue, count),
            Event::VisibleAt { queue, stamp } => {
                self.set_alarm(stamp, &queue);
            }
            // Wake all receivers, so that they find out that the queue is gone or spread.
            Event::QueueDeleted { queue } | Event::QueueSpread { queue } => {
                self.wake(&queue, u64::MAX);
                self.alarms.remove(&queue);
            }
            Event::ClockAdvanced => self.wake_all(),
            Event::Published { .. }
            | Event::PublishedAgain { .. }
            | Event::Moved(_)
            | Event::FannedOut(_)
            | Event::Appended { .. }
            | Event::Deduplicated { .. }
            | Event::Dropped { .. } => {}
        }
    }
}

impl Waiters {
    fn locked(&self) -> MutexGuard<'_, WaitLists> {
        self.shared.lists.lock()
    }

    /// Adds a receiver at the end of a queue's list.
    pub(crate) fn join(&self, queue: &QueueKey, offer: Option<Arc<Offer>>) -> Waiter {
        let mut lists = self.locked();
        let number = lists.next_number;
        lists.next_number += 1;
        let woken = lists.insert(queue, number, offer.clone());
        Waiter { waiters: self.clone(), queue: queue.clone(), number, offer, woken: Some(woken) }
    }

    /// Takes the receiver that has waited longest off the list, if it has an offer. Dropping the sender wakes it.
    pub(crate) fn take_first(&self, queue: &QueueKey) -> Option<(Arc<Offer>, oneshot::Sender<Wakeup>)> {
        let mut lists = self.locked();
        let list = lists.by_queue.get_mut(queue)?;
        debug_assert!(!list.is_empty(), "a list is removed with its last receiver");
        let offer = list.front()?.offer.clone()?;
        let wake = list.pop_front()?.wake;
        if list.is_empty() {
            lists.by_queue.remove(queue);
        }
        Some((offer, wake))
    }

    /// Whether no receiver waits at any queue.
    pub(crate) fn is_empty(&self) -> bool {
        self.locked().by_queue.is_empty()
    }

    /// Wakes up to `count` receivers of the queue.
    pub(crate) fn wake(&self, queue: &QueueKey, count: u64) {
        self.locked().wake(queue, count);
    }

    /// Wakes a receiver of the queue at this time, if one waits now and there is a message then.
    pub(crate) fn wake_at(&self, at: Millis, queue: &QueueKey) {
        if self.locked().set_alarm(at, queue) {
            self.shared.alarms_changed.notify_one();
        }
    }

    /// Sets an alarm for 100 to 200 ms from now. A woken receiver may disconnect before it receives, and the alarm then
    /// wakes the next one.
    pub(super) fn wake_another_soon(&self, now: Millis, queue: &QueueKey) {
        // Rounded, so that many queues share one timer.
        self.wake_at(Millis((now.0 / WAKE_NEXT_MILLIS + 2) * WAKE_NEXT_MILLIS), queue);
    }

    /// Wakes a receiver of each queue whose alarm is due, and sets the next alarms. Receivers cannot be relied on to
    /// set them, because they may disconnect.
    fn fire_alarms(&self, now: Millis, readiness: impl Fn(&QueueKey) -> Readiness) {
        // Release the lock before reading the state: other tasks lock the lists while they read the state.
        let due = self.locked().alarms.take_due(now);
        for queue in &due {
            match readiness(queue) {
                Readiness::Now | Readiness::NoQueue => {
                    self.wake(queue, 1);
                    self.wake_another_soon(now, queue);
                }
                Readiness::At(at) => self.wake_at(at, queue),
                Readiness::Empty => {}
            }
        }
    }

    /// Number of waiting receivers by queue.
    pub(crate) fn by_queue(&self) -> BTreeMap<QueueKey, usize> {
        let lists = self.locked();
        let lists = lists.by_queue.iter();
        lists.map(|(queue, list)| (queue.clone(), list.len())).collect()
    }

    /// Number of receivers that wait for messages of this queue.
    pub(crate) fn at(&self, queue: &QueueKey) -> usize {
        self.locked().by_queue.get(queue).map_or(0, VecDeque::len)
    }

    /// Number of waiting receivers.
    pub(crate) fn count(&self) -> usize {
        self.locked().by_queue.values().map(VecDeque::len).sum()
    }

    /// Wakes receivers as batches are applied and as time passes, until `events` closes.
    pub(crate) async fn run(
        self,
        time: QueueTime,
        mut events: mpsc::Receiver<EntryEvents>,
        on_batch: impl Fn(&mut EntryEvents),
        readiness: impl Fn(&QueueKey) -> Readiness,
    ) {
        loop {
            let next = self.locked().alarms.earliest();
            let alarm = async {
                match next {
                    Some(at) => {
                        let left = Duration::from_millis(at.millis_since(time.now()));
                        tokio::time::sleep(left.min(MAX_SLEEP)).await;
                    }
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                batch = events.recv() => match batch {
                    Some(mut batch) => {
                        on_batch(&mut batch);
                        let mut lists = self.locked();
                        for event in batch.events {
                            lists.take_event(event);
                        }
                    }
                    None => return,
                },
                () = alarm => self.fire_alarms(time.now(), &readiness),
                () = self.shared.alarms_changed.notified() => {}
            }
        }
    }
}

/// The position of a waiting receiver. Dropping it removes the receiver, and passes a wake-up that came too late to
/// the next one.
#[derive(Debug)]
pub(crate) struct Waiter {
    waiters: Waiters,
    queue: QueueKey,
    number: u64,
    offer: Option<Arc<Offer>>,
    woken: Option<oneshot::Receiver<Wakeup>>,
}

impl Waiter {
    /// Resolves when there may be a message. The receiver has left its position then.
    pub(crate) async fn woken(&mut self) -> Wakeup {
        // An error means that the sender was dropped: check again as well.
        let wakeup = self.woken.as_mut()?.await.ok().flatten();
        self.woken = None;
        wakeup
    }

    /// Leaves the list, so that no send can propose the receive any more. Returns the pending reply if a send has just
    /// proposed it.
    pub(crate) fn leave(&mut self) -> Wakeup {
        let mut woken = self.woken.take()?;
        woken.close();
        let Ok(wakeup) = woken.try_recv() else {
            self.waiters.locked().remove(&self.queue, self.number);
            return None;
        };
        wakeup
    }

    /// Returns to the previous position, if there was no message after all.
    pub(crate) fn rejoin(&mut self) {
        self.woken = Some(self.waiters.locked().insert(&self.queue, self.number, self.offer.clone()));
    }
}

impl Drop for Waiter {
    fn drop(&mut self) {
        let Some(mut woken) = self.woken.take() else {
            return;
        };
        let mut lists = self.waiters.locked();
        if woken.try_recv().is_ok() {
            lists.wake(&self.queue, 1);
            return;
        }
        lists.remove(&self.queue, self.number);
    }
}

#[cfg(test)]
mod tests {
    use zonemq_queue::testing::queue_key;

    use super::*;

    fn is_woken(waiter: &mut Waiter) -> bool {
        waiter.woken.as_mut().is_some_and(|woken| woken.try_recv().is_ok())
    }

    #[test]
    fn one_visible_message_wakes_the_oldest_long_poll() {
        let waiters = Waiters::default();
        let mut first = waiters.join(&queue_key("a"), None);
        let mut second = waiters.join(&queue_key("a"), None);
        let mut other = waiters.join(&queue_key("b"), None);
        waiters.wake(&queue_key("a"), 1);
        assert!(is_woken(&mut first));
        assert!(!is_woken(&mut second));
        assert!(!is_woken(&mut other));
    }

    #[test]
    fn long_poll_canceled_after_its_wakeup_wakes_the_next_one() {
        let waiters = Waiters::default();
        let first = waiters.join(&queue_key("a"), None);
        let mut second = waiters.join(&queue_key("a"), None);
        waiters.wake(&queue_key("a"), 1);
        drop(first);
        assert!(is_woken(&mut second));
    }

    #[tokio::test]
    async fn long_poll_that_is_woken_without_a_message_keeps_its_position() {
        let waiters = Waiters::default();
        let mut first = waiters.join(&queue_key("a"), None);
        let mut second = waiters.join(&queue_key("a"), None);
        waiters.wake(&queue_key("a"), 1);
        first.woken().await;
        first.rejoin();
        waiters.wake(&queue_key("a"), 1);
        assert!(is_woken(&mut first));
        assert!(!is_woken(&mut second));
    }

    #[test]
    fn long_polls_keep_their_order_when_others_are_canceled() {
        let waiters = Waiters::default();
        let mut list: Vec<Waiter> = (0..5).map(|_| waiters.join(&queue_key("a"), None)).collect();
        drop(list.remove(4));
        drop(list.remove(2));
        drop(list.remove(0));
        waiters.wake(&queue_key("a"), 1);
        assert!(is_woken(&mut list[0]));
        assert!(!is_woken(&mut list[1]));
    }

    #[test]
    fn empty_long_poll_wait_list_is_removed() {
        let waiters = Waiters::default();
        let first = waiters.join(&queue_key("a"), None);
        assert_eq!(waiters.count(), 1);
        drop(first);
        assert_eq!(waiters.count(), 0);
        assert!(waiters.locked().by_queue.is_empty());
    }

    #[test]
    fn timer_wakes_one_long_poll_when_it_is_due() {
        let waiters = Waiters::default();
        let mut first = waiters.join(&queue_key("a"), None);
        let mut second = waiters.join(&queue_key("a"), None);
        waiters.wake_at(Millis(10), &queue_key("a"));
        waiters.fire_alarms(Millis(9), |_| Readiness::Now);
        assert!(!is_woken(&mut first));
        waiters.fire_alarms(Millis(10), |_| Readiness::Now);
        assert!(is_woken(&mut first));
        assert!(!is_woken(&mut second));
    }

    #[test]
    fn deleting_the_queue_or_advancing_the_clock_wakes_all_long_polls() {
        let waiters = Waiters::default();
        let mut first = waiters.join(&queue_key("a"), None);
        let mut second = waiters.join(&queue_key("b"), None);
        waiters.locked().take_event(Event::QueueDeleted { queue: queue_key("a") });
        assert!(is_woken(&mut first));
        assert!(!is_woken(&mut second));
        waiters.locked().take_event(Event::ClockAdvanced);
        assert!(is_woken(&mut second));
    }

    #[test]
    fn alarms_continue_past_deleted_messages_and_leaving_receivers_until_the_queue_is_deleted() {
        let waiters = Waiters::default();
        let queue = queue_key("a");
        let [mut first, mut second, _third] = [(); 3].map(|()| waiters.join(&queue, None));
        let next = || waiters.locked().alarms.earliest();
        waiters.wake_at(Millis(10), &queue);
        waiters.fire_alarms(Millis(10), |_| Readiness::At(Millis(20)));
        assert_eq!((waiters.count(), next()), (3, Some(Millis(20))));
        waiters.fire_alarms(Millis(20), |_| Readiness::Now);
        first.leave();
        waiters.fire_alarms(Millis(2 * WAKE_NEXT_MILLIS), |_| Readiness::Now);
        assert!(is_woken(&mut second) && next().is_some());
        waiters.locked().take_event(Event::QueueDeleted { queue });
        assert_eq!(next(), None);
    }
}
