//! What became of the requests and messages of an application, as seen from its requests and their responses. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Duration;

use ::http::Request;
use bytes::Bytes;
use serde_json::Value;
use zonemq_node::Exchange;

/// Later requests are only counted. Each of these takes about 100 bytes, and as much for each message.
pub(super) const MAX_REQUESTS: usize = 2_000_000;
/// AWS SDKs send the same value with each attempt of a call.
const INVOCATION: &str = "amz-sdk-invocation-id";
const RECEIVE: &str = "ReceiveMessage";

/// The failures of one operation.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Failures {
    /// Requests that got a server error, or for which the client did not wait.
    pub(super) requests: usize,
    /// When the first of them ended.
    pub(super) first: Duration,
    /// Identifies the calls that have not succeeded since.
    pub(super) open: BTreeSet<u64>,
}

#[derive(Debug, Default)]
pub(super) struct Ledger {
    /// The start and the end of each request.
    pub(super) spans: Vec<(Duration, Duration)>,
    pub(super) left_out: usize,
    pub(super) failures: BTreeMap<String, Failures>,
    /// Requests with a client error.
    pub(super) refused: usize,
    /// Hashes of the sends and publishes that were acknowledged.
    acknowledged: BTreeSet<u64>,
    /// The MD5 sums of bodies whose send was repeated after a failure.
    sent_again: BTreeSet<String>,
    /// By a hash of the queue and the message id: the body's MD5 sum, and the number of deliveries.
    deliveries: BTreeMap<u64, (String, u32)>,
}

