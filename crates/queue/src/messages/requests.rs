//! SendMessage, ReceiveMessage, DeleteMessage and ChangeMessageVisibility, with their batch variants.
//!
//! The [glossary](crate#glossary) explains *batch*, *home*, *partition*, *spread queue* and *work budget*.

use zonemq_bug_injection::{Bug, is_injected};

use crate::cluster::rules::RulesVersion;
use crate::command::{CommandError, Event, Outcome, Reply};
use crate::ids::QueueKey;
use crate::ids::{MessageId, MessageKey};
use crate::message::{ContentLocation, LoggedMessage, NewMessage, SentMessage};
use crate::messages::deduplication::{self, Deduplication, DeduplicationKey};
use crate::messages::partition::Partition;
use crate::messages::receipt_handle::ReceiptHandle;
use crate::state::{Context, State};
use crate::time::{Millis, Seconds};

impl State {
    /// The partition of a queue, after the maintenance that is due, as far as the work budget of the batch allows.
    pub(crate) fn maintained_partition(
        &mut self,
        key: &QueueKey,
        context: &mut Context<'_>,
    ) -> Result<&mut Partition, CommandError> {
        Ok(self.maintain(key, context)?.0)
    }

    /// Like [`maintained_partition`](Self::maintained_partition), but returns `None` if more messages have expired than
    /// one batch could drop. Until all are dropped, no messages are received or moved, since expired ones could be
    /// among them.
    pub(crate) fn partition_without_expired(
        &mut self,
        key: &QueueKey,
        context: &mut Context<'_>,
    ) -> Result<Option<&mut Partition>, CommandError> {
        let (partition, has_expired_messages) = self.maintain(key, context)?;
        Ok((!has_expired_messages).then_some(partition))
    }

    /// Ends delays and timeouts that are due, and drops expired data. Returns the partition, and whether it still has
    /// expired messages.
    fn maintain(&mut self, key: &QueueKey, context: &mut Context<'_>) -> Result<(&mut Partition, bool), CommandError> {
        let now = self.clock.now();
        let rules = self.cluster.rules;
        let partition = self.partitions.find_mut(key)?;
        let messages = &mut partition.messages;
        let has_expired_messages = messages.advance(now, &partition.attributes, &self.skipped, context.budget, rules);
        partition.deduplication.advance(now, context.budget);
        context.report_visible(key, partition.messages.take_became_receivable());
        Ok((partition, has_expired_messages))
    }

    pub(crate) fn send(
        &mut self,
        key: &QueueKey,
        messages: &[NewMessage],
        context: &mut Context<'_>,
    ) -> Reply<ContentLocation> {
        let clock = self.clock;
        let rules = self.cluster.rules;
        let now = clock.now();
        // The home of a spread FIFO queue declines messages that belong to the owners of their message groups.
        let mut passed_on = self.passed_on(key, messages).into_iter();
        let partition = self.maintained_partition(key, context)?;
        if rules.leaves_gaps() {
            partition.messages.leave_gap();
        }
        if rules.match_sqs_exactly() && !partition.has_deduplication_ids(messages) {
            // A missing deduplication id fails the whole request, and not only its message.
            return Err(CommandError::DeduplicationIdMissing);
        }
        let mut sent = Vec::with_capacity(messages.len());
        debug_assert_eq!(messages.len(), context.logged.len(), "the log has each message");
        for (ordinal, (message, logged)) in messages.iter().zip(context.logged).enumerate() {
            let accepted = if let Some(Some(error)) = passed_on.next() {
                Err(error)
            } else if ordinal > 0 && is_injected(Bug::BatchKeepsTheFirst) {
                let sent = SentMessage { id: logged.identity.id, sequence_number: None };
                Ok((sent, None))
            } else {
                partition.accept(now, message, *logged, rules)
            };
            if let Ok((_, Some(visible_at))) = accepted {
                context.report_visible_at(key, clock.stamp_of(visible_at));
            }
            // A duplicate is answered with the id of its original.
            if accepted.as_ref().is_ok_and(|(sent, _)| sent.id != logged.identity.id) {
                context.events.push(Event::Deduplicated { queue: key.clone() });
            }
            sent.push(accepted.map(|(sent, _)| sent));
        }
        context.report_visible(key, partition.messages.take_became_receivable());
        Ok(Outcome::Sent(sent))
    }

