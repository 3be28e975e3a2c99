//! Dead letters: messages that were received too often and moved to a dead-letter queue.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use zonemq_bug_injection::{Bug, is_injected};

use super::delays::Delay;
use super::{Messages, Order, StoredMessage};
use crate::cluster::rules::RulesVersion;
use crate::ids::{MessageKey, QueueKey};
use crate::time::Millis;

/// Data of a dead letter from its previous queues.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct DeadLetterHistory {
    /// Deliveries by previous queues. ApproximateReceiveCount includes them, the redrive policy of the current queue
    /// does not.
    pub(super) receive_count: u32,
    /// When the message was first sent, as shown to receivers. In a FIFO queue, its retention period restarts.
    pub(super) sent_at: Millis,
}

impl Messages {
    /// Adds a dead letter of another queue, with the same message id. In a standard queue it keeps its age.
    pub(super) fn add_dead_letter(
        &mut self,
        now: Millis,
        source: Arc<QueueKey>,
        mut dead_letter: StoredMessage,
        rules: RulesVersion,
    ) {
        let history = DeadLetterHistory {
            receive_count: dead_letter.receive_count,
            sent_at: dead_letter.sent_at,
        };
        if let Order::Fifo { .. } = self.order {
            dead_letter.sent_at = now;
            dead_letter.deduplicate_by_id();
        }
        // The clock of another group may be ahead.
        dead_letter.sent_at = dead_letter.sent_at.min(now);
        dead_letter.set_dead_letter_source(source);
        let number = self.insert(now, Delay::None, dead_letter);
        if rules.match_sqs_exactly() {
            self.dead_letter_histories
                .insert(MessageKey(number.0), history);
        }
    }

    /// How often this queue has delivered a message, without the deliveries of previous queues.
    pub(super) fn own_deliveries(&self, key: MessageKey) -> u32 {
        let all = self
            .by_key
            .get(key)
            .map_or(0, |message| message.receive_count);
        if is_injected(Bug::ReceivesElsewhereCount) {
            return all;
        }
        let elsewhere = self
            .dead_letter_histories
            .get(&key)
            .map_or(0, |history| history.receive_count);
        all.saturating_sub(elsewhere)
    }
}
