//! Redrive: move tasks that return messages from a dead-letter queue.
//!
//! Tasks are part of the state, so they continue after a change of leader. The leader proposes
//! [`MoveMessages`](crate::command::Command::MoveMessages) repeatedly. The number of messages that a command moves
//! follows from the rate of the task and the time since its start, so repeated commands cannot exceed the rate. For
//! example, a task with 10 messages per second may have moved 26 after 2.5 seconds: 25, and one at the start. Each
//! message is moved atomically. A message for another Raft group counts against the rate when it enters the channel,
//! and counts as moved when it is acknowledged.
//!
//! The [glossary](crate#glossary) explains *channel*, *partition*, *queue group* and *dispatcher*.

pub mod move_task;

use std::sync::Arc;

use zonemq_bug_injection::{Bug, is_injected};

use crate::channels::item::{Kind, Transfer};
use crate::command::{CommandError, Event, Moved, Outcome, Reply};
use crate::ids::{MessageId, MessageKey, MoveTaskId, QueueKey};
use crate::message::ContentLocation;
use crate::messages::Removed;
use crate::messages::identity::Identity;
use crate::messages::redrive::move_task::{MoveFailure, MoveTask, MoveTaskStatus};
use crate::state::{Context, State};
use crate::time::Millis;

/// The maximum number of messages that one command moves, so that it does not delay other commands for long.
const MESSAGES_PER_COMMAND: u64 = 500;

impl State {
    pub(crate) fn start_move_task(
        &mut self,
        source: &QueueKey,
        destination: Option<&QueueKey>,
        max_per_second: Option<u16>,
        context: &mut Context<'_>,
    ) -> Reply<ContentLocation> {
        let now = self.clock.now();
        let to_move = self
            .maintained_partition(source, context)
            .map_err(|_| CommandError::MoveSourceDoesNotExist)?
            .messages
            .counts()
            .visible;
        if let Some(destination) = destination.filter(|it| self.is_home_of(it)) {
            self.check_move_destination(source, destination)?;
        }
        // With queue groups, the queues that use this one as their dead-letter queue may be in other groups. The
        // dispatcher has already checked that such a queue exists.
        if !self.catalog.is_dead_letter_queue(source) && !self.channels.are_used() {
            return Err(CommandError::MoveSourceIsNotDeadLetterQueue);
        }
        let home = self.spread_of(source).map(|_| self.channels.group());
        let task = MoveTask {
            id: self.move_tasks.next_id(home),
            destination: destination.cloned(),
            max_per_second,
            status: MoveTaskStatus::Running,
            moved: 0,
            to_move,
            started_at: now,
        };
        self.move_tasks.start(source, task).map(Outcome::MoveTaskStarted).ok_or(CommandError::MoveTaskIsRunning)
    }

    pub(crate) fn check_move_destination(&self, source: &QueueKey, destination: &QueueKey) -> Result<(), CommandError> {
        let found = self.partitions.find(destination);
        found.map_err(|_| CommandError::MoveDestinationDoesNotExist)?;
        if destination.is_fifo() != source.is_fifo() {
            return Err(CommandError::MoveDestinationOfOtherType);
        }
        Ok(())
    }

    pub(crate) fn list_move_tasks(&self, source: &QueueKey, limit: u8) -> Reply<ContentLocation> {
        self.catalog.find(source).map_err(|_| CommandError::MoveSourceDoesNotExist)?;
        let tasks = self.move_tasks.of(source).take(limit.into());
        Ok(Outcome::MoveTasks(tasks.cloned().collect()))
    }

    pub(crate) fn cancel_move_task(&mut self, source: &QueueKey, id: MoveTaskId) -> Reply<ContentLocation> {
        let rules = self.cluster.rules;
        if rules.reports_deleted_move_source() && self.catalog.find(source).is_err() {
            return Err(CommandError::MoveSourceDoesNotExist);
        }
        let has_ended = rules.match_sqs_exactly() && self.move_tasks.has_ended(source, id);
        let refusal = if has_ended { CommandError::MoveTaskHasEnded } else { CommandError::MoveTaskDoesNotExist };
        let task = self.move_tasks.find_running(source, id).ok_or(refusal)?;
        let moved = task.moved + self.channels.in_transit(id);
        self.move_tasks.end(source, id, MoveTaskStatus::Cancelled);
        Ok(Outcome::MoveTaskCancelled { moved })
    }

    pub(crate) fn move_messages(
        &mut self,
        source: &QueueKey,
        id: MoveTaskId,
        context: &mut Context<'_>,
    ) -> Reply<ContentLocation> {
        let now = self.clock.now();
        let task = self.move_tasks.find_running(source, id).ok_or(CommandError::MoveTaskDoesNotExist)?.clone();
        if self.partition_without_expired(source, context)?.is_none() {
            return Ok(Outcome::MessagesMoved { count: 0 });
        }
        let partitions = if id.is_of_spread_queue() { self.directory().partitions_of(source).count() } else { 1 };
        let mut count = 0;
        let mut arrived = 0;
        let mut final_status = None;
        // Move no more messages than there were at the start, since some may return as dead letters in the meantime.
        for ordinal in 0..messages_due(&task, partitions, self.channels.in_transit(id), now) {
            match self.move_first(source, &task, ordinal, context) {
                Ok(MoveResult::Arrived) => arrived += 1,
                Ok(MoveResult::InTransit) => {}
                Ok(MoveResult::ChannelFull) => break,
                Ok(MoveResult::NothingLeft) => {
                    let have_all_arrived = self.channels.in_transit(id) == 0;
                    final_status = have_all_arrived.then_some(MoveTaskStatus::Completed);
                    break;
                }
                Err(failure) => {
                    final_status = Some(MoveTaskStatus::Failed(failure));
                    break;
                }
            }
            count += 1;
        }
        if let Some(task) = self.move_tasks.find_running(source, id) {
            task.moved += arrived;
            if task.moved == task.to_move {
                final_status = Some(MoveTaskStatus::Completed);
            }
        }
        if let Some(status) = final_status {
            self.move_tasks.end(source, id, status);
        }
        Ok(Outcome::MessagesMoved { count })
    }

