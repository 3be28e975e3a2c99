//! Idempotent retries: a retried request gets the reply of the first attempt and is not executed again. Requests that
//! are safe to repeat are the exception: reads, receives that found nothing, and the commands between Raft groups.
//!
//! As in section 6.3 of the Raft dissertation, each dispatcher is a client session that numbers its requests. Each
//! request also carries `finished_below`: the dispatcher no longer waits for any lower number. The state keeps the
//! replies from that number on, and rejects requests below it, so no request takes effect twice while its session
//! lasts. A session expires after ten minutes without a request, or earlier if there are too many. That time is
//! measured by the stamps in the log, so all replicas drop it at the same entry.
//!
//! The [glossary](crate#glossary) explains *queue time*, *dispatcher*, *rules* and *stamp*.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use serde::{Deserialize, Serialize};
use zonemq_bug_injection::{Bug, is_injected};

use crate::cluster::rules::RulesVersion;
use crate::collections::memory::{MemoryCounter, allocation_bytes, arc_bytes, tree_bytes};
use crate::command::{CommandError, Outcome, Reply, Request};
use crate::ids::{RequestId, SessionId};
use crate::message::ContentLocation;
use crate::time::Millis;
use crate::topics::subscription::Notification;

/// Sessions without requests are dropped after this time, which is far longer than any retry takes.
const IDLE_LIMIT_MILLIS: u64 = 600_000;
/// The maximum number of sessions before rules 11. A node starts a session at each restart, and this is far more than
/// the restarts within the idle limit.
const SESSION_LIMIT: usize = 10_000;
/// The maximum number of sessions since rules 11, under which each long poll has its own session. The limit is far
/// above the number of receivers that get messages from one Raft group.
const SESSION_LIMIT_WITH_LONG_POLLS: usize = 250_000;
/// The capacity, in replies, to which the list of a session shrinks after it has grown large.
const KEPT_CAPACITY: usize = 4_096;

/// All sessions. Their times are stamps and not the queue time: advancing the clock must not expire sessions, or
/// retries would be executed twice.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Sessions {
    by_id: BTreeMap<SessionId, Session>,
    by_last_use: BTreeSet<(Millis, SessionId)>,
    /// The memory of the replies of all sessions.
    memory: MemoryCounter,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Session {
    last_used: Millis,
    finished_below: u64,
    /// The sequence number and reply of each unfinished request, in order. Requests arrive and finish nearly in this
    /// order.
    replies: VecDeque<(u64, Reply<ContentLocation>)>,
}

impl Session {
    /// The index in `replies` of the reply to this request or, as `Err`, the index at which it would be inserted.
    fn find(&self, sequence: u64) -> Result<usize, usize> {
        match self.replies.back() {
            Some((last, _)) if sequence <= *last => self.replies.binary_search_by_key(&sequence, |(it, _)| *it),
            _ => Err(self.replies.len()),
        }
    }

    fn remember(&mut self, sequence: u64, reply: Reply<ContentLocation>, memory: &mut MemoryCounter) {
        memory.add(memory_bytes(&reply));
        match self.find(sequence) {
            Ok(at) => {
                memory.subtract(memory_bytes(&self.replies[at].1));
                self.replies[at].1 = reply;
            }
            Err(at) => self.replies.insert(at, (sequence, reply)),
        }
    }

    /// Drops the replies to the requests below `sequence`. Returns the bytes of memory that this frees.
    fn finish_below(&mut self, sequence: u64) -> usize {
        if sequence <= self.finished_below {
            return 0;
        }
        self.finished_below = sequence;
        let mut freed = 0;
        while let Some((first, reply)) = self.replies.front()
            && *first < sequence
        {
            freed += memory_bytes(reply);
            self.replies.pop_front();
        }
        // A single slow request makes the session keep the replies to all later ones. That capacity is freed
        // afterwards.
        if self.replies.capacity() > KEPT_CAPACITY.max(4 * self.replies.len()) {
            self.replies.shrink_to(KEPT_CAPACITY);
        }
        freed
    }
}

/// A part of a snapshot, much smaller than a chunk.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum SessionsPart {
    Session { id: SessionId, last_used: Millis, finished_below: u64 },
    Reply(RequestId, Box<Reply<ContentLocation>>),
}

impl SessionsPart {
    /// An upper estimate of the encoded size.
    pub(crate) fn size_bytes(&self) -> usize {
        match self {
            SessionsPart::Session { .. } => 32,
            SessionsPart::Reply(_, reply) => reply.as_ref().as_ref().map_or(512, encoded_bytes),
        }
    }
}

