//! Connections over turmoil's TCP, whose links can be broken in one direction.
//!
//! Each packet passes the rules of its link when it is read: it is delivered immediately, later, after the link is
//! repaired, or never. turmoil's own partitions are not used, because they have no retransmission, but TCP survives
//! short partitions.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::future::poll_fn;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Waker, ready};
use std::time::Duration;

use bytes::{Buf, Bytes};
use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::time::{Sleep, sleep};
use zonemq_faults::{LinkRule, Passage};
use zonemq_world::faulty::Latency;
use zonemq_world::{Address, Host, Listener, Network};

use super::gates::{Gate, Gates};
use super::{SimRandom, elapsed};
use crate::addresses::FIRST_PEER_PORT;
use crate::coverage::Coverage;

/// Number of bytes that a reader takes from turmoil in advance.
const INBOX_BYTES: usize = 4 << 20;
const READ_BYTES: usize = 16 << 10;

#[derive(Debug, Default)]
struct LinkState {
    rule: LinkRule,
    /// Tasks that wait until the link is open.
    waiting: Vec<Waker>,
}

/// All links of the simulated network. They can be broken here. Clones share them.
#[derive(Clone, Debug)]
pub(crate) struct Fabric {
    state: Arc<Mutex<FabricState>>,
    random: SimRandom,
    coverage: Coverage,
}

#[derive(Debug, Default)]
struct FabricState {
    /// Rules by sender and receiver.
    links: BTreeMap<(IpAddr, IpAddr), LinkState>,
    /// Hosts without power, which neither send nor receive.
    dark: BTreeSet<IpAddr>,
    /// Ports whose process is dead. Its system refuses connections at once, whereas turmoil would never answer.
    closed: BTreeSet<SocketAddr>,
    /// By sender and receiver: what happens to replies instead, on connections that the receiver has opened.
    replies: BTreeMap<(IpAddr, IpAddr), Passage>,
    /// Only a script has them.
    gates: Option<Gates>,
}

impl FabricState {
    fn rule(&self, from: IpAddr, to: IpAddr) -> LinkRule {
        let mut rule = self
            .links
            .get(&(from, to))
            .map_or_else(LinkRule::default, |link| link.rule);
        if self.dark.contains(&from) || self.dark.contains(&to) {
            rule.passage = Passage::Held;
        }
        rule
    }

    fn wait(&mut self, from: IpAddr, to: IpAddr, waker: &Waker) {
        let waiting = &mut self.links.entry((from, to)).or_default().waiting;
        if !waiting.iter().any(|known| known.will_wake(waker)) {
            waiting.push(waker.clone());
        }
    }

    fn wake_all(&mut self) {
        for link in self.links.values_mut() {
            link.waiting.drain(..).for_each(Waker::wake);
        }
    }
}

impl Fabric {
    pub(crate) fn new(seed: u64, coverage: &Coverage) -> Fabric {
        Fabric {
            state: Arc::default(),
            random: SimRandom::new(seed, "network"),
            coverage: coverage.clone(),
        }
    }

    /// Gives all further connections between nodes a gate. If such a connection has lost packets, it is reset as soon as
    /// its link works again, so that the repair shows at once.
    pub(crate) fn add_gates(&self) -> Gates {
        self.state.lock().gates.get_or_insert_default().clone()
    }

    /// Sets the rule for all packets from `from` to `to`.
    pub(crate) fn set(&self, from: IpAddr, to: IpAddr, rule: LinkRule) {
        let mut state = self.state.lock();
        state.links.entry((from, to)).or_default().rule = rule;
        state.wake_all();
    }

    /// Holds or releases only the replies from `from` to `to`, whatever the rule for their link is.
    pub(crate) fn set_replies(&self, from: IpAddr, to: IpAddr, passage: Passage) {
        let mut state = self.state.lock();
        state.replies.insert((from, to), passage);
        state.wake_all();
    }

    /// Disconnects a host without notifying its peers, or connects it again.
    pub(crate) fn set_power(&self, host: IpAddr, is_on: bool) {
        let mut state = self.state.lock();
        if is_on {
            state.dark.remove(&host);
        } else {
            state.dark.insert(host);
        }
        state.wake_all();
    }

