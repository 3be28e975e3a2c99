//! Protects queues from requests that web pages of other sites cause (cross-site request forgery).
//!
//! A browser lets any web page send forms and follow links to any address, including this machine. It reports the page's
//! origin in the headers `Origin` and `Sec-Fetch-Site`, which no page can change, so foreign origins can be rejected. A
//! site may also resolve its own name to this machine, so that the browser treats both as one site (DNS rebinding). The
//! `Host` header then still has the site's name, so a browser must use a host name that the node trusts. If the node
//! listens on a loopback address, this applies to every client.

use std::net::IpAddr;

use axum::http::header::{ACCEPT_LANGUAGE, HOST, ORIGIN, REFERER, USER_AGENT};
use axum::http::uri::Authority;
use axum::http::{HeaderMap, HeaderName, Request, Uri};
use zonemq_policy::Subnet;

/// Domains that nobody can register: names for one machine or one network, and those of tools for local SQS
/// development.
const PRIVATE_DOMAINS: [&str; 7] =
    ["localhost", "internal", "local", "test", "home.arpa", "localhost.localstack.cloud", "localhost.floci.io"];

const SEC_FETCH_SITE: HeaderName = HeaderName::from_static("sec-fetch-site");
const SEC_FETCH_MODE: HeaderName = HeaderName::from_static("sec-fetch-mode");
const X_FORWARDED_HOST: HeaderName = HeaderName::from_static("x-forwarded-host");

/// Checks which web pages may call the node.
#[derive(Clone, Debug)]
pub struct OriginCheck {
    /// Additional host names of the node (`--host-name`). Web pages from these hosts may call the node.
    pub host_names: Vec<String>,
    /// The hosts of the node's address in the member list and of `--public-url`, at which browsers may call it too.
    pub announced_names: Vec<String>,
    /// Whether the node listens on a loopback address. Only then does [`Self::check_host`] reject untrusted host names.
    pub is_loopback_only: bool,
    /// Networks with operator access, besides this machine.
    pub admin_from: Vec<Subnet>,
}

/// Why a request is rejected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum OriginError {
    /// The request has several `Host` headers.
    #[error("the request names more than one host")]
    SeveralHosts,
    /// A server on a loopback address was called by this untrusted name.
    #[error(
        "this node serves only its own machine, and {0} may be the name of another web site. If it is a name of this \
         node, start the node with --host-name {0}"
    )]
    Host(String),
    /// A browser has used this untrusted name.
    #[error(
        "{0} may be the name of another web site, so browsers cannot use it. If it is a name of this cluster, start the \
         nodes with --host-name {0}"
    )]
    BrowserHost(String),
    /// A page of another site has caused the request.
    #[error(
        "requests from web pages of other sites are rejected. If the page is yours, start the node with --host-name \
         and the host of the page, or open the page at http://localhost"
    )]
    Page,
    /// A browser does not say which page has caused the request.
    #[error(
        "this request of a browser may come from a link or an image on another site. Use POST, call the node at \
         http://localhost, or use another client, such as curl"
    )]
    UnknownPage,
}

impl OriginCheck {
    /// Creates the check for a regional router that listens on `address`. A router grants no network operator access.
    pub fn of_router(address: IpAddr, host_names: Vec<String>) -> OriginCheck {
        OriginCheck {
            host_names,
            announced_names: Vec::new(),
            is_loopback_only: address.is_loopback(),
            admin_from: Vec::new(),
        }
    }

    /// Whether the request comes from a network with operator access, and uses a host name that cannot belong to
    /// another site.
    pub(crate) fn allows_operator(&self, caller: IpAddr, uri: &Uri, headers: &HeaderMap) -> bool {
        let is_admin_network = self.admin_from.iter().any(|subnet| subnet.contains(caller));
        let host = headers.get(HOST).and_then(|host| host.to_str().ok());
        let authorities = [host, uri.authority().map(Authority::as_str)];
        let mut authorities = authorities.into_iter().flatten().peekable();
        is_admin_network && authorities.peek().is_some() && authorities.all(|host| self.is_trusted(host))
    }