fn encoded_bytes(outcome: &Outcome<ContentLocation>) -> usize {
    match outcome {
        Outcome::Received(messages) => 64 + messages.len() * 512,
        Outcome::Notified(items) => 64 + items.len() * 1024,
        Outcome::Sent(results) => 64 + results.len() * 64,
        Outcome::Sending(it) => it.ends.len() * 16 + encoded_bytes(&it.outcome),
        _ => 512,
    }
}

/// The approximate memory of a reply.
fn memory_bytes(reply: &Reply<ContentLocation>) -> usize {
    size_of_val(reply) + reply.as_ref().map_or(0, allocated_bytes)
}

fn allocated_bytes(outcome: &Outcome<ContentLocation>) -> usize {
    match outcome {
        Outcome::Received(items) => size_of_val(items.as_slice()),
        Outcome::Notified(items) => size_of_val(items.as_slice()) + items.len() * arc_bytes(size_of::<Notification>()),
        Outcome::Sent(items) => size_of_val(items.as_slice()),
        Outcome::Each(items) => size_of_val(items.as_slice()),
        Outcome::Sending(it) => size_of_val(&**it) + allocated_bytes(&it.outcome),
        _ => 0,
    }
}

impl Sessions {
    /// Updates the request's session, and returns a reply if the request must not be executed: the stored reply if it
    /// was executed before, or an error if its dispatcher has given up on it.
    pub(crate) fn reply_without_executing(
        &mut self,
        wall: Millis,
        request: &Request,
    ) -> Option<Reply<ContentLocation>> {
        let session = self.touch(wall, request.id.session);
        let freed = session.finish_below(request.finished_below);
        let reply = if request.id.sequence < session.finished_below {
            Some(Err(CommandError::RequestAbandoned))
        } else {
            let at = session.find(request.id.sequence).ok();
            at.map(|at| session.replies[at].1.clone())
        };
        self.memory.subtract(freed);
        reply
    }

    /// Whether the reply to this request is kept.
    pub(crate) fn has_reply(&self, id: RequestId) -> bool {
        self.reply(id).is_some()
    }

    pub(crate) fn reply(&self, id: RequestId) -> Option<&Reply<ContentLocation>> {
        let session = self.by_id.get(&id.session)?;
        Some(&session.replies[session.find(id.sequence).ok()?].1)
    }

    /// Stores the reply to a request that was just executed.
    pub(crate) fn remember(&mut self, request: &Request, reply: Reply<ContentLocation>) {
        if let Some(session) = self.by_id.get_mut(&request.id.session)
            && !is_injected(Bug::RequestIdsForgotten)
        {
            debug_assert!(request.id.sequence >= session.finished_below, "an abandoned request is not executed");
            session.remember(request.id.sequence, reply, &mut self.memory);
        }
    }

    /// Returns a session, which is created if need be, and records that it was used at the stamp `wall`.
    fn touch(&mut self, wall: Millis, id: SessionId) -> &mut Session {
        let session = self.by_id.entry(id).or_insert_with(|| {
            self.by_last_use.insert((wall, id));
            Session { last_used: wall, finished_below: 0, replies: VecDeque::new() }
        });
        // All requests of an entry have the same time stamp.
        if session.last_used != wall {
            self.by_last_use.remove(&(session.last_used, id));
            self.by_last_use.insert((wall, id));
            session.last_used = wall;
        }
        session
    }

    /// Drops the sessions that have been idle for [`IDLE_LIMIT_MILLIS`], and the least recently used ones while there
    /// are too many.
    pub(crate) fn expire(&mut self, wall: Millis, rules: RulesVersion) {
        let limit = if rules.has_session_per_long_poll() { SESSION_LIMIT_WITH_LONG_POLLS } else { SESSION_LIMIT };
        debug_assert_eq!(self.by_id.len(), self.by_last_use.len(), "both indexes have all sessions");
        while let Some(&(last_used, id)) = self.by_last_use.first()
            && (wall.millis_since(last_used) >= IDLE_LIMIT_MILLIS || self.by_id.len() > limit)
        {
            self.by_last_use.pop_first();
            for (_, reply) in self.by_id.remove(&id).into_iter().flat_map(|it| it.replies) {
                self.memory.subtract(memory_bytes(&reply));
            }
        }
    }

