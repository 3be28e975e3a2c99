//! The HTTP and HTTPS client for requests to nodes. It uses no proxy and follows no redirect, so a signed request reaches
//! only the address that it names.

use std::error::Error;
use std::fmt::Display;
use std::io;
use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use ::http::header::{CONTENT_TYPE, HOST};
use ::http::{HeaderMap, Method, Request, StatusCode, Uri};
use anyhow::{Context, anyhow, ensure};
use bytes::Bytes;
use reqwest::{Body, ClientBuilder, RequestBuilder, Url, redirect};
use serde::de::DeserializeOwned;
use zonemq_admin::responses::Status;
use zonemq_bench::{Endpoint, Trust};
use zonemq_keys::AccessKey;
use zonemq_signature::{Signature, UnixSeconds};
use zonemq_world::real::RealWorld;
use zonemq_world::{Clock, World};

use crate::failure::Failure;
use crate::files::text_file;

/// The default timeout, which tells whether a node runs: a local one responds within milliseconds, and a paused one
/// never.
const TIMEOUT: Duration = Duration::from_millis(500);
/// The timeout for the node at `--endpoint`, which may be distant or busy, and for which no other node can answer.
const ENDPOINT_TIMEOUT: Duration = Duration::from_secs(6);
/// The timeout for a node that is known to respond, and may need time to compute its response.
const WORK_TIMEOUT: Duration = Duration::from_secs(30);
const JSON: &str = "application/json";
/// The service and the region in the signatures of an operator.
const OPERATOR_SCOPE: (&str, &str) = ("zonemq", "cluster");

/// How requests are sent. By default, they are unsigned, and no CA is trusted.
#[derive(Clone, Debug, Default)]
pub(crate) struct Client {
    trust: Trust,
    key: Option<AccessKey>,
    timeout: Option<Duration>,
    /// The URL that the user has named.
    endpoint: Option<String>,
    /// Added to each timeout, to allow for the latency of the network.
    extra_timeout: Duration,
    /// Connections that are shared by clones. Commands that poll would otherwise use up the local ports.
    pool: Arc<OnceLock<reqwest::Client>>,
}

/// A response with its complete body.
pub(crate) struct Response {
    pub(crate) status: StatusCode,
    pub(crate) headers: HeaderMap,
    pub(crate) text: String,
}

impl Client {
    /// A client that trusts the CA in this file, or else this machine's CAs, if the endpoint uses TLS.
    pub(crate) fn trusting(endpoint: &str, ca: Option<&Path>) -> Result<Client, Failure> {
        Ok(Client { trust: trust(endpoint.parse().ok().as_slice(), ca)?, ..Client::default() })
    }

    /// Like [`Self::trusting`], for the node at `--endpoint`, which gets [`ENDPOINT_TIMEOUT`].
    pub(crate) fn of_endpoint(endpoint: &str, ca: Option<&Path>) -> Result<Client, Failure> {
        Ok(Client { endpoint: Some(format!("{}/", endpoint.trim_end_matches('/'))), ..Client::trusting(endpoint, ca)? })
    }

    /// Gives all nodes more time if the first request to the cluster `took` long.
    pub(crate) fn after_first_request(self, took: Duration) -> Client {
        Client { extra_timeout: 2 * took, ..self }
    }

    fn timeout(&self, url: &str) -> Duration {
        let is_named = self.endpoint.as_ref().is_some_and(|it| url.starts_with(it));
        self.timeout.unwrap_or(if is_named { ENDPOINT_TIMEOUT } else { TIMEOUT }) + self.extra_timeout
    }

    /// Signs requests with the root access key, if there is one.
    pub(crate) fn signing(self, key: Option<AccessKey>) -> Client {
        Client { key, ..self }
    }

    pub(crate) fn with_timeout(&self, timeout: Duration) -> Client {
        Client { timeout: Some(timeout), ..self.clone() }
    }

    /// This client with [`WORK_TIMEOUT`], unless it already has a timeout of its own.
    pub(crate) fn patient(&self) -> Client {
        self.with_timeout(self.timeout.unwrap_or(WORK_TIMEOUT))
    }

    pub(crate) async fn get(&self, url: &str) -> anyhow::Result<Response> {
        self.send(Method::GET, url, String::new()).await
    }

