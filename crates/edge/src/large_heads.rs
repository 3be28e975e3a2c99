//! Bounds the memory of large request heads, such as a request line with a message in its URL.
//!
//! hyper buffers a head completely, and keeps that buffer until the connection closes. So a head is read beyond
//! [`SMALL_BYTES`] only with a permit, of which the memory budget allows few. The connection keeps the permit, and is
//! closed after its response.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, ReadBuf};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::timeout;

use crate::connection_timeouts::ConnectionRequests;

/// The size of hyper's first buffer. hyper enlarges it before each further read, so a head that waits here holds 24 KiB.
const SMALL_BYTES: u64 = 8 << 10;
/// How long a large head waits for its permit, before its connection is closed.
const PERMIT_TIMEOUT: Duration = Duration::from_secs(30);

/// A client's stream above TLS, whose reads pause while a large head has no permit.
pub(crate) struct HeadLimitedStream<S> {
    stream: S,
    requests: Arc<ConnectionRequests>,
    permits: Arc<Semaphore>,
    head: Head,
}

enum Head {
    /// A head that is still small: the number of requests before it, and the number of its bytes that have arrived.
    Small {
        bytes: u64,
        after_requests: u64,
    },
    /// The head is large, and waits for its permit.
    Waiting(BoxFuture<'static, Option<OwnedSemaphorePermit>>),
    /// The head has not got its permit in time, so all reads fail.
    TimedOut,
    Large {
        _permit: OwnedSemaphorePermit,
    },
}

impl<S> HeadLimitedStream<S> {
    pub(crate) fn new(stream: S, requests: Arc<ConnectionRequests>, permits: Arc<Semaphore>) -> HeadLimitedStream<S> {
        HeadLimitedStream { stream, requests, permits, head: Head::Small { bytes: 0, after_requests: 0 } }
    }
}

async fn acquire(permits: Arc<Semaphore>) -> Option<OwnedSemaphorePermit> {
    timeout(PERMIT_TIMEOUT, permits.acquire_owned()).await.ok()?.ok()
}

impl<S: AsyncRead + Unpin> AsyncRead for HeadLimitedStream<S> {
    fn poll_read(self: Pin<&mut Self>, context: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        if let Head::Small { bytes, after_requests } = &mut this.head
            && let Some(completed) = this.requests.completed_if_idle()
        {
            if std::mem::replace(after_requests, completed) != completed {
                *bytes = 0;
            }
            if *bytes < SMALL_BYTES {
                let filled = buffer.filled().len();
                // The first read is not cut, since it usually has the whole head, and the body as well.
                ready!(match *bytes {
                    0 => Pin::new(&mut this.stream).poll_read(context, buffer),
                    _ => Pin::new(&mut (&mut this.stream).take(SMALL_BYTES - *bytes)).poll_read(context, buffer),
                })?;
                *bytes += (buffer.filled().len() - filled) as u64;
                return Poll::Ready(Ok(()));
            }
            this.head = Head::Waiting(acquire(this.permits.clone()).boxed());
        }
        if let Head::Waiting(acquiring) = &mut this.head {
            let permit = ready!(acquiring.poll_unpin(context));
            this.head = permit.map_or(Head::TimedOut, |permit| Head::Large { _permit: permit });
            this.requests.note_large_head();
        }
        if matches!(this.head, Head::TimedOut) {
            return Poll::Ready(Err(io::ErrorKind::TimedOut.into()));
        }
        Pin::new(&mut this.stream).poll_read(context, buffer)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for HeadLimitedStream<S> {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        parts: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write_vectored(context, parts)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}
