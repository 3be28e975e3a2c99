//! Connections over turmoil's TCP, whose links can be broken in one direction.
//!
//! Each packet passes the rules of its link when it is read: it is delivered immediately, later, after the link is
//! repaired, or never. turmoil's own partitions are not used, because they have no retransmission, but TCP survives
//! short partitions. Data that a link holds back still arrives after its sender has closed the connection, but not
//! after a reset.

use std::collections::VecDeque;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::pin::Pin;
use std::task::{Context, Poll, Waker, ready};
use std::time::Duration;

use bytes::{Buf, Bytes};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Sleep, sleep};
use zonemq_faults::{LinkRule, Passage};
use zonemq_world::faulty::Latency;
use zonemq_world::{Address, Host, Listener, Network};

use super::elapsed;
use super::fabric::{Fabric, FabricState};
use super::gates::Gate;
use crate::cluster::addresses::FIRST_PEER_PORT;

/// Number of bytes that a reader takes from turmoil in advance.
const INBOX_BYTES: usize = 4 << 20;
const READ_BYTES: usize = 16 << 10;
/// The maximum number of bytes that a slow reader accepts in one write.
const WINDOW_BYTES: usize = 32 << 10;

/// The network of a host.
#[derive(Clone, Debug)]
pub(crate) struct SimNetwork {
    fabric: Fabric,
    me: IpAddr,
}

impl SimNetwork {
    pub(crate) fn new(fabric: &Fabric, me: IpAddr) -> SimNetwork {
        SimNetwork { fabric: fabric.clone(), me }
    }

    /// Wraps a turmoil connection. `port` is the listener's port.
    fn stream(&self, inner: turmoil::net::TcpStream, peer: IpAddr, port: u16) -> SimStream {
        let gates = self.fabric.state.lock().gates.clone().filter(|_| port == FIRST_PEER_PORT);
        let rate = self.fabric.state.lock().slow_readers.get(&peer).copied();
        SimStream {
            window: rate.map(|bytes_per_second| Window { bytes_per_second, opens: Box::pin(sleep(Duration::ZERO)) }),
            remote: inner.peer_addr().ok(),
            reset_on_drop: None,
            inner,
            gate: gates.map(|gates| gates.open((peer, self.me))),
            port,
            is_opener: false,
            fabric: self.fabric.clone(),
            me: self.me,
            peer,
            inbox: VecDeque::new(),
            inbox_bytes: 0,
            last_due: Duration::ZERO,
            has_ended: false,
            has_lost_data: false,
            timer: None,
            read_buffer: vec![0; READ_BYTES].into(),
        }
    }
}

impl Network for SimNetwork {
    type Stream = SimStream;
    type Listener = SimListener;

    async fn bind(&self, address: SocketAddr) -> io::Result<SimListener> {
        // turmoil only binds to the host's own address, and expects an unspecified one.
        let any = SocketAddr::new(Ipv4Addr::UNSPECIFIED.into(), address.port());
        Ok(SimListener { inner: turmoil::net::TcpListener::bind(any).await?, network: self.clone() })
    }

    async fn connect(&self, address: &Address) -> io::Result<SimStream> {
        let Host::Ip(ip) = address.host else {
            return Err(io::Error::other("simulated hosts have no names"));
        };
        let address = SocketAddr::new(ip, address.port);
        let is_refused = self.fabric.rule(self.me, ip).passage == Passage::Refused;
        if is_refused {
            self.fabric.coverage.add("network: connects refused", 1);
        } else {
            self.fabric.passable(self.me, ip).await;
        }
        let outbound = self.fabric.rule(self.me, address.ip());
        let inbound = self.fabric.rule(address.ip(), self.me);
        let latency = self.fabric.extra_latency(&outbound) + self.fabric.extra_latency(&inbound);
        if !latency.is_zero() {
            sleep(latency).await;
        }
        if is_refused || self.fabric.state.lock().closed.contains(&address) {
            // Time must pass, or a client without pauses would try for ever within one step.
            sleep(Duration::from_millis(1)).await;
            return Err(io::ErrorKind::ConnectionRefused.into());
        }
        let stream = turmoil::net::TcpStream::connect(address).await?;
        self.fabric.state.lock().reset.remove(&stream.local_addr()?);
        Ok(SimStream { is_opener: true, ..self.stream(stream, address.ip(), address.port()) })
    }

    async fn connect_abortive(&self, address: &Address) -> io::Result<SimStream> {
        let mut stream = self.connect(address).await?;
        stream.reset_on_drop =
            Some(Reset { fabric: self.fabric.clone(), from: stream.inner.local_addr()?, to: stream.peer });
        Ok(stream)
    }
}

