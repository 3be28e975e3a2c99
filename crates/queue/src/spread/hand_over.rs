//! The hand-over: how a FIFO queue is spread without reordering or duplicating messages.
//!
//! Each message group of a spread FIFO queue has an *owner* among the queue groups. Messages that are at the home when
//! the queue is spread stay there, and so does their message group until it is empty. During the hand-over, new
//! messages therefore go to the home first, which decides:
//!
//! 1. If the home knows the deduplication id, the message is a duplicate.
//! 2. If the home is the owner, or still has a message of that message group, it accepts the message.
//! 3. Otherwise it *passes the message on*: it declines, and the dispatcher or the sending group sends it to the owner.
//!
//! A message group of another owner that is empty at the home therefore stays empty. So it has messages in one
//! partition at a time, and the third case needs no log entry.
//!
//! The [glossary](crate#glossary) explains the terms of this crate.

use zonemq_bug_injection::{Bug, is_injected};

use crate::command::{CommandError, Outcome, Reply};
use crate::ids::{GroupId, QueueId, QueueKey};
use crate::message::{NewMessage, SentMessage};
use crate::messages::deduplication::{self, DeduplicationKey};
use crate::messages::partition::Partition;
use crate::state::{Context, State};

impl State {
    /// Whether this FIFO queue has messages, deduplication ids, or messages in channels that may return to it.
    pub(super) fn needs_hand_over(&self, queue: &QueueKey) -> bool {
        let is_used = |it: &Partition| {
            it.messages.len() > 0
                || !it.deduplication.is_empty()
                || self.channels.leaving_groups(it.queue).next().is_some()
        };
        queue.is_fifo() && self.partitions.find(queue).is_ok_and(is_used)
    }

    /// The owner of a message group, if this is the home of a spread FIFO queue and must pass that group's messages on.
    pub(crate) fn passes_on(&self, queue: &QueueKey, group: Option<&str>) -> Option<GroupId> {
        self.spread_of(queue).filter(|_| queue.is_fifo() && self.is_home_of(queue))?;
        let group = group.unwrap_or_default();
        let partition = self.partitions.find(queue).ok()?;
        let owner = self.directory().owner_of(group);
        let stays_at_home = owner == self.channels.group()
            || partition.messages.has_group(group)
            || self.channels.is_leaving(partition.queue, group);
        (!stays_at_home).then_some(owner)
    }

    /// For each message of a send, the error with which the home passes it on, or `None` if this partition handles it.
    /// Empty unless this is a spread FIFO queue.
    pub(crate) fn passed_on(&self, queue: &QueueKey, messages: &[NewMessage]) -> Vec<Option<CommandError>> {
        let Some(spread) = self.spread_of(queue).filter(|_| queue.is_fifo()) else {
            return Vec::new();
        };
        let passed_on = |message: &NewMessage| {
            self.passes_on(queue, message.message_group.as_deref())?;
            let is_new = self.original_of(queue, message).is_none() || is_injected(Bug::HandOverForgetsDuplicates);
            is_new.then(|| CommandError::IsSpread(Box::new(spread)))
        };
        messages.iter().map(passed_on).collect()
    }

    /// The reply to a send that needs no log entry, because all its messages are passed on.
    pub fn reply_without_entry(&self, queue: &QueueKey, messages: &[NewMessage]) -> Option<Reply> {
        let results = self.passed_on(queue, messages).into_iter();
        let results: Vec<_> = results.map(|it| it.map(Err)).collect::<Option<_>>()?;
        (!results.is_empty()).then_some(Ok(Outcome::Sent(results)))
    }

    /// For each message of a send: the reply to its original if this partition knows it as a duplicate, or else
    /// `IsSpread`.
    pub(crate) fn find_duplicates(&self, queue: &QueueKey, messages: &[NewMessage]) -> Reply {
        let spread = self.spread_of(queue);
        let spread = spread.ok_or(CommandError::QueueDoesNotExist)?;
        if !self.partitions.find(queue)?.has_deduplication_ids(messages) {
            return Err(CommandError::DeduplicationIdMissing);
        }
        let results = messages.iter().map(|message| {
            let original = self.original_of(queue, message);
            original.ok_or_else(|| CommandError::IsSpread(Box::new(spread)))
        });
        Ok(Outcome::Sent(results.collect()))
    }

    fn original_of(&self, queue: &QueueKey, message: &NewMessage) -> Option<SentMessage> {
        let partition = self.partitions.find(queue).ok()?;
        let fifo = partition.attributes.fifo?;
        let id = deduplication::id_of(fifo, &message.content)?;
        let key = DeduplicationKey::new(fifo, message, id);
        partition.deduplication.find(self.clock.now(), &key)
    }

    /// Whether the home of a queue still has messages of message groups that other partitions own. Scans its message
    /// groups.
    pub fn holds_groups_of_others(&self, queue: &QueueKey) -> bool {
        let has_other_owner = |group: &str| self.directory().owner_of(group) != self.channels.group();
        self.partitions.find(queue).is_ok_and(|partition| {
            let leaving = self.channels.leaving_groups(partition.queue);
            partition.messages.groups().chain(leaving).any(has_other_owner)
        }) && !is_injected(Bug::HandOverEndsWithMessages)
    }

    /// Ends the hand-over, so that dispatchers and origins send to the owners directly. Also announces that the home
    /// has [stopped forwarding](super::Spread::has_stopped_forwarding), if that is the case. Does nothing if the queue
    /// has another id than `id`.
    pub(crate) fn end_hand_over(&mut self, queue: &QueueKey, id: QueueId, context: &mut Context<'_>) {
        let stops_forwarding = self.can_stop_forwarding(queue);
        if let Some(spread) = self.spread.by_queue.get_mut(queue)
            && spread.id == id
            && (std::mem::take(&mut spread.is_handing_over) || stops_forwarding)
        {
            self.copy_settings(queue, context);
        }
    }
}
