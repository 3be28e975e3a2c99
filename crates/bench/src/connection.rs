//! A client's persistent connection. After a failure, it reconnects to the next endpoint. The client's own task polls
//! the connection, so a request wakes no other task.

use std::future::Future;
use std::io;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use bytes::Bytes;
use http::header::{AUTHORIZATION, CONTENT_TYPE, HOST};
use http::{HeaderMap, HeaderName, HeaderValue, Method, Request, StatusCode, Uri};
use http_body_util::{BodyExt, Full, Limited};
use hyper::client::conn::http1::{self, SendRequest};
use hyper_util::rt::TokioIo;
use zonemq_keys::AccessKey;
use zonemq_signature::{Scope, Signature, SigningKey, UnixSeconds};

use crate::dial::{Trust, dial};
use crate::endpoint::Endpoint;
use crate::options::{Credentials, Options};
use crate::response_body::{error_code, start_of};

/// How long a client waits for a response: longer than any long poll, and longer than an election.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(40);
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// Room for ten messages of the maximum size, with escapes.
const MAX_RESPONSE_BYTES: usize = 16 << 20;

const TARGET: HeaderName = HeaderName::from_static("x-amz-target");
const DATE: HeaderName = HeaderName::from_static("x-amz-date");

/// An SQS operation, as in the `X-Amz-Target` header, or an SNS operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Action {
    CreateQueue,
    DeleteQueue,
    SendMessage,
    SendMessageBatch,
    ReceiveMessage,
    DeleteMessage,
    DeleteMessageBatch,
    GetQueueAttributes,
    /// Any SNS operation. Its name is in the body, so it needs no header.
    Topics,
}

impl Action {
    fn target(self) -> Option<&'static str> {
        Some(match self {
            Action::CreateQueue => "AmazonSQS.CreateQueue",
            Action::DeleteQueue => "AmazonSQS.DeleteQueue",
            Action::SendMessage => "AmazonSQS.SendMessage",
            Action::SendMessageBatch => "AmazonSQS.SendMessageBatch",
            Action::ReceiveMessage => "AmazonSQS.ReceiveMessage",
            Action::DeleteMessage => "AmazonSQS.DeleteMessage",
            Action::DeleteMessageBatch => "AmazonSQS.DeleteMessageBatch",
            Action::GetQueueAttributes => "AmazonSQS.GetQueueAttributes",
            Action::Topics => return None,
        })
    }
}

/// Why a request failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CallError {
    #[error("{endpoint} cannot be reached ({source})")]
    Unreachable { endpoint: Endpoint, source: io::Error },
    #[error("{endpoint} closed the connection ({source})")]
    BrokenOff { endpoint: Endpoint, source: Box<dyn std::error::Error + Send + Sync> },
    #[error("{endpoint} did not answer within {} s", RESPONSE_TIMEOUT.as_secs())]
    TimedOut { endpoint: Endpoint },
    #[error("{endpoint} refused with {status}: {text}")]
    Refused { endpoint: Endpoint, status: StatusCode, code: String, text: String },
}

impl CallError {
    /// The kind of error, for counting: the SQS error code if there is one.
    pub(crate) fn kind(&self) -> &str {
        match self {
            CallError::Unreachable { .. } => "unreachable",
            CallError::BrokenOff { .. } => "broken off",
            CallError::TimedOut { .. } => "timed out",
            CallError::Refused { code, .. } => code,
        }
    }
}

/// A connection to one of the endpoints.
pub(crate) struct Connection {
    endpoints: Arc<[Endpoint]>,
    trust: Trust,
    current: usize,
    headers: HeaderMap,
    headers_for_topics: HeaderMap,
    /// The signature's credentials and region.
    signs: Option<(AccessKey, String)>,
    signing_key: Option<(Scope, SigningKey)>,
    open: Option<Open>,
}

struct Open {
    sender: SendRequest<Full<Bytes>>,
    driver: Pin<Box<dyn Future<Output = hyper::Result<()>> + Send>>,
}

