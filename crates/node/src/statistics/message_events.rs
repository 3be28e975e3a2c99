//! The recent events of single messages, as the leader saw them, for `zonemq trace` and the console.
//!
//! The events are kept in a ring buffer in memory for about an hour, and for less under load. Each node has only the
//! events of the time in which it led, so the history of a message is complete only with those of all nodes.
//!
//! While a backlog grows, nearly all events are sends. So consecutive sends to one queue in one millisecond are stored as a
//! *run*, in which each takes 16 bytes instead of 64.

use std::collections::VecDeque;
use std::sync::Arc;

use axum::http::StatusCode;
use parking_lot::Mutex;
use zonemq_queue::command::Moved;
use zonemq_queue::ids::{MessageId, MessageKey, QueueKey, TopicKey};
use zonemq_queue::time::{Millis, Seconds};
use zonemq_queue::topics::report::{CopyResult, DeliveryReport, Rejection};

use super::endpoint_events::{AttemptEnd, GiveUpCause};
use super::reasons::Reasons;

/// The age after which an event is dropped, even if the buffer has room.
const RETENTION_MILLIS: u64 = 3_600_000;
/// The capacity of the buffer. An event takes up to 64 bytes, so this is 16 MB at most.
const MAX_EVENTS: usize = 250_000;
/// The number of events that a search reads under one lock. No request can record an event meanwhile.
const EVENTS_PER_LOCK: usize = 10_000;
/// The most sends in one run. A run is dropped as a whole, so it must be small beside the smallest buffer.
const MAX_RUN: usize = 64;

/// Events of all messages. Clones share them.
#[derive(Clone, Debug, Default)]
pub(crate) struct MessageEvents(Arc<Mutex<Buffer>>);

#[derive(Debug, Default)]
struct Buffer {
    entries: VecDeque<Entry>,
    /// The number of events in `entries`.
    events: usize,
    /// The capacity that the memory budget allows, at most [`MAX_EVENTS`]. `None` until it is set.
    limit: Option<usize>,
    /// The number of entries that were dropped from the front, and so the position of the first one among all entries.
    dropped: usize,
    /// The time of the last dropped event.
    since: Option<Millis>,
    reasons: Reasons,
}

#[derive(Debug)]
enum Entry {
    Single(MessageEvent),
    Run { at: Millis, queue: Option<Arc<QueueKey>>, sent: Vec<MessageId> },
}

/// Something that happened to a message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct MessageEvent {
    /// The time of the event, on the leader's clock.
    pub(crate) at: Millis,
    /// The queue that held the message, or that of the subscriber. `None` for a publish.
    pub(crate) queue: Option<Arc<QueueKey>>,
    pub(crate) kind: EventKind,
}

/// The kind of an event. Deletes and changes of visibility name a message only by the key in its receipt handle, which the
/// preceding `Received` event links to its id.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum EventKind {
    /// The message is committed. Recorded again if a duplicate was dropped.
    Sent(MessageId),
    /// A message was published to a topic. The `NotCopied` events of its subscribers follow directly, except for those that
    /// another group refuses later.
    Published {
        message: MessageId,
        topic: Arc<TopicKey>,
        subscriptions: u32,
        /// Whether a copy is in a queue, or on its way to one.
        is_taken: bool,
    },
    /// A FIFO topic has dropped a duplicate of this message.
    PublishedAgain(MessageId),
    NotCopied {
        original: MessageId,
        why: Miss,
    },
    /// A topic has added a copy of a published message.
    Copied {
        original: MessageId,
        copy: MessageId,
        /// Whether the copy is in the dead-letter queue of its subscription.
        is_dead_letter: bool,
    },
    /// A request that has offered a published message to the endpoint of an outbox has ended.
    Attempted {
        original: MessageId,
        /// The receive count of the copy in the outbox.
        number: u32,
        status: Option<StatusCode>,
        /// Why there is no status. Under load, the explanation may be missing.
        failure: Option<Arc<str>>,
        end: AttemptEnd,
    },
    /// A message that an endpoint will not get was sent to the dead-letter queue of its subscription, with a new id.
    DeadLettered {
        original: MessageId,
        letter: MessageId,
        to: Arc<QueueKey>,
        cause: GiveUpCause,
    },
    /// A message that an endpoint will not get was dropped.
    Dropped {
        original: MessageId,
        cause: GiveUpCause,
        /// Whether the subscription has a dead-letter queue, which has rejected the message.
        is_rejected: bool,
    },
    Received {
        message: MessageId,
        key: MessageKey,
        receive_count: u32,
        /// The visibility timeout of this receive.
        timeout: Seconds,
    },
    /// The visibility timeout was changed to `timeout` from now on. With zero, the message is visible again.
    Hidden {
        key: MessageKey,
        timeout: Seconds,
    },
    Deleted(MessageKey),
    /// An operator has deleted the message.
    DeletedById(MessageId),
    Moved(Box<Moved>),
}

