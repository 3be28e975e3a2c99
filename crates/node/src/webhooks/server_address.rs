//! Resolves the URL of an HTTP endpoint, and checks whether this node may connect to it. Subscribers choose the URL, and
//! could otherwise make the node send requests to any address that it reaches (server-side request forgery). Only loopback
//! addresses and the networks of `--webhooks-to` are allowed, except for the cluster's own ports on loopback.

use std::net::{IpAddr, SocketAddr};

use axum::http::header::{AUTHORIZATION, HOST, HeaderValue};
use axum::http::{HeaderMap, Request, Uri};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use bytes::Bytes;
use http_body_util::Full;
use rustls::pki_types::ServerName;
use zonemq_edge::emulator::bridge;
use zonemq_edge::tls::authorities::Authorities;
use zonemq_queue::topics::endpoint::{EndpointAddress, Scheme};
use zonemq_sns::EndpointUrl;
use zonemq_world::{Address, AnyStream, AnyWorld, Host, Network, World};

use super::context::WebhookContext;
use super::tls::Tls;

/// Why a server cannot be reached.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum AddressError {
    #[error("{0} is not the URL of an HTTP endpoint")]
    NoUrl(String),
    #[error("{host} cannot be resolved: {why}")]
    NoAddress { host: String, why: String },
    #[error("{host} is on another machine: to allow it, start each node with --webhooks-to and its address or network")]
    NotAllowed { host: String },
    #[error("{host} is a node of this cluster, not an HTTP endpoint")]
    OwnNode { host: String },
    #[error("functions run only with --other-services ministack")]
    NoFunctions,
}

/// A server to which this node may connect.
#[derive(Clone, Debug)]
pub(super) struct Server {
    /// The resolved and checked address. Connections use it directly, so a later DNS answer cannot bypass the check.
    address: Address,
    /// The name that the server's certificate must have, if the URL uses TLS.
    tls_name: Option<ServerName<'static>>,
    uri: Uri,
    /// Headers that each request gets.
    headers: HeaderMap,
}

impl Server {
    pub(super) async fn find(node: &WebhookContext, url: &EndpointAddress) -> Result<Server, AddressError> {
        let world = &node.world;
        let config = &node.config;
        let no_url = || AddressError::NoUrl(url.to_string());
        if let Some(arn) = url.function() {
            let emulator = config.other_services.as_ref().filter(|it| it.is_bridge());
            let emulator = emulator.ok_or(AddressError::NoFunctions)?;
            let address = emulator.address.clone();
            let mut headers = HeaderMap::new();
            emulator.add_secret(bridge::HEADER_OF_OWN_PATHS, &mut headers);
            let uri = format!("http://{address}{}function/{arn}", bridge::OWN_PATHS);
            return Ok(Server { address, tls_name: None, uri: uri.parse().map_err(|_| no_url())?, headers });
        }
        let uri: Uri = url.unmasked().parse().map_err(|_| no_url())?;
        let EndpointUrl { scheme, host, port } = EndpointUrl::parse(url.unmasked()).ok_or_else(no_url)?;
        let named: Address = format!("{host}:{port}").parse().map_err(|_| no_url())?;
        let found = world.network().look_up(&named).await;
        let found = found.map_err(|error| AddressError::NoAddress { host: host.clone(), why: error.to_string() })?;
        let is_allowed = |address: &SocketAddr| {
            let ip = address.ip();
            let mut networks = config.webhooks_to.iter();
            ip.to_canonical().is_loopback() || networks.any(|network| network.contains(ip))
        };
        let Some(address) = found.into_iter().find(is_allowed) else {
            return Err(AddressError::NotAllowed { host });
        };
        let members = node.member_list.current();
        let mut members = members.iter();
        let is_cluster_port = members.any(|it| [it.api.port, it.peer.port].contains(&address.port()))
            || [config.api.port(), config.peers.port()].contains(&address.port());
        if is_cluster_port && address.ip().to_canonical().is_loopback() {
            return Err(AddressError::OwnNode { host });
        }
        let tls_name = match scheme {
            Scheme::Http => None,
            Scheme::Https => {
                // An IPv6 address has brackets in a URL, but not in a certificate.
                let name = host.trim_matches(['[', ']']).to_owned();
                Some(ServerName::try_from(name).map_err(|_| no_url())?)
            }
        };
        Ok(Server { address: address.into(), tls_name, uri, headers: HeaderMap::new() })
    }

