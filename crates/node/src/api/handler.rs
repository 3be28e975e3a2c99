//! Handles the requests of SQS and SNS clients: decodes a request, routes its command, and encodes the reply.

use std::net::IpAddr;

use axum::body::Body;
use axum::http::header::{HeaderValue, ORIGIN, USER_AGENT};
use axum::http::{Method, Request, Response, StatusCode};
use axum::response::IntoResponse;
use bytes::Bytes;
use http_body_util::{Either, Full};
use zonemq_edge::body_memory::Reservation;
use zonemq_edge::cors::{allow_origin, preflight};
use zonemq_edge::door::RequestKind;
use zonemq_edge::early_close::{CloseGuard, SENDS};
use zonemq_edge::emulator::bridge;
use zonemq_edge::emulator::forwarding::{Forwarding, RESETS_OF_EMULATORS};
use zonemq_edge::failure::{Denied, Failure, request_id};
use zonemq_edge::refusal::Refusal;
use zonemq_edge::request_body::{RequestBody, discard};
use zonemq_queue::cluster::requester::Requester;
use zonemq_queue::command::Command;
use zonemq_recording::{EventKind, micros};
use zonemq_requests::{Repeatable, RequestIdentity};
use zonemq_sqs::{Denial, Identity, OtherService, OutcomeCode, transport};
use zonemq_world::{Clock, World};

use super::context::ApiContext;
use super::execution::{self, Mode};
use super::queue_lookup::{self, KeptRequest};
use super::queue_metrics;
use super::service_call::{self, Call};
use crate::access::authentication::verified_caller;
use crate::fault_injection::chaos::client::Client;
use crate::fault_injection::client_requests::{apply_request_faults, apply_response_faults};
use crate::mistakes::Mistake;
use crate::policies::condition_keys::with_headers;

/// Operation label of requests that name no known operation.
const UNKNOWN: &str = "unknown";

/// A response of the API port. The body is complete (`Left`) for SQS and SNS, and may be streamed (`Right`) otherwise.
pub(crate) type ApiResponse = Response<Either<Full<Bytes>, Body>>;

/// A valid request, decoded, with its verified caller in `by` if signatures are checked.
struct Decoded {
    call: Call,
    by: Option<Box<Requester>>,
    /// The raw request, kept if it may have to be decoded again for another queue (see `queue_lookup`).
    kept: Option<Box<KeptRequest>>,
    sender: Sender,
    /// Read only while chaos is awake.
    client: Option<Box<Client>>,
}

/// The kind of program that has sent a request, according to its `User-Agent`.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Sender {
    Application,
    /// The bridge to the other emulator. Its requests are exempt from chaos, and a missing queue causes no hint.
    Bridge,
    /// `zonemq trigger`. A missing queue usually causes no hint, because the trigger itself reports a queue that stays
    /// missing.
    Trigger,
}

impl Sender {
    fn of(node: &ApiContext, request: &Request<Bytes>) -> Sender {
        match request.headers().get(USER_AGENT).map(HeaderValue::as_bytes) {
            Some(b"zonemq-trigger") => Sender::Trigger,
            Some(agent) if agent.starts_with(bridge::AGENT.as_bytes()) && node.bridge().is_some() => Sender::Bridge,
            _ => Sender::Application,
        }
    }
}

/// A request that turned out to be for another AWS service after its body was read, and the emulator that gets it.
struct Unserved<'a> {
    emulator: Forwarding<'a>,
    request: Request<Bytes>,
}

/// Why a request is not executed here.
enum Rejection<'a> {
    Failed(Failure),
    Unserved(Box<Unserved<'a>>),
}

/// Handles a request to any path that is not the node's own.
pub(crate) async fn handle(
    node: &ApiContext,
    caller: IpAddr,
    request: Request<RequestBody>,
    guard: Option<CloseGuard>,
    routed: Option<&RequestIdentity>,
) -> ApiResponse {
    apply_request_faults(node.config.faults.as_ref()).await;
    let served = serve(node, caller, request, guard, routed).await;
    match served {
        Ok(response) => {
            apply_response_faults(node.config.faults.as_ref()).await;
            response.map(|body| Either::Left(Full::new(body)))
        }
        Err(_) if routed.is_some_and(RequestIdentity::is_repeat_of_other) => refuse_repeat(),
        Err(unserved) => {
            let Unserved { emulator, request } = *unserved;
            let forwarded = emulator.forward(caller, request.map(Body::from));
            Box::pin(forwarded).await.map(Either::Right)
        }
    }
}

/// The response to a repeat of a request for another emulator, which would execute it twice.
pub(crate) fn refuse_repeat() -> ApiResponse {
    let refusal = Refusal::unavailable(Repeatable::REFUSAL);
    refusal.into_response().map(Either::Right)
}

