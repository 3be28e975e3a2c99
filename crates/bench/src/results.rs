//! The results of a run. Their JSON format is stable: fields may be added, but never removed or changed.

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use hdrhistogram::Histogram;
use serde::{Deserialize, Serialize};

use crate::options::{Options, QueueKind, Workload};
use crate::processes::ServerUse;
use crate::tally::{Operation, OperationTally, Tally};

/// The configuration and results of a run.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "plain data")]
pub struct Results {
    /// `send`, `receive`, `mixed` or `wait`.
    pub workload: String,
    pub endpoints: Vec<String>,
    pub clients: usize,
    pub queues: usize,
    /// Message groups of FIFO queues; `None` for standard queues.
    pub message_groups: Option<u32>,
    /// Length of each message body.
    pub body_bytes: usize,
    /// Messages per send request.
    pub batch: usize,
    /// Maximum number of messages per receive request. Results of earlier versions do not have it.
    pub receive_up_to: Option<usize>,
    /// The planned number of messages per second, if there is a schedule. Latencies count from the planned times then.
    pub rate: Option<u32>,
    /// Start of the measurement, in milliseconds since the Unix epoch.
    pub started_unix_ms: u64,
    /// Duration of the measurement.
    pub seconds: f64,
    pub ended: EndReason,
    /// Number of messages that were sent, or deleted if the workload deletes messages.
    pub messages: u64,
    pub messages_per_second: f64,
    /// Send requests; `None` if none succeeded.
    pub send: Option<OperationResults>,
    /// Receive requests that returned messages.
    pub receive: Option<OperationResults>,
    pub delete: Option<OperationResults>,
    /// From sending a message to receiving it.
    pub send_to_receive: Option<Latency>,
    /// Receive requests that returned no messages.
    pub empty_receives: u64,
    /// Number of errors by SQS error code, or by description if there is no code.
    pub errors: BTreeMap<String, u64>,
    /// The first error with its full text.
    pub first_error: Option<String>,
    /// Resources used by the servers, if their processes are known.
    pub servers: Option<ServerUse>,
    /// CPU time of the benchmark itself.
    pub load_cpu_seconds: Option<f64>,
    pub timeline: Timeline,
    /// URLs of queues that could not be deleted.
    pub left_behind: Vec<String>,
}

/// Why a run ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum EndReason {
    /// The time was over.
    Time,
    /// All messages were deleted.
    Drained,
    /// It was stopped by the user.
    Interrupted,
}

/// Results of one operation.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct OperationResults {
    /// Successful requests.
    pub requests: u64,
    /// Messages in these requests.
    pub messages: u64,
    /// Messages per second.
    pub messages_per_second: f64,
    /// From the start of the request to the end of the response.
    pub latency: Latency,
}

/// Latencies in milliseconds.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[expect(missing_docs, reason = "the names are the field's own")]
pub struct Latency {
    pub min_ms: f64,
    pub mean_ms: f64,
    pub p50_ms: f64,
    pub p75_ms: f64,
    pub p90_ms: f64,
    pub p95_ms: f64,
    pub p99_ms: f64,
    pub p99_9_ms: f64,
    pub p99_99_ms: f64,
    pub max_ms: f64,
}

/// Messages in each interval since the start.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "plain data")]
pub struct Timeline {
    /// The length of each interval. The last one may be incomplete.
    pub interval_seconds: f64,
    pub sent: Vec<u64>,
    pub received: Vec<u64>,
    pub deleted: Vec<u64>,
}

/// Information about a run in addition to its counts.
pub(crate) struct Measured {
    pub(crate) started: SystemTime,
    pub(crate) took: Duration,
    pub(crate) ended: EndReason,
    pub(crate) interval: Duration,
    pub(crate) server_cpu_seconds: Option<f64>,
    pub(crate) server_resident_bytes: Option<u64>,
    pub(crate) load_cpu_seconds: Option<f64>,
}

impl Results {
    pub(crate) fn new(options: &Options, tally: &Tally, measured: &Measured) -> Results {
        let seconds = measured.took.as_secs_f64();
        let messages = tally.of(counted(options.workload)).messages;
        let started = measured.started.duration_since(UNIX_EPOCH);
        let started = started.unwrap_or_default().as_millis();
        Results {
            workload: options.workload.as_str().to_owned(),
            endpoints: options.endpoints.iter().map(ToString::to_string).collect(),
            clients: options.clients,
            queues: options.queues,
            message_groups: match options.kind {
                QueueKind::Standard => None,
                QueueKind::Fifo { groups } => Some(groups),
            },
            body_bytes: options.body_bytes,
            batch: options.batch,
            receive_up_to: Some(options.receive_up_to),
            rate: options.rate,
            started_unix_ms: u64::try_from(started).unwrap_or(u64::MAX),
            seconds,
            ended: measured.ended,
            messages,
            messages_per_second: quotient(messages, seconds),
            send: operation(tally.of(Operation::Send), seconds),
            receive: operation(tally.of(Operation::Receive), seconds),
            delete: operation(tally.of(Operation::Delete), seconds),
            send_to_receive: latency(&tally.send_to_receive),
            empty_receives: tally.empty_receives,
            errors: tally.errors.clone(),
            first_error: tally.first_error.clone(),
            servers: measured.server_cpu_seconds.and_then(|cpu_seconds| {
                Some(ServerUse {
                    cpu_seconds,
                    messages_per_cpu_second: quotient(messages, cpu_seconds),
                    resident_bytes: measured.server_resident_bytes?,
                })
            }),
            load_cpu_seconds: measured.load_cpu_seconds,
            timeline: Timeline {
                interval_seconds: measured.interval.as_secs_f64(),
                sent: tally.of(Operation::Send).timeline.clone(),
                received: tally.of(Operation::Receive).timeline.clone(),
                deleted: tally.of(Operation::Delete).timeline.clone(),
            },
            left_behind: Vec::new(),
        }
    }

