//! Login sessions of the web console.
//!
//! `zonemq console` prints a link with a "pass": a token with an expiry time, authenticated with the cluster key. A browser
//! that opens the link gets another pass as a cookie, with which it counts as the operator for twelve hours. Nodes store
//! nothing about sessions, so a cookie is valid on every node.

use axum::http::header::{COOKIE, HOST, ORIGIN};
use axum::http::{HeaderMap, Method};
use zonemq_keys::{ClusterKey, Passes, TokenPurpose};

use super::request_time::Now;

const COOKIE_NAME: &str = "zonemq-console";
const COOKIE_SECONDS: u64 = 12 * 3_600;

/// Checks login links and cookies against every cluster key, and issues cookies with the first key.
#[derive(Debug)]
pub(crate) struct ConsoleSessions {
    links: Vec<Passes>,
    cookies: Vec<Passes>,
}

impl ConsoleSessions {
    pub(crate) fn new(keys: &[ClusterKey]) -> ConsoleSessions {
        let passes = |purpose| keys.iter().map(|key| Passes::new(key, purpose)).collect();
        ConsoleSessions { links: passes(TokenPurpose::ConsoleLink), cookies: passes(TokenPurpose::Console) }
    }

    /// Returns the `Set-Cookie` value for a browser that presents the pass of a login link, if that pass is valid.
    pub(crate) fn open(&self, link: &str, now: Now) -> Option<String> {
        let is_valid = |now| admits(&self.links, link, now);
        let now = now.when(|now| is_valid(now.0));
        let cookies = self.cookies.first().filter(|_| is_valid(now.0))?;
        let pass = cookies.issue(now.0 + COOKIE_SECONDS);
        Some(format!("{COOKIE_NAME}={pass}; Path=/; Max-Age={COOKIE_SECONDS}; HttpOnly; SameSite=Strict"))
    }

    /// Whether a page of the console made this call, with a valid cookie. The origin is checked too, because pages on other
    /// ports of the same host also send the cookie.
    pub(crate) fn is_call(&self, headers: &HeaderMap, now: Now) -> bool {
        let page = header_text(headers, ORIGIN.as_str()).and_then(|page| page.split_once("://"));
        let is_own_page = page.is_some_and(|(_, host)| header_text(headers, HOST.as_str()) == Some(host));
        is_own_page && self.has_cookie(headers, now)
    }

    /// Whether this is a `GET` with a valid cookie and no `Origin`, as a browser sends when it loads the console. Such a
    /// request changes nothing. Pages of other sites cannot read the response, and their requests are rejected if the
    /// browser marks them in `Sec-Fetch-Site`, unless they are navigations.
    pub(crate) fn is_read(&self, method: &Method, headers: &HeaderMap, now: Now) -> bool {
        let is_navigation = header_text(headers, "sec-fetch-mode") == Some("navigate");
        let site = header_text(headers, "sec-fetch-site");
        let is_allowed_site = is_navigation || matches!(site, None | Some("same-origin" | "none"));
        method == Method::GET && !headers.contains_key(ORIGIN) && is_allowed_site && self.has_cookie(headers, now)
    }

    fn has_cookie(&self, headers: &HeaderMap, now: Now) -> bool {
        let cookies = header_text(headers, COOKIE.as_str()).unwrap_or_default();
        let mut cookies = cookies.split("; ");
        let pass = cookies.find_map(|cookie| cookie.strip_prefix(COOKIE_NAME)?.strip_prefix('='));
        pass.is_some_and(|pass| {
            let is_valid = |now| admits(&self.cookies, pass, now);
            is_valid(now.when(|now| is_valid(now.0)).0)
        })
    }
}

fn admits(passes: &[Passes], pass: &str, now: u64) -> bool {
    passes.iter().any(|passes| passes.admits(pass, now))
}

fn header_text<'h>(headers: &'h HeaderMap, name: &str) -> Option<&'h str> {
    headers.get(name)?.to_str().ok()
}

#[cfg(test)]
mod tests {
    use axum::http::{HeaderName, HeaderValue};
    use zonemq_signature::UnixSeconds;

    use super::*;

    fn headers(pairs: &[(&'static str, &str)]) -> HeaderMap {
        let pairs = pairs.iter().map(|(name, value)| {
            let value = HeaderValue::from_str(value).unwrap();
            (HeaderName::from_static(name), value)
        });
        pairs.collect()
    }

    #[test]
    fn a_session_cookie_is_valid_only_for_pages_of_the_console() {
        let key = ClusterKey::new([1; 32]);
        let sessions = ConsoleSessions::new(std::slice::from_ref(&key));
        let now = Now::from(UnixSeconds(1_000));
        let link = Passes::new(&key, TokenPurpose::ConsoleLink).issue(1_060);
        let cookie = sessions.open(&link, now).unwrap();
        let cookie = cookie.split(';').next().unwrap();
        assert_eq!(sessions.open(&link, Now::from(UnixSeconds(1_061))), None);

        let calls = |origin| {
            let headers = headers(&[("host", "n:1"), ("cookie", cookie), ("origin", origin)]);
            sessions.is_call(&headers, now)
        };
        assert!(calls("http://n:1") && !calls("http://n:2") && !calls("null"));

        let reads = |method: Method, site: (&'static str, &str)| {
            let headers = headers(&[("host", "n:1"), ("cookie", cookie), site]);
            sessions.is_read(&method, &headers, now)
        };
        assert!(reads(Method::GET, ("sec-fetch-site", "same-origin")));
        assert!(reads(Method::GET, ("accept", "text/html")));
        assert!(!reads(Method::GET, ("sec-fetch-site", "same-site")));
        assert!(!reads(Method::GET, ("origin", "http://n:1")));
        assert!(!reads(Method::POST, ("sec-fetch-site", "same-origin")));
    }
}
