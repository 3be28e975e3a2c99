//! Requests about [spread queues](zonemq_queue::spread) at the leader of a partition.
//!
//! A *partition* is the part of such a queue in one group. The queue's *home* is the group that its name maps to. The
//! home has its settings, and sends *copies* of each change to the other partitions through
//! [channels](zonemq_queue::channels).

use zonemq_bug_injection::{Bug, is_injected};
use zonemq_queue::channels::{Delivery, GroupCommand};
use zonemq_queue::command::{Command, CommandError, Outcome, Reply, Request};
use zonemq_queue::ids::QueueKey;
use zonemq_queue::spread::Spread;
use zonemq_queue::state::State;
use zonemq_raft::ProposeError;

use super::protocol::LeaderReply;
use super::service::LeaderService;

impl LeaderService {
    pub(crate) fn spread_of(&self, queue: &QueueKey) -> Option<Spread> {
        self.group.read(|state| state.spread_of(queue))
    }

    /// Whether [`reply_of_partition`](Self::reply_of_partition) must see a command whose dispatcher does not know the queue
    /// as spread. A standard queue accepts sends at its home whether or not it is spread.
    pub(super) fn may_need_partitions(&self, command: &Command) -> bool {
        match command {
            Command::SendMessages { queue, .. } => {
                self.spreads_before_send(queue) || (queue.is_fifo() && self.spread_of(queue).is_some())
            }
            Command::ReceiveMessages { queue, .. } => self.spread_of(queue).is_some(),
            Command::GetQueueAttributes { .. }
            | Command::PurgeQueue { .. }
            | Command::ListMessageMoveTasks { .. }
            | Command::CancelMessageMoveTask { .. } => true,
            _ => false,
        }
    }

    /// The reply to a request that needs no log entry in this partition, or `None` if it must be executed. `known` is
    /// what the request's dispatcher knows of the queue.
    pub(super) async fn reply_of_partition(
        &self,
        known: Option<Spread>,
        request: &Request,
    ) -> Result<Option<Reply>, ProposeError> {
        let Some(queue) = request.command.queue() else {
            return Ok(None);
        };
        self.ensure_current().await?;
        let messages = match &request.command {
            Command::SendMessages { messages, .. } => Some(messages),
            _ => None,
        };
        if known.is_none() && messages.is_some() && self.spreads_before_send(queue) {
            self.spread(queue.clone()).await?;
        }
        // Read the state only once: a stored reply takes precedence over all that has happened to the queue since.
        let refusal = self.group.read(|state| match (known, state.spread_of(queue)) {
            _ if state.has_reply(request.id) => None,
            (None, None) => None,
            (None, Some(spread)) => Some(Err(CommandError::IsSpread(Box::new(spread)))),
            (Some(known), Some(spread)) if known.id == spread.id || is_injected(Bug::QueueIdIgnored) => {
                let messages = messages?;
                if spread.deduplicates_across_partitions && !known.deduplicates_across_partitions {
                    return Some(Err(CommandError::IsSpread(Box::new(spread))));
                }
                state.reply_without_entry(queue, messages)
            }
            (Some(_), _) => Some(Err(CommandError::QueueDoesNotExist)),
        });
        if matches!(refusal, Some(Err(CommandError::IsSpread(_)))) && request.command.changes_state() {
            // An earlier attempt may have passed this check, and be on its way into the log. Commit an entry behind it
            // to find out.
            let queue = queue.clone();
            self.propose_own(Command::GetQueueUrl { queue }).await?;
            return Ok(refusal.filter(|_| !self.has_reply(request.id)));
        }
        Ok(refusal)
    }

    /// Spreads a queue of this group, and waits a moment for its partitions.
    pub(crate) async fn spread(&self, queue: QueueKey) -> Result<(), ProposeError> {
        let ticket = self.session.begin();
        let name = queue.name.clone();
        let command = Command::Group(Box::new(GroupCommand::Spread(queue)));
        let reply = self.propose(ticket.request(command)).await?;
        if matches!(reply, Ok(Outcome::Sending(_))) {
            tracing::info!(queue = name, "a queue is spread over the queue groups");
        }
        // If the command to spread the queue was refused, the queue stays as it is.
        let _ = self.after_arrival(reply).await;
        Ok(())
    }

    /// Executes a command that changes a queue, and waits until all partitions have a copy of the change. After a
    /// timeout, the reply is `CopiesPending`. A command that fails while an earlier change of the queue is still on its
    /// way may be the retry of that change. The client would read its error as "already done", so that reply waits too.
    pub(super) async fn change_queue(&self, request: Box<Request>) -> Result<Reply, ProposeError> {
        let queue = request.command.queue().cloned();
        let is_move = matches!(request.command, Command::StartMessageMoveTask { .. });
        let reply = self.propose(request).await;
        if is_move {
            self.move_task_started.notify_one();
        }
        let reply = self.after_copies(reply?).await;
        if reply.is_ok() {
            self.spread_if_all_are(queue).await?;
        } else if let Some(queue) = queue
            && reply != Err(CommandError::CopiesPending)
        {
            return Ok(self.after_earlier_copies(&queue, reply).await);
        }
        Ok(reply)
    }

