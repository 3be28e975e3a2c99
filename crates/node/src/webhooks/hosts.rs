//! The hosts of subscribed HTTP endpoints. All subscriptions of one host share a pool of idle connections and an adaptive
//! [`ConcurrencyLimit`]. A second limit covers all hosts together, and protects the node's file descriptors. A host without
//! a request in progress may exceed that second limit by one, so slow hosts cannot starve the others.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};
use std::time::Duration;

use axum::http::{Request, StatusCode};
use bytes::Bytes;
use http_body_util::Full;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, timeout};
use zonemq_edge::client::Connection;
use zonemq_edge::memory_budget::MemoryBudget;
use zonemq_edge::tls::authorities::Authorities;
use zonemq_sns::EndpointUrl;
use zonemq_world::AnyWorld;

use super::concurrency_limit::{ConcurrencyLimit, Load, Round};
use super::server_address::Server;
use super::tls::Tls;

/// The upper bound of the limit for concurrent requests to all hosts together.
const MAX_REQUESTS: usize = 1_000;
const MIN_REQUESTS: usize = 10;
/// Requests to endpoints may use the limit of open files divided by this. Clients and peers have their own shares.
const OPEN_FILES_DIVISOR: usize = 16;
/// How long an idle connection is kept. Servers usually close theirs after 5 s or more.
const IDLE_TIMEOUT: Duration = Duration::from_secs(2);
/// How long an idle connection is kept while other requests to the host are in progress. A server that handles one
/// connection at a time would not serve these requests until the idle connection is closed.
const BUSY_IDLE_TIMEOUT: Duration = Duration::from_millis(100);
/// Response bodies are read only so that the connection can be reused. After a longer or slower one, it is closed.
const MAX_BODY_BYTES: usize = 64 << 10;
const BODY_TIMEOUT: Duration = Duration::from_secs(1);

pub(super) struct Hosts {
    by_origin: Mutex<BTreeMap<String, Weak<Host>>>,
    open: Arc<OpenRequests>,
    tls: Arc<Tls>,
}

/// The number of requests in progress to all hosts together, and its limit.
#[derive(Debug)]
struct OpenRequests {
    requests: Mutex<usize>,
    limit: usize,
}

impl Hosts {
    pub(super) fn new(open_files: usize, budget: MemoryBudget, tls: Arc<Tls>) -> Hosts {
        let fitting = (open_files / OPEN_FILES_DIVISOR).min(budget.deliveries());
        let limit = fitting.clamp(MIN_REQUESTS, MAX_REQUESTS);
        Hosts { by_origin: Mutex::default(), open: Arc::new(OpenRequests { requests: Mutex::new(0), limit }), tls }
    }

    /// The shared state of the host in `url`, which is created on first use.
    pub(super) fn of(&self, url: &str) -> Arc<Host> {
        let origin = EndpointUrl::parse(url)
            .map(|EndpointUrl { scheme, host, port }| format!("{}://{}:{port}", scheme.as_str(), host.to_lowercase()));
        let mut by_origin = self.by_origin.lock();
        let known = by_origin.entry(origin.unwrap_or_default()).or_default();
        known.upgrade().unwrap_or_else(|| {
            let host = Arc::new(Host {
                limit: Mutex::default(),
                ended: Notify::new(),
                permit_queue: tokio::sync::Mutex::default(),
                idle: Mutex::default(),
                open: self.open.clone(),
                tls: self.tls.clone(),
            });
            *known = Arc::downgrade(&host);
            host
        })
    }

    /// Closes the connections that have been idle too long, and removes hosts without subscriptions.
    pub(super) fn clean_up(&self) {
        self.by_origin.lock().retain(|_, host| {
            let host = host.upgrade();
            if let Some(host) = &host {
                host.close_unused();
            }
            host.is_some()
        });
    }
}

