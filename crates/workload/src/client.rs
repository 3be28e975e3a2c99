//! An SQS client that uses JSON over HTTP, on a real or simulated network.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::{Request, header};
use http_body_util::{BodyExt, Full};
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper_util::rt::TokioIo;
use parking_lot::RwLock;
use serde_json::{Value, json};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout_at};
use zonemq_keys::AccessKey;
use zonemq_operator::AdminRequest;
use zonemq_signature::{Signature, UnixSeconds};
use zonemq_world::Network;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
/// The pause between two checks whether the node in a client's zone serves again, and their timeout.
const CHECK_PAUSE: Duration = Duration::from_millis(500);
const CHECK_TIMEOUT: Duration = Duration::from_secs(3);

/// Why a call has no result.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CallError {
    /// The call had no effect.
    #[error("{0}")]
    Failed(String),
    /// The call may have taken effect, or may do so later.
    #[error("the result is unknown: {0}")]
    Unknown(String),
}

/// The API of a request.
#[derive(Clone, Copy)]
enum Api<'c> {
    Operation(&'c str),
    /// A path of the operator API.
    Path(&'c str),
    /// SNS, which only accepts forms.
    Topics,
}

/// The credentials with which a client signs requests, if the cluster requires it.
#[derive(Clone)]
pub struct Credentials {
    /// The access key.
    pub key: AccessKey,
    /// The region of the signature.
    pub region: String,
    /// The client's wall clock.
    pub now: fn() -> UnixSeconds,
}

/// Addresses of nodes for clients. Clones share the list, so clients learn about new nodes. It only grows.
#[derive(Clone, Debug)]
pub struct Nodes(Arc<RwLock<Vec<SocketAddr>>>);

impl From<Vec<SocketAddr>> for Nodes {
    fn from(nodes: Vec<SocketAddr>) -> Nodes {
        Nodes(Arc::new(RwLock::new(nodes)))
    }
}

impl Nodes {
    /// Adds a node for all clients.
    pub fn add(&self, node: SocketAddr) {
        let mut nodes = self.0.write();
        nodes.push(node);
    }

    /// The index of the node with this number. Numbers wrap around.
    fn index_of(&self, number: usize) -> usize {
        number % self.0.read().len()
    }

    fn at(&self, index: usize) -> SocketAddr {
        self.0.read()[index]
    }
}

/// A client's connection to the cluster. After a failure, it connects to the next node.
pub struct Client<N: Network> {
    network: N,
    nodes: Nodes,
    /// The index of the current node.
    at: usize,
    /// The index of the *home*, the node with which the client begins.
    home: usize,
    /// Present if the client returns to its home after a failure. The task ends when the home serves again.
    home_check: Option<JoinSet<()>>,
    connection: Option<SendRequest<Full<Bytes>>>,
    credentials: Option<Credentials>,
}

impl<N: Network> Client<N> {
    /// Starts with node number `first`.
    pub fn new(network: N, nodes: impl Into<Nodes>, first: usize, credentials: Option<Credentials>) -> Client<N> {
        let nodes = nodes.into();
        Client {
            credentials,
            network,
            at: nodes.index_of(first),
            home: nodes.index_of(first),
            home_check: None,
            nodes,
            connection: None,
        }
    }

    /// Another client with the same settings, which begins at the first node.
    pub(crate) fn sibling(&self) -> Client<N> {
        let network = self.network.clone();
        let credentials = self.credentials.clone();
        Client::new(network, self.nodes.clone(), self.home, credentials)
    }

    /// Returns to the first node now, and after each failure as soon as that node serves again.
    pub(crate) fn prefer_first_node(&mut self) {
        self.home_check = Some(JoinSet::new());
        if self.at != self.home {
            self.at = self.home;
            self.connection = None;
        }
    }

    /// Checks the first node beside the calls, so that they do not wait for it.
    fn check_home(&mut self) {
        let mut probe = self.sibling();
        let Some(check) = self.home_check.as_mut().filter(|it| it.is_empty()) else {
            return;
        };
        check.spawn(async move {
            // The connection is kept after any response but a server error.
            while probe.connection.is_none() {
                sleep(CHECK_PAUSE).await;
                let deadline = Instant::now() + CHECK_TIMEOUT;
                let _ = probe.attempt(Api::Operation("ListQueues"), &json!({}), deadline).await;
            }
        });
    }

    /// Calls an SQS operation and waits for the result.
    pub async fn call(&mut self, operation: &str, input: &Value, within: Duration) -> Result<Value, CallError> {
        self.exchange(Api::Operation(operation), input, within).await
    }

    /// Advances the queue time and waits for the result.
    pub async fn advance_clock(&mut self, millis: u64, within: Duration) -> Result<Value, CallError> {
        let AdminRequest { path, json, .. } = AdminRequest::advance_clock(millis);
        self.exchange(Api::Path(&path), &json.unwrap_or_default(), within).await
    }

    /// Calls an SNS operation and waits for the result, which is XML.
    pub async fn ask_topics(&mut self, form: &str, within: Duration) -> Result<String, CallError> {
        let form = Value::from(format!("{form}&Version=2010-03-31"));
        let answer = self.exchange(Api::Topics, &form, within).await?;
        Ok(answer.as_str().unwrap_or_default().to_owned())
    }

    async fn exchange(&mut self, api: Api<'_>, input: &Value, within: Duration) -> Result<Value, CallError> {
        if self.home_check.as_mut().is_some_and(|it| it.try_join_next().is_some()) {
            self.prefer_first_node();
        }
        let deadline = Instant::now() + within;
        let result = self.attempt(api, input, deadline).await;
        if let Err(CallError::Unknown(_) | CallError::Failed(_)) = &result
            && self.connection.is_none()
        {
            self.at = self.nodes.index_of(self.at + 1);
            self.check_home();
        }
        result
    }

    async fn attempt(&mut self, api: Api<'_>, input: &Value, deadline: Instant) -> Result<Value, CallError> {
        let mut connection = match self.open_connection().await {
            Some(connection) => connection,
            None => self.connect(deadline).await?,
        };
        let node = self.nodes.at(self.at);
        let request = match api {
            Api::Operation(name) => Request::post("/")
                .header(header::CONTENT_TYPE, "application/x-amz-json-1.0")
                .header("x-amz-target", format!("AmazonSQS.{name}")),
            Api::Path(path) => Request::post(path).header(header::CONTENT_TYPE, "application/json"),
            Api::Topics => Request::post("/").header(header::CONTENT_TYPE, "application/x-www-form-urlencoded"),
        };
        let input = match input {
            Value::String(form) => form.clone(),
            input => input.to_string(),
        };
        let mut request = request
            .header(header::HOST, node.to_string())
            .body(Bytes::from(input))
            .map_err(|error| CallError::Failed(error.to_string()))?;
        if let Some(Credentials { key, region, now }) = &self.credentials {
            let service = if let Api::Topics = api { "sns" } else { "sqs" };
            let signature = Signature { key, region, service };
            signature.add_to(&mut request, now());
        }
        let request = request.map(Full::new);
        // From here on, the node may have received the request.
        let unknown = |error: &dyn std::fmt::Display| CallError::Unknown(error.to_string());
        let exchange = async {
            let response = connection.send_request(request).await.map_err(|e| unknown(&e))?;
            let status = response.status();
            let body = response.into_body().collect().await.map_err(|e| unknown(&e))?;
            Ok((status, body.to_bytes()))
        };
        let (status, body) = match timeout_at(deadline, exchange).await {
            Ok(answer) => answer?,
            Err(elapsed) => return Err(unknown(&elapsed)),
        };
        if status.is_server_error() {
            return Err(CallError::Unknown(String::from_utf8_lossy(&body).into_owned()));
        }
        self.connection = Some(connection);
        if !status.is_success() {
            return Err(CallError::Failed(String::from_utf8_lossy(&body).into_owned()));
        }
        if let Api::Topics = api {
            return Ok(Value::from(String::from_utf8_lossy(&body)));
        }
        serde_json::from_slice(&body).or_else(|error| {
            // Some operations have an empty response.
            if body.is_empty() { Ok(Value::Null) } else { Err(unknown(&error)) }
        })
    }

    /// The connection of the last call, if the node has not closed it. Waits until the connection's task has
    /// read the last response.
    async fn open_connection(&mut self) -> Option<SendRequest<Full<Bytes>>> {
        let mut connection = self.connection.take()?;
        connection.ready().await.ok()?;
        Some(connection)
    }

    async fn connect(&mut self, deadline: Instant) -> Result<SendRequest<Full<Bytes>>, CallError> {
        let failed = |error: &dyn std::fmt::Display| CallError::Failed(error.to_string());
        let deadline = deadline.min(Instant::now() + CONNECT_TIMEOUT);
        let connect = async {
            let node = self.nodes.at(self.at);
            let stream = self.network.connect(&node.into()).await;
            let stream = stream.map_err(|e| failed(&e))?;
            handshake(TokioIo::new(stream)).await.map_err(|e| failed(&e))
        };
        let connected = timeout_at(deadline, connect).await;
        let (sender, connection) = connected.map_err(|e| failed(&e))??;
        tokio::spawn(async move {
            if let Err(error) = connection.await {
                tracing::debug!(%error, "a client's connection ended");
            }
        });
        Ok(sender)
    }
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead, BufReader, Read, Write};
    use std::net::TcpListener;

    use zonemq_world::World;
    use zonemq_world::real::RealWorld;

    use super::*;

    /// A node that answers on one connection until the client disconnects.
    fn node() -> SocketAddr {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let address = listener.local_addr().expect("an address");
        std::thread::spawn(move || {
            let (mut stream, _) = listener.accept().expect("a client");
            let mut reader = BufReader::new(stream.try_clone().expect("a copy"));
            loop {
                let mut length = 0;
                let mut line = String::new();
                while line != "\r\n" {
                    line.clear();
                    if reader.read_line(&mut line).expect("readable") == 0 {
                        return;
                    }
                    if let Some(value) = line.strip_prefix("content-length: ") {
                        length = value.trim().parse().expect("a number");
                    }
                }
                let mut body = vec![0; length];
                reader.read_exact(&mut body).expect("a body");
                let answer = b"HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\n{}";
                stream.write_all(answer).expect("writable");
            }
        });
        address
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn sequential_calls_reuse_one_connection() {
        let mut client = Client::new(RealWorld::new().network().clone(), vec![node()], 0, None);
        let nothing = json!({});
        for _ in 0..5_000 {
            let answer = client.call("ListQueues", &nothing, Duration::from_secs(10));
            assert_eq!(answer.await.as_ref(), Ok(&nothing));
        }
    }
}
