//! The behaviours `failed-send`, `failed-delete` and `lost-response`, which fail all attempts of one call. Failing a single
//! attempt finds nothing, because the SDK's retry hides it from the application.

use zonemq_faults::chaos::{Behaviour, Calls};
use zonemq_queue::command::{Command, Outcome};
use zonemq_queue::ids::QueueKey;
use zonemq_queue::messages::receipt_handle::ReceiptHandle;
use zonemq_queue::time::Seconds;

use super::{Call, Executed, Failed, allows_deliveries};
use crate::api::chaos_commands::DUPLICATE_BIT;
use crate::fault_injection::chaos::ledger::Attempt;

/// Chaos releases no message of a FIFO queue, so a test must wait for its visibility timeout.
const MAX_FIFO_TIMEOUT: Seconds = Seconds(60);

impl Call<'_> {
    /// Fails the request if it belongs to the call that the behaviour hits. Returns its result if it had to be executed to
    /// find that out, and otherwise `None`.
    pub(super) async fn fail_call(&self, command: &Command) -> Result<Option<Executed>, Failed> {
        let (calls, deleted) = match command {
            Command::SendMessages { .. } | Command::Publish { .. } => (Calls::Sends, None),
            Command::DeleteMessages { queue, handles } => (Calls::Deletes, Some((queue, handles))),
            _ => return Ok(None),
        };
        self.count_opportunity(calls.failing_behaviour());
        self.count_opportunity(Behaviour::LostResponse);
        let is_hit = self.chaos.locked().rule_of(&self.request.target.name).is_some_and(|it| it.fails(calls));
        let Some(behaviour) = self.behaviour.filter(|_| is_hit) else {
            return Ok(None);
        };
        let kind = (behaviour, calls);
        let not_deleted = deleted.filter(|_| behaviour == Behaviour::FailedDelete);
        let attempt = self.chaos.locked().ledger.attempt(&self.request, kind, self.client.call);
        if attempt.is_none() || (attempt == Some(Attempt::First) && !self.can_messages_return(not_deleted).await) {
            return Ok(None);
        }
        let executed = match behaviour {
            Behaviour::LostResponse => Some(self.execute(command).await),
            _ => None,
        };
        // An error of the queue has no effect whose response could be lost.
        if executed.as_ref().is_some_and(|it| !matches!(it, Ok(Ok(_)))) {
            return Ok(executed);
        }
        let Some(attempt) = self.chaos.locked().ledger.fail_call(&self.request, kind, self.client.call) else {
            return Ok(executed);
        };
        self.chaos.locked().holdings.abandon(self.client.access_key);
        if let Some((queue, handles)) = not_deleted.filter(|(queue, _)| attempt == Attempt::First && !queue.is_fifo()) {
            // If this fails, the messages return after their visibility timeout.
            let _ = self.release(queue, handles.clone()).await;
        }
        Err(Failed(behaviour))
    }

    /// Whether all messages of the client, and these, can be delivered once more, and soon. A failure must neither turn a
    /// message of a correct application into a dead letter, nor hide it for longer than a test waits.
    async fn can_messages_return(&self, others: Option<(&QueueKey, &Vec<ReceiptHandle>)>) -> bool {
        let held = self.chaos.locked().holdings.of(self.client.access_key);
        let others = others.into_iter().flat_map(|(queue, handles)| handles.iter().map(move |it| (queue, it)));
        let all = held.iter().map(|it| (&it.queue, &it.handle)).chain(others);
        let mut needed: Vec<_> = all.map(|(queue, handle)| (queue, handle.receive_count.saturating_add(1))).collect();
        needed.dedup();
        for (queue, deliveries) in needed {
            let Some(description) = self.describe(queue).await else { continue };
            let is_late = queue.is_fifo() && description.attributes.visibility_timeout > MAX_FIFO_TIMEOUT;
            if is_late || !allows_deliveries(&description, deliveries) {
                return false;
            }
        }
        true
    }

    /// Releases the messages that the client had when its call failed. FIFO queues keep them, since the client may still be
    /// working on one.
    pub(super) async fn release_abandoned(&self) {
        let abandoned = self.chaos.locked().holdings.take_abandoned(self.client.access_key);
        for held in abandoned.into_iter().filter(|it| !it.queue.is_fifo()) {
            // If this fails, the message returns after its visibility timeout.
            let _ = self.release(&held.queue, vec![held.handle]).await;
        }
    }

    /// Records that the client has the messages of a receive.
    pub(super) fn note_holdings(&self, queue: &QueueKey, executed: &Executed) {
        let mut state = self.chaos.locked();
        let handles: Vec<_> = match executed {
            _ if !state.fails_calls() => return,
            Ok(Ok(Outcome::Received(messages))) => messages.iter().map(|it| it.receipt_handle).collect(),
            Ok(Ok(Outcome::Notified(messages))) => messages.iter().map(|it| it.message.receipt_handle).collect(),
            _ => return,
        };
        for handle in handles.into_iter().filter(|it| it.receive_count & DUPLICATE_BIT == 0) {
            state.holdings.add(self.client.access_key, queue, handle);
        }
    }
}
