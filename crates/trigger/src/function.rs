//! Calls a function over HTTP, and finds out whether its server answers.

use std::error::Error;
use std::fmt;
use std::pin::pin;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use http::header::{CONNECTION, CONTENT_TYPE, SERVER};
use reqwest::Url;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::{oneshot, watch};
use tokio::time::{Instant, timeout};

use crate::event::MAX_PAYLOAD_BYTES;
use crate::memory::{Memory, SMALL_RESPONSE_BYTES};
use crate::remarks;
use crate::response::Response;
use crate::server::{Server, Turn};

/// A server that has answered within this time is not probed.
const SKIP_PROBE_FOR: Duration = Duration::from_millis(500);
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);
/// The forwarded port of a container accepts a connection, and closes it within this time if nothing listens inside.
const FORWARDER_CLOSES_IN: Duration = Duration::from_millis(50);
/// The runtime interface emulator serves only this function.
const EMULATOR_PATH: &str = "/functions/function/invocations";
/// The longest wait for the emulator after a timeout. By default, it ends a call after 300 seconds.
const EMULATOR_ENDS_CALL_IN: Duration = Duration::from_secs(310);
const RECOGNITION_TIMEOUT: Duration = Duration::from_secs(10);
const EMPTY_FROM_SAM: &str = "the call has timed out, because SAM's response is empty. If the handler has no result, as in \
                              .NET, add --returns-nothing, or returns_nothing = true in a queue file";

/// An `http` or `https` URL. It is shown without its user, password and query, which often hold a secret.
#[derive(Clone, PartialEq, Eq)]
pub struct FunctionUrl(Url);

impl FromStr for FunctionUrl {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<FunctionUrl, &'static str> {
        let has_scheme = text.starts_with("http://") || text.starts_with("https://");
        let url = Url::parse(text).ok().filter(|_| has_scheme);
        url.map(FunctionUrl).ok_or("expected a URL such as http://localhost:3002/2015-03-31/functions/NAME/invocations")
    }
}

impl fmt::Display for FunctionUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let query = if self.0.query().is_some() { "?…" } else { "" };
        write!(f, "{}{}{query}", self.origin(), self.0.path())
    }
}

impl fmt::Debug for FunctionUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl FunctionUrl {
    /// The scheme, the host and the port.
    pub fn origin(&self) -> String {
        self.0.origin().ascii_serialization()
    }

    /// The name of the function in a path of the Invoke API, and otherwise the host and the port.
    pub fn function_name(&self) -> String {
        let mut parts = self.0.path().split('/').skip_while(|it| *it != "functions");
        let name = parts.nth(1).filter(|it| !it.is_empty());
        name.map_or_else(|| self.0.authority().rsplit('@').take(1).collect(), str::to_owned)
    }

    /// The same text for all usual spellings of a URL on this machine.
    fn normalized(&self) -> String {
        let host = match self.0.host_str().unwrap_or_default() {
            "127.0.0.1" | "[::1]" | "0.0.0.0" => "localhost",
            host => host,
        };
        let port = self.0.port_or_known_default().unwrap_or_default();
        format!("{host}:{port}{}", self.0.path())
    }
}

/// A call without a response.
#[derive(Debug)]
pub(crate) enum CallError {
    /// There was no connection, so the function has not seen the event.
    NotStarted(String),
    /// The function has crashed, or has taken too long.
    Failed(String),
}

/// The server of a function.
#[derive(Clone, Debug)]
pub(crate) struct Function {
    url: FunctionUrl,
    http: reqwest::Client,
    /// When the server last answered. `None` before the first answer, and after a failure.
    last_answered_at: watch::Sender<Option<Instant>>,
    server: Arc<Server>,
    /// Whether calls must never overlap, because the runtime interface emulator would exit. A user who sets a
    /// concurrency above 1 must have another server.
    takes_turns: bool,
    returns_nothing: bool,
    /// Whether the server is the bridge to another emulator, which zonemq runs itself.
    pub(crate) is_trusted: bool,
    pub(crate) memory: Memory,
}

