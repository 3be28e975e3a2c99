//! Chaos: makes the rare but legal behaviours of SQS and SNS happen on purpose, so that tests of applications meet them.
//!
//! A queue or topic has at most one [`Behaviour`] at a time, such as duplicates, reordering, redelivery after a delete,
//! empty polls, failed batch entries or server errors. This module produces them in front of the dispatcher, by changing
//! commands and replies and by issuing ordinary commands of its own. The state machine knows nothing of chaos. The
//! ledger decides whether a request is affected, and records what was done.

mod failed_calls;
mod overlap;

use std::time::Duration;

use zonemq_faults::chaos::Behaviour;
use zonemq_queue::cluster::requester::Requester;
use zonemq_queue::command::{Command, CommandError, Notified, Outcome, Reply};
use zonemq_queue::ids::QueueKey;
use zonemq_queue::messages::receipt_handle::ReceiptHandle;
use zonemq_queue::queues::attributes::QueueDescription;
use zonemq_queue::time::Seconds;
use zonemq_queue::topics::command::{Publication, TopicCommand};
use zonemq_requests::RequestIdentity;

use super::chaos_commands::{DUPLICATE_BIT, deleted_by, for_each_handle, request_of};
use crate::fault_injection::chaos::Chaos;
use crate::fault_injection::chaos::client::Client;
use crate::fault_injection::chaos::ledger::Request;
use crate::routing::dispatcher::{Dispatcher, Unavailable};

/// The receives that a withheld message needs: one by chaos, one for its delivery, and one for a retry.
const RECEIVES_IF_WITHHELD: u32 = 3;
/// The receives that a message needs if its first delete is ignored.
const RECEIVES_IF_REDELIVERED: u32 = 2;
/// How long the behaviour `reorder` waits for a second message that can overtake the only one in a response.
const OVERTAKE_WAIT: Duration = Duration::from_millis(100);

type Executed = Result<Reply, Unavailable>;

/// The behaviour that answers a request with a server error.
pub(crate) struct Failed(pub(crate) Behaviour);

fn messages_of(outcome: Outcome) -> Vec<Notified> {
    match outcome {
        Outcome::Notified(messages) => messages,
        Outcome::Received(messages) => {
            messages.into_iter().map(|message| Notified { message, notification: None }).collect()
        }
        _ => Vec::new(),
    }
}

fn outcome_of(messages: Vec<Notified>) -> Outcome {
    if messages.iter().any(|it| it.notification.is_some()) {
        return Outcome::Notified(messages);
    }
    Outcome::Received(messages.into_iter().map(|it| it.message).collect())
}

/// Whether the queue's redrive policy lets a message be received `deliveries` times before it becomes a dead letter.
fn allows_deliveries(queue: &QueueDescription, deliveries: u32) -> bool {
    let policy = queue.attributes.redrive_policy.as_ref();
    policy.is_none_or(|policy| policy.max_receive_count >= deliveries)
}

