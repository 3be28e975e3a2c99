//! The ledger: a record of an application's requests, from which the outcomes of its failed calls and the deliveries of
//! its messages are derived. This module does no I/O.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use ::http::Request;
use bytes::Bytes;
use zonemq_regional::Exchange;
use zonemq_sqs::shared::INVOCATION_ID;

use crate::application::fields::{self, RECEIVE, hash, is_send};

/// The maximum number of requests that are recorded; later ones are only counted. A record takes about 100 bytes, and
/// as much again for each message.
pub(super) const MAX_REQUESTS: usize = 2_000_000;

/// The requests of one operation that got a server error, or for which the client did not wait.
#[derive(Debug, Default)]
pub(super) struct Failures {
    pub(super) requests: usize,
    /// When the first of these requests ended.
    pub(super) first: Duration,
    /// The hashes of the failed requests' [`subjects`].
    subjects: BTreeSet<u64>,
}

/// An attempt of a call.
#[derive(Clone, Copy, Debug)]
struct Attempt {
    began: Duration,
    invocation: Option<u64>,
    is_done: bool,
}

/// The calls about one subject: a message body, or a whole request (see [`subjects`]).
#[derive(Debug, Default)]
struct Calls {
    successes: usize,
    /// The failed calls that no SDK has repeated, each with the number of successes before its last attempt.
    open: BTreeMap<Option<u64>, usize>,
    /// The failed calls that an SDK has repeated with success.
    repeated: usize,
}

impl Calls {
    /// Attempts count in the order of their start, and not of their end: the router can learn that a client has hung up long
    /// after its retry has succeeded.
    fn of(attempts: &[Attempt]) -> Calls {
        let mut attempts = attempts.to_vec();
        attempts.sort_by_key(|it| it.began);
        let mut calls = Calls::default();
        for Attempt { invocation, is_done, .. } in attempts {
            if is_done {
                calls.successes += 1;
                calls.repeated += usize::from(invocation.is_some() && calls.open.remove(&invocation).is_some());
            } else {
                calls.open.insert(invocation, calls.successes);
            }
        }
        calls
    }
}

/// The counts of failed calls, or of their messages, that were not clearly repeated with success.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Fates {
    pub(super) given_up: usize,
    /// Failures whose body was acknowledged afterwards. That may have been another message, since the application sends
    /// this body often.
    pub(super) unclear: usize,
}

#[derive(Debug, Default)]
pub(super) struct Ledger {
    /// The start and the end of each request.
    pub(super) spans: Vec<(Duration, Duration)>,
    pub(super) left_out: usize,
    pub(super) failures: BTreeMap<String, Failures>,
    /// Requests with a client error.
    pub(super) refused: usize,
    /// Receives that the client did not wait for: it has timed out, or stopped.
    pub(super) abandoned_receives: usize,
    /// For each service that the scenario lets fail: the number of its calls, and of those that a fault has failed.
    pub(super) service_calls: BTreeMap<String, (usize, usize)>,
    /// When faults have failed such calls.
    pub(super) hit_at: Vec<Duration>,
    /// By subject.
    attempts: BTreeMap<u64, Vec<Attempt>>,
    /// By queue, body and message id: the number of deliveries.
    deliveries: BTreeMap<(u64, u64), BTreeMap<u64, u32>>,
}

/// The subjects of a request, by which a retry is recognized. They are hashes of each body of a send, or else the whole
/// request. Only bodies count, because an application may repeat a message with other ids, or in another batch.
fn subjects(operation: &str, request: &Request<Bytes>) -> Vec<u64> {
    if !is_send(operation) {
        let uri = request.uri();
        return vec![hash((operation, uri.path(), uri.query(), request.body()))];
    }
    fields::bodies(request).into_iter().map(hash).collect()
}

impl Ledger {
    /// Notes only that a request was open, from this time of the scenario on. Returns `false` if the ledger is full.
    pub(super) fn note_span(&mut self, exchange: &Exchange, began: Duration) -> bool {
        let has_room = self.spans.len() < MAX_REQUESTS;
        self.spans.extend(has_room.then_some((began, began + exchange.took)));
        self.left_out += usize::from(!has_room);
        has_room
    }

    /// Notes a request that began at this time of the scenario.
    pub(super) fn note(&mut self, exchange: &Exchange, began: Duration) {
        if !self.note_span(exchange, began) {
            return;
        }
        let request = &exchange.request;
        let ended = began + exchange.took;
        let operation = fields::operation(request);
        let invocation = request.headers().get(INVOCATION_ID).map(hash);
        let subjects = subjects(&operation, request);
        match &exchange.response {
            Some((status, body)) if !status.is_server_error() => {
                self.refused += usize::from(!status.is_success());
                if operation == RECEIVE {
                    self.note_deliveries(request, body);
                }
                // A refusal is an answer too, but not one that stores a message.
                let is_done = status.is_success() || !is_send(&operation);
                for subject in subjects.into_iter().filter(|_| is_done) {
                    self.attempts.entry(subject).or_default().push(Attempt { began, invocation, is_done });
                }
            }
            None if operation == RECEIVE => self.abandoned_receives += 1,
            _ => {
                let failures =
                    self.failures.entry(operation).or_insert_with(|| Failures { first: ended, ..Failures::default() });
                failures.requests += 1;
                for subject in subjects {
                    failures.subjects.insert(subject);
                    self.attempts.entry(subject).or_default().push(Attempt { began, invocation, is_done: false });
                }
            }
        }
    }

    /// Notes a call of another service, which ended at this time of the scenario.
    pub(super) fn note_service_call(&mut self, service: String, has_failed: bool, at: Duration) {
        let (calls, hit) = self.service_calls.entry(service).or_default();
        *calls += 1;
        *hit += usize::from(has_failed);
        if has_failed && self.hit_at.len() < MAX_REQUESTS {
            self.hit_at.push(at);
        }
    }

