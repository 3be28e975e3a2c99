//! The events of an application's processes, as its supervisor records them. They contain no message body.

use serde::{Deserialize, Serialize};

/// Something that a client of the queues has done, or that has happened to it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Event {
    /// Milliseconds since 1970.
    pub at_millis: u64,
    /// The name of a copy such as `worker.1`, or of another client such as `command`.
    pub client: String,
    /// What has happened.
    pub kind: EventKind,
}

/// The kinds of events. A `handle` is the hash of a receipt handle, which links a delete to its receive.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[allow(missing_docs, reason = "plain data")]
pub enum EventKind {
    Started,
    Ended(Ending),
    Paused,
    Resumed,
    CutOff,
    Reconnected,
    Received {
        queue: String,
        id: String,
        handle: u64,
    },
    /// An unconfirmed delete got an error or no response, and may still have taken effect.
    Deleted {
        handle: u64,
        is_confirmed: bool,
    },
    /// A send, publish or delete got a server error.
    Failed {
        operation: String,
        queue: String,
    },
}

/// The end of a copy's process, and the work that it may have left unfinished.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ending {
    /// For example `was killed`, or `ended with exit code 1`.
    pub how: String,
    /// The messages that it had received, and not deleted.
    pub held: Vec<MessageName>,
    /// The messages that it had just deleted.
    pub deleted: Vec<MessageName>,
}

/// A message in a queue.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[allow(missing_docs, reason = "plain data")]
pub struct MessageName {
    pub queue: String,
    pub id: String,
}

/// A sentence names at most this many messages of each kind.
const MAX_NAMED: usize = 10;

impl Ending {
    /// Whether the copy was at work.
    pub fn has_messages(&self) -> bool {
        !(self.held.is_empty() && self.deleted.is_empty())
    }

    /// The messages of the copy in one or two sentences, which begin with `subject`.
    pub fn describe_messages(&self, subject: &str) -> String {
        match (list(&self.held), list(&self.deleted)) {
            (None, None) => format!("{subject} held no message."),
            (Some(held), None) => format!("{subject} held {held}."),
            (None, Some(deleted)) => format!("{subject} had just deleted {deleted}."),
            (Some(held), Some(deleted)) => format!("{subject} held {held}. It had just deleted {deleted}."),
        }
    }
}

fn list(messages: &[MessageName]) -> Option<String> {
    let named = messages.iter().take(MAX_NAMED).map(|it| format!("message {} in {:?}", it.id, it.queue));
    let more = (messages.len() > MAX_NAMED).then(|| format!("and {} more", messages.len() - MAX_NAMED));
    Some(named.chain(more).collect::<Vec<_>>().join(", ")).filter(|it| !it.is_empty())
}
