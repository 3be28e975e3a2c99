//! Gives up the messages that cannot be delivered to an endpoint: they go to the dead-letter queue of its subscription,
//! or are dropped.

use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::join_all;
use tokio::time::Instant;
use zonemq_queue::command::{Command, CommandError, Notified, Outcome};
use zonemq_queue::ids::{MessageId, QueueKey};
use zonemq_queue::message::{Content, ContentLocation, MessageAttributes, NewMessage};
use zonemq_queue::time::Millis;
use zonemq_queue::topics::report::CopyResult;
use zonemq_queue::topics::subscription::DeliveryFormat;

use super::{DeliveryPolicy, DeliverySettings, RESPONSE_TIMEOUT, Worker, published_id};
use crate::routing::dispatcher::Unavailable;
use crate::statistics::endpoint_events::GiveUpCause;
use crate::statistics::message_events::EventKind;

/// Overdue messages are given up in steps. A step ends at this many messages, or once their content has `STEP_BYTES`.
const STEP_MESSAGES: usize = 100;
const STEP_BYTES: u32 = 1 << 20;

impl Worker {
    /// Gives up a received message, and deletes it. If either fails, the message returns after its visibility timeout.
    pub(super) async fn give_up_and_delete(
        &self,
        received: Notified,
        body: Bytes,
        cause: GiveUpCause,
        settings: &DeliverySettings,
    ) -> Result<(), Unavailable> {
        let original = published_id(&received);
        let message = received.message;
        self.given_up.lock().insert(message.sent_at, message.id, cause);
        if self.give_up((original, cause), message.content, body, settings).await? {
            let queue = QueueKey::clone(&settings.subscriber.subscription.queue);
            let handles = vec![message.receipt_handle];
            self.execute(Command::DeleteMessages { queue, handles }).await?;
            self.given_up.lock().remove(message.sent_at, message.id);
        }
        Ok(())
    }

    /// Gives up the messages of a dead endpoint that are older than an hour, without posting them. If an endpoint hangs,
    /// its attempts time out far more slowly than messages arrive, so the queue would grow without this. Stops after an
    /// error or after [`RESPONSE_TIMEOUT`], and leaves the remaining ones for a later call: the endpoint may have been
    /// repaired by then.
    pub(super) async fn give_up_overdue(&self) {
        let began = Instant::now();
        while began.elapsed() < RESPONSE_TIMEOUT && self.give_up_next().await == Some(true) {}
    }

    /// Messages that were sent up to this time get no further attempt.
    pub(super) fn overdue_until(&self, policy: &DeliveryPolicy) -> Option<Millis> {
        let until = self.failures.lock().overdue_until();
        until.filter(|_| !policy.is_endless())
    }

    /// Gives up one step of overdue messages. Returns whether all of them were deleted, or `None` if none was.
    async fn give_up_next(&self) -> Option<bool> {
        let settings = self.settings()?;
        let until = self.overdue_until(&settings.policy)?;
        let queue = QueueKey::clone(&settings.subscriber.subscription.queue);
        let overdue = self.service.group.read(|it| it.visible_sent_by(&queue, until, STEP_MESSAGES));
        let mut bytes = 0;
        let step = overdue.into_iter().take_while(|it| {
            let fits = bytes < STEP_BYTES;
            bytes += it.message.content.length;
            fits
        });
        let step = step.map(async |it| {
            let key_and_id = (it.message.receipt_handle.message, it.message.id);
            let sent_at = it.message.sent_at;
            let can_delete = self.give_up_unread(it, &settings).await?;
            can_delete.then(|| {
                self.given_up.lock().remove(sent_at, key_and_id.1);
                key_and_id
            })
        });
        let results = join_all(step.collect::<Vec<_>>()).await;
        let messages: Vec<_> = results.iter().flatten().copied().collect();
        if messages.is_empty() {
            return None;
        }
        let why = "messages that are older than an hour are not sent any more";
        self.log_failure(&settings.server, "has failed for an hour", why);
        let delete = Command::DeleteMessagesById { queue, messages };
        self.execute(delete).await.ok()??;
        Some(results.iter().all(Option::is_some))
    }

