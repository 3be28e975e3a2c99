//! The messages of one queue, and the indexes that order them.
//!
//! Each message is stored once, under a key that grows with each arrival. It is in exactly one of three states, and
//! each state has an ordered index: *delayed* (by the end of the delay), *visible* (in the order of receiving) or *in
//! flight* (by the end of the visibility timeout). A further index orders all messages by age, for the retention
//! period. There are no timers: each command on the messages first calls `Messages::advance`, which takes the due
//! messages from the front of these indexes. So no send, receive or delete scans the queue.
//!
//! The [glossary](crate#glossary) explains *batch*, *notification*, *partition*, *rules* and *work budget*.

mod change_visibility;
mod dead_letters;
pub(crate) mod deduplication;
mod delays;
mod delete;
pub mod encrypted_body;
mod fair_order;
mod fifo_order;
pub mod identity;
mod inspect;
mod memory;
mod notifications;
mod optional_fields;
mod pages;
pub(crate) mod partition;
pub mod receipt_handle;
mod receive;
mod receive_attempts;
pub mod redrive;
mod removed;
mod requests;
mod requeued;
mod retention;
mod snapshot;
mod stored_message;
mod stored_notification;
mod visibility;

use std::borrow::Cow;
use std::sync::Arc;

use zonemq_bug_injection::{Bug, Limit, is_injected, limit};

use crate::cluster::rules::RulesVersion;
use crate::collections::interner::Interner;
use crate::collections::key_set::KeySet;
use crate::collections::memory::MemoryCounter;
use crate::collections::paged_set::PagedSet;
use crate::ids::{MessageKey, QueueKey};
use crate::message::{ContentLocation, LoggedMessage, SequenceNumber};
use crate::messages::fair_order::{FairOrder, Position};
use crate::messages::fifo_order::FifoOrder;
use crate::messages::identity::Identity;
use crate::messages::receive_attempts::ReceiveAttempts;
use crate::queues::attributes::QueueAttributes;
use crate::state::skipped_time::SkippedTime;
use crate::state::work_budget::WorkBudget;
use crate::time::{Millis, Seconds};

use delays::Delay;
use pages::Pages;
pub(crate) use removed::Removed;
use retention::DeadLettersByAge;
pub(crate) use snapshot::MessagesPart;
pub(crate) use stored_message::StoredMessage;
use stored_notification::Origin;
use visibility::Visibility;

/// The limit of SQS for messages in flight.
pub(crate) const IN_FLIGHT_LIMIT: usize = 120_000;
/// The maximum total visibility timeout of one delivery.
const LONGEST_VISIBILITY: Seconds = Seconds(43_200);
/// The messages of one queue.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Messages {
    /// All messages, in the order of arrival.
    by_key: Pages,
    /// The keys of the messages whose retention periods end in the order of arrival, which are all messages except
    /// those in `dead_letters_by_age`.
    by_arrival: KeySet,
    /// The dead letters of a standard queue. They keep their age, so they do not expire in the order of arrival.
    dead_letters_by_age: DeadLettersByAge,
    /// Messages with a fixed delay, ordered by the end of that delay.
    delayed: PagedSet<(Millis, MessageKey)>,
    /// The messages of a FIFO queue that are hidden by the current delay of the queue, in the order of arrival.
    delayed_by_queue: KeySet,
    /// Received messages, ordered by the end of their visibility timeout.
    in_flight: PagedSet<(Millis, MessageKey)>,
    /// The visible messages, in the order in which they are received.
    order: Order,
    /// One counter for new message keys and for positions at the back of the queue, so that the two can be compared.
    next: u64,
    /// The number of messages, or of message groups in a FIFO queue, that became receivable since the last call of
    /// [`take_became_receivable`](Self::take_became_receivable).
    became_receivable: u64,
    /// Lets the notifications of a subscription share one allocation with their topic and subscription id.
    origins: Interner<Origin>,
    /// Lets the dead letters from one source queue share its key.
    dead_letter_sources: Interner<QueueKey>,
    /// The memory of the group names of delayed messages in a standard queue, which `order` does not count yet.
    delayed_names: MemoryCounter,
}

/// The order in which messages are received.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
enum Order {
    Standard(FairOrder),
    Fifo { order: FifoOrder, attempts: ReceiveAttempts },
}

