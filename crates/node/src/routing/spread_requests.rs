//! Executes requests for a [spread queue](zonemq_queue::spread), except receives (`polls.rs`) and FIFO sends
//! (`fifo_sends.rs`).
//!
//! Such a queue has a *partition* in each of several groups. The group that its name maps to is its *home*.

use std::sync::atomic::Ordering::Relaxed;

use futures_util::future::{join_all, try_join_all};
use tokio::time::{Instant, timeout};
use zonemq_bug_injection::{Bug, is_injected};
use zonemq_queue::cluster::requester::Requester;
use zonemq_queue::command::{Command, CommandError, Cooldown, Outcome, Reply};
use zonemq_queue::ids::{GroupId, MessageKey};
use zonemq_queue::messages::redrive::move_task::MoveTask;
use zonemq_queue::spread::Spread;
use zonemq_requests::RequestIdentity;

use super::dispatcher::{Dispatcher, Unavailable, has_stored};
use super::partitions::{Partitions, done, pick, split};
use super::preference::Preference;
use super::route::Route;
use crate::leader::arrivals::LONGEST_WAIT;

/// The keys of the messages that a command names.
fn keys_of(command: &Command) -> impl Iterator<Item = MessageKey> {
    let key_at = move |position: usize| match command {
        Command::DeleteMessages { handles, .. } => Some(handles.get(position)?.message),
        Command::ChangeMessageVisibilities { changes, .. } => Some(changes.get(position)?.0.message),
        Command::DeleteMessagesById { messages, .. } | Command::ReturnDeadLetters { messages, .. } => {
            Some(messages.get(position)?.0)
        }
        _ => None,
    };
    (0..).map_while(key_at)
}

/// A copy of `command` with only the messages at these positions.
fn part_of(command: &Command, positions: &[usize]) -> Command {
    let mut part = command.clone();
    match &mut part {
        Command::DeleteMessages { handles, .. } => *handles = pick(handles, positions),
        Command::ChangeMessageVisibilities { changes, .. } => *changes = pick(changes, positions),
        Command::DeleteMessagesById { messages, .. } | Command::ReturnDeadLetters { messages, .. } => {
            *messages = pick(messages, positions);
        }
        _ => {}
    }
    part
}

impl Dispatcher {
    /// How the command's queue is spread according to the cluster's own group, if the command needs its partitions. If
    /// that group's view is out of date, the leaders say so in their replies.
    pub(super) fn known_spread(&self, command: &Command) -> Option<Spread> {
        match command {
            Command::SendMessages { queue, .. }
            | Command::ReceiveMessages { queue, .. }
            | Command::GetQueueAttributes { queue }
            | Command::PurgeQueue { queue, .. }
            | Command::DeleteQueue { queue }
            | Command::ListMessageMoveTasks { source: queue, .. }
            | Command::CancelMessageMoveTask { source: queue, .. } => self.groups.of_cluster().spread_of(queue),
            Command::GetQueueUrl { queue } if !self.groups.reaches(self.groups.route_to_queue(queue)) => {
                self.groups.of_cluster().spread_of(queue)
            }
            _ => None,
        }
    }

    /// Executes a command for a queue that is spread, or was so a moment ago. The request has arrived at `since`.
    pub(super) async fn execute_spread(
        &self,
        command: &Command,
        by: Option<&Requester>,
        identity: Option<&RequestIdentity>,
        mut spread: Spread,
        since: Instant,
    ) -> Result<Reply, Unavailable> {
        let Some(queue) = command.queue() else {
            return Ok(Err(CommandError::QueueDoesNotExist));
        };
        let identity = identity.and_then(RequestIdentity::if_receive);
        let mut is_stored_in_part = false;
        loop {
            let partitions = Partitions { dispatcher: self, queue, spread, by, identity };
            let mut reply = partitions.serve(command, since).await?;
            if reply == Err(CommandError::QueueDoesNotExist) {
                // There may be another queue of this name by now.
                reply = self.execute_under(identity, partitions.home(), command, by).await?;
            }
            // Only FIFO sends are refused in part. When they are repeated, their accepted messages count as
            // duplicates.
            match Spread::from_reply(&reply) {
                Some(newer) => spread = newer,
                None if is_stored_in_part => return Unavailable::if_throttled(reply),
                None => return Ok(reply),
            }
            is_stored_in_part |= has_stored(&reply);
        }
    }

