//! A reverse proxy that passes requests for other AWS services to another emulator, on servers for tests.
//!
//! Only the configuration chooses the target, never the request. Requests and responses are streamed, and unchanged except
//! for their hop-by-hop headers. So a redirect reaches the client, and a large object takes no memory here.

use std::fmt::Display;
use std::net::IpAddr;
use std::sync::atomic::Ordering;
use std::time::Duration;

use axum::BoxError;
use axum::body::Body;
use axum::http::header::{CONNECTION, HeaderName, PROXY_AUTHORIZATION, TE, UPGRADE};
use axum::http::{HeaderMap, Method, Request, Response, StatusCode};
use bytes::Bytes;
use http_body_util::Full;
use serde_json::Value;
use tokio::time::timeout;
use zonemq_sqs::shared::signed_service;
use zonemq_sqs::{OtherService, json_size};
use zonemq_world::{AnyWorld, World};

use super::bridge;
use super::config::OtherServices;
use super::connections::EmulatorConnections;
use super::failing_services::FailingServices;
use super::targets::TargetWatch;
use crate::client::{json_request, send_request};
use crate::door::{Door, RequestKind};
use crate::own_paths::{is_own_path, only_resembles_own_path};
use crate::request_body::discard;

/// The paths that reset the known emulators.
pub const RESETS_OF_EMULATORS: [&str; 3] = ["/moto-api/reset", "/_ministack/reset", "/_localstack/state/reset"];

const NOT_OFFERED: &str = "This server does not offer this service. In the image zonemq-localstack, add it to the variable SERVICES. \
                           A service that runs code, such as Lambda, also needs the command --other-services-from-anywhere.";

const READ_TIMEOUT: Duration = Duration::from_secs(5);
const CHANGE_TIMEOUT: Duration = Duration::from_mins(1);

fn head_of<B>(request: &Request<B>) -> Request<Bytes> {
    let mut head = Request::new(Bytes::new());
    head.method_mut().clone_from(request.method());
    head.uri_mut().clone_from(request.uri());
    head.headers_mut().clone_from(request.headers());
    head
}

/// Whether the headers of a request show that it is for another AWS service. That can be so even for one of the node's own
/// paths, since an S3 bucket may be called `health`.
pub fn is_for_other_service<B>(emulator: &OtherServices, request: &Request<B>) -> bool {
    let head = head_of(request);
    let path = request.uri().path();
    !emulator.is_only_for_sts
        && if is_own_path(path) {
            only_resembles_own_path(path) || (OtherService::is_certain(&head) && OtherService::is_signed(&head))
        } else {
            OtherService::is_certain(&head)
        }
}

/// Forwards requests from a node or a regional router to the other emulator.
pub struct Forwarding<'a> {
    /// The emulator.
    pub to: &'a OtherServices,
    /// The network that leads to the emulator, and the random numbers of faults.
    pub world: &'a AnyWorld,
    /// The idle connections to the emulator.
    pub connections: &'a EmulatorConnections,
    /// Decides which requests may reach the emulator.
    pub door: &'a Door,
    /// The services whose calls fail because of the injected fault `fail-service`.
    pub failing: FailingServices,
}

/// Marks the response to a call that was passed on, or that the fault `fail-service` has hit.
#[derive(Clone, Debug)]
pub struct ServiceCall {
    /// The name of the service in the call's signature.
    pub service: String,
    /// Whether the fault has made the call fail.
    pub has_failed: bool,
}

/// The status and the code with which a service says that it is unavailable. All SDKs retry after these.
fn unavailable(service: &str) -> (StatusCode, &'static str) {
    match service {
        "lambda" => (StatusCode::INTERNAL_SERVER_ERROR, "ServiceException"),
        "ec2" => (StatusCode::SERVICE_UNAVAILABLE, "Unavailable"),
        _ => (StatusCode::SERVICE_UNAVAILABLE, "ServiceUnavailable"),
    }
}

