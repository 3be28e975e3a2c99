//! Decides whether a regional router sends a request to another node after its node has failed, and gives all attempts one
//! request id.
//!
//! The router decodes no request, so the node decides what the id covers: `resumable.rs` in `node/src/routing/` for a receive,
//! and `repeatable.rs` for all other requests. Each open request has a session of its own, in which a Raft group keeps
//! one reply. So the memory for replies follows the peak of open requests, however long one of them waits.
//!
//! Chaos would ignore the id. So a request gets none while chaos is on, and a node keeps chaos away from each request that has
//! one. The exception is a receive that waits already: it meets chaos when it ends, and is not resumed while chaos is on.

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

use crate::upstream::Upstream;

/// A receive is not resumed once it is this old: the longest wait time (20 s) plus the default request timeout.
const LONGEST_RECEIVE: Duration = Duration::from_secs(30);
/// Other requests are repeated this often at most, and not once they are this old.
const MAX_REPEATS: u64 = 3;
const LONGEST_OTHER: Duration = Duration::from_secs(10);

/// The sources of request ids. Receives have their own, since a group rejects all lower ids of a session after a resumable one.
pub(crate) struct Sessions {
    of_receives: Arc<Session>,
    /// `None` if the router repeats only receives.
    of_others: Option<Arc<Session>>,
}

impl Sessions {
    pub(crate) fn new(random: &impl Random, repeats: bool) -> Sessions {
        let session = || Arc::new(Session::new(random.next_u64()));
        Sessions { of_receives: session(), of_others: repeats.then(session) }
    }

    /// Numbers a request of SQS or SNS. Returns `None` if it gets only one attempt.
    pub(crate) fn begin(&self, request: &Request<Bytes>, has_chaos: bool) -> Option<Attempts> {
        let agent = || request.headers().get(USER_AGENT).map(HeaderValue::as_bytes);
        // Nodes spare the bridge from chaos.
        if has_chaos && !agent().is_some_and(|it| it.starts_with(bridge::AGENT.as_bytes())) {
            return None;
        }
        let is_receive = named_operation(request).is_some_and(|it| it == "ReceiveMessage");
        let session = if is_receive { &self.of_receives } else { self.of_others.as_ref()? };
        (!is_injected(Bug::LateRequestExecuted)).then(|| Attempts {
            ticket: session.begin_alone(),
            is_receive,
            began: Instant::now(),
            failed: 0,
            first_lease_ends: None,
        })
    }
}

/// The attempts of one request.
pub(crate) struct Attempts {
    ticket: LoneTicket,
    is_receive: bool,
    began: Instant,
    failed: u64,
    /// When the lease of the first attempt is invalid. Set when that attempt fails.
    first_lease_ends: Option<Instant>,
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
        // Rounded up, since the node gets whole milliseconds.
        let rest = |end: Instant| (end + Duration::from_millis(1)) - Instant::now();
        RequestIdentity::Other(Repeatable {
            id,
            earlier_attempts: self.failed,
            first_lease: self.first_lease_ends.map_or_default(rest),
        })
    }

    /// Counts an attempt that has failed at this node. Returns whether another one may follow.
    pub(crate) fn go_on_after(&mut self, node: &Upstream, has_chaos: bool) -> bool {
        self.failed += 1;
        self.first_lease_ends.get_or_insert(node.leased_until());
        let (most, longest) =
            if self.is_receive { (Resumable::MAX_MOVES, LONGEST_RECEIVE) } else { (MAX_REPEATS, LONGEST_OTHER) };
        self.failed <= most && self.began.elapsed() <= longest && !(self.is_receive && has_chaos)
    }
}