    /// Executes `GetQueueAttributes` for a caller that needs no message counts, and therefore only the queue's home.
    pub(crate) async fn describe_settings(
        &self,
        command: &Command,
        by: Option<&Requester>,
    ) -> Result<Reply, Unavailable> {
        if let Some((queue, spread)) = command.queue().zip(self.known_spread(command))
            && self.groups.is_sharded()
        {
            let partitions = Partitions { dispatcher: self, queue, spread, by, identity: None };
            let reply = partitions.execute(partitions.home(), command).await?;
            if reply != Err(CommandError::QueueDoesNotExist) {
                return Ok(reply);
            }
        }
        self.execute_borrowed(command, by).await
    }

    /// Whether this command starts a move task while a partition still runs its part of the previous one.
    pub(super) async fn has_running_part(&self, command: &Command) -> Result<bool, Unavailable> {
        let Command::StartMessageMoveTask { source, .. } = command else {
            return Ok(false);
        };
        let source = source.clone();
        let limit = 1;
        let list = Command::ListMessageMoveTasks { source, limit };
        let Some(spread) = self.known_spread(&list) else {
            return Ok(false);
        };
        let listed = self.execute_spread(&list, None, None, spread, Instant::now()).await?;
        Ok(matches!(listed, Ok(Outcome::MoveTasks(tasks)) if tasks.iter().any(MoveTask::is_running)))
    }

    /// Whether a command names a message of another partition than the home.
    pub(super) fn names_partitions(&self, command: &Command) -> bool {
        keys_of(command).any(|key| self.partition_of(key).is_some())
    }

    /// The partition that a message key names, if that group exists. A forged receipt handle can name any group.
    fn partition_of(&self, key: MessageKey) -> Option<GroupId> {
        let mut groups = self.groups.directory().all_groups();
        key.partition().filter(|group| groups.any(|it| it == *group))
    }

    /// Executes a command in the partitions that its messages name. Each of these commands can be repeated, so it fails
    /// as a whole if a partition is unavailable.
    pub(super) async fn execute_by_keys(
        &self,
        home: &Route,
        command: &Command,
        by: Option<&Requester>,
    ) -> Result<Reply, Unavailable> {
        let keys: Vec<MessageKey> = keys_of(command).collect();
        let parts = split(0..keys.len(), |position| self.partition_of(keys[position]).unwrap_or(GroupId(home.id.0)));
        let replies = parts.iter().map(|(group, positions)| async move {
            let part = part_of(command, positions);
            debug_assert_eq!(keys_of(&part).count(), positions.len(), "a partition gets only its own messages");
            match self.execute_single_group(self.groups.route(*group), &part, by).await? {
                // That group has no partition of the queue. The home returns the proper error.
                Err(CommandError::NeedsDirectory) => self.execute_single_group(home, &part, by).await,
                reply => Ok(reply),
            }
        });
        // `join_all`, so that the available partitions finish their parts even if another one fails.
        let replies: Vec<Reply> = join_all(replies).await.into_iter().collect::<Result<_, _>>()?;
        let mut all_results = vec![Ok(()); keys.len()];
        let mut merged = None::<Outcome>;
        for (reply, positions) in replies.into_iter().zip(parts.values()) {
            match (reply, &mut merged) {
                (Err(error), _) => return Ok(Err(error)),
                (Ok(Outcome::Each(results)), _) => {
                    for (position, result) in positions.iter().zip(results) {
                        all_results[*position] = result;
                    }
                }
                (Ok(outcome), Some(merged)) => merged.merge_partition(outcome),
                (Ok(outcome), None) => merged = Some(outcome),
            }
        }
        Ok(Ok(merged.unwrap_or(Outcome::Each(all_results))))
    }
}