    pub(crate) fn receive(
        &mut self,
        key: &QueueKey,
        max_messages: u8,
        visibility_timeout: Option<Seconds>,
        wait_time: Option<Seconds>,
        attempt_id: Option<&str>,
        context: &mut Context<'_>,
    ) -> Reply<ContentLocation> {
        let clock = self.clock;
        let now = clock.now();
        let dead_letter_queue = self.dead_letter_queue_of(key);
        let Some(partition) = self.partition_without_expired(key, context)? else {
            return Ok(Outcome::Received(Vec::new()));
        };
        let timeout = visibility_timeout.unwrap_or(partition.attributes.visibility_timeout);
        if let Some(attempt_id) = attempt_id {
            let repeated = partition.messages.receive_again(partition.queue, now, timeout, attempt_id);
            if !repeated.is_empty() {
                context.report_visible_at(key, clock.stamp_of(now + timeout));
                return Ok(partition.messages.with_notifications(repeated));
            }
        }
        let wait_time = wait_time.unwrap_or(partition.attributes.receive_message_wait_time);
        let is_short_poll = wait_time == Seconds(0);
        // AWS does not return OverLimit for FIFO queues.
        if is_short_poll && !key.is_fifo() && partition.messages.is_at_in_flight_limit() {
            return Err(CommandError::OverLimit);
        }
        let max_receive_count = dead_letter_queue.as_ref().map(|(_, count)| *count);
        let limits = (max_messages, context.max_bytes);
        let result = partition.messages.receive(partition.queue, now, limits, timeout, max_receive_count);
        if let Some(attempt_id) = attempt_id
            && !result.received.is_empty()
        {
            let until = now + timeout;
            partition.messages.remember_attempt(now, until, attempt_id, &result.received);
        }
        context.report_visible(key, partition.messages.take_became_receivable());
        if !result.received.is_empty() {
            context.report_visible_at(key, clock.stamp_of(now + timeout));
        }
        let outcome = if result.has_notifications {
            Outcome::Notified(partition.messages.notified(result.received))
        } else {
            Outcome::Received(result.received)
        };
        if let Some((target, _)) = dead_letter_queue {
            let source = (key, partition.queue);
            self.move_dead_letters(source, target, result.dead_letters, context)?;
        }
        Ok(outcome)
    }

    pub(crate) fn delete_messages(
        &mut self,
        key: &QueueKey,
        handles: &[ReceiptHandle],
        context: &mut Context<'_>,
    ) -> Reply<ContentLocation> {
        let now = self.clock.now();
        let rules = self.cluster.rules;
        let partition = self.maintained_partition(key, context)?;
        let messages = &mut partition.messages;
        let queue = partition.queue;
        let was_at_limit = messages.is_at_in_flight_limit();
        let results = handles.iter().map(|handle| messages.delete(queue, now, handle, rules)).collect();
        if is_injected(Bug::DeduplicationForgottenOnDelete) {
            partition.deduplication = Deduplication::default();
        }
        partition.messages.report_deletes(key, was_at_limit, context);
        Ok(Outcome::Each(results))
    }

    pub(crate) fn delete_by_id(
        &mut self,
        key: &QueueKey,
        chosen: &[(MessageKey, MessageId)],
        context: &mut Context<'_>,
    ) -> Reply<ContentLocation> {
        let messages = &mut self.maintained_partition(key, context)?.messages;
        let was_at_limit = messages.is_at_in_flight_limit();
        let deleted = chosen.iter().filter(|(key, id)| messages.delete_by_id(*key, *id));
        let deleted = deleted.map(|(_, id)| *id).collect();
        messages.report_deletes(key, was_at_limit, context);
        Ok(Outcome::DeletedById(deleted))
    }

    pub(crate) fn change_visibilities(
        &mut self,
        key: &QueueKey,
        changes: &[(ReceiptHandle, Seconds)],
        context: &mut Context<'_>,
    ) -> Reply<ContentLocation> {
        let clock = self.clock;
        let rules = self.cluster.rules;
        let partition = self.maintained_partition(key, context)?;
        let mut results = Vec::with_capacity(changes.len());
        for (handle, timeout) in changes {
            let hidden = partition.messages.change_visibility(partition.queue, clock.now(), handle, *timeout, rules);
            if let Ok(Some(until)) = hidden {
                context.report_visible_at(key, clock.stamp_of(until));
            }
            results.push(hidden.map(drop));
        }
        context.report_visible(key, partition.messages.take_became_receivable());
        Ok(Outcome::Each(results))
    }
}

impl Partition {
    /// Whether each message has a deduplication id, or can get one from its body. Always true in a standard queue.
    pub(crate) fn has_deduplication_ids(&self, messages: &[NewMessage]) -> bool {
        let mut ids = messages.iter().map(|message| &message.content.deduplication_id);
        match self.attributes.fifo {
            Some(fifo) if !fifo.content_based_deduplication => ids.all(Option::is_some),
            _ => true,
        }
    }

    /// Accepts a message. Also returns when it becomes visible, if it is delayed. A duplicate gets the reply of the
    /// original and is dropped.
    fn accept(
        &mut self,
        now: Millis,
        message: &NewMessage,
        logged: LoggedMessage,
        rules: RulesVersion,
    ) -> Result<(SentMessage, Option<Millis>), CommandError> {
        let limit = self.attributes.maximum_message_size;
        if message.content.size_bytes() > limit as usize {
            return Err(CommandError::MessageTooLong { limit });
        }
        let group = message.message_group.as_deref();
        let Some(fifo) = self.attributes.fifo else {
            let delay = message.delay.unwrap_or(self.attributes.delay);
            self.messages.send(now, delay, logged, group, rules);
            let sent = SentMessage { id: logged.identity.id, sequence_number: None };
            return Ok((sent, (delay > Seconds(0)).then(|| now + delay)));
        };
        let id = deduplication::id_of(fifo, &message.content).ok_or(CommandError::DeduplicationIdMissing)?;
        let key = DeduplicationKey::new(fifo, message, id);
        if let Some(original) = self.deduplication.find(now, &key) {
            return Ok((original, None));
        }
        // Messages of a group must stay in order, so only the queue has a delay.
        let delay = self.attributes.delay;
        let number = self.messages.send(now, delay, logged, group, rules);
        let sent = self.deduplication.remember(now, key, logged.identity.id, number);
        Ok((sent, (delay > Seconds(0)).then(|| now + delay)))
    }
}
