//! Counts messages by queue on the leader, where requests are executed, and records what happened to each.
//!
//! The counts grow while this node leads, and last until their queue is deleted or the replica stops. Two readings give a
//! rate; a new leader has its own counts.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::RwLock;
use serde::{Deserialize, Serialize};
use zonemq_queue::command::{Command, Event, Outcome, Reply};
use zonemq_queue::ids::{MessageKey, QueueKey};
use zonemq_queue::message::{ReceivedMessage, SentMessage};
use zonemq_queue::time::{Millis, Seconds};
use zonemq_queue::topics::report::DeliveryReport;

use super::message_events::{EventKind, MessageEvents, Miss};

/// The maximum number of queues with their own counters, of about 300 bytes each. Further queues are counted only in the
/// total, until others are deleted.
const MAX_QUEUES: usize = 100_000;
/// The number of queues that are examined under one lock when deleted ones are dropped. Requests wait for that lock.
const QUEUES_PER_LOCK: usize = 250;

/// Counts of all queues. Clones share them.
#[derive(Clone, Debug, Default)]
pub(crate) struct MessageCounters {
    // The write lock is taken only to add a queue or to drop deleted ones. All other requests take a short read lock.
    queues: Arc<RwLock<BTreeMap<Arc<QueueKey>, Arc<QueueCounters>>>>,
    /// Total of all queues, including deleted ones.
    total: Arc<Counters>,
    /// The recent events of single messages.
    pub(crate) events: MessageEvents,
}

#[derive(Debug)]
struct QueueCounters {
    queue: Arc<QueueKey>,
    counters: Counters,
    /// The time of the last receive, in milliseconds on the leader's clock; 0 if there was none.
    last_receive: AtomicU64,
    /// The number of sends that were acknowledged, but dropped as duplicates.
    duplicates: AtomicU64,
}

// Relaxed ordering is enough, since the counters are independent sums.
#[derive(Debug, Default)]
struct Counters {
    sent: AtomicU64,
    received: AtomicU64,
    deleted: AtomicU64,
}

impl Counters {
    fn counts(&self) -> Counts {
        Counts {
            sent: self.sent.load(Ordering::Relaxed),
            received: self.received.load(Ordering::Relaxed),
            deleted: self.deleted.load(Ordering::Relaxed),
        }
    }
}

/// The numbers of messages that passed through a queue while this node led, since its start.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Counts {
    /// Acknowledged sends and copies from topics, including duplicates that a FIFO queue has dropped.
    pub(crate) sent: u64,
    /// Deliveries. Repeated ones count again.
    pub(crate) received: u64,
    /// Acknowledged deletes.
    pub(crate) deleted: u64,
}

impl Counts {
    pub(crate) fn add(&mut self, other: Counts) {
        self.sent += other.sent;
        self.received += other.received;
        self.deleted += other.deleted;
    }
}

/// A request that is counted once its reply is known.
#[derive(Debug)]
pub(crate) struct CountedRequest {
    queue: CountedQueue,
    details: RequestDetails,
}

#[derive(Debug)]
enum CountedQueue {
    Known(Arc<QueueCounters>),
    /// A queue without counters yet. Boxed to keep the request small, since a queue is new only once.
    New(Box<QueueKey>),
}

/// The details of a request that its events need, but that its reply does not repeat: visibility timeouts and message keys.
#[derive(Debug)]
enum RequestDetails {
    None,
    Received(Seconds),
    Deleted(Box<[MessageKey]>),
    Hidden(Box<[(MessageKey, Seconds)]>),
}

