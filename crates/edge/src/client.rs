//! HTTP client of the node. Connections can be reused.

use axum::http::{Method, Request, Response, StatusCode, header};
use bytes::Bytes;
use futures_util::FutureExt;
use http_body_util::{BodyExt, Collected, Full, Limited};
use hyper::body::Incoming;
use hyper::client::conn::http1::{self, Builder, SendRequest};
use hyper_util::rt::TokioIo;
use zonemq_world::{Address, AnyStream, AnyWorld, Network, World};

/// The maximum size of a response body in [`send_request`]. Real responses are far smaller.
const MAX_RESPONSE_BYTES: usize = 8 << 20;
/// The limit of the read buffer, which an idle connection keeps. hyper's own limit is 400 kB.
const MAX_BUFFER_BYTES: usize = 64 << 10;

/// A request with JSON to one of a node's own paths. Fails if the path is invalid.
pub fn json_request(api: &Address, method: Method, path: &str, body: Bytes) -> Result<Request<Bytes>, String> {
    Request::builder()
        .method(method)
        .uri(path)
        .header(header::HOST, api.to_string())
        .header(header::CONTENT_TYPE, "application/json")
        .body(body)
        .map_err(|error| error.to_string())
}

/// Sends a request on a new connection, and reads the response. Redirects are not followed.
pub async fn send_request(
    world: &AnyWorld,
    server: &Address,
    request: Request<Full<Bytes>>,
) -> Result<(StatusCode, Bytes), String> {
    let stream = world.network().connect(server).await;
    let stream = stream.map_err(|error| error.to_string())?;
    let mut connection = Connection::open(stream).await?;
    let answer = connection.send(request).await?;
    let status = answer.status();
    let body = connection.read(answer.into_body(), MAX_RESPONSE_BYTES).await;
    Ok((status, body?))
}

/// An HTTP connection to a server.
pub struct Connection {
    sender: SendRequest<Full<Bytes>>,
    /// hyper's connection future, which does the I/O. It is not spawned, but polled while a request is in progress. `None`
    /// once the connection is closed.
    driver: Option<Driver>,
}

type Driver = http1::Connection<TokioIo<AnyStream>, Full<Bytes>>;

impl Connection {
    /// Begins HTTP/1.1 on a connected stream.
    pub async fn open(stream: AnyStream) -> Result<Connection, String> {
        let mut builder = Builder::new();
        let opening = builder.max_buf_size(MAX_BUFFER_BYTES).handshake(TokioIo::new(stream));
        let opened = opening.await;
        let (sender, driver) = opened.map_err(|error| error.to_string())?;
        let driver = Some(driver);
        Ok(Connection { sender, driver })
    }

    /// Whether the connection can be reused, as far as this side knows.
    pub fn is_open(&mut self) -> bool {
        let is_closed = |driver: &mut Driver| driver.now_or_never().is_some();
        if self.driver.as_mut().is_some_and(is_closed) {
            self.driver = None;
        }
        self.driver.is_some()
    }

    /// Sends a request, and waits for the response headers.
    pub async fn send(&mut self, request: Request<Full<Bytes>>) -> Result<Response<Incoming>, String> {
        let sender = &mut self.sender;
        let answer = async {
            sender.ready().await?;
            sender.send_request(request).await
        };
        let answer = drive_until(&mut self.driver, answer).await;
        answer.map_err(|error| error.to_string())
    }

    /// Reads a response body of up to `max_bytes` bytes. The body must be read to its end before the next request is sent.
    pub async fn read(&mut self, body: Incoming, max_bytes: usize) -> Result<Bytes, String> {
        let body = Limited::new(body, max_bytes).collect();
        let body = drive_until(&mut self.driver, body).await;
        body.map(Collected::to_bytes).map_err(|error| error.to_string())
    }

    /// Reads the next part of a response body; `None` at its end.
    pub async fn read_part(&mut self, body: &mut Incoming) -> Option<Result<Bytes, String>> {
        let frame = drive_until(&mut self.driver, body.frame()).await?;
        let part = frame.map(|frame| frame.into_data().unwrap_or_default());
        Some(part.map_err(|error| error.to_string()))
    }
}

/// Awaits `wanted` while polling `driver`, which does the I/O that `wanted` depends on.
async fn drive_until<T>(driver: &mut Option<Driver>, wanted: impl Future<Output = T>) -> T {
    tokio::pin!(wanted);
    if let Some(running) = driver.as_mut() {
        tokio::select! {
            done = &mut wanted => return done,
            // If the connection has failed, `wanted` reports the error.
            _ = running => *driver = None,
        }
    }
    wanted.await
}
