//! Separate timeouts for idle client connections and for slow request headers.
//!
//! hyper has a single header timeout, which starts at the end of the previous response. A short value would close the idle
//! connections that SDKs keep for their next request. A long value would let a client hold a connection by sending its
//! header byte by byte (a Slowloris attack). So [`TimeoutStream`] watches the reads below hyper: a connection may be silent
//! for [`IDLE_TIMEOUT`], but once a byte arrives, the header must be complete within [`HEADER_TIMEOUT`]. Neither timeout
//! applies while a request is being served.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::task::{Context, Poll};
use std::time::Duration;

use http_body_util::BodyExt;
use hyper::body::Body;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Instant, Sleep, sleep};

use crate::connection_limit::ClientsWaiting;

/// How long a client may take to send a whole request header, from its first byte.
pub(crate) const HEADER_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a connection may be idle after a response, or before its first request, since some clients open connections in
/// advance. SDKs close their idle connections after about a minute too, and each one counts against the connection limit.
pub const IDLE_TIMEOUT: Duration = Duration::from_mins(1);

/// How often an idle connection checks whether another client waits for it to close.
const IDLE_CHECK_INTERVAL: Duration = Duration::from_secs(10);

/// A client's stream, whose reads fail with `TimedOut` after the idle timeout or the header timeout.
pub(crate) struct TimeoutStream<S> {
    stream: S,
    requests: Arc<ConnectionRequests>,
    /// The number of completed requests that this stream has seen. When `requests` counts more, a new idle period starts.
    completed: u64,
    /// The number of the latest request for which the timer was postponed, so that this happens once for each request.
    postponed: u64,
    /// Whether the first byte of the next request header has arrived.
    in_header: bool,
    /// When the current timeout ends.
    deadline: Instant,
    /// When the timer fires next: at `deadline`, or earlier on an idle connection, to look for waiting clients.
    check_at: Instant,
    timer: Pin<Box<Sleep>>,
}

/// Counts the open requests of one connection. Its timeouts apply only while no request is open.
#[derive(Default)]
pub struct ConnectionRequests {
    begun: AtomicU64,
    completed: AtomicU64,
    /// Whether other clients wait for a connection.
    clients_waiting: ClientsWaiting,
    has_large_head: AtomicBool,
}

/// A guard that counts a request as in progress until it is dropped.
pub struct PendingResponse(Arc<ConnectionRequests>);

impl<S> TimeoutStream<S> {
    pub(crate) fn new(stream: S, clients_waiting: ClientsWaiting) -> TimeoutStream<S> {
        let now = Instant::now();
        let requests = ConnectionRequests { clients_waiting, ..ConnectionRequests::default() };
        TimeoutStream {
            stream,
            requests: Arc::new(requests),
            completed: 0,
            postponed: 0,
            in_header: false,
            deadline: now + IDLE_TIMEOUT,
            check_at: now + IDLE_CHECK_INTERVAL,
            timer: Box::pin(sleep(IDLE_CHECK_INTERVAL)),
        }
    }

    pub(crate) fn requests(&self) -> Arc<ConnectionRequests> {
        self.requests.clone()
    }

    /// Records whether data was read; fails after a timeout.
    fn record_read(&mut self, has_read: bool, context: &mut Context<'_>) -> io::Result<()> {
        let begun = self.requests.begun.load(Relaxed);
        if self.requests.completed.load(Relaxed) < begun {
            // The client waits for a response, or sends a body, which has its own timeout. The timer is postponed, so
            // that thousands of waiting receivers are not woken.
            if std::mem::replace(&mut self.postponed, begun) < begun {
                self.timer.as_mut().reset(Instant::now() + IDLE_TIMEOUT);
            }
            return Ok(());
        }
        if self.completed < begun {
            self.completed = begun;
            self.in_header = false;
            let now = Instant::now();
            self.deadline = now + IDLE_TIMEOUT;
            self.check_at = now + IDLE_CHECK_INTERVAL;
        }
        if has_read {
            if !self.in_header {
                self.in_header = true;
                self.deadline = Instant::now() + HEADER_TIMEOUT;
                self.check_at = self.deadline;
            }
            return Ok(());
        }
        debug_assert!(self.check_at <= self.deadline, "the timer fires no later than the timeout ends");
        if self.timer.deadline() != self.check_at {
            self.timer.as_mut().reset(self.check_at);
        }
        while self.timer.as_mut().poll(context).is_ready() {
            let now = Instant::now();
            if now >= self.deadline || self.requests.clients_waiting.should_close() {
                return Err(io::ErrorKind::TimedOut.into());
            }
            self.check_at = self.deadline.min(now + IDLE_CHECK_INTERVAL);
            self.timer.as_mut().reset(self.check_at);
        }
        Ok(())
    }
}