    /// Like [`give_up`](Self::give_up), for a message whose body is still in the log. The body is read only if there is a
    /// dead-letter queue. Returns `None` after an error.
    async fn give_up_unread(&self, message: Notified<ContentLocation>, settings: &DeliverySettings) -> Option<bool> {
        let id_and_cause = (published_id(&message), GiveUpCause::Overdue);
        if settings.subscriber.dead_letter_queue.is_none() {
            self.note_dropped(id_and_cause, settings);
            return Some(true);
        }
        let read = self.service.group.read_bodies(Ok(Outcome::Notified(vec![message])));
        let Ok(Outcome::Notified(mut read)) = self.service.encryption.decrypt_reply(read.await.ok()?) else {
            return None;
        };
        let message = read.pop()?;
        let Some(request) = self.request(&message, settings).await else {
            return Some(true);
        };
        let content = message.message.content;
        let body = request.into_body();
        self.give_up(id_and_cause, content, body, settings).await.ok()
    }

    /// Sends a message to the dead-letter queue before it is deleted: a duplicate is better than a loss. The message is
    /// dropped instead if there is no such queue, or if it is too long for that queue. `body` is the body that the
    /// endpoint would have received. Returns whether the message can be deleted.
    async fn give_up(
        &self,
        (original, cause): (MessageId, GiveUpCause),
        content: Content,
        body: Bytes,
        settings: &DeliverySettings,
    ) -> Result<bool, Unavailable> {
        let Some(queue) = &settings.subscriber.dead_letter_queue else {
            self.note_dropped((original, cause), settings);
            return Ok(true);
        };
        let command = Command::SendMessages {
            queue: QueueKey::clone(queue),
            messages: vec![dead_letter(content, body, settings.subscriber.subscription.form)],
        };
        let sent = match self.node.dispatcher.execute(command, None).await? {
            Ok(Outcome::Sent(mut sent)) => sent.pop().transpose(),
            other => other.map(|_| None),
        };
        match sent {
            Ok(letter) => {
                self.count(&CopyResult::DeadLettered);
                if let Some(letter) = letter.map(|it| it.id) {
                    let to = Arc::new(QueueKey::clone(queue));
                    self.record(settings, EventKind::DeadLettered { original, letter, to, cause });
                }
                Ok(true)
            }
            Err(error @ (CommandError::QueueDoesNotExist | CommandError::MessageTooLong { .. })) => {
                let why = format!("its dead-letter queue rejects it: {error}");
                self.log_failure(&settings.server, "has lost a message", &why);
                self.note_dropped((original, cause), settings);
                Ok(true)
            }
            // The error may be temporary, such as a full disk, so the message is kept.
            Err(error) => {
                let what = "has messages that wait for its dead-letter queue";
                self.log_failure(&settings.server, what, &error.to_string());
                Ok(false)
            }
        }
    }

    fn note_dropped(&self, (original, cause): (MessageId, GiveUpCause), settings: &DeliverySettings) {
        self.count(&CopyResult::Dropped);
        let is_rejected = settings.subscriber.dead_letter_queue.is_some();
        self.record(settings, EventKind::Dropped { original, cause, is_rejected });
    }
}

/// Builds the message for the dead-letter queue, in the form in which the endpoint would have received it.
fn dead_letter(content: Content, body: Bytes, form: DeliveryFormat) -> NewMessage {
    let attributes = match form {
        DeliveryFormat::Envelope => MessageAttributes::new(),
        DeliveryFormat::Raw => content.attributes,
    };
    NewMessage { content: Content { body, attributes, ..content }, delay: None, message_group: None }
}
