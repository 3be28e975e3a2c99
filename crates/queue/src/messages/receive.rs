//! Receiving messages, including retries with a ReceiveRequestAttemptId.
//!
//! The [glossary](crate#glossary) explains *notification*.

use zonemq_bug_injection::{Bug, Limit, is_injected, limit};

use super::visibility::Visibility;
use super::{Messages, Order, Removed, group_of};
use crate::ids::{MessageKey, QueueId};
use crate::message::{ContentLocation, ReceivedMessage, SequenceNumber};
use crate::messages::fair_order::Position;
use crate::messages::receive_attempts::ReceivedBefore;
use crate::time::{Millis, Seconds};

/// The number of dead letters after which a receive stops looking for messages. The next receive continues. In a FIFO
/// queue this is checked only between runs of one message group, so a receive can move about twice as many.
const DEAD_LETTERS_PER_RECEIVE: usize = 1_000;

/// The result of a receive.
#[derive(Debug, Default)]
pub(crate) struct ReceiveResult {
    pub(crate) received: Vec<ReceivedMessage<ContentLocation>>,
    /// Whether any message is a notification of a topic.
    pub(crate) has_notifications: bool,
    /// Messages that were removed from the queue, because they were received too often.
    pub(crate) dead_letters: Vec<Removed>,
}

impl Messages {
    /// Receives up to `max` messages and hides them until `now + timeout`. Their contents together stay within
    /// `max_bytes`, unless the first one alone is larger. Messages that were already received `max_receive_count` times
    /// are removed as dead letters instead.
    pub(crate) fn receive(
        &mut self,
        queue: QueueId,
        now: Millis,
        (max, max_bytes): (u8, Option<u32>),
        timeout: Seconds,
        max_receive_count: Option<u32>,
    ) -> ReceiveResult {
        let mut result = ReceiveResult {
            received: Vec::with_capacity(if self.can_receive() { max.into() } else { 0 }),
            ..ReceiveResult::default()
        };
        let max_dead_letters = limit(Limit::DeadLettersInAReceive, DEAD_LETTERS_PER_RECEIVE);
        let until = if is_injected(Bug::ReceiveHidesNothing) { now } else { now + timeout };
        let mut bytes = 0;
        while result.received.len() < usize::from(max)
            && result.dead_letters.len() < max_dead_letters
            && !self.is_at_in_flight_limit()
        {
            let keys = self.next_messages(usize::from(max) - result.received.len(), max_receive_count);
            if keys.is_empty() {
                break;
            }
            for key in keys {
                if self.has_max_receives(key, max_receive_count) {
                    if is_injected(Bug::DeadLetterCopied) {
                        result.dead_letters.extend(self.copy(key));
                        self.deliver(queue, key, now, until, &mut result);
                        continue;
                    }
                    result.dead_letters.extend(self.take(key));
                } else if !self.is_at_in_flight_limit() {
                    if let Some(max_bytes) = max_bytes {
                        bytes += self.by_key.view(key).map_or(0, |it| it.content().length);
                        if bytes > max_bytes && !result.received.is_empty() {
                            return result;
                        }
                    }
                    self.deliver(queue, key, now, until, &mut result);
                }
            }
        }
        debug_assert!(
            result.received.len() <= usize::from(max) || is_injected(Bug::DeadLetterCopied),
            "a receive returns no more than was asked for"
        );
        result
    }

    /// Whether a message has reached the `maxReceiveCount` of the redrive policy, and must become a dead letter.
    fn has_max_receives(&self, key: MessageKey, max_receive_count: Option<u32>) -> bool {
        let injected_offset = u32::from(is_injected(Bug::DeadLetterTooEarly));
        max_receive_count.is_some_and(|max_count| {
            let deliveries = self.by_key.get(key).map_or(0, |it| it.own_deliveries());
            deliveries >= max_count.saturating_sub(injected_offset)
        })
    }

    /// The next messages to be received or to become dead letters: one message, or in a FIFO queue up to `wanted`
    /// receivable messages of one group.
    pub(super) fn next_messages(&self, wanted: usize, max_receive_count: Option<u32>) -> Vec<MessageKey> {
        match &self.order {
            Order::Standard(order) => order.first().map(|(_, key)| key).into_iter().collect(),
            Order::Fifo { order, .. } => {
                let mut remaining = wanted;
                let dead_letters = limit(Limit::DeadLettersInAReceive, DEAD_LETTERS_PER_RECEIVE);
                let keys = order.first().take(wanted + dead_letters);
                // Messages that will become dead letters do not count towards `wanted`.
                let is_wanted = |key: &MessageKey| {
                    let is_wanted = remaining > 0;
                    remaining -= usize::from(is_wanted && !self.has_max_receives(*key, max_receive_count));
                    is_wanted
                };
                let mut keys: Vec<MessageKey> = keys.take_while(is_wanted).collect();
                if is_injected(Bug::GroupOrderReversed) {
                    keys.reverse();
                }
                keys
            }
        }
    }

