//! The history of each message, as far as the responses to its clients show. Times are microseconds of the scenario.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};

use serde::{Deserialize, Serialize};

/// The messages of one queue. Messages, jobs and receipt handles are known by any value that tells them apart.
#[derive(Clone, Debug, Default)]
pub struct MessageLog {
    pub(crate) messages: BTreeMap<u64, Message>,
    by_handle: BTreeMap<u64, u64>,
    /// Whether the queue has had messages, or has lost some, that the log does not know of. Its backlog is unknown then.
    pub is_incomplete: bool,
    /// The busy and available time of the queue's workers, if a scenario simulates them.
    pub workers: Option<WorkerTime>,
}

/// The microseconds of all workers of a queue together.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WorkerTime {
    /// Spent on jobs, with the requests for them.
    pub busy: u64,
    /// The number of workers times the length of the run.
    pub available: u64,
}

/// How a delete has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Deletion {
    /// The message is gone. A standard queue also accepts the handle of an earlier delivery.
    Accepted,
    /// It has had no effect.
    Refused,
    /// The message counts as gone, unless it turns up again.
    Unknown,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Message {
    /// Its job, and when its first send began, if that was seen. A retry can store a job twice.
    pub(crate) sent: Option<(u64, u64)>,
    pub(crate) tenant: Option<String>,
    /// When it was first known to be in the queue.
    pub(crate) stored: Option<u64>,
    pub(crate) deliveries: Vec<u64>,
    /// When the visibility timeout of its last delivery ends, if that is known.
    hidden_until: Option<u64>,
    /// How long it was visible again before its last delivery.
    redelivery_wait: u64,
    /// When a receiver first tried to delete it.
    pub(crate) done: Option<u64>,
    /// When it was deleted, or became a dead letter.
    pub(crate) left: Option<u64>,
    /// Whether the message has left for certain. The response to a receive can arrive after the response to a later
    /// delete.
    is_gone: bool,
    pub(crate) is_dead: bool,
}

impl Message {
    fn is_queued(&self) -> bool {
        self.stored.is_some() && self.left.is_none()
    }

    fn mark_stored_by(&mut self, at: u64) {
        self.stored = Some(self.stored.map_or(at, |it| it.min(at)));
    }
}

fn key(value: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

impl MessageLog {
    fn message(&mut self, message: impl Hash) -> &mut Message {
        self.messages.entry(key(message)).or_default()
    }

    /// A send has begun. Only the first call for a message counts.
    pub fn sent(&mut self, message: impl Hash, job: impl Hash, at: u64) {
        self.message(message).sent.get_or_insert((key(job), at));
    }

    /// A message belongs to a tenant.
    pub fn of_tenant(&mut self, message: impl Hash, tenant: &str) {
        self.message(message).tenant = Some(tenant.to_owned());
    }

    /// A send was acknowledged.
    pub fn stored(&mut self, message: impl Hash, at: u64) {
        self.message(message).mark_stored_by(at);
    }

    /// A receive has returned a message.
    pub fn delivered(&mut self, message: impl Hash, handle: impl Hash, at: u64) {
        self.by_handle.insert(key(handle), key(&message));
        let message = self.message(message);
        message.mark_stored_by(at);
        message.deliveries.push(at);
        let visible_since = message.hidden_until.take();
        message.redelivery_wait = visible_since.map_or(0, |since| at.saturating_sub(since));
        message.left.take_if(|_| !message.is_gone);
    }

    fn message_of_handle(&mut self, handle: impl Hash) -> Option<&mut Message> {
        self.messages.get_mut(self.by_handle.get(&key(handle))?)
    }

    /// A receive or a change of the visibility has hidden a delivered message until this time.
    pub fn hidden(&mut self, handle: impl Hash, until: u64) {
        if let Some(message) = self.message_of_handle(handle) {
            message.hidden_until = Some(until);
        }
    }

    /// A delete has ended.
    pub fn deleted(&mut self, handle: impl Hash, deletion: Deletion, at: u64) {
        if let Some(message) = self.message_of_handle(handle) {
            message.done.get_or_insert(at);
            if deletion != Deletion::Refused {
                message.left.get_or_insert(at);
            }
            message.is_gone |= deletion == Deletion::Accepted;
        }
    }

    /// A message has moved to a dead-letter queue.
    pub fn dead(&mut self, message: impl Hash, at: u64) {
        let message = self.message(message);
        if !message.is_dead {
            message.mark_stored_by(at);
            message.left = Some(at);
            message.is_dead = true;
            message.is_gone = true;
        }
    }

    /// A message is in a dead-letter queue at this time. It is taken to have moved when its next delivery was due: after
    /// it was [hidden](Self::hidden), and has then waited as long as for its last delivery.
    pub fn found_dead(&mut self, message: impl Hash, at: u64) {
        let found = self.message(&message);
        let due = found.hidden_until.map(|it| it + found.redelivery_wait);
        self.dead(message, due.map_or(at, |due| due.min(at)));
    }

    /// A move task has returned a dead letter as a new message, which continues its job. Returns `false` if the `original`
    /// cannot be that dead letter, because it was deleted.
    pub fn redriven(&mut self, message: impl Hash, original: impl Hash, at: u64) -> bool {
        let Message { sent, done: None, .. } = *self.message(&original) else {
            return false;
        };
        self.found_dead(original, at);
        let message = self.message(message);
        message.sent = sent;
        message.mark_stored_by(at);
        true
    }

    /// The queue still has a message at the end, which it has stored at this time.
    pub fn found_queued(&mut self, message: impl Hash, stored: u64) {
        self.sent(&message, &message, stored);
        let message = self.message(message);
        message.stored.get_or_insert(stored);
        message.left = None;
    }

    /// Whether the send of a message is known.
    pub fn knows(&self, message: impl Hash) -> bool {
        self.messages.get(&key(message)).is_some_and(|it| it.sent.is_some())
    }

    /// The number of messages that are still in the queue.
    pub fn queued(&self) -> usize {
        self.messages.values().filter(|it| it.is_queued()).count()
    }
}