/// Why a subscriber has not received a copy of a published message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Miss {
    /// The subscription's filter policy has rejected the message. Under load, the explanation may be missing.
    Filtered(Option<Arc<str>>),
    Rejected(Rejection),
    /// The FIFO queue has dropped the copy as a duplicate.
    Duplicate,
    /// The endpoint has not confirmed its subscription.
    NotConfirmed,
    /// The endpoint is an e-mail address.
    Email,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct MessageHistory {
    /// The events of the message, oldest first.
    pub(crate) events: Vec<MessageEvent>,
    /// The time from which events are known. `None` if no event was dropped.
    pub(crate) since: Option<Millis>,
}

impl MessageEvents {
    pub(crate) fn record(&self, at: Millis, queue: &Arc<QueueKey>, kinds: impl IntoIterator<Item = EventKind>) {
        let mut buffer = self.0.lock();
        let max_events = buffer.limit.unwrap_or(MAX_EVENTS);
        for kind in kinds {
            let queue = Some(Arc::clone(queue));
            buffer.push(MessageEvent { at, queue, kind }, max_events);
        }
    }

    /// Returns the interned copy of an explanation, for an event. Returns `None` if too many are requested.
    pub(crate) fn explanation(&self, at: Millis, why: &str) -> Option<Arc<str>> {
        self.0.lock().reasons.explain(at, &why)
    }

    /// Records that a FIFO topic has dropped a duplicate of a message.
    pub(crate) fn record_duplicate(&self, at: Millis, original: MessageId) {
        let mut buffer = self.0.lock();
        let queue = None;
        let kind = EventKind::PublishedAgain(original);
        let max_events = buffer.limit.unwrap_or(MAX_EVENTS);
        buffer.push(MessageEvent { at, queue, kind }, max_events);
    }

    /// Records a publish, and the subscribers that get no copy of it. A report leaves out the subscriptions that are
    /// `pending`, which are given by their outboxes.
    pub(crate) fn record_report(&self, at: Millis, report: &DeliveryReport, pending: Vec<(Arc<QueueKey>, Miss)>) {
        let message = report.message;
        let results = report.results.iter().map(|(_, it)| it);
        let mut buffer = self.0.lock();
        let max_events = buffer.limit.unwrap_or(MAX_EVENTS);
        if let Some(publish) = &report.published {
            let is_lost =
                |it: &&_| matches!(it, CopyResult::Filtered(_) | CopyResult::Duplicate(_) | CopyResult::Dropped);
            let kind = EventKind::Published {
                message,
                topic: Arc::clone(&report.topic),
                subscriptions: u32::try_from(publish.subscriptions).unwrap_or(u32::MAX),
                is_taken: results.filter(is_lost).count() < publish.subscriptions,
            };
            let queue = None;
            buffer.push(MessageEvent { at, queue, kind }, max_events);
        }
        for (queue, why) in pending {
            let original = message;
            let queue = Some(queue);
            let kind = EventKind::NotCopied { original, why };
            buffer.push(MessageEvent { at, queue, kind }, max_events);
        }
        for (id, result) in &report.results {
            let (queue, why) = match result {
                CopyResult::Filtered(by) => {
                    let why = report.published.as_ref().and_then(|it| it.omissions.get(id));
                    let reason = why.and_then(|why| buffer.reasons.explain(at, why));
                    (&by.queue, Miss::Filtered(reason))
                }
                CopyResult::Rejected(queue, why) => (queue, Miss::Rejected(*why)),
                CopyResult::Duplicate(queue) => (queue, Miss::Duplicate),
                _ => continue,
            };
            let original = message;
            let queue = Some(Arc::clone(queue));
            let kind = EventKind::NotCopied { original, why };
            buffer.push(MessageEvent { at, queue, kind }, max_events);
        }
    }

    /// Limits the number of events so that they fit into `bytes`, even if the buffer's capacity has just doubled.
    pub(crate) fn limit_to(&self, bytes: usize) {
        let max_events = (bytes / 2 / size_of::<Entry>()).next_power_of_two();
        self.0.lock().limit = Some(max_events.min(MAX_EVENTS));
    }