/// The state that all endpoints with the same scheme, host name and port share.
pub(super) struct Host {
    limit: Mutex<ConcurrencyLimit>,
    /// Notified when a request has ended.
    ended: Notify,
    /// A fair lock, which makes the subscriptions of this host wait for permits in order.
    permit_queue: tokio::sync::Mutex<()>,
    idle: Mutex<Vec<IdleConnection>>,
    open: Arc<OpenRequests>,
    tls: Arc<Tls>,
}

struct IdleConnection {
    connection: Connection,
    server: Server,
    since: Instant,
}

/// The permission for one request to a host. Dropping it frees the slot.
pub(super) struct Permit {
    host: Arc<Host>,
    begun: Round,
}

impl Permit {
    /// Adjusts the limit by the outcome of the request.
    pub(super) fn learn(&self, load: Load) {
        self.host.limit.lock().learn(load, self.begun);
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        self.host.limit.lock().end();
        *self.host.open.requests.lock() -= 1;
        self.host.ended.notify_one();
    }
}

impl Host {
    /// Waits until a request is allowed, and takes up to `wanted` permits.
    pub(super) async fn permits(self: &Arc<Host>, wanted: usize) -> Vec<Permit> {
        let _is_next = self.permit_queue.lock().await;
        loop {
            let permits = self.free_permits(wanted);
            if !permits.is_empty() {
                return permits;
            }
            // A request is in progress and will end: a host without any always gets a permit.
            self.ended.notified().await;
        }
    }

    fn free_permits(self: &Arc<Host>, wanted: usize) -> Vec<Permit> {
        let mut limit = self.limit.lock();
        let mut open = self.open.requests.lock();
        let available = self.open.limit.saturating_sub(*open);
        // An idle host gets one permit even if slow hosts have used up the common limit.
        let available = available.max(usize::from(limit.is_idle()));
        let count = wanted.min(limit.free()).min(available);
        debug_assert!(
            count > 0 || wanted == 0 || !limit.is_idle(),
            "an idle host gets a permit, or it would wait forever"
        );
        *open += count;
        let begun = limit.begin(count);
        let permit = || Permit { host: self.clone(), begun };
        std::iter::repeat_with(permit).take(count).collect()
    }

    /// Sends a request, on an idle connection if there is one.
    pub(super) async fn post(
        &self,
        world: &AnyWorld,
        authorities: &Authorities,
        server: Server,
        request: Request<Bytes>,
    ) -> Result<StatusCode, String> {
        let request = server.addressed(request);
        if let Some(idle_connection) = self.idle_connection(&server) {
            let answered = self.post_on(idle_connection, server.clone(), request.clone()).await;
            // After an error, retry on a new connection: the server may have closed the idle one just now.
            if answered.is_ok() {
                return answered;
            }
        }
        let stream = server.connect(world, &self.tls, authorities).await?;
        let connection = Connection::open(stream).await?;
        self.post_on(connection, server, request).await
    }

    async fn post_on(
        &self,
        mut connection: Connection,
        server: Server,
        request: Request<Full<Bytes>>,
    ) -> Result<StatusCode, String> {
        let answer = connection.send(request).await?;
        let status = answer.status();
        let body = connection.read(answer.into_body(), MAX_BODY_BYTES);
        let is_read = matches!(timeout(BODY_TIMEOUT, body).await, Ok(Ok(_)));
        if is_read && connection.is_open() {
            self.idle.lock().push(IdleConnection { connection, server, since: Instant::now() });
        }
        Ok(status)
    }

    /// The most recently used idle connection to this server, if it is still open.
    fn idle_connection(&self, server: &Server) -> Option<Connection> {
        let mut idle = self.idle.lock();
        idle.retain(|it| it.since.elapsed() < IDLE_TIMEOUT);
        loop {
            let at = idle.iter().rposition(|it| it.server.shares_connections_with(server))?;
            let mut connection = idle.remove(at).connection;
            if connection.is_open() {
                return Some(connection);
            }
        }
    }

