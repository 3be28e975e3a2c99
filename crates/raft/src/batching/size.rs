//! The cost of a request for the log and the state machine.

use std::ops::{Add, AddAssign, SubAssign};

use zonemq_queue::command::Command;
use zonemq_queue::ids::TopicKey;

/// The bytes that a request adds to an entry besides its messages.
const REQUEST_BYTES: usize = 64;
/// Making the copy of a published message takes about as much time and memory as this many bytes of a message.
const COPY_WORK: usize = 256;
/// A request that may scan a thousand queues or subscriptions costs as much as this many copies of a message.
const COPIES_PER_LISTING: usize = 32;

/// The size of one request, or the sum for several.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Size {
    pub(crate) requests: usize,
    /// The bytes of the messages in the requests.
    pub(crate) bytes: usize,
    /// The most copies of these messages that topics and deliveries put into queues. A listing or a command about
    /// topics counts as [`COPIES_PER_LISTING`] copies.
    pub(crate) copies: usize,
}

impl Size {
    /// The size of one request. `subscriptions` returns the number of queues that are subscribed to a topic.
    pub(crate) fn of(command: &Command, subscriptions: impl FnOnce(&TopicKey) -> usize) -> Size {
        let (bytes, copies) = match command {
            Command::SendMessages { messages, .. } => (messages.iter().map(|it| it.content.size_bytes()).sum(), 0),
            Command::Publish { topic, messages } => {
                let sizes = messages.iter().map(|it| it.message.content.size_bytes());
                (sizes.sum(), messages.len() * subscriptions(topic))
            }
            Command::Deliver(delivery) => (delivery.size_bytes(), delivery.destinations().count()),
            Command::ListQueues { .. } | Command::ListDeadLetterSourceQueues { .. } | Command::Topic(_) => {
                (0, COPIES_PER_LISTING)
            }
            _ => (0, 0),
        };
        Size { requests: 1, bytes, copies }
    }

    /// The *work* of the requests: all their costs as one number, in bytes. A publish of 100 bytes to 10 queues is 64 +
    /// 100 + 10 * 256 = 2,724.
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
        debug_assert!(
            self.requests >= other.requests && self.bytes >= other.bytes && self.copies >= other.copies,
            "only a size that was added is subtracted"
        );
        self.requests -= other.requests;
        self.bytes -= other.bytes;
        self.copies -= other.copies;
    }
}
