//! HTTP endpoints of the API port: some paths belong to the node, all others to SQS and SNS.

use std::error::Error;
use std::net::SocketAddr;
use std::pin::pin;
use std::sync::Arc;

use axum::Router;
use axum::body::Body;
use axum::extract::ConnectInfo;
use axum::http::header::{ACCEPT, AUTHORIZATION};
use axum::http::{Method, Request, Uri};
use axum::middleware::{from_fn_with_state, map_response};
use axum::response::{IntoResponse, Redirect};
use axum::routing::{get, post};
use futures_util::future;
use http_body_util::Either;
use hyper::body::Incoming;
use hyper::service::Service;
use hyper_util::service::TowerToHyperService;
use zonemq_edge::door::RequestKind;
use zonemq_edge::early_close::CloseGuard;
use zonemq_edge::emulator::forwarding::{self, Forwarding};
use zonemq_edge::own_paths::is_own_path;
use zonemq_edge::protocols::Encryption;
use zonemq_edge::refusal::{Refusal, shorten_error};
use zonemq_edge::request_body::RequestBody;
use zonemq_keys::RouterKey;
use zonemq_regional::caller;
use zonemq_regional::caller::Routed;
use zonemq_requests::{Lease, RequestIdentity};
use zonemq_world::World;

use crate::access::{console_login, path_permissions};
use crate::admin::{access_keys, chosen_messages, clock, recovery, reset, scale};
use crate::api::context::ApiContext;
use crate::api::handler::{self, ApiResponse};
use crate::contexts::Contexts;
use crate::metrics::endpoint;
use crate::routers::encryption::{RouterEncryption, Unencrypted};
use crate::routers::leases::RouterLeases;
use crate::secrets::certificates;
use crate::sns_signatures::certificate_endpoint;
use crate::status::{health, node_status, survey};
use crate::{backup, event_catalog, fault_injection, inspection, membership, routers, setup};

/// All endpoints of the API port.
pub(crate) struct Endpoints {
    pub(crate) node: Arc<ApiContext>,
    own: TowerToHyperService<Router>,
    pub(crate) router_keys: Vec<RouterKey>,
    pub(crate) router_leases: Arc<RouterLeases>,
    router_encryption: RouterEncryption,
}

/// The source of a request, and the lease and identity that a regional router has sent with it.
pub(crate) struct Origin {
    caller: SocketAddr,
    is_routed: bool,
    lease: Option<Lease>,
    identity: Option<RequestIdentity>,
    guard: Option<CloseGuard>,
}

impl Origin {
    pub(crate) fn routed(caller: SocketAddr, lease: Option<Lease>, identity: Option<RequestIdentity>) -> Origin {
        Origin { caller, is_routed: true, lease, identity, guard: None }
    }
}

impl Endpoints {
    pub(crate) fn new(node: &Contexts, console: Router) -> Endpoints {
        let session = node.api.dispatcher.groups.of_cluster().session.id();
        let router_leases = Arc::new(RouterLeases::new(node.api.world.clock().clone(), session.0));
        let own =
            TowerToHyperService::new(own_endpoints(node, console, &router_leases).layer(map_response(shorten_error)));
        let router_keys = node.api.config.cluster_keys.iter().map(RouterKey::new);
        let router_encryption = RouterEncryption::new(&node.api.config);
        Endpoints { router_keys: router_keys.collect(), node: node.api.clone(), own, router_leases, router_encryption }
    }

    /// Rejects a router's connection on which others could read or change what it says about its callers.
    pub(crate) fn check_router_connection(&self, peer: SocketAddr, encryption: Encryption) -> Result<(), Unencrypted> {
        let rules = || self.node.dispatcher.groups.cluster().read(|it| it.cluster().rules);
        self.router_encryption.check(peer, encryption, rules)
    }

    /// Responds to a request on an HTTP connection. `peer` is its other end, which may be a regional router.
    pub(crate) fn answer(
        self: Arc<Self>,
        peer: SocketAddr,
        mut request: Request<Incoming>,
        guard: CloseGuard,
    ) -> impl Future<Output = ApiResponse> + use<> {
        let is_plain_proxy = !self.node.config.routers_need_key && caller::is_unsigned(&request);
        let keys = if is_plain_proxy { &[][..] } else { &self.router_keys };
        let caller = match caller::restore(&mut request, peer, keys) {
            Ok(caller) => caller,
            Err(error) => return future::Either::Left(future::ready(forbidden(&error))),
        };
        let routed = request.extensions().get::<Routed>();
        if routed.is_some()
            && !keys.is_empty()
            && let Err(error) =
                self.check_router_connection(peer, request.extensions().get().copied().unwrap_or_default())
        {
            return future::Either::Left(future::ready(forbidden(&error)));
        }
        let grant = routed.and_then(|it| it.grant);
        let origin = Origin {
            caller,
            is_routed: routed.is_some(),
            lease: grant.map(|it| self.router_leases.renew(it)),
            identity: routed.and_then(|it| it.identity),
            guard: Some(guard),
        };
        future::Either::Right(self.answer_from(origin, request.map(RequestBody::Arriving)))
    }

