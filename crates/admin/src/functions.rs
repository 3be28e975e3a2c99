//! The reports that a process with triggers posts to the nodes, at `/admin/functions`.

#![allow(missing_docs, reason = "plain data")]

use serde::{Deserialize, Serialize};

/// The path for `GET` and `POST`.
pub const FUNCTIONS_PATH: &str = "/admin/functions";

/// Such as `function charge`. A pipe is reported like a function named `pipe orders`, which no function can be.
pub fn title(name: &str) -> String {
    if name.starts_with("pipe ") { name.to_owned() } else { format!("function {name}") }
}

/// The body of a `POST`. A `GET` returns the same without calls.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct FunctionReport {
    pub functions: Vec<FunctionState>,
    /// The calls that have not been reported to a node yet.
    #[serde(rename = "failed_calls", skip_serializing_if = "Vec::is_empty")]
    pub calls: Vec<ReportedCall>,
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

/// A call that belongs into the story of its messages.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportedCall {
    pub function: String,
    pub queue_arn: String,
    /// The ids that they have in the queue, and those that their publishers were told.
    pub message_ids: Vec<String>,
    #[serde(default)]
    pub end: CallEnd,
    /// Empty unless it has failed.
    pub error: String,
    /// Whether it was the last attempt of an asynchronous call, which nothing keeps.
    pub is_dropped: bool,
    /// An age, since the clocks of the caller and the node may differ.
    pub millis_ago: u64,
}

/// The outcomes of the messages of a call.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CallEnd {
    #[default]
    Failed,
    /// The last attempt has failed, and this destination or dead-letter queue has the call.
    KeptIn(String),
    Handled,
    /// This target of a pipe has them.
    PassedOn(String),
    /// They have matched no filter, so the function has not seen them.
    Filtered,
}