impl MessageCounters {
    /// Prepares the counting of a command, before it is executed. Returns `None` unless it is about the messages of a
    /// client's queue. `default_timeout` looks up a queue's visibility timeout.
    pub(crate) fn request(
        &self,
        command: &Command,
        default_timeout: impl FnOnce(&QueueKey) -> Option<Seconds>,
    ) -> Option<CountedRequest> {
        let (queue, details) = match command {
            Command::SendMessages { queue, .. } | Command::DeleteMessagesById { queue, .. } => {
                (queue, RequestDetails::None)
            }
            Command::ReceiveMessages { queue, visibility_timeout, .. } => {
                let timeout = visibility_timeout.or_else(|| default_timeout(queue));
                (queue, RequestDetails::Received(timeout.unwrap_or(Seconds(0))))
            }
            Command::DeleteMessages { queue, handles } => {
                let keys = handles.iter().map(|handle| handle.message);
                (queue, RequestDetails::Deleted(keys.collect()))
            }
            Command::ChangeMessageVisibilities { queue, changes } => {
                let changes = changes.iter().map(|(handle, to)| (handle.message, *to));
                (queue, RequestDetails::Hidden(changes.collect()))
            }
            _ => return None,
        };
        if queue.is_outbox() {
            // An outbox is the hidden queue of an HTTP subscription, and is not counted.
            return None;
        }
        let queues = self.queues.read();
        let queue = match queues.get(queue) {
            Some(counters) => CountedQueue::Known(counters.clone()),
            None => CountedQueue::New(Box::new(queue.clone())),
        };
        Some(CountedRequest { queue, details })
    }

    pub(crate) fn count(&self, request: CountedRequest, reply: &Reply, now: Millis) {
        let Ok(outcome) = reply else { return };
        let counters = match request.queue {
            CountedQueue::Known(counters) => counters,
            CountedQueue::New(queue) => match self.add_queue(*queue) {
                Some(counters) => counters,
                None => return self.total.count(outcome, &request.details),
            },
        };
        if matches!(request.details, RequestDetails::Received(_)) {
            counters.last_receive.store(now.0, Ordering::Relaxed);
        }
        self.total.count(outcome, &request.details);
        counters.counters.count(outcome, &request.details);
        self.events.record(now, &counters.queue, events_of(outcome, &request.details));
    }

    /// Notes that a receiver of this queue waited until now.
    pub(crate) fn note_receiver(&self, queue: &QueueKey, now: Millis) {
        if let Some(counters) = self.counters(queue) {
            counters.last_receive.store(now.0, Ordering::Relaxed);
        }
    }

    /// Counts the copies from topics and the dropped duplicates among the events of a log entry, and records publishes,
    /// copies and moves in the history of messages. `pending` finds the subscriptions that a report leaves out.
    pub(crate) fn count_applied(
        &self,
        events: &[Event],
        now: Millis,
        pending: impl Fn(&DeliveryReport) -> Vec<(Arc<QueueKey>, Miss)>,
    ) {
        for event in events {
            match event {
                Event::Published { queue, message, original, is_dead_letter } => {
                    let copied =
                        EventKind::Copied { original: *original, copy: *message, is_dead_letter: *is_dead_letter };
                    self.events.record(now, queue, [copied]);
                    // The hidden queues of HTTP subscriptions are not counted.
                    if queue.is_outbox() {
                        continue;
                    }
                    self.total.sent.fetch_add(1, Ordering::Relaxed);
                    if let Some(counters) = self.counters(queue) {
                        counters.counters.sent.fetch_add(1, Ordering::Relaxed);
                    }
                }
                Event::PublishedAgain { original } => self.events.record_duplicate(now, *original),
                Event::FannedOut(report) => self.events.record_report(now, report, pending(report)),
                Event::Deduplicated { queue } => {
                    if let Some(counters) = self.counters(queue) {
                        counters.duplicates.fetch_add(1, Ordering::Relaxed);
                    }
                }
                Event::Moved(moved) => {
                    let kind = EventKind::Moved(Box::new(moved.clone()));
                    self.events.record(now, &moved.from, [kind]);
                }
                _ => {}
            }
        }
    }

    fn counters(&self, queue: &QueueKey) -> Option<Arc<QueueCounters>> {
        let queues = self.queues.read();
        let known = queues.get(queue).cloned();
        drop(queues);
        known.or_else(|| self.add_queue(queue.clone()))
    }