impl Forwarding<'_> {
    /// Checks the caller, and returns the other emulator's response. Errors are encoded in a form that SDKs can show.
    pub async fn forward(&self, caller: IpAddr, mut request: Request<Body>) -> Response<Body> {
        let head = head_of(&request);
        let error = |status, code, why: String| OtherService::error(&head, status, code, &why).map(Body::from);
        let refused = |why| error(StatusCode::FORBIDDEN, "AccessDenied", why);
        if let Err(error) = self.door.admit(RequestKind::OtherService, caller, &request) {
            return refused(error.to_string());
        }
        if let Err(why) = self.check_caller(caller) {
            return refused(why.to_owned());
        }
        if self.to.is_bridge() {
            append_caller(request.headers_mut(), caller);
        }
        let is_emulator_path = ["/_", "/moto-api/"].iter().any(|it| head.uri().path().starts_with(it));
        let default_service = if is_emulator_path { "" } else { "s3" };
        let service = signed_service(&head).unwrap_or(default_service).to_owned();
        let has_failed = self.failing.fails(&service, self.world.random());
        let mut response = if has_failed {
            discard(&head, request.into_body()).await;
            let (status, code) = unavailable(&service);
            error(status, code, format!("{service} is unavailable: zonemq has the fault fail-service"))
        } else {
            match self.pass_on(&head, request).await {
                Ok(response) if response.headers().contains_key(bridge::NOT_OFFERED) => {
                    error(StatusCode::BAD_REQUEST, "ServiceNotOffered", NOT_OFFERED.to_owned())
                }
                Ok(response) => response,
                Err(why) => error(StatusCode::BAD_GATEWAY, "BadGateway", self.unreachable(&why)),
            }
        };
        response.extensions_mut().insert(ServiceCall { service, has_failed });
        response
    }

    async fn pass_on(&self, head: &Request<Bytes>, request: Request<Body>) -> Result<Response<Body>, BoxError> {
        self.to.awaits_first_call.store(false, Ordering::Relaxed);
        let (request, watch) = if self.to.is_bridge() { (request, None) } else { TargetWatch::of(head, request) };
        let response = self.exchange(request).await;
        if response.is_ok()
            && let Some(warning) = watch.and_then(|it| it.warning())
        {
            // If the channel is full, the warning is dropped: the user gets enough others.
            let _ = self.to.warnings.try_send(warning);
        }
        response
    }

    /// Rejects a caller whose network may not use the other emulator.
    pub fn check_caller(&self, caller: IpAddr) -> Result<(), &'static str> {
        let why = if self.to.from_networks.is_empty() {
            "zonemq passes requests for other services on only for callers on its own machine: start it with --other-services-from-anywhere"
        } else {
            "zonemq passes requests for other services on only for callers from private networks: start it with --other-services-from-anywhere"
        };
        let is_allowed_network = self.to.from_networks.iter().any(|it| it.contains(caller));
        (caller.is_loopback() || is_allowed_network || self.to.from_anywhere).then_some(()).ok_or(why)
    }

    /// Calls one of the emulator's own paths. Returns its JSON, or `None` for a status that is no success, as for an
    /// unknown path. Fails if the emulator cannot be reached, or responds with 503.
    pub async fn ask(&self, method: Method, path: &str) -> Result<Option<Value>, String> {
        // An emulator that has not started is healthy and empty, and a health check or a reset must not start it.
        if self.to.awaits_first_call.load(Ordering::Relaxed) {
            return Ok(Some(bridge::health_before_start()));
        }
        let address = &self.to.address;
        let limit = if method == Method::GET { READ_TIMEOUT } else { CHANGE_TIMEOUT };
        let mut request = json_request(address, method, path, Bytes::new())?.map(Full::new);
        let header =
            if path.starts_with(bridge::OWN_PATHS) { bridge::HEADER_OF_OWN_PATHS } else { bridge::HEADER_OF_CALLS };
        self.to.add_secret(header, request.headers_mut());
        let response = timeout(limit, send_request(self.world, address, request)).await;
        let why = match response {
            Ok(Ok((StatusCode::SERVICE_UNAVAILABLE, _))) => "it is not ready".to_owned(),
            Ok(Ok((status, body))) => {
                let json = || json_size::parse(&body).unwrap_or_default();
                return Ok(status.is_success().then(json));
            }
            Ok(Err(why)) => why,
            Err(_) => "it does not respond".to_owned(),
        };
        Err(self.unreachable(&why))
    }

    fn unreachable(&self, why: &dyn Display) -> String {
        format!("zonemq cannot reach the emulator of other services at {}: {why}", self.to.address)
    }

    async fn exchange(&self, mut request: Request<Body>) -> Result<Response<Body>, BoxError> {
        // Remove any host from the request line, because a proxy at the configured address would follow it.
        let path = request.uri().path_and_query().map_or("/", |path| path.as_str());
        *request.uri_mut() = path.parse()?;
        remove_hop_headers(request.headers_mut());
        self.to.add_secret(bridge::HEADER_OF_CALLS, request.headers_mut());
        let sending = self.connections.send(self.world, &self.to.address, request);
        let mut response = sending.await?.map(Body::new);
        remove_hop_headers(response.headers_mut());
        // The HTTP version belongs to each hop, so the emulator's version is not passed on.
        *response.version_mut() = axum::http::Version::default();
        Ok(response)
    }
}

/// Appends the caller to `X-Forwarded-For`, as API Gateway does. An API behind the bridge takes its `sourceIp` from there.
fn append_caller(headers: &mut HeaderMap, caller: IpAddr) {
    let name = HeaderName::from_static("x-forwarded-for");
    let earlier = headers.get_all(&name).into_iter().filter_map(|it| it.to_str().ok()).map(str::to_owned);
    let all: Vec<String> = earlier.chain([caller.to_canonical().to_string()]).collect();
    if let Ok(value) = all.join(", ").parse() {
        headers.insert(name, value);
    }
}

/// Removes the hop-by-hop headers, which a proxy must not pass on.
fn remove_hop_headers(headers: &mut HeaderMap) {
    for name in [CONNECTION, PROXY_AUTHORIZATION, TE, UPGRADE, HeaderName::from_static("keep-alive")] {
        headers.remove(name);
    }
}
