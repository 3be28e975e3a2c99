//! The supervisor's handling of each request and response at the router, which waits meanwhile.

use ::http::Request;
use ::http::header::USER_AGENT;
use bytes::Bytes;
use tokio::time::Instant;
use zonemq_edge::emulator::bridge;
use zonemq_edge::emulator::forwarding::ServiceCall;
use zonemq_regional::{Exchange, Gate, Traffic};
use zonemq_report::application::{EventKind, MessageName};
use zonemq_sqs::shared::{INVOCATION_ID, claimed_access_key};

use super::Supervision;
use crate::application::crash::{Crash, Moment};
use crate::application::fields::{self, RECEIVE, hash, is_delete, is_send};
use crate::application::work::Held;

/// The header in which AWS SDKs say which attempt of a call a request is.
const ATTEMPT: &str = "amz-sdk-request";

/// The sender of a request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Client {
    /// The copy at this position in the plan, with its name.
    Copy(usize, String),
    /// The command of `zonemq with`.
    Command,
    /// The trigger of a function.
    Trigger,
    /// The bridge to MiniStack.
    Bridge,
    /// A client with an access key of its own.
    Unknown,
}

impl Client {
    pub(crate) fn name(&self) -> &str {
        match self {
            Client::Copy(_, name) => name,
            Client::Command => "command",
            Client::Trigger => "functions",
            Client::Bridge => "ministack",
            Client::Unknown => "another client",
        }
    }
}

/// The traffic of the router with its clients, for a recorder.
#[derive(Debug)]
pub(crate) enum Seen {
    Began(Box<Request<Bytes>>, Client),
    Ended(Box<Exchange>, Client),
    /// A request whose copy ended before it could act on the response.
    Orphaned(Box<Exchange>, Client),
    OtherService(ServiceCall),
}

fn header<'r>(request: &'r Request<Bytes>, name: &str) -> &'r str {
    request.headers().get(name).and_then(|it| it.to_str().ok()).unwrap_or_default()
}

impl Supervision {
    pub(super) async fn observe(&mut self, traffic: Traffic) {
        let seen = match traffic {
            Traffic::Began(request, gate) => {
                let client = self.client_of(&request);
                self.began(&request, &client, gate).await;
                Seen::Began(request, client)
            }
            Traffic::Ended(exchange, gate) => {
                let client = self.client_of(&exchange.request);
                let is_orphaned = matches!(client, Client::Copy(at, _) if !self.copies[at].lives_since(exchange.began));
                self.ended(&exchange, &client, is_orphaned).await;
                if let Client::Copy(at, _) = client {
                    self.links.pass(&self.copies[at].plan.place.zone, gate);
                }
                if is_orphaned { Seen::Orphaned(exchange, client) } else { Seen::Ended(exchange, client) }
            }
            Traffic::OtherService(call) => Seen::OtherService(call),
        };
        if let Some(recorder) = &self.duties.recorder {
            // An error means that the recorder has ended.
            let _ = recorder.send(seen).await;
        }
    }

    fn client_of(&self, request: &Request<Bytes>) -> Client {
        let key = claimed_access_key(request).unwrap_or_default();
        let agent = header(request, USER_AGENT.as_str());
        match self.copies.iter().position(|it| it.plan.key.id == key) {
            Some(at) => Client::Copy(at, self.copies[at].name().to_owned()),
            None if agent == zonemq_trigger::USER_AGENT => Client::Trigger,
            None if agent.starts_with(bridge::AGENT) => Client::Bridge,
            None if self.copies.is_empty() || key == self.launcher.plan.command_key => Client::Command,
            None => Client::Unknown,
        }
    }

    async fn began(&mut self, request: &Request<Bytes>, client: &Client, gate: Gate) {
        let operation = fields::operation(request);
        let survey = &mut self.observations.survey;
        if *client == Client::Unknown {
            survey.has_unknown_client |= operation == RECEIVE || is_send(&operation);
            survey.has_unknown_sender |= is_send(&operation);
        }
        let &Client::Copy(at, _) = client else {
            return;
        };
        let (copy, now) = (&mut self.copies[at], Instant::now());
        // The requests that a copy has sent together with that of its crash are lost too, or the crash would not be before them.
        if !copy.lives_since(now) && matches!(self.observations.crash, Some(Crash::Killed { .. })) {
            return gate.reject();
        }
        copy.note_request(operation == RECEIVE || is_send(&operation));
        copy.work.begin_request(operation == RECEIVE, now);
        if is_send(&operation) || is_delete(&operation) {
            copy.note_activity();
            let queue = fields::queue_or_topic(request);
            survey.note_change((copy.plan.place.process(), copy.name()), &operation, &queue, now);
            if self.reach(at, &operation, &queue, |it| it == Moment::Before).is_some() && self.crash(at).await {
                return gate.reject();
            }
        }
        self.links.pass(&self.copies[at].plan.place.zone, gate);
    }

