//! The header in which a regional router tells a node about the client whose request it forwards.
//!
//! ```text
//! ADDRESS:PORT tls|plain PORT-OF-THE-ROUTER [LEASE TIME VALID-FOR [SESSION SEQUENCE [ATTEMPTS TIME]]] HMAC
//! ```
//!
//! The fields are separated by spaces, and those in brackets are optional. Times are in milliseconds.
//!
//! The first three fields are the client's address, the client's transport, and the router's port to which the client
//! has connected. The next three are a grant that renews the router's lease (see `node/src/routers/leases.rs`). The
//! four after that are the [`RequestIdentity`], with which nodes recognise a request that the router sends to several
//! of them. The HMAC covers all other fields, but not the request. So the header must stay secret, and a node takes it from
//! another machine only on an encrypted connection (see `node/src/routers/encryption.rs`).
//!
//! The header's name begins with `x-forwarded-`, which marks a request as proxied. Therefore even a node that cannot
//! verify the header, because it has no cluster key, never mistakes the router for a local client.

use std::fmt::Write;
use std::net::SocketAddr;

use axum::http::{HeaderName, HeaderValue, Request};
use zonemq_edge::local_request::{RoutedFromNetwork, is_this_machine};
use zonemq_keys::RouterKey;
use zonemq_queue::cluster::requester::Transport;
use zonemq_requests::RequestIdentity;
use zonemq_sqs::RouterPort;

pub(crate) const HEADER: HeaderName = HeaderName::from_static("x-forwarded-zonemq-caller");
/// The last field of the header, in place of the HMAC, if the router has no key.
const UNSIGNED: &str = "unsigned";

/// The client of a routed request, as a node would see it without the router.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Caller {
    /// The address of the client.
    pub address: SocketAddr,
    pub(crate) transport: Transport,
    /// The router's port to which the client has connected.
    pub(crate) port: u16,
    /// Renews the router's lease at the node.
    pub grant: Option<RouterGrant>,
    /// The identity of a request that may reach another node too. It is sent only together with a grant.
    pub identity: Option<RequestIdentity>,
}

/// A [grant](zonemq_requests::Grant) as a router sends it to a node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RouterGrant {
    /// The number of the lease.
    pub lease: u64,
    /// When the router sent the grant, on the clock that the node reports in its probes.
    pub at_millis: u64,
    /// How long the grant is valid.
    pub valid_millis: u64,
}

/// An HTTP extension that marks a request whose caller header could be parsed.
#[derive(Clone, Copy, Debug)]
pub struct Routed {
    /// The address of the router.
    pub peer: SocketAddr,
    /// Renews the router's lease at the node.
    pub grant: Option<RouterGrant>,
    /// The identity of a request that may reach another node too.
    pub identity: Option<RequestIdentity>,
}

/// The error for a caller header that is not signed with a key of this cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "the header {HEADER} is not signed with the key of this cluster: start the router with the --cluster-key of the \
     nodes"
)]
pub struct UnknownRouter;

impl Caller {
    /// Adds the header to a request, and replaces any such header that the client has sent.
    pub(crate) fn add_to<B>(self, request: &mut Request<B>, key: Option<&RouterKey>) {
        let transport = match self.transport {
            Transport::Tls => "tls",
            Transport::Plain => "plain",
        };
        let mut claim = format!("{} {transport} {}", self.address, self.port);
        let grant = self.grant.map(|it| [it.lease, it.at_millis, it.valid_millis]);
        let identity = self.grant.and(self.identity).map(RequestIdentity::to_numbers);
        let numbers = grant.into_iter().flatten().chain(identity.into_iter().flatten());
        for number in numbers {
            // Writing to a string cannot fail.
            let _ = write!(claim, " {number}");
        }
        let signature = key.map_or_else(|| UNSIGNED.to_owned(), |key| key.sign(&claim));
        // The conversion cannot fail, since all fields are ASCII. If it did, nodes would reject the fallback value.
        let value = HeaderValue::try_from(format!("{claim} {signature}"));
        let value = value.unwrap_or(HeaderValue::from_static("invalid"));
        request.headers_mut().insert(HEADER, value);
    }

    /// Parses the header, and verifies its HMAC against `keys`. If `keys` is empty, the HMAC is not checked.
    fn read(header: &HeaderValue, keys: &[RouterKey]) -> Option<Caller> {
        let (claim, signature) = header.to_str().ok()?.rsplit_once(' ')?;
        if !keys.is_empty() {
            keys.iter().find(|key| key.has_signed(claim, signature))?;
        }
        let mut fields = claim.split(' ');
        let address = fields.next()?.parse().ok()?;
        let transport = match fields.next()? {
            "tls" => Transport::Tls,
            _ => Transport::Plain,
        };
        let port = fields.next()?.parse().ok()?;
        let mut next_number = || fields.next()?.parse::<u64>().ok();
        let grant = next_number()
            .and_then(|lease| Some(RouterGrant { lease, at_millis: next_number()?, valid_millis: next_number()? }));
        let identity = RequestIdentity::from_numbers([(); 4].map(|()| next_number().unwrap_or(0)));
        Some(Caller { address, transport, port, grant, identity })
    }

