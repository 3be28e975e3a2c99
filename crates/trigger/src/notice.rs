//! The notices of a trigger, each of which is one line for the user. This module does no I/O.

use std::fmt;
use std::time::{Duration, Instant};

/// Reasons are cut to this length, because the error of a function can contain a whole message.
const MAX_REASON_CHARACTERS: usize = 300;

/// An event that a trigger reports: a failure, its end, or the outcome of a message.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "the fields are plain data")]
pub enum Notice {
    /// Messages of a batch have failed, and stay in the queue.
    BatchFailed {
        /// Their ids.
        failed: Vec<String>,
        /// The size of the batch.
        of: usize,
        /// The end of the call, before the others were deleted.
        at: Instant,
        reason: String,
    },
    /// An asynchronous call has failed, for example the call for a topic's message. Without `retry_in`, the message is
    /// deleted.
    AttemptFailed {
        /// The id that the publisher got in its response.
        id: String,
        /// The id of its copy in the queue of the function.
        copy: String,
        /// The end of the call, before the message was hidden or deleted.
        at: Instant,
        attempt: u32,
        retry_in: Option<Duration>,
        /// The destination or dead-letter queue that has the call after the last attempt.
        kept_in: Option<String>,
        reason: String,
    },
    /// An asynchronous call has succeeded. `id` is the id that the publisher got in its response.
    Handled { id: String, at: Instant },
    /// The target of a pipe has taken messages.
    PassedOn { ids: Vec<String>, target: String, at: Instant },
    /// Messages have matched no filter, and were deleted without a call.
    Filtered { ids: Vec<String>, at: Instant },
    /// A response has listed failures, which were deleted. Only the first time is reported.
    IgnoredFailures,
    /// Messages were handled, but are still in the queue.
    NotDeleted { count: usize, reason: String },
    /// Messages can return to the queue while their batch still waits for others.
    WindowAboveVisibility,
    /// The URL of the function does not answer, or the queue cannot be read, for this reason.
    Paused(String),
    /// The reason for the pause has ended.
    Resumed,
    /// A call has succeeded after a failed one.
    Recovered,
    /// The trigger has stopped while nothing could be delivered, however briefly.
    StoppedInPause(String),
}

impl Notice {
    /// Whether the notice is printed. The others only update the function's state, or the trace of a message.
    pub fn is_news(&self) -> bool {
        !matches!(
            self,
            Notice::Recovered
                | Notice::StoppedInPause(_)
                | Notice::Handled { .. }
                | Notice::PassedOn { .. }
                | Notice::Filtered { .. }
        )
    }

    /// Whether the notice is about the settings of the function, and so holds for every run.
    pub fn is_warning(&self) -> bool {
        matches!(self, Notice::IgnoredFailures | Notice::WindowAboveVisibility)
    }
}

impl fmt::Display for Notice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Notice::BatchFailed { failed, of, reason, .. } => {
                let (failed, first) = (failed.len(), failed.first().map_or("", String::as_str));
                let which = if failed == 1 { "" } else { "the first is " };
                let noun = if *of == 1 { "message" } else { "messages" };
                write!(f, "{failed} of {of} {noun} failed ({which}{first}): {}", one_line(reason))
            }
            Notice::AttemptFailed { id, attempt, retry_in, kept_in, reason, .. } => {
                let next = match (retry_in, kept_in) {
                    (Some(delay), _) => format!("is tried again in {} s", delay.as_secs()),
                    (None, Some(place)) => format!("has gone to {}", one_line(place)),
                    (None, None) => "is dropped".to_owned(),
                };
                write!(f, "message {id} failed in attempt {attempt}, and {next}: {}", one_line(reason))
            }
            Notice::Handled { id, .. } => write!(f, "message {id} was handled"),
            Notice::PassedOn { ids, target, .. } => write!(f, "messages for {}: {}", one_line(target), ids.len()),
            Notice::Filtered { ids, .. } => write!(f, "messages that matched no filter: {}", ids.len()),
            Notice::IgnoredFailures => f.write_str(
                "warning: the response has batchItemFailures, but partial failures are off, so these messages are \
                 deleted, as on AWS: add --partial-failures, or partial_failures = true in a queue file",
            ),
            Notice::NotDeleted { count, reason } => {
                write!(f, "{count} of the handled messages could not be deleted, and will return: {}", one_line(reason))
            }
            Notice::WindowAboveVisibility => f.write_str(
                "warning: the window is not shorter than the queue's visibility timeout, so a batch can have a message \
                 several times: raise VisibilityTimeout",
            ),
            Notice::Paused(reason) | Notice::StoppedInPause(reason) => {
                write!(f, "paused, because {}", one_line(reason))
            }
            Notice::Resumed => f.write_str("resumed"),
            Notice::Recovered => f.write_str("a call has succeeded again"),
        }
    }
}

/// The first 300 characters of a reason, with single spaces for all white space.
pub fn one_line(text: &str) -> String {
    let words = text.split_whitespace().flat_map(|it| " ".chars().chain(it.chars()));
    let mut characters = words.skip(1);
    let line: String = characters.by_ref().take(MAX_REASON_CHARACTERS).collect();
    line + characters.next().map_or("", |_| "…")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn error_of_a_function_takes_one_bounded_line() {
        assert_eq!(one_line(" no\r\n  card\n"), "no card");
        assert_eq!(one_line(&"ü".repeat(1_000)), "ü".repeat(300) + "…");
    }
}