    /// The successful operations with their names: send, receive, delete.
    pub fn operations(&self) -> impl Iterator<Item = (&'static str, &OperationResults)> {
        let all = [("send", &self.send), ("receive", &self.receive), ("delete", &self.delete)];
        all.into_iter().filter_map(|(name, results)| Some((name, results.as_ref()?)))
    }

    /// The number of all errors.
    pub fn error_count(&self) -> u64 {
        self.errors.values().sum()
    }
}

/// The operation that measures the throughput of a workload.
pub(crate) fn counted(workload: Workload) -> Operation {
    match workload {
        Workload::Send | Workload::Publish => Operation::Send,
        Workload::Receive { .. } | Workload::Mixed { .. } | Workload::Wait => Operation::Delete,
    }
}

fn operation(tally: &OperationTally, seconds: f64) -> Option<OperationResults> {
    Some(OperationResults {
        requests: tally.requests,
        messages: tally.messages,
        messages_per_second: quotient(tally.messages, seconds),
        latency: latency(&tally.latency)?,
    })
}

fn latency(histogram: &Histogram<u64>) -> Option<Latency> {
    if histogram.is_empty() {
        return None;
    }
    let at = |quantile| ms(histogram.value_at_quantile(quantile));
    Some(Latency {
        min_ms: ms(histogram.min()),
        mean_ms: histogram.mean() / 1000.0,
        p50_ms: at(0.5),
        p75_ms: at(0.75),
        p90_ms: at(0.9),
        p95_ms: at(0.95),
        p99_ms: at(0.99),
        p99_9_ms: at(0.999),
        p99_99_ms: at(0.9999),
        max_ms: ms(histogram.max()),
    })
}

/// Converts microseconds to milliseconds.
#[expect(clippy::cast_precision_loss, reason = "far below 2^52 microseconds")]
pub(crate) fn ms(micros: u64) -> f64 {
    micros as f64 / 1000.0
}

/// A rate; zero if no time has passed.
#[expect(clippy::cast_precision_loss, reason = "far below 2^52 messages")]
pub(crate) fn quotient(count: u64, units: f64) -> f64 {
    if units > 0.0 { count as f64 / units } else { 0.0 }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::options::tests::options;

    /// A run of two seconds with one send in each half second.
    pub(crate) fn results() -> Results {
        let half = Duration::from_millis(500);
        let mut tally = Tally::new(half);
        for turn in 0..4 {
            let took = Duration::from_millis(1 + u64::from(turn));
            tally.done(Operation::Send, 10, took, half * turn + took);
        }
        let measured = Measured {
            started: UNIX_EPOCH + half,
            took: half * 4,
            ended: EndReason::Time,
            interval: half,
            server_cpu_seconds: Some(0.5),
            server_resident_bytes: Some(1 << 20),
            load_cpu_seconds: None,
        };
        Results::new(&options(), &tally, &measured)
    }

    #[test]
    fn rates_are_messages_divided_by_the_duration() {
        let results = results();
        assert_eq!(results.messages, 40);
        assert_eq!(results.messages_per_second.to_string(), "20");
        let servers = results.servers.expect("they are known");
        assert_eq!(servers.messages_per_cpu_second.to_string(), "80");
        assert_eq!(results.timeline.sent, [10, 10, 10, 10]);
        let latency = results.send.as_ref().expect("sends").latency;
        assert!((latency.max_ms - 4.0).abs() < 0.01, "{latency:?}");
        assert!((latency.p50_ms - 2.0).abs() < 0.01, "{latency:?}");
        assert_eq!((results.receive, results.send_to_receive), (None, None));
    }

    #[test]
    fn results_round_trip_through_json() {
        let results = results();
        let text = serde_json::to_string(&results).expect("JSON");
        assert_eq!(serde_json::from_str::<Results>(&text).expect("read"), results);
    }

    #[test]
    fn rate_is_zero_for_a_zero_duration() {
        assert_eq!(quotient(5, 0.0).to_string(), "0");
    }
}
