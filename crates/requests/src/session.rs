//! Request ids: a node or a regional router numbers its requests, and tracks which of them are finished.
//!
//! These are the client sessions of the Raft dissertation (Ongaro, 2014, section 6.3), with the node or router as the
//! client. A request has the same id in each retry, and the state machine answers a known id with the stored reply.
//! Each request also carries the lowest number that is still open, and the replies below that number are dropped. For
//! example, if requests 5 and 7 are open, the number is 5, so the reply to 6 is kept.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::AtomicU32;
use std::sync::atomic::Ordering::Relaxed;

use parking_lot::Mutex;
use zonemq_queue::command::{Command, Request};
use zonemq_queue::ids::{RequestId, SessionId};

use crate::identity::RouterId;

/// A session of this process with one group. The state machine keeps the replies to its open requests, so that a retry never
/// takes effect twice, and drops them once the requests are finished.
#[derive(Debug)]
pub struct Session {
    id: SessionId,
    numbers: Mutex<Numbers>,
}

#[derive(Debug)]
struct Numbers {
    next: u64,
    /// The numbers of the open requests, in ascending order. Requests finish nearly in this order, too.
    open: VecDeque<u64>,
    /// The number of sessions that were created for long polls. `unused` has those that can be used again.
    lone_sessions: u64,
    unused: Vec<SessionId>,
}

impl Session {
    /// Creates a session. `id` must be unique among all nodes, so callers pass random bits.
    pub fn new(id: u64) -> Session {
        Session {
            id: SessionId(id),
            numbers: Mutex::new(Numbers { next: 1, open: VecDeque::new(), lone_sessions: 0, unused: Vec::new() }),
        }
    }

    /// A new session with the same id, for another group. Each group knows only its own sessions, so they cannot
    /// collide.
    #[must_use]
    pub fn for_another_group(&self) -> Session {
        Session::new(self.id.0)
    }

    /// The id that all requests of this session carry.
    pub fn id(&self) -> SessionId {
        self.id
    }

    /// The number of open requests, without long polls.
    pub fn open_requests(&self) -> usize {
        self.numbers.lock().open.len()
    }

    /// Numbers a request that stays open for a long time. It has a session to itself meanwhile, so that it keeps no
    /// other reply in memory. The state machine learns of that session only if the request is proposed.
    pub fn begin_alone(self: &Arc<Self>) -> LoneTicket {
        let mut numbers = self.numbers.lock();
        let session = numbers.unused.pop().unwrap_or_else(|| {
            numbers.lone_sessions += 1;
            SessionId(self.id.0.wrapping_add(numbers.lone_sessions))
        });
        let sequence = numbers.next;
        numbers.next += 1;
        LoneTicket { owner: self.clone(), id: RequestId { session, sequence }, router_id: None }
    }

    /// Numbers a new request, which is open until the ticket is dropped.
    pub fn begin(self: &Arc<Self>) -> Ticket {
        let mut numbers = self.numbers.lock();
        let sequence = numbers.next;
        numbers.next += 1;
        numbers.open.push_back(sequence);
        Ticket { session: self.clone(), sequence, router_id: None, attempts: AtomicU32::new(0) }
    }
}

/// An open request with a session of its own, which is used again afterwards.
#[derive(Debug)]
pub struct LoneTicket {
    owner: Arc<Session>,
    id: RequestId,
    router_id: Option<RouterId>,
}

impl LoneTicket {
    /// Proposes the request under the id of a router, if there is one.
    #[must_use]
    pub fn with_id(mut self, id: Option<RouterId>) -> LoneTicket {
        self.router_id = id;
        self
    }

    /// The id of all attempts of this request.
    pub fn id(&self) -> RequestId {
        self.id
    }

    /// The request to propose. Retries have the same id.
    pub fn request(&self, command: Command) -> Box<Request> {
        match self.router_id {
            Some(RouterId { id, finished_below }) => request(id, finished_below, command),
            None => request(self.id, self.id.sequence, command),
        }
    }
}

impl Drop for LoneTicket {
    fn drop(&mut self) {
        self.owner.numbers.lock().unused.push(self.id.session);
    }
}

/// An open request. Dropping the ticket finishes it.
#[derive(Debug)]
pub struct Ticket {
    session: Arc<Session>,
    sequence: u64,
    router_id: Option<RouterId>,
    attempts: AtomicU32,
}

impl Ticket {
    /// Proposes the request under the id of a router, if there is one. The request still counts as open here.
    #[must_use]
    pub fn with_id(mut self, id: Option<RouterId>) -> Ticket {
        self.router_id = id;
        self
    }

    /// Whether there was an attempt before the latest one, which may take effect whatever the latest reply is.
    pub fn was_repeated(&self) -> bool {
        self.attempts.load(Relaxed) > 1
    }

    /// The request to propose. Retries have the same id.
    pub fn request(&self, command: Command) -> Box<Request> {
        self.attempts.fetch_add(1, Relaxed);
        if let Some(RouterId { id, finished_below }) = self.router_id {
            return request(id, finished_below, command);
        }
        let id = RequestId { session: self.session.id, sequence: self.sequence };
        // This ticket is open, so there is a lowest open number.
        let lowest = self.session.numbers.lock().open.front().copied();
        request(id, lowest.unwrap_or(self.sequence), command)
    }
}

impl Drop for Ticket {
    fn drop(&mut self) {
        let open = &mut self.session.numbers.lock().open;
        if open.front() == Some(&self.sequence) {
            open.pop_front();
        } else if let Ok(at) = open.binary_search(&self.sequence) {
            open.remove(at);
        }
    }
}

fn request(id: RequestId, finished_below: u64, command: Command) -> Box<Request> {
    Box::new(Request { id, finished_below, requester: None, max_bytes: None, decisions: None, command })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn open_long_poll_keeps_no_reply_of_another_request() {
        let session = Arc::new(Session::new(7));
        let command = || Command::AdvanceClock { millis: 0 };
        let idle = session.begin_alone();
        let ordinary = session.begin().request(command());
        assert_eq!(ordinary.finished_below, ordinary.id.sequence);
        let [first, second] = [(); 2].map(|()| session.begin_alone().request(command()));
        assert_eq!(first.id.session, second.id.session);
        assert!(second.finished_below > first.id.sequence);
        assert!(![ordinary.id.session, first.id.session].contains(&idle.id.session));
    }

    fn finished_below(ticket: &Ticket) -> u64 {
        ticket.request(Command::AdvanceClock { millis: 0 }).finished_below
    }

    #[test]
    fn request_id_is_unique_and_stays_the_same_on_retries() {
        let session = Arc::new(Session::new(7));
        let first = session.begin();
        let second = session.begin();
        let id = |ticket: &Ticket| ticket.request(Command::AdvanceClock { millis: 0 }).id;
        assert_eq!(id(&first), id(&first));
        assert_ne!(id(&first), id(&second));
    }

    #[test]
    fn session_marks_requests_finished_only_below_the_oldest_pending_one() {
        let session = Arc::new(Session::new(7));
        let first = session.begin();
        let second = session.begin();
        drop(session.begin());
        assert_eq!(finished_below(&second), 1);
        drop(first);
        assert_eq!(finished_below(&second), 2);
        drop(second);
        let fourth = session.begin();
        assert_eq!(finished_below(&fourth), 4);
    }
}
