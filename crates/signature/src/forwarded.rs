//! Candidates for the host and path that a client has signed, for requests that a proxy has changed.
//!
//! The original values come from the proxy's headers and from the service's public URL. The signature is fully
//! verified for each combination.

use http::header::HOST;
use http::{HeaderMap, Request, Uri};

/// The maximum number of combinations that are tried, which is more than proxies produce in practice.
pub(crate) const MAX_COMBINATIONS: usize = 24;

/// A host and a path that the client may have used.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ClientUrl {
    pub(crate) host: String,
    pub(crate) path: String,
}

/// All combinations of hosts and paths, except for the combination with which the request has arrived.
pub(crate) fn candidate_urls<B>(request: &Request<B>, public_url: Option<&str>) -> Vec<ClientUrl> {
    let public_url = public_url.and_then(|url| url.parse::<Uri>().ok());
    let received_url = ClientUrl {
        host: header_text(request.headers(), HOST.as_str()).to_owned(),
        path: request.uri().path().to_owned(),
    };
    let hosts = hosts(request.headers(), public_url.as_ref());
    let paths = paths(request, public_url.as_ref());
    let combined =
        paths.iter().flat_map(|path| hosts.iter().map(|host| ClientUrl { host: host.clone(), path: path.clone() }));
    let others = combined.filter(|url| *url != received_url);
    others.take(MAX_COMBINATIONS).collect()
}

/// The known names of the service, each with and without its port.
fn hosts(headers: &HeaderMap, public_url: Option<&Uri>) -> Vec<String> {
    let public = public_url.and_then(Uri::authority);
    let scheme = public_url.and_then(Uri::scheme_str);
    let is_tls = scheme == Some("https") || first_value(headers, "x-forwarded-proto") == "https";
    let default_port = if is_tls { "443" } else { "80" };
    let ports = [first_value(headers, "x-forwarded-port"), default_port];
    let host_names = [
        first_value(headers, "x-forwarded-host"),
        header_text(headers, HOST.as_str()),
        public.map_or("", |public| public.as_str()),
    ];
    let mut hosts = Vec::new();
    for name in host_names.into_iter().filter(|name| !name.is_empty()) {
        let bare_host = without_port(name);
        let with_ports = ports.iter().filter(|port| !port.is_empty());
        let with_ports = with_ports.map(|port| format!("{bare_host}:{port}"));
        let all = [name.to_owned(), bare_host.to_owned()].into_iter();
        for host in all.chain(with_ports) {
            if !hosts.contains(&host) {
                hosts.push(host);
            }
        }
    }
    hosts
}

/// The path of the request, and the same path after each prefix that a proxy may have removed.
fn paths<B>(request: &Request<B>, public_url: Option<&Uri>) -> Vec<String> {
    let path = request.uri().path();
    let mut paths = vec![path.to_owned()];
    // A queue's path is `/ACCOUNT/NAME`. A shorter path gets no prefix, which would be read as the account.
    if path != "/" && path.matches('/').count() < 2 {
        return paths;
    }
    let forwarded_prefix = first_value(request.headers(), "x-forwarded-prefix");
    for prefix in [forwarded_prefix, public_url.map_or("", Uri::path)] {
        let prefix = prefix.trim_end_matches('/');
        if !prefix.starts_with('/') {
            continue;
        }
        let full_path = format!("{prefix}{path}");
        let folder = (path == "/").then(|| prefix.to_owned());
        for path in [Some(full_path), folder].into_iter().flatten() {
            if !paths.contains(&path) {
                paths.push(path);
            }
        }
    }
    paths
}

/// The first value of a comma-separated header, which the proxy nearest to the client has set.
fn first_value<'h>(headers: &'h HeaderMap, name: &str) -> &'h str {
    let all = header_text(headers, name);
    all.split(',').next().unwrap_or_default().trim()
}

fn header_text<'h>(headers: &'h HeaderMap, name: &str) -> &'h str {
    let value = headers.get(name).and_then(|value| value.to_str().ok());
    value.unwrap_or_default()
}

/// Removes the port: `[::1]:80` becomes `[::1]`.
fn without_port(host: &str) -> &str {
    match host.rsplit_once(':') {
        Some((name, port)) if port.bytes().all(|byte| byte.is_ascii_digit()) => name,
        _ => host,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn called_at(path: &str, headers: &[(&str, &str)], public_url: Option<&str>) -> Vec<(String, String)> {
        let request = headers.iter().fold(Request::post(path), |request, it| request.header(it.0, it.1));
        let request = request.body(()).expect("a request");
        let candidate_urls = candidate_urls(&request, public_url).into_iter();
        candidate_urls.map(|it| (it.host, it.path)).collect()
    }

    #[test]
    fn number_of_host_and_path_candidates_behind_a_proxy_is_limited() {
        let long = "a,".repeat(1_000);
        let headers = [
            ("host", "inner:9324"),
            ("x-forwarded-host", "outer:8443"),
            ("x-forwarded-port", "9443"),
            ("x-forwarded-prefix", "/a/b"),
            ("x-forwarded-proto", &long),
        ];
        let forms = called_at("/", &headers, Some("https://public.example:1/sqs"));
        assert_eq!(forms.len(), MAX_COMBINATIONS);
        assert_eq!(called_at("/", &[], None), []);
    }

    #[test]
    fn ipv6_addresses_in_forwarded_hosts_are_parsed_correctly() {
        for (host, bare_host) in [("[::1]", "[::1]"), ("[::1]:80", "[::1]"), ("a:80", "a"), ("a", "a")] {
            assert_eq!(without_port(host), bare_host);
        }
    }

    #[test]
    fn forwarded_path_prefix_cannot_change_the_account() {
        let headers = [("host", "h"), ("x-forwarded-prefix", "/111111111111")];
        let paths = called_at("/orders", &headers, None);
        assert!(paths.iter().all(|(_, path)| path == "/orders"), "{paths:?}");
    }
}