fn hash(value: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

/// Whether an operation adds messages.
pub(super) fn is_send(operation: &str) -> bool {
    operation.starts_with("SendMessage") || operation.starts_with("Publish")
}

impl Ledger {
    /// Notes a request that began at this time of the scenario.
    pub(super) fn note(&mut self, exchange: &Exchange, began: Duration) {
        if self.spans.len() == MAX_REQUESTS {
            self.left_out += 1;
            return;
        }
        let (request, ended) = (&exchange.request, began + exchange.took);
        self.spans.push((began, ended));
        let operation = operation(request);
        let content = hash((request.uri().path(), request.uri().query(), request.body()));
        let invocation = request.headers().get(INVOCATION).map(hash);
        match &exchange.response {
            Some((status, body)) if status.is_success() => {
                let open = self.failures.get_mut(&operation).map(|it| &mut it.open);
                let is_repeated = open.is_some_and(|open| {
                    open.remove(&content) | invocation.is_some_and(|it| open.remove(&it))
                });
                if is_send(&operation) {
                    self.acknowledged.insert(content);
                    if is_repeated {
                        self.sent_again.extend(values(body, "MD5OfMessageBody"));
                    }
                } else if operation == RECEIVE {
                    self.note_deliveries(request, body);
                }
            }
            Some((status, _)) if !status.is_server_error() => {
                self.refused += 1;
                // The repeated call has got an answer that the application sees.
                if let Some(failures) = self
                    .failures
                    .get_mut(&operation)
                    .filter(|_| !is_send(&operation))
                {
                    failures.open.remove(&content);
                }
            }
            // Receivers hang up when they stop.
            None if operation == RECEIVE => {}
            _ => {
                // An application that sends the same text again and again does not thereby repeat a failed send.
                let call = if self.acknowledged.contains(&content) {
                    invocation.unwrap_or_else(|| hash(self.spans.len()))
                } else {
                    content
                };
                let failures = self.failures.entry(operation).or_insert_with(|| Failures {
                    first: ended,
                    ..Failures::default()
                });
                failures.requests += 1;
                failures.open.insert(call);
            }
        }
    }

    fn note_deliveries(&mut self, request: &Request<Bytes>, response: &[u8]) {
        // A dead letter keeps its id in another queue.
        let queue = (request.uri().path(), parameter(request, "QueueUrl"));
        let ids = values(response, "MessageId").into_iter();
        for (id, md5) in ids.zip(values(response, "MD5OfBody")) {
            self.deliveries
                .entry(hash((&queue, id)))
                .or_insert((md5, 0))
                .1 += 1;
        }
    }

    /// The number of messages that were delivered.
    pub(super) fn delivered(&self) -> usize {
        self.deliveries.len()
    }

    /// The number of messages that one queue has delivered more than once.
    pub(super) fn delivered_again(&self) -> usize {
        self.deliveries
            .values()
            .filter(|(_, times)| *times > 1)
            .count()
    }

    /// The number of bodies that were delivered under several ids, after their send was repeated.
    pub(super) fn stored_twice(&self) -> usize {
        let mut copies: BTreeMap<&String, usize> = BTreeMap::new();
        let bodies = self.deliveries.values().map(|(md5, _)| md5);
        for md5 in bodies.filter(|md5| self.sent_again.contains(*md5)) {
            *copies.entry(md5).or_default() += 1;
        }
        copies.into_values().filter(|count| *count > 1).count()
    }
}

/// The name of a request's operation, in either protocol. It has only letters, because it is printed.
fn operation(request: &Request<Bytes>) -> String {
    let target = request.headers().get("x-amz-target");
    let target = target.and_then(|it| Some(it.to_str().ok()?.rsplit('.').next()?.to_owned()));
    let name = target.or_else(|| parameter(request, "Action"));
    let is_name =
        |name: &String| name.len() < 64 && name.bytes().all(|it| it.is_ascii_alphabetic());
    name.filter(is_name)
        .unwrap_or_else(|| "other requests".to_owned())
}

/// A parameter of a request in JSON, a form or its URL, as it is written there.
fn parameter(request: &Request<Bytes>, name: &str) -> Option<String> {
    if let Ok(json) = serde_json::from_slice::<Value>(request.body()) {
        return json[name].as_str().map(str::to_owned);
    }
    let form = std::str::from_utf8(request.body()).unwrap_or_default();
    let mut pairs = form
        .split('&')
        .chain(request.uri().query().unwrap_or_default().split('&'));
    let value = pairs.find_map(|pair| pair.strip_prefix(name)?.strip_prefix('='));
    value.map(str::to_owned)
}

/// The values of a field of a response in JSON or XML, and of the messages in it.
fn values(response: &[u8], name: &str) -> Vec<String> {
    if let Ok(json) = serde_json::from_slice::<Value>(response) {
        let lists = ["Messages", "Successful"].map(|list| json[list].as_array());
        let objects = lists.into_iter().flatten().flatten().chain([&json]);
        return (objects
            .filter_map(|it| it[name].as_str())
            .map(str::to_owned))
        .collect();
    }
    let text = std::str::from_utf8(response).unwrap_or_default();
    let document = roxmltree::Document::parse(text);
    let elements = document.iter().flat_map(roxmltree::Document::descendants);
    let named = elements.filter(|it| it.tag_name().name() == name);
    named
        .filter_map(|it| it.text())
        .map(str::to_owned)
        .collect()
}

#[cfg(test)]
mod tests {
    use ::http::StatusCode;
    use tokio::time::Instant;

    use super::*;

    /// Notes a request in the Query protocol, with its invocation id, its status and its response.
    fn note(ledger: &mut Ledger, form: &str, invocation: &str, status: u16, response: &str) {
        let request = Request::post("/").header(INVOCATION, invocation);
        let exchange = Exchange {
            request: request.body(form.to_owned().into()).unwrap(),
            began: Instant::now(),
            took: Duration::ZERO,
            response: StatusCode::from_u16(status)
                .ok()
                .map(|it| (it, response.to_owned().into())),
        };
        ledger.note(&exchange, Duration::ZERO);
    }

    const SEND: &str = "Action=SendMessage&MessageBody=a";

    fn open_sends(ledger: &Ledger) -> usize {
        ledger.failures["SendMessage"].open.len()
    }

    #[test]
    fn a_failed_send_is_open_until_the_same_send_succeeds() {
        let mut ledger = Ledger::default();
        note(&mut ledger, SEND, "1", 503, "");
        note(&mut ledger, SEND, "1", 0, "");
        note(
            &mut ledger,
            "Action=SendMessage&MessageBody=b",
            "2",
            200,
            "",
        );
        assert_eq!(
            (ledger.failures["SendMessage"].requests, open_sends(&ledger)),
            (2, 1)
        );
        note(&mut ledger, SEND, "3", 200, "");
        assert_eq!(open_sends(&ledger), 0);
    }

    #[test]
    fn among_identical_sends_only_a_retry_of_the_sdk_repeats_a_failed_one() {
        let mut ledger = Ledger::default();
        for (invocation, status) in [("1", 200), ("2", 503), ("3", 200), ("4", 503), ("4", 200)] {
            note(&mut ledger, SEND, invocation, status, "");
        }
        assert_eq!(open_sends(&ledger), 1);
    }

    #[test]
    fn duplicates_are_second_deliveries_from_one_queue_and_copies_from_repeated_sends() {
        let mut ledger = Ledger::default();
        note(&mut ledger, SEND, "1", 503, "");
        note(&mut ledger, SEND, "1", 200, r#"{"MD5OfMessageBody": "aa"}"#);
        for (queue, id, md5) in [
            ("q", 1, "aa"),
            ("q", 2, "aa"),
            ("q", 3, "bb"),
            ("q", 3, "bb"),
            ("q", 4, "bb"),
            ("dead", 4, "bb"),
        ] {
            let message = format!("<M><MessageId>{id}</MessageId><MD5OfBody>{md5}</MD5OfBody></M>");
            let receive = format!("Action=ReceiveMessage&QueueUrl={queue}");
            note(&mut ledger, &receive, "", 200, &message);
        }
        assert_eq!((ledger.delivered_again(), ledger.stored_twice()), (1, 1));
    }
}
