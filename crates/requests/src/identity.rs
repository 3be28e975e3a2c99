//! The identity that a regional router sends with a request that may reach more than one node.

use std::time::Duration;

use zonemq_bug_injection::{Bug, is_injected};
use zonemq_queue::command::Command;
use zonemq_queue::ids::{RequestId, SessionId};
use zonemq_queue::time::Seconds;
use zonemq_world::millis;

/// The request id and the history that a router sends with each attempt, so that the request takes effect once.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RequestIdentity {
    /// A receive, which another node resumes.
    Receive(Resumable),
    /// Any other request, which another node repeats.
    Other(Repeatable),
}

/// The id that a router has chosen for a command, in place of an id of the node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RouterId {
    pub(crate) id: RequestId,
    /// The replies to lower sequence numbers of the session may be dropped.
    pub(crate) finished_below: u64,
}

impl RequestIdentity {
    /// Whether another node has had the request before.
    pub fn is_repeat(&self) -> bool {
        match self {
            RequestIdentity::Receive(it) => it.moves > 0,
            RequestIdentity::Other(it) => it.earlier_attempts > 0,
        }
    }

    /// Whether this is a [repeat](Self::is_repeat) of a request other than a receive. Such a request must do nothing that
    /// its id does not cover.
    pub fn is_repeat_of_other(&self) -> bool {
        matches!(self, RequestIdentity::Other(_)) && self.is_repeat()
    }

    /// The id under which a command of this request is executed, or `None` if it gets an id of the node.
    pub fn id_for(&self, command: &Command) -> Option<RouterId> {
        match self {
            RequestIdentity::Receive(Resumable { id, moves, .. }) => {
                let is_covered = match command {
                    Command::ReceiveMessages { wait_time, .. } => *wait_time != Some(Seconds(0)),
                    // An empty delete is the fence of an earlier attempt.
                    Command::DeleteMessages { handles, .. } => handles.is_empty(),
                    _ => false,
                };
                let sequence = id.sequence + moves * Resumable::IDS_PER_ATTEMPT;
                let attempt_id = RouterId { id: RequestId { sequence, ..*id }, finished_below: id.sequence };
                (is_covered && !is_injected(Bug::ResumedUnderANewId)).then_some(attempt_id)
            }
            RequestIdentity::Other(Repeatable { id, .. }) => {
                let is_covered = matches!(
                    command,
                    Command::SendMessages { .. } | Command::Publish { .. } | Command::ChangeMessageVisibilities { .. }
                );
                is_covered.then_some(RouterId { id: *id, finished_below: id.sequence })
            }
        }
    }

    /// This identity if it belongs to a receive. Only such an identity holds beyond the first command of a request, and
    /// outside of the group of its queue.
    pub fn if_receive(&self) -> Option<&RequestIdentity> {
        matches!(self, RequestIdentity::Receive(_)).then_some(self)
    }

    /// The session and the sequence number of the request id, the number of earlier attempts, and the milliseconds that a
    /// receive has waited.
    pub fn to_numbers(self) -> [u64; 4] {
        let (id, earlier, time) = match self {
            RequestIdentity::Receive(it) => (it.id, it.moves, it.waited),
            RequestIdentity::Other(it) => (it.id, it.earlier_attempts, Duration::ZERO),
        };
        [id.session.0, id.sequence, earlier, millis(time)]
    }

    /// The inverse of [`to_numbers`](Self::to_numbers). No request has the sequence number 0.
    pub fn from_numbers([session, sequence, earlier, time]: [u64; 4]) -> Option<RequestIdentity> {
        let session = SessionId(session);
        let time = Duration::from_millis(time);
        let id = RequestId { session, sequence };
        if id.is_resumable() {
            return (earlier <= Resumable::MAX_MOVES).then_some(RequestIdentity::Receive(Resumable {
                id,
                moves: earlier,
                waited: time,
            }));
        }
        (sequence > 0).then_some(RequestIdentity::Other(Repeatable { id, earlier_attempts: earlier }))
    }
}

/// The identity and history of a receive, which the regional router passes to the node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Resumable {
    /// The request id of the first attempt.
    pub id: RequestId,
    /// The number of earlier attempts.
    pub moves: u64,
    /// The time since the first attempt began.
    pub waited: Duration,
}

impl Resumable {
    /// The number of request ids that each attempt owns. The leader uses the next id after each stored reply without
    /// messages.
    const IDS_PER_ATTEMPT: u64 = 2_048;
    /// How often a receive can move to another node before its request ids are used up.
    pub const MAX_MOVES: u64 = RequestId::PER_RESUMABLE / Resumable::IDS_PER_ATTEMPT - 1;
}

/// The identity and history of a request other than a receive, which the regional router passes to the node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Repeatable {
    /// The request id of all attempts.
    pub id: RequestId,
    /// The number of nodes that have had the request before.
    pub earlier_attempts: u64,
}

impl Repeatable {
    /// The error of a repeat that is not executed.
    pub const REFUSAL: &str = "Another node failed during this request. The request was not acknowledged, but may \
                                      still take effect; it may be sent again.";
}
