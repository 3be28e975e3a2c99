//! DeleteMessage, deletes by id, and how a receipt handle identifies a message.

use std::borrow::Cow;

use zonemq_bug_injection::{Bug, is_injected};

use super::stored_message::StoredMessage;
use super::{LONGEST_VISIBILITY, Messages, Order};
use crate::cluster::rules::RulesVersion;
use crate::command::CommandError;
use crate::ids::{MessageId, MessageKey, QueueId, QueueKey};
use crate::messages::identity;
use crate::messages::receipt_handle::ReceiptHandle;
use crate::state::Context;
use crate::time::{Millis, Seconds};

/// Why a receipt handle does not identify a message.
pub(super) enum HandleError {
    /// The message was deleted or purged, or has expired.
    Gone,
    /// The queue never issued this handle.
    Forged,
    /// The handle belongs to another queue.
    OfOtherQueue,
}

impl HandleError {
    /// The error for a handle that this queue did not issue.
    pub(super) fn refusal(self, rules: RulesVersion) -> CommandError {
        match self {
            HandleError::OfOtherQueue if rules.match_sqs_exactly() => CommandError::ReceiptHandleOfAnotherQueue,
            HandleError::Gone | HandleError::Forged | HandleError::OfOtherQueue => CommandError::ReceiptHandleIsInvalid,
        }
    }
}

/// How long the receipt handles of a message in a standard queue can delete it, counted from its last receive.
const HANDLE_TTL: Seconds = LONGEST_VISIBILITY;

impl Messages {
    /// Deletes a message. In a standard queue, the handle of any delivery is valid, until [`HANDLE_TTL`] after the last
    /// receive. In a FIFO queue, only the handle of the delivery that is in flight is valid.
    pub(crate) fn delete(
        &mut self,
        queue: QueueId,
        now: Millis,
        handle: &ReceiptHandle,
        rules: RulesVersion,
    ) -> Result<(), CommandError> {
        match self.find(queue, handle) {
            Ok(message) => {
                let is_current = message.is_delivery_in_flight(handle);
                let is_old = message.last_received_at + HANDLE_TTL < now;
                let has_expired = match self.order {
                    Order::Fifo { .. } => !is_current,
                    Order::Standard(_) => is_old && rules.match_sqs_exactly(),
                };
                if has_expired {
                    return Err(CommandError::ReceiptHandleHasExpired);
                }
                if !is_injected(Bug::DeleteOnlyAnswers) {
                    self.remove(handle.message);
                }
                Ok(())
            }
            // Deleting a message twice is not an error.
            Err(HandleError::Gone) => Ok(()),
            Err(error @ (HandleError::Forged | HandleError::OfOtherQueue)) => Err(error.refusal(rules)),
        }
    }

    /// Deletes the message with this key if it has this id, whatever its state. Returns whether it was deleted.
    pub(crate) fn delete_by_id(&mut self, key: MessageKey, id: MessageId) -> bool {
        self.by_key.view(key).is_some_and(|it| it.id() == id) && self.remove(key).is_some()
    }

    /// Reports the messages that deletes have made receivable, by unblocking their message groups or by bringing the
    /// queue below the in-flight limit. `was_at_limit` says whether it was at that limit before the deletes.
    pub(crate) fn report_deletes(&mut self, queue: &QueueKey, was_at_limit: bool, context: &mut Context<'_>) {
        context.report_visible(queue, self.take_became_receivable());
        if was_at_limit && self.can_receive() {
            context.report_visible(queue, self.counts().visible);
        }
    }

    /// The message that a receipt handle identifies.
    pub(super) fn find(&self, queue: QueueId, handle: &ReceiptHandle) -> Result<Cow<'_, StoredMessage>, HandleError> {
        if handle.queue != queue {
            return Err(HandleError::OfOtherQueue);
        }
        if handle.message.0 >= self.next {
            return Err(HandleError::Forged);
        }
        let message = self.by_key.get(handle.message).ok_or(HandleError::Gone)?;
        let was_issued = (1..=message.receive_count).contains(&handle.receive_count)
            && handle.token == identity::token(message.secret, handle.receive_count);
        if was_issued { Ok(message) } else { Err(HandleError::Forged) }
    }
}
