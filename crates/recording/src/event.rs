//! The events that a node records.

use std::borrow::Cow;
use std::fmt;

use serde::{Deserialize, Serialize};

/// Something that happened on a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Event(
    /// The time on the node's monotonic clock, in microseconds.
    pub u64,
    /// The kind of event, with its details.
    pub EventKind,
);

/// The kinds of events.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "plain data")]
pub enum EventKind {
    /// A message was sent to another node, or one has arrived.
    Message {
        /// The message's direction, and whether it is a reply.
        step: MessageStep,
        peer: u64,
        /// The kind of request: `Append`.
        service: Cow<'static, str>,
        /// The number of the exchange on its connection.
        exchange: u64,
        /// The number of the message in the exchange and direction, from 0.
        part: u32,
    },
    /// Describes the next message of this kind to a node.
    Content {
        peer: u64,
        /// The kind of request.
        service: Cow<'static, str>,
        /// Whether the message is a reply.
        is_reply: bool,
        says: RpcSummary,
    },
    /// The node has a new role or term.
    Role(Role, u64),
    /// The node has started, with a log that ends here.
    Opened(u64),
    /// Entries were appended to the log, and are not durable yet.
    Appended {
        /// The index of the first entry.
        from: u64,
        /// The index of the last entry.
        to: u64,
        /// The term of the leader that wrote them.
        term: u64,
    },
    /// Entries were removed from the end of the log, because the leader has others.
    Removed(Vec<EntryCommand>),
    /// All entries up to this index are durable on this node.
    Durable(u64),
    /// The node knows that all entries up to this index are committed.
    Committed(u64),
    /// The node has applied all entries up to this index.
    Applied(u64),
    /// A client was answered.
    Call {
        /// The operation: `SendMessage`.
        operation: Cow<'static, str>,
        /// The queue, if the operation concerns one.
        queue: Option<Box<str>>,
        /// When the request arrived.
        began: u64,
        /// `OK`, or the error code.
        outcome: Cow<'static, str>,
    },
    /// A fault was injected.
    FaultBegan {
        /// The fault's number, which is the same on all nodes.
        number: u64,
        /// The command that injected the fault, such as `isolate n1`.
        words: Box<str>,
        /// The links that the fault cuts, from one node to another.
        cut: Vec<(u64, u64)>,
    },
    /// A fault was undone, or its time is over.
    FaultEnded(u64),
    /// The node begins to transfer its leadership out of a slow zone. The text says to whom, and why.
    HandsOver(Box<str>),
    /// The node has taken a step in the election of this term.
    Election(u64, ElectionStep),
}

/// A step of a node in an election, other than sending a message. Candidates are given by their node ids.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "step", rename_all = "kebab-case")]
#[allow(missing_docs, reason = "plain data")]
pub enum ElectionStep {
    /// The node has stored its vote.
    Votes { candidate: u64 },
    /// The node has asked for votes in vain, and has not stored a vote for itself.
    Withdraws,
    /// The node does not answer, because it may have lost entries that the candidate lacks.
    Abstains { candidate: u64 },
}

impl EventKind {
    /// Whether the event concerns the whole node, and not one of its Raft groups.
    pub(crate) fn is_of_whole_node(&self) -> bool {
        matches!(self, EventKind::Call { .. } | EventKind::FaultBegan { .. } | EventKind::FaultEnded(_))
    }

    /// The memory that the event takes besides its own size.
    pub(crate) fn heap_bytes(&self) -> usize {
        match self {
            EventKind::FaultBegan { words, cut, .. } => words.len() + size_of_val(cut.as_slice()),
            EventKind::Removed(entries) => {
                entries.iter().map(|entry| size_of::<EntryCommand>() + entry.command.len()).sum()
            }
            EventKind::HandsOver(words) => words.len(),
            EventKind::Call { queue, .. } => queue.as_ref().map_or(0, |queue| queue.len()),
            _ => 0,
        }
    }
}

