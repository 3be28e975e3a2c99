//! Requests of a node's dispatcher to the leader of a group, and the replies. "Since rules N" names the rules version from
//! which a request may be sent. These types define the format on the link between nodes.

use serde::{Deserialize, Serialize};
use zonemq_queue::cluster::requester::Requester;
use zonemq_queue::command::{Command, Outcome, Reply, Request};
use zonemq_queue::ids::QueueKey;
use zonemq_queue::spread::Spread;
use zonemq_queue::time::Seconds;

/// A request to the leader, on this node or forwarded to another one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum LeaderRequest {
    /// Execute a command. Boxed, since it passes through several futures, each of which is as large as its content.
    Execute(Box<Request>),
    /// Wait until the queue may have a message, without receiving it. The dispatcher uses this for spread queues, and for
    /// long polls while the rules version does not allow `LongPoll`.
    Wait(Box<WaitingReceiver>),
    /// Execute a command for a caller, who is checked against the policies, and recorded if the command changes queues.
    /// Since rules 2.
    ExecuteFor(Box<Requester>, Box<Request>),
    /// Check what a command requires of the queues of this group, without executing it. Only in clusters with queue
    /// groups.
    Check(Option<Box<Requester>>, Box<Command>),
    /// Wait until the leader's node has applied the entry with this index in the cluster's own group, and the leader's
    /// group follows it.
    CatchUp(u64),
    /// Execute a command that [spans groups](Command::spans_groups), for a dispatcher that has taken care of the others.
    ExecutePart(Option<Box<Requester>>, Box<Request>),
    /// Wait for messages, and receive them. Since rules 11.
    LongPoll(Box<LongPoll>),
    /// Execute a command in one partition of a spread queue. The `Spread` is what the dispatcher knows of the queue. Since
    /// rules 12.
    ToPartition(Box<Spread>, Option<Box<Requester>>, Box<Request>),
    /// Wait until the messages for a queue that are in the channels of this group have arrived: those of some message
    /// groups, or all. Since rules 13.
    AwaitChannels(Box<QueueKey>, Option<Vec<String>>),
}

impl LeaderRequest {
    /// The request that may be proposed to the log, if there is one.
    pub(crate) fn proposal_mut(&mut self) -> Option<&mut Request> {
        match self {
            LeaderRequest::Execute(request)
            | LeaderRequest::ExecuteFor(_, request)
            | LeaderRequest::ExecutePart(_, request)
            | LeaderRequest::ToPartition(_, _, request) => Some(request),
            LeaderRequest::LongPoll(poll) => Some(&mut poll.request),
            LeaderRequest::Check(..)
            | LeaderRequest::Wait(_)
            | LeaderRequest::CatchUp(_)
            | LeaderRequest::AwaitChannels(..) => None,
        }
    }

    /// The queue of this group that the request is about.
    pub(super) fn queue(&self) -> Option<&QueueKey> {
        match self {
            LeaderRequest::Execute(request)
            | LeaderRequest::ExecuteFor(_, request)
            | LeaderRequest::ExecutePart(_, request)
            | LeaderRequest::ToPartition(_, _, request) => request.command.queue(),
            LeaderRequest::LongPoll(poll) => poll.request.command.queue(),
            LeaderRequest::Check(_, command) => command.queue(),
            LeaderRequest::Wait(wait) => Some(&wait.queue),
            LeaderRequest::CatchUp(_) | LeaderRequest::AwaitChannels(..) => None,
        }
    }
}

/// A receive that the leader proposes whenever there may be a message, until it finds one. It takes effect once: the
/// state machine keeps its reply if it has messages, or has sent dead letters to another group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LongPoll {
    pub(crate) by: Option<Box<Requester>>,
    pub(crate) request: Box<Request>,
    /// The node to which the receiver is connected.
    pub(crate) node: u64,
    /// How long the receiver has already waited, here or at earlier leaders.
    pub(crate) waited_millis: u64,
    /// Whether the receiver's node is shutting down, and only asks for the messages that an earlier attempt may have
    /// received.
    pub(crate) is_last: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct WaitingReceiver {
    pub(crate) queue: QueueKey,
    /// Total wait time; the default of the queue if absent.
    pub(crate) wait_time: Option<Seconds>,
    /// How long the receiver has already waited, here or at earlier leaders.
    pub(crate) waited_millis: u64,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum LeaderReply {
    /// The command was executed, or a receiver's wait time has passed without a message.
    Done(Reply),
    /// There is no message yet, and the receiver waits, under a new request id. A dispatcher gives the same reply for a
    /// partition that is missing.
    NothingYet,
    /// There may be a message for a receiver that waited, which must ask again.
    Ready,
    /// The last entry that the leader has applied, after it has caught up.
    Applied(u64),
    /// A partition of a spread queue has no message yet. The value is the receiver's total wait time.
    NothingWithin(Seconds),
}

impl LeaderReply {
    pub(crate) fn nothing() -> LeaderReply {
        LeaderReply::Done(Ok(Outcome::Received(Vec::new())))
    }
}
