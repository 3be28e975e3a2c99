//! A connection that applies the rules of its link in both directions, on the side that has opened it.
//!
//! Data in transit is kept in a queue for each direction, with the time at which it arrives. The queues advance when
//! the connection is read or written. So both halves must belong to one task, as in `zonemq_raft`, which reads all the
//! time.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::Instant;
use zonemq_faults::{LinkRule, Passage};

use super::rules::SharedFaultRules;
use super::transit::{Transit, Wait};
use crate::Random;

/// The limit for data in transit, about the size of a system's socket buffers. More data blocks the writer.
const MAX_TRANSIT_BYTES: usize = 4 << 20;
const READ_BYTES: usize = 16 << 10;
const WRITE_BYTES: usize = 64 << 10;

/// A connection with or without rules.
#[derive(Debug)]
pub struct FaultyStream<S: Send + 'static, C> {
    /// `None` only while the stream is being dropped.
    socket: Option<S>,
    link: Option<Box<Link<C>>>,
}

/// The two ends of a connection.
#[derive(Debug)]
pub(super) struct Ends<C> {
    pub(super) faults: SharedFaultRules,
    pub(super) me: u64,
    pub(super) peer: u64,
    pub(super) random: C,
}

#[derive(Debug)]
struct Link<C> {
    ends: Ends<C>,
    leaving: Transit,
    arriving: Transit,
    /// How the connection has ended, for the reader.
    end: Option<Result<(), io::ErrorKind>>,
    /// Why nothing can be written any more.
    broken: Option<io::ErrorKind>,
    reader: Wait,
    writer: Wait,
}

impl<S: Send + 'static, C> FaultyStream<S, C> {
    /// A connection without rules.
    pub(super) fn plain(socket: S) -> Self {
        FaultyStream { socket: Some(socket), link: None }
    }

    /// A connection that this node has opened.
    pub(super) fn between(socket: S, ends: Ends<C>) -> Self {
        FaultyStream {
            socket: Some(socket),
            link: Some(Box::new(Link {
                ends,
                leaving: Transit::default(),
                arriving: Transit::default(),
                end: None,
                broken: None,
                reader: Wait::default(),
                writer: Wait::default(),
            })),
        }
    }
}

impl<C: Random> Link<C> {
    /// Whether reads and writes can bypass the queues.
    fn is_calm(&self) -> bool {
        self.ends.faults.is_calm() && self.leaving.is_untouched() && self.arriving.is_untouched() && self.end.is_none()
    }

    /// The rules for both directions, or an error if a firewall resets the connection.
    fn rules(&self) -> io::Result<(LinkRule, LinkRule)> {
        let Ends { me, peer, .. } = self.ends;
        let (outbound, inbound) = self.ends.faults.read(|rules| rules.connection(me, peer));
        if outbound.passage == Passage::Refused {
            return Err(io::ErrorKind::ConnectionReset.into());
        }
        Ok((outbound, inbound))
    }

    /// Writes the data that has passed the link. Returns when the next data will have passed.
    fn deliver<S: AsyncWrite + Unpin>(
        &mut self,
        socket: &mut S,
        (outbound, inbound): (LinkRule, LinkRule),
        context: &mut Context<'_>,
    ) -> Option<Instant> {
        match outbound.passage {
            Passage::Open => {}
            Passage::Swallowed if !self.leaving.is_empty() => self.leaving.lose_all(),
            Passage::Swallowed | Passage::Held | Passage::Refused | Passage::Dropped => return None,
        }
        while let Some((due, bytes)) = self.leaving.first() {
            if due > Instant::now() && outbound != LinkRule::default() {
                return Some(due);
            }
            match Pin::new(&mut *socket).poll_write(context, bytes) {
                Poll::Pending => return None,
                Poll::Ready(Ok(count)) => self.leaving.take(count),
                Poll::Ready(Err(error)) => {
                    self.leaving.lose_all();
                    // Otherwise the peer's reset does not get through either, and the data is lost silently.
                    if inbound.passage.is_open() {
                        self.broken = Some(error.kind());
                    }
                }
            }
        }
        None
    }

    /// Reads the data that has reached this node, and queues it until it has passed the link.
    fn take_arrivals<S: AsyncRead + Unpin>(&mut self, socket: &mut S, inbound: LinkRule, context: &mut Context<'_>) {
        // Held data stays in the socket buffers, which blocks the sender in the end.
        while inbound.passage != Passage::Held && self.end.is_none() && self.arriving.bytes() < MAX_TRANSIT_BYTES {
            let mut space = vec![0; READ_BYTES];
            let mut buffer = ReadBuf::new(&mut space);
            match Pin::new(&mut *socket).poll_read(context, &mut buffer) {
                Poll::Pending => return,
                Poll::Ready(Err(error)) => self.end = Some(Err(error.kind())),
                Poll::Ready(Ok(())) if buffer.filled().is_empty() => self.end = Some(Ok(())),
                Poll::Ready(Ok(())) => {
                    let count = buffer.filled().len();
                    space.truncate(count);
                    self.arriving.add(space, &inbound, &self.ends.random);
                }
            }
            if inbound.passage == Passage::Swallowed {
                self.arriving.lose_all();
            }
        }
    }