/// The number of messages in each state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Counts {
    pub(crate) visible: u64,
    pub(crate) in_flight: u64,
    pub(crate) delayed: u64,
}

impl Messages {
    pub(crate) fn new(queue: &QueueKey) -> Self {
        Messages {
            by_key: Pages::default(),
            by_arrival: KeySet::default(),
            dead_letters_by_age: DeadLettersByAge::default(),
            delayed: PagedSet::default(),
            delayed_by_queue: KeySet::default(),
            in_flight: PagedSet::default(),
            order: if queue.is_fifo() {
                Order::Fifo { order: FifoOrder::default(), attempts: ReceiveAttempts::default() }
            } else {
                Order::Standard(FairOrder::default())
            },
            next: 0,
            became_receivable: 0,
            origins: Interner::default(),
            dead_letter_sources: Interner::default(),
            delayed_names: MemoryCounter::default(),
        }
    }

    /// Ends delays and timeouts that are due and drops expired messages, as far as the work budget of the batch allows.
    /// Returns whether expired messages are left.
    pub(crate) fn advance(
        &mut self,
        now: Millis,
        attributes: &QueueAttributes,
        skipped: &SkippedTime,
        budget: &mut WorkBudget,
        rules: RulesVersion,
    ) -> bool {
        let has_expired_messages = loop {
            match self.expired(now, attributes.message_retention_period, skipped) {
                Some(key) if budget.take_step() => drop(self.remove(key)),
                expired_key => break expired_key.is_some(),
            }
        };
        self.end_delays(now, attributes.delay, budget, rules);
        while let Some((until, key)) = self.in_flight.first().copied()
            && until <= now
            && budget.take_step()
        {
            self.make_visible(key, rules);
        }
        match &mut self.order {
            Order::Standard(order) => order.advance(now),
            Order::Fifo { attempts, .. } => attempts.advance(now),
        }
        assert_eq!(
            self.by_key.len(),
            self.visible() + self.delayed() + self.in_flight.len() as u64,
            "a message is in exactly one place"
        );
        assert_eq!(self.by_key.len(), self.by_arrival.len() + self.dead_letters_by_age.len(), "every message ages");
        has_expired_messages
    }

    fn visible(&self) -> u64 {
        match &self.order {
            Order::Standard(order) => order.visible(),
            Order::Fifo { order, .. } => order.visible(),
        }
    }

    fn delayed(&self) -> u64 {
        self.delayed.len() as u64 + self.delayed_by_queue.len()
    }

    pub(crate) fn len(&self) -> u64 {
        self.by_key.len()
    }

    pub(crate) fn content_bytes(&self) -> u64 {
        self.by_key.content_bytes()
    }

