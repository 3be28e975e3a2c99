//! The regional router: an HTTP reverse proxy in front of the nodes, which gives the cluster one address.
//!
//! A request is sent to at most one node. If that node may have executed it and does not respond, the client gets 503, and
//! decides whether to repeat it. The only exception is a [receive](Resumable), which the router resumes at another node
//! under the same request id. `monitor.rs` chooses the nodes, and `leases.rs` keeps a request that was given up from being
//! executed later.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::http::header::{CONNECTION, EXPECT};
use axum::http::{Request, Response, StatusCode, Version};
use axum::response::IntoResponse;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream;
use http_body_util::Full;
use hyper::body::{Body as _, Incoming};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout_at};
use zonemq_bug_injection::{Bug, is_injected};
use zonemq_keys::{ClusterKey, RouterKey};
use zonemq_sqs::{Denial, transport};
use zonemq_world::{Address, AnyWorld, Listener, Random, World};

use super::caller::Caller;
use super::monitor::{Choice, Monitor, fetch_certificate};
use super::operations::{is_receive, is_send};
use super::ranking::Reach;
use super::traffic::{Pending, Traffic};
use super::upstream::Upstream;
use crate::access::authentication::Denied;
use crate::access::path_permissions::is_own_path;
use crate::api::forwarding::{Forwarding, ServiceCall, is_for_other_service};
use crate::api::handler::request_id;
use crate::api::service_call::Failure;
use crate::body_memory::{BodyMemory, SMALL_BYTES};
use crate::config::{OtherServices, PlainHttp};
use crate::errors::StartError;
use crate::file_descriptors::FileDescriptors;
use crate::http::client::Connection;
use crate::http::connection_limit::ConnectionLimit;
use crate::http::early_close::CloseGuard;
use crate::http::listener::{LocalhostListener, listen};
use crate::http::origin_check::OriginCheck;
use crate::http::refusal::Refusal;
use crate::http::request_body::RequestBodies;
use crate::http::server;
use crate::http::tls_acceptor::TlsDetector;
use crate::leader::request_ids::Session;
use crate::memory_budget::MAX_BODIES_BYTES;
use crate::routing::resumable::Resumable;
use crate::tls::certificate::ShownCertificate;

/// A receive is not resumed once it is this old: the longest wait time (20 s) plus the default request timeout.
const LONGEST_RECEIVE: Duration = Duration::from_secs(30);
/// After the start, requests wait up to this long for the first node to answer its probe.
const FIRST_PROBE_WAIT: Duration = Duration::from_secs(2);
const RESUME_PAUSE: Duration = Duration::from_millis(20);
/// How long a receive whose lease has ended still waits for a reply that may be on its way.
const LAST_REPLY_WAIT: Duration = Duration::from_millis(500);

/// The configuration of a [`RegionalRouter`].
#[derive(Debug)]
pub struct RouterConfig {
    /// The address on which the router listens. Port 0 chooses a free port.
    pub address: SocketAddr,
    /// The API addresses of some nodes. The router learns the other members from these.
    pub nodes: Vec<Address>,
    /// The cluster keys, if the cluster has any. For each node, the router signs with the first key that the node accepts.
    pub keys: Vec<ClusterKey>,
    /// Host names for the router's certificate, besides its IP address.
    pub host_names: Vec<String>,
    /// Whether the router also serves TLS, with a certificate from the cluster's own authority. This needs a cluster key.
    pub tls: bool,
    /// The process's limit of open files, from which the limit of client connections is derived.
    pub open_files: usize,
    /// Receives a copy of each SQS and SNS request. When this channel is full, the router stops forwarding.
    pub traffic: Option<mpsc::Sender<Traffic>>,
    /// The other AWS emulator of a cluster for tests, and the host names that the origin check trusts. Requests for that
    /// emulator bypass the nodes, and with them their limits and all faults but `fail-service`.
    pub other_services: Option<(OtherServices, Vec<String>)>,
}