    /// Lets a port refuse connections, or accept them again.
    pub(crate) fn set_closed(&self, address: SocketAddr, is_closed: bool) {
        let closed = &mut self.state.lock().closed;
        if is_closed {
            closed.insert(address);
        } else {
            closed.remove(&address);
        }
    }

    fn rule(&self, from: IpAddr, to: IpAddr) -> LinkRule {
        self.state.lock().rule(from, to)
    }

    /// Completes when both directions are open, because a connection needs a response.
    async fn passable(&self, from: IpAddr, to: IpAddr) {
        let mut was_blocked = false;
        poll_fn(|context| {
            let mut state = self.state.lock();
            for (from, to) in [(from, to), (to, from)] {
                if state.rule(from, to).passage != Passage::Open {
                    if !was_blocked {
                        self.coverage.add("network: connects blocked", 1);
                        was_blocked = true;
                    }
                    state.wait(from, to, context.waker());
                    return Poll::Pending;
                }
            }
            Poll::Ready(())
        })
        .await;
    }

    /// Additional latency of a packet.
    fn lateness(&self, rule: &LinkRule) -> Duration {
        let delay = rule.delay(&self.random);
        let retransmission = rule.retransmission(&self.random);
        if !retransmission.is_zero() {
            self.coverage.add("network: packets lost", 1);
        }
        let late = delay + retransmission;
        if !late.is_zero() {
            self.coverage.add("network: packets delayed", 1);
        }
        late
    }
}

/// The network of a host.
#[derive(Clone, Debug)]
pub(crate) struct SimNetwork {
    fabric: Fabric,
    me: IpAddr,
}

impl SimNetwork {
    pub(crate) fn new(fabric: &Fabric, me: IpAddr) -> SimNetwork {
        SimNetwork {
            fabric: fabric.clone(),
            me,
        }
    }

    /// `port` is that of the listener.
    fn stream(&self, inner: turmoil::net::TcpStream, peer: IpAddr, port: u16) -> SimStream {
        let gates = self
            .fabric
            .state
            .lock()
            .gates
            .clone()
            .filter(|_| port == FIRST_PEER_PORT);
        SimStream {
            inner,
            gate: gates.map(|gates| gates.open((peer, self.me))),
            is_opener: false,
            fabric: self.fabric.clone(),
            me: self.me,
            peer,
            inbox: VecDeque::new(),
            inbox_bytes: 0,
            last_due: Duration::ZERO,
            has_ended: false,
            is_dumb: false,
            timer: None,
            space: vec![0; READ_BYTES].into(),
        }
    }
}

impl Network for SimNetwork {
    type Stream = SimStream;
    type Listener = SimListener;

    async fn bind(&self, address: SocketAddr) -> io::Result<SimListener> {
        // turmoil only binds to the host's own address, and expects an unspecified one.
        let any = SocketAddr::new(Ipv4Addr::UNSPECIFIED.into(), address.port());
        Ok(SimListener {
            inner: turmoil::net::TcpListener::bind(any).await?,
            network: self.clone(),
        })
    }

