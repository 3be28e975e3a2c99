//! The router's end of a link: a table of the open calls, and the task that hands each response to its call.

use std::collections::BTreeMap;
use std::io;
use std::mem::DropGuard;
use std::sync::Arc;

use axum::http::{Request, Response};
use bytes::Bytes;
use parking_lot::Mutex;
use tokio::io::ReadHalf;
use tokio::sync::{Notify, mpsc, oneshot};
use zonemq_keys::RouterKey;
use zonemq_world::AnyStream;

use super::frame::{self, Frame, FrameReader, Kind};
use super::handshake;
use super::outbox::{FULL_BYTES, Outbox};
use crate::caller::{Caller, RouterGrant};

/// A link without calls is pinged after this many probes, so that the node and firewalls keep it open. At the slower
/// rate for a node on standby, these probes take half of the node's idle timeout.
const IDLE_PROBES: u32 = 30;
/// A link is broken if it stays silent during this many pings. Each ping follows a probe that the node has answered on
/// another connection, so a paused node keeps its link.
const MAX_UNANSWERED_PINGS: u32 = 20;

/// Why a request has no response from a node.
#[derive(Debug)]
pub(crate) enum NoResponse {
    /// The node has not executed the request, and never will.
    NotExecuted,
    /// The node may have executed the request. The text is the reason.
    Failed(String),
    /// The node has responded, but the router has no memory for the body.
    NoMemory,
}

impl NoResponse {
    fn of_broken_call() -> NoResponse {
        NoResponse::Failed("it has stopped, is paused, or is cut off".to_owned())
    }
}

/// The body of a response on a link.
pub(crate) enum LinkBody {
    Small(Bytes),
    Large(LargeBody),
}

pub(crate) struct Link {
    outbox: Outbox,
    calls: Mutex<Calls>,
    is_silent: Notify,
}

#[derive(Default)]
struct Calls {
    open: BTreeMap<u64, Awaited>,
    last_number: u64,
    has_ended: bool,
    /// The probes and the pings since the node has last sent anything on this link.
    probes: u32,
    pings: u32,
}

/// The part of its response that an open call waits for. Dropping this entry makes the call fail.
enum Awaited {
    Response(oneshot::Sender<Reply>),
    /// The parts of a large body, of which `rest` bytes are missing. The channel needs no bound, because the node sends
    /// only the bytes that the call has pulled.
    Parts {
        to: mpsc::UnboundedSender<Bytes>,
        rest: usize,
    },
}

enum Reply {
    Whole(Response<Bytes>),
    /// A response without its body, the length of the body, and the channel on which its parts arrive after a pull.
    Large(Response<Bytes>, usize, mpsc::UnboundedReceiver<Bytes>),
    NotExecuted,
}

/// A guard that cancels its call on drop if the call is still open, so that the node sees that the client has hung up.
type CancelGuard = DropGuard<(Arc<Link>, u64), fn((Arc<Link>, u64))>;

fn cancel_if_open((link, call): (Arc<Link>, u64)) {
    if link.calls.lock().open.remove(&call).is_some() {
        link.outbox.signal(Kind::Cancel, call);
    }
}

/// A large body, which stays at the node until it is pulled.
pub(crate) struct LargeBody {
    call: CancelGuard,
    parts: mpsc::UnboundedReceiver<Bytes>,
    length: usize,
    /// How many bytes were asked for, and how many were handed out.
    pulled: usize,
    taken: usize,
}

impl LargeBody {
    pub(crate) fn length(&self) -> usize {
        self.length
    }

    /// Returns the next part, or `None` at the end. Pulls the next `window` bytes once all pulled bytes have been
    /// returned.
    pub(crate) async fn next_part(&mut self, window: usize) -> Option<Result<Bytes, NoResponse>> {
        if self.taken >= self.length {
            return None;
        } else if self.taken >= self.pulled {
            debug_assert!(window > 0, "an empty pull would wait forever for its part");
            self.pulled = self.taken + window;
            let (link, call) = &*self.call;
            let fill = |bytes: &mut _| frame::put_window(bytes, window);
            link.outbox.send(Kind::Pull, *call, fill);
        }
        let part = self.parts.recv().await;
        self.taken += part.as_ref().map_or(0, Bytes::len);
        Some(part.ok_or_else(NoResponse::of_broken_call))
    }

