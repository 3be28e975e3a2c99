//! Remarks: metadata about a call, which the bridge to another emulator adds to the function's response as a header.

use std::time::Duration;

use serde::Deserialize;

use crate::event::Record;

/// The header that holds [`Remarks`] as JSON. It is read only from a trusted server, because it can delete messages.
pub(crate) const HEADER: &str = "x-zonemq-remarks";
/// The waits of Lambda after the first and the second failure of an asynchronous call.
const RETRY_SECONDS: [u64; 2] = [60, 120];

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Remarks {
    /// The positions of the records that match no filter, in ascending order. The function has not seen them.
    filtered: Vec<usize>,
    /// Present if the only record is an asynchronous call.
    pub(crate) attempt: Option<Attempt>,
    /// The name of a pipe's target, which has the records that have not failed.
    pub(crate) target: Option<String>,
    /// Why the records in `batchItemFailures` have failed, if the bridge itself has listed them.
    pub(crate) reason: Option<String>,
}

/// An attempt of an asynchronous call, and what follows if it has failed.
#[derive(Debug, Deserialize)]
pub(crate) struct Attempt {
    /// The id that the publisher got in its response, or else the message's id in the queue.
    pub(crate) id: String,
    /// The number of the attempt, counted from 1.
    pub(crate) number: u32,
    /// The delay before the next attempt. `None` after the last one.
    retry_seconds: Option<u64>,
    /// The destination or dead-letter queue that has the call after its last attempt.
    pub(crate) kept_in: Option<String>,
}

impl Remarks {
    /// Splits the records of the call into those that the function has got, and those that a filter has dropped.
    pub(crate) fn split<T>(&self, records: impl Iterator<Item = T>) -> [Vec<T>; 2] {
        let mut parts = [Vec::new(), Vec::new()];
        for (at, record) in records.enumerate() {
            parts[usize::from(self.filtered.binary_search(&at).is_ok())].push(record);
        }
        parts
    }
}

impl Attempt {
    /// The attempt of a topic's message for a function outside of the bridge, which has the retries of Lambda.
    pub(crate) fn of_topic(record: &Record) -> Attempt {
        Attempt {
            id: record.id.clone(),
            number: record.receive_count,
            retry_seconds: retry_seconds(record.receive_count),
            kept_in: None,
        }
    }

    pub(crate) fn retry_in(&self) -> Option<Duration> {
        self.retry_seconds.map(Duration::from_secs)
    }
}

/// The time until a topic's message is tried again after this attempt, counted from 1. `None` after the last one.
fn retry_seconds(attempt: u32) -> Option<u64> {
    let failures_before = usize::try_from(attempt.saturating_sub(1)).ok()?;
    RETRY_SECONDS.get(failures_before).copied()
}