impl Chaos {
    /// Executes the command of an operation, unless the client is to get a server error.
    pub(crate) async fn execute(
        &self,
        dispatcher: &Dispatcher,
        (operation, client): (&'static str, Client),
        command: &mut Command,
        by: Option<&Requester>,
        identity: Option<&RequestIdentity>,
    ) -> Result<Executed, Failed> {
        self.locked().ledger.count_request();
        let Some(request) = request_of(command, operation).filter(|_| !client.is_spared) else {
            let executed = dispatcher.execute_borrowed(command, by).await;
            if let (Ok(Ok(_)), Some(deleted)) = (&executed, deleted_by(command)) {
                self.locked().ledger.forget(|target| *target == deleted);
            }
            return Ok(executed);
        };
        let (behaviour, has_failed) = {
            let mut state = self.locked();
            for_each_handle(command, |handle| {
                state.ledger.used(handle);
                state.holdings.remove(client.access_key, handle);
            });
            let behaviour = state.behaviour_of(&request.target.name);
            state.ledger.counts(Behaviour::ServerError).chances += 1;
            let has_failed = state.ledger.observe(&request);
            if behaviour == Some(Behaviour::ServerError) && state.ledger.fail_request(&request) {
                return Err(Failed(Behaviour::ServerError));
            }
            (behaviour, has_failed)
        };
        let call = Call { chaos: self, dispatcher, by, client, request, behaviour };
        if let Some(executed) = call.fail_call(command).await? {
            return Ok(executed);
        }
        Ok(match &*command {
            Command::SendMessages { .. } | Command::Publish { .. } if operation.ends_with("Batch") && !has_failed => {
                call.batch(command).await
            }
            Command::ReceiveMessages { queue, .. } => {
                call.release_abandoned().await;
                let executed = if queue.is_fifo() {
                    dispatcher.execute_first(command, by, identity).await
                } else {
                    call.receive(queue, command, identity).await
                };
                call.note_holdings(queue, &executed);
                executed
            }
            Command::DeleteMessages { queue, handles } if !queue.is_fifo() => call.delete(queue, handles).await,
            _ => dispatcher.execute_first(command, by, identity).await,
        })
    }

    /// Changes the result of a receive that was already waiting when chaos was switched on. Other results stay as they are.
    pub(crate) async fn join(
        &self,
        dispatcher: &Dispatcher,
        operation: &'static str,
        command: &Command,
        by: Option<&Requester>,
        executed: Executed,
    ) -> Executed {
        match (command, request_of(command, operation)) {
            (Command::ReceiveMessages { queue, .. }, Some(request)) if !queue.is_fifo() => {
                let behaviour = self.locked().behaviour_of(&request.target.name);
                let call = Call { chaos: self, dispatcher, by, client: Client::default(), request, behaviour };
                call.received(command, executed?).await
            }
            _ => executed,
        }
    }
}

/// One client request that is being executed under chaos.
struct Call<'c> {
    chaos: &'c Chaos,
    dispatcher: &'c Dispatcher,
    by: Option<&'c Requester>,
    client: Client,
    request: Request,
    /// The active behaviour of the request's queue or topic.
    behaviour: Option<Behaviour>,
}