    /// Pulls all of the body at once.
    pub(crate) async fn whole(mut self) -> Result<Bytes, NoResponse> {
        let mut whole = Vec::with_capacity(self.length);
        while let Some(part) = self.next_part(self.length).await {
            whole.extend_from_slice(&part?);
        }
        debug_assert_eq!(whole.len(), self.length, "a body that is too short or too long fails its call");
        Ok(whole.into())
    }
}

/// Reads and writes a link. When this is dropped, the connection is reset, and all open calls fail.
pub(crate) struct Driver {
    link: Arc<Link>,
    reader: FrameReader<ReadHalf<AnyStream>>,
}

impl Link {
    pub(crate) async fn open(mut stream: AnyStream, key: &RouterKey) -> io::Result<(Arc<Link>, Driver)> {
        handshake::prove(&mut stream, key).await?;
        let (reading, writing) = tokio::io::split(stream);
        let link = Arc::new(Link { outbox: Outbox::new(writing), calls: Mutex::default(), is_silent: Notify::new() });
        let reader = FrameReader::new(reading);
        Ok((link.clone(), Driver { link, reader }))
    }

    /// Sends a request, and waits for its response.
    pub(crate) async fn exchange(
        self: Arc<Self>,
        request: &Request<Bytes>,
        caller: &Caller,
    ) -> Result<Response<LinkBody>, NoResponse> {
        let (number, reply) = self.begin().ok_or(NoResponse::NotExecuted)?;
        let fill = |bytes: &mut _| frame::put_request(bytes, caller, request);
        self.outbox.send(Kind::Request, number, fill);
        let call = CancelGuard::new((self, number), cancel_if_open);
        match reply.await.map_err(|_| NoResponse::of_broken_call())? {
            Reply::Whole(response) => Ok(response.map(LinkBody::Small)),
            Reply::NotExecuted => Err(NoResponse::NotExecuted),
            Reply::Large(response, length, parts) => {
                let body = LargeBody { call, parts, length, pulled: 0, taken: 0 };
                Ok(response.map(|_| LinkBody::Large(body)))
            }
        }
    }

    /// Enters a call into the table, unless the link has ended or is full.
    fn begin(&self) -> Option<(u64, oneshot::Receiver<Reply>)> {
        let (to, reply) = oneshot::channel();
        let has_room = self.outbox.has_less_than(FULL_BYTES);
        let mut calls = self.calls.lock();
        debug_assert!(!calls.has_ended || calls.open.is_empty(), "no call waits on a link that has ended");
        if calls.has_ended || !has_room {
            return None;
        }
        calls.last_number += 1;
        let call = calls.last_number;
        debug_assert!(!calls.open.contains_key(&call), "the number of an open call is not used again");
        calls.open.insert(call, Awaited::Response(to));
        Some((call, reply))
    }

    /// Renews the lease of the open calls, and detects a broken link. Must follow each successful probe.
    pub(crate) fn ping(&self, grant: Option<RouterGrant>) {
        let mut calls = self.calls.lock();
        calls.probes = calls.probes.saturating_add(1);
        debug_assert!(calls.pings <= MAX_UNANSWERED_PINGS, "the count of unanswered pings stops at its limit");
        if calls.pings == MAX_UNANSWERED_PINGS {
            self.is_silent.notify_one();
        } else if !calls.open.is_empty() || calls.probes >= IDLE_PROBES {
            calls.pings += 1;
            drop(calls);
            self.outbox.send(Kind::Ping, 0, |bytes| frame::put_grant(bytes, grant));
        }
    }
}

