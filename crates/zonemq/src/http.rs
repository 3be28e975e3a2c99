//! The HTTP and HTTPS client for requests to nodes. It connects directly, never through a proxy.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use ::http::header::{AUTHORIZATION, CONTENT_TYPE, HOST};
use ::http::{HeaderMap, Method, Request, StatusCode, Uri};
use anyhow::{Context, anyhow, ensure};
use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::client::conn::http1::{self, SendRequest};
use hyper_util::rt::TokioIo;
use percent_encoding::percent_decode_str;
use serde::de::DeserializeOwned;
use zonemq_bench::{Endpoint, Trust, dial};
use zonemq_keys::AccessKey;
use zonemq_node::responses::Status;
use zonemq_signature::{Signature, UnixSeconds};
use zonemq_world::real::RealWorld;
use zonemq_world::{Clock, World};

use crate::failure::Failure;
use crate::files::text_file;

/// A local node responds within milliseconds, and a paused one never.
const TIMEOUT: Duration = Duration::from_millis(500);

/// How requests are sent. By default, they are unsigned, and no CA is trusted.
#[derive(Clone, Debug, Default)]
pub(crate) struct Client {
    trust: Trust,
    key: Option<AccessKey>,
    timeout: Option<Duration>,
    /// The last connection to each node, shared by clones. Commands that poll would otherwise use up the local ports.
    connections: Arc<Mutex<BTreeMap<String, SendRequest<Full<Bytes>>>>>,
}

/// A response with its complete body.
pub(crate) struct Response {
    pub(crate) status: StatusCode,
    pub(crate) headers: HeaderMap,
    pub(crate) text: String,
}

impl Client {
    /// A client that trusts the CA in this file, or else those of this machine, if the endpoint uses TLS.
    pub(crate) fn trusting(endpoint: &str, ca: Option<&Path>) -> Result<Client, Failure> {
        Ok(Client {
            trust: trust(endpoint.parse().ok().as_slice(), ca)?,
            ..Client::default()
        })
    }

    /// Signs requests with the root access key, if there is one.
    pub(crate) fn signing(self, key: Option<AccessKey>) -> Client {
        Client { key, ..self }
    }

    pub(crate) fn with_timeout(&self, timeout: Duration) -> Client {
        Client {
            timeout: Some(timeout),
            ..self.clone()
        }
    }

    pub(crate) async fn get(&self, url: &str) -> anyhow::Result<Response> {
        self.send(Method::GET, url, String::new()).await
    }

    /// The status of the node at an address. It is public, and nodes serve it over plain HTTP even if they require TLS.
    pub(crate) async fn status(&self, api: impl Display) -> anyhow::Result<Status> {
        let url = url(api, "/admin/status");
        self.clone().signing(None).get(&url).await?.json()
    }

    /// Sends a request whose body is JSON or empty, and reads the response.
    pub(crate) async fn send(
        &self,
        method: Method,
        url: &str,
        json: String,
    ) -> anyhow::Result<Response> {
        self.read(Box::pin(self.open(method, url, json))).await
    }

    /// Calls an operation of SQS or SNS, with parameters in the Query protocol.
    pub(crate) async fn call(
        &self,
        url: &str,
        (service, region): (&str, &str),
        form: String,
    ) -> anyhow::Result<Response> {
        let body = (form, "application/x-www-form-urlencoded");
        self.read(Box::pin(self.request(
            Method::POST,
            url,
            body,
            (service, region),
        )))
        .await
    }

    async fn read(
        &self,
        response: impl Future<Output = anyhow::Result<::http::Response<Incoming>>>,
    ) -> anyhow::Result<Response> {
        let exchange = async {
            let (head, body) = response.await?.into_parts();
            Ok(Response {
                status: head.status,
                headers: head.headers,
                text: String::from_utf8_lossy(&body.collect().await?.to_bytes()).into_owned(),
            })
        };
        self.in_time(exchange).await
    }

    async fn in_time<T>(&self, work: impl Future<Output = anyhow::Result<T>>) -> anyhow::Result<T> {
        tokio::time::timeout(self.timeout.unwrap_or(TIMEOUT), work)
            .await
            .map_err(|_| anyhow!("operation timed out"))?
    }

    /// Returns the response before its body has arrived. The timeout applies only to connecting.
    pub(crate) async fn open(
        &self,
        method: Method,
        url: &str,
        json: String,
    ) -> anyhow::Result<::http::Response<Incoming>> {
        self.request(
            method,
            url,
            (json, "application/json"),
            ("zonemq", "cluster"),
        )
        .await
    }