/// A running router. It accepts no more connections once it is dropped.
#[derive(Debug)]
pub struct RegionalRouter {
    address: SocketAddr,
    stop: watch::Sender<bool>,
    serving: JoinSet<()>,
    _background: JoinSet<()>,
}

impl RegionalRouter {
    /// Starts the router. Requests wait briefly for the first node to answer a probe, and then get 503 until one does.
    pub fn start(
        world: AnyWorld,
        config: RouterConfig,
    ) -> BoxFuture<'static, Result<RegionalRouter, StartError>> {
        // Boxed, so that the large future is compiled in this crate, and not in each caller.
        Box::pin(RegionalRouter::assemble(world, config))
    }

    async fn assemble(world: AnyWorld, config: RouterConfig) -> Result<RegionalRouter, StartError> {
        let listener = listen(&world, config.address).await?;
        let address = listener.local_addr().unwrap_or(config.address);
        let listener = LocalhostListener::of(listener, world.network()).await;
        let (publish, choice) = watch::channel(Choice::default());
        let keys: Arc<[_]> = config.keys.iter().map(RouterKey::new).collect();
        let monitor = Monitor {
            world: world.clone(),
            first_nodes: config.nodes,
            keys: keys.clone(),
            choice: publish,
        };
        let mut background = JoinSet::new();
        background.spawn(monitor.run());
        let tls = (config.tls && !keys.is_empty()).then(|| {
            let mut names = config.host_names;
            names.extend((!address.ip().is_unspecified()).then(|| address.ip().to_string()));
            let shown = ShownCertificate::default();
            background.spawn(fetch_certificate(
                choice.clone(),
                config.keys,
                names,
                shown.clone(),
            ));
            TlsDetector::new(shown).map_err(StartError::Tls)
        });
        let tls = tls.transpose()?;
        let forwarder = Arc::new(Forwarder {
            receives: Arc::new(Session::new(world.random().next_u64())),
            world,
            started: Instant::now(),
            port: address.port(),
            keys,
            choice,
            request_bodies: RequestBodies::new(MAX_BODIES_BYTES),
            responses: BodyMemory::new(MAX_BODIES_BYTES),
            traffic: config.traffic,
            other_services: config
                .other_services
                .map(|(to, names)| (to, OriginCheck::of_router(address.ip(), names))),
        });
        let responses = forwarder.responses.clone();
        let answer = move |caller, request, guard| forwarder.clone().answer(caller, request, guard);
        let limit = ConnectionLimit::new(FileDescriptors::clients_of_router(config.open_files));
        let (stop, stopping) = watch::channel(false);
        let mut serving = JoinSet::new();
        serving.spawn(server::serve(
            listener, tls, answer, limit, responses, stopping,
        ));
        Ok(RegionalRouter {
            address,
            stop,
            serving,
            _background: background,
        })
    }

    /// The address on which the router listens.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Gives running requests a few seconds to finish, and stops.
    pub async fn shutdown(self) {
        self.stop.send_replace(true);
        self.serving.join_all().await;
    }
}

struct Forwarder {
    world: AnyWorld,
    started: Instant,
    port: u16,
    keys: Arc<[RouterKey]>,
    /// The source of request ids for resumable receives.
    receives: Arc<Session>,
    choice: watch::Receiver<Choice>,
    request_bodies: RequestBodies,
    responses: BodyMemory,
    traffic: Option<mpsc::Sender<Traffic>>,
    other_services: Option<(OtherServices, OriginCheck)>,
}

/// The body of a node's response.
enum Content {
    /// A body that was read completely before it is passed on. If the node fails, the client gets 503 and not half a
    /// response.
    Whole(Bytes),
    /// A body of unknown length, such as the event stream of the console.
    Stream(Body),
}

