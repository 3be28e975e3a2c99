//! The node's end of the [links](zonemq_regional::link) of regional routers.
//!
//! Each call runs in a task of its own, and takes a slot of the connection limit, as it would on a connection of its own.
//! The task that reads a link never waits for a call, since an injected fault can hold one for ever.

use std::collections::BTreeMap;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use axum::body::to_bytes;
use axum::http::header::CONNECTION;
use axum::http::{HeaderValue, Response, StatusCode};
use bytes::Bytes;
use http_body_util::Either;
use parking_lot::Mutex;
use tokio::io::ReadHalf;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use zonemq_edge::admission::Admission;
use zonemq_edge::connection_limit::ConnectionUsage;
use zonemq_edge::connection_timeouts::IDLE_TIMEOUT;
use zonemq_edge::protocols::Accepted;
use zonemq_edge::request_body::RequestBody;
use zonemq_edge::server::FINISH_TIMEOUT;
use zonemq_regional::link::frame::{self, Frame, FrameReader, Kind};
use zonemq_regional::link::handshake;
use zonemq_regional::link::outbox::{FULL_BYTES, Outbox};
use zonemq_requests::Lease;
use zonemq_world::{AnyStream, Random, World};

use crate::api::handler::ApiResponse;
use crate::endpoints::{Endpoints, Origin};

/// The next part of a large body waits while this many bytes are unwritten, so that small responses can overtake it.
const MAX_UNWRITTEN_BYTES_FOR_PARTS: usize = 128 << 10;
/// How long a stopping node waits for the router to close the link. If the node closed the link itself, its last frames
/// could be lost.
const LINGER: Duration = Duration::from_millis(200);
/// The limit for a response of another emulator, which gets the operations that SQS and SNS do not know.
const MAX_EMULATOR_RESPONSE_BYTES: usize = 8 << 20;

/// Serves the links until the HTTP server has stopped, and they have ended.
pub(crate) async fn serve(
    endpoints: Arc<Endpoints>,
    mut accepted: mpsc::Receiver<Accepted>,
    stopping: watch::Receiver<bool>,
) {
    let mut links = JoinSet::new();
    while let Some(link) = accepted.recv().await {
        while links.try_join_next().is_some() {}
        let serving = serve_one(endpoints.clone(), link, stopping.clone());
        links.spawn(async move {
            let Err(error) = serving.await;
            tracing::debug!(%error, "the link of a router ended");
        });
    }
    links.join_all().await;
}

async fn serve_one(
    endpoints: Arc<Endpoints>,
    mut accepted: Accepted,
    stopping: watch::Receiver<bool>,
) -> io::Result<!> {
    endpoints.check_router_connection(accepted.peer, accepted.encryption).map_err(io::Error::other)?;
    let challenge = endpoints.node.world.random().next_u128();
    handshake::verify(&mut accepted.stream, &endpoints.router_keys, challenge).await?;
    // The timeout for a request header has limited the handshake, and ends here.
    let _exempt = accepted.requests.begin();
    let (reading, writing) = tokio::io::split(accepted.stream);
    let link = Arc::new(Link {
        lease: endpoints.router_leases.begin(),
        endpoints,
        outbox: Outbox::new(writing),
        open: Mutex::default(),
        running: watch::Sender::new(()),
        slots: accepted.usage,
        admission: Admission::default(),
        stopping,
    });
    let ended = tokio::select! {
        biased;
        ended = link.keep_reading(FrameReader::new(reading)) => ended,
        error = link.outbox.keep_writing() => Err(error),
        () = link.until_drained() => Err(io::Error::other("this node stops")),
    };
    link.outbox.close();
    link.open.lock().clear();
    ended
}

/// A request of the router for up to `window` more bytes of a large body.
struct Pull {
    window: usize,
    /// Receives the next pull.
    next: oneshot::Receiver<Pull>,
}

struct Link {
    endpoints: Arc<Endpoints>,
    outbox: Outbox,
    lease: Lease,
    /// A signal for each open call. Sending it pulls a large body, and dropping it cancels the call.
    open: Mutex<BTreeMap<u64, oneshot::Sender<Pull>>>,
    /// Each running call holds a receiver.
    running: watch::Sender<()>,
    slots: ConnectionUsage,
    /// Paces the end of cancelled calls, of which thousands can arrive in one read.
    admission: Admission,
    stopping: watch::Receiver<bool>,
}

impl Link {
    async fn keep_reading(self: &Arc<Self>, mut reader: FrameReader<ReadHalf<AnyStream>>) -> io::Result<!> {
        loop {
            // Backpressure: while the router does not read its responses, no further requests are read.
            self.outbox.until_less_than(FULL_BYTES).await;
            timeout(IDLE_TIMEOUT, reader.fill()).await??;
            while let Some(frame) = reader.next_frame()? {
                self.dispatch(frame).ok_or_else(frame::malformed)?;
            }
        }
    }