    /// Moves a visible message in flight until `until`, and adds it to the result of the receive.
    fn deliver(&mut self, queue: QueueId, key: MessageKey, now: Millis, until: Millis, result: &mut ReceiveResult) {
        let Some(message) = self.by_key.get_mut(key) else {
            unreachable!("a visible message is in the queue");
        };
        result.has_notifications |= message.notification().is_some();
        let group = message.group().cloned();
        match (&mut self.order, message.visibility()) {
            (Order::Standard(order), Visibility::Visible) => {
                order.hide(Position::of(key), key, group.as_ref());
                order.received(group.as_ref());
            }
            (Order::Standard(order), Visibility::VisibleAtTheBack(position)) => {
                order.hide(position, key, group.as_ref());
                order.received(group.as_ref());
            }
            (Order::Fifo { order, .. }, Visibility::Visible | Visibility::VisibleAtTheBack(_)) => {
                order.receive(key, group_of(group));
            }
            (_, state) => unreachable!("only visible messages are received, not {state:?}"),
        }
        if message.receive_count == 0 {
            message.first_received_at = now;
        }
        if !is_injected(Bug::ReceiveCountStays) || message.receive_count == 0 {
            message.receive_count = message.receive_count.saturating_add(1);
        }
        message.last_received_at = now;
        message.set_visibility(Visibility::InFlight { until });
        self.in_flight.insert((until, key));
        result.received.push(self.delivery(queue, key));
    }

    /// The latest delivery of a message.
    pub(crate) fn delivery(&self, queue: QueueId, key: MessageKey) -> ReceivedMessage<ContentLocation> {
        let Some(message) = self.by_key.get(key) else {
            unreachable!("the message is in the queue");
        };
        let sequence_number = match self.order {
            Order::Standard(_) => None,
            Order::Fifo { .. } => Some(SequenceNumber(key.0)),
        };
        message.as_received(queue, key, sequence_number)
    }

    /// Returns the messages of an earlier attempt with the same id again, and restarts their visibility timeout.
    /// Returns nothing if any of them has since been deleted, become visible, or had its timeout changed.
    pub(crate) fn receive_again(
        &mut self,
        queue: QueueId,
        now: Millis,
        timeout: Seconds,
        attempt_id: &str,
    ) -> Vec<ReceivedMessage<ContentLocation>> {
        let Order::Fifo { attempts, .. } = &self.order else {
            return Vec::new();
        };
        let Some(delivered) = attempts.find(attempt_id).map(<[ReceivedBefore]>::to_vec) else {
            return Vec::new();
        };
        let is_unchanged = |delivered: &ReceivedBefore| {
            self.by_key.get(delivered.message).is_some_and(|message| {
                message.receive_count == delivered.receive_count
                    && message.visibility() == Visibility::InFlight { until: delivered.hidden_until }
            })
        };
        if !delivered.iter().all(is_unchanged) {
            return Vec::new();
        }
        let until = now + timeout;
        for delivered in &delivered {
            self.hide_until(delivered.message, delivered.hidden_until, until);
        }
        let received = delivered.iter().map(|delivered| self.delivery(queue, delivered.message));
        let received = received.collect::<Vec<_>>();
        self.remember_attempt(now, until, attempt_id, &received);
        received
    }

    pub(crate) fn knows_attempt(&self, attempt_id: &str) -> bool {
        matches!(&self.order, Order::Fifo { attempts, .. } if attempts.find(attempt_id).is_some())
    }

    /// Stores the result of a receive under its ReceiveRequestAttemptId.
    pub(crate) fn remember_attempt(
        &mut self,
        now: Millis,
        hidden_until: Millis,
        attempt_id: &str,
        received: &[ReceivedMessage<ContentLocation>],
    ) {
        if let Order::Fifo { attempts, .. } = &mut self.order {
            let delivered = received.iter().map(|message| ReceivedBefore {
                message: message.receipt_handle.message,
                receive_count: message.receive_count,
                hidden_until,
            });
            attempts.remember(now, attempt_id, delivered.collect());
        }
    }
}
