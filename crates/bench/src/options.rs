//! The configuration of a benchmark, and its limits.

use std::time::Duration;

use zonemq_keys::Secret;

use crate::dial::Trust;
use crate::endpoint::Endpoint;

/// The configuration of a benchmark.
#[derive(Clone, Debug)]
pub struct Options {
    /// Clients are distributed evenly. After a failed request, a client uses the next endpoint.
    pub endpoints: Vec<Endpoint>,
    /// The certificate authorities that clients trust for TLS.
    pub trust: Trust,
    /// The access key of the clients.
    pub credentials: Credentials,
    /// A unique part of queue names and deduplication ids.
    pub run: String,
    /// The task of the clients.
    pub workload: Workload,
    /// Number of clients. Each has one connection and sends one request at a time.
    pub clients: usize,
    /// Number of queues. Clients are distributed evenly.
    pub queues: usize,
    /// Standard or FIFO queues.
    pub kind: QueueKind,
    /// Length of each message body.
    pub body_bytes: usize,
    /// Messages per send request. 1 uses the operation for single messages.
    pub batch: usize,
    /// Maximum number of messages per receive request, which are then deleted together. 1 uses the operation for
    /// single messages.
    pub receive_up_to: usize,
    /// Messages per second that all senders send on a [schedule](crate::Schedule). Without it, they send as fast as the
    /// server responds.
    pub rate: Option<u32>,
    /// Duration of the measurement.
    pub duration: Duration,
    /// Number of threads. With one thread, a server on the same machine has the most CPU time.
    pub threads: usize,
    /// Processes of the servers, to measure their resources.
    pub server_pids: Vec<u32>,
}

/// An access key, as in the `Authorization` header.
#[derive(Clone, Debug)]
pub struct Credentials {
    /// The access key id.
    pub access_key: String,
    /// The secret key. Without it, requests have a placeholder signature, for servers that do not check it.
    pub secret: Option<Secret<String>>,
    /// The region of the credential scope.
    pub region: String,
}

/// The task of the clients.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Workload {
    /// All clients send.
    Send,
    /// All clients receive and delete messages that were sent before the measurement.
    Receive {
        /// Number of messages in all queues.
        fill: u64,
    },
    /// Half of the clients send, the others receive and delete.
    Mixed {
        /// Number of messages that are in the queues at the start and remain there, because senders wait for
        /// receivers. Without a number, senders do not wait.
        standing: Option<u64>,
    },
    /// All clients wait in long polls for messages that never arrive.
    Wait,
    /// All clients publish to one topic, to which all queues are subscribed.
    Publish,
}

impl Workload {
    /// The name in results.
    pub fn as_str(self) -> &'static str {
        match self {
            Workload::Send => "send",
            Workload::Receive { .. } => "receive",
            Workload::Mixed { .. } => "mixed",
            Workload::Wait => "wait",
            Workload::Publish => "publish",
        }
    }

    /// Number of messages that are sent before the measurement.
    pub(crate) fn fill(self) -> Option<u64> {
        match self {
            Workload::Receive { fill } => Some(fill),
            Workload::Mixed { standing } => standing,
            Workload::Send | Workload::Wait | Workload::Publish => None,
        }
    }
}

/// Standard or FIFO.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum QueueKind {
    /// Standard queues.
    Standard,
    /// FIFO queues.
    Fifo {
        /// Number of message groups. Each client uses all of them in turn, starting with a different one.
        groups: u32,
    },
}

/// The configuration is invalid.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[allow(missing_docs, reason = "plain data")]
pub enum OptionsError {
    /// A number is out of range.
    #[error("{what}: {given} is not between {least} and {most}")]
    OutOfBounds { what: &'static str, given: u64, least: u64, most: u64 },
    /// A rate is given, but no client sends freely.
    #[error("a rate needs the workload send, publish, or mixed without --standing")]
    RateWithoutSenders,
    /// No endpoint is given.
    #[error("no endpoint is given")]
    NoEndpoint,
    /// A batch exceeds the limit of SQS.
    #[error(
        "{batch} bodies of {body_bytes} bytes are more than a request may hold, {MAX_BODY_BYTES} \
         bytes"
    )]
    BatchTooLong {
        /// Messages per request.
        batch: usize,
        body_bytes: usize,
    },
    /// Some queues would have no clients.
    #[error("{queues} queues are too many for {clients} clients: each queue needs {each}")]
    TooFewClients {
        queues: usize,
        clients: usize,
        /// Number of clients that each queue needs.
        each: usize,
    },
}

/// Limit of SQS for a message, and for a batch.
const MAX_BODY_BYTES: usize = 1 << 20;
/// Limit of SQS.
const MAX_BATCH: usize = 10;
/// Each client has a connection, and more of them would need more ports than a machine has.
const MAX_CLIENTS: usize = 20_000;
const MAX_QUEUES: usize = 1_000;
const MAX_THREADS: usize = 64;
const MAX_GROUPS: u32 = 1_000_000;
const MAX_RATE: u32 = 10_000_000;
const MAX_FILL: u64 = 1_000_000_000;
const MAX_SECONDS: u64 = 24 * 60 * 60;

