//! The base URL of the service as the caller sees it. Queue URLs in responses start with it.

use std::net::{IpAddr, SocketAddr};

use bytes::Bytes;
use http::Request;
use http::header::{HOST, HeaderName};
use zonemq_queue::cluster::asked_by::Transport;

use crate::defaults::Defaults;

const FORWARDED_HOST: HeaderName = HeaderName::from_static("x-forwarded-host");
const FORWARDED_PROTO: HeaderName = HeaderName::from_static("x-forwarded-proto");

/// The beginning of all queue URLs, without a trailing slash.
pub(crate) fn endpoint(request: &Request<Bytes>, defaults: &Defaults) -> String {
    if let Some(url) = &defaults.public_url {
        return url.clone();
    }
    let scheme = match forwarded(request, FORWARDED_PROTO) {
        Some("https") => "https",
        None if transport(request) == Transport::Tls => "https",
        _ => "http",
    };
    if let Some(host) = forwarded(request, FORWARDED_HOST) {
        return [scheme, "://", host].concat();
    }
    let host = host(request);
    let own = defaults
        .address
        .filter(|own| is_own_without_port(host, *own));
    match own {
        Some(own) => format!("{scheme}://{host}:{}", own.port()),
        None => [scheme, "://", host].concat(),
    }
}

/// The transport on which a request arrived. The server stores it in the request's extensions unless it is plain
/// HTTP.
pub fn transport<B>(request: &Request<B>) -> Transport {
    request.extensions().get().copied().unwrap_or_default()
}

/// The value that the first proxy on the way received.
fn forwarded(request: &Request<Bytes>, name: HeaderName) -> Option<&str> {
    let all = request.headers().get(name)?.to_str().ok()?;
    let first = all.split(',').next()?.trim();
    (!first.is_empty()).then_some(first)
}

/// Whether `host` is the address of the service without its port, not a proxy with a port of its own.
fn is_own_without_port(host: &str, own: SocketAddr) -> bool {
    let address = host.trim_start_matches('[').trim_end_matches(']');
    let address = address.parse::<IpAddr>();
    host == "localhost" || address.is_ok_and(|it| it.is_loopback() || it == own.ip())
}

fn host(request: &Request<Bytes>) -> &str {
    request
        .headers()
        .get(HOST)
        .and_then(|host| host.to_str().ok())
        .filter(|host| !host.is_empty())
        .or_else(|| request.uri().authority().map(http::uri::Authority::as_str))
        .unwrap_or("localhost")
}
