//! Estimates the memory of the messages of a queue, and lets them share equal names.

use std::sync::Arc;

use super::{Messages, Order, StoredMessage};
use crate::time::Millis;

/// An estimate of how much a packed message grows when it is received a few times and becomes a dead letter.
const DEAD_LETTER_GROWTH_BYTES: u64 = 24;
/// The additional growth of a message with a message group in a standard queue. Few dead letters share a page or a bitmap
/// with others of their group.
const GROUP_GROWTH_BYTES: u64 = 24;

impl Messages {
    /// The shared name of a group with messages in this queue.
    pub(super) fn name_of(&self, group: &str) -> Option<Arc<str>> {
        match &self.order {
            Order::Standard(order) => order.name_of(group),
            Order::Fifo { order, .. } => order.name_of(group),
        }
    }

    /// Replaces the message's group name and dead-letter source by the allocations that the queue's other messages share.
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

    /// The approximate memory of the messages and their indexes, in bytes.
    pub(crate) fn memory_bytes(&self) -> usize {
        let order = match &self.order {
            Order::Standard(order) => order.memory_bytes(),
            Order::Fifo { order, attempts } => order.memory_bytes() + attempts.memory_bytes(),
        };
        order
            + self.by_key.memory_bytes()
            + self.dead_letters_by_age.memory_bytes()
            + self.by_arrival.memory_bytes()
            + self.delayed.memory_bytes()
            + self.delayed_names.bytes()
            + self.delayed_by_queue.memory_bytes()
            + self.in_flight.memory_bytes()
    }

    /// The extra memory that the [packed](super::pages) messages would need as dead letters. Open messages need none,
    /// being larger than a packed dead letter already.
    pub(crate) fn dead_letter_growth_bytes(&self) -> u64 {
        let in_groups = match &self.order {
            Order::Standard(order) => order.visible_in_groups(),
            Order::Fifo { .. } => 0,
        };
        let packed = self.by_key.packed_len();
        packed * DEAD_LETTER_GROWTH_BYTES + in_groups.min(packed) * GROUP_GROWTH_BYTES
    }

    /// Packs all messages, for tests. This changes the result of no command.
    pub(crate) fn pack_all(&mut self) {
        self.by_key.pack_all();
    }
}