    /// Spreads a queue at an operator's request, and waits for its partitions, even if an earlier request began to
    /// spread it.
    pub(super) async fn spread_on_request(
        &self,
        queue: QueueKey,
        request: Box<Request>,
    ) -> Result<Reply, ProposeError> {
        Ok(match self.propose(request).await? {
            reply @ Ok(Outcome::Sending(_)) => self.after_copies(reply).await,
            reply => self.after_earlier_copies(&queue, reply).await,
        })
    }

    /// Waits until all partitions have the earlier changes of a queue. Returns `reply`, or `CopiesPending` after a timeout.
    async fn after_earlier_copies(&self, queue: &QueueKey, reply: Reply) -> Reply {
        if self.group.read(|state| state.has_pending_copies(queue)) && !is_injected(Bug::HalfDoneLooksDone) {
            let ends = self.group.read(State::clone).channel_ends_of_copies(queue);
            if !self.arrivals.wait_for_copies(&ends).await {
                return Err(CommandError::CopiesPending);
            }
        }
        reply
    }

    /// Whether this group is the home of a spread queue, and a recovery has set it back to an older state of that queue
    /// than the cluster's own group knows.
    pub(crate) fn is_set_back(&self, queue: &QueueKey) -> bool {
        let cluster = self.cluster_group.as_ref();
        let known = cluster.and_then(|it| it.read(|state| state.spread_of(queue)));
        known.is_some_and(|known| self.group.read(|state| state.is_behind(queue, known)))
    }

    /// Fails if this group is the home of one of these queues and [was set back](Self::is_set_back). Until it is
    /// repaired, it would use old settings and copy them to the partitions. The dispatcher retries.
    pub(super) fn refuse_if_set_back<'q>(
        &self,
        queues: impl IntoIterator<Item = &'q QueueKey>,
    ) -> Result<(), ProposeError> {
        if queues.into_iter().any(|it| self.is_set_back(it)) {
            return Err(ProposeError::NotLeader { leader: None });
        }
        Ok(())
    }

    /// Like [`refuse_if_set_back`](Self::refuse_if_set_back), for a delivery, whose refusal holds up its whole channel.
    /// If this node is cut off from the cluster's own group, it may have missed a deletion. The sending group then
    /// decides what to do about a queue that does not exist here.
    pub(super) fn refuse_delivery_if_set_back(&self, delivery: &Delivery) -> Result<(), ProposeError> {
        let is_informed = self.cluster_group.as_ref().is_some_and(|cluster| {
            let status = cluster.status();
            status.has_working_leader()
        });
        let exists = |queue: &QueueKey| self.group.read(|state| state.queue_tags(queue).is_some());
        let queues = delivery.destinations();
        self.refuse_if_set_back(queues.filter(|it| is_informed || exists(it)))
    }

    /// Whether a delivery must go back to its sender, to find out if a queue was deleted or its partition here is yet
    /// to come.
    pub(super) fn lacks_partition_for(&self, delivery: &Delivery) -> bool {
        let may_have_forgotten =
            delivery.destinations().any(|it| self.is_set_back(it)) && !is_injected(Bug::ForgottenQueueLooksDeleted);
        self.group.read(|state| {
            let mut queues = delivery.destinations();
            (may_have_forgotten || queues.any(|it| state.lacks_partition_of(it)))
                && !is_injected(Bug::MissingPartitionRefuses)
        })
    }

    /// Waits until the messages for a queue, or for some of its message groups, have left the channels of this group.
    /// Without message `groups`, as for a purge, it skips channels to groups whose disks are full.
    pub(super) async fn await_channels(
        &self,
        queue: &QueueKey,
        groups: Option<Vec<String>>,
    ) -> Result<LeaderReply, ProposeError> {
        // No log entry is needed: most groups that are asked have nothing for the queue, and their slow disks must not
        // hold it up.
        self.ensure_current().await?;
        // Wait twice, because the home can pass a message on into another channel.
        for _ in 0..2 {
            let ends = match &groups {
                Some(groups) => self.group.read(|state| state.channel_ends_of_groups(queue, groups)),
                // Scan a clone of the state, so that applying entries does not wait for the scan.
                None => self.group.read(State::clone).channel_ends_of_queue(queue),
            };
            self.arrivals.wait_without_limit(&ends, groups.is_none()).await;
        }
        Ok(LeaderReply::Done(Ok(Outcome::Done)))
    }

    /// Waits until all partitions have a copy of a change of a spread queue. Returns `reply`, or `CopiesPending` after
    /// a timeout.
    pub(super) async fn after_copies(&self, reply: Reply) -> Reply {
        let Ok(Outcome::Sending(sending)) = reply else {
            return reply;
        };
        if Box::pin(self.arrivals.wait_for_copies(&sending.ends)).await {
            Ok(sending.outcome)
        } else {
            Err(CommandError::CopiesPending)
        }
    }
}