/// A summary of a message between nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "plain data")]
pub enum RpcSummary {
    /// A leader sends entries, or tells that it still leads.
    Entries {
        term: u64,
        /// The index of the first entry.
        from: u64,
        count: u64,
        /// The last committed entry.
        committed: u64,
        /// The term of the entry before the first one. Earlier releases do not record it.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        previous_term: Option<u64>,
    },
    /// A candidate asks for a vote.
    Candidate {
        /// The term in which the candidate wants to lead.
        term: u64,
        /// The last entry of the candidate's log.
        last: u64,
        /// The term of that entry. Earlier releases do not record it.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        last_term: Option<u64>,
    },
    /// The reply to a candidate, or the refusal of entries.
    Vote {
        /// Whether the candidate gets the vote.
        granted: bool,
        /// The reason for a refusal. Earlier releases do not record it.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        why: Option<Objection>,
    },
}

/// Why a node refuses its vote, or entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "reason", rename_all = "kebab-case")]
#[allow(missing_docs, reason = "plain data")]
pub enum Objection {
    /// The node has reached this term, which is later than the sender's or already has a leader.
    LaterTerm { term: u64 },
    /// The node has voted for this candidate in the same term.
    HasVoted { candidate: u64 },
    /// The node's own log is more up to date, and ends with this entry.
    NewerLog { last: u64, last_term: u64 },
    /// The lease of the node's leader has not expired.
    HearsLeader,
    /// The node leads, and a majority answers it.
    Leads,
    /// The node is asking for votes in the same term.
    IsCandidate,
    /// The node's log lacks the entry before the new ones.
    LacksPrevious,
    /// A rule that a student has written says that the candidate's log is not up to date. Only simulated nodes have one.
    ByRule,
}

impl fmt::Display for RpcSummary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            RpcSummary::Entries { term, count: 0, committed, .. } => {
                write!(f, "term {term}: nothing new, committed {committed}")
            }
            RpcSummary::Entries { term, from, count, committed, .. } => {
                let to = from + count - 1;
                write!(f, "term {term}: entries {from} to {to}, committed {committed}")
            }
            RpcSummary::Candidate { term, last, .. } => {
                write!(f, "for term {term}, with a log that ends at {last}")
            }
            RpcSummary::Vote { granted: true, .. } => f.write_str("granted"),
            RpcSummary::Vote { granted: false, .. } => f.write_str("refused"),
        }
    }
}

/// The stage of a message between two nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MessageStep {
    /// A request is being sent.
    Ask,
    /// A request of the peer has arrived.
    Asked,
    /// A reply is being sent.
    Answer,
    /// The peer's reply has arrived.
    Answered,
}

impl MessageStep {
    /// Whether the node that records this step is the sender.
    pub fn is_sent(self) -> bool {
        matches!(self, MessageStep::Ask | MessageStep::Answer)
    }

    /// Whether the message is a reply.
    pub(crate) fn is_reply(self) -> bool {
        matches!(self, MessageStep::Answer | MessageStep::Answered)
    }
}

/// The role of a node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[allow(missing_docs, reason = "plain data")]
pub enum Role {
    Down,
    /// The node follows a leader, or waits for one.
    #[default]
    Follower,
    /// The node is a candidate in an election.
    Candidate,
    Leader,
    /// The node receives the log, but does not vote.
    Learner,
}

impl Role {
    /// The name in JSON and in the output of commands.
    pub fn as_str(self) -> &'static str {
        match self {
            Role::Down => "down",
            Role::Follower => "follower",
            Role::Candidate => "candidate",
            Role::Leader => "leader",
            Role::Learner => "learner",
        }
    }
}

/// An entry of a log, with a description of its command.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EntryCommand {
    /// The entry's index.
    pub index: u64,
    /// The term of the leader that wrote the entry.
    pub term: u64,
    /// The entry's first command with its queue, or another description.
    pub command: Box<str>,
}
