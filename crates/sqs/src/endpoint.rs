//! The base URL of the service as the caller sees it. Queue URLs in responses start with it.

use std::fmt;
use std::net::{IpAddr, SocketAddr};

use bytes::Bytes;
use http::Request;
use http::header::{HOST, HeaderName};
use zonemq_queue::cluster::requester::Transport;

use crate::defaults::Defaults;

const FORWARDED_HOST: HeaderName = HeaderName::from_static("x-forwarded-host");
const FORWARDED_PROTO: HeaderName = HeaderName::from_static("x-forwarded-proto");

/// The beginning of all queue URLs, displayed without a trailing slash. It is formatted only on demand, because every
/// receive stores it and few use it.
#[derive(Debug)]
pub(crate) enum Endpoint {
    /// A URL that the operator has configured.
    Configured(String),
    /// The scheme and the host that the request has used.
    Requested {
        scheme: &'static str,
        host: String,
        /// The address of the service, unless a proxy has named the host.
        listen_address: Option<SocketAddr>,
    },
}

impl Endpoint {
    pub(crate) fn of(request: &Request<Bytes>, defaults: &Defaults) -> Endpoint {
        if let Some(url) = &defaults.public_url {
            return Endpoint::Configured(url.clone());
        }
        let scheme = match first_forwarded_value(request, FORWARDED_PROTO) {
            Some("https") => "https",
            None if transport(request) == Transport::Tls => "https",
            _ => "http",
        };
        let (host, listen_address) = match first_forwarded_value(request, FORWARDED_HOST) {
            Some(host) => (host, None),
            None => (host(request), service_address(request, defaults)),
        };
        let host = host.to_owned();
        Endpoint::Requested { scheme, host, listen_address }
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Endpoint::Configured(url) => f.write_str(url),
            Endpoint::Requested { scheme, host, listen_address } => {
                match listen_address.filter(|listen_address| is_service_host_without_port(host, *listen_address)) {
                    Some(listen_address) => write!(f, "{scheme}://{host}:{}", listen_address.port()),
                    None => write!(f, "{scheme}://{host}"),
                }
            }
        }
    }
}

/// The port at which a router has received a request. The server stores it in the request's extensions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RouterPort(pub u16);

fn service_address(request: &Request<Bytes>, defaults: &Defaults) -> Option<SocketAddr> {
    let mut address = defaults.address?;
    if let Some(RouterPort(port)) = request.extensions().get() {
        address.set_port(*port);
    }
    Some(address)
}

/// The transport on which a request arrived. The server stores it in the request's extensions unless it is plain
/// HTTP.
pub fn transport<B>(request: &Request<B>) -> Transport {
    request.extensions().get().copied().unwrap_or_default()
}

/// The value that the first proxy on the way received.
fn first_forwarded_value(request: &Request<Bytes>, name: HeaderName) -> Option<&str> {
    let values = request.headers().get(name)?.to_str().ok()?;
    let first = values.split(',').next()?.trim();
    (!first.is_empty()).then_some(first)
}

/// Whether `host` is the address of the service without its port, not a proxy with a port of its own.
fn is_service_host_without_port(host: &str, listen_address: SocketAddr) -> bool {
    let address = host.trim_start_matches('[').trim_end_matches(']');
    let address = address.parse::<IpAddr>();
    host == "localhost" || address.is_ok_and(|it| it.is_loopback() || it == listen_address.ip())
}

pub(crate) fn host(request: &Request<Bytes>) -> &str {
    request
        .headers()
        .get(HOST)
        .and_then(|host| host.to_str().ok())
        .filter(|host| !host.is_empty())
        .or_else(|| request.uri().authority().map(http::uri::Authority::as_str))
        .unwrap_or("localhost")
}
