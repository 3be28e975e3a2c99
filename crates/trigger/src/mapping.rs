//! The settings of a trigger, with the defaults and limits of an event source mapping. This module does no I/O.

use std::ops::RangeInclusive;
use std::time::Duration;

use crate::function::FunctionUrl;

/// The time for a call of a topic's function, unless the mapping has a timeout.
pub const TOPIC_TIMEOUT: Duration = Duration::from_secs(30);
/// The maximum number of messages in one request to SQS.
pub(crate) const SQS_BATCH: usize = 10;
const BATCH_SIZES: RangeInclusive<usize> = 1..=10_000;
const WINDOW_SECONDS: RangeInclusive<usize> = 0..=300;
const CONCURRENCIES: RangeInclusive<usize> = 1..=1_000;
/// Lambda's default timeout of a function.
const SHORTEST_DEFAULT_TIMEOUT: Duration = Duration::from_secs(3);
pub(crate) const MAX_TIMEOUT: Duration = Duration::from_mins(30);

/// A function, and the queue whose messages it gets.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Mapping {
    /// The name of the queue.
    pub queue: String,
    /// The account of the queue, if it differs from the caller's account.
    pub owner: Option<String>,
    /// Where events are posted.
    pub url: FunctionUrl,
    /// Which event the function gets.
    pub source: Source,
    /// The maximum number of concurrent calls.
    pub concurrency: usize,
    /// How long a call may take. By default, the visibility timeout of the queue.
    pub timeout: Option<Duration>,
    /// Whether a success of the function has an empty body. If not, an empty body from the AWS SAM CLI means a timeout.
    pub returns_nothing: bool,
}

/// The service whose event a function gets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Source {
    /// The event of SQS, with a batch of messages.
    Queue(Batching),
    /// The event of SNS, with one message. The queue is subscribed to the topic, and serves only this function.
    Topic,
}

/// How the messages of a queue are combined into one event.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Batching {
    /// The maximum number of messages in an event.
    pub size: usize,
    /// How long the first message of a batch waits for others.
    pub window: Duration,
    /// Whether the response of the function can list single messages as failed.
    pub partial_failures: bool,
}

impl Default for Batching {
    fn default() -> Batching {
        Batching { size: SQS_BATCH, window: Duration::ZERO, partial_failures: false }
    }
}

/// Settings that AWS refuses too.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SettingError {
    /// A number is outside of its range.
    #[error("{0} must be from {min} to {max}", min = .1.start(), max = .1.end())]
    OutOfRange(&'static str, RangeInclusive<usize>),
    /// A batch of more than ten messages has no window.
    #[error("a batch size above 10 needs a window of at least 1 s")]
    NoWindow,
    /// A FIFO queue has a window, or a batch of more than ten messages.
    #[error("a FIFO queue allows a batch size of up to 10, and no window")]
    FifoBatch,
    /// The timeout is zero, or longer than any function may run.
    #[error("the timeout must be from 1 second to 30 minutes")]
    Timeout,
    /// Messages would return to the queue while the function works on them. Holds the visibility timeout.
    #[error(
        "the timeout exceeds the queue's visibility timeout of {} s, which AWS refuses: shorten it, or raise VisibilityTimeout",
        .0.as_secs()
    )]
    TimeoutAboveVisibility(Duration),
}

impl Mapping {
    /// Checks the settings that do not depend on the attributes of the queue.
    pub fn check(&self) -> Result<(), SettingError> {
        let Batching { size, window, .. } = self.batching();
        let seconds = usize::try_from(window.as_secs()).unwrap_or(usize::MAX);
        for (name, value, range) in [
            ("the batch size", size, BATCH_SIZES),
            ("the seconds of the window", seconds, WINDOW_SECONDS),
            ("the concurrency", self.concurrency, CONCURRENCIES),
        ] {
            if !range.contains(&value) {
                return Err(SettingError::OutOfRange(name, range));
            }
        }
        if self.is_fifo() && (size > SQS_BATCH || !window.is_zero()) {
            Err(SettingError::FifoBatch)
        } else if size > SQS_BATCH && seconds == 0 {
            Err(SettingError::NoWindow)
        } else if self.timeout.is_some_and(|it| it.is_zero() || it > MAX_TIMEOUT) {
            Err(SettingError::Timeout)
        } else {
            Ok(())
        }
    }

    /// Checks the timeout against the visibility timeout of the queue.
    pub(crate) fn check_visibility(&self, visibility: Duration) -> Result<(), SettingError> {
        if self.timeout > Some(visibility) {
            return Err(SettingError::TimeoutAboveVisibility(visibility));
        }
        Ok(())
    }

    /// The time for a call. A local function is often slow at first, so the default is the longest that AWS accepts.
    pub(crate) fn timeout_with(&self, visibility: Duration) -> Duration {
        self.timeout.unwrap_or(match self.source {
            Source::Queue(_) => visibility.clamp(SHORTEST_DEFAULT_TIMEOUT, MAX_TIMEOUT),
            Source::Topic => TOPIC_TIMEOUT,
        })
    }

    pub(crate) fn batching(&self) -> Batching {
        match self.source {
            Source::Queue(batching) => batching,
            Source::Topic => Batching { size: 1, ..Batching::default() },
        }
    }

    pub(crate) fn is_fifo(&self) -> bool {
        self.queue.strip_suffix(".fifo").is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mapping(queue: &str, size: usize, window: u64, timeout: Option<u64>) -> Mapping {
        Mapping {
            queue: queue.to_owned(),
            owner: None,
            url: "http://localhost/".parse().unwrap(),
            source: Source::Queue(Batching { size, window: Duration::from_secs(window), partial_failures: false }),
            concurrency: 1,
            timeout: timeout.map(Duration::from_secs),
            returns_nothing: false,
        }
    }

    #[test]
    fn settings_have_the_limits_of_aws() {
        for (queue, size, window, timeout, refusal) in [
            ("q", 10, 0, None, ""),
            ("q", 10_000, 300, Some(1_800), ""),
            ("q.fifo", 10, 0, None, ""),
            ("q", 0, 0, None, "the batch size must be from 1 to 10000"),
            ("q", 10_001, 1, None, "the batch size must"),
            ("q", 1, 301, None, "the seconds of the window must"),
            ("q", 11, 0, None, "a batch size above 10"),
            ("q.fifo", 11, 0, None, "a FIFO queue"),
            ("q.fifo", 1, 1, None, "a FIFO queue"),
            ("q", 1, 0, Some(0), "the timeout must"),
            ("q", 1, 0, Some(1_801), "the timeout must"),
        ] {
            let error = mapping(queue, size, window, timeout).check().err();
            let error = error.map_or_default(|it| it.to_string());
            assert!(error.starts_with(refusal), "{error}");
            assert_eq!(error.is_empty(), refusal.is_empty(), "{error}");
        }
    }

    #[test]
    fn timeout_is_the_visibility_timeout_by_default_and_cannot_be_set_above_it() {
        let seconds = Duration::from_secs;
        let default = mapping("q", 1, 0, None);
        let given = mapping("q", 1, 0, Some(10));
        assert_eq!(default.timeout_with(seconds(30)), seconds(30));
        assert_eq!(default.timeout_with(seconds(0)), seconds(3));
        assert_eq!(default.check_visibility(seconds(0)), Ok(()));
        assert_eq!(given.check_visibility(seconds(10)), Ok(()));
        assert!(given.check_visibility(seconds(9)).is_err());
    }
}
