//! The HTTP server: accepts connections, limits them, and lets them finish when the node stops.

use std::convert::Infallible;
use std::error::Error;
use std::io;
use std::net::SocketAddr;
use std::time::Duration;

use futures_util::FutureExt;
use hyper::body::{Body, Incoming};
use hyper::header::{CONNECTION, HeaderValue};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::server::graceful::GracefulShutdown;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};
use zonemq_queue::cluster::requester::Transport;
use zonemq_world::{Listener, Ticks};

use crate::admission::Admission;
use crate::body_memory::BodyMemory;
use crate::connection_limit::{ConnectionLimit, FREE_CONNECTIONS};
use crate::connection_memory::LimitedStream;
use crate::connection_timeouts::{HEADER_TIMEOUT, IDLE_TIMEOUT, TimeoutStream};
use crate::early_close::{CloseGuard, CloseGuards, GuardedReader, StallDetector};
use crate::empty_continue::{ContinuingStream, Expectation};
use crate::large_heads::HeadLimitedStream;
use crate::memory_budget::MAX_HEAD_BYTES;
use crate::protocols::{Accepted, Encryption, Opened, Protocols};

/// The pause after a failure to accept a connection.
const ACCEPT_ERROR_PAUSE: Duration = Duration::from_millis(50);
/// How long running requests may take to finish when the node stops.
pub const FINISH_TIMEOUT: Duration = Duration::from_secs(3);

/// Serves connections up to the limit until `stopping` turns true, then gives running requests [`FINISH_TIMEOUT`] to
/// finish. `answer` gets the address of the caller. `responses` counts the bodies that `answer` returns.
pub async fn serve<L, A, F, B>(
    listener: L,
    protocols: Protocols,
    answer: A,
    mut connection_limit: ConnectionLimit,
    responses: BodyMemory,
    ticks: Ticks,
    mut stopping: watch::Receiver<bool>,
) where
    L: Listener,
    A: Fn(SocketAddr, Request<Incoming>, CloseGuard) -> F + Clone + Send + 'static,
    F: Future<Output = Response<B>> + Send + 'static,
    B: Body + Send + 'static,
    B::Data: Send,
    B::Error: Into<Box<dyn Error + Send + Sync>>,
{
    let mut server = http1::Builder::new();
    server
        // `TimeoutStream` enforces the real timeouts. But hyper polls the stream after a response only if it has a timeout
        // of its own, so it gets one that never ends earlier.
        .timer(TokioTimer::new())
        .header_read_timeout(IDLE_TIMEOUT + HEADER_TIMEOUT)
        .max_buf_size(MAX_HEAD_BYTES);
    let graceful = GracefulShutdown::new();
    // Paces the closing of connections. Requests have their own admission control: with a shared one, a closing connection
    // could wait for a slot that was given to its own last request, which is no longer polled.
    let admission = Admission::default();
    let stalls = StallDetector::new();
    loop {
        let accepted: io::Result<_> = tokio::select! {
            accepted = stalls.tick_during(ticks, listener.accept()) => accepted,
            _ = stopping.wait_for(|stopping| *stopping) => break,
        };
        match accepted {
            Ok((stream, caller)) => {
                // One connection is accepted beyond the limit, and waits here. That raises the flag which asks open
                // connections to close. Further clients wait in the listen backlog.
                let permit = tokio::select! {
                    permit = connection_limit.acquire() => permit,
                    _ = stopping.wait_for(|stopping| *stopping) => break,
                };
                let usage = connection_limit.usage();
                let stream = LimitedStream::new(stream, usage.open(), responses.clone());
                let stream = TimeoutStream::new(stream, connection_limit.clients_waiting());
                let requests = stream.requests();
                let accepted = Accepted {
                    stream: Box::new(stream),
                    peer: caller,
                    encryption: Encryption::None,
                    requests: requests.clone(),
                    usage: usage.clone(),
                    permit,
                };
                // Boxed, so that the task stays small afterwards.
                let opening = Box::pin(open(protocols.clone(), accepted, stopping.clone()));
                let answer = answer.clone();
                let server = server.clone();
                let watcher = graceful.watcher();
                let admission = admission.clone();
                let stalls = stalls.clone();
                let large_heads = connection_limit.large_heads.clone();
                tokio::spawn(async move {
                    let Some((stream, encryption, _permit)) = opening.await else {
                        return;
                    };
                    let expectation = Expectation::default();
                    let guards = CloseGuards::default();
                    let reader = GuardedReader::new(guards.clone(), stalls);
                    let stream = HeadLimitedStream::new(stream, requests.clone(), large_heads);
                    let stream = ContinuingStream::new(stream, reader, expectation.clone());
                    let service = service_fn(move |mut request: Request<Incoming>| {
                        expectation.note(&request);
                        if encryption != Encryption::None {
                            request.extensions_mut().insert(Transport::Tls);
                            request.extensions_mut().insert(encryption);
                        }
                        let pending = requests.begin();
                        let usage = usage.clone();
                        // `map` is used because an `async` block would be twice as large as its inner future, and thousands
                        // of waiting receives keep this future in memory.
                        answer(caller, request, guards.for_request()).map(move |mut answer| {
                            let free = answer.headers_mut().get_mut(&FREE_CONNECTIONS);
                            let is_probe = free.map(|free| *free = (usage.limit() - usage.open()).into()).is_some();
                            if pending.closes_connection(is_probe) {
                                let close = HeaderValue::from_static("close");
                                answer.headers_mut().insert(CONNECTION, close);
                            }
                            Ok::<_, Infallible>(answer.map(|body| pending.with(body)))
                        })
                    });
                    let connection = server.serve_connection(TokioIo::new(stream), service);
                    // Boxed, because the connection outlives the await below, and would enlarge the task.
                    let mut connection = Box::pin(watcher.watch(connection));
                    if let Err(error) = (&mut connection).await {
                        tracing::debug!(%error, "a client's connection ended");
                    }
                    // Dropping the connection is most of the cost of closing it, so wait for admission before that.
                    admission.admitted().await;
                });
            }
            Err(error) => {
                // Probably out of file descriptors: the next accept would fail at once.
                tracing::warn!(%error, "cannot accept a client's connection");
                sleep(ACCEPT_ERROR_PAUSE).await;
            }
        }
    }
    drop(listener);
    if timeout(FINISH_TIMEOUT, graceful.shutdown()).await.is_err() {
        tracing::warn!("some requests did not finish before the node stopped");
    }
}

