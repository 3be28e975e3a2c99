//! Looks at the first byte of a stream without consuming it.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, ReadBuf};

/// A stream whose first byte is known, and is still returned by the next read.
///
/// That read also returns the bytes that follow. A `BufReader` would return the byte alone, and hyper doubles its buffer
/// if it has to read again for a request header. That costs 12 KiB for each connection.
pub(crate) struct PeekedStream<S> {
    stream: S,
    first: Option<u8>,
}

impl<S: AsyncRead + Unpin> PeekedStream<S> {
    /// Waits for the first byte, which is `None` if the stream is empty.
    pub(crate) async fn peek(mut stream: S) -> io::Result<(Option<u8>, PeekedStream<S>)> {
        let mut byte = [0];
        let first = (stream.read(&mut byte).await? == 1).then_some(byte[0]);
        Ok((first, PeekedStream { stream, first }))
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for PeekedStream<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let Some(first) = self.first.take_if(|_| buffer.remaining() > 0) else {
            return Pin::new(&mut self.stream).poll_read(context, buffer);
        };
        buffer.put_slice(&[first]);
        // The buffer already holds one byte, so this read succeeds even if no more bytes have arrived.
        let _ = Pin::new(&mut self.stream).poll_read(context, buffer)?;
        Poll::Ready(Ok(()))
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for PeekedStream<S> {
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

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncWriteExt, duplex};

    use super::*;

    #[tokio::test]
    async fn the_first_read_returns_all_bytes_that_have_arrived() {
        for sent in ["G", "GET / HTTP/1.1"] {
            let (mut client, stream) = duplex(64);
            client.write_all(sent.as_bytes()).await.expect("it fits");
            let (first, mut stream) = PeekedStream::peek(stream).await.expect("a byte");
            assert_eq!(first, Some(b'G'));

            let mut received = Vec::with_capacity(64);
            stream.read_buf(&mut received).await.expect("it is open");
            assert_eq!(received, sent.as_bytes());

            drop(client);
            assert_eq!(stream.read_buf(&mut received).await.expect("an end"), 0);
        }
    }
}