    /// Rejects requests with several `Host` headers and, on a loopback address, those whose host may belong to another
    /// site. Returns the `Host` header.
    pub(crate) fn check_host<'r>(&self, uri: &Uri, headers: &'r HeaderMap) -> Result<Option<&'r str>, OriginError> {
        let mut hosts = headers.get_all(HOST).iter();
        let host = hosts.next().map(|host| host.to_str().unwrap_or_default());
        if hosts.next().is_some() {
            return Err(OriginError::SeveralHosts);
        }
        let authorities = [host, uri.authority().map(Authority::as_str)];
        let mut authorities = authorities.into_iter().flatten();
        if self.is_loopback_only
            && let Some(host) = authorities.find(|host| !self.is_trusted(host))
        {
            return Err(OriginError::Host(host_of(host).to_owned()));
        }
        Ok(host)
    }

    /// Rejects a browser's request for a host that may belong to another site, whose page could read the response.
    pub(crate) fn check_browser<B>(&self, request: &Request<B>) -> Result<(), OriginError> {
        let headers = request.headers();
        let signs = BrowserSigns::of(request);
        if !signs.names_page && !signs.may_be_script {
            return Ok(());
        }
        let is_announced = |name: &str| {
            let mut names = self.announced_names.iter();
            names.any(|it| it.eq_ignore_ascii_case(name))
        };
        // A proxy may have moved the name that the browser has used to another header.
        let hosts = headers.get_all(HOST).iter();
        let hosts = hosts.chain(headers.get_all(X_FORWARDED_HOST));
        let foreign = hosts
            .flat_map(|hosts| hosts.to_str().unwrap_or_default().split(','))
            .map(str::trim)
            .chain(request.uri().authority().map(Authority::as_str))
            .find(|host| !self.is_trusted(host) && !is_announced(host_of(host)));
        foreign.map_or(Ok(()), |host| Err(OriginError::BrowserHost(host_of(host).to_owned())))
    }

    /// Rejects requests from pages of other sites. Such a page shows in `Origin` or `Sec-Fetch-Site`, which clients other
    /// than browsers do not send. Includes [`Self::check_host`].
    pub(crate) fn check(&self, uri: &Uri, headers: &HeaderMap) -> Result<(), OriginError> {
        let host = self.check_host(uri, headers)?;
        let is_own_page = |origin: &str| {
            let site = origin.split_once("://").map_or("", |(_, site)| site);
            Some(site) == host || is_this_machine(host_of(site)) || self.is_configured(host_of(site))
        };
        let origin = headers.get(ORIGIN);
        match origin.map(|origin| origin.to_str().unwrap_or_default()) {
            Some(origin) if is_own_page(origin) => Ok(()),
            Some(_) => Err(OriginError::Page),
            None if headers.get(SEC_FETCH_SITE).is_some_and(|site| site == "cross-site") => Err(OriginError::Page),
            None => Ok(()),
        }
    }

    /// Whether the host of `authority` cannot belong to another site: it is an IP address, a private name, or configured.
    fn is_trusted(&self, authority: &str) -> bool {
        let name = host_of(authority);
        name.parse::<IpAddr>().is_ok() || is_private(name) || self.is_configured(name)
    }

    fn is_configured(&self, name: &str) -> bool {
        self.host_names.iter().any(|own| own.eq_ignore_ascii_case(name))
    }
}

/// The ways in which a web page may have caused a request, according to its headers.
struct BrowserSigns {
    /// The browser says which site the page belongs to.
    names_page: bool,
    /// A link or an image, for which browsers name no page over plain HTTP to a host other than localhost. They send
    /// `Mozilla/` in `User-Agent` together with `Accept-Language`, which other clients that call themselves Mozilla, such as
    /// PowerShell, do not send.
    may_be_link: bool,
    /// A script's GET to its own site, which has no `Origin`, and over plain HTTP no `Sec-Fetch-Site`. Some browsers
    /// also let a script replace `User-Agent`. The only remaining sign is `Accept-Language`, which a script can change,
    /// but not remove. The `fetch` of Node.js sends that header too, but together with `Sec-Fetch-Mode`, which a script
    /// cannot set.
    may_be_script: bool,
}

