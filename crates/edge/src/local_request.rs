//! Detects requests that were made on this machine.
//!
//! The address alone is not sufficient. A proxy on this machine forwards requests of callers anywhere. And any web
//! site may resolve its own name to this machine, so that the browser connects to it (DNS rebinding); but the request
//! still has that name in its `Host` header.

use std::net::{IpAddr, SocketAddr};

use axum::http::uri::Authority;
use axum::http::{HeaderMap, Uri, header};

/// A header that only deliveries of SNS topics have, including those of other clusters on this machine. A delivery is not
/// local, because a caller anywhere may have caused it.
const TOPIC_HEADER: &str = "x-amz-sns-message-type";
/// Headers that proxies add, besides those that begin with `x-forwarded-`.
const PROXY_HEADERS: [&str; 9] = [
    "forwarded",
    "via",
    "x-real-ip",
    "x-client-ip",
    "x-original-forwarded-for",
    "x-envoy-external-address",
    "true-client-ip",
    "cf-connecting-ip",
    "fastly-client-ip",
];

/// An HTTP extension that marks a request which a router has passed on for a caller on another machine than its own.
#[derive(Clone, Copy, Debug)]
pub struct RoutedFromNetwork;

/// Why a request does not count as local.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotLocal {
    /// The caller's address is no loopback address.
    #[error("the request comes from another machine")]
    Address,
    /// A proxy has added this header.
    #[error("the request came through a proxy, which added the header {0}")]
    Proxy(String),
    /// A topic has delivered the request.
    #[error("the request is a delivery of a topic")]
    Topic,
    /// The `Host` header is no name of this machine.
    #[error("the request names a host other than localhost, 127.0.0.1 or [::1]")]
    Host,
}

/// Rejects requests that were not made by a program on this machine, with one of its local names as host.
pub(crate) fn check_local(caller: IpAddr, uri: &Uri, headers: &HeaderMap) -> Result<(), NotLocal> {
    check_direct(headers)?;
    if !caller.to_canonical().is_loopback() {
        return Err(NotLocal::Address);
    }
    if uri.authority().is_none_or(is_local_name) && names_this_machine(headers) { Ok(()) } else { Err(NotLocal::Host) }
}

/// Rejects requests that were made on behalf of another caller: by a proxy, or as the delivery of a topic.
pub fn check_direct(headers: &HeaderMap) -> Result<(), NotLocal> {
    if headers.contains_key(TOPIC_HEADER) {
        return Err(NotLocal::Topic);
    }
    let is_proxy_header = |name: &&str| name.starts_with("x-forwarded-") || PROXY_HEADERS.contains(name);
    let mut names = headers.keys().map(header::HeaderName::as_str);
    match names.find(is_proxy_header) {
        Some(name) => Err(NotLocal::Proxy(name.to_owned())),
        None => Ok(()),
    }
}

/// Whether the connection comes from this machine. IPv4 addresses may be mapped to IPv6.
pub fn is_this_machine(caller: SocketAddr) -> bool {
    caller.ip().to_canonical().is_loopback()
}

fn names_this_machine(headers: &HeaderMap) -> bool {
    let mut hosts = headers.get_all(header::HOST).iter();
    let host = hosts.next().and_then(|host| host.to_str().ok());
    let host = host.and_then(|host| host.parse().ok());
    hosts.next().is_none() && host.is_some_and(|host| is_local_name(&host))
}

fn is_local_name(authority: &Authority) -> bool {
    if authority.as_str().contains('@') {
        return false;
    }
    let host = authority.host();
    let address = host.trim_start_matches('[').trim_end_matches(']');
    let address = address.parse::<IpAddr>();
    host.eq_ignore_ascii_case("localhost") || address.is_ok_and(|address| address.is_loopback())
}

#[cfg(test)]
mod tests {
    use axum::http::HeaderName;

    use super::*;

    fn check(caller: &str, headers: &[(&'static str, &str)]) -> Result<(), NotLocal> {
        let mut map = HeaderMap::new();
        for (name, value) in headers {
            map.append(HeaderName::from_static(name), value.parse().unwrap());
        }
        check_local(caller.parse::<SocketAddr>().unwrap().ip(), &Uri::from_static("/"), &map)
    }

    #[test]
    fn only_loopback_addresses_count_as_local() {
        let host = [("host", "localhost")];
        for caller in ["127.0.0.1:5", "127.8.9.1:5", "[::1]:5", "[::ffff:127.0.0.1]:5"] {
            assert_eq!(check(caller, &host), Ok(()), "{caller}");
        }
        for caller in ["192.168.0.7:5", "[::ffff:10.0.0.1]:5", "[fe80::1]:5"] {
            assert_eq!(check(caller, &host), Err(NotLocal::Address), "{caller}");
        }
    }

    #[test]
    fn only_host_names_of_this_machine_count_as_local() {
        for host in ["127.0.0.1", "127.0.0.1:9324", "localhost:1", "LOCALHOST", "[::1]", "[::1]:80"] {
            assert_eq!(check("127.0.0.1:5", &[("host", host)]), Ok(()), "{host}");
        }
        for host in [
            "evil.example:9324",
            "localhost.evil.example",
            "127.0.0.1.evil.example",
            "127.0.0.1@evil.example",
            "evil.example@127.0.0.1",
            "10.0.0.1:9324",
            "0.0.0.0",
            "",
        ] {
            let checked = check("127.0.0.1:5", &[("host", host)]);
            assert_eq!(checked, Err(NotLocal::Host), "{host}");
        }
        let two = [("host", "localhost"), ("host", "evil.example")];
        for hosts in [&[][..], &two] {
            assert_eq!(check("127.0.0.1:5", hosts), Err(NotLocal::Host));
        }
    }

    #[test]
    fn proxied_requests_and_sns_deliveries_do_not_count_as_local() {
        for (name, value) in [
            ("x-forwarded-for", "127.0.0.1"),
            ("x-forwarded-host", "localhost"),
            ("forwarded", "for=127.0.0.1"),
            ("via", "1.1 proxy"),
            ("x-real-ip", "127.0.0.1"),
        ] {
            let checked = check("127.0.0.1:5", &[("host", "localhost"), (name, value)]);
            assert_eq!(checked, Err(NotLocal::Proxy(name.to_owned())));
        }
        let delivery = [("host", "localhost"), ("x-amz-sns-message-type", "Notification")];
        assert_eq!(check("127.0.0.1:5", &delivery), Err(NotLocal::Topic));
    }
}