impl Partitions<'_> {
    async fn serve(self, command: &Command, since: Instant) -> Result<Reply, Unavailable> {
        match command {
            Command::SendMessages { messages, .. } if self.queue.is_fifo() => {
                self.send_to_owners(command, messages).await
            }
            Command::SendMessages { .. } => self.send(command).await,
            Command::ReceiveMessages { .. } => self.receive(command, since).await,
            Command::GetQueueUrl { .. } => self.execute(self.in_turn()[0], command).await,
            Command::PurgeQueue { .. } => self.purge(command).await,
            Command::DeleteQueue { .. } => self.delete(command).await,
            Command::CancelMessageMoveTask { .. } => self.cancel_move_task(command).await,
            // Counts and move tasks are added up. If a partition is missing, there is no answer rather than a wrong one.
            _ => {
                let merged = self.execute_in(self.all(), command).await?;
                Ok(merged.unwrap_or(Err(CommandError::QueueDoesNotExist)))
            }
        }
    }

    /// Sends to one partition of a standard queue. Partitions with a nearby leader are preferred until they are busy or
    /// their nodes are crowded. Among busy ones, a slow partition has more open requests, and so gets fewer new ones.
    /// The cluster's own group is the last resort, because every node stores it.
    async fn send(self, command: &Command) -> Result<Reply, Unavailable> {
        let crowded = self.dispatcher.crowded_groups(self.queue);
        // Compared in order: a full disk is worst, then the limit of messages in flight, then the cluster's own group.
        let cost = |route: &&Route| {
            let is_full = route.last_report().is_some_and(|it| it.refuses_sends);
            let open = route.session.open_requests();
            (
                is_full,
                self.is_at_in_flight_limit(route),
                route.id.0 == 0,
                if crowded.contains(&route.id.0) {
                    Preference::of_crowded(open)
                } else {
                    Preference::of(open, || self.dispatcher.distance_to(route))
                },
            )
        };
        let choose = || self.in_turn().into_iter().min_by_key(cost).unwrap_or(self.home());
        if is_injected(Bug::RetryInAnotherPartition)
            && let Ok(reply) = timeout(LONGEST_WAIT / 4, self.execute(choose(), command)).await
        {
            return reply;
        }
        let route = choose();
        route.sent_since_report.fetch_add(command.new_messages() as u64, Relaxed);
        done(self.attempt_while_served(route, command).await?)
    }

    /// Purges all partitions. Purging the home starts the cooldown, so the home comes last. The retry of a failed purge
    /// then purges every partition again.
    async fn purge(self, command: &Command) -> Result<Reply, Unavailable> {
        let dispatcher = self.dispatcher;
        let is_home_last = !is_injected(Bug::HalfDoneLooksDone);
        let allowed = if is_home_last {
            dispatcher.check(self.home(), command, self.by).await?
        } else {
            self.execute(self.home(), command).await?
        };
        if allowed.is_err() {
            return Ok(allowed);
        }
        let origins = dispatcher.groups.routes_to_queues().map(|origin| {
            let is_partition = self.all().any(|it| it.id == origin.id);
            dispatcher.await_channels_of(origin, self.queue, None, is_partition)
        });
        try_join_all(origins).await?;
        let others = self.all().skip(1 + usize::from(is_injected(Bug::PurgeSkipsAPartition)));
        match self.execute_in(others, &self.purge_of_part()).await? {
            Some(Err(error)) => Ok(Err(error)),
            _ if is_home_last => self.execute(self.home(), command).await,
            _ => Ok(allowed),
        }
    }

    fn purge_of_part(self) -> Command {
        Command::PurgeQueue { queue: self.queue.clone(), cooldown: Cooldown::Off }
    }

    /// Deletes the queue at its home, which tells the partitions. That notice may wait behind messages for a group
    /// whose disks are full. So if the notice is late, the partitions are purged to free space.
    async fn delete(self, command: &Command) -> Result<Reply, Unavailable> {
        let reply = self.dispatcher.execute_single_group(self.home(), command, self.by).await?;
        if reply == Err(CommandError::CopiesPending) {
            let unchecked = Partitions { by: None, ..self };
            let purge = self.purge_of_part();
            let purges = self.all().skip(1).map(|it| unchecked.execute(it, &purge));
            // The reply already says that the deletion is not complete.
            let _ = timeout(LONGEST_WAIT, join_all(purges)).await;
        }
        Ok(reply)
    }

    /// Cancels a move task in all partitions. Succeeds if it was still running in any of them.
    async fn cancel_move_task(self, command: &Command) -> Result<Reply, Unavailable> {
        let mut replies = try_join_all(self.all().map(|it| self.execute(it, command))).await?;
        let Command::CancelMessageMoveTask { source, task } = command else {
            return Ok(replies.swap_remove(0));
        };
        if replies.iter().all(Result::is_err) {
            return Ok(replies.swap_remove(0));
        }
        // Parts that had ended have moved messages as well.
        let source = source.clone();
        let limit = 1;
        let list = Command::ListMessageMoveTasks { source, limit };
        let unchecked = Partitions { by: None, ..self };
        let mut moved = 0;
        for (route, reply) in self.all().zip(replies) {
            moved += match reply {
                Ok(Outcome::MoveTaskCancelled { moved }) => moved,
                _ => match unchecked.execute(route, &list).await? {
                    Ok(Outcome::MoveTasks(parts)) => parts.iter().filter(|it| it.id == *task).map(|it| it.moved).sum(),
                    _ => 0,
                },
            };
        }
        Ok(Ok(Outcome::MoveTaskCancelled { moved }))
    }
}
