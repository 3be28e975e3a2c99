//! Limits the memory that a client's connection keeps: its read buffer, and a response that the client does not read.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use futures_util::FutureExt;
use futures_util::future::BoxFuture;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, ReadBuf};

use crate::body_memory::BodyMemory;

/// The maximum number of connections with large read buffers, which save system calls. A connection that opens while more
/// are open reads at most [`SMALL_READ_BYTES`] at a time.
const MAX_LARGE_BUFFER_CONNECTIONS: usize = 72;
/// The size of a small read. hyper doubles its buffer whenever a read fills it, and keeps the buffer while the connection
/// is idle. Reads just below 16 KiB stop that growth.
const SMALL_READ_BYTES: u64 = (16 << 10) - 1;

/// A client's stream with bounded reads. A write fails if the client has stopped reading its response while other requests
/// wait for response memory.
pub(crate) struct LimitedStream<S> {
    stream: S,
    has_small_reads: bool,
    responses: BodyMemory,
    stall: Option<BoxFuture<'static, ()>>,
}

impl<S> LimitedStream<S> {
    /// Wraps the stream of a new connection. `connections` is the number of open connections, including this one.
    pub(crate) fn new(stream: S, connections: usize, responses: BodyMemory) -> LimitedStream<S> {
        LimitedStream { stream, has_small_reads: connections > MAX_LARGE_BUFFER_CONNECTIONS, responses, stall: None }
    }

    fn check_write(&mut self, written: Poll<io::Result<usize>>, context: &mut Context<'_>) -> Poll<io::Result<usize>> {
        if written.is_ready() {
            self.stall = None;
            return written;
        }
        let start_stall_timer = || self.responses.clone().until_stall_blocks_others().boxed();
        ready!(self.stall.get_or_insert_with(start_stall_timer).poll_unpin(context));
        self.stall = None;
        Poll::Ready(Err(io::ErrorKind::TimedOut.into()))
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for LimitedStream<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if self.has_small_reads {
            Pin::new(&mut (&mut self.stream).take(SMALL_READ_BYTES)).poll_read(context, buffer)
        } else {
            Pin::new(&mut self.stream).poll_read(context, buffer)
        }
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for LimitedStream<S> {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.stream).poll_write(context, bytes);
        self.check_write(written, context)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        parts: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let written = Pin::new(&mut self.stream).poll_write_vectored(context, parts);
        self.check_write(written, context)
    }

    /// Without vectored writes, hyper copies each response into a buffer that is neither counted nor freed.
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