    /// Whether the command has made no request.
    pub(super) fn is_empty(&self) -> bool {
        self.spans.is_empty() && self.service_calls.is_empty()
    }

    fn note_deliveries(&mut self, request: &Request<Bytes>, response: &[u8]) {
        // A dead letter keeps its id in another queue.
        let queue = hash((request.uri().path(), fields::of_request(request, "QueueUrl")));
        let [ids, bodies] = ["MessageId", "Body"].map(|name| fields::of_messages(response, name));
        for (id, body) in ids.into_iter().zip(bodies) {
            let body = hash(fields::without_envelope(body));
            let copies = self.deliveries.entry((queue, body)).or_default();
            *copies.entry(hash(id)).or_default() += 1;
        }
    }

    /// Counts the failures of an operation that were given up, or whose outcome is unclear.
    pub(super) fn fates(&self, operation: &str) -> Fates {
        let subjects = self.failures.get(operation).map(|it| &it.subjects);
        let mut fates = Fates::default();
        for calls in subjects.into_iter().flatten().filter_map(|it| Some(Calls::of(self.attempts.get(it)?))) {
            let last = calls.open.values().max();
            fates.given_up += usize::from(last == Some(&calls.successes));
            let is_common = is_send(operation) && calls.successes > 1;
            fates.unclear += usize::from(is_common && last.is_some_and(|it| *it < calls.successes));
        }
        fates
    }

    /// The number of deliveries of each message that was delivered.
    pub(super) fn deliveries(&self) -> impl Iterator<Item = u32> {
        self.deliveries.values().flat_map(BTreeMap::values).copied()
    }

    /// The number of messages that a queue has beyond those that were acknowledged, after their send was repeated.
    pub(super) fn stored_twice(&self) -> usize {
        let surplus = self.deliveries.iter().filter_map(|((_, body), copies)| {
            let calls = Calls::of(self.attempts.get(body)?);
            let is_repeated = calls.repeated > 0 || (calls.successes == 1 && !calls.open.is_empty());
            copies.len().checked_sub(calls.successes).filter(|_| is_repeated)
        });
        surplus.sum()
    }
}

#[cfg(test)]
mod tests {
    use ::http::StatusCode;
    use tokio::time::Instant;

    use super::*;

    /// A ledger of requests in the Query protocol, each with its invocation id, its status or 0, and its response.
    fn ledger(requests: &[(&str, u8, u16, &str)]) -> Ledger {
        let mut ledger = Ledger::default();
        // The last request is noted first, as if the clients of the earlier ones had hung up late.
        for (start, (form, invocation, status, response)) in requests.iter().enumerate().rev() {
            let request = Request::post("/").header(INVOCATION_ID, invocation.to_string());
            let status = StatusCode::from_u16(*status).ok();
            let exchange = Exchange {
                request: request.body((*form).to_owned().into()).unwrap(),
                began: Instant::now(),
                took: Duration::ZERO,
                response: status.map(|it| (it, (*response).to_owned().into())),
            };
            ledger.note(&exchange, Duration::from_secs(start as u64));
        }
        ledger
    }

    const SEND: &str = "Action=SendMessage&MessageBody=a+b";

    #[test]
    fn a_failed_send_is_repeated_given_up_or_unclear_among_equal_bodies() {
        for (sends, given_up, unclear) in [
            (&[(1, 503), (1, 0)][..], 1, 0),
            (&[(1, 200), (2, 503)], 1, 0),
            (&[(1, 503), (2, 503), (3, 200)], 0, 0),
            (&[(1, 200), (2, 503), (2, 200), (3, 200)], 0, 0),
            (&[(1, 200), (2, 503), (3, 200)], 0, 1),
            (&[(1, 503), (2, 200), (3, 200)], 0, 1),
        ] {
            let requests = sends.iter().map(|(id, status)| (SEND, *id, *status, ""));
            let fates = ledger(&requests.collect::<Vec<_>>()).fates("SendMessage");
            assert_eq!(fates, Fates { given_up, unclear }, "{sends:?}");
        }
    }

    #[test]
    fn a_message_may_be_repeated_in_another_batch() {
        let batch = "Action=SendMessageBatch&E.1.Id=x&E.1.MessageBody=a%20b&E.2.MessageBody=c";
        let ledger = ledger(&[(batch, 1, 503, ""), (SEND, 2, 200, "")]);
        assert_eq!(ledger.fates("SendMessageBatch").given_up, 1);
    }

    #[test]
    fn only_copies_beyond_the_acknowledged_ones_are_stored_twice() {
        let publish = "Action=Publish&Message=p";
        let message = |id, body| format!("<M><MessageId>{id}</MessageId><Body>{body}</Body></M>");
        let envelope = r#"{"TopicArn": "t", "Message": "p"}"#;
        let messages = [(1, "a b"), (2, "a b"), (2, "a b"), (3, envelope), (4, envelope)];
        let messages = messages.map(|(id, body)| message(id, body)).concat();
        let ledger = ledger(&[
            (SEND, 1, 200, ""),
            (SEND, 2, 503, ""),
            (SEND, 2, 200, ""),
            (publish, 3, 503, ""),
            (publish, 3, 200, ""),
            ("Action=ReceiveMessage&QueueUrl=q", 4, 200, &format!("<R>{messages}</R>")),
            ("Action=ReceiveMessage&QueueUrl=dead", 5, 200, &message(1, "a b")),
        ]);
        assert_eq!(ledger.stored_twice(), 1);
        assert_eq!(ledger.deliveries().filter(|times| *times > 1).count(), 1);
    }
}
