//! The behaviour `overlap`: two receivers get the same message at the same time, as they do at AWS when a visibility timeout
//! ends during the work, or a message is duplicated.

use std::time::Duration;

use tokio::time::{Instant, sleep, timeout};
use zonemq_faults::chaos::Behaviour;
use zonemq_queue::command::{Command, Notified, Outcome};
use zonemq_queue::ids::QueueKey;
use zonemq_queue::time::Seconds;

use super::{Call, Executed, outcome_of};
use crate::api::chaos_commands::DUPLICATE_BIT;
use crate::fault_injection::chaos::overlap::Overlap;

/// How long a response waits for a second receiver, which may be busy with another message.
const MAX_WAIT: Duration = Duration::from_secs(3);
const POLL_INTERVAL: Duration = Duration::from_millis(25);

fn duration(time: Seconds) -> Duration {
    Duration::from_secs(time.0.into())
}

impl Call<'_> {
    /// Executes a receive that can take the message of another. Returns `None` if the queue has had its overlap.
    ///
    /// A long poll is made of short ones here. A receive that waits in the leader could only be cancelled, at the risk of
    /// dropping the messages that it gets at that moment.
    pub(super) async fn receive_overlapping(&self, queue: &QueueKey, command: &Command) -> Option<Executed> {
        let seat = self.chaos.locked().ledger.overlap(&self.request)?.seat()?;
        let mut short_poll = command.clone();
        let Command::ReceiveMessages { wait_time, .. } = &mut short_poll else {
            return None;
        };
        let wait = match wait_time.replace(Seconds(0)) {
            Some(given) => given,
            None => self.describe(queue).await?.attributes.receive_message_wait_time,
        };
        let deadline = Instant::now() + duration(wait);
        loop {
            if let Some(copy) = self.take_offered() {
                return Some(Ok(Ok(outcome_of(vec![copy]))));
            }
            let reply = match self.execute(&short_poll).await {
                Ok(reply) => reply,
                unavailable => return Some(unavailable),
            };
            let is_empty = matches!(&reply, Ok(Outcome::Received(messages)) if messages.is_empty());
            if !is_empty || Instant::now() >= deadline {
                drop(seat);
                return Some(self.received(command, reply).await);
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    fn take_offered(&self) -> Option<Notified> {
        let ledger = &mut self.chaos.locked().ledger;
        let mut copy = ledger.overlap(&self.request).and_then(Overlap::take)?;
        copy.message.receipt_handle.receive_count |= DUPLICATE_BIT;
        ledger.acted(Behaviour::Overlap, self.request.example(Some(copy.message.id)));
        Some(copy)
    }

    /// Waits until a second receiver has taken this message too, or for a limited time.
    pub(super) async fn offer(&self, queue: &QueueKey, message: &Notified, visibility_timeout: Option<Seconds>) {
        let taken = self.chaos.locked().ledger.overlap(&self.request).and_then(|it| it.offer(message));
        if let Some(taken) = taken
            && let Some(description) = self.describe(queue).await
        {
            // Most of the visibility timeout must be left for the work.
            let hidden = duration(visibility_timeout.unwrap_or(description.attributes.visibility_timeout));
            let _ = timeout(MAX_WAIT.min(hidden / 4), taken).await;
        }
    }
}