    /// Restores the client's transport, port and remoteness in the extensions of a request. The router must have proved
    /// that it has the cluster key.
    pub fn restore_in<B>(self, request: &mut Request<B>) {
        self.mark_if_remote(request);
        request.extensions_mut().insert(self.transport);
        request.extensions_mut().insert(RouterPort(self.port));
    }

    fn mark_if_remote<B>(self, request: &mut Request<B>) {
        if !is_this_machine(self.address) {
            request.extensions_mut().insert(RoutedFromNetwork);
        }
    }
}

/// Whether a request says that it comes from a router without a key.
pub fn is_unsigned<B>(request: &Request<B>) -> bool {
    let header = request.headers().get(HEADER);
    header.is_some_and(|it| it.as_bytes().ends_with(UNSIGNED.as_bytes()))
}

/// Makes a request from a router look as it did before the router, and returns the address of the original client. The
/// verified header is removed, so that no error message repeats it. Returns `peer` for a request without the header. If
/// `keys` is empty, also returns `peer`, and leaves the header in place. Even then, a readable header sets [`Routed`].
pub fn restore<B>(request: &mut Request<B>, peer: SocketAddr, keys: &[RouterKey]) -> Result<SocketAddr, UnknownRouter> {
    let Some(header) = request.headers().get(HEADER) else {
        return Ok(peer);
    };
    let caller = Caller::read(header, keys);
    if let Some(caller) = caller {
        request.extensions_mut().insert(Routed { peer, grant: caller.grant, identity: caller.identity });
    }
    if keys.is_empty() {
        // Marking a caller as remote only takes permissions away, so it needs no signature. A probe has no caller.
        caller.filter(|it| !it.address.ip().is_unspecified()).inspect(|it| it.mark_if_remote(request));
        return Ok(peer);
    }
    let caller = caller.ok_or(UnknownRouter)?;
    request.headers_mut().remove(HEADER);
    caller.restore_in(request);
    Ok(caller.address)
}

#[cfg(test)]
mod tests {
    use zonemq_edge::local_request::check_direct;
    use zonemq_keys::ClusterKey;

    use super::*;

    fn key(byte: u8) -> RouterKey {
        RouterKey::new(&ClusterKey::new([byte; 32]))
    }

    fn router() -> SocketAddr {
        SocketAddr::from(([127, 0, 0, 1], 5))
    }

    /// A request that has passed a router, with a header of its own.
    fn routed(key: Option<&RouterKey>) -> Request<()> {
        let request = Request::builder().header(HEADER, "127.0.0.1:1 tls 1 00");
        let mut request = request.body(()).unwrap();
        let caller = Caller {
            address: "[2001:db8::7]:9".parse().unwrap(),
            transport: Transport::Tls,
            port: 80,
            grant: None,
            identity: None,
        };
        caller.add_to(&mut request, key);
        request
    }

    #[test]
    fn a_node_sees_the_caller_of_a_router_that_has_any_of_its_keys() {
        let mut request = routed(Some(&key(2)));
        let caller = restore(&mut request, router(), &[key(1), key(2)]);
        assert_eq!(caller.unwrap().to_string(), "[2001:db8::7]:9");
        assert_eq!(zonemq_sqs::transport(&request), Transport::Tls);
        assert!(request.headers().is_empty());
    }

    #[test]
    fn a_caller_without_the_signature_of_a_router_is_rejected() {
        let mut changed = routed(Some(&key(1)));
        let local = changed.headers()[HEADER].to_str().unwrap();
        let local = local.replace("2001:db8::7", "::1").parse().unwrap();
        changed.headers_mut().insert(HEADER, local);
        for mut request in [changed, routed(Some(&key(2))), routed(None)] {
            let caller = restore(&mut request, router(), &[key(1)]);
            assert_eq!(caller, Err(UnknownRouter));
        }
    }

    #[test]
    fn a_node_without_a_key_takes_a_router_for_any_proxy() {
        let mut request = routed(Some(&key(1)));
        assert_eq!(restore(&mut request, router(), &[]), Ok(router()));
        assert_eq!(zonemq_sqs::transport(&request), Transport::Plain);
        assert!(check_direct(request.headers()).is_err());
    }
}