    async fn connect(&self, address: &Address) -> io::Result<SimStream> {
        let Host::Ip(ip) = address.host else {
            return Err(io::Error::other("simulated hosts have no names"));
        };
        let address = SocketAddr::new(ip, address.port);
        self.fabric.passable(self.me, address.ip()).await;
        let there = self.fabric.rule(self.me, address.ip());
        let back = self.fabric.rule(address.ip(), self.me);
        let late = self.fabric.lateness(&there) + self.fabric.lateness(&back);
        if !late.is_zero() {
            sleep(late).await;
        }
        if self.fabric.state.lock().closed.contains(&address) {
            // Time must pass, or a client without pauses would try for ever within one step.
            sleep(Duration::from_millis(1)).await;
            return Err(io::ErrorKind::ConnectionRefused.into());
        }
        let stream = turmoil::net::TcpStream::connect(address).await?;
        Ok(SimStream {
            is_opener: true,
            ..self.stream(stream, address.ip(), address.port())
        })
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

/// A connection.
pub(crate) struct SimStream {
    inner: turmoil::net::TcpStream,
    gate: Option<Gate>,
    fabric: Fabric,
    me: IpAddr,
    peer: IpAddr,
    /// Whether this end has opened the connection, and so reads replies.
    is_opener: bool,
    /// Received data in order, with the time from which it may be read.
    inbox: VecDeque<(Duration, Arrival)>,
    inbox_bytes: usize,
    last_due: Duration,
    has_ended: bool,
    /// Data was lost, so nothing more arrives.
    is_dumb: bool,
    timer: Option<Pin<Box<Sleep>>>,
    space: Box<[u8]>,
}

impl SimStream {
    /// Takes data that turmoil has delivered.
    fn take_arrivals(&mut self, context: &mut Context<'_>) {
        match self
            .gate
            .as_ref()
            .map(|gate| gate.delivered(context.waker()))
        {
            Some(Some(parts)) => parts
                .into_iter()
                .for_each(|it| self.arrive(Arrival::Bytes(it), Duration::ZERO)),
            Some(None) => self.arrive(
                Arrival::End(Err(io::ErrorKind::ConnectionReset.into())),
                Duration::ZERO,
            ),
            None => {}
        }
        while !self.has_ended && self.inbox_bytes < INBOX_BYTES {
            let is_lost = self.gate.is_some()
                && (self.is_dumb
                    || self.fabric.rule(self.peer, self.me).passage == Passage::Swallowed);
            let (mut buffer, mut latency) = (ReadBuf::new(&mut self.space), Duration::ZERO);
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
        let rule = self.fabric.rule(self.peer, self.me);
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
            Passage::Held => self.fabric.coverage.add("network: packets held", 1),
            // No fault rejects connections.
            Passage::Swallowed | Passage::Refused => self.is_dumb = true,
        }
        if self.is_dumb {
            self.fabric.coverage.add("network: packets swallowed", 1);
            return;
        }
        if length == 0 && !self.has_ended {
            // The gate holds all of it.
            return;
        }
        let mut due = elapsed() + latency + self.fabric.lateness(&rule);
        // Packets can overtake each other, but TCP delivers them in order.
        due = due.max(self.last_due);
        if rule.bytes_per_second.is_some() {
            due += rule.transmission(length);
            self.fabric
                .coverage
                .add("network: bytes throttled", length as u64);
        }
        self.last_due = due;
        self.inbox_bytes += length;
        self.inbox.push_back((due, arrival));
    }

    /// Whether a connection with a gate has lost packets on a link that works again.
    fn is_reset(&self, reader: &Waker) -> bool {
        if !self.is_dumb || self.gate.is_none() {
            return false;
        }
        let mut state = self.fabric.state.lock();
        state.wait(self.peer, self.me, reader);
        state.rule(self.peer, self.me).passage == Passage::Open
    }

    /// Completes when the first data may be read.
    fn poll_due(&mut self, context: &mut Context<'_>) -> Poll<()> {
        let Some((due, _)) = self.inbox.front() else {
            return Poll::Pending;
        };
        let mut state = self.fabric.state.lock();
        let of_replies = state
            .replies
            .get(&(self.peer, self.me))
            .filter(|_| self.is_opener)
            .copied();
        if of_replies.unwrap_or_else(|| state.rule(self.peer, self.me).passage) != Passage::Open {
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
            // It remains, so that it is read again.
            Some((_, Arrival::End(Ok(())))) => Poll::Ready(Ok(())),
            Some((_, Arrival::End(Err(error)))) => Poll::Ready(Err(error.kind().into())),
            None => Poll::Pending,
        }
    }
}

impl AsyncWrite for SimStream {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let written = ready!(Pin::new(&mut self.inner).poll_write(context, bytes));
        if let (Some(gate), Ok(length)) = (&mut self.gate, &written) {
            gate.sent(&bytes[..*length]);
        }
        match written {
            // The peer's reset was lost, so the data is lost without an error.
            Err(_) if self.fabric.rule(self.peer, self.me).passage != Passage::Open => {
                Poll::Ready(Ok(bytes.len()))
            }
            written => Poll::Ready(written),
        }
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_shutdown(context)
    }
}
