//! The merged events of all nodes, on one time scale.
//!
//! Times are microseconds since the start of the recording, and nodes are identified by their index in
//! [`Recording::nodes`].

use serde::{Deserialize, Serialize};

use crate::event::{ElectionStep, Role, RpcSummary};

/// The recording of a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Recording {
    /// The nodes.
    pub nodes: Vec<Node>,
    /// For each node, the time from which on no event is missing; `None` if the node did not answer.
    pub complete_from: Vec<Option<u64>>,
    /// The time at which the recording ends.
    pub end: u64,
    /// The maximum error between times of different nodes, which comes from comparing their clocks.
    pub clock_error: u64,
    /// The minimum time that a follower waits for its leader before it starts an election.
    pub election_timeout: u64,
    /// The roles at the start, and their changes, ordered by time.
    pub roles: Vec<RoleChange>,
    /// Log positions at the start, and their changes, ordered by time.
    pub progress: Vec<Progress>,
    /// Entries that were appended to a log, ordered by time. An entry replaces all entries from its index on.
    pub entries: Vec<Entry>,
    /// Messages between nodes, ordered by the time when they were sent.
    pub rpcs: Vec<Rpc>,
    /// Requests of clients, ordered by their end.
    pub calls: Vec<ClientCall>,
    /// Injected faults, ordered by their start.
    pub faults: Vec<Fault>,
    /// Transfers of leadership out of a slow zone, ordered by time.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub hand_overs: Vec<HandOver>,
    /// The latest votes at the start, and the steps of nodes in elections, ordered by time.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub elections: Vec<Election>,
}

/// A step of a node in the election of a term.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "plain data")]
pub struct Election {
    pub at: u64,
    pub node: usize,
    pub term: u64,
    #[serde(flatten)]
    pub step: ElectionStep,
}

/// A node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Node {
    /// The node's name, for example `n1`.
    pub name: String,
    /// The node's zone, for example `a`.
    pub zone: String,
}

/// A change of a node's role.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "plain data")]
pub struct RoleChange {
    pub at: u64,
    pub node: usize,
    pub role: Role,
    /// The Raft term; the last known one if the node is down.
    pub term: u64,
}

/// A leader has begun to transfer its leadership, because it was slow.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "plain data")]
pub struct HandOver {
    pub at: u64,
    pub node: usize,
    /// The successor and the reason, as a sentence without a full stop.
    pub words: String,
}

/// The log positions of a node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "plain data")]
pub struct Progress {
    pub at: u64,
    pub node: usize,
    /// Index of the last entry.
    pub last: u64,
    /// Index of the last durable entry, if it was recorded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub durable: Option<u64>,
    /// Index of the last entry that the node knows to be committed.
    pub committed: u64,
    /// Index of the last applied entry.
    pub applied: u64,
}

/// An entry in the log of a node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "plain data")]
pub struct Entry {
    /// The time at which the entry was appended.
    pub at: u64,
    pub node: usize,
    pub index: u64,
    /// The term of the leader that wrote the entry.
    pub term: u64,
    /// The entry's first command with its queue, or another description; empty if it is unknown.
    pub command: String,
}

/// A message between nodes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "plain data")]
pub struct Rpc {
    pub from: usize,
    pub to: usize,
    /// The kind of message: `append`, `vote`, `snapshot`, `forward`, or a response.
    pub kind: String,
    /// Details, for example entries and term.
    pub words: String,
    /// The details of `words` as structured fields. A reply that accepts entries has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub says: Option<RpcSummary>,
    /// In a reply: the fields of its request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub answers: Option<RpcSummary>,
    /// The time when the message was sent.
    pub sent: u64,
    /// The time when the message arrived, if it did.
    pub received: Option<u64>,
}

/// A request of a client.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientCall {
    /// The node that has answered the request.
    pub node: usize,
    /// The operation: `SendMessage`.
    pub operation: String,
    /// The queue, if the operation concerns one.
    pub queue: Option<String>,
    /// The time when the request arrived.
    pub from: u64,
    /// The time when the request was answered.
    pub to: u64,
    /// `OK`, or the error code.
    pub outcome: String,
}

/// An injected fault.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fault {
    /// The command that injected the fault, such as `isolate n1`.
    pub words: String,
    /// The links that the fault cuts, from one node to another.
    pub cut: Vec<(usize, usize)>,
    /// The effect of the fault, if it is one of the faults that lessons use.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub effect: Option<FaultEffect>,
    /// The time when the first node applied the fault; 0 if that was before the recording.
    pub from: u64,
    /// The time when the last node ended the fault; `None` if it is still active.
    pub to: Option<u64>,
}

/// The effect of a fault. Nodes are given by their names.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "kebab-case")]
#[allow(missing_docs, reason = "plain data")]
pub enum FaultEffect {
    /// All links of a node are cut. If the cut is known to hold packets, they arrive when it ends.
    Isolate {
        node: String,
        holds: bool,
    },
    /// One link is cut. `holds` has the same meaning as in `Isolate`.
    Cut {
        node: String,
        peer: String,
        is_one_way: bool,
        holds: bool,
    },
    Kill {
        node: String,
    },
    PowerLoss {
        node: String,
    },
    PowerLossAfterVote {
        node: String,
    },
    LoseResponses {
        node: String,
    },
    TruncateLog {
        node: String,
    },
    DestroyDisk {
        node: String,
    },
    StopTimers,
}