    fn add_queue(&self, queue: QueueKey) -> Option<Arc<QueueCounters>> {
        let mut queues = self.queues.write();
        if queues.len() >= MAX_QUEUES && !queues.contains_key(&queue) {
            return None;
        }
        let queue = Arc::new(queue);
        let new = || {
            Arc::new(QueueCounters {
                queue: Arc::clone(&queue),
                counters: Counters::default(),
                last_receive: AtomicU64::new(0),
                duplicates: AtomicU64::new(0),
            })
        };
        let counters = queues.entry(Arc::clone(&queue)).or_insert_with(new);
        Some(Arc::clone(counters))
    }

    /// When a receiver last asked this queue for messages, as far as this node knows.
    pub(crate) fn last_receive(&self, queue: &QueueKey) -> Option<Millis> {
        let queues = self.queues.read();
        let last = queues.get(queue)?.last_receive.load(Ordering::Relaxed);
        (last > 0).then_some(Millis(last))
    }

    pub(crate) fn counts(&self, queue: &QueueKey) -> Counts {
        let queues = self.queues.read();
        let counters = queues.get(queue);
        counters.map_or(Counts::default(), |it| it.counters.counts())
    }

    pub(crate) fn duplicates(&self, queue: &QueueKey) -> u64 {
        let queues = self.queues.read();
        queues.get(queue).map_or(0, |it| it.duplicates.load(Ordering::Relaxed))
    }

    pub(crate) fn total(&self) -> Counts {
        self.total.counts()
    }

    /// Drops the counts of all queues except these.
    pub(crate) fn retain_queues<'q>(&self, queues: impl IntoIterator<Item = &'q QueueKey>) {
        let existing: BTreeSet<&QueueKey> = queues.into_iter().collect();
        let mut after = Bound::Unbounded;
        loop {
            let counted = self.queues.read();
            let chunk = counted.range((after, Bound::Unbounded));
            let chunk = chunk.take(QUEUES_PER_LOCK);
            let chunk: Vec<Arc<QueueKey>> = chunk.map(|(queue, _)| Arc::clone(queue)).collect();
            drop(counted);
            let is_deleted = |queue: &&Arc<QueueKey>| !existing.contains(&***queue);
            let deleted_queues: Vec<&Arc<QueueKey>> = chunk.iter().filter(is_deleted).collect();
            if !deleted_queues.is_empty() {
                let mut counted = self.queues.write();
                for queue in deleted_queues {
                    counted.remove(queue);
                }
            }
            let Some(last) = chunk.into_iter().nth(QUEUES_PER_LOCK - 1) else {
                return;
            };
            after = Bound::Excluded(last);
        }
    }
}

impl Counters {
    fn count(&self, outcome: &Outcome, details: &RequestDetails) {
        let (counter, count) = match (outcome, details) {
            (Outcome::Sent(each), _) => (&self.sent, each.iter().flatten().count()),
            (Outcome::Received(messages), _) => (&self.received, messages.len()),
            (Outcome::Notified(messages), _) => (&self.received, messages.len()),
            (Outcome::Each(each), RequestDetails::Deleted(_)) => (&self.deleted, each.iter().flatten().count()),
            (Outcome::DeletedById(ids), _) => (&self.deleted, ids.len()),
            _ => return,
        };
        counter.fetch_add(count as u64, Ordering::Relaxed);
    }
}