impl BrowserSigns {
    fn of<B>(request: &Request<B>) -> BrowserSigns {
        let has_header = |name| request.headers().contains_key(name);
        let is_mozilla = || request.headers().get(USER_AGENT).is_some_and(|it| it.as_bytes().starts_with(b"Mozilla/"));
        let has_language = has_header(ACCEPT_LANGUAGE);
        BrowserSigns {
            names_page: has_header(ORIGIN) || has_header(SEC_FETCH_SITE),
            may_be_link: has_language && is_mozilla(),
            may_be_script: has_language && !has_header(SEC_FETCH_MODE) && (request.method().is_safe() || is_mozilla()),
        }
    }
}

/// Rejects a browser's request that does not say which page has caused it.
pub(crate) fn check_page_is_named<B>(request: &Request<B>) -> Result<(), OriginError> {
    let signs = BrowserSigns::of(request);
    if signs.may_be_link && !signs.names_page { Err(OriginError::UnknownPage) } else { Ok(()) }
}

/// Returns the request's headers, with `Origin` filled in from `Referer` for a cross-site request. For an image or a link,
/// a browser names the page only in `Referer`. A page can omit that header, but cannot name another site in it.
pub(crate) fn with_origin_of_page<B>(head: &Request<B>) -> HeaderMap {
    let mut headers = head.headers().clone();
    let page = || {
        headers.get(SEC_FETCH_SITE).filter(|it| *it == "cross-site")?;
        let page: Uri = headers.get(REFERER)?.to_str().ok()?.parse().ok()?;
        format!("{}://{}", page.scheme()?, page.authority()?).parse().ok()
    };
    if let Some(origin) = page() {
        headers.entry(ORIGIN).or_insert(origin);
    }
    headers
}

/// The host of `host:port`, without the brackets of an IPv6 address.
fn host_of(authority: &str) -> &str {
    match authority.strip_prefix('[') {
        Some(address) => address.split(']').next().unwrap_or_default(),
        None => authority.split(':').next().unwrap_or_default(),
    }
}

/// Whether a host is a loopback address, `localhost`, or a name below `localhost`.
pub fn is_this_machine(name: &str) -> bool {
    let address = name.parse::<IpAddr>();
    address.is_ok_and(|address| address.is_loopback()) || is_in_domain(name, "localhost")
}

/// Whether no web site can register this name: it has no dot, or is in one of the [`PRIVATE_DOMAINS`].
fn is_private(name: &str) -> bool {
    !name.contains('.') || PRIVATE_DOMAINS.iter().any(|domain| is_in_domain(name, domain))
}