    /// Frees the events that are too old. On a node that is idle or no longer leads, no new events would push them out.
    pub(crate) fn expire(&self, now: Millis) {
        let mut buffer = self.0.lock();
        buffer.make_room(now, usize::MAX);
        if buffer.entries.len() < buffer.entries.capacity() / 4 {
            buffer.entries.shrink_to_fit();
        }
    }

    /// The recorded events of the message with this id.
    pub(crate) fn of(&self, id: MessageId) -> MessageHistory {
        let mut events = Vec::new();
        // The queue and key under which the message was last received. Later deletes name only these.
        let mut location = None;
        // For the dead letter of a subscription: the published message, whose rejection is the reason.
        let mut rejected = None;
        let since = self.for_each(|event| {
            if event.is_about(id, location.as_ref()) {
                match &event.kind {
                    EventKind::Received { key, .. } => {
                        location = event.queue.clone().map(|queue| (queue, *key));
                    }
                    EventKind::Copied { original, is_dead_letter: true, .. } => rejected = Some(*original),
                    _ => {}
                }
                events.push(event.clone());
            } else if let EventKind::NotCopied { original, why: Miss::Rejected(_) } = &event.kind
                && rejected == Some(*original)
            {
                events.push(event.clone());
            }
        });
        MessageHistory { events, since }
    }

    /// Reads the events in order, without those that are dropped before the search reaches them. Returns the time of the
    /// last dropped event.
    pub(crate) fn for_each(&self, mut read: impl FnMut(&MessageEvent)) -> Option<Millis> {
        let mut next = 0;
        loop {
            let buffer = self.0.lock();
            next = next.max(buffer.dropped);
            let mut events = 0;
            while events < EVENTS_PER_LOCK {
                let Some(entry) = buffer.entries.get(next - buffer.dropped) else {
                    return buffer.since;
                };
                entry.for_each(&mut read);
                events += entry.events();
                next += 1;
            }
        }
    }
}

impl MessageEvent {
    fn is_about(&self, id: MessageId, location: Option<&(Arc<QueueKey>, MessageKey)>) -> bool {
        match &self.kind {
            EventKind::Sent(message)
            | EventKind::DeletedById(message)
            | EventKind::PublishedAgain(message)
            | EventKind::Published { message, .. }
            | EventKind::NotCopied { original: message, .. }
            | EventKind::Attempted { original: message, .. }
            | EventKind::Dropped { original: message, .. }
            | EventKind::Received { message, .. } => *message == id,
            EventKind::Copied { original, copy, .. } | EventKind::DeadLettered { original, letter: copy, .. } => {
                *original == id || *copy == id
            }
            EventKind::Moved(moved) => moved.message == id || moved.now == id,
            EventKind::Hidden { key, .. } | EventKind::Deleted(key) => {
                location.is_some_and(|(queue, known)| known == key && Some(queue) == self.queue.as_ref())
            }
        }
    }
}

impl Entry {
    fn at(&self) -> Millis {
        match self {
            Entry::Single(MessageEvent { at, .. }) | Entry::Run { at, .. } => *at,
        }
    }

    fn events(&self) -> usize {
        match self {
            Entry::Single(_) => 1,
            Entry::Run { sent, .. } => sent.len(),
        }
    }

    fn for_each(&self, read: &mut impl FnMut(&MessageEvent)) {
        match self {
            Entry::Single(event) => read(event),
            Entry::Run { at, queue, sent } => {
                for id in sent {
                    read(&MessageEvent { at: *at, queue: queue.clone(), kind: EventKind::Sent(*id) });
                }
            }
        }
    }

    /// Adds a send that continues this entry. Returns whether the event is such a send.
    fn extend(&mut self, event: &MessageEvent) -> bool {
        let EventKind::Sent(id) = event.kind else {
            return false;
        };
        let continues = |at: &Millis, queue: &Option<Arc<QueueKey>>| *at == event.at && *queue == event.queue;
        match self {
            Entry::Single(MessageEvent { at, queue, kind: EventKind::Sent(first) }) if continues(at, queue) => {
                *self = Entry::Run { at: *at, queue: queue.take(), sent: vec![*first, id] };
            }
            Entry::Run { at, queue, sent } if continues(at, queue) && sent.len() < MAX_RUN => sent.push(id),
            _ => return false,
        }
        true
    }
}

impl Buffer {
    fn push(&mut self, event: MessageEvent, max_events: usize) {
        self.make_room(event.at, max_events);
        self.events += 1;
        if !self.entries.back_mut().is_some_and(|last| last.extend(&event)) {
            self.entries.push_back(Entry::Single(event));
        }
    }

