//! Answers a request at the regional address: reads it, sends it to a node, and repeats it at another node if that fails
//! and `repeats.rs` allows it. Otherwise the client gets status 503, and decides whether to send it again.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::http::header::CONNECTION;
use axum::http::{Request, Response, StatusCode};
use axum::response::IntoResponse;
use bytes::Bytes;
use hyper::body::Incoming;
use tokio::sync::mpsc;
use tokio::time::sleep;
use zonemq_bug_injection::{Bug, is_injected};
use zonemq_edge::body_memory::NO_MEMORY_FOR_RESPONSE;
use zonemq_edge::door::Door;
use zonemq_edge::early_close::{CloseGuard, SENDS};
use zonemq_edge::emulator::config::OtherServices;
use zonemq_edge::emulator::connections::EmulatorConnections;
use zonemq_edge::emulator::forwarding::{Forwarding, ServiceCall, is_for_other_service};
use zonemq_edge::failure::{Denied, Failure, request_id};
use zonemq_edge::own_paths::is_own_path;
use zonemq_edge::refusal::Refusal;
use zonemq_edge::request_body::RequestBodies;
use zonemq_requests::RequestIdentity;
use zonemq_sqs::{Denial, is_for_queues_or_topics, named_operation, transport};
use zonemq_world::{AnyWorld, World};

use crate::attempt::{Content, Nodes};
use crate::caller::Caller;
use crate::link::client::NoResponse;
use crate::link::frame;
use crate::ranking::Reach;
use crate::repeats::{Attempts, Sessions};
use crate::standby::Standby;
use crate::traffic::{Pending, Traffic};

/// The pause before each repeat except the first, which goes to another node at once.
const REPEAT_PAUSE: Duration = Duration::from_millis(20);

pub(crate) struct Forwarder {
    pub(crate) world: AnyWorld,
    pub(crate) port: u16,
    pub(crate) nodes: Nodes,
    pub(crate) standby: Arc<Standby>,
    pub(crate) sessions: Sessions,
    pub(crate) request_bodies: RequestBodies,
    pub(crate) traffic: Option<mpsc::Sender<Traffic>>,
    pub(crate) other_services: Option<(OtherServices, Door)>,
    pub(crate) emulator_connections: EmulatorConnections,
}

impl Forwarder {
    pub(crate) async fn answer(
        self: Arc<Self>,
        caller: SocketAddr,
        request: Request<Incoming>,
        guard: CloseGuard,
    ) -> Response<Body> {
        if let Some((to, door)) = &self.other_services
            && is_for_other_service(to, &request)
        {
            let forwarding = Forwarding {
                to,
                world: &self.world,
                connections: &self.emulator_connections,
                door,
                failing: self.nodes.choice.borrow().failing_services.clone(),
            };
            let forwarding = forwarding.forward(caller.ip().to_canonical(), request.map(Body::new));
            let response = Box::pin(forwarding).await;
            if let Some((traffic, call)) = self.traffic.as_ref().zip(response.extensions().get()) {
                let _ = Box::pin(traffic.send(Traffic::OtherService(ServiceCall::clone(call)))).await;
            }
            return response;
        }
        let (head, body) = request.into_parts();
        let mut request = Request::from_parts(head, Bytes::new());
        let _reserved = match self.request_bodies.read(body).await {
            Ok((body, reserved)) => {
                *request.body_mut() = body;
                reserved
            }
            Err(why) => {
                let response = Failure::not_read(&request, why).into_response(&request_id(self.world.random()));
                return response.map(Body::from);
            }
        };
        let mut guard = Some(guard);
        let is_send = named_operation(&request).is_some_and(|it| SENDS.contains(&&*it));
        CloseGuard::keep_if(&mut guard, is_send).await;
        let is_node_path = is_own_path(request.uri().path());
        let pending = match self.traffic.as_ref().filter(|_| !is_node_path) {
            Some(traffic) => Some(Box::pin(Pending::begin(traffic, &request)).await),
            None => None,
        };
        // An isolated node can still serve its own paths, such as its status, so these need no majority.
        let needed = if is_node_path { Reach::Node } else { Reach::Majority };
        let forwarded = if pending.as_ref().is_some_and(|it| it.is_rejected) {
            Err("An injected fault has kept this request from the cluster. Try again.".to_owned())
        } else {
            self.forward(caller, &request, needed).await
        };
        let response = match forwarded {
            Ok(response) => response,
            Err(why) if is_node_path => return Refusal::unavailable(why).into_response(),
            Err(why) => {
                let denial = Denial::Undecided;
                let failure = Failure::denied(&request, Denied { denial, why });
                failure.into_response(&request_id(self.world.random())).map(Content::Whole)
            }
        };
        let whole = match response.body() {
            Content::Whole(body) => Some(body.clone()),
            Content::Stream(_) => None,
        };
        if let (Some(pending), Some(body), status) = (pending, whole, response.status()) {
            Box::pin(pending.end(status, body)).await;
        }
        response.map(|content| match content {
            Content::Whole(body) => Body::from(body),
            Content::Stream(body) => body,
        })
    }