    /// The moment of the run's place, if a request of this copy has reached it. A place is reached only once.
    fn reach(&mut self, at: usize, operation: &str, queue: &str, is_due: impl Fn(Moment) -> bool) -> Option<Moment> {
        let process = self.copies[at].plan.place.process();
        let reached = self.duties.crash.take_if(|place| {
            (&*place.process, &*place.operation, &*place.queue) == (process, operation, queue) && is_due(place.moment)
        });
        reached.map(|place| place.moment)
    }

    async fn ended(&mut self, exchange: &Exchange, client: &Client, is_orphaned: bool) {
        let request = &exchange.request;
        let operation = fields::operation(request);
        let success = exchange.response.as_ref().filter(|(status, _)| status.is_success()).map(|(_, body)| &body[..]);
        let copy = match client {
            Client::Copy(at, _) if !is_orphaned => Some(*at),
            _ => None,
        };
        if operation == RECEIVE {
            let messages = messages_of(request, success.unwrap_or_default());
            return if is_orphaned { self.release(messages) } else { self.delivered(messages, client) };
        }
        if operation.starts_with("ChangeMessageVisibility")
            && let Some((at, _)) = copy.zip(success)
        {
            let [handles, timeouts] = ["ReceiptHandle", "VisibilityTimeout"].map(|it| fields::of_request(request, it));
            for (handle, _) in handles.iter().zip(timeouts).filter(|(_, timeout)| timeout == "0") {
                self.copies[at].work.give_back(handle);
            }
        }
        if is_delete(&operation) {
            self.deleted(request, success.is_some_and(|it| !fields::has_failed_entries(it)), client, copy);
        } else if !is_send(&operation) {
            return;
        }
        let queue = fields::queue_or_topic(request);
        let is_server_error = exchange.response.as_ref().is_some_and(|(status, _)| status.is_server_error());
        if is_server_error && !is_orphaned {
            self.journal.add(client.name(), EventKind::Failed { operation: operation.clone(), queue: queue.clone() });
        }
        let Some(at) = copy else {
            return;
        };
        let (work, call) = (&mut self.copies[at].work, hash(header(request, INVOCATION_ID)));
        if is_server_error || exchange.response.is_none() {
            return work.fail(call, header(request, ATTEMPT), Instant::now());
        }
        work.succeed(call);
        if success.is_some() && self.reach(at, &operation, &queue, |it| it == Moment::After).is_some() {
            self.crash(at).await;
        }
    }

    fn delivered(&mut self, messages: Vec<Held>, client: &Client) {
        let now = Instant::now();
        for message in messages {
            let MessageName { queue, id } = message.name.clone();
            if let &Client::Copy(at, _) = client {
                if let Some(Moment::Working(time)) = self.reach(at, RECEIVE, &queue, |_| true) {
                    self.timed_crash = Some((now + time, at));
                }
                let copy = &mut self.copies[at];
                self.observations.survey.note_delivery((copy.plan.place.process(), copy.name()), &queue, now);
                copy.note_activity();
                copy.work.receive(message.clone(), now);
            }
            self.journal.add(client.name(), EventKind::Received { queue, id, handle: hash(&message.handle) });
        }
    }

    fn deleted(&mut self, request: &Request<Bytes>, is_confirmed: bool, client: &Client, copy: Option<usize>) {
        for handle in fields::of_request(request, "ReceiptHandle") {
            self.journal.add(client.name(), EventKind::Deleted { handle: hash(&handle), is_confirmed });
            if let Some(at) = copy.filter(|_| is_confirmed)
                && let Some(name) = self.copies[at].work.delete(&handle, Instant::now())
            {
                self.copies[at].note_progress();
                // Another copy may have received the message earlier, and dropped it.
                self.copies.iter_mut().for_each(|it| it.work.forget(&name));
            }
        }
    }
}

/// The messages in the response to a receive.
fn messages_of(request: &Request<Bytes>, response: &[u8]) -> Vec<Held> {
    let ids = fields::of_messages(response, "MessageId");
    if ids.is_empty() {
        return Vec::new();
    }
    let (queue, url) = (fields::queue(request), fields::queue_url(request));
    let messages = ids.into_iter().zip(fields::of_messages(response, "ReceiptHandle"));
    let held = |(id, handle)| Held { name: MessageName { queue: queue.clone(), id }, queue_url: url.clone(), handle };
    messages.map(held).collect()
}