    fn poll_read<S: AsyncRead + AsyncWrite + Unpin>(
        &mut self,
        socket: &mut S,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.reader.arm(&self.ends.faults);
        let rules = self.rules()?;
        let (_, inbound) = rules;
        let delivery = self.deliver(socket, rules, context);
        self.take_arrivals(socket, inbound, context);
        let mut arrival = None;
        if inbound.passage.is_open() && !self.arriving.has_lost_data() {
            match (self.arriving.first(), self.end) {
                (Some((due, _)), _) if due > Instant::now() && inbound != LinkRule::default() => {
                    arrival = Some(due);
                }
                (Some((_, bytes)), _) => {
                    let count = bytes.len().min(buffer.remaining());
                    buffer.put_slice(&bytes[..count]);
                    self.arriving.take(count);
                    return Poll::Ready(Ok(()));
                }
                (None, Some(end)) => return Poll::Ready(end.map_err(io::Error::from)),
                (None, None) => {}
            }
        }
        let next = [delivery, arrival].into_iter().flatten().min();
        self.reader.register(next, context);
        Poll::Pending
    }

    fn poll_write<S: AsyncWrite + Unpin>(
        &mut self,
        socket: &mut S,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.writer.arm(&self.ends.faults);
        let rules = self.rules()?;
        let (outbound, _) = rules;
        let delivery = self.deliver(socket, rules, context);
        if let Some(kind) = self.broken {
            return Poll::Ready(Err(kind.into()));
        }
        if self.leaving.bytes() >= MAX_TRANSIT_BYTES {
            self.writer.register(delivery, context);
            return Poll::Pending;
        }
        let count = bytes.len().min(WRITE_BYTES);
        self.leaving.add(bytes[..count].to_vec(), &outbound, &self.ends.random);
        if outbound.passage == Passage::Swallowed {
            self.leaving.lose_all();
        }
        let delivery = self.deliver(socket, rules, context);
        self.writer.register(delivery, context);
        Poll::Ready(Ok(count))
    }

    fn poll_shutdown<S: AsyncWrite + Unpin>(
        &mut self,
        socket: &mut S,
        context: &mut Context<'_>,
    ) -> Poll<io::Result<()>> {
        self.writer.arm(&self.ends.faults);
        let rules = self.rules()?;
        let delivery = self.deliver(socket, rules, context);
        if self.leaving.is_empty() && rules.0.passage.is_open() {
            return Pin::new(socket).poll_shutdown(context);
        }
        self.writer.register(delivery, context);
        Poll::Pending
    }
}

fn not_connected() -> io::Error {
    io::ErrorKind::NotConnected.into()
}

impl<S, C> AsyncRead for FaultyStream<S, C>
where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    C: Random,
{
    fn poll_read(self: Pin<&mut Self>, context: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        let socket = this.socket.as_mut().ok_or_else(not_connected)?;
        match &mut this.link {
            Some(link) if !link.is_calm() => link.poll_read(socket, context, buffer),
            _ => Pin::new(socket).poll_read(context, buffer),
        }
    }
}

impl<S, C> AsyncWrite for FaultyStream<S, C>
where
    S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    C: Random,
{
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let this = self.get_mut();
        let socket = this.socket.as_mut().ok_or_else(not_connected)?;
        match &mut this.link {
            Some(link) if !link.is_calm() => link.poll_write(socket, context, bytes),
            _ => Pin::new(socket).poll_write(context, bytes),
        }
    }

    fn poll_flush(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        // Data in transit counts as flushed, like data in a socket buffer.
        let socket = self.get_mut().socket.as_mut().ok_or_else(not_connected)?;
        Pin::new(socket).poll_flush(context)
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        let socket = this.socket.as_mut().ok_or_else(not_connected)?;
        match &mut this.link {
            Some(link) if !link.is_calm() => link.poll_shutdown(socket, context),
            _ => Pin::new(socket).poll_shutdown(context),
        }
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffers: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let this = self.get_mut();
        if let Some(socket) = &mut this.socket
            && this.link.as_ref().is_none_or(|link| link.is_calm())
        {
            return Pin::new(socket).poll_write_vectored(context, buffers);
        }
        let first = buffers.iter().find(|buffer| !buffer.is_empty());
        let bytes = first.map_or(&[][..], |buffer| buffer);
        Pin::new(this).poll_write(context, bytes)
    }

    fn is_write_vectored(&self) -> bool {
        self.socket.as_ref().is_some_and(AsyncWrite::is_write_vectored)
    }
}

impl<S: Send + 'static, C> Drop for FaultyStream<S, C> {
    /// If the link is blocked, the peer does not notice the end of the connection.
    fn drop(&mut self) {
        let (Some(socket), Some(link)) = (self.socket.take(), self.link.take()) else {
            return;
        };
        let Ends { faults, me, peer, .. } = link.ends;
        let blocks = move |passage| matches!(passage, Passage::Dropped | Passage::Held | Passage::Swallowed);
        if !faults.read(|rules| blocks(rules.link(me, peer).passage)) {
            return;
        }
        if let Ok(runtime) = tokio::runtime::Handle::try_current() {
            runtime.spawn(async move {
                faults.wait_until(|rules| !blocks(rules.link(me, peer).passage)).await;
                drop(socket);
            });
        }
    }
}