    /// Moves single dead letters to their source queues.
    pub(crate) fn return_dead_letters(
        &mut self,
        queue: &QueueKey,
        messages: &[(MessageKey, MessageId)],
        context: &mut Context<'_>,
    ) -> Reply<ContentLocation> {
        let mut count = 0;
        if self.partition_without_expired(queue, context)?.is_none() {
            return Ok(Outcome::MessagesMoved { count });
        }
        for (ordinal, (key, id)) in messages.iter().enumerate() {
            let partition = self.partitions.find(queue)?;
            let found = partition.messages.visible_message(*key);
            let source =
                found.filter(|message| message.id() == *id).and_then(|message| message.dead_letter_source().cloned());
            let Some(source) = source else { continue };
            let step = self.move_one((queue, *key), source, None, ordinal, context);
            count += u64::from(matches!(step, Ok(MoveResult::Arrived | MoveResult::InTransit)));
        }
        Ok(Outcome::MessagesMoved { count })
    }

    /// Moves the next message of a task.
    fn move_first(
        &mut self,
        source: &QueueKey,
        task: &MoveTask,
        ordinal: u64,
        context: &mut Context<'_>,
    ) -> Result<MoveResult, MoveFailure> {
        let partition = self.partitions.find(source).ok();
        let Some((key, first)) = partition.and_then(|partition| partition.messages.first()) else {
            return Ok(MoveResult::NothingLeft);
        };
        let destination = task.destination.clone().map(Arc::new);
        let destination = destination
            .or_else(|| first.dead_letter_source().cloned())
            .ok_or(MoveFailure::CouldNotDetermineMessageSource)?;
        let ordinal = usize::try_from(ordinal).unwrap_or(usize::MAX);
        self.move_one((source, key), destination, Some(task.id), ordinal, context)
            .map_err(|_| MoveFailure::DestinationQueueDoesNotExist)
    }

    /// Moves a visible message to a queue, or into the channel to its group, unless that channel is full. Fails if that
    /// queue belongs to this group and does not exist.
    fn move_one(
        &mut self,
        (from, key): (&QueueKey, MessageKey),
        to: Arc<QueueKey>,
        task: Option<MoveTaskId>,
        ordinal: usize,
        context: &mut Context<'_>,
    ) -> Result<MoveResult, CommandError> {
        let message = self.partitions.find(from)?.messages.visible_message(key);
        let message_group = message.and_then(|it| it.group().cloned());
        let message_group = message_group.as_deref();
        let group = self.next_group_of(&to, message_group);
        match group {
            Some(_) if self.needs_full_channel(&to, message_group) => return Ok(MoveResult::ChannelFull),
            Some(_) => {}
            None => drop(self.maintained_partition(&to, context)?),
        }
        let partition = self.partitions.find_mut(from)?;
        let taken =
            if is_injected(Bug::MoveCopies) { partition.messages.copy(key) } else { partition.messages.take(key) };
        if is_injected(Bug::MoveLoses) {
            return Ok(MoveResult::Arrived);
        }
        let Some(message) = taken else {
            return Ok(MoveResult::NothingLeft);
        };
        let from = Arc::new(from.clone());
        let from_id = partition.queue;
        let Some(group) = group else {
            let identity = Identity::derived(context.nonce, context.ordinal, ordinal);
            self.add_moved(&from, &to, message, identity, context)?;
            return Ok(MoveResult::Arrived);
        };
        let transfer = Transfer { from, from_id, to, message };
        self.send_item(group, Kind::Moved(transfer, task), context);
        Ok(MoveResult::InTransit)
    }

    /// Adds a message that was taken from another queue, as a new message with a new id. Fails if the queue does not
    /// exist.
    pub(crate) fn add_moved(
        &mut self,
        from: &Arc<QueueKey>,
        to: &Arc<QueueKey>,
        message: Removed,
        identity: Identity,
        context: &mut Context<'_>,
    ) -> Result<(), CommandError> {
        let now = self.clock.now();
        let id = message.id();
        let messages = &mut self.maintained_partition(to, context)?.messages;
        messages.send_moved(now, identity, message);
        context.events.push(Event::Moved(Moved {
            message: id,
            now: identity.id,
            from: Arc::clone(from),
            to: Arc::clone(to),
        }));
        context.report_visible(to, messages.take_became_receivable());
        Ok(())
    }
}

/// The result of an attempt to move one message.
enum MoveResult {
    /// The message is in its destination queue.
    Arrived,
    /// The message is in a channel to another Raft group.
    InTransit,
    ChannelFull,
    NothingLeft,
}

/// The number of messages that the task may move now. `partitions` partitions share its rate equally, and `in_transit`
/// of its messages are in channels.
fn messages_due(task: &MoveTask, partitions: usize, in_transit: u64, now: Millis) -> u64 {
    let taken = task.moved + in_transit;
    let remaining = (task.to_move - taken).min(MESSAGES_PER_COMMAND);
    let Some(rate) = task.max_per_second else {
        return remaining;
    };
    let allowed_by_rate =
        u128::from(now.millis_since(task.started_at)) * u128::from(rate) / (1000 * partitions as u128);
    // One message is due at the start, so that a slow task does not begin with a pause.
    let due = u64::try_from(allowed_by_rate).unwrap_or(u64::MAX).saturating_add(1);
    due.saturating_sub(taken).min(remaining)
}