/// Derives the events of single messages from a request and its reply.
fn events_of(outcome: &Outcome, details: &RequestDetails) -> Vec<EventKind> {
    let sent = |message: &SentMessage| EventKind::Sent(message.id);
    let received = |message: &ReceivedMessage| EventKind::Received {
        message: message.id,
        key: message.receipt_handle.message,
        receive_count: message.receive_count,
        timeout: match details {
            RequestDetails::Received(timeout) => *timeout,
            _ => Seconds(0),
        },
    };
    match (outcome, details) {
        (Outcome::Sent(each), _) => each.iter().flatten().map(sent).collect(),
        (Outcome::Received(messages), _) => messages.iter().map(received).collect(),
        (Outcome::Notified(each), _) => each.iter().map(|it| received(&it.message)).collect(),
        (Outcome::Each(each), RequestDetails::Deleted(keys)) => {
            let deleted = each.iter().zip(keys).filter(|(result, _)| result.is_ok());
            deleted.map(|(_, key)| EventKind::Deleted(*key)).collect()
        }
        (Outcome::Each(each), RequestDetails::Hidden(changes)) => {
            let hidden = each.iter().zip(changes).filter(|(result, _)| result.is_ok());
            let hidden = hidden.map(|(_, (key, timeout))| EventKind::Hidden { key: *key, timeout: *timeout });
            hidden.collect()
        }
        (Outcome::DeletedById(ids), _) => ids.iter().copied().map(EventKind::DeletedById).collect(),
        _ => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use zonemq_queue::command::CommandError;
    use zonemq_queue::ids::{MessageId, SubscriptionId, TopicKey};
    use zonemq_queue::testing::queue_key;

    use super::*;

    fn deletes(name: &str) -> Command {
        Command::DeleteMessages { queue: queue_key(name), handles: Vec::new() }
    }

    fn count(message_counters: &MessageCounters, name: &str, reply: &Reply) {
        let request = message_counters.request(&deletes(name), |_| None).unwrap();
        message_counters.count(request, reply, Millis(1));
    }

    fn deleted(count: u64) -> Counts {
        Counts { deleted: count, ..Counts::default() }
    }

    #[test]
    fn acknowledged_messages_are_counted_by_queue() {
        let message_counters = MessageCounters::default();
        let some = Ok(Outcome::Each(vec![Ok(()), Err(CommandError::StorageFull), Ok(())]));
        count(&message_counters, "a", &some);
        count(&message_counters, "a", &some);
        count(&message_counters, "a", &Err(CommandError::StorageFull));
        count(&message_counters, "b", &Ok(Outcome::Received(Vec::new())));
        assert_eq!(message_counters.counts(&queue_key("a")), deleted(4));
        assert_eq!(message_counters.counts(&queue_key("b")), Counts::default());
        let look = Command::GetQueueUrl { queue: queue_key("a") };
        assert!(message_counters.request(&look, |_| None).is_none(), "nothing moves");
    }

    #[test]
    fn messages_from_topics_count_as_sent_in_queue_metrics() {
        let message_counters = MessageCounters::default();
        let outbox = QueueKey::outbox(
            &TopicKey { account: "000000000000".to_owned(), region: "us-east-1".to_owned(), name: "t".to_owned() },
            SubscriptionId(1),
        );
        let published = |queue: &QueueKey| Event::Published {
            queue: Arc::new(queue.clone()),
            message: MessageId(1),
            original: MessageId(2),
            is_dead_letter: false,
        };
        let events = [&queue_key("a"), &outbox, &queue_key("b"), &queue_key("a")].map(published);
        message_counters.count_applied(&events, Millis(1), |_| Vec::new());
        let sent = |queue: &QueueKey| message_counters.counts(queue).sent;
        assert_eq!([&queue_key("a"), &queue_key("b"), &outbox].map(sent), [2, 1, 0]);
    }

    #[test]
    fn counters_of_deleted_queues_are_evicted() {
        let message_counters = MessageCounters::default();
        let one = Ok(Outcome::Each(vec![Ok(())]));
        for number in 0..MAX_QUEUES {
            count(&message_counters, &format!("q{number}"), &one);
        }
        count(&message_counters, "late", &one);
        count(&message_counters, "q0", &one);
        assert_eq!(message_counters.counts(&queue_key("late")), Counts::default());
        assert_eq!(message_counters.counts(&queue_key("q0")), deleted(2));
        message_counters.retain_queues(&[queue_key("q0"), queue_key("late")]);
        count(&message_counters, "late", &one);
        assert_eq!(message_counters.counts(&queue_key("late")), deleted(1));
        assert_eq!(message_counters.counts(&queue_key("q0")), deleted(2));
        assert_eq!(message_counters.counts(&queue_key("q1")), Counts::default());
    }
}
