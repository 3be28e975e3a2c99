//! Passes requests for other services of AWS to another emulator, on servers for tests.
//!
//! The configuration alone chooses the target. A request and its response pass unchanged and in parts, so a redirect
//! reaches the client, and a large object takes no memory here.

use std::net::IpAddr;
use std::time::Duration;

use axum::body::Body;
use axum::http::header::{CONNECTION, HeaderName, PROXY_AUTHORIZATION, TE, UPGRADE};
use axum::http::{HeaderMap, Request, Response, StatusCode};
use bytes::Bytes;
use hyper::client::conn::http1::Builder;
use hyper_util::rt::TokioIo;
use tokio::time::timeout;
use zonemq_sqs::OtherService;
use zonemq_world::{AnyWorld, Network, World};

use super::context::ApiContext;
use crate::access::path_permissions::is_own_path;
use crate::config::{OtherServices, PlainHttp};
use crate::http::origin_check::OriginCheck;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// Marks the refusal of a request that only its body has shown to be for another service.
#[derive(Clone, Debug)]
pub(crate) struct Unserved(pub(crate) Request<Bytes>);

fn head_of<B>(request: &Request<B>) -> Request<Bytes> {
    let mut head = Request::new(Bytes::new());
    head.method_mut().clone_from(request.method());
    head.uri_mut().clone_from(request.uri());
    head.headers_mut().clone_from(request.headers());
    head
}

/// Whether the headers of a request show that it is for another service. A bucket may be called `health`.
pub(crate) fn is_for_other_service<B>(request: &Request<B>) -> bool {
    let head = head_of(request);
    OtherService::is_certain(&head)
        && (OtherService::is_signed(&head) || !is_own_path(head.uri().path()))
}

/// The way to the other emulator, of a node or a router.
pub(crate) struct Forwarding<'a> {
    pub(crate) to: &'a OtherServices,
    pub(crate) world: &'a AnyWorld,
    pub(crate) origin_check: &'a OriginCheck,
    pub(crate) plain_http: PlainHttp,
}

impl<'a> Forwarding<'a> {
    /// `None` if the node has no other emulator.
    pub(crate) fn of(node: &'a ApiContext) -> Option<Forwarding<'a>> {
        Some(Forwarding {
            to: node.config.other_services.as_ref()?,
            world: &node.world,
            origin_check: &node.origin_check,
            plain_http: node.config.plain_http,
        })
    }

    /// Returns the response of the other emulator, or the reason why there is none in a form that SDKs show.
    pub(crate) async fn forward(&self, caller: IpAddr, request: Request<Body>) -> Response<Body> {
        let head = head_of(&request);
        let error = |status, code, why: String| {
            OtherService::error(&head, status, code, &why).map(Body::from)
        };
        let refused = |why| error(StatusCode::FORBIDDEN, "AccessDenied", why);
        if let Err(error) = self.origin_check.check(request.uri(), request.headers()) {
            return refused(error.to_string());
        }
        if let Err(error) = self.plain_http.check(caller, request.extensions()) {
            return refused(error.to_string());
        }
        if !caller.is_loopback() && !self.to.from_anywhere {
            return refused("zonemq passes requests for other services on only for callers on its own machine: start it with --other-services-from-anywhere".to_owned());
        }
        self.exchange(request).await.unwrap_or_else(|why| {
            let why = format!(
                "zonemq cannot reach the emulator of other services at {}: {why}",
                self.to.address
            );
            error(StatusCode::BAD_GATEWAY, "BadGateway", why)
        })
    }

    async fn exchange(
        &self,
        mut request: Request<Body>,
    ) -> Result<Response<Body>, Box<dyn std::error::Error + Send + Sync>> {
        // A proxy at that address would follow a host in the request line.
        let path = request
            .uri()
            .path_and_query()
            .map_or("/", |path| path.as_str());
        *request.uri_mut() = path.parse()?;
        remove_hop_headers(request.headers_mut());
        let stream = timeout(
            CONNECT_TIMEOUT,
            self.world.network().connect(&self.to.address),
        )
        .await??;
        let (mut sender, connection) = Builder::new().handshake(TokioIo::new(stream)).await?;
        // It ends with the body of the response.
        tokio::spawn(connection);
        let mut response = sender.send_request(request).await?.map(Body::new);
        remove_hop_headers(response.headers_mut());
        // The version is that of each connection.
        *response.version_mut() = axum::http::Version::default();
        Ok(response)
    }
}

/// Removes the headers that concern one connection.
fn remove_hop_headers(headers: &mut HeaderMap) {
    for name in [
        CONNECTION,
        PROXY_AUTHORIZATION,
        TE,
        UPGRADE,
        HeaderName::from_static("keep-alive"),
    ] {
        headers.remove(name);
    }
}
