//! The messages that each client has received, and not used since.
//!
//! A failed call often makes a worker drop the message or the batch that it is working on. These messages would return after
//! their visibility timeout, and a test would have to wait for that. So chaos releases them when the worker receives again.

use std::collections::{BTreeMap, VecDeque};

use zonemq_queue::ids::QueueKey;
use zonemq_queue::messages::receipt_handle::ReceiptHandle;

/// Messages of further clients are not recorded, and return after their visibility timeout.
const MAX_CLIENTS: usize = 1_000;
/// The same holds for older messages of a client.
const MAX_MESSAGES: usize = 200;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Held {
    pub(crate) queue: QueueKey,
    pub(crate) handle: ReceiptHandle,
    /// Whether a call of its client has failed since the receive.
    is_abandoned: bool,
}

/// The messages of each client, by the fingerprint of its access key.
#[derive(Debug, Default)]
pub(crate) struct Holdings(BTreeMap<u64, VecDeque<Held>>);

impl Holdings {
    pub(crate) fn add(&mut self, client: u64, queue: &QueueKey, handle: ReceiptHandle) {
        if self.0.len() < MAX_CLIENTS || self.0.contains_key(&client) {
            let messages = self.0.entry(client).or_default();
            if messages.len() == MAX_MESSAGES {
                messages.pop_front();
            }
            messages.push_back(Held { queue: queue.clone(), handle, is_abandoned: false });
        }
    }

    /// Forgets a message that its client deletes, or whose visibility it changes.
    pub(crate) fn remove(&mut self, client: u64, handle: &ReceiptHandle) {
        if let Some(messages) = self.0.get_mut(&client) {
            messages.retain(|it| (it.handle.queue, it.handle.message) != (handle.queue, handle.message));
        }
    }

    pub(crate) fn of(&self, client: u64) -> Vec<Held> {
        self.0.get(&client).into_iter().flatten().cloned().collect()
    }

    /// Notes that a call of the client has failed.
    pub(crate) fn abandon(&mut self, client: u64) {
        self.0.get_mut(&client).into_iter().flatten().for_each(|it| it.is_abandoned = true);
    }

    /// Removes and returns the messages that the client had when its call failed.
    pub(crate) fn take_abandoned(&mut self, client: u64) -> Vec<Held> {
        let Some(messages) = self.0.get_mut(&client) else {
            return Vec::new();
        };
        // Messages are in the order of their receives, so the abandoned ones come first.
        let count = messages.iter().take_while(|it| it.is_abandoned).count();
        messages.drain(..count).collect()
    }
}
