//! Enforces the setting that callers on other machines must use TLS.

use std::net::IpAddr;

use axum::http::Extensions;
use zonemq_queue::cluster::requester::Transport;

use crate::local_request::RoutedFromNetwork;

/// Callers that may use plain HTTP.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PlainHttp {
    /// All callers.
    FromAnywhere,
    /// Callers on this machine: all others must use TLS.
    FromHere,
}

/// Paths that may always be read over plain HTTP, since their content is public.
pub(crate) const PLAIN_HTTP_PATHS: [&str; 6] = [
    "/health",
    "/health/live",
    "/metrics",
    "/admin/status",
    "/admin/statuses",
    crate::tls::certificate_authority::PATH,
];

/// The request was not encrypted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("this service requires TLS: begin its address with https:// instead of http://")]
pub struct TlsRequired;

impl PlainHttp {
    /// Rejects an unencrypted request from another machine, unless plain HTTP is allowed from anywhere.
    pub(crate) fn check(self, caller: IpAddr, request: &Extensions) -> Result<(), TlsRequired> {
        // Behind a router without a key, `caller` is the router, and not its client.
        let is_here = || caller.to_canonical().is_loopback() && request.get::<RoutedFromNetwork>().is_none();
        let is_allowed = self == PlainHttp::FromAnywhere || is_here() || request.get() == Some(&Transport::Tls);
        is_allowed.then_some(()).ok_or(TlsRequired)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn if_tls_is_required_only_local_callers_may_use_plain_http() {
        let here = [127, 0, 0, 1];
        let elsewhere = [10, 0, 0, 1];
        let plain = Extensions::new();
        let mut tls = Extensions::new();
        tls.insert(Transport::Tls);
        let mut routed = Extensions::new();
        routed.insert(RoutedFromNetwork);
        for (from, request, strict) in [
            (here, &routed, Err(TlsRequired)),
            (here, &plain, Ok(())),
            (here, &tls, Ok(())),
            (elsewhere, &plain, Err(TlsRequired)),
            (elsewhere, &tls, Ok(())),
        ] {
            assert_eq!(PlainHttp::FromHere.check(from.into(), request), strict);
            assert_eq!(PlainHttp::FromAnywhere.check(from.into(), request), Ok(()));
        }
    }
}
