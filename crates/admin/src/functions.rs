//! The reports that a process with triggers posts to the nodes, at `/admin/functions`.

#![allow(missing_docs, reason = "plain data")]

use serde::{Deserialize, Serialize};

/// The path for `GET` and `POST`.
pub const FUNCTIONS_PATH: &str = "/admin/functions";

/// The body of a `POST`. A `GET` returns the same without failed calls.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct FunctionReport {
    pub functions: Vec<FunctionState>,
    /// The calls that have not been reported to a node yet.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub failed_calls: Vec<FailedCall>,
}

/// A function that gets the messages of a queue.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FunctionState {
    pub name: String,
    pub queue_arn: String,
    /// Why it is not called: its server does not answer, or its queue cannot be read.
    pub paused: Option<String>,
    /// The error of its last call, if that has failed.
    pub failing: Option<String>,
    /// The number of its failed calls since its trigger started.
    #[serde(default)]
    pub failed_calls: u64,
    /// The error of its last failed call, if that was within the last minute. It stays after a success.
    #[serde(default)]
    pub recent_error: Option<String>,
}

/// A call in which messages have failed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FailedCall {
    pub function: String,
    pub queue_arn: String,
    /// The ids that they have in the queue.
    pub message_ids: Vec<String>,
    pub error: String,
    /// Whether it was the last attempt with the message of a topic.
    pub is_dropped: bool,
    /// An age, since the clocks of the caller and the node may differ.
    pub millis_ago: u64,
}