impl Forwarder {
    async fn answer(
        self: Arc<Self>,
        caller: SocketAddr,
        request: Request<Incoming>,
        guard: CloseGuard,
    ) -> Response<Body> {
        if let Some((to, origin_check)) = &self.other_services
            && is_for_other_service(to, &request)
        {
            let forwarding = Forwarding {
                to,
                world: &self.world,
                origin_check,
                plain_http: PlainHttp::FromAnywhere,
                failing: self.choice.borrow().failing_services.clone(),
            };
            let forwarding = forwarding.forward(caller.ip().to_canonical(), request.map(Body::new));
            let response = Box::pin(forwarding).await;
            if let Some((traffic, call)) = self.traffic.as_ref().zip(response.extensions().get()) {
                let _ =
                    Box::pin(traffic.send(Traffic::OtherService(ServiceCall::clone(call)))).await;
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
                let response = Failure::not_read(&request, why)
                    .into_response(&request_id(self.world.random()));
                return response.map(Body::from);
            }
        };
        let mut guard = Some(guard);
        CloseGuard::keep_if(&mut guard, is_send(&request)).await;
        let is_own = is_own_path(request.uri().path());
        let pending = match self.traffic.as_ref().filter(|_| !is_own) {
            Some(traffic) => Some(Box::pin(Pending::begin(traffic, &request)).await),
            None => None,
        };
        // An isolated node can still serve its own paths, such as its status, so these need no majority.
        let needed = if is_own { Reach::Node } else { Reach::Majority };
        let response = match self.forward(caller, &request, needed).await {
            Ok(response) => response,
            Err(why) if is_own => return Refusal::unavailable(why).into_response(),
            Err(why) => {
                let denial = Denial::Undecided;
                let failure = Failure::denied(&request, Denied { denial, why });
                (failure.into_response(&request_id(self.world.random()))).map(Content::Whole)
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

    /// Sends the request to the first node that accepts a connection, and tries to resume a receive elsewhere if that node
    /// fails. The error is a message for the client.
    async fn forward(
        &self,
        address: SocketAddr,
        request: &Request<Bytes>,
        needed: Reach,
    ) -> Result<Response<Content>, String> {
        let (mut node, mut connection) = self.connect(needed).await?;
        // A receive can only move to a node whose clock is known, since it needs a lease there.
        let is_resumable = needed == Reach::Majority
            && is_receive(request)
            && !is_injected(Bug::LateRequestExecuted)
            && self
                .choice
                .borrow()
                .nodes
                .iter()
                .all(|it| it.grant().is_some());
        let (ticket, began) = (
            is_resumable.then(|| self.receives.begin_alone()),
            Instant::now(),
        );
        let (mut moves, mut waited) = (0, Duration::ZERO);
        loop {
            let caller = Caller {
                address,
                transport: transport(request),
                port: self.port,
                grant: node.grant(),
                receive: ticket.as_ref().map(|it| Resumable {
                    id: it.id().to_resumable(),
                    moves,
                    waited,
                }),
            };
            let why = match self
                .attempt(&node, connection, request, caller, needed)
                .await
            {
                Ok(response) if is_resumable && is_shutdown_response(&response) => {
                    format!(
                        "The node at {} has given up this receive; it may be sent again.",
                        node.address
                    )
                }
                // A refusal says that the receive has had no effect, but an earlier attempt may have taken messages.
                Ok(response) if moves > 0 && response.status().is_client_error() => {
                    return Err(format!(
                        "The first node failed during this receive, and the node at {} has refused it with status {}. \
                         The receive may have taken messages; it may be sent again.",
                        node.address,
                        response.status()
                    ));
                }
                Ok(response) => return Ok(response),
                Err(why) => format!(
                    "The node at {} failed during this request ({why}). The request was not acknowledged, but may still \
                     take effect; it may be sent again.",
                    node.address
                ),
            };
            if !is_resumable || began.elapsed() > LONGEST_RECEIVE || moves == Resumable::MAX_MOVES {
                return Err(why);
            }
            sleep(RESUME_PAUSE).await;
            let next = self
                .connect(needed)
                .await
                .ok()
                .filter(|(it, _)| it.grant().is_some());
            (node, connection) = next.ok_or(why)?;
            (moves, waited) = (moves + 1, began.elapsed());
        }
    }

    /// Sends the request to one node. After an error, the request is given up there: its connection is reset, and its lease
    /// is no longer renewed.
    async fn attempt(
        &self,
        node: &Arc<Upstream>,
        connection: Connection,
        request: &Request<Bytes>,
        caller: Caller,
        needed: Reach,
    ) -> Result<Response<Content>, String> {
        let mut request = request.clone().map(Full::new);
        // The router has the whole body already, so the node need not send `100 Continue`.
        request.headers_mut().remove(EXPECT);
        caller.add_to(&mut request, self.keys.get(node.key()));
        let lease = caller.grant.map(|it| it.lease);
        let has_no_lease = async {
            node.until_lease_ends(caller.receive.and(lease)?).await;
            Box::pin(sleep(LAST_REPLY_WAIT)).await;
            Some("another request there has failed".to_owned())
        };
        let result = tokio::select! {
            biased;
            result = exchange(node, connection, request, needed, &self.responses) => result,
            () = node.until_left(needed) => Err("it is paused, or cut off".to_owned()),
            Some(why) = has_no_lease => Err(why),
        };
        if let (Err(_), Some(lease)) = (&result, lease) {
            node.end_lease(lease);
        }
        result
    }

    /// Returns a connection to the best node that accepts one. If the best node is near its connection limit, nodes with
    /// room come first, since a request would have to wait there.
    async fn connect(&self, needed: Reach) -> Result<Connected, String> {
        if self.choice.borrow().nodes.is_empty() {
            let mut choice = self.choice.clone();
            let _ = Box::pin(timeout_at(
                self.started + FIRST_PROBE_WAIT,
                choice.wait_for(|it| !it.nodes.is_empty()),
            ))
            .await;
        }
        let mut nodes = self.choice.borrow().nodes.clone();
        if nodes.first().is_some_and(|it| !it.has_room()) {
            nodes.sort_by_cached_key(|it| !it.has_room());
        }
        for node in nodes {
            let connection = tokio::select! {
                biased;
                () = node.until_left(needed) => continue,
                connection = node.connection() => connection,
            };
            if let Ok(connection) = connection {
                return Ok((node, connection));
            }
        }
        Err(format!(
            "No node can be reached ({}). The request had no effect; it may be sent again.",
            self.choice.borrow().problems
        ))
    }
}

/// Whether a response is a 503 that also closes the connection, as a node sends when it shuts down.
fn is_shutdown_response<B>(response: &Response<B>) -> bool {
    response.status() == StatusCode::SERVICE_UNAVAILABLE
        && response
            .headers()
            .get(CONNECTION)
            .is_some_and(|it| it == "close")
}

type Connected = (Arc<Upstream>, Connection);

/// Sends a request on a connection, and reads the response. If this future or a streamed response is dropped, the
/// connection is reset, so the node sees that its client has hung up.
async fn exchange(
    node: &Arc<Upstream>,
    mut connection: Connection,
    request: Request<Full<Bytes>>,
    needed: Reach,
    memory: &BodyMemory,
) -> Result<Response<Content>, String> {
    let (head, body) = connection.send(request).await?.into_parts();
    let content = if let Some(length) = body.size_hint().exact() {
        // While the router waits for memory, the response stays at the node, which slows down its own large responses.
        let _reserved = match length {
            ..=SMALL_BYTES => None,
            _ => Some(Box::pin(memory.reserve(length)).await),
        };
        let length = usize::try_from(length).unwrap_or(usize::MAX);
        let whole = connection.read(body, length).await?;
        // After an HTTP/1.0 response, hyper would send all later requests on this connection as HTTP/1.0, so it is not
        // reused.
        if head.version != Version::HTTP_10 {
            node.keep(connection);
        }
        Content::Whole(memory.count(whole))
    } else {
        let state = (node.clone(), connection, body);
        let parts = stream::unfold(state, move |(node, mut connection, mut body)| async move {
            let part = tokio::select! {
                part = connection.read_part(&mut body) => part?,
                () = node.until_left(needed) => Err("the node does not respond".to_owned()),
            };
            Some((part.map_err(io::Error::other), (node, connection, body)))
        });
        Content::Stream(Body::from_stream(parts))
    };
    Ok(Response::from_parts(head, content))
}
