//! The memory of the messages of a queue: the names that they share, and an estimate of the rest.

use std::sync::Arc;

use super::{Messages, Order, StoredMessage};
use crate::time::Millis;

impl Messages {
    /// The shared name of a group with messages in this queue.
    pub(super) fn name_of(&self, group: &str) -> Option<Arc<str>> {
        match &self.order {
            Order::Standard(order) => order.name_of(group),
            Order::Fifo { order, .. } => order.name_of(group),
        }
    }

    /// Lets all messages of a group share one copy of its name, and all dead letters that of their source.
    pub(super) fn share_names(&mut self, message: &mut StoredMessage) {
        if let Some(shared) = message.group().and_then(|group| self.name_of(group)) {
            message.set_group(shared);
        }
        if let Some(source) = message.dead_letter_source() {
            message.set_dead_letter_source(self.dead_letter_sources.intern(source));
        }
    }

    /// Whether the id of a receive attempt had expired at this time.
    pub(crate) fn has_expired_attempts(&self, time: Millis) -> bool {
        matches!(&self.order, Order::Fifo { attempts, .. } if attempts.has_expired(time))
    }

    /// The approximate memory of the messages and their indexes.
    pub(crate) fn memory_bytes(&self) -> usize {
        let order = match &self.order {
            Order::Standard(order) => order.memory_bytes(),
            Order::Fifo { order, attempts } => order.memory_bytes() + attempts.memory_bytes(),
        };
        order
            + self.by_key.memory_bytes()
            + self.aging.memory_bytes()
            + self.older.memory_bytes()
            + self.delayed.memory_bytes()
            + self.delayed_names.bytes()
            + self.waiting.memory_bytes()
            + self.in_flight.memory_bytes()
            + self.dead_letter_histories.memory_bytes()
    }
}