impl Calls {
    /// Passes a frame of the node to its call. Frames of cancelled calls are dropped.
    fn dispatch(&mut self, frame: Frame) -> io::Result<()> {
        let reply = |awaited, reply| {
            if let Awaited::Response(to) = awaited {
                // An error means that the call is being cancelled.
                let _ = to.send(reply);
            }
        };
        match (frame.kind, self.open.remove(&frame.call)) {
            (Kind::Closed, _) => {
                self.has_ended = true;
                for awaited in std::mem::take(&mut self.open).into_values() {
                    reply(awaited, Reply::NotExecuted);
                }
                return Err(io::Error::other("the node stops"));
            }
            (Kind::Cancel, _) | (_, None) => {}
            (Kind::Refused, Some(awaited)) => reply(awaited, Reply::NotExecuted),
            (Kind::Response, Some(awaited)) => {
                match frame::read_response(frame.content).ok_or_else(frame::malformed)? {
                    (response, None) => reply(awaited, Reply::Whole(response)),
                    (response, Some(length)) => {
                        let (to, parts) = mpsc::unbounded_channel();
                        let rest = Awaited::Parts { to, rest: length };
                        self.open.insert(frame.call, rest);
                        reply(awaited, Reply::Large(response, length, parts));
                    }
                }
            }
            (Kind::Part, Some(Awaited::Parts { to, rest })) => {
                let rest = rest.checked_sub(frame.content.len());
                let rest = rest.ok_or_else(frame::malformed)?;
                // An error means that the call is being cancelled.
                let _ = to.send(frame.content);
                if rest > 0 {
                    self.open.insert(frame.call, Awaited::Parts { to, rest });
                }
            }
            _ => return Err(frame::malformed()),
        }
        Ok(())
    }
}

impl Driver {
    /// Serves the link until it fails.
    pub(crate) async fn run(mut self) -> io::Error {
        let Driver { link, reader } = &mut self;
        let reading = async {
            loop {
                reader.fill().await?;
                let mut calls = link.calls.lock();
                calls.probes = 0;
                calls.pings = 0;
                while let Some(frame) = reader.next_frame()? {
                    calls.dispatch(frame)?;
                }
            }
        };
        tokio::select! {
            biased;
            failed = reading => {
                let Err::<!, _>(error) = failed;
                error
            }
            error = link.outbox.keep_writing() => error,
            () = link.is_silent.notified() => io::Error::other("the node answers only on other connections"),
        }
    }
}

impl Drop for Driver {
    fn drop(&mut self) {
        self.link.outbox.close();
        let mut calls = self.link.calls.lock();
        calls.has_ended = true;
        calls.open.clear();
    }
}

#[cfg(test)]
mod tests {
    use std::assert_matches;
    use std::net::SocketAddr;
    use std::pin::pin;

    use futures_util::FutureExt;
    use tokio::io::{AsyncWriteExt, DuplexStream};
    use zonemq_keys::ClusterKey;
    use zonemq_queue::cluster::requester::Transport;

    use super::*;

    /// A link, and the node's end of its connection.
    async fn open() -> (Arc<Link>, Driver, DuplexStream) {
        let keys = [RouterKey::new(&ClusterKey::new([1; 32]))];
        let (router, mut node) = tokio::io::duplex(1 << 16);
        let opening = Link::open(Box::new(router), &keys[0]);
        let (opened, _) = tokio::join!(opening, handshake::verify(&mut node, &keys, 7));
        let (link, driver) = opened.unwrap();
        (link, driver, node)
    }

    async fn call(link: &Arc<Link>) -> Result<(), NoResponse> {
        let caller = Caller {
            address: SocketAddr::from(([127, 0, 0, 1], 1)),
            transport: Transport::Plain,
            port: 2,
            grant: None,
            identity: None,
        };
        let request = Request::new(Bytes::new());
        link.clone().exchange(&request, &caller).await.map(drop)
    }

    #[tokio::test]
    async fn calls_fail_if_the_node_answers_probes_but_no_pings() {
        let (link, driver, _silent) = open().await;
        let mut call = pin!(call(&link));
        let mut driver = pin!(driver.run());
        for _ in 0..=MAX_UNANSWERED_PINGS {
            assert!(call.as_mut().now_or_never().is_none());
            assert!(driver.as_mut().now_or_never().is_none());
            link.ping(None);
        }
        assert!(driver.now_or_never().is_some());
        assert_matches!(call.await, Err(NoResponse::Failed(_)));
    }

    #[tokio::test]
    async fn calls_that_a_stopping_node_has_not_answered_count_as_not_executed() {
        let (link, driver, mut node) = open().await;
        let mut bytes = Vec::new();
        frame::put(&mut bytes, Kind::Closed, 0, |_| ());
        node.write_all(&bytes).await.unwrap();
        let (open, _) = tokio::join!(biased; call(&link), driver.run());
        assert_matches!(open, Err(NoResponse::NotExecuted));
        assert_matches!(call(&link).await, Err(NoResponse::NotExecuted));
    }
}