/// A bound listener.
pub(crate) struct SimListener {
    inner: turmoil::net::TcpListener,
    network: SimNetwork,
}

impl Listener for SimListener {
    type Stream = SimStream;

    fn local_addr(&self) -> io::Result<SocketAddr> {
        let bound = self.inner.local_addr()?;
        Ok(SocketAddr::new(self.network.me, bound.port()))
    }

    async fn accept(&self) -> io::Result<(SimStream, SocketAddr)> {
        let (stream, peer) = self.inner.accept().await?;
        let port = self.inner.local_addr()?.port();
        Ok((self.network.stream(stream, peer.ip(), port), peer))
    }
}

/// Data that turmoil has delivered, but the reader has not read.
enum Arrival {
    Bytes(Bytes),
    End(io::Result<()>),
}

/// Resets a connection when it is dropped.
struct Reset {
    fabric: Fabric,
    from: SocketAddr,
    to: IpAddr,
}

impl Drop for Reset {
    fn drop(&mut self) {
        if self.fabric.rule(self.from.ip(), self.to).for_requests().passage == Passage::Held {
            self.fabric.state.lock().reset.insert(self.from);
            self.fabric.coverage.add("network: resets lost", 1);
        }
    }
}

/// The receive window of a slow reader: its rate, and the time at which it accepts the next write.
struct Window {
    bytes_per_second: usize,
    opens: Pin<Box<Sleep>>,
}

/// A connection.
pub(crate) struct SimStream {
    inner: turmoil::net::TcpStream,
    remote: Option<SocketAddr>,
    reset_on_drop: Option<Reset>,
    gate: Option<Gate>,
    /// Present if the peer reads slowly.
    window: Option<Window>,
    fabric: Fabric,
    me: IpAddr,
    peer: IpAddr,
    /// The port of the listener.
    port: u16,
    /// Whether this end has opened the connection, and so reads replies.
    is_opener: bool,
    /// Received data in order, with the time from which it may be read.
    inbox: VecDeque<(Duration, Arrival)>,
    inbox_bytes: usize,
    last_due: Duration,
    has_ended: bool,
    /// Whether a packet was dropped, after which nothing more arrives on this connection.
    has_lost_data: bool,
    timer: Option<Pin<Box<Sleep>>>,
    read_buffer: Box<[u8]>,
}

impl SimStream {
    /// The rule for the packets that this end receives.
    fn inbound(&self, state: &FabricState) -> LinkRule {
        let rule = state.rule(self.peer, self.me);
        if self.is_opener { rule.for_replies() } else { rule.for_requests() }
    }

    /// Takes data that turmoil has delivered.
    fn take_arrivals(&mut self, context: &mut Context<'_>) {
        match self.gate.as_ref().map(|gate| gate.delivered(context.waker())) {
            Some(Some(parts)) => parts.into_iter().for_each(|it| self.arrive(Arrival::Bytes(it), Duration::ZERO)),
            Some(None) => self.arrive(Arrival::End(Err(io::ErrorKind::ConnectionReset.into())), Duration::ZERO),
            None => {}
        }
        while !self.has_ended && self.inbox_bytes < INBOX_BYTES {
            let is_lost = self.gate.is_some()
                && (self.has_lost_data || self.fabric.rule(self.peer, self.me).passage == Passage::Swallowed);
            let mut buffer = ReadBuf::new(&mut self.read_buffer);
            let mut latency = Duration::ZERO;
            let arrival = match Pin::new(&mut self.inner).poll_read(context, &mut buffer) {
                Poll::Pending => return,
                Poll::Ready(Err(error)) => Arrival::End(Err(error)),
                Poll::Ready(Ok(())) if buffer.filled().is_empty() => Arrival::End(Ok(())),
                Poll::Ready(Ok(())) => match self.gate.as_mut().filter(|_| !is_lost) {
                    None => Arrival::Bytes(Bytes::copy_from_slice(buffer.filled())),
                    Some(gate) => {
                        let passed;
                        (passed, latency) = gate.arrived(buffer.filled());
                        Arrival::Bytes(passed)
                    }
                },
            };
            self.arrive(arrival, latency);
        }
    }