/// Opens a connection for HTTP. Returns `None` if that fails, if the node stops first, or if the connection is a link.
async fn open(protocols: Protocols, accepted: Accepted, mut stopping: watch::Receiver<bool>) -> Option<Opened> {
    let opened = tokio::select! {
        opened = protocols.open(accepted) => opened,
        _ = stopping.wait_for(|stopping| *stopping) => return None,
    };
    let log = |error: &_| tracing::debug!(%error, "a client's connection could not be established");
    opened.inspect_err(log).ok()?
}

#[cfg(test)]
mod tests {
    use std::pin::Pin;
    use std::task::{Context, Poll, ready};

    use bytes::Bytes;
    use hyper::body::{Frame, SizeHint};
    use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream, duplex};
    use tokio::sync::{Mutex, mpsc};
    use tokio::time::{Instant, Sleep, advance};

    use super::super::early_close::GRACE;
    use super::*;
    use crate::memory_budget::MemoryBudget;

    const SECOND: Duration = Duration::from_secs(1);

    /// Accepts in-memory connections: time can be paused only without sockets.
    struct InMemory(Mutex<mpsc::Receiver<DuplexStream>>);

    impl Listener for InMemory {
        type Stream = DuplexStream;

        fn local_addr(&self) -> io::Result<SocketAddr> {
            Ok(SocketAddr::from(([127, 0, 0, 1], 1)))
        }

        async fn accept(&self) -> io::Result<(DuplexStream, SocketAddr)> {
            match self.0.lock().await.recv().await {
                Some(stream) => Ok((stream, self.local_addr()?)),
                None => std::future::pending().await,
            }
        }
    }

    /// The body `ok`, after a delay.
    struct Late(Option<Pin<Box<Sleep>>>);

    impl Body for Late {
        type Data = Bytes;
        type Error = Infallible;

        fn poll_frame(
            mut self: Pin<&mut Self>,
            context: &mut Context<'_>,
        ) -> Poll<Option<Result<Frame<Bytes>, Infallible>>> {
            let Some(wait) = &mut self.0 else {
                return Poll::Ready(None);
            };
            ready!(wait.as_mut().poll(context));
            self.0 = None;
            Poll::Ready(Some(Ok(Frame::data(Bytes::from_static(b"ok")))))
        }

        fn is_end_stream(&self) -> bool {
            self.0.is_none()
        }

        fn size_hint(&self) -> SizeHint {
            SizeHint::with_exact(2)
        }
    }

    /// A server for one connection, which needs this time until its response begins, and again until it ends.
    fn server(takes: Duration) -> (mpsc::Sender<DuplexStream>, watch::Sender<bool>) {
        server_for(1, takes)
    }

    fn server_for(clients: usize, takes: Duration) -> (mpsc::Sender<DuplexStream>, watch::Sender<bool>) {
        let (connect, connections) = mpsc::channel(1);
        let (stop, stopping) = watch::channel(false);
        let answer = move |_, request: Request<Incoming>, guard| async move {
            let mut guard = Some(guard);
            CloseGuard::keep_if(&mut guard, request.uri() == "/send").await;
            sleep(takes).await;
            Response::new(Late(Some(Box::pin(sleep(takes)))))
        };
        let listener = InMemory(Mutex::new(connections));
        tokio::spawn(serve(
            listener,
            Protocols::default(),
            answer,
            ConnectionLimit::for_test(clients),
            BodyMemory::new(0),
            Ticks::start(),
            stopping,
        ));
        (connect, stop)
    }

    async fn connect(server: &mpsc::Sender<DuplexStream>) -> DuplexStream {
        let (here, there) = duplex(1 << 16);
        server.send(there).await.expect("the server takes it");
        here
    }

    /// A client of such a server.
    async fn client(takes: Duration) -> (DuplexStream, watch::Sender<bool>) {
        let (server, stop) = server(takes);
        (connect(&server).await, stop)
    }

    async fn say(client: &mut DuplexStream, words: &str) {
        client.write_all(words.as_bytes()).await.expect("it listens");
    }

    /// Reads one response.
    async fn hear(client: &mut DuplexStream) {
        let mut heard = Vec::new();
        while !heard.ends_with(b"\r\n\r\nok") {
            let read = client.read_buf(&mut heard).await.expect("it answers");
            assert!(read > 0, "closed after {}", String::from_utf8_lossy(&heard));
        }
    }

    /// How long the server keeps an idle connection open.
    async fn closed_after(client: &mut DuplexStream) -> Duration {
        let began = Instant::now();
        let mut rest = Vec::new();
        client.read_to_end(&mut rest).await.expect("an end");
        assert_eq!(rest, b"");
        // The timer counts whole milliseconds.
        Duration::from_secs(began.elapsed().as_secs())
    }

    #[tokio::test(start_paused = true)]
    async fn an_idle_connection_is_closed_after_a_minute() {
        let (mut client, _stop) = client(Duration::ZERO).await;
        for _ in 0..3 {
            say(&mut client, "GET / HTTP/1.1\r\n\r\n").await;
            hear(&mut client).await;
            sleep(IDLE_TIMEOUT * 9 / 10).await;
        }
        say(&mut client, "GET / HTTP/1.1\r\n\r\n").await;
        hear(&mut client).await;
        assert_eq!(closed_after(&mut client).await, IDLE_TIMEOUT);
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_header_times_out_ten_seconds_after_its_first_byte() {
        let (mut client, _stop) = client(Duration::ZERO).await;
        for rest in [Duration::ZERO, IDLE_TIMEOUT / 2] {
            // On a new connection as well as on an idle one.
            sleep(rest).await;
            say(&mut client, "GET / HTTP/1.1\r\n").await;
            sleep(HEADER_TIMEOUT * 9 / 10).await;
            say(&mut client, "\r\n").await;
            hear(&mut client).await;
        }
        sleep(IDLE_TIMEOUT / 2).await;
        say(&mut client, "GET / HTTP/1.1\r\n").await;
        for _ in 1..HEADER_TIMEOUT.as_secs() {
            sleep(SECOND).await;
            say(&mut client, "X: y\r\n").await;
        }
        assert_eq!(closed_after(&mut client).await, SECOND);
    }

    #[tokio::test(start_paused = true)]
    async fn new_connection_that_sends_nothing_gets_the_idle_timeout() {
        let (mut client, _stop) = client(Duration::ZERO).await;
        assert_eq!(closed_after(&mut client).await, IDLE_TIMEOUT);
    }

    #[tokio::test(start_paused = true)]
    async fn idle_connections_are_closed_for_new_clients_at_the_connection_limit() {
        let (server, _stop) = server(Duration::ZERO);
        let mut first = connect(&server).await;
        say(&mut first, "GET / HTTP/1.1\r\n\r\n").await;
        hear(&mut first).await;
        let mut second = connect(&server).await;
        say(&mut second, "GET / HTTP/1.1\r\n\r\n").await;
        let began = Instant::now();
        hear(&mut second).await;
        assert!(began.elapsed() < IDLE_TIMEOUT / 5);
        assert_eq!(closed_after(&mut first).await, Duration::ZERO);

        let mut third = connect(&server).await;
        say(&mut third, "GET / HTTP/1.1\r\n\r\n").await;
        sleep(SECOND).await;
        say(&mut second, "GET / HTTP/1.1\r\n\r\n").await;
        hear(&mut second).await;
        assert_eq!(closed_after(&mut second).await, Duration::ZERO);
        hear(&mut third).await;
    }

    #[tokio::test(start_paused = true)]
    async fn an_unread_response_keeps_its_memory_until_another_one_needs_it() {
        let (server, connections) = mpsc::channel(1);
        let (_stop, stopping) = watch::channel(false);
        let memory = BodyMemory::new(1 << 20);
        let counted = memory.clone();
        let answer = move |_, _, _| {
            let body = http_body_util::Full::new(counted.count(vec![0; 1 << 20].into()));
            std::future::ready(Response::new(body))
        };
        let listener = InMemory(Mutex::new(connections));
        let limit = ConnectionLimit::for_test(1);
        tokio::spawn(serve(listener, Protocols::default(), answer, limit, memory.clone(), Ticks::start(), stopping));
        let mut client = connect(&server).await;
        say(&mut client, "GET / HTTP/1.1\r\n\r\n").await;
        sleep(IDLE_TIMEOUT / 2).await;
        assert!(memory.reserve(1 << 20).now_or_never().is_none());
        timeout(SECOND, memory.reserve(1 << 20)).await.expect("the connection is closed");
    }

    #[tokio::test(start_paused = true)]
    async fn a_response_may_take_longer_than_the_idle_timeout() {
        let (mut client, _stop) = client(IDLE_TIMEOUT * 2).await;
        say(&mut client, "GET / HTTP/1.1\r\n\r\n").await;
        hear(&mut client).await;
        assert_eq!(closed_after(&mut client).await, IDLE_TIMEOUT);
    }

    fn request_with_url_of(bytes: usize) -> String {
        format!("GET /{} HTTP/1.1\r\n\r\n", "x".repeat(bytes))
    }

    #[tokio::test(start_paused = true)]
    async fn a_connection_is_closed_after_a_large_head_but_not_after_many_small_ones() {
        let (mut client, _stop) = client(Duration::ZERO).await;
        for bytes in [8_000, 8_000, 8_000, 60_000] {
            say(&mut client, &request_with_url_of(bytes)).await;
            hear(&mut client).await;
        }
        assert_eq!(closed_after(&mut client).await, Duration::ZERO);
    }

    #[tokio::test(start_paused = true)]
    async fn large_heads_take_turns_and_do_not_delay_small_ones() {
        let at_once = MemoryBudget::SMALLEST.large_heads();
        let (server, _stop) = server_for(100, SECOND);
        let began = Instant::now();
        let mut clients = Vec::new();
        for bytes in std::iter::repeat_n(9_000, at_once + 1).chain([1]) {
            clients.push(connect(&server).await);
            say(clients.last_mut().unwrap(), &request_with_url_of(bytes)).await;
        }
        let seconds = clients.iter_mut().map(async |client| {
            hear(client).await;
            began.elapsed().as_secs()
        });
        let seconds = futures_util::future::join_all(seconds).await;
        assert_eq!(seconds.iter().filter(|it| **it == 2).count(), at_once + 1, "{seconds:?}");
        assert_eq!(seconds.last(), Some(&2));
    }

    /// Whether a response begins although the client has closed its side at once, while the server was `paused`.
    async fn outlasts_close(path: &str, takes: Duration, paused: Duration) -> bool {
        let (mut client, _stop) = client(takes).await;
        sleep(10 * SECOND).await;
        say(&mut client, &format!("GET {path} HTTP/1.1\r\n\r\n")).await;
        client.shutdown().await.expect("it is open");
        advance(paused).await;
        client.read_u8().await.is_ok()
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_send_outlasts_a_close_and_only_briefly_and_without_a_stall() {
        assert!(outlasts_close("/send", GRACE / 2, Duration::ZERO).await);
        assert!(!outlasts_close("/receive", GRACE / 2, Duration::ZERO).await);
        assert!(!outlasts_close("/send", GRACE * 2, Duration::ZERO).await);
        assert!(!outlasts_close("/send", GRACE / 2, SECOND).await);
    }
}