    /// The approximate memory of the sessions and their replies.
    pub(crate) fn memory_bytes(&self) -> usize {
        let len = self.by_id.len();
        let smallest_list = allocation_bytes(4 * size_of::<(u64, Reply<ContentLocation>)>());
        self.memory.bytes()
            + len * smallest_list
            + tree_bytes::<(SessionId, Session)>(len)
            + tree_bytes::<(Millis, SessionId)>(len)
    }

    /// The number of stored replies.
    pub(crate) fn replies(&self) -> usize {
        let sessions = self.by_id.values();
        sessions.map(|session| session.replies.len()).sum()
    }

    /// The parts for a snapshot. Each session is followed by its replies.
    pub(crate) fn into_parts(self) -> impl Iterator<Item = SessionsPart> + Send {
        self.by_id.into_iter().flat_map(|(id, session)| {
            let head =
                SessionsPart::Session { id, last_used: session.last_used, finished_below: session.finished_below };
            let replies = session.replies.into_iter().map(move |(sequence, reply)| {
                let request = RequestId { session: id, sequence };
                SessionsPart::Reply(request, Box::new(reply))
            });
            std::iter::once(head).chain(replies)
        })
    }

    /// Restores the next part. `None` if the part is inconsistent with those before.
    pub(crate) fn restore(&mut self, part: SessionsPart) -> Option<()> {
        match part {
            SessionsPart::Session { id, last_used, finished_below } => {
                self.touch(last_used, id).finished_below = finished_below;
            }
            SessionsPart::Reply(request, reply) => {
                let session = self.by_id.get_mut(&request.session)?;
                session.remember(request.sequence, *reply, &mut self.memory);
            }
        }
        Some(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::Command;
    use crate::testing;

    fn request(session: u64, sequence: u64, finished_below: u64) -> Request {
        testing::request(session, sequence, finished_below, Command::AdvanceClock { millis: 0 })
    }

    fn execute(sessions: &mut Sessions, wall: u64, request: &Request) {
        assert_eq!(sessions.reply_without_executing(Millis(wall), request), None);
        sessions.remember(request, Ok(Outcome::Done));
    }

    #[test]
    fn replies_are_kept_for_retries_until_the_request_is_marked_finished() {
        let mut sessions = Sessions::default();
        for sequence in 1..=3 {
            execute(&mut sessions, 0, &request(1, sequence, 0));
        }
        let done = Some(Ok(Outcome::Done));
        assert_eq!(sessions.reply_without_executing(Millis(0), &request(1, 1, 0)), done);
        execute(&mut sessions, 0, &request(1, 4, 3));
        let abandoned = Some(Err(CommandError::RequestAbandoned));
        assert_eq!(sessions.reply_without_executing(Millis(0), &request(1, 2, 0)), abandoned);
        assert_eq!(sessions.reply_without_executing(Millis(0), &request(1, 3, 0)), done);
    }

    #[test]
    fn reordered_requests_keep_their_own_replies() {
        let mut sessions = Sessions::default();
        let reply = |sequence| Ok(Outcome::Member(sequence));
        for sequence in [3, 1, 5, 2, 4] {
            let request = request(1, sequence, 0);
            assert_eq!(sessions.reply_without_executing(Millis(0), &request), None);
            sessions.remember(&request, reply(sequence));
        }
        for sequence in 3..=5 {
            let reply_without_executing = sessions.reply_without_executing(Millis(0), &request(1, sequence, 3));
            assert_eq!(reply_without_executing, Some(reply(sequence)));
        }
        assert_eq!(sessions.replies(), 3);
    }

    #[test]
    fn the_least_recently_used_session_is_dropped_first() {
        let mut sessions = Sessions::default();
        for session in 0..=SESSION_LIMIT as u64 {
            execute(&mut sessions, session, &request(session, 1, 0));
        }
        sessions.expire(Millis(SESSION_LIMIT as u64), RulesVersion::NEWEST);
        assert_eq!(sessions.by_id.len(), SESSION_LIMIT + 1);
        sessions.expire(Millis(SESSION_LIMIT as u64), RulesVersion::FIRST);
        assert_eq!(sessions.by_id.len(), SESSION_LIMIT);
        let done = Some(Ok(Outcome::Done));
        assert_eq!(sessions.reply_without_executing(Millis(0), &request(0, 1, 0)), None);
        assert_eq!(sessions.reply_without_executing(Millis(0), &request(1, 1, 0)), done);
    }
}