impl Call<'_> {
    async fn execute(&self, command: &Command) -> Executed {
        self.dispatcher.execute_borrowed(command, self.by).await
    }

    /// Counts an opportunity for `behaviour` in the ledger, and returns whether that behaviour is active.
    fn count_opportunity(&self, behaviour: Behaviour) -> bool {
        self.chaos.locked().ledger.counts(behaviour).chances += 1;
        self.behaviour == Some(behaviour)
    }

    /// Reads a queue's attributes and counts. Returns `None` on any error, which the client's own command then reports.
    async fn describe(&self, queue: &QueueKey) -> Option<Box<QueueDescription>> {
        match self.execute(&Command::GetQueueAttributes { queue: queue.clone() }).await {
            Ok(Ok(Outcome::Described(description))) => Some(description),
            _ => None,
        }
    }

    /// Makes received messages visible again.
    async fn release(&self, queue: &QueueKey, handles: Vec<ReceiptHandle>) -> Executed {
        let changes = handles.into_iter().map(|handle| (handle, Seconds(0))).collect();
        self.execute(&Command::ChangeMessageVisibilities { queue: queue.clone(), changes }).await
    }

    /// Executes a batch of sends or publishes, and may fail one entry. That is always the last entry, so that a client
    /// which sends it again keeps the order of a FIFO queue.
    async fn batch(&self, command: &Command) -> Executed {
        if !self.count_opportunity(self.request.entry_failure_behaviour())
            || !self.chaos.locked().ledger.fail_last_entry(&self.request)
        {
            return self.execute(command).await;
        }
        let mut rest = command.clone();
        match &mut rest {
            Command::SendMessages { messages, .. } => drop(messages.pop()),
            Command::Publish { messages, .. } => {
                messages.truncate(messages.iter().rposition(Publication::is_message).unwrap_or(0));
            }
            _ => {}
        }
        // If no entry is left, only check that the queue or topic exists.
        let rest = match rest {
            Command::SendMessages { queue, messages } if messages.is_empty() => Command::GetQueueUrl { queue },
            Command::Publish { topic, messages } if messages.is_empty() => {
                Command::Topic(Box::new(TopicCommand::ListTags { topic: *topic }))
            }
            rest => rest,
        };
        let executed = self.execute(&rest).await;
        let reports_failure = matches!(executed, Ok(Ok(_)));
        self.chaos.locked().ledger.settle_failed_entry(&self.request, reports_failure);
        Ok(executed?.map(|outcome| {
            let mut entries = if let Outcome::Sent(entries) = outcome { entries } else { Vec::new() };
            entries.push(Err(CommandError::RequestAbandoned));
            Outcome::Sent(entries)
        }))
    }

    /// Executes a receive from a standard queue, which may return nothing, be reordered, or contain a duplicate.
    async fn receive(&self, queue: &QueueKey, command: &Command, identity: Option<&RequestIdentity>) -> Executed {
        if self.behaviour == Some(Behaviour::Overlap)
            && let Some(executed) = self.receive_overlapping(queue, command).await
        {
            return executed;
        }
        if let &Command::ReceiveMessages { wait_time, .. } = command
            && wait_time.is_none_or(|time| time == Seconds(0))
            && self.count_opportunity(Behaviour::EmptyPoll)
            && let Some(description) = self.describe(queue).await
            && wait_time.unwrap_or(description.attributes.receive_message_wait_time) == Seconds(0)
            && description.visible > 0
            && self.chaos.locked().ledger.empty_poll(&self.request)
        {
            return Ok(Ok(Outcome::Received(Vec::new())));
        }
        self.received(command, self.dispatcher.execute_first(command, self.by, identity).await?).await
    }

    /// Records the messages of a receive, and may reorder them or add a duplicate.
    async fn received(&self, command: &Command, reply: Reply) -> Executed {
        let &Command::ReceiveMessages { ref queue, max_messages, visibility_timeout, .. } = command else {
            return Ok(reply);
        };
        let mut messages = match reply {
            Ok(outcome) => messages_of(outcome),
            error => return Ok(error),
        };
        let first = messages.iter().find(|it| it.message.receive_count == 1).cloned();
        if let Some(first) = &first
            && self.count_opportunity(Behaviour::Reorder)
        {
            messages.reverse();
            if messages.len() == 1
                && let Some(other) = self.receive_overtaking_message(queue, first, visibility_timeout).await
            {
                messages = vec![other];
            }
            if messages.len() > 1 || messages[0].message.id != first.message.id {
                self.chaos.locked().ledger.acted(Behaviour::Reorder, self.request.example(Some(first.message.id)));
            }
        }
        let is_full = messages.len() == usize::from(max_messages);
        let could_duplicate = first.is_some() && max_messages > 1;
        let should_duplicate = could_duplicate && self.count_opportunity(Behaviour::Duplicate);
        let has_room = !is_full || (should_duplicate && self.make_room(queue, &mut messages, visibility_timeout).await);
        for delivered in &mut messages {
            let ledger = &mut self.chaos.locked().ledger;
            ledger.hide_own_receive(&mut delivered.message);
            ledger.delivered(&delivered.message);
        }
        if let Some(first) = &first
            && self.count_opportunity(Behaviour::Overlap)
        {
            self.offer(queue, first, visibility_timeout).await;
        }
        if let Some(mut copy) = first.filter(|_| should_duplicate && has_room) {
            let original = copy.message.receipt_handle;
            copy.message.receipt_handle.receive_count |= DUPLICATE_BIT;
            let example = self.request.example(Some(copy.message.id));
            self.chaos.locked().ledger.duplicated([original, copy.message.receipt_handle], example);
            messages.push(copy);
        }
        Ok(Ok(outcome_of(messages)))
    }

    /// Returns the queue's description if chaos may withhold a received message from the client and release it. That uses
    /// up one receive, and the redrive policy must still allow a delivery and a retry.
    async fn can_withhold(
        &self,
        queue: &QueueKey,
        visibility_timeout: Option<Seconds>,
    ) -> Option<Box<QueueDescription>> {
        let description = self.describe(queue).await?;
        let is_hidden = visibility_timeout.unwrap_or(description.attributes.visibility_timeout) > Seconds(0);
        (allows_deliveries(&description, RECEIVES_IF_WITHHELD) && is_hidden).then_some(description)
    }

    /// Withholds a received message from the client, and makes it visible again. If that fails, the message returns after
    /// its visibility timeout. The extra receive is left out of the receive count that the client sees, unless a redrive
    /// policy counts it (`is_counted`): then the client must be able to tell when its last attempt has come.
    async fn hold(&self, queue: &QueueKey, handle: ReceiptHandle, is_counted: bool) {
        if !is_counted {
            self.chaos.locked().ledger.hold(&handle);
        }
        let _ = self.release(queue, vec![handle]).await;
    }

    /// Tries to make room for a duplicate in a full response, by releasing its last message. Returns whether it did.
    async fn make_room(
        &self,
        queue: &QueueKey,
        messages: &mut Vec<Notified>,
        visibility_timeout: Option<Seconds>,
    ) -> bool {
        // The message to duplicate is the first one with a receive count of 1. Make room only if all messages have that
        // count, so that the released last message is never the duplicated one.
        let are_new = messages.iter().all(|it| it.message.receive_count == 1);
        let is_allowed = are_new
            && self
                .can_withhold(queue, visibility_timeout)
                .await
                .is_some_and(|description| description.attributes.redrive_policy.is_none())
            && self.chaos.locked().ledger.makes_room(&self.request);
        if let Some(last) = messages.pop_if(|_| is_allowed) {
            self.hold(queue, last.message.receipt_handle, false).await;
        }
        is_allowed
    }

    /// Receives another message to deliver instead of `held`, and releases `held`. Returns `None` if that is not possible.
    async fn receive_overtaking_message(
        &self,
        queue: &QueueKey,
        held: &Notified,
        visibility_timeout: Option<Seconds>,
    ) -> Option<Notified> {
        let description = self.can_withhold(queue, visibility_timeout).await?;
        if description.visible == 0 {
            tokio::time::sleep(OVERTAKE_WAIT).await;
        }
        let receive = Command::ReceiveMessages {
            queue: queue.clone(),
            max_messages: 1,
            visibility_timeout,
            wait_time: Some(Seconds(0)),
            attempt_id: None,
        };
        let other = messages_of(self.execute(&receive).await.ok()?.ok()?).pop()?;
        if other.message.id != held.message.id {
            let is_counted = description.attributes.redrive_policy.is_some();
            self.hold(queue, held.message.receipt_handle, is_counted).await;
        }
        Some(other)
    }

    /// Deletes messages. Under the behaviour `redelivery`, a message may be made visible again instead after its first
    /// delivery, while the client is told that the delete succeeded.
    async fn delete(&self, queue: &QueueKey, handles: &[ReceiptHandle]) -> Executed {
        let may_redeliver = self.behaviour == Some(Behaviour::Redelivery)
            && self
                .describe(queue)
                .await
                .is_some_and(|description| allows_deliveries(&description, RECEIVES_IF_REDELIVERED));
        let decide = |handle| self.chaos.locked().ledger.deleted(handle, may_redeliver);
        let mut redelivered: Vec<_> = handles.iter().map(decide).collect();
        if redelivered.iter().any(Option::is_some) {
            let chosen = handles.iter().zip(&redelivered).filter(|(_, id)| id.is_some());
            let released = self.release(queue, chosen.map(|(handle, _)| *handle).collect()).await?;
            let mut released = if let Ok(Outcome::Each(each)) = released { each } else { Vec::new() }.into_iter();
            // A message that was not in flight, or whose handle is wrong, gets the result of a real delete.
            for id in redelivered.iter_mut().filter(|id| id.is_some()) {
                *id = id.filter(|_| released.next() == Some(Ok(())));
                if id.is_some() {
                    self.chaos.locked().ledger.acted(Behaviour::Redelivery, self.request.example(*id));
                }
            }
        }
        let others: Vec<_> =
            handles.iter().zip(&redelivered).filter(|(_, id)| id.is_none()).map(|(handle, _)| *handle).collect();
        let mut results = if others.is_empty() {
            Vec::new()
        } else {
            match self.execute(&Command::DeleteMessages { queue: queue.clone(), handles: others }).await? {
                Ok(Outcome::Each(each)) => each,
                other => return Ok(other),
            }
        };
        for (position, _) in redelivered.iter().enumerate().filter(|(_, id)| id.is_some()) {
            results.insert(position, Ok(()));
        }
        Ok(Ok(Outcome::Each(results)))
    }
}