impl Connection {
    /// Creates a connection that is not open yet.
    pub(crate) fn of_client(options: &Options, client: usize) -> Connection {
        let Credentials { access_key, secret, region } = &options.credentials;
        let key = secret.clone().map(|secret| AccessKey { id: access_key.clone(), secret });
        Connection {
            signs: key.map(|key| (key, region.clone())),
            signing_key: None,
            endpoints: options.endpoints.clone().into(),
            trust: options.trust.clone(),
            current: client % options.endpoints.len().max(1),
            headers: headers(&options.credentials, "sqs", "application/x-amz-json-1.0"),
            headers_for_topics: headers(
                &options.credentials,
                "sns",
                "application/x-www-form-urlencoded; charset=utf-8",
            ),
            open: None,
        }
    }

    /// Opens the connection, if it is not open.
    pub(crate) async fn open(&mut self) -> Result<(), CallError> {
        if self.open.as_ref().is_none_or(|open| open.sender.is_closed()) {
            self.open = None;
            self.open = Some(connect(self.endpoint(), &self.trust).await?);
        }
        Ok(())
    }

    /// Sends a request and returns the body of the response. After an error, the next request uses the next endpoint.
    pub(crate) async fn call(&mut self, action: Action, body: Bytes) -> Result<Bytes, CallError> {
        let answer = match tokio::time::timeout(RESPONSE_TIMEOUT, self.ask(action, body)).await {
            Ok(answer) => answer,
            Err(_) => Err(CallError::TimedOut { endpoint: self.endpoint().clone() }),
        };
        match &answer {
            Ok(_) => {}
            // The request is wrong, so other endpoints would reject it too.
            Err(CallError::Refused { status, .. }) if status.is_client_error() => {}
            Err(_) => {
                self.open = None;
                self.current = (self.current + 1) % self.endpoints.len();
            }
        }
        answer
    }

    fn endpoint(&self) -> &Endpoint {
        &self.endpoints[self.current]
    }

    async fn ask(&mut self, action: Action, body: Bytes) -> Result<Bytes, CallError> {
        self.open().await?;
        let request = self.request(action, body);
        let endpoint = &self.endpoints[self.current];
        let broken_off = |source| CallError::BrokenOff { endpoint: endpoint.clone(), source };
        let Some(Open { sender, driver }) = &mut self.open else {
            // The connection was just opened, so this is never reached.
            return Err(broken_off("the connection is closed".into()));
        };
        let mut exchange = pin!(async {
            let response = sender.send_request(request).await?;
            let status = response.status();
            let body = Limited::new(response.into_body(), MAX_RESPONSE_BYTES);
            Ok((status, body.collect().await?.to_bytes()))
        });
        let exchanged = tokio::select! {
            biased;
            exchanged = &mut exchange => exchanged,
            // If the server closed the connection after its response, the response can still be read. If it closed
            // the connection before, the driver still has the unsent request.
            _ = driver.as_mut() => {
                *driver = Box::pin(std::future::ready(Ok(())));
                exchange.await
            }
        };
        let (status, body) = exchanged.map_err(broken_off)?;
        if status.is_success() {
            return Ok(body);
        }
        let (code, text) = error_code(&body).unwrap_or_else(|| (format!("HTTP {}", status.as_u16()), start_of(&body)));
        Err(CallError::Refused { endpoint: endpoint.clone(), status, code, text })
    }