    /// Responds to any request on the API port.
    #[expect(clippy::manual_async_fn, reason = "the future of an `async fn` would hold the request twice")]
    pub(crate) fn answer_from(
        self: Arc<Self>,
        mut origin: Origin,
        mut request: Request<RequestBody>,
    ) -> impl Future<Output = ApiResponse> {
        async move {
            // Only a send from a direct client may continue after its connection has closed. A router closes a
            // connection only if it has abandoned the request.
            let may_be_send = !origin.is_routed && !is_own_path(request.uri().path());
            CloseGuard::keep_if(&mut origin.guard, may_be_send).await;
            let identity = origin.identity.as_ref();
            let caller = origin.caller;
            let lease = origin.lease;
            let ip = caller.ip().to_canonical();
            if let Some(emulator) = self.reroute_for_tests(&mut request) {
                if identity.is_some_and(RequestIdentity::is_repeat_of_other) {
                    return handler::refuse_repeat();
                }
                return Box::pin(emulator.forward(ip, request.map(Body::from))).await.map(Either::Right);
            }
            if let Err(error) = self.node.door.admit(RequestKind::Unsigned, ip, &request)
                && !self.node.authenticator.requires_signatures()
            {
                return forbidden(&error);
            }
            if is_browser_at_root(&request) {
                return Redirect::to("/console").into_response().map(Either::Right);
            }
            if !is_own_path(request.uri().path()) {
                // Nearly all requests take this branch, so it bypasses axum's router.
                let handling = pin!(handler::handle(&self.node, ip, request, origin.guard, identity));
                return if origin.is_routed { Lease::scope(lease, handling).await } else { handling.await };
            }
            if let Err(error) = self.node.door.admit(RequestKind::OwnPath, ip, &request) {
                return forbidden(&error);
            }
            request.extensions_mut().insert(ConnectInfo(caller));
            let Ok(answer) = Lease::scope(lease, self.own.call(request.map(Body::from))).await;
            answer.map(Either::Right)
        }
    }

    /// Applies the special routes of servers for tests. If the headers show that the request is for another AWS
    /// service, returns the emulator that serves it. Otherwise rewrites a probe of `/` to `/health`, and rewrites the
    /// health check of another emulator to LocalStack's health check, unless that request should be forwarded.
    fn reroute_for_tests<B>(&self, request: &mut Request<B>) -> Option<Forwarding<'_>> {
        let emulator = self.node.emulator().filter(|it| forwarding::is_for_other_service(it.to, request));
        if emulator.is_none() && self.node.config.setup.is_for_tests {
            if is_probe_of_root(request) {
                *request.uri_mut() = Uri::from_static("/health");
            } else if let Some(path) = setup::localstack::equivalent_of(request.uri().path())
                && self.node.emulator_of_all_services().is_none_or(|it| it.to.is_bridge())
            {
                *request.uri_mut() = Uri::from_static(path);
            }
        }
        emulator
    }
}

fn forbidden(why: &dyn Error) -> ApiResponse {
    Refusal::forbidden(why).into_response().map(Either::Right)
}

/// Whether a browser opened the address that `zonemq up` prints, where SQS has nothing to show.
fn is_browser_at_root<B>(request: &Request<B>) -> bool {
    let accept = || request.headers().get(ACCEPT);
    request.method() == Method::GET
        && request.uri() == "/"
        && accept().is_some_and(|accept| accept.as_bytes().starts_with(b"text/html"))
}

/// Whether a request only asks if the server is up, as `curl --fail` of its address does in loops that wait for it.
fn is_probe_of_root<B>(request: &Request<B>) -> bool {
    [Method::GET, Method::HEAD].contains(request.method())
        && request.uri() == "/"
        && !request.headers().contains_key(AUTHORIZATION)
        && !is_browser_at_root(request)
}

/// The routes of the node's own paths. Each must also be in the table of `path_permissions`, or it is closed.
fn own_endpoints(node: &Contexts, console: Router, router_leases: &Arc<RouterLeases>) -> Router {
    let config = &node.api.config;
    let admin = &node.admin;
    Router::new()
        .route("/health/live", get(health::live))
        .route("/admin/status", get(node_status::status))
        .route("/admin/statuses", get(survey::statuses))
        .with_state(node.status.clone())
        .route("/metrics", get(endpoint::metrics))
        .with_state(node.scrapes.clone())
        .route("/admin/queues/{name}/return", post(chosen_messages::return_messages))
        .route("/admin/queues/{name}/delete", post(chosen_messages::delete_messages))
        .with_state(admin.clone())
        .route("/console/enter", get(console_login::log_in))
        .with_state(node.access.clone())
        .merge(access_keys::routes(admin))
        .merge(membership::endpoints::routes(&node.membership))
        .merge(scale::routes(admin))
        .merge(certificates::routes(&node.secrets))
        .merge(routers::probes::routes(&node.status, &node.secrets, router_leases))
        .merge(clock::routes(config.clock_command, &admin.dispatcher))
        .merge(reset::routes(&node.api))
        .merge(recovery::routes(admin))
        .merge(backup::endpoints::routes(&node.backup))
        .merge(setup::endpoints::routes(&node.api))
        .merge(setup::localstack::routes(&node.status, &node.api))
        .merge(certificate_endpoint::routes(&node.signer))
        .merge(inspection::endpoints::routes(&node.inspection))
        .merge(console)
        .merge(event_catalog::endpoints::routes(&node.catalog))
        .merge(fault_injection::endpoints::routes(config.faults.as_ref(), {
            let api = node.api.clone();
            move || api.authenticator.requires_signatures()
        }))
        .route_layer(from_fn_with_state(node.access.clone(), path_permissions::check))
}
