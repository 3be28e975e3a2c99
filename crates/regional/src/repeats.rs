//! Decides whether a regional router sends a request to another node after its node has failed, and gives all attempts one
//! request id.
//!
//! The router does not decode requests, so the node decides which commands the id covers: see `resumable.rs` in
//! `node/src/routing/` for a receive, and `repeatable.rs` for all other requests. Each open request has a session of
//! its own, for which a Raft group stores one reply. The memory for replies therefore depends on the peak number of
//! open requests, and not on how long they wait.
//!
//! Chaos (the injection of rare but legal SQS behaviours) would ignore the id. So a request gets no id while chaos is
//! on, and a node exempts each request with an id from chaos. The exception is a receive that is already waiting: chaos
//! affects its result, and it is not resumed while chaos is on.

use std::sync::Arc;
use std::time::Duration;

use axum::http::header::USER_AGENT;
use axum::http::{HeaderValue, Request};
use bytes::Bytes;
use tokio::time::Instant;
use zonemq_bug_injection::{Bug, is_injected};
use zonemq_edge::emulator::bridge;
use zonemq_requests::{LoneTicket, Repeatable, RequestIdentity, Resumable, Session};
use zonemq_sqs::named_operation;
use zonemq_world::Random;

/// A receive is not resumed once it is this old: the longest wait time (20 s) plus the default request timeout.
const MAX_RECEIVE_AGE: Duration = Duration::from_secs(30);
/// Other requests are repeated this often at most, and not once they are this old.
const MAX_REPEATS: u64 = 3;
const MAX_REPEAT_AGE: Duration = Duration::from_secs(10);

/// The sources of request ids. Receives have a session of their own, because after a resumable receive, a group rejects
/// all lower ids of the same session.
pub(crate) struct Sessions {
    for_receives: Arc<Session>,
    /// `None` if the router repeats only receives.
    for_other_requests: Option<Arc<Session>>,
}

impl Sessions {
    pub(crate) fn new(random: &impl Random, repeats: bool) -> Sessions {
        let session = || Arc::new(Session::new(random.next_u64()));
        Sessions { for_receives: session(), for_other_requests: repeats.then(session) }
    }

    /// Assigns an id to a request of SQS or SNS. Returns `None` if the request gets only one attempt.
    pub(crate) fn begin(&self, request: &Request<Bytes>, has_chaos: bool) -> Option<Attempts> {
        let agent = || request.headers().get(USER_AGENT).map(HeaderValue::as_bytes);
        // Nodes exempt the bridge to the other emulator from chaos.
        if has_chaos && !agent().is_some_and(|it| it.starts_with(bridge::AGENT.as_bytes())) {
            return None;
        }
        let is_receive = named_operation(request).is_some_and(|it| it == "ReceiveMessage");
        let session = if is_receive { &self.for_receives } else { self.for_other_requests.as_ref()? };
        (!is_injected(Bug::LateRequestExecuted)).then(|| Attempts {
            ticket: session.begin_alone(),
            is_receive,
            began: Instant::now(),
            failed: 0,
        })
    }
}

/// The attempts of one request.
pub(crate) struct Attempts {
    ticket: LoneTicket,
    is_receive: bool,
    began: Instant,
    failed: u64,
}

impl Attempts {
    /// The identity of the next attempt.
    pub(crate) fn identity(&self) -> RequestIdentity {
        let id = self.ticket.id();
        if self.is_receive {
            return RequestIdentity::Receive(Resumable {
                id: id.to_resumable(),
                moves: self.failed,
                waited: self.began.elapsed(),
            });
        }
        RequestIdentity::Other(Repeatable { id, earlier_attempts: self.failed })
    }

    /// Counts an attempt that has failed. Returns whether another one may follow.
    pub(crate) fn note_failure_and_may_repeat(&mut self, has_chaos: bool) -> bool {
        self.failed += 1;
        let (max_repeats, max_age) =
            if self.is_receive { (Resumable::MAX_MOVES, MAX_RECEIVE_AGE) } else { (MAX_REPEATS, MAX_REPEAT_AGE) };
        self.failed <= max_repeats && self.began.elapsed() <= max_age && !(self.is_receive && has_chaos)
    }
}
