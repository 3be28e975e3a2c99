//! Lets a send finish although its client has closed the connection without waiting for the response, as scripts do.
//!
//! hyper cancels a request when it reads the end of the stream. So while a send holds a [`CloseGuard`], [`GuardedReader`]
//! hides the end of the stream from hyper, until [`GRACE`] after the client's last byte.
//!
//! A client that has waited for the response and timed out is different: it will send its message again, so its request
//! must be cancelled to avoid a duplicate. The two clients differ in the time between the request and the close. A server
//! that was stalled reads both at once and cannot measure that time, so during a stall ([`StallDetector`]) and for
//! [`GRACE`] afterwards, every close takes effect immediately.

use std::io;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::io::{AsyncRead, ReadBuf};
use tokio::task::yield_now;
use tokio::time::{Instant, Sleep, sleep_until, timeout_at};
use zonemq_world::Ticks;

/// The operations that keep running for a short time if the client closes its connection right away.
pub const SENDS: [&str; 4] = ["SendMessage", "SendMessageBatch", "Publish", "PublishBatch"];
/// How long after the last byte of a send an orderly close of its connection is hidden from hyper.
pub(crate) const GRACE: Duration = Duration::from_secs(2);
/// The interval at which the accept loop reports to the [`StallDetector`] while no client connects.
const TICK: Duration = Duration::from_millis(250);
/// A longer gap between two ticks is a stall.
const STALL_AFTER: Duration = TICK.saturating_mul(2);

/// Detects that the accept loop has not run for a while, as in a paused process. Clones share their state.
#[derive(Clone)]
pub(crate) struct StallDetector(Arc<Mutex<Progress>>);

struct Progress {
    last_tick: Instant,
    /// Until this time, the server may still be reading requests that arrived during the last stall.
    catches_up_until: Instant,
}

impl StallDetector {
    pub(crate) fn new() -> StallDetector {
        let now = Instant::now();
        StallDetector(Arc::new(Mutex::new(Progress { last_tick: now, catches_up_until: now })))
    }

    /// Awaits `accept`, and ticks meanwhile. A long wait of the accept loop anywhere else counts as a stall, such as a wait
    /// at the connection limit.
    pub(crate) async fn tick_during<F: Future>(&self, ticks: Ticks, accept: F) -> F::Output {
        let mut accept = pin!(accept);
        loop {
            let accepted = timeout_at(ticks.next(TICK), &mut accept).await;
            self.tick();
            if let Ok(accepted) = accepted {
                return accepted;
            }
        }
    }

    fn tick(&self) {
        let mut progress = self.0.lock();
        let now = Instant::now();
        if now - progress.last_tick > STALL_AFTER {
            progress.catches_up_until = now + GRACE;
        }
        progress.last_tick = now;
    }

    fn has_stalled(&self, now: Instant) -> bool {
        let progress = self.0.lock();
        now - progress.last_tick > STALL_AFTER || now < progress.catches_up_until
    }
}

/// Creates the [`CloseGuard`]s for the requests of one connection. Clones share their state.
#[derive(Clone, Default)]
pub(crate) struct CloseGuards(Arc<Mutex<Guarded>>);

#[derive(Default)]
struct Guarded {
    has_guard: bool,
    /// Wakes the connection's task when the guard is dropped. Set once the end of the stream is being hidden.
    connection_waker: Option<Waker>,
}

impl CloseGuards {
    pub(crate) fn for_request(&self) -> CloseGuard {
        debug_assert!(!self.0.lock().has_guard, "a connection has one guarded request at a time");
        self.0.lock().has_guard = true;
        CloseGuard(self.clone())
    }
}

/// Keeps a request running for up to [`GRACE`] after its client has closed the connection in an orderly way.
pub struct CloseGuard(CloseGuards);

impl CloseGuard {
    /// Keeps the guard only if the request may be a send. Any other request ends here if its client has gone.
    pub async fn keep_if(guard: &mut Option<CloseGuard>, may_be_send: bool) {
        let released = guard.take_if(|_| !may_be_send);
        if released.is_some_and(|it| it.0.0.lock().connection_waker.is_some()) {
            // Yield to hyper, which then reads the end of the stream and cancels this request before polling it again.
            yield_now().await;
        }
    }
}

impl Drop for CloseGuard {
    fn drop(&mut self) {
        if let Some(connection) = std::mem::take(&mut *self.0.0.lock()).connection_waker {
            connection.wake();
        }
    }
}

/// Reads a client's stream, and delays the end of the stream while a [`CloseGuard`] exists.
pub(crate) struct GuardedReader {
    guards: CloseGuards,
    stalls: StallDetector,
    last_byte: Instant,
    timer: Option<Pin<Box<Sleep>>>,
}

impl GuardedReader {
    pub(crate) fn new(guards: CloseGuards, stalls: StallDetector) -> GuardedReader {
        GuardedReader { guards, stalls, last_byte: Instant::now(), timer: None }
    }

    fn poll_end(&mut self, context: &mut Context<'_>) -> Poll<()> {
        let now = Instant::now();
        let end = self.last_byte + GRACE;
        let mut guarded = self.guards.0.lock();
        if !guarded.has_guard || now >= end || self.stalls.has_stalled(now) {
            return Poll::Ready(());
        }
        guarded.connection_waker = Some(context.waker().clone());
        let timer = self.timer.get_or_insert_with(|| Box::pin(sleep_until(end)));
        timer.as_mut().poll(context)
    }

    pub(crate) fn poll_read(
        &mut self,
        stream: &mut (impl AsyncRead + Unpin),
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        let result = ready!(Pin::new(stream).poll_read(context, buffer));
        match result.as_ref().map_err(io::Error::kind) {
            Ok(()) if buffer.filled().len() > before => self.last_byte = Instant::now(),
            // Many clients close a TLS connection without its closing alert.
            Ok(()) | Err(io::ErrorKind::UnexpectedEof) => ready!(self.poll_end(context)),
            Err(_) => {}
        }
        Poll::Ready(result)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    struct Failing(io::ErrorKind);

    impl AsyncRead for Failing {
        fn poll_read(self: Pin<&mut Self>, _: &mut Context<'_>, _: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
            Poll::Ready(Err(self.0.into()))
        }
    }

    #[tokio::test(start_paused = true)]
    async fn reset_ends_a_send_at_once_but_a_close_without_the_alert_of_tls_does_not() {
        let guards = CloseGuards::default();
        let _guard = guards.for_request();
        let mut reader = GuardedReader::new(guards, StallDetector::new());
        let mut ends = |kind| {
            let context = &mut Context::from_waker(Waker::noop());
            let read = reader.poll_read(&mut Failing(kind), context, &mut ReadBuf::new(&mut [0]));
            read.is_ready()
        };
        assert!(ends(io::ErrorKind::ConnectionReset));
        assert!(!ends(io::ErrorKind::UnexpectedEof));
    }
}