    async fn request(
        &self,
        method: Method,
        url: &str,
        (body, content_type): (String, &str),
        (service, region): (&str, &str),
    ) -> anyhow::Result<::http::Response<Incoming>> {
        let (node, path, credentials) =
            split(url).context("expected a URL such as http://127.0.0.1:9324")?;
        let mut request = Request::builder()
            .method(method)
            .uri(path)
            .header(HOST, node.authority());
        // For a proxy in front of the node. A signature needs the same header.
        if let (Some(credentials), None) = (credentials, &self.key) {
            request = request.header(AUTHORIZATION, credentials);
        }
        if !body.is_empty() {
            request = request.header(CONTENT_TYPE, content_type);
        }
        let mut request = request.body(Bytes::from(body))?;
        if let Some(key) = &self.key {
            let signature = Signature {
                key,
                region,
                service,
            };
            signature.add_to(&mut request, now());
        }
        let connections = || {
            self.connections
                .lock()
                .unwrap_or_else(PoisonError::into_inner)
        };
        let idle = connections().remove(&node.to_string());
        let mut sender = match idle.filter(SendRequest::is_ready) {
            Some(sender) => sender,
            None => self.in_time(self.connect(&node)).await?,
        };
        let response = sender.send_request(request.map(Full::new)).await?;
        connections().insert(node.to_string(), sender);
        Ok(response)
    }

    async fn connect(&self, node: &Endpoint) -> anyhow::Result<SendRequest<Full<Bytes>>> {
        let stream = dial(node, &self.trust).await.map_err(|error| {
            match error.get_ref().and_then(|cause| cause.downcast_ref()) {
                Some(rustls::Error::InvalidCertificate(cause)) => {
                    UntrustedCertificate(cause.clone()).into()
                }
                _ => anyhow::Error::from(error),
            }
        })?;
        let (sender, connection) = http1::handshake(TokioIo::new(stream)).await?;
        // The connection ends after the sender and the last response were dropped.
        tokio::spawn(connection);
        Ok(sender)
    }
}

impl Response {
    /// The body of a successful response.
    pub(crate) fn json<T: DeserializeOwned>(&self) -> anyhow::Result<T> {
        ensure!(
            self.status.is_success(),
            "the node responds with {}",
            self.status
        );
        Ok(serde_json::from_str(&self.text)?)
    }

    /// The body as an error message.
    pub(crate) fn message(&self) -> String {
        self.text.trim().to_owned()
    }
}

/// The client has rejected the certificate of a node.
#[derive(Debug, thiserror::Error)]
#[error(
    "its TLS certificate is not trusted ({0}): check the host name, and name the CA certificate with --ca"
)]
pub(crate) struct UntrustedCertificate(rustls::CertificateError);

/// Describes a request that got no response.
pub(crate) fn no_response(target: &str, error: anyhow::Error) -> anyhow::Error {
    if error.is::<UntrustedCertificate>() {
        return error.context(target.to_owned());
    }
    error.context(format!("{target} does not respond"))
}

/// Explains why a node has refused the operator. To a node in a container, its host is another machine.
pub(crate) fn forbidden(why: &str) -> Failure {
    Failure::Usage(format!(
        "{why} If the node runs in a container, you can run this command there."
    ))
}

/// The plain HTTP URL of a path of a node.
pub(crate) fn url(api: impl Display, path: &str) -> String {
    format!("http://{api}{path}")
}

/// The node in a URL, the path with its query, and the user and password as a header for basic authentication.
fn split(url: &str) -> Option<(Endpoint, String, Option<String>)> {
    let uri: Uri = url.parse().ok()?;
    let authority = uri.authority()?;
    // An invalid port must not count as the default one.
    if authority.port().is_none() && !authority.as_str().ends_with(authority.host()) {
        return None;
    }
    let mut parts = authority.as_str().rsplitn(2, '@');
    let node = format!("{}://{}", uri.scheme()?, parts.next()?);
    let credentials = parts.next().map(|user| {
        let colon = if user.contains(':') { "" } else { ":" };
        let plain: Vec<u8> = percent_decode_str(user).chain(colon.bytes()).collect();
        format!("Basic {}", BASE64_STANDARD.encode(plain))
    });
    let path = uri.path_and_query()?.to_string();
    Some((node.parse().ok()?, path, credentials))
}

/// The trusted CA certificates: those in the given file, or those of this machine.
pub(crate) fn trust(endpoints: &[Endpoint], ca: Option<&Path>) -> Result<Trust, Failure> {
    if !endpoints.iter().any(Endpoint::speaks_tls) {
        return Ok(Trust::default());
    }
    let Some(file) = ca else {
        return Trust::of_this_machine().map_err(|_| {
            Failure::Usage("this machine has no CA certificates: name a file with --ca".to_owned())
        });
    };
    let shown = file.display();
    let text = text_file::read_pem(file, text_file::MAX_BYTES).map_err(|error| error.to_string());
    let trust = text.and_then(|text| Trust::in_pem(&text).map_err(|error| error.to_string()));
    trust.map_err(|why| Failure::Usage(format!("--ca {shown} cannot be used: {why}")))
}

pub(crate) fn now() -> UnixSeconds {
    UnixSeconds(RealWorld::new().clock().now_millis() / 1_000)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn user_and_password_in_a_url_become_basic_authentication() {
        let (node, path, credentials) = split("http://ann:p%40ss@proxy:8080/health").unwrap();
        assert_eq!(node.to_string(), "http://proxy:8080");
        assert_eq!(path, "/health");
        assert_eq!(credentials.unwrap(), "Basic YW5uOnBAc3M=");
    }
}