impl Options {
    /// Checks all values.
    pub fn check(&self) -> Result<(), OptionsError> {
        if self.endpoints.is_empty() {
            return Err(OptionsError::NoEndpoint);
        }
        let each = match self.workload {
            Workload::Mixed { .. } => 2,
            Workload::Send | Workload::Receive { .. } | Workload::Wait => 1,
            // The topic sends messages to the queues.
            Workload::Publish => 0,
        };
        within("clients", self.clients, each.max(1), MAX_CLIENTS)?;
        within("queues", self.queues, 1, MAX_QUEUES)?;
        within("bytes of a body", self.body_bytes, 1, MAX_BODY_BYTES)?;
        let most_batch = match self.workload {
            Workload::Publish => 1,
            _ => MAX_BATCH,
        };
        within("messages in a request", self.batch, 1, most_batch)?;
        within("messages received at once", self.receive_up_to, 1, MAX_BATCH)?;
        within("threads", self.threads, 1, MAX_THREADS)?;
        within("seconds", self.duration.as_secs().max(1), 1, MAX_SECONDS)?;
        if let QueueKind::Fifo { groups } = self.kind {
            within("message groups", groups, 1, MAX_GROUPS)?;
        }
        if let Some(rate) = self.rate {
            within("messages per second", rate, 1, MAX_RATE)?;
            if self.workload.fill().is_some() || self.workload == Workload::Wait {
                return Err(OptionsError::RateWithoutSenders);
            }
        }
        if let Some(fill) = self.workload.fill() {
            // A batch waits until this many messages are missing.
            let least = self.batch as u64;
            within("messages to begin with", fill, least, MAX_FILL)?;
        }
        if self.batch * self.body_bytes > MAX_BODY_BYTES {
            return Err(OptionsError::BatchTooLong { batch: self.batch, body_bytes: self.body_bytes });
        }
        if self.queues * each > self.clients {
            return Err(OptionsError::TooFewClients { queues: self.queues, clients: self.clients, each });
        }
        Ok(())
    }
}

fn within<N: TryInto<u64>>(what: &'static str, given: N, least: N, most: N) -> Result<(), OptionsError> {
    // Values that do not fit are larger than any limit.
    let number = |number: N| number.try_into().unwrap_or(u64::MAX);
    let given = number(given);
    let least = number(least);
    let most = number(most);
    if (least..=most).contains(&given) {
        return Ok(());
    }
    Err(OptionsError::OutOfBounds { what, given, least, most })
}

#[cfg(test)]
pub(crate) mod tests {
    use std::assert_matches;

    use super::*;

    /// 64 clients that send messages to one queue.
    pub(crate) fn options() -> Options {
        Options {
            endpoints: vec!["http://127.0.0.1:9324".parse().expect("an endpoint")],
            trust: Trust::default(),
            credentials: Credentials { access_key: "zonemq".to_owned(), secret: None, region: "us-east-1".to_owned() },
            run: "test".to_owned(),
            workload: Workload::Send,
            clients: 64,
            queues: 1,
            kind: QueueKind::Standard,
            body_bytes: 1024,
            batch: 1,
            receive_up_to: 1,
            rate: None,
            duration: Duration::from_secs(1),
            threads: 1,
            server_pids: Vec::new(),
        }
    }

    fn refusal(options: &Options) -> String {
        options.check().expect_err("refused").to_string()
    }

    #[test]
    fn options_beyond_the_limits_of_sqs_are_rejected_before_the_run() {
        assert_eq!(options().check(), Ok(()));
        let eleven = Options { batch: 11, ..options() };
        assert_eq!(refusal(&eleven), "messages in a request: 11 is not between 1 and 10");
        let long = Options { batch: 10, body_bytes: 200_000, ..options() };
        assert_eq!(refusal(&long), "10 bodies of 200000 bytes are more than a request may hold, 1048576 bytes");
        let no_sender = Options { rate: Some(100), workload: Workload::Wait, ..options() };
        assert_eq!(no_sender.check(), Err(OptionsError::RateWithoutSenders));
        let no_group = Options { kind: QueueKind::Fifo { groups: 0 }, ..options() };
        assert_eq!(refusal(&no_group), "message groups: 0 is not between 1 and 1000000");
    }

    #[test]
    fn mixed_load_requires_a_sending_and_a_receiving_client_for_each_queue() {
        let of = |workload, clients, queues| {
            let options = Options { workload, clients, queues, ..options() };
            options.check()
        };
        assert_eq!(of(Workload::Send, 3, 3), Ok(()));
        let mixed = Workload::Mixed { standing: None };
        assert_eq!(of(mixed, 6, 3), Ok(()));
        assert_matches!(of(mixed, 5, 3), Err(OptionsError::TooFewClients { each: 2, .. }));
        assert!(of(mixed, 1, 1).is_err());
    }
}
