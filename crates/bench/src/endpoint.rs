//! The address of a server.

use std::fmt;
use std::str::FromStr;

use http::Uri;

/// The address of a server: `http://HOST:PORT`, or `https://HOST:PORT`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Endpoint {
    speaks_tls: bool,
    /// Host and port in the format of the `Host` header.
    authority: String,
    path: String,
}

/// The text is not a valid address.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("expected an address such as http://127.0.0.1:9324")]
pub struct NotAnEndpoint;

impl Endpoint {
    /// Host and port.
    pub fn authority(&self) -> &str {
        &self.authority
    }

    /// The host without port, and without the brackets of an IPv6 address.
    pub(crate) fn host(&self) -> &str {
        let host = self.authority.rsplit_once(':').map_or("", |(host, _)| host);
        host.trim_start_matches('[').trim_end_matches(']')
    }

    /// Whether the connection uses TLS.
    pub fn speaks_tls(&self) -> bool {
        self.speaks_tls
    }

    /// The path of requests.
    pub fn path(&self) -> &str {
        &self.path
    }
}

impl FromStr for Endpoint {
    type Err = NotAnEndpoint;

    fn from_str(text: &str) -> Result<Self, NotAnEndpoint> {
        let uri: Uri = text.parse().map_err(|_| NotAnEndpoint)?;
        let host = uri.host().filter(|host| !host.is_empty());
        let (Some(host), None) = (host, uri.query()) else {
            return Err(NotAnEndpoint);
        };
        let (speaks_tls, port) = match uri.scheme_str() {
            Some("http") => (false, 80),
            Some("https") => (true, 443),
            _ => return Err(NotAnEndpoint),
        };
        let port = uri.port_u16().unwrap_or(port);
        Ok(Endpoint { speaks_tls, authority: format!("{host}:{port}"), path: uri.path().to_owned() })
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let path = self.path.trim_end_matches('/');
        let scheme = if self.speaks_tls { "https" } else { "http" };
        write!(f, "{scheme}://{}{path}", self.authority)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn endpoint_is_parsed_into_host_port_and_optional_path() {
        let shown = |text: &str| text.parse::<Endpoint>().map(|it| it.to_string());
        let same = "http://127.0.0.1:9324";
        assert_eq!(shown(same), Ok(same.to_owned()));
        assert_eq!(shown("http://127.0.0.1:9324/"), Ok(same.to_owned()));
        let with_port = Ok("http://localhost:80".to_owned());
        assert_eq!(shown("http://localhost"), with_port);
        let ipv6: Endpoint = "http://[::1]:9324/queues".parse().expect("an endpoint");
        assert_eq!((ipv6.authority(), ipv6.path()), ("[::1]:9324", "/queues"));
        assert_eq!((ipv6.host(), ipv6.speaks_tls()), ("::1", false));
        let tls: Endpoint = "https://queues.example".parse().expect("an endpoint");
        assert_eq!((tls.host(), tls.speaks_tls()), ("queues.example", true));
        assert_eq!(tls.to_string(), "https://queues.example:443");
    }

    #[test]
    fn invalid_endpoint_urls_are_rejected() {
        for text in ["ftp://127.0.0.1", "127.0.0.1:9324", "http://", "http://h/?a=b", ""] {
            assert_eq!(text.parse::<Endpoint>(), Err(NotAnEndpoint), "{text}");
        }
    }
}