    pub(crate) fn content_locations(&self) -> impl Iterator<Item = ContentLocation> + '_ {
        self.by_key.content_locations()
    }

    pub(crate) fn counts(&self) -> Counts {
        Counts { visible: self.visible(), in_flight: self.in_flight.len() as u64, delayed: self.delayed() }
    }

    /// The number of noisy message groups. Zero in a FIFO queue.
    pub(crate) fn noisy_groups(&self) -> u64 {
        match &self.order {
            Order::Standard(order) => order.noisy_groups(),
            Order::Fifo { .. } => 0,
        }
    }

    /// Returns and resets how many messages or groups became receivable.
    pub(crate) fn take_became_receivable(&mut self) -> u64 {
        std::mem::take(&mut self.became_receivable)
    }

    pub(crate) fn is_at_in_flight_limit(&self) -> bool {
        self.in_flight.len() >= limit(Limit::MessagesInFlight, IN_FLIGHT_LIMIT)
    }

    /// Whether a receive would find a message, to return it or to make it a dead letter. Maintenance that is due is not
    /// taken into account.
    pub(crate) fn can_receive(&self) -> bool {
        let has_receivable = match &self.order {
            Order::Standard(order) => order.visible() > 0,
            Order::Fifo { order, .. } => order.can_receive(),
        };
        has_receivable && !self.is_at_in_flight_limit()
    }

    /// Whether [`Messages::advance`] has work: delays or timeouts to end, expired messages to drop, or fixed delays in
    /// a FIFO queue to replace by the delay of the queue.
    pub(crate) fn is_behind(
        &self,
        now: Millis,
        attributes: &QueueAttributes,
        skipped: &SkippedTime,
        rules: RulesVersion,
    ) -> bool {
        let is_due = |moment: Option<Millis>| moment.is_some_and(|until| until <= now);
        is_due(self.next_delay_ends_at(attributes.delay))
            || is_due(self.in_flight.first().map(|(until, _)| *until))
            || self.has_old_delays(rules)
            || self.expired(now, attributes.message_retention_period, skipped).is_some()
    }

    /// The next time at which a hidden message becomes visible, or a blocked FIFO group can become available.
    pub(crate) fn next_change_at(&self, attributes: &QueueAttributes, skipped: &SkippedTime) -> Option<Millis> {
        let delayed = self.next_delay_ends_at(attributes.delay);
        let in_flight = self.in_flight.first().map(|(until, _)| *until);
        let expiry = match &self.order {
            Order::Standard(_) => None,
            Order::Fifo { .. } => in_flight
                .and(self.oldest())
                .map(|(sent_at, _)| skipped.end_of(sent_at, attributes.message_retention_period)),
        };
        delayed.into_iter().chain(in_flight).chain(expiry).min()
    }

    /// Sets the key of the next message, in a new partition or in one that was restored from a backup.
    pub(crate) fn begin_at(&mut self, first: MessageKey) {
        self.next = first.0;
    }

    /// Skips a message key. Only the simulator's extra rules version does this.
    pub(crate) fn leave_gap(&mut self) {
        self.next += 1;
    }

    /// Adds a message, which becomes visible when its delay ends. Returns its sequence number.
    pub(crate) fn send(
        &mut self,
        now: Millis,
        delay: Seconds,
        LoggedMessage { identity, content }: LoggedMessage,
        group: Option<&str>,
        rules: RulesVersion,
    ) -> SequenceNumber {
        let message = StoredMessage::new(now, identity, content, group.map(Arc::from));
        self.insert(now, self.delay_of(now, delay, rules), message)
    }

    /// Adds a message that a move task took from another queue, as a new message with the same content.
    pub(crate) fn send_moved(&mut self, now: Millis, identity: Identity, moved: Removed) {
        let moved = self.adopt(moved);
        self.insert(now, Delay::None, moved.moved(now, identity));
    }

    /// The key of the next message.
    pub(crate) fn next_key(&self) -> MessageKey {
        MessageKey(self.next)
    }

    fn insert(&mut self, now: Millis, delay: Delay, message: StoredMessage) -> SequenceNumber {
        let number = self.next;
        self.next += 1;
        self.insert_as(MessageKey(number), now, delay, message);
        if is_injected(Bug::SequenceNumberReused) {
            return SequenceNumber(self.by_key.len());
        }
        SequenceNumber(number)
    }

    /// Stores a message under the given key, and adds it to the indexes.
    fn insert_as(&mut self, key: MessageKey, now: Millis, delay: Delay, mut message: StoredMessage) {
        // A message without a delay starts as delayed until now, because `make_visible` expects a hidden message.
        message.set_visibility(match delay {
            Delay::None => Visibility::Delayed { until: now },
            Delay::Until(until) => Visibility::Delayed { until },
            Delay::OfQueue => Visibility::DelayedByQueue,
        });
        self.share_names(&mut message);
        self.index_by_age(key, &message);
        if let Order::Standard(order) = &mut self.order {
            order.sent(message.group(), now);
        }
        if delay != Delay::None {
            self.count_delayed(message.group(), 1);
        }
        self.by_key.insert(key, message);
        match delay {
            // Going through the index of delayed messages would make a send 50% slower. The rules version
            // only matters for messages that were in flight, so any version will do.
            Delay::None => self.make_visible(key, RulesVersion::FIRST),
            Delay::Until(until) => drop(self.delayed.insert((until, key))),
            Delay::OfQueue => drop(self.delayed_by_queue.insert(key)),
        }
    }

    /// Makes a hidden message visible.
    fn make_visible(&mut self, key: MessageKey, rules: RulesVersion) {
        let Some(message) = self.by_key.get_mut(key) else {
            unreachable!("a hidden message is in the queue");
        };
        let group = message.group().cloned();
        let was_in_flight = match message.visibility() {
            Visibility::Visible | Visibility::VisibleAtTheBack(_) => {
                unreachable!("the message is hidden")
            }
            Visibility::Delayed { until } => {
                self.delayed.remove(&(until, key));
                false
            }
            Visibility::DelayedByQueue => {
                self.delayed_by_queue.remove(key);
                false
            }
            Visibility::InFlight { until } => {
                debug_assert!(self.in_flight.contains(&(until, key)), "the timeout is indexed");
                self.in_flight.remove(&(until, key))
            }
        };
        match &mut self.order {
            Order::Standard(order) => {
                if was_in_flight {
                    order.end_flight(group.as_ref());
                }
                let position = FairOrder::position(key, message.receive_count, self.next);
                message.set_visibility(if position == Position::of(key) {
                    Visibility::Visible
                } else {
                    self.next += 1;
                    Visibility::VisibleAtTheBack(position)
                });
                order.show(position, key, group.as_ref());
                self.became_receivable += 1;
            }
            Order::Fifo { order, .. } => {
                let mut position = Position::of(key);
                message.set_visibility(Visibility::Visible);
                // The message keeps its place in its message group. When it is the first message of its group, the
                // group waits behind all messages that are in the queue now.
                if was_in_flight && rules.match_sqs_exactly() && !is_injected(Bug::BackToTheFront) {
                    position = Position(self.next);
                    self.next += 1;
                    message.set_visibility(Visibility::VisibleAtTheBack(position));
                }
                let unlocked = order.show(position, key, group_of(group));
                self.became_receivable += u64::from(unlocked);
            }
        }
    }

    /// Removes a message, whatever its state.
    fn remove(&mut self, key: MessageKey) -> Option<StoredMessage> {
        let message = self.by_key.remove(key)?;
        if self.keeps_its_age(&message) {
            self.dead_letters_by_age.remove(key, &self.by_key);
        } else {
            let was_listed = self.by_arrival.remove(key);
            debug_assert!(was_listed, "every message is in an index by age");
        }
        let group = message.group();
        match message.visibility() {
            Visibility::Visible | Visibility::VisibleAtTheBack(_) => {}
            Visibility::Delayed { until } => drop(self.delayed.remove(&(until, key))),
            Visibility::DelayedByQueue => drop(self.delayed_by_queue.remove(key)),
            Visibility::InFlight { until } => drop(self.in_flight.remove(&(until, key))),
        }
        match (&mut self.order, message.visibility()) {
            (_, Visibility::Delayed { .. } | Visibility::DelayedByQueue) => {
                self.count_delayed(group, -1);
            }
            (Order::Standard(order), Visibility::Visible) => {
                order.hide(Position::of(key), key, group);
            }
            (Order::Standard(order), Visibility::VisibleAtTheBack(position)) => {
                order.hide(position, key, group);
            }
            (Order::Standard(order), Visibility::InFlight { .. }) => order.end_flight(group),
            (Order::Fifo { order, .. }, _) => {
                let unlocked = order.remove(key, group_of(group.cloned()));
                self.became_receivable += u64::from(unlocked);
            }
        }
        Some(message)
    }

    /// The message with this key, if it is visible.
    pub(crate) fn visible_message(&self, key: MessageKey) -> Option<Cow<'_, StoredMessage>> {
        let message = self.by_key.get(key)?;
        matches!(message.visibility(), Visibility::Visible | Visibility::VisibleAtTheBack(_)).then_some(message)
    }

    /// The message that would be received next, with its key.
    pub(crate) fn first(&self) -> Option<(MessageKey, Cow<'_, StoredMessage>)> {
        let key = self.next_messages(1, None).pop()?;
        Some((key, self.by_key.get(key)?))
    }

    /// Removes and returns all messages. Their keys are not used again, so old receipt handles stay invalid.
    pub(crate) fn purge(&mut self, queue: &QueueKey) -> Messages {
        if is_injected(Bug::PurgeMissesInFlight) {
            while let Some(key) = self.first().map(|(key, _)| key) {
                self.remove(key);
            }
            return Messages::new(queue);
        }
        let empty = Messages { next: self.next, ..Messages::new(queue) };
        std::mem::replace(self, empty)
    }
}

/// The group of a message in a FIFO queue. Clients must name one; messages without a group share the empty name.
fn group_of(group: Option<Arc<str>>) -> Arc<str> {
    group.unwrap_or_default()
}

#[cfg(test)]
mod tests;
