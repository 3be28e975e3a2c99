//! The reports that a process with triggers posts to the nodes, at `/admin/functions`.

#![allow(missing_docs, reason = "plain data")]

use serde::{Deserialize, Serialize};

/// The path for `GET` and `POST`.
pub const FUNCTIONS_PATH: &str = "/admin/functions";

/// The name of a function or pipe in a sentence, such as `function charge`. A pipe is reported as a function with a
/// name like `pipe orders`. No real function has such a name, because it contains a space.
pub fn title(name: &str) -> String {
    if name.starts_with("pipe ") { name.to_owned() } else { format!("function {name}") }
}

/// The body of a `POST`. A `GET` returns the same structure without `calls`.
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
    /// Why the function is not being called: its server does not answer, or its queue cannot be read.
    pub paused: Option<String>,
    /// The error of the function's last call, if that call failed.
    pub failing: Option<String>,
    /// The number of failed calls since the function's trigger started.
    #[serde(default)]
    pub failed_calls: u64,
    /// The error of the last failed call within the last minute, even if a later call succeeded.
    #[serde(default)]
    pub recent_error: Option<String>,
}

/// A call of a function, which is shown in the story of each of its messages.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReportedCall {
    pub function: String,
    pub queue_arn: String,
    /// The ids of the call's messages: their ids in the queue, and the ids that were returned to their publishers.
    pub message_ids: Vec<String>,
    #[serde(default)]
    pub end: CallEnd,
    /// The error of a failed call. Empty for other calls.
    pub error: String,
    /// Whether this was the last attempt of an asynchronous call, and no destination or dead-letter queue keeps it.
    pub is_dropped: bool,
    /// The age of the call. A timestamp would not do, since the clocks of the caller and the node may differ.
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
    /// A pipe has passed the messages on to this target.
    PassedOn(String),
    /// The messages have matched no filter, so the function has not seen them.
    Filtered,
}
