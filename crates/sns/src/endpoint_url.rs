//! URLs of subscribed HTTP endpoints: parsing, and hiding their passwords.

use http::Uri;
use zonemq_queue::topics::endpoint::Scheme;

/// Maximum length of a URL.
pub(crate) const URL_BYTES: usize = 2_048;

const fn default_port(scheme: Scheme) -> u16 {
    match scheme {
        Scheme::Http => 80,
        Scheme::Https => 443,
    }
}

/// The parts of a URL that are needed to connect.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EndpointUrl {
    /// HTTP or HTTPS.
    pub scheme: Scheme,
    /// The host as written in the URL.
    pub host: String,
    /// The port in the URL, or the default port of the scheme.
    pub port: u16,
}

impl EndpointUrl {
    /// Parses a URL with the scheme `http` or `https`.
    pub fn parse(url: &str) -> Option<EndpointUrl> {
        let uri: Uri = url.parse().ok()?;
        let scheme = Scheme::of(url).filter(|_| url.len() <= URL_BYTES)?;
        let authority = uri.authority()?.as_str();
        let host_and_port = authority.rsplit_once('@').map_or(authority, |(_, it)| it);
        let host = uri.host()?;
        let port = match host_and_port.strip_prefix(host)? {
            "" => default_port(scheme),
            port => port.strip_prefix(':')?.parse().ok().filter(|port| *port > 0)?,
        };
        let host = host.to_owned();
        Some(EndpointUrl { scheme, host, port })
    }
}

/// The URL as the responses of SNS show it: only its password is masked.
pub(crate) fn without_password(url: &str) -> String {
    let authority = url.split_once("://").and_then(|(_, rest)| rest.split(['/', '?', '#']).next());
    let user = authority.and_then(|authority| Some(authority.rsplit_once('@')?.0));
    match user.and_then(|user| user.split_once(':')) {
        Some((_, password)) => url.replacen(&format!(":{password}@"), ":****@", 1),
        None => url.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn urls_are_parsed_or_rejected() {
        let port = |url| {
            let EndpointUrl { scheme, host, port } = EndpointUrl::parse(url)?;
            Some(format!("{} {host} {port}", scheme.as_str()))
        };
        for (url, expected) in [
            ("http://a.example/x?y=z", "http a.example 80"),
            ("http://user:secret@127.0.0.1:8080", "http 127.0.0.1 8080"),
            ("https://[::1]:8080/", "https [::1] 8080"),
            ("https://a.example", "https a.example 443"),
        ] {
            assert_eq!(port(url).as_deref(), Some(expected));
        }
        for wrong in ["ftp://a/", "http://a:99999/", "http://a:0/", "http://a:/", "/x", ""] {
            assert_eq!(port(wrong), None, "{wrong}");
        }
    }

    #[test]
    fn passwords_are_masked() {
        let shown = without_password("http://user:se:cret@a.example/x:y@z");
        assert_eq!(shown, "http://user:****@a.example/x:y@z");
        assert_eq!(without_password("http://a.example/"), "http://a.example/");
    }
}
