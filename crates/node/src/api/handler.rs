//! Handles the requests of SQS and SNS clients: decodes a request, routes its command, and encodes the reply.

use std::future::poll_fn;
use std::net::IpAddr;
use std::task::Poll;

use axum::http::header::ORIGIN;
use axum::http::{Request, Response, StatusCode};
use bytes::Bytes;
use hyper::body::Incoming;
use zonemq_queue::cluster::asked_by::AskedBy;
use zonemq_queue::command::{Command, CommandError, Outcome};
use zonemq_queue::ids::MessageId;
use zonemq_recording::{What, micros};
use zonemq_sqs::{Denial, OutcomeCode, transport};
use zonemq_world::{Chance, Clock, World};

use super::service_call;
use super::service_call::{Call, Failure};
use crate::access::authentication::{Denied, verified_caller};
use crate::access::policies::condition_keys::with_headers;
use crate::http::cors::{allow_origin, preflight};
use crate::http::request_body::discard;
use crate::node_state::NodeState;

/// Operation label of requests that name no known operation.
const UNKNOWN: &str = "unknown";

/// Handles a request to any path that is not the node's own.
pub(crate) async fn handle<W: World>(
    node: &NodeState<W>,
    caller: IpAddr,
    request: Request<Incoming>,
) -> Response<Bytes> {
    let started = node.world.clock().elapsed();
    let request_id = request_id(node.world.chance());
    // Only for allowed origins: other pages could not read the response.
    let is_allowed = || {
        node.origin_check
            .check(request.uri(), request.headers())
            .is_ok()
    };
    let origin = request
        .headers()
        .get(ORIGIN)
        .filter(|_| is_allowed())
        .cloned();
    if let Some(origin) = &origin
        && let Some(mut answer) = preflight(&request)
    {
        allow_origin(origin.clone(), answer.headers_mut());
        return answer;
    }
    let mut queue = None;
    let (operation, mut response) = match read(node, caller, request).await {
        Ok((call, by)) => {
            queue = call.queue_name().map(Box::from);
            let operation = call.operation();
            (operation, answer(node, caller, call, by, &request_id).await)
        }
        Err(failure) => {
            let operation = failure.operation().unwrap_or(UNKNOWN);
            (operation, failure.into_response(&request_id))
        }
    };
    let took = node.world.clock().elapsed().saturating_sub(started);
    let OutcomeCode(outcome) = OutcomeCode::of(&response);
    node.metrics.answered(operation, outcome, took);
    node.recorder.record(What::Call {
        operation: operation.into(),
        queue,
        began: micros(started),
        outcome: outcome.into(),
    });
    // 503 affects all requests if there is no majority; the router logs it once.
    if response.status().is_server_error() && response.status() != StatusCode::SERVICE_UNAVAILABLE {
        tracing::warn!(request_id, operation, outcome, ?took, "request failed");
    } else {
        tracing::debug!(request_id, operation, outcome, ?took, "request answered");
    }
    if let Some(origin) = origin {
        allow_origin(origin, response.headers_mut());
    }
    response
}

/// Decodes a request and identifies its caller. The headers are dropped here: thousands of receivers may wait, and do
/// not need them.
async fn read<W: World>(
    node: &NodeState<W>,
    caller: IpAddr,
    request: Request<Incoming>,
) -> Result<(Call, Option<Box<AskedBy>>), Failure> {
    let (head, body) = request.into_parts();
    let mut request = Request::from_parts(head, Bytes::new());
    let caller_claim = match rejection(node, caller, &request) {
        None => {
            let authenticator = &node.authenticator;
            authenticator
                .caller_claim(&request, &node.router, || node.now())
                .await
        }
        Some(why) => Err(Denied {
            denial: Denial::Access,
            why,
        }),
    };
    let caller_claim = match caller_claim {
        Ok(caller_claim) => caller_claim,
        Err(denied) => {
            discard(&request, body).await;
            return Err(Failure::denied(&request, denied));
        }
    };
    match node.request_bodies.read(body).await {
        Ok(body) => *request.body_mut() = body,
        Err(why) => {
            let failure = zonemq_sqs::Failure::unreadable(&request, why);
            return Err(Failure::Queues(failure));
        }
    }
    let identity = node.authenticator.verify(caller_claim, &request);
    let identity = identity.map_err(|denied| Failure::denied(&request, denied))?;
    let call = service_call::decode(&request, &node.defaults, &identity)?;
    let by = verified_caller(identity, transport(&request), &node.defaults);
    let by = by.map(|by| Box::new(with_headers(by, request.headers())));
    Ok((call, by))
}