    /// Drops old events, and further ones until there are fewer than `max_events`.
    fn make_room(&mut self, now: Millis, max_events: usize) {
        while let Some(first) = self.entries.front()
            && (self.events >= max_events || now.millis_since(first.at()) > RETENTION_MILLIS)
        {
            self.events -= first.events();
            self.since = Some(first.at());
            self.dropped += 1;
            self.entries.pop_front();
        }
    }
}

#[cfg(test)]
mod tests {
    use zonemq_queue::testing::queue_key;

    use super::*;

    const ID: MessageId = MessageId(7);
    const KEY: MessageKey = MessageKey(3);

    fn queue(name: &str) -> Arc<QueueKey> {
        Arc::new(queue_key(name))
    }

    fn received(message: MessageId, key: MessageKey) -> EventKind {
        EventKind::Received { message, key, receive_count: 1, timeout: Seconds(30) }
    }

    #[test]
    fn the_history_of_a_message_includes_requests_that_name_it_by_its_handle() {
        let events = MessageEvents::default();
        let orders = queue("orders");
        let other = queue("other");
        events.record(Millis(10), &orders, [EventKind::Sent(ID), EventKind::Sent(MessageId(8))]);
        events.record(Millis(20), &other, [received(MessageId(9), KEY)]);
        events.record(Millis(30), &orders, [received(ID, KEY)]);
        // Another queue has another message with this key.
        events.record(Millis(40), &other, [EventKind::Deleted(KEY)]);
        events.record(Millis(50), &orders, [EventKind::Deleted(KEY)]);
        let history = events.of(ID);
        let found: Vec<&EventKind> = history.events.iter().map(|event| &event.kind).collect();
        assert_eq!(found, [&EventKind::Sent(ID), &received(ID, KEY), &EventKind::Deleted(KEY)]);
        assert_eq!(history.since, None);
    }

    #[test]
    fn old_message_events_are_evicted_and_the_history_reports_its_start() {
        let mut buffer = Buffer::default();
        let event = |at| MessageEvent { at: Millis(at), queue: Some(queue("orders")), kind: EventKind::Sent(ID) };
        for at in [1, 2, 3] {
            buffer.push(event(at), 2);
        }
        assert_eq!((buffer.events, buffer.since), (2, Some(Millis(1))));
        buffer.push(event(RETENTION_MILLIS + 3), 9);
        assert_eq!((buffer.events, buffer.since), (2, Some(Millis(2))));
        let events = MessageEvents(Arc::new(Mutex::new(buffer)));
        assert_eq!(events.of(ID).events.len(), 2);
        assert_eq!(events.of(MessageId(1)).events, []);
    }

    #[test]
    fn sends_in_a_run_are_read_as_they_were_recorded() {
        let events = MessageEvents::default();
        let mut recorded = Vec::new();
        // More than one lock's worth, with runs that end by their length, the queue, the time and another kind of event.
        for (at, name, count) in [(1, "a", 2 * EVENTS_PER_LOCK + 1), (1, "b", 3), (2, "b", 1), (2, "b", 0), (2, "b", 2)]
        {
            let sent = (recorded.len()..).take(count).map(|id| EventKind::Sent(MessageId(id as u128)));
            let kinds: Vec<_> = if count == 0 { vec![EventKind::Deleted(KEY)] } else { sent.collect() };
            events.record(Millis(at), &queue(name), kinds.clone());
            recorded.extend(kinds.into_iter().map(|kind| MessageEvent {
                at: Millis(at),
                queue: Some(queue(name)),
                kind,
            }));
        }
        let mut read = Vec::new();
        events.for_each(|event| read.push(event.clone()));
        assert_eq!(read, recorded);
        assert_eq!(events.0.lock().entries.len(), (2 * EVENTS_PER_LOCK + 1).div_ceil(MAX_RUN) + 4);
    }

    #[test]
    fn event_has_the_size_that_the_limit_assumes() {
        assert_eq!(size_of::<Entry>(), 64);
    }

    #[test]
    fn events_are_freed_after_an_hour_without_new_ones() {
        let events = MessageEvents::default();
        let queue = Arc::new(queue_key("a"));
        let sent = (0..100).map(|id| EventKind::Sent(MessageId(id)));
        events.record(Millis(0), &queue, sent);
        events.expire(Millis(RETENTION_MILLIS));
        assert_eq!(events.0.lock().events, 100);
        events.expire(Millis(RETENTION_MILLIS + 1));
        assert_eq!(events.0.lock().entries.capacity(), 0);
    }
}