    fn request(&mut self, action: Action, body: Bytes) -> Request<Full<Bytes>> {
        let endpoint = &self.endpoints[self.current];
        let mut request = Request::new(body);
        *request.method_mut() = Method::POST;
        // The value was parsed from a URI.
        *request.uri_mut() = Uri::try_from(endpoint.path()).unwrap_or_default();
        let headers = request.headers_mut();
        match action.target() {
            Some(target) => {
                headers.clone_from(&self.headers);
                headers.insert(TARGET, HeaderValue::from_static(target));
            }
            None => headers.clone_from(&self.headers_for_topics),
        }
        if let Ok(host) = HeaderValue::from_str(endpoint.authority()) {
            headers.insert(HOST, host);
        }
        if let Some((key, region)) = &self.signs {
            let service = if action.target().is_some() { "sqs" } else { "sns" };
            let since_1970 = SystemTime::now().duration_since(UNIX_EPOCH);
            let now = UnixSeconds(since_1970.unwrap_or_default().as_secs());
            let signature = Signature { key, region, service };
            signature.add_with_cached_key(&mut self.signing_key, &mut request, now);
        }
        request.map(Full::new)
    }
}

async fn connect(endpoint: &Endpoint, trust: &Trust) -> Result<Open, CallError> {
    let unreachable = |source| CallError::Unreachable { endpoint: endpoint.clone(), source };
    let stream = tokio::time::timeout(CONNECT_TIMEOUT, dial(endpoint, trust))
        .await
        .map_err(|_| unreachable(io::ErrorKind::TimedOut.into()))?
        .map_err(unreachable)?;
    let handshake = http1::handshake(TokioIo::new(stream)).await;
    let (sender, driver) =
        handshake.map_err(|source| CallError::BrokenOff { endpoint: endpoint.clone(), source: source.into() })?;
    Ok(Open { sender, driver: Box::pin(driver) })
}

/// Headers of all requests. The signature is a placeholder, which is replaced if requests are signed.
fn headers(credentials: &Credentials, service: &str, content_type: &'static str) -> HeaderMap {
    let Credentials { access_key, region, .. } = credentials;
    let authorization = format!(
        "AWS4-HMAC-SHA256 Credential={access_key}/20260101/{region}/{service}/aws4_request, \
         SignedHeaders=content-type;host;x-amz-date;x-amz-target, Signature={:064}",
        0
    );
    let mut headers = HeaderMap::with_capacity(8);
    headers.insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
    headers.insert(DATE, HeaderValue::from_static("20260101T000000Z"));
    // No header if the key contains invalid characters. The server then reports the problem.
    if let Ok(authorization) = HeaderValue::from_str(&authorization) {
        headers.insert(AUTHORIZATION, authorization);
    }
    headers
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::{TcpListener, TcpStream};

    use super::*;

    /// Answers one request on the next connection, which is returned.
    async fn answer_one(listener: &TcpListener) -> TcpStream {
        let (mut stream, _) = listener.accept().await.unwrap();
        // The head and an empty body come at once.
        assert!(stream.read(&mut [0; 4096]).await.unwrap() > 0);
        let answer = b"HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\n{}";
        stream.write_all(answer).await.unwrap();
        stream
    }

    #[tokio::test]
    async fn idle_connection_closed_by_the_server_is_detected_at_once_and_reopened() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let mut connection = Connection {
            endpoints: Arc::new([format!("http://{address}").parse().unwrap()]),
            trust: Trust::default(),
            current: 0,
            headers: HeaderMap::new(),
            headers_for_topics: HeaderMap::new(),
            signs: None,
            signing_key: None,
            open: None,
        };
        let (first, stream) = tokio::join!(connection.call(Action::SendMessage, Bytes::new()), answer_one(&listener));
        assert_eq!(first.unwrap(), "{}");
        drop(stream);
        // Once this connection is reported, the end of the other one has been reported too.
        let (connected, _accepted) = tokio::join!(TcpStream::connect(address), listener.accept());
        connected.unwrap();
        let call = connection.call(Action::SendMessage, Bytes::new());
        let soon = tokio::time::timeout(RESPONSE_TIMEOUT / 2, call).await;
        let result = soon.expect("no call waits for an answer that cannot come");
        assert_matches!(result, Err(CallError::BrokenOff { .. }));
        let (again, _stream) = tokio::join!(connection.call(Action::SendMessage, Bytes::new()), answer_one(&listener));
        assert_eq!(again.unwrap(), "{}");
    }
}
