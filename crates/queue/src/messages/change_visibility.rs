//! ChangeMessageVisibility: hides a received message for longer, or makes it visible again.

use super::delete::HandleError;
use super::visibility::Visibility;
use super::{LONGEST_VISIBILITY, Messages, Order};
use crate::cluster::rules::RulesVersion;
use crate::command::CommandError;
use crate::ids::{MessageKey, QueueId};
use crate::messages::receipt_handle::ReceiptHandle;
use crate::time::{Millis, Seconds};

impl Messages {
    /// Hides a message until `now + timeout`, or makes it visible if the timeout is zero. Returns when the message
    /// becomes visible, if it stays hidden.
    pub(crate) fn change_visibility(
        &mut self,
        queue: QueueId,
        now: Millis,
        handle: &ReceiptHandle,
        timeout: Seconds,
        rules: RulesVersion,
    ) -> Result<Option<Millis>, CommandError> {
        let message = self.find(queue, handle).map_err(|error| match error {
            HandleError::Gone => CommandError::MessageDoesNotExist,
            HandleError::Forged | HandleError::OfOtherQueue => error.refusal(rules),
        })?;
        if let Order::Fifo { .. } = self.order
            && !message.is_delivery_in_flight(handle)
        {
            return Err(CommandError::MessageDoesNotExist);
        }
        let Visibility::InFlight { until } = message.visibility() else {
            return Err(CommandError::MessageNotInflight);
        };
        let new_until = now + timeout;
        if new_until > message.last_received_at + LONGEST_VISIBILITY {
            return Err(CommandError::VisibilityBeyondLimit);
        }
        if timeout == Seconds(0) {
            self.make_visible(handle.message, rules);
            return Ok(None);
        }
        self.hide_until(handle.message, until, new_until);
        Ok(Some(new_until))
    }

    /// Changes the end of the visibility timeout of a message in flight.
    pub(super) fn hide_until(&mut self, key: MessageKey, until: Millis, new_until: Millis) {
        debug_assert!(self.in_flight.contains(&(until, key)), "the message is in flight until then");
        self.in_flight.remove(&(until, key));
        self.in_flight.insert((new_until, key));
        if let Some(message) = self.by_key.get_mut(key) {
            message.set_visibility(Visibility::InFlight { until: new_until });
        }
    }
}