    /// The status of the node at an address. It is public, and nodes serve it over plain HTTP even if they require TLS.
    pub(crate) async fn status(&self, api: impl Display) -> anyhow::Result<Status> {
        let url = url(api, "/admin/status");
        // Even the named node gets the short timeout, because callers ask all nodes and wait for the slowest.
        let client = Client { endpoint: None, key: None, ..self.clone() };
        client.get(&url).await?.json()
    }

    /// Sends a request whose body is JSON or empty, and reads the response.
    pub(crate) async fn send(&self, method: Method, url: &str, json: String) -> anyhow::Result<Response> {
        self.exchange(method, url, (json, JSON), OPERATOR_SCOPE).await
    }

    /// Calls an operation of SQS or SNS, with parameters in the Query protocol.
    pub(crate) async fn call(
        &self,
        url: &str,
        (service, region): (&str, &str),
        form: String,
    ) -> anyhow::Result<Response> {
        let body = (form, "application/x-www-form-urlencoded");
        self.exchange(Method::POST, url, body, (service, region)).await
    }

    /// Returns the response before its body has arrived. The timeout applies only to connecting.
    pub(crate) async fn open(&self, method: Method, url: &str, json: String) -> anyhow::Result<::http::Response<Body>> {
        let timeout = self.timeout(url);
        let http = self.builder()?.connect_timeout(timeout).build()?;
        let request = self.request(&http, method, url, (json, JSON), OPERATOR_SCOPE)?;
        let response = Box::pin(request.send()).await;
        Ok(response.map_err(|error| cause(&error))?.into())
    }

    async fn exchange(
        &self,
        method: Method,
        url: &str,
        body: (String, &str),
        scope: (&str, &str),
    ) -> anyhow::Result<Response> {
        let request = self.request(self.pool()?, method, url, body, scope)?;
        let request = request.timeout(self.timeout(url));
        // Boxed, so that the futures of all commands stay small.
        let exchange = Box::pin(async {
            let response = request.send().await?;
            Ok::<_, reqwest::Error>(Response {
                status: response.status(),
                headers: response.headers().clone(),
                text: String::from_utf8_lossy(&response.bytes().await?).into_owned(),
            })
        });
        exchange.await.map_err(|error| cause(&error))
    }

    pub(crate) fn key(&self) -> Option<&AccessKey> {
        self.key.as_ref()
    }

    /// The underlying client, which neither signs nor has a timeout.
    pub(crate) fn pool(&self) -> anyhow::Result<&reqwest::Client> {
        if let Some(pool) = self.pool.get() {
            return Ok(pool);
        }
        let pool = self.builder()?.build()?;
        Ok(self.pool.get_or_init(|| pool))
    }

    pub(crate) fn builder(&self) -> anyhow::Result<ClientBuilder> {
        let builder = reqwest::Client::builder()
            .tls_backend_preconfigured(self.trust.config()?)
            .no_proxy()
            .redirect(redirect::Policy::none());
        // TCP's own timeouts are off, because each command decides how long a node may be silent.
        #[cfg(target_os = "linux")]
        let builder = builder.tcp_user_timeout(None);
        Ok(builder.tcp_keepalive(None))
    }

    fn request(
        &self,
        http: &reqwest::Client,
        method: Method,
        url: &str,
        (body, content_type): (String, &str),
        (service, region): (&str, &str),
    ) -> anyhow::Result<RequestBuilder> {
        let (url, host, path) = split(url).context("expected a URL such as http://127.0.0.1:9324")?;
        let mut request = Request::builder().method(&method).uri(path).header(HOST, host);
        if !body.is_empty() {
            request = request.header(CONTENT_TYPE, content_type);
        }
        let mut request = request.body(Bytes::from(body))?;
        if let Some(key) = &self.key {
            let signature = Signature { key, region, service };
            signature.add_to(&mut request, now());
        }
        // A user and a password in the URL become basic authentication, for a proxy in front of the node. A signature
        // needs the same header, and replaces it.
        let (head, body) = request.into_parts();
        Ok(http.request(method, url).headers(head.headers).body(body))
    }
}

impl Response {
    /// The body of a successful response.
    pub(crate) fn json<T: DeserializeOwned>(&self) -> anyhow::Result<T> {
        ensure!(self.status.is_success(), "the node responds with {}", self.status);
        Ok(serde_json::from_str(&self.text)?)
    }

    /// The body as an error message.
    pub(crate) fn message(&self) -> String {
        self.text.trim().to_owned()
    }
}