impl Function {
    pub(crate) fn new(
        url: FunctionUrl,
        concurrency: usize,
        returns_nothing: bool,
        http: reqwest::Client,
        memory: Memory,
    ) -> Function {
        Function {
            server: Server::at(url.normalized()),
            takes_turns: concurrency == 1 && url.0.path().ends_with(EMULATOR_PATH),
            last_answered_at: watch::Sender::new(None),
            returns_nothing,
            is_trusted: false,
            url,
            http,
            memory,
        }
    }

    /// Waits until a call can start. `None` if calls may overlap.
    pub(crate) async fn turn(&self) -> Option<Turn> {
        if self.takes_turns { Some(self.server.clone().turn().await) } else { None }
    }

    pub(crate) async fn call(&self, event: String, limit: Duration, turn: Option<Turn>) -> Result<Response, CallError> {
        let posted = match turn {
            Some(turn) => self.post_in_turn(event, limit, turn).await,
            None => timeout(limit, self.post(event)).await.ok(),
        };
        let posted = posted.unwrap_or_else(|| {
            let seconds = limit.as_secs_f64();
            Err(CallError::Failed(format!("the call timed out after {seconds} s")))
        });
        self.last_answered_at.send_replace(posted.is_ok().then(Instant::now));
        let (response, is_from_werkzeug) = posted?;
        let is_unexpectedly_empty = response.is_empty_success() && !self.returns_nothing;
        if is_unexpectedly_empty && is_from_werkzeug && self.is_sam().await {
            return Err(CallError::Failed(EMPTY_FROM_SAM.to_owned()));
        }
        Ok(response)
    }

    /// Posts an event during a turn. Returns `None` after the `limit`. The call then stays open in a task of its own,
    /// which keeps the turn.
    async fn post_in_turn(
        &self,
        event: String,
        limit: Duration,
        turn: Turn,
    ) -> Option<Result<(Response, bool), CallError>> {
        let function = self.clone();
        let (sender, posted) = oneshot::channel();
        tokio::spawn(async move {
            let mut posting = pin!(function.post(event));
            if let Ok(result) = timeout(limit, &mut posting).await {
                // Fails if the trigger was cancelled.
                let _ = sender.send(result);
            } else {
                turn.mark_overdue();
                drop(sender);
                let _ = timeout(EMULATOR_ENDS_CALL_IN, posting).await;
            }
            drop(turn);
        });
        posted.await.ok()
    }

    /// Asks a server that is built on Werkzeug whether it is SAM's, once. Every Flask application is built on it too.
    async fn is_sam(&self) -> bool {
        if let Some(is_sam) = self.server.is_sam.get() {
            return *is_sam;
        }
        let mut root = self.url.0.clone();
        root.set_path("/");
        root.set_query(None);
        let request = self.http.get(root).header(CONNECTION, "close");
        let Ok(response) = request.timeout(RECOGNITION_TIMEOUT).send().await else {
            // SAM may just have been stopped, together with the container of this call.
            return self.url.0.path().starts_with("/2015-03-31/functions/");
        };
        let error = response.headers().get("x-amzn-errortype");
        let is_sam = response.status() == 404 && error.is_some_and(|it| it == "PathNotFoundLocally");
        *self.server.is_sam.get_or_init(|| is_sam)
    }

