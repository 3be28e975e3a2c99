//! What a request costs the log and the state machine.

use std::ops::{Add, AddAssign, SubAssign};

use zonemq_queue::command::Command;
use zonemq_queue::ids::TopicKey;

/// What a request adds to an entry besides its messages.
const REQUEST_BYTES: usize = 64;
/// Making the copy of a published message takes about as much time and memory as this many bytes of a message.
const COPY_WORK: usize = 256;
/// A request that may go through a thousand queues or subscriptions counts as so many copies.
const COPIES_PER_LISTING: usize = 32;

/// The size of some requests.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Size {
    pub(crate) requests: usize,
    /// Of their messages.
    pub(crate) bytes: usize,
    /// The copies that topics may make of them.
    pub(crate) copies: usize,
}

impl Size {
    /// The size of one request. `subscriptions` counts those of a topic.
    pub(crate) fn of(command: &Command, subscriptions: impl FnOnce(&TopicKey) -> usize) -> Size {
        let (bytes, copies) = match command {
            Command::SendMessages { messages, .. } => {
                (messages.iter().map(|it| it.content.size_bytes()).sum(), 0)
            }
            Command::Publish { topic, messages } => {
                let sizes = messages.iter().map(|it| it.message.content.size_bytes());
                (sizes.sum(), messages.len() * subscriptions(topic))
            }
            Command::Deliver(delivery) => (delivery.size_bytes(), delivery.destinations().count()),
            Command::ListQueues { .. }
            | Command::ListDeadLetterSourceQueues { .. }
            | Command::Topic(_) => (0, COPIES_PER_LISTING),
            _ => (0, 0),
        };
        Size {
            requests: 1,
            bytes,
            copies,
        }
    }

    /// All costs as one number, in the unit of bytes.
    pub(crate) fn work(self) -> usize {
        self.requests * REQUEST_BYTES + self.bytes + self.copies * COPY_WORK
    }
}

impl Add for Size {
    type Output = Size;

    fn add(mut self, other: Size) -> Size {
        self += other;
        self
    }
}

impl AddAssign for Size {
    fn add_assign(&mut self, other: Size) {
        self.requests += other.requests;
        self.bytes += other.bytes;
        self.copies += other.copies;
    }
}

impl SubAssign for Size {
    fn sub_assign(&mut self, other: Size) {
        self.requests -= other.requests;
        self.bytes -= other.bytes;
        self.copies -= other.copies;
    }
}