impl ConnectionRequests {
    /// Records that a request header is complete. The timeouts are suspended until the returned guard is dropped.
    pub fn begin(self: &Arc<Self>) -> PendingResponse {
        self.begun.fetch_add(1, Relaxed);
        PendingResponse(self.clone())
    }

    /// The number of requests so far, unless one of them is still open.
    pub(crate) fn completed_if_idle(&self) -> Option<u64> {
        let completed = self.completed.load(Relaxed);
        (completed == self.begun.load(Relaxed)).then_some(completed)
    }

    /// Records that the next request has a large head, whose buffer only the end of the connection frees. Restarts the
    /// timeouts, since the head may have waited for its memory.
    pub(crate) fn note_large_head(self: &Arc<Self>) {
        self.has_large_head.store(true, Relaxed);
        drop(self.begin());
    }
}

impl PendingResponse {
    /// Whether to close the connection after this response: its head was large, or another client waits. The probe of a
    /// router does not make room for other clients.
    pub(crate) fn closes_connection(&self, is_probe: bool) -> bool {
        self.0.has_large_head.load(Relaxed) || (!is_probe && self.0.clients_waiting.should_close())
    }

    /// Attaches this guard to a response body, so that the request counts as completed when the body is dropped.
    pub(crate) fn with<B: Body>(self, body: B) -> impl Body<Data = B::Data, Error = B::Error> {
        body.map_err(move |error| {
            let _kept_with_the_body = &self;
            error
        })
    }
}

impl Drop for PendingResponse {
    fn drop(&mut self) {
        self.0.completed.fetch_add(1, Relaxed);
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for TimeoutStream<S> {
    fn poll_read(self: Pin<&mut Self>, context: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        let read = Pin::new(&mut this.stream).poll_read(context, buffer)?;
        this.record_read(read.is_ready(), context)?;
        read.map(Ok)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for TimeoutStream<S> {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.get_mut().stream).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        parts: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.get_mut().stream).poll_write_vectored(context, parts)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().stream).poll_flush(context)
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.get_mut().stream).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;
    use std::sync::atomic::AtomicUsize;
    use std::task::Wake;

    use tokio::time::advance;

    use super::*;

    /// Counts wake-ups of a task.
    #[derive(Default)]
    struct Wakes(AtomicUsize);

    impl Wake for Wakes {
        fn wake(self: Arc<Self>) {
            self.0.fetch_add(1, Relaxed);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_connection_that_waits_for_a_response_is_not_woken_by_its_timer() {
        let woken = Arc::new(Wakes::default());
        let waker = Arc::clone(&woken).into();
        let mut context = Context::from_waker(&waker);
        let (_client, stream) = tokio::io::duplex(64);
        let mut timeout_stream = TimeoutStream::new(stream, ClientsWaiting::default());
        let mut read = |timeout_stream: &mut TimeoutStream<_>| {
            let mut buffer = [0; 64];
            Pin::new(timeout_stream).poll_read(&mut context, &mut ReadBuf::new(&mut buffer))
        };
        assert!(read(&mut timeout_stream).is_pending());
        let answering = timeout_stream.requests().begin();
        assert!(read(&mut timeout_stream).is_pending());
        advance(HEADER_TIMEOUT * 2).await;
        tokio::task::yield_now().await;
        assert_eq!(woken.0.load(Relaxed), 0);

        drop(answering);
        assert!(read(&mut timeout_stream).is_pending());
        advance(IDLE_TIMEOUT * 2).await;
        tokio::task::yield_now().await;
        assert_eq!(woken.0.load(Relaxed), 1);
        assert_matches!(read(&mut timeout_stream), Poll::Ready(Err(error)) if error.kind() == io::ErrorKind::TimedOut
        );
    }
}
