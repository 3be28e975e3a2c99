//! Sends `100 Continue` for a request that expects it but has no body, which hyper does not. S3 does, and after an empty
//! upload without it, boto3 misreads this response or the next one.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::task::{Context, Poll, ready};

use hyper::body::Body;
use hyper::header::EXPECT;
use hyper::{Request, Version};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

use super::early_close::GuardedReader;

const CONTINUE: &[u8] = b"HTTP/1.1 100 Continue\r\n\r\n";

/// Whether the next response of a connection needs it.
#[derive(Clone, Default)]
pub(super) struct Expectation(Arc<AtomicBool>);

impl Expectation {
    pub(super) fn note(&self, request: &Request<impl Body>) {
        if request.body().is_end_stream()
            && request.version() == Version::HTTP_11
            && request.headers().contains_key(EXPECT)
        {
            self.0.store(true, Relaxed);
        }
    }
}

/// The stream as hyper sees it, above TLS.
pub(super) struct ContinuingStream<S> {
    stream: S,
    reader: GuardedReader,
    expectation: Expectation,
    unwritten: &'static [u8],
    is_flushed: bool,
}

impl<S: AsyncWrite + Unpin> ContinuingStream<S> {
    pub(super) fn new(stream: S, reader: GuardedReader, expectation: Expectation) -> Self {
        ContinuingStream {
            stream,
            reader,
            expectation,
            unwritten: &[],
            is_flushed: true,
        }
    }

    fn poll_continue(&mut self, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        // The response to an earlier request may be half written, if the client has not waited for it.
        if self.expectation.0.load(Relaxed)
            && self.expectation.0.swap(false, Relaxed)
            && self.is_flushed
        {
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
        let me = &mut *self;
        me.reader.poll_read(&mut me.stream, context, buffer)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for ContinuingStream<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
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