    /// Returns the response, and whether its server is built on Werkzeug.
    async fn post(&self, event: String) -> Result<(Response, bool), CallError> {
        let failed = |error: reqwest::Error| {
            if error.is_connect() {
                CallError::NotStarted(self.no_answer(&error))
            } else {
                CallError::Failed(format!("the connection ended without a response: {}", cause(&error)))
            }
        };
        // Each call gets a new connection. On a reused one, a server that has stopped would look like a crash of the
        // function.
        let request = self.http.post(self.url.0.clone()).header(CONNECTION, "close");
        let request = request.header(CONTENT_TYPE, "application/json").body(event);
        let mut response = request.send().await.map_err(failed)?;
        let mut body = Vec::new();
        let mut memory_permit = None;
        while let Some(chunk) = response.chunk().await.map_err(failed)? {
            let bytes = body.len() + chunk.len();
            if bytes > MAX_PAYLOAD_BYTES {
                return Err(CallError::Failed("the response exceeds 6 MB".to_owned()));
            } else if bytes > SMALL_RESPONSE_BYTES && memory_permit.is_none() {
                memory_permit = self.memory.room_for_response().await;
                // Growing by doubling would need up to twice as much.
                body.reserve_exact(MAX_PAYLOAD_BYTES - body.len());
            }
            body.extend_from_slice(&chunk);
        }
        let server = response.headers().get(SERVER);
        let is_from_werkzeug = server.is_some_and(|it| it.as_bytes().starts_with(b"Werkzeug"));
        let remarks = response.headers().get(remarks::HEADER);
        let remarks = remarks.filter(|_| self.is_trusted);
        let remarks = remarks.and_then(|it| serde_json::from_slice(it.as_bytes()).ok());
        let response = Response {
            remarks: remarks.unwrap_or_default(),
            status: response.status().as_u16(),
            has_error_header: response.headers().contains_key("x-amz-function-error"),
            body,
            _room: memory_permit,
        };
        Ok((response, is_from_werkzeug))
    }

    /// Checks whether the server answers, or says why not. It sends no request, which a simple server would take for a
    /// call.
    pub(crate) async fn probe(&self) -> Result<(), String> {
        if self.takes_turns && self.server.is_overdue() {
            return Err(format!(
                "{} still works on a call that timed out: set AWS_LAMBDA_FUNCTION_TIMEOUT for the emulator",
                self.url
            ));
        }
        let last_answered_at = *self.last_answered_at.borrow();
        if last_answered_at.is_some_and(|at| at.elapsed() < SKIP_PROBE_FOR) {
            return Ok(());
        }
        let check_responsive = last_answered_at.is_none() && !self.is_trusted;
        let probed = timeout(PROBE_TIMEOUT, self.connect(check_responsive)).await;
        let probed = probed.unwrap_or_else(|_| Err(std::io::ErrorKind::TimedOut.into()));
        self.last_answered_at.send_replace(probed.is_ok().then(Instant::now));
        probed.map_err(|error| self.no_answer(&error))
    }

    /// Connects to the server. The kernel also accepts connections for a process that is stopped, as in a debugger. So
    /// with `check_responsive`, the server must keep the connection open at first, and react when this side closes it.
    async fn connect(&self, check_responsive: bool) -> std::io::Result<()> {
        let url = &self.url.0;
        let host = url.host_str();
        let port = url.port_or_known_default();
        let address = format!("{}:{}", host.unwrap_or_default(), port.unwrap_or_default());
        let mut stream = TcpStream::connect(address).await?;
        if check_responsive {
            if timeout(FORWARDER_CLOSES_IN, stream.read_u8()).await.is_ok() {
                return Err(std::io::ErrorKind::ConnectionReset.into());
            }
            stream.shutdown().await?;
            // The end of the stream, a reset and an error response all come from a running server.
            let _ = stream.read_u8().await;
        }
        Ok(())
    }

    fn no_answer(&self, error: &dyn Error) -> String {
        format!("{} does not answer: {}", self.url, cause(error))
    }
}

/// The innermost cause. The outer ones repeat the URL, and name layers of the client.
pub(crate) fn cause(mut error: &dyn Error) -> String {
    while let Some(inner) = error.source() {
        error = inner;
    }
    error.to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn url_of_a_function_is_shown_without_its_secrets() {
        let url: FunctionUrl = "http://token:password@app:3002/f?code=1".parse().unwrap();
        assert_eq!(format!("{url} {url:?}"), "http://app:3002/f?… http://app:3002/f?…");
    }

    #[test]
    fn spellings_of_a_local_url_share_one_server() {
        let server = |url: &str| Server::at(url.parse::<FunctionUrl>().unwrap().normalized());
        let first = server("http://localhost:9000/f");
        for (url, is_same) in [
            ("http://127.0.0.1:9000/f", true),
            ("http://[::1]:9000/f", true),
            ("http://localhost:9001/f", false),
            ("http://localhost:9000/g", false),
            ("http://other:9000/f", false),
        ] {
            assert_eq!(Arc::ptr_eq(&first, &server(url)), is_same, "{url}");
        }
    }
}