/// Responds to a request, and records it in the metrics. Returns `Err` if the request must be forwarded to the other
/// emulator.
async fn serve<'a>(
    node: &'a ApiContext,
    caller: IpAddr,
    request: Request<RequestBody>,
    mut guard: Option<CloseGuard>,
    routed: Option<&RequestIdentity>,
) -> Result<Response<Bytes>, Box<Unserved<'a>>> {
    let started = node.world.clock().elapsed();
    let request_id = request_id(node.world.random());
    // CORS headers are sent only to allowed origins, so that other pages cannot read the response.
    let is_allowed = || node.door.admit(RequestKind::CrossOrigin, caller, &request).is_ok();
    let origin = request.headers().get(ORIGIN).filter(|_| is_allowed()).cloned();
    if let Some(origin) = &origin
        && let Some(mut answer) = preflight(&request)
    {
        allow_origin(origin.clone(), answer.headers_mut());
        return Ok(answer);
    }
    let mut queue = None;
    let mut reserved = None;
    let (operation, mut response) = match read(node, caller, request, &mut reserved).await {
        Ok(decoded) => {
            let call = &decoded.call;
            queue = call.command().and_then(Command::queue).map(|it| Box::from(&*it.name));
            let operation = call.operation();
            CloseGuard::keep_if(&mut guard, SENDS.contains(&operation)).await;
            let answering = answer(node, caller, decoded, routed, &request_id);
            (operation, answering.await)
        }
        Err(Rejection::Failed(failure)) => (failure.operation().unwrap_or(UNKNOWN), failure.into_response(&request_id)),
        Err(Rejection::Unserved(unserved)) => return Err(unserved),
    };
    let took = node.world.clock().elapsed().saturating_sub(started);
    let OutcomeCode(outcome) = OutcomeCode::of(&response);
    node.metrics.answered(operation, outcome, took);
    node.recorder.record(EventKind::Call {
        operation: operation.into(),
        queue,
        began: micros(started),
        outcome: outcome.into(),
    });
    // Without a majority, all requests fail with 503. The dispatcher logs that once, so they get no warning here.
    if response.status().is_server_error() && response.status() != StatusCode::SERVICE_UNAVAILABLE {
        tracing::warn!(request_id, operation, outcome, ?took, "request failed");
    } else {
        tracing::debug!(request_id, operation, outcome, ?took, "request answered");
    }
    if let Some(origin) = origin {
        allow_origin(origin, response.headers_mut());
    }
    Ok(response.map(|body| node.dispatcher.responses.count(body)))
}

/// Decodes a request and identifies its caller. The headers are dropped here, unless `queue_lookup` may need them:
/// thousands of receivers may wait, and do not need them.
async fn read<'a>(
    node: &'a ApiContext,
    caller: IpAddr,
    request: Request<RequestBody>,
    reserved: &mut Option<Reservation>,
) -> Result<Decoded, Rejection<'a>> {
    let (head, body) = request.into_parts();
    let mut request = Request::from_parts(head, Bytes::new());
    let identity = identify(node, caller, &mut request, body, reserved).await;
    // A request whose caller was rejected is never forwarded, because its body may not have been read.
    let emulator =
        node.emulator().filter(|it| identity.is_ok() && (!it.to.is_only_for_sts || OtherService::is_sts(&request)));
    let decoded = identity.and_then(|identity| {
        let call = service_call::decode(&request, &node.defaults, &identity)?;
        Ok((call, identity))
    });
    let decoded = decoded.map_err(|failure| failure.or_other_service(&request));
    let is_unserved = || match &decoded {
        Ok((call, _)) => call.is_unserved(),
        Err(failure) => failure.is_unserved(&request),
    };
    if let Some(emulator) = emulator.filter(|_| is_unserved()) {
        return Err(Rejection::Unserved(Box::new(Unserved { emulator, request })));
    }
    if decoded.is_err() && RESETS_OF_EMULATORS.contains(&request.uri().path()) {
        let hint = "a request to the reset path of another emulator has deleted nothing: use POST /admin/reset";
        node.groups.of_cluster().mistakes.note(Mistake::Other(hint));
    }
    let (call, identity) = decoded.map_err(Rejection::Failed)?;
    check_link(node, caller, &request, &call).map_err(Rejection::Failed)?;
    if matches!(&call, Call::Queues(call) if call.is_from_template()) {
        let hint = "CreateQueue has ignored the attribute QueueName, which AWS refuses: remove it from Attributes";
        node.groups.of_cluster().mistakes.note(Mistake::Other(hint));
    }
    if matches!(&call, Call::Queues(call) if call.ignores_properties()) {
        let hint = "CreateQueue has ignored Tags, or a property of the template with Ref or Fn::, because the request \
                    does not contain their values";
        node.groups.of_cluster().mistakes.note(Mistake::Other(hint));
    }
    let sender = Sender::of(node, &request);
    if let (Some(chaos), Call::Queues(call)) = (node.config.chaos(), &call)
        && sender != Sender::Bridge
    {
        chaos.decoded(call, &request);
    }
    let client = node.config.chaos().map(|_| Box::new(Client::of(&request)));
    let kept_identity = queue_lookup::may_be_needed(node, &call).then(|| identity.clone());
    let by = verified_caller(identity, transport(&request), &node.defaults);
    let by = by.map(|by| Box::new(with_headers(by, request.headers())));
    let kept = kept_identity.map(|identity| Box::new(KeptRequest { request, identity }));
    Ok(Decoded { call, by, kept, sender, client })
}