    /// Called after a request. Waits for [`BUSY_IDLE_TIMEOUT`], and closes the connections that have been idle too long.
    pub(super) async fn close_idle_soon(&self) {
        sleep(BUSY_IDLE_TIMEOUT).await;
        self.close_unused();
    }

    fn close_unused(&self) {
        let is_idle = self.limit.lock().is_idle();
        let idle_timeout = if is_idle { IDLE_TIMEOUT } else { BUSY_IDLE_TIMEOUT };
        self.idle.lock().retain(|it| it.since.elapsed() < idle_timeout);
    }
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddr;

    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::{TcpListener, TcpStream};
    use zonemq_world::real::RealWorld;

    use super::*;

    fn hosts() -> Hosts {
        Hosts::new(0, MemoryBudget::SMALLEST, Arc::default())
    }

    #[tokio::test]
    async fn slow_webhook_host_does_not_block_other_hosts() {
        let hosts = hosts();
        let slow = hosts.of("http://slow.example/a");
        let open = slow.permits(100).await;
        assert_eq!(open.len(), MIN_REQUESTS);
        assert!(slow.free_permits(1).is_empty());
        assert!(hosts.of("http://SLOW.example:80/b").free_permits(1).is_empty());

        let quick = hosts.of("http://quick.example/");
        for _ in 0..3 {
            assert_eq!(quick.permits(100).await.len(), 1);
        }
        drop(open);
        assert_eq!(quick.permits(100).await.len(), MIN_REQUESTS);
    }

    /// Reads a request without a body; returns whether there was one.
    async fn read(stream: &mut TcpStream) -> bool {
        let mut head = Vec::new();
        while !head.ends_with(b"\r\n\r\n") {
            if stream.read_buf(&mut head).await.unwrap_or_default() == 0 {
                return false;
            }
        }
        true
    }

    async fn answer(stream: &mut TcpStream) {
        let answer = b"HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nok";
        stream.write_all(answer).await.expect("somebody listens");
    }

    async fn post(host: &Host, address: SocketAddr) -> Result<StatusCode, String> {
        let world = AnyWorld::new(RealWorld::new());
        let authorities = Authorities::default();
        let request = Request::new(Bytes::new());
        host.post(&world, &authorities, Server::at(address), request).await
    }

    #[tokio::test]
    async fn webhook_server_that_accepts_one_connection_at_a_time_is_not_blocked() {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let address = listener.local_addr().expect("its address");
        let server = async {
            let (mut first, _) = listener.accept().await.expect("a connection");
            while read(&mut first).await {
                answer(&mut first).await;
            }
            let (mut second, _) = listener.accept().await.expect("another connection");
            assert!(read(&mut second).await);
            answer(&mut second).await;
        };
        let host = hosts().of(&format!("http://{address}"));
        let client = async || {
            let permit = host.permits(1).await;
            assert_eq!(post(&host, address).await, Ok(StatusCode::OK));
            drop(permit);
            host.close_idle_soon().await;
        };
        let both = async { tokio::join!(server, client(), client()) };
        timeout(IDLE_TIMEOUT, both).await.expect("the second was answered");
    }

    #[tokio::test]
    async fn webhook_connection_is_reused_and_no_request_is_lost_if_the_server_closes_it() {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let address = listener.local_addr().expect("its address");
        let server = async {
            let (mut first, _) = listener.accept().await.expect("a connection");
            for _ in 0..3 {
                assert!(read(&mut first).await);
                answer(&mut first).await;
            }
            // The server closes the connection while the next request is in transit.
            assert!(read(&mut first).await);
            drop(first);
            let (mut second, _) = listener.accept().await.expect("another connection");
            assert!(read(&mut second).await);
            answer(&mut second).await;
        };
        let host = hosts().of(&format!("http://{address}"));
        let client = async {
            for _ in 0..4 {
                assert_eq!(post(&host, address).await, Ok(StatusCode::OK));
            }
        };
        tokio::join!(server, client);
    }
}