/// The client has rejected the certificate of a node.
#[derive(Debug, thiserror::Error)]
#[error("its TLS certificate is not trusted ({0}): check the host name, and name the CA certificate with --ca")]
pub(crate) struct UntrustedCertificate(rustls::CertificateError);

/// The innermost cause of a failed request. The outer ones only repeat the URL, and name layers of the client.
pub(crate) fn cause(error: &reqwest::Error) -> anyhow::Error {
    if error.is_timeout() {
        return anyhow!("operation timed out");
    }
    let mut cause: &(dyn Error + 'static) = error;
    loop {
        // The `source` of an I/O error skips the error that it wraps.
        let wrapped = cause.downcast_ref().and_then(io::Error::get_ref);
        cause = match (wrapped, cause.source()) {
            (Some(inner), _) => inner,
            (None, Some(inner)) => inner,
            (None, None) => break,
        };
    }
    match cause.downcast_ref() {
        Some(rustls::Error::InvalidCertificate(why)) => UntrustedCertificate(why.clone()).into(),
        _ => anyhow!("{cause}"),
    }
}

/// Describes a request that got no response.
pub(crate) fn no_response(target: &str, error: anyhow::Error) -> anyhow::Error {
    if error.is::<UntrustedCertificate>() {
        return error.context(target.to_owned());
    }
    error.context(format!("{target} does not respond"))
}

/// Explains why a node has refused the operator. A common cause: a node in a container sees its host as another
/// machine.
pub(crate) fn forbidden(why: &str) -> Failure {
    Failure::Usage(format!("{why} If the node runs in a container, you can run this command there."))
}

/// The plain HTTP URL of a path of a node.
pub(crate) fn url(api: impl Display, path: &str) -> String {
    format!("http://{api}{path}")
}

/// A URL with its `Host` header and its path and query. A signature covers these as they are sent, which is normalized.
fn split(text: &str) -> Option<(Url, String, String)> {
    // `Url` would repair mistakes, and take the path of `http:/health` for a host.
    let uri: Uri = text.parse().ok()?;
    uri.authority().filter(|it| !it.as_str().ends_with(':'))?;
    uri.scheme_str().filter(|it| ["http", "https"].contains(it))?;
    let url = Url::parse(text).ok()?;
    let host = format!("{}:{}", url.host_str()?, url.port_or_known_default()?);
    let query = url.query().map(|query| format!("?{query}"));
    let path = format!("{}{}", url.path(), query.unwrap_or_default());
    Some((url, host, path))
}

/// The trusted CA certificates: those in the given file, or those of this machine.
pub(crate) fn trust(endpoints: &[Endpoint], ca: Option<&Path>) -> Result<Trust, Failure> {
    if !endpoints.iter().any(Endpoint::speaks_tls) {
        return Ok(Trust::default());
    }
    let Some(file) = ca else {
        return Trust::of_this_machine()
            .map_err(|_| Failure::usage("this machine has no CA certificates: name a file with --ca"));
    };
    let shown = file.display();
    let text = text_file::read_pem(file, text_file::MAX_BYTES).map_err(|error| error.to_string());
    let trust = text.and_then(|text| Trust::in_pem(&text).map_err(|error| error.to_string()));
    trust.map_err(|why| Failure::Usage(format!("--ca {shown} cannot be used: {why}")))
}

pub(crate) fn now() -> UnixSeconds {
    UnixSeconds(RealWorld::new().clock().now_millis() / 1_000)
}

/// Milliseconds since 1970.
pub(crate) fn now_millis() -> u64 {
    RealWorld::new().clock().now_millis()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn user_and_password_in_a_url_become_basic_authentication() {
        let client = Client::default();
        let (http, url) = (client.pool().unwrap(), "http://ann:p%40ss@proxy/health");
        let request = client.request(http, Method::GET, url, (String::new(), JSON), OPERATOR_SCOPE);
        let request = request.unwrap().build().unwrap();
        assert_eq!(request.url().as_str(), "http://proxy/health");
        assert_eq!(request.headers()[HOST], "proxy:80");
        assert_eq!(request.headers()["authorization"], "Basic YW5uOnBAc3M=");
    }

    #[test]
    fn malformed_urls_are_rejected_instead_of_repaired() {
        for url in ["http:/a", "http:///a", "a:9324", "ftp://a/", "http://a:/", "http://a:99999/"] {
            assert_eq!(split(url), None, "{url}");
        }
    }
}