/// Authenticates the caller, and reads the body into `request`. A caller that can be rejected by the headers alone is
/// rejected before the body is read.
async fn identify(
    node: &ApiContext,
    caller: IpAddr,
    request: &mut Request<Bytes>,
    body: RequestBody,
    reserved: &mut Option<Reservation>,
) -> Result<Identity, Failure> {
    let caller_claim = match node.door.admit(RequestKind::Api, caller, request) {
        Ok(()) => {
            let authenticator = &node.authenticator;
            authenticator.caller_claim(request, &node.dispatcher).await
        }
        Err(error) => Err(Denied { denial: Denial::Access, why: error.to_string() }),
    };
    let caller_claim = match caller_claim {
        Ok(caller_claim) => caller_claim,
        Err(denied) => {
            if let RequestBody::Arriving(body) = body {
                discard(request, body).await;
            }
            return Err(Failure::denied(request, denied));
        }
    };
    match body {
        RequestBody::Whole(body) => *request.body_mut() = body,
        RequestBody::Arriving(body) => {
            let read = node.request_bodies.read(body).await;
            (*request.body_mut(), *reserved) = read.map_err(|why| Failure::not_read(request, why))?;
            // hyper wakes this task once more for each body. Yielding here uses up that wake-up, which would otherwise
            // poll all the nested futures of the execution for nothing.
            execution::after_ready_tasks().await;
        }
    }
    let identity = node.authenticator.verify(caller_claim, request);
    identity.map_err(|denied| Failure::denied(request, denied))
}

/// Rejects a change that a link or an image on any web page could have asked for, unless signatures are required.
fn check_link(node: &ApiContext, caller: IpAddr, request: &Request<Bytes>, call: &Call) -> Result<(), Failure> {
    if request.method() == Method::POST || node.authenticator.requires_signatures() {
        return Ok(());
    }
    // These operations are harmless: a page cannot read the response, and the links of SNS contain a secret.
    let harmless = ["Get", "List", "ConfirmSubscription", "Unsubscribe"];
    if harmless.iter().any(|it| call.operation().starts_with(it)) {
        return Ok(());
    }
    node.door.admit(RequestKind::ChangeByLink, caller, request).map_err(|error| {
        let denial = Denial::Access;
        let why = error.to_string();
        Failure::denied(request, Denied { denial, why })
    })
}

/// Executes a decoded request. Waits first until the node's queue file (`--queues`) has been applied, and fails if that
/// takes longer than the request timeout.
async fn answer(
    node: &ApiContext,
    caller: IpAddr,
    Decoded { call, by, kept, sender, client }: Decoded,
    routed: Option<&RequestIdentity>,
    request_id: &str,
) -> Response<Bytes> {
    // The rare paths are boxed, so that the future of a send stays small.
    if node.readiness.is_file_pending()
        && let Err(why) = Box::pin(node.readiness.until_file_applied()).await
    {
        return call.unavailable(why, request_id);
    }
    if let Call::Metrics(call) = call {
        return Box::pin(queue_metrics::answer(node, caller, *call, by, request_id)).await;
    }
    if sender == Sender::Bridge {
        let mode = Mode { chaos: None, identity: routed, client: None };
        let answered = Box::pin(execution::answer_in(mode, node, caller, call, by, request_id));
        return answered.await.unwrap_or_else(|missed| missed.into_response(request_id));
    }
    let mode = Mode { client: client.as_deref(), ..Mode::of(node, routed) };
    // If the first attempt found the queue by `queue_lookup`, it may have executed a second command without the
    // router's request id. So a repeat does not look the queue up.
    if let Some(kept) = kept.filter(|_| !routed.is_some_and(RequestIdentity::is_repeat_of_other)) {
        let answering = queue_lookup::answer(mode, node, caller, call, by, &kept, request_id);
        return Box::pin(answering).await;
    }
    match execution::answer_in(mode, node, caller, call, by, request_id).await {
        Ok(response) => response,
        Err(missed) if sender == Sender::Trigger => missed.into_response(request_id),
        Err(missed) => Box::pin(queue_lookup::explain(node, *missed, request_id)).await,
    }
}
