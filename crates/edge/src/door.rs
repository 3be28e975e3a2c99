//! Decides whether a request is admitted, by its origin, its host name and its encryption. Signatures are checked elsewhere.
//!
//! [`Door::admit`] has the rules for every [`RequestKind`], for nodes and routers alike. A request can be of several
//! kinds, and must then pass the rules of each: a `GET` with `Action=PurgeQueue` and no signature is `Unsigned`, `Api`
//! and `ChangeByLink`.

use std::net::IpAddr;

use axum::http::Request;

use crate::local_request::{NotLocal, check_direct, check_local};
use crate::origin_check::{OriginCheck, OriginError, check_page_is_named, with_origin_of_page};
use crate::plain_http::{PLAIN_HTTP_PATHS, PlainHttp, TlsRequired};

/// The purpose of a request, which decides the rules that it must pass.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RequestKind {
    /// Any request that is served without a signature.
    Unsigned,
    /// A call of SQS, SNS or CloudWatch, even a signed one.
    Api,
    /// A request whose response a web page may read, or a preflight request.
    CrossOrigin,
    /// A call that changes something, with a method that a link or an image can have.
    ChangeByLink,
    /// A call that is passed on to the emulator of other services.
    OtherService,
    /// A request to a path of the node itself, such as `/health`.
    OwnPath,
    /// An operator's change without a signature.
    OperatorChange,
    /// A request that claims operator access by coming from a network of `--admin-from`.
    OperatorNetwork,
    /// A request that claims operator access by coming from this machine.
    ThisMachine,
    /// The login link of the console. Other users of the network must not be able to see the session that it starts.
    ConsoleLogin,
}

/// Why a request is not admitted.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotAdmitted {
    /// A web page of another site may have caused the request.
    #[error(transparent)]
    Origin(#[from] OriginError),
    /// The request is not encrypted.
    #[error(transparent)]
    Plain(#[from] TlsRequired),
    /// The request came through a proxy, or from an address that is not allowed.
    #[error(transparent)]
    NotLocal(#[from] NotLocal),
}

/// The admission policy of a server: the settings by which it accepts or rejects requests.
#[derive(Clone, Debug)]
pub struct Door {
    /// The host names and networks that are trusted.
    pub origins: OriginCheck,
    /// Callers that may use plain HTTP.
    pub plain_http: PlainHttp,
}

impl Door {
    /// Admits a request of this kind from `caller`, or returns the first rule that it breaks.
    pub fn admit<B>(&self, kind: RequestKind, caller: IpAddr, request: &Request<B>) -> Result<(), NotAdmitted> {
        let Door { origins, plain_http } = self;
        let uri = request.uri();
        let headers = request.headers();
        let is_operator_network = || origins.allows_operator(caller.to_canonical(), uri, headers);
        match kind {
            RequestKind::Unsigned => origins.check_browser(request)?,
            RequestKind::Api => {
                origins.check(uri, headers)?;
                plain_http.check(caller, request.extensions())?;
            }
            RequestKind::CrossOrigin | RequestKind::OperatorChange => origins.check(uri, headers)?,
            RequestKind::ChangeByLink => check_page_is_named(request)?,
            RequestKind::OtherService => {
                origins.check(uri, &with_origin_of_page(request))?;
                origins.check_browser(request)?;
                plain_http.check(caller, request.extensions())?;
            }
            RequestKind::OwnPath => {
                origins.check_host(uri, headers)?;
                if !PLAIN_HTTP_PATHS.contains(&uri.path()) {
                    plain_http.check(caller, request.extensions())?;
                }
            }
            RequestKind::OperatorNetwork if is_operator_network() => check_direct(headers)?,
            RequestKind::OperatorNetwork => return Err(NotLocal::Address.into()),
            RequestKind::ThisMachine => check_local(caller, uri, headers)?,
            RequestKind::ConsoleLogin if is_operator_network() => {}
            RequestKind::ConsoleLogin => PlainHttp::FromHere.check(caller, request.extensions())?,
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use zonemq_queue::cluster::requester::Transport;

    use super::RequestKind::*;
    use super::*;

    /// A `GET` of `/admin/log`: a description, the caller, whether it uses TLS, and headers besides a trusted `Host`.
    type Case = (&'static str, [u8; 4], bool, &'static [(&'static str, &'static str)]);

    const HERE: [u8; 4] = [127, 0, 0, 1];
    const STRANGER: [u8; 4] = [192, 168, 0, 9];
    const OPERATOR: [u8; 4] = [10, 0, 0, 9];
    const CASES: [Case; 10] = [
        ("a local client", HERE, false, &[]),
        ("a remote client", STRANGER, false, &[]),
        ("a remote client with TLS", STRANGER, true, &[]),
        ("an operator's network", OPERATOR, false, &[]),
        ("a proxy there", OPERATOR, true, &[("via", "proxy")]),
        ("a foreign host", HERE, false, &[("host", "site.example")]),
        ("a rebound page", HERE, false, &[("host", "site.example"), ("origin", "http://site.example")]),
        ("a foreign page", HERE, false, &[("origin", "https://site.example")]),
        ("a link", HERE, false, &[("user-agent", "Mozilla/5.0"), ("accept-language", "en")]),
        (
            "an image on a local page",
            HERE,
            false,
            &[("sec-fetch-site", "cross-site"), ("referer", "http://localhost/")],
        ),
    ];

    /// For each of the cases, `+` if it is admitted, and `-` if not.
    fn verdicts(door: &Door, kind: RequestKind) -> String {
        let verdict = |(_, caller, has_tls, headers): Case| {
            let mut request = Request::get("/admin/log").header("host", "localhost").body(()).unwrap();
            for (name, value) in headers {
                request.headers_mut().insert(*name, value.parse().unwrap());
            }
            request.extensions_mut().insert(if has_tls { Transport::Tls } else { Transport::Plain });
            if door.admit(kind, caller.into(), &request).is_ok() { '+' } else { '-' }
        };
        CASES.map(verdict).iter().collect()
    }

    #[test]
    fn each_kind_of_request_is_admitted_by_its_origin_host_and_encryption() {
        let on_loopback =
            Door { origins: OriginCheck::of_router(HERE.into(), Vec::new()), plain_http: PlainHttp::FromAnywhere };
        let admin_from = vec!["10.0.0.0/8".parse().unwrap()];
        let origins = OriginCheck { is_loopback_only: false, admin_from, ..on_loopback.origins.clone() };
        let on_network = Door { origins, plain_http: PlainHttp::FromHere };
        for (kind, at_loopback, at_network) in [
            (Unsigned, "++++++-+++", "++++++-+++"),
            (Api, "+++++---+-", "+-+-+++-+-"),
            (CrossOrigin, "+++++---+-", "+++++++-+-"),
            (ChangeByLink, "++++++++-+", "++++++++-+"),
            (OtherService, "+++++---++", "+-+-++--++"),
            (OwnPath, "+++++--+++", "+-+-++++++"),
            (OperatorChange, "+++++---+-", "+++++++-+-"),
            (OperatorNetwork, "----------", "---+------"),
            (ThisMachine, "+------+++", "+------+++"),
            (ConsoleLogin, "+-+-++++++", "+-++++++++"),
        ] {
            assert_eq!(verdicts(&on_loopback, kind), at_loopback, "{kind:?} on a loopback address");
            assert_eq!(verdicts(&on_network, kind), at_network, "{kind:?} on a network that requires TLS");
        }
    }
}
