//! A request of a client, as a report shows it.

use serde::{Deserialize, Serialize};

/// A request of a client.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Call {
    /// Its number in the history.
    pub number: u64,
    /// The client.
    pub client: String,
    /// The client's zone.
    pub zone: String,
    /// The SQS operation: `SendMessage`.
    pub operation: String,
    /// The queue and other details, for example bodies and counts.
    pub words: String,
    /// Start time.
    pub from: u64,
    /// End time; `None` if it never ended.
    pub to: Option<u64>,
    /// The kind of result.
    pub end: CallEnd,
    /// A short description of the result.
    pub told: String,
}

/// The kind of a result.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CallEnd {
    /// The call succeeded.
    Ok,
    /// The call failed, and had no effect.
    Failed,
    /// The result is unknown.
    Unknown,
}
