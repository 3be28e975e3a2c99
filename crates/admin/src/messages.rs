//! JSON responses under `/admin` about messages. Field names are part of the API.

#![allow(missing_docs)]

use serde::{Deserialize, Serialize};

/// Something that happened to a message.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TimelineEvent {
    pub at_millis: u64,
    /// `sent`, `received`, `returned`, `hidden`, `deleted` or `moved`.
    pub event: String,
    /// The queue that held the message.
    pub queue: String,
    /// The event in a sentence.
    pub says: String,
    /// The id that the message has had since then, or had before, if it is another one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub other_id: Option<String>,
}

impl TimelineEvent {
    /// The beginning of a message that was sent before its events were recorded.
    pub fn sent(at_millis: u64, queue: &str) -> TimelineEvent {
        TimelineEvent {
            at_millis,
            event: "sent".to_owned(),
            queue: queue.to_owned(),
            says: format!("sent to {queue}"),
            other_id: None,
        }
    }
}
