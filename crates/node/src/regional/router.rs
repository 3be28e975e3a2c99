//! The server at the regional address. It sends each request to one node at most: if that may have executed it and
//! does not respond, the client gets 503, and decides whether to repeat it.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;

use axum::body::Body;
use axum::http::header::EXPECT;
use axum::http::{Request, Response, Version};
use axum::response::IntoResponse;
use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream;
use http_body_util::Full;
use hyper::body::{Body as _, Incoming};
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use zonemq_keys::{ClusterKey, RouterKey};
use zonemq_sqs::{Denial, transport};
use zonemq_world::{Address, AnyWorld, Listener, World};

use super::caller::Caller;
use super::monitor::{Choice, Monitor, fetch_certificate};
use super::ranking::Reach;
use super::traffic::{Pending, Traffic};
use super::upstream::Upstream;
use crate::access::authentication::Denied;
use crate::access::path_permissions::is_own_path;
use crate::api::forwarding::{Forwarding, is_for_other_service};
use crate::api::handler::request_id;
use crate::api::service_call::Failure;
use crate::body_memory::{BodyMemory, SMALL_BYTES};
use crate::config::{OtherServices, PlainHttp};
use crate::errors::StartError;
use crate::file_descriptors::FileDescriptors;
use crate::http::client::Connection;
use crate::http::connection_limit::ConnectionLimit;
use crate::http::listener::{LocalhostListener, listen};
use crate::http::origin_check::OriginCheck;
use crate::http::refusal::Refusal;
use crate::http::request_body::RequestBodies;
use crate::http::server;
use crate::http::tls_acceptor::TlsDetector;
use crate::memory_budget::MAX_BODIES_BYTES;
use crate::tls::certificate::ShownCertificate;

/// The configuration of a [`RegionalRouter`].
#[derive(Debug)]
pub struct RouterConfig {
    /// Where it listens. Port 0 chooses a free one.
    pub address: SocketAddr,
    /// The addresses for clients of some nodes. It learns of the others from them.
    pub nodes: Vec<Address>,
    /// A key of the cluster, if that has any.
    pub key: Option<ClusterKey>,
    /// Whether it serves TLS too, with a certificate of the cluster's own authority. This needs the key.
    pub tls: bool,
    /// The limit of the process.
    pub open_files: usize,
    /// Gets all requests of SQS and SNS. They wait while it is full.
    pub traffic: Option<mpsc::Sender<Traffic>>,
    /// The other emulator of a cluster for tests, and the host names of its nodes. Requests for it skip the nodes, and
    /// so their faults and limits.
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
    /// Starts to listen. Requests get 503 until a node has answered.
    pub fn start(
        world: AnyWorld,
        config: RouterConfig,
    ) -> BoxFuture<'static, Result<RegionalRouter, StartError>> {
        // Boxed, so that it is compiled in this crate.
        Box::pin(RegionalRouter::assemble(world, config))
    }

    async fn assemble(world: AnyWorld, config: RouterConfig) -> Result<RegionalRouter, StartError> {
        let listener = listen(&world, config.address).await?;
        let address = listener.local_addr().unwrap_or(config.address);
        let listener = LocalhostListener::of(listener, world.network()).await;
        let (publish, choice) = watch::channel(Choice {
            nodes: Vec::new(),
            problems: String::new(),
        });
        let key = config.key.as_ref().map(RouterKey::new);
        let monitor = Monitor {
            network: world.network().clone(),
            first_nodes: config.nodes,
            key: key.clone(),
            choice: publish,
        };
        let mut background = JoinSet::new();
        background.spawn(monitor.run());
        let tls = config.key.filter(|_| config.tls).map(|key| {
            let shown = ShownCertificate::default();
            background.spawn(fetch_certificate(choice.clone(), key, shown.clone()));
            TlsDetector::new(shown).map_err(StartError::Tls)
        });
        let tls = tls.transpose()?;
        let forwarder = Arc::new(Forwarder {
            world,
            port: address.port(),
            key,
            choice,
            request_bodies: RequestBodies::new(MAX_BODIES_BYTES),
            responses: BodyMemory::new(MAX_BODIES_BYTES),
            traffic: config.traffic,
            other_services: config
                .other_services
                .map(|(to, names)| (to, OriginCheck::of_router(address.ip(), names))),
        });
        let responses = forwarder.responses.clone();
        let answer = move |caller, request| forwarder.clone().answer(caller, request);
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

    /// Where it listens.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Lets running requests finish, and stops.
    pub async fn shutdown(self) {
        self.stop.send_replace(true);
        self.serving.join_all().await;
    }
}