    /// Sends the request to one node after the other, until one responds. The error is a message for the client.
    async fn forward(
        &self,
        address: SocketAddr,
        request: &Request<Bytes>,
        needed: Reach,
    ) -> Result<Response<Content>, String> {
        let _open = self.standby.end_for_request();
        let is_api = needed == Reach::Majority;
        let has_chaos = || self.nodes.choice.borrow().has_chaos;
        let mut attempts = is_api.then(|| self.sessions.begin(request, has_chaos())).flatten();
        let mut may_use_link = is_api && is_for_queues_or_topics(request) && frame::can_carry(request);
        // The error of the latest failed attempt that may have had an effect.
        let mut failure: Option<String> = None;
        let mut failed_node = None;
        loop {
            let connected = self.nodes.connect(needed, may_use_link, failed_node.as_ref()).await;
            let (node, node_connection) = connected.map_err(|why| failure.take().unwrap_or(why))?;
            let identity = attempts.as_ref().map(Attempts::identity);
            let caller =
                Caller { address, transport: transport(request), port: self.port, grant: node.grant(), identity };
            let node_address = &node.address;
            let why = match self.nodes.attempt(&node, node_connection, request, caller, needed).await {
                Ok(response) if identity.is_some() && is_shutdown_response(&response) => {
                    format!(
                        "The node at {node_address} has given up this request. It was not acknowledged, but may still \
                         take effect; it may be sent again."
                    )
                }
                Ok(response)
                    if failure.is_some()
                        && may_deny_effect(response.status(), identity)
                        && !is_injected(Bug::RefusalOfRepeatPassedOn) =>
                {
                    return Err(format!(
                        "The first node failed during this request, and the node at {node_address} has refused it \
                         with status {}. The request may have taken effect; it may be sent again.",
                        response.status()
                    ));
                }
                Ok(response) => return Ok(response),
                Err(NoResponse::NotExecuted) => {
                    node.note_refusal();
                    may_use_link = false;
                    continue;
                }
                // Another node would return the same messages, only later.
                Err(NoResponse::NoMemory) => return Err(NO_MEMORY_FOR_RESPONSE.to_owned()),
                Err(NoResponse::Failed(why)) => format!(
                    "The node at {node_address} failed during this request ({why}). The request was not acknowledged, \
                     but may still take effect; it may be sent again."
                ),
            };
            if !attempts.as_mut().is_some_and(|it| it.note_failure_and_may_repeat(has_chaos())) {
                return Err(why);
            }
            failed_node = Some(node);
            if failure.replace(why).is_some() {
                Box::pin(sleep(REPEAT_PAUSE)).await;
            }
        }
    }
}

/// Whether the response to a repeat may claim that the request has had no effect, although an earlier attempt may have
/// had one. A 4xx status makes that claim, and so does the text of some 503 responses. A node that resumes a receive
/// knows of the earlier attempts, so its 503 responses are correct.
fn may_deny_effect(status: StatusCode, identity: Option<RequestIdentity>) -> bool {
    match identity {
        Some(RequestIdentity::Receive(_)) => status.is_client_error(),
        _ => !status.is_success(),
    }
}

/// Whether a response is a 503 that also closes the connection, as a node sends when it shuts down.
fn is_shutdown_response<B>(response: &Response<B>) -> bool {
    response.status() == StatusCode::SERVICE_UNAVAILABLE
        && response.headers().get(CONNECTION).is_some_and(|it| it == "close")
}
