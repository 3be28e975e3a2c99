//! The events of a published message at an HTTP endpoint or a function: each attempt, and why the delivery was given
//! up.

use axum::http::StatusCode;
use zonemq_queue::time::Seconds;

/// The result of a delivery attempt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AttemptEnd {
    /// The endpoint has taken the message.
    Delivered,
    /// The next attempt is due after this time.
    Retried(Seconds),
    /// The attempt has failed, and was the last one.
    GivenUp,
    /// Chaos has repeated a successful attempt, so the response changes nothing.
    Repeated,
}

/// Why an endpoint gets no further attempt for a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum GiveUpCause {
    /// The status of the response rules out a retry.
    Refused(StatusCode),
    /// The delivery policy allows no more than these attempts. The last one had this status, or no response.
    Exhausted(u16, Option<StatusCode>),
    /// The endpoint has failed for an hour, and the message is older.
    Overdue,
}