struct Forwarder {
    world: AnyWorld,
    port: u16,
    key: Option<RouterKey>,
    choice: watch::Receiver<Choice>,
    request_bodies: RequestBodies,
    responses: BodyMemory,
    traffic: Option<mpsc::Sender<Traffic>>,
    other_services: Option<(OtherServices, OriginCheck)>,
}

/// The body of a node's response.
enum Content {
    /// Read first, so that the client gets 503 and not half a response if the node fails.
    Whole(Bytes),
    /// Its length is unknown, as with the events of the console.
    Stream(Body),
}

impl Forwarder {
    async fn answer(
        self: Arc<Self>,
        caller: SocketAddr,
        request: Request<Incoming>,
    ) -> Response<Body> {
        if let Some((to, origin_check)) = &self.other_services
            && is_for_other_service(&request)
        {
            let forwarding = Forwarding {
                to,
                world: &self.world,
                origin_check,
                plain_http: PlainHttp::Taken,
            };
            return Box::pin(
                forwarding.forward(caller.ip().to_canonical(), request.map(Body::new)),
            )
            .await;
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
        let is_own = is_own_path(request.uri().path());
        let pending = match self.traffic.as_ref().filter(|_| !is_own) {
            Some(traffic) => Some(Box::pin(Pending::begin(traffic, &request)).await),
            None => None,
        };
        // An isolated node still serves its own paths, and lessons depend on that.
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

    /// Sends the request to the first node that accepts a connection. An error is a sentence for the client.
    async fn forward(
        &self,
        address: SocketAddr,
        request: &Request<Bytes>,
        needed: Reach,
    ) -> Result<Response<Content>, String> {
        let (node, connection) = self.connect(needed).await?;
        let caller = Caller {
            address,
            transport: transport(request),
            port: self.port,
        };
        let mut request = request.clone().map(Full::new);
        // The body is already here.
        request.headers_mut().remove(EXPECT);
        caller.add_to(&mut request, self.key.as_ref());
        let result = tokio::select! {
            biased;
            result = exchange(&node, connection, request, needed, &self.responses) => result,
            () = node.until_left(needed) => Err("it is paused, or cut off".to_owned()),
        };
        result.map_err(|why| {
            format!(
                "The node at {} failed during this request ({why}). The request was not acknowledged, but may still \
                 take effect; it may be sent again.",
                node.address
            )
        })
    }

    async fn connect(&self, needed: Reach) -> Result<Connected, String> {
        let nodes = self.choice.borrow().nodes.clone();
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

type Connected = (Arc<Upstream>, Connection);

/// If this or a streamed response is dropped, the connection is closed, and the node sees that its client has hung up.
async fn exchange(
    node: &Arc<Upstream>,
    mut connection: Connection,
    request: Request<Full<Bytes>>,
    needed: Reach,
    memory: &BodyMemory,
) -> Result<Response<Content>, String> {
    let (head, body) = connection.send(request).await?.into_parts();
    let content = if let Some(length) = body.size_hint().exact() {
        // Meanwhile the response stays at the node, which makes no further large ones if it has too many.
        let _reserved = match length {
            ..=SMALL_BYTES => None,
            _ => Some(Box::pin(memory.reserve(length)).await),
        };
        let length = usize::try_from(length).unwrap_or(usize::MAX);
        let whole = connection.read(body, length).await?;
        // After such a response, hyper would send all later requests as HTTP/1.0.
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