    fn arrive(&mut self, arrival: Arrival, latency: Duration) {
        let rule = self.inbound(&self.fabric.state.lock());
        let length = match &arrival {
            Arrival::Bytes(bytes) => bytes.len(),
            Arrival::End(_) => 0,
        };
        self.has_ended = matches!(arrival, Arrival::End(_));
        if self.has_ended {
            self.gate.iter().for_each(Gate::close);
        }
        match rule.passage {
            Passage::Open => {}
            Passage::Held | Passage::Dropped => self.fabric.coverage.add("network: packets held", 1),
            Passage::Swallowed | Passage::Refused => self.has_lost_data = true,
        }
        if self.has_lost_data {
            self.fabric.coverage.add("network: packets swallowed", 1);
            return;
        }
        if length == 0 && !self.has_ended {
            // The gate holds all of it.
            return;
        }
        let mut due = elapsed() + latency + self.fabric.extra_latency(&rule);
        // Packets can overtake each other, but TCP delivers them in order.
        due = due.max(self.last_due);
        if rule.bytes_per_second.is_some() {
            due += rule.transmission(length);
            self.fabric.coverage.add("network: bytes throttled", length as u64);
        }
        self.last_due = due;
        self.inbox_bytes += length;
        self.inbox.push_back((due, arrival));
    }

    /// Whether a connection between nodes is on a link that refuses them, or has a gate and has lost packets on a link
    /// that works again.
    fn is_reset(&self, reader: &Waker) -> bool {
        if self.port != FIRST_PEER_PORT {
            return false;
        }
        let mut state = self.fabric.state.lock();
        state.wait(self.peer, self.me, reader);
        let (opener, listener) = if self.is_opener { (self.me, self.peer) } else { (self.peer, self.me) };
        state.rule(opener, listener).passage == Passage::Refused
            || (self.inbound(&state).passage.is_open() && self.has_lost_data && self.gate.is_some())
    }

    /// Completes when the first data may be read.
    fn poll_due(&mut self, context: &mut Context<'_>) -> Poll<()> {
        let Some((due, _)) = self.inbox.front() else {
            return Poll::Pending;
        };
        let mut state = self.fabric.state.lock();
        let reply_passage = state.replies.get(&(self.peer, self.me)).filter(|_| self.is_opener).copied();
        if reply_passage.unwrap_or_else(|| self.inbound(&state).passage) != Passage::Open {
            state.wait(self.peer, self.me, context.waker());
            return Poll::Pending;
        }
        drop(state);
        let now = elapsed();
        if *due > now {
            let mut timer = Box::pin(sleep(due.saturating_sub(now)));
            if timer.as_mut().poll(context).is_pending() {
                self.timer = Some(timer);
                return Poll::Pending;
            }
        }
        self.timer = None;
        Poll::Ready(())
    }
}

impl AsyncRead for SimStream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let this = &mut *self;
        this.take_arrivals(context);
        if this.remote.is_some_and(|it| this.fabric.state.lock().reset.remove(&it)) {
            // Nothing is retransmitted, not even the reset. This end learns of it when it writes.
            this.inbox = VecDeque::new();
            this.inbox_bytes = 0;
            this.has_lost_data = true;
        }
        if this.is_reset(context.waker()) {
            return Poll::Ready(Err(io::ErrorKind::ConnectionReset.into()));
        }
        ready!(this.poll_due(context));
        match this.inbox.front_mut() {
            Some((_, Arrival::Bytes(bytes))) => {
                let length = bytes.len().min(buffer.remaining());
                buffer.put_slice(&bytes[..length]);
                bytes.advance(length);
                this.inbox_bytes -= length;
                if bytes.is_empty() {
                    this.inbox.pop_front();
                }
                Poll::Ready(Ok(()))
            }
            // The end of the stream stays in the inbox, so that later reads see it too.
            Some((_, Arrival::End(Ok(())))) => Poll::Ready(Ok(())),
            Some((_, Arrival::End(Err(error)))) => Poll::Ready(Err(error.kind().into())),
            None => Poll::Pending,
        }
    }
}

impl AsyncWrite for SimStream {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, mut bytes: &[u8]) -> Poll<io::Result<usize>> {
        if let Some(window) = &mut self.window {
            ready!(window.opens.as_mut().poll(context));
            bytes = &bytes[..bytes.len().min(WINDOW_BYTES)];
            let micros = bytes.len() as u64 * 1_000_000 / window.bytes_per_second as u64;
            window.opens = Box::pin(sleep(Duration::from_micros(micros)));
        }
        let written = ready!(Pin::new(&mut self.inner).poll_write(context, bytes));
        if let (Some(gate), Ok(length)) = (&mut self.gate, &written) {
            gate.sent(&bytes[..*length]);
        }
        match written {
            // The peer's reset was lost, so the data is lost without an error.
            Err(_) if !self.inbound(&self.fabric.state.lock()).passage.is_open() => Poll::Ready(Ok(bytes.len())),
            written => Poll::Ready(written),
        }
    }

    /// Without vectored writes, hyper would copy a response for a slow reader, and its memory would look free.
    fn is_write_vectored(&self) -> bool {
        self.window.is_some()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_shutdown(context)
    }
}
