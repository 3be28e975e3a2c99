//! Dead letters: messages that were received too often move to a dead-letter queue. If that queue is in another Raft
//! group, they travel through a channel.
//!
//! The [glossary](crate#glossary) explains *channel* and *dead letter*.

use std::sync::Arc;

use zonemq_bug_injection::{Bug, is_injected};

use super::delays::Delay;
use super::stored_message::DeadLetterHistory;
use super::{Messages, Order, Removed, StoredMessage};
use crate::channels::item::{Kind, Transfer};
use crate::cluster::rules::RulesVersion;
use crate::command::{CommandError, Event, Moved};
use crate::ids::{QueueId, QueueKey};
use crate::state::{Context, State};
use crate::time::Millis;

impl Messages {
    /// Adds a dead letter of another queue, with the same message id. In a standard queue it keeps its age.
    pub(super) fn add_dead_letter(
        &mut self,
        now: Millis,
        source: Arc<QueueKey>,
        mut dead_letter: StoredMessage,
        rules: RulesVersion,
    ) {
        let sent_at = dead_letter.sent_at;
        if let Order::Fifo { .. } = self.order {
            dead_letter.sent_at = now;
            dead_letter.set_dead_letter_id(dead_letter.id());
        }
        // The letter may come from a Raft group whose clock is ahead, and must not have a send time in the future.
        dead_letter.sent_at = dead_letter.sent_at.min(now);
        dead_letter.set_dead_letter_source(source);
        if rules.match_sqs_exactly() {
            dead_letter.set_history(DeadLetterHistory::new(&dead_letter, sent_at, now, rules));
        }
        self.insert(now, Delay::None, dead_letter);
    }
}

impl State {
    /// The dead-letter queue of a queue, and its `maxReceiveCount`. `None` if the queue has none, or is its own
    /// dead-letter queue. Also `None` while the dead-letter queue does not exist, or the channel to it is full.
    /// Messages are then delivered again instead of being moved.
    pub(super) fn dead_letter_queue_of(&self, key: &QueueKey) -> Option<(QueueKey, u32)> {
        let partition = self.partitions.find(key).ok()?;
        let policy = partition.attributes.redrive_policy.as_ref()?;
        let target = &policy.dead_letter_queue;
        let is_available = match self.channels.other_group_of(target) {
            Some(group) => self.channels.accepts_dead_letters(group, target),
            None => self.partitions.find(target).is_ok(),
        };
        (is_available && target != key && !self.must_delay_dead_letters(key, target))
            .then(|| (target.clone(), policy.max_receive_count))
    }

    /// Moves the dead letters that a receive has removed to the queue `target`, or into the channel to its Raft group.
    pub(super) fn move_dead_letters(
        &mut self,
        (source, from_id): (&QueueKey, QueueId),
        target: QueueKey,
        letters: Vec<Removed>,
        context: &mut Context<'_>,
    ) -> Result<(), CommandError> {
        if letters.is_empty() || is_injected(Bug::DeadLetterLost) {
            return Ok(());
        }
        let (from, to) = (Arc::new(source.clone()), Arc::new(target));
        let mut local_letters = Vec::new();
        for message in letters {
            let Some(group) = self.next_group_of(&to, message.group()) else {
                local_letters.push(message);
                continue;
            };
            let transfer = Transfer { from: Arc::clone(&from), from_id, to: Arc::clone(&to), message };
            self.send_item(group, Kind::DeadLetter(transfer), context);
        }
        if local_letters.is_empty() {
            return Ok(());
        }
        self.add_dead_letters(&from, &to, local_letters, context)
    }

    /// Adds dead letters to the queue `to` in this Raft group. Fails if that queue does not exist.
    pub(crate) fn add_dead_letters(
        &mut self,
        from: &Arc<QueueKey>,
        to: &Arc<QueueKey>,
        letters: impl IntoIterator<Item = Removed>,
        context: &mut Context<'_>,
    ) -> Result<(), CommandError> {
        let now = self.clock.now();
        let rules = self.cluster.rules;
        let messages = &mut self.maintained_partition(to, context)?.messages;
        for letter in letters {
            let letter = messages.adopt(letter);
            context.events.push(Event::Moved(Moved {
                message: letter.id(),
                now: letter.id(),
                from: Arc::clone(from),
                to: Arc::clone(to),
            }));
            messages.add_dead_letter(now, Arc::clone(from), letter, rules);
        }
        context.report_visible(to, messages.take_became_receivable());
        Ok(())
    }
}