    /// Acts on a frame of the router. Returns `None` if it is malformed.
    fn dispatch(self: &Arc<Self>, mut frame: Frame) -> Option<()> {
        let leases = &self.endpoints.router_leases;
        match frame.kind {
            Kind::Request => self.begin(frame.call, frame.content)?,
            Kind::Cancel => drop(self.open.lock().remove(&frame.call)),
            Kind::Pull => {
                if let Some(signal) = self.open.lock().get_mut(&frame.call) {
                    let window = frame::read_window(frame.content)?;
                    let (pull_sender, next) = oneshot::channel();
                    // An error means that the call has just stopped sending its body. The call reports that to the
                    // router itself.
                    let _ = std::mem::replace(signal, pull_sender).send(Pull { window, next });
                }
            }
            Kind::Ping => {
                leases.renew_this(&self.lease, frame::read_grant(&mut frame.content)?);
                self.outbox.signal(Kind::Pong, 0);
            }
            _ => return None,
        }
        Some(())
    }

    fn begin(self: &Arc<Self>, call: u64, content: Bytes) -> Option<()> {
        let Some(slot) = self.slots.spare_slot().filter(|_| !*self.stopping.borrow()) else {
            self.outbox.signal(Kind::Refused, call);
            return Some(());
        };
        let (caller, mut request) = frame::read_request(content)?;
        caller.restore_in(&mut request);
        self.endpoints.router_leases.renew_this(&self.lease, caller.grant?);
        let origin = Origin::routed(caller.address, Some(self.lease.clone()), caller.identity);
        let request = request.map(RequestBody::Whole);
        // Boxed, because tokio copies a future several times when it spawns it.
        let mut answering = Box::pin(self.endpoints.clone().answer_from(origin, request));
        let (pull_sender, mut signal) = oneshot::channel();
        self.open.lock().insert(call, pull_sender);
        let link = self.clone();
        let running = self.running.subscribe();
        tokio::spawn(async move {
            let _held = (slot, running);
            let response = tokio::select! {
                // The cancellation is polled first, because it may have arrived together with the request.
                biased;
                _ = &mut signal => return link.admission.admitted().await,
                response = &mut answering => response,
            };
            drop(answering);
            if link.respond(call, response, signal).await.is_none() {
                link.outbox.signal(Kind::Cancel, call);
            }
            link.open.lock().remove(&call);
        });
        Some(())
    }

    /// Sends the response of a call. Returns `None` if the response is abandoned.
    async fn respond(&self, call: u64, response: ApiResponse, pulled: oneshot::Receiver<Pull>) -> Option<()> {
        let (head, body) = response.into_parts();
        let body = match body {
            Either::Left(whole) => whole.into_inner().unwrap_or_default(),
            Either::Right(stream) => Box::pin(to_bytes(stream, MAX_EMULATOR_RESPONSE_BYTES)).await.ok()?,
        };
        let mut response = Response::from_parts(head, body);
        if response.status() == StatusCode::SERVICE_UNAVAILABLE && *self.stopping.borrow() {
            // The HTTP server marks its last responses in the same way, and the router repeats these elsewhere.
            let close = HeaderValue::from_static("close");
            response.headers_mut().insert(CONNECTION, close);
        }
        self.outbox.send(Kind::Response, call, |it| {
            frame::put_response(it, &response);
        });
        if frame::is_large(response.body()) {
            Box::pin(self.send_parts(call, response.into_body(), pulled)).await?;
        }
        Some(())
    }

    /// Sends a large body as the router pulls it. Returns `None` if the router stalls while other requests need the memory.
    async fn send_parts(&self, call: u64, body: Bytes, mut pulled: oneshot::Receiver<Pull>) -> Option<()> {
        let memory = &self.endpoints.node.dispatcher.responses;
        let mut rest = &body[..];
        while !rest.is_empty() {
            let pull = tokio::select! {
                biased;
                pull = pulled => pull.ok()?,
                () = memory.clone().until_stall_blocks_others() => return None,
            };
            let (window, later) = rest.split_at(pull.window.min(rest.len()));
            for part in window.chunks(frame::small_bytes()) {
                self.outbox.until_less_than(MAX_UNWRITTEN_BYTES_FOR_PARTS).await;
                self.outbox.send(Kind::Part, call, |it| it.extend_from_slice(part));
            }
            rest = later;
            pulled = pull.next;
        }
        Some(())
    }

    /// Resolves when the node stops, and the running calls have been answered or have timed out.
    async fn until_drained(&self) {
        // An error means that the node is gone.
        let _ = self.stopping.clone().wait_for(|it| *it).await;
        if timeout(FINISH_TIMEOUT, self.running.closed()).await.is_ok() {
            self.outbox.signal(Kind::Closed, 0);
            sleep(LINGER).await;
        }
    }
}