fn is_in_domain(name: &str, domain: &str) -> bool {
    let Some(domain_start) = name.len().checked_sub(domain.len()) else {
        return false;
    };
    let prefix = name.get(..domain_start);
    let suffix = name.get(domain_start..);
    suffix.is_some_and(|suffix| suffix.eq_ignore_ascii_case(domain))
        && prefix.is_some_and(|prefix| prefix.is_empty() || prefix.ends_with('.'))
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use axum::http::HeaderName;

    use super::*;

    fn origin_check(api: &str) -> OriginCheck {
        let api: IpAddr = api.parse().unwrap();
        OriginCheck {
            host_names: vec!["sqs.example.com".to_owned()],
            announced_names: vec!["n1.example.com".to_owned()],
            is_loopback_only: api.is_loopback(),
            admin_from: vec!["10.0.0.0/8".parse().unwrap()],
        }
    }

    #[test]
    fn operator_access_requires_a_configured_network_and_a_trusted_host_name() {
        let allows_operator = |caller: &str, host: &str| {
            let headers = HeaderMap::from_iter([(HOST, host.parse().unwrap())]);
            origin_check("0.0.0.0").allows_operator(caller.parse().unwrap(), &Uri::from_static("/"), &headers)
        };
        for host in ["10.0.0.7:9324", "zonemq-1:9324", "sqs.example.com"] {
            assert!(allows_operator("10.0.0.9", host), "{host}");
            assert!(!allows_operator("192.168.0.9", host), "{host}");
        }
        assert!(!allows_operator("10.0.0.9", "evil.example"));
        let nameless = origin_check("0.0.0.0").allows_operator(
            "10.0.0.9".parse().unwrap(),
            &Uri::from_static("/"),
            &HeaderMap::new(),
        );
        assert!(!nameless, "a host must be named");
    }

    fn check(api: &str, headers: &[(&'static str, &str)]) -> Result<(), OriginError> {
        let origin_check = origin_check(api);
        let headers = headers.iter().map(|(name, value)| (HeaderName::from_static(name), value.parse().unwrap()));
        origin_check.check(&Uri::from_static("/"), &headers.collect())
    }

    #[test]
    fn a_node_on_a_loopback_address_accepts_only_trusted_host_names() {
        for host in [
            "127.0.0.1:9324",
            "[::1]:9324",
            "10.0.0.7",
            "localhost",
            "LOCALHOST:9324",
            "sqs.us-east-1.localhost",
            "host.docker.internal:9324",
            "zonemq",
            "sqs.us-east-1.localhost.localstack.cloud:4566",
            "localhost.floci.io:4566",
            "sqs.example.com",
            "SQS.example.com:80",
        ] {
            assert_eq!(check("127.0.0.1", &[("host", host)]), Ok(()), "{host}");
        }
        for host in [
            "evil.example",
            "localhost.evil.example:9324",
            "evillocalhost.example",
            "notsqs.example.com",
            "127.0.0.1.evil.example",
        ] {
            let refused = check("127.0.0.1", &[("host", host)]);
            assert_matches!(refused, Err(OriginError::Host(_)), "{host}");
            assert_eq!(check("10.0.0.1", &[("host", host)]), Ok(()), "{host}");
        }
        assert_eq!(check("127.0.0.1", &[]), Ok(()));
        let two = [("host", "localhost"), ("host", "evil.example")];
        assert_eq!(check("10.0.0.1", &two), Err(OriginError::SeveralHosts));
    }

    #[test]
    fn browsers_need_a_trusted_host_name_and_other_clients_do_not() {
        let is_allowed = |method: &str, host: &str, headers: &[(&str, &str)]| {
            let request = Request::builder().method(method).header(HOST, host);
            let request = headers.iter().fold(request, |all, it| all.header(it.0, it.1));
            let checked = origin_check("0.0.0.0").check_browser(&request.body(()).unwrap());
            checked.is_ok()
        };
        let mozilla = ("user-agent", "Mozilla/5.0");
        let language = ("accept-language", "en");
        for (method, headers) in [
            ("POST", &[("origin", "http://site.example:9324")][..]),
            ("GET", &[("sec-fetch-site", "same-origin")]),
            ("GET", &[mozilla, language]),
            ("GET", &[("user-agent", "Boto3"), ("accept-language", "")]),
        ] {
            assert!(!is_allowed(method, "site.example:9324", headers), "{headers:?}");
            for host in ["10.0.0.1:9324", "[fd00::1]", "zonemq", "sqs.example.com", "n1.example.com:1"] {
                assert!(is_allowed(method, host, headers), "{host} {headers:?}");
            }
        }
        let proxied = [language, ("x-forwarded-host", "localhost, site.example")];
        assert!(!is_allowed("GET", "127.0.0.1", &proxied));
        for (client, method, headers) in [
            ("curl", "GET", &[][..]),
            ("PowerShell", "GET", &[mozilla]),
            ("Node.js", "GET", &[language, ("sec-fetch-mode", "cors")]),
            ("Swift", "POST", &[language]),
        ] {
            assert!(is_allowed(method, "site.example", headers), "{client}");
        }
    }

    #[test]
    fn cross_origin_requests_are_rejected_on_every_address() {
        let strange = [
            ("origin", "https://evil.example"),
            ("origin", "http://localhost.evil.example:9324"),
            ("origin", "http://10.6.6.6"),
            ("origin", "null"),
            ("sec-fetch-site", "cross-site"),
        ];
        let own = [
            ("origin", "http://localhost:3000"),
            ("origin", "http://127.0.0.1:9324"),
            ("origin", "https://sqs.example.com"),
            ("sec-fetch-site", "same-site"),
            ("sec-fetch-site", "none"),
        ];
        for api in ["127.0.0.1", "10.0.0.1"] {
            for header in strange {
                let refused = check(api, &[("host", "10.0.0.1:9324"), header]);
                assert_eq!(refused, Err(OriginError::Page), "{header:?}");
            }
            for header in own {
                let taken = check(api, &[("host", "10.0.0.1:9324"), header]);
                assert_eq!(taken, Ok(()), "{header:?}");
            }
        }
        let itself = [("host", "10.0.0.1:9324"), ("origin", "http://10.0.0.1:9324")];
        assert_eq!(check("10.0.0.1", &itself), Ok(()));
    }
}
