//! The pool of connections to the emulator of other AWS services. For a server in Python, a new connection costs more
//! than most calls.

use std::time::Duration;

use axum::BoxError;
use axum::body::Body;
use axum::http::{Request, Response};
use hyper::body::Incoming;
use hyper::client::conn::http1::{Builder, SendRequest};
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use tokio::time::{Instant, timeout};
use zonemq_world::{Address, AnyWorld, Network, World};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// How long an idle connection may be reused. Servers close idle connections after two seconds or more, and a call that
/// was sent just as the server closed its connection would fail.
const MAX_IDLE: Duration = Duration::from_secs(1);
/// The maximum number of headers in a response. It is high because each item of an S3 object's metadata is a header.
const MAX_HEADERS: usize = 2048;

/// Connections with the time at which their last response began. There are at most as many as calls were open at once.
#[derive(Debug, Default)]
pub struct EmulatorConnections(Mutex<Vec<(Instant, SendRequest<Body>)>>);

impl EmulatorConnections {
    /// Sends a request on an idle connection or a new one, and waits for the headers of the response.
    pub(super) async fn send(
        &self,
        world: &AnyWorld,
        address: &Address,
        request: Request<Body>,
    ) -> Result<Response<Incoming>, BoxError> {
        let mut sender = match self.take_idle() {
            Some(sender) => sender,
            None => connect(world, address).await?,
        };
        let response = sender.send_request(request).await?;
        self.0.lock().push((Instant::now(), sender));
        Ok(response)
    }

    /// The connection that was used last, among those whose response has been read to its end.
    fn take_idle(&self) -> Option<SendRequest<Body>> {
        let mut connections = self.0.lock();
        connections.retain(|(last_used, sender)| last_used.elapsed() < MAX_IDLE && !sender.is_closed());
        let idle = connections.iter().rposition(|(_, sender)| sender.is_ready())?;
        Some(connections.remove(idle).1)
    }
}

async fn connect(world: &AnyWorld, address: &Address) -> Result<SendRequest<Body>, BoxError> {
    let stream = timeout(CONNECT_TIMEOUT, world.network().connect(address)).await??;
    let (sender, connection) =
        Builder::new().preserve_header_case(true).max_headers(MAX_HEADERS).handshake(TokioIo::new(stream)).await?;
    // The task ends when the sender is dropped and the last response has ended, or when the emulator closes.
    tokio::spawn(connection);
    Ok(sender)
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
    use tokio::net::TcpListener;
    use zonemq_world::real::RealWorld;

    use super::*;

    /// Answers each request with the number of its connection. The body for the path `/open` never ends.
    async fn emulator(listener: TcpListener) {
        for number in 1..=u32::MAX {
            let mut stream = BufReader::new(listener.accept().await.unwrap().0);
            tokio::spawn(async move {
                let mut head = String::new();
                while stream.read_line(&mut head).await.is_ok_and(|it| it > 0) {
                    if head.ends_with("\r\n\r\n") {
                        let length = u8::from(std::mem::take(&mut head).contains("/open"));
                        let response = format!(
                            "HTTP/1.1 200 OK\r\nconnection-number: {number}\r\ncontent-length: {length}\r\n\r\n"
                        );
                        stream.write_all(response.as_bytes()).await.unwrap();
                    }
                }
            });
        }
    }

    #[tokio::test]
    async fn a_connection_is_used_again_unless_its_response_is_still_open() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap().to_string().parse().unwrap();
        tokio::spawn(emulator(listener));
        let world = AnyWorld::new(RealWorld::new());
        let pool = EmulatorConnections::default();
        let mut responses = Vec::new();
        for path in ["/", "/open", "/", "/"] {
            let request = Request::get(path).body(Body::empty()).unwrap();
            responses.push(pool.send(&world, &address, request).await.unwrap());
        }
        let numbers = responses.iter().map(|it| &it.headers()["connection-number"]);
        assert_eq!(numbers.collect::<Vec<_>>(), ["1", "1", "2", "2"]);
    }
}