/// Why requests of this kind are rejected, whoever makes them.
fn rejection<W: World>(
    node: &NodeState<W>,
    caller: IpAddr,
    request: &Request<Bytes>,
) -> Option<String> {
    let error = node.origin_check.check(request.uri(), request.headers());
    let listened_to = || node.config.plain_http.check(caller, request.extensions());
    let why = error.map_err(|error| error.to_string());
    why.and_then(|()| listened_to().map_err(|listened| listened.to_string()))
        .err()
}

/// Executes a call, and encodes its reply.
async fn answer<W: World>(
    node: &NodeState<W>,
    caller: IpAddr,
    mut call: Call,
    by: Option<Box<AskedBy>>,
    request_id: &str,
) -> Response<Bytes> {
    if matches!(call, Call::Topics(_)) && !node.router.supports_topics().await {
        let reason = "Topics are available ten minutes after all nodes run a release that supports them: \
                      see `zonemq status`.";
        return call.unavailable(reason, request_id);
    }
    if let Call::Queues(call) = &mut call {
        call.share_sums(&node.body_sums);
    }
    let Some(mut command) = call.take_command() else {
        return call.answer(None, request_id);
    };
    let router = &node.router;
    if matches!(command, Command::CreateQueue { .. } | Command::Topic(_))
        && let Err(why) = node.authenticator.record_requirement(router).await
    {
        return call.unavailable(&why, request_id);
    }
    let policies_apply = by.as_ref().is_some_and(|by| by.proven.is_some());
    if let Err(why) = service_call::adapt_to_rules(&mut command, router, policies_apply).await {
        return call.unavailable(why, request_id);
    }
    let mut asked_by = by.or_else(|| call.take_asked_by().map(Box::new));
    if let Some(by) = &mut asked_by {
        by.address = Some(caller);
    }
    match router.execute(command, asked_by).await {
        // The leader's error has no details, since every release must understand it.
        Ok(Err(CommandError::StorageFull)) => {
            let rejection = node.disk_monitor.latest_rejection_message().await;
            call.unavailable(&rejection, request_id)
        }
        Ok(reply) => {
            match (&reply, &mut call) {
                // A receive with more messages computes their sums side by side itself.
                (Ok(Outcome::Received(messages)), Call::Queues(call)) if messages.len() == 1 => {
                    call.share_sums_of(messages, &node.body_sums);
                    // The other receives of the same entry are ready to run, and add their messages.
                    after_ready_tasks().await;
                }
                (Ok(Outcome::Notified(messages)), call) => {
                    // Boxed, so that the future of a send stays small.
                    call.sign(Box::pin(node.sign_received(messages)).await);
                }
                _ => {}
            }
            call.answer(Some(reply), request_id)
        }
        Err(unavailable) => call.unavailable(&unavailable.to_string(), request_id),
    }
}

/// Lets the tasks that are ready run first. tokio's `yield_now` would wait for the sockets as well, and the client's next
/// request could miss the next entry.
async fn after_ready_tasks() {
    let mut has_yielded = false;
    poll_fn(|context| {
        if std::mem::replace(&mut has_yielded, true) {
            return Poll::Ready(());
        }
        context.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}

/// A UUID, as in AWS.
fn request_id(chance: &impl Chance) -> String {
    MessageId(chance.next_label()).to_string()
}
