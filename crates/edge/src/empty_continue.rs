//! Sends `100 Continue` for a request that has the header `Expect` but no body. hyper omits the interim response in that
//! case, while S3 sends it. After an empty upload without it, boto3 misreads the response or the next one.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::task::{Context, Poll, ready};

use hyper::body::Body;
use hyper::header::EXPECT;
use hyper::{Request, Version};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use crate::early_close::GuardedReader;

const CONTINUE: &[u8] = b"HTTP/1.1 100 Continue\r\n\r\n";

/// A flag that says that `100 Continue` must precede the next response of a connection. Clones share the flag.
#[derive(Clone, Default)]
pub(crate) struct Expectation(Arc<AtomicBool>);

impl Expectation {
    pub(crate) fn note(&self, request: &Request<impl Body>) {
        if request.body().is_end_stream()
            && request.version() == Version::HTTP_11
            && request.headers().contains_key(EXPECT)
        {
            self.0.store(true, Relaxed);
        }
    }
}

/// The stream that hyper uses, above TLS. It inserts `100 Continue` into writes, and reads through a [`GuardedReader`].
pub(crate) struct ContinuingStream<S> {
    stream: S,
    reader: GuardedReader,
    expectation: Expectation,
    unwritten: &'static [u8],
    is_flushed: bool,
}

impl<S: AsyncWrite + Unpin> ContinuingStream<S> {
    pub(crate) fn new(stream: S, reader: GuardedReader, expectation: Expectation) -> Self {
        ContinuingStream { stream, reader, expectation, unwritten: &[], is_flushed: true }
    }

    fn poll_continue(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        // Insert only after a flush. Otherwise the response to an earlier, pipelined request may be half written.
        if self.expectation.0.load(Relaxed) && self.expectation.0.swap(false, Relaxed) && self.is_flushed {
            self.unwritten = CONTINUE;
        }
        self.is_flushed = false;
        while !self.unwritten.is_empty() {
            match ready!(Pin::new(&mut self.stream).poll_write(context, self.unwritten))? {
                0 => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                written => self.unwritten = &self.unwritten[written..],
            }
        }
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for ContinuingStream<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let this = &mut *self;
        this.reader.poll_read(&mut this.stream, context, buffer)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for ContinuingStream<S> {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        ready!(self.poll_continue(context))?;
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        parts: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        ready!(self.poll_continue(context))?;
        Pin::new(&mut self.stream).poll_write_vectored(context, parts)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.is_flushed = true;
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}