    #[cfg(test)]
    pub(super) fn at(address: SocketAddr) -> Server {
        Server {
            address: address.into(),
            tls_name: None,
            uri: Uri::from_static("http://server.test/"),
            headers: HeaderMap::new(),
        }
    }

    /// The address at which this server can reach the node's API, if the server is on another machine. Returns `None` if
    /// the server seems to be the host of the node's container, which often can use only the published port.
    pub(super) fn address_of_node(&self, node: &WebhookContext) -> Option<SocketAddr> {
        let (Host::Ip(ip), listens_at) = (&self.address.host, node.config.api) else {
            return None;
        };
        let node_ip = node.world.network().source_address(SocketAddr::new(*ip, self.address.port))?;
        let is_served = listens_at.ip() == node_ip
            || (listens_at.ip().is_unspecified() && (node_ip.is_ipv4() || listens_at.is_ipv6()));
        // The usual addresses of a container's host: the gateway of a bridge, and those of Docker Desktop and slirp4netns.
        let is_host =
            matches!(ip, IpAddr::V4(ip) if matches!(ip.octets(), [.., 1] | [192, 168, 65, _] | [10, 0, 2, 2]));
        (is_served && !is_host && node_ip != *ip && !node_ip.is_loopback())
            .then(|| SocketAddr::new(node_ip, listens_at.port()))
    }

    /// Whether a connection to the other server can be reused for this one.
    pub(super) fn shares_connections_with(&self, other: &Server) -> bool {
        self.address == other.address && self.tls_name == other.tls_name
    }

    /// Connects, and verifies the server's certificate if it uses TLS.
    pub(super) async fn connect(
        &self,
        world: &AnyWorld,
        tls: &Tls,
        authorities: &Authorities,
    ) -> Result<AnyStream, String> {
        let stream = world.network().connect(&self.address).await;
        let stream = stream.map_err(|error| error.to_string())?;
        let Some(name) = &self.tls_name else {
            return Ok(stream);
        };
        let connector = tls.connector(world, authorities).await?;
        let stream = connector.connect(name.clone(), stream).await;
        let stream = stream.map_err(|error| format!("TLS failed: {error}"))?;
        Ok(Box::new(stream))
    }

    /// Sets the path, the `Host` header and the credentials of the endpoint's URL on a request.
    pub(super) fn addressed(&self, request: Request<Bytes>) -> Request<Full<Bytes>> {
        let (mut head, body) = request.into_parts();
        let path = self.uri.path_and_query().cloned();
        head.uri = path.map_or_else(|| Uri::from_static("/"), Uri::from);
        self.write_host(&mut head.headers);
        head.headers.extend(self.headers.clone());
        Request::from_parts(head, Full::new(body))
    }

    fn write_host(&self, headers: &mut HeaderMap) {
        let authority = self.uri.authority().map_or("", |it| it.as_str());
        let (user, host) = match authority.rsplit_once('@') {
            Some((user, host)) => (Some(user), host),
            None => (None, authority),
        };
        if let Ok(host) = HeaderValue::from_str(host) {
            headers.insert(HOST, host);
        }
        let basic = user.map(|user| format!("Basic {}", BASE64.encode(credentials(user))));
        if let Some(Ok(basic)) = basic.map(|basic| HeaderValue::from_str(&basic)) {
            headers.insert(AUTHORIZATION, basic);
        }
    }
}

/// Percent-decodes the part of a URL before its `@` into `user:password` for basic authentication. A `%` that begins no
/// valid escape is kept.
fn credentials(user_info: &str) -> Vec<u8> {
    let mut parts = user_info.split('%');
    let mut decoded = Vec::from(parts.next().unwrap_or_default());
    for part in parts {
        let escape = part.split_at_checked(2).and_then(|(digits, rest)| {
            let byte = u8::from_str_radix(digits, 16).ok()?;
            (!digits.starts_with('+')).then_some((byte, rest))
        });
        let (byte, rest) = escape.unwrap_or((b'%', part));
        decoded.push(byte);
        decoded.extend_from_slice(rest.as_bytes());
    }
    if !user_info.contains(':') {
        decoded.push(b':');
    }
    decoded
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_user_and_password_of_a_url_are_decoded() {
        for (written, sent) in [
            ("user:p%40ss", "user:p@ss"),
            ("a%40b.example:%C3%a9+%2540", "a@b.example:é+%40"),
            ("user:100%%zz%+1%4", "user:100%%zz%+1%4"),
            ("token", "token:"),
        ] {
            assert_eq!(credentials(written), sent.as_bytes(), "{written}");
        }
    }
}
