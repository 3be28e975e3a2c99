//! The recording of a lesson, which the simulator makes.

use serde::{Deserialize, Serialize};

use crate::{Asked, Change, RuleVerdict, Sent};

/// A run of a lesson or script. `R` is the recording of the nodes.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Story<R> {
    /// The recording of each step.
    pub steps: Vec<RecordedStep<R>>,
    /// The broken guarantees, most important first. They are checked after all faults were healed and all queues were
    /// drained.
    pub broken: Vec<BrokenGuarantee>,
    /// The verdict on the script's written rule, once there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rule: Option<RuleVerdict>,
}

impl<R> Story<R> {
    /// The number of the first step that did not have its expected result, and what it showed instead.
    pub fn first_miss(&self) -> Option<(usize, &str)> {
        let index = self.steps.iter().position(|step| step.missed)?;
        Some((index + 1, &self.steps[index].seen))
    }
}

/// The guarantees that a script can break, the most important one first. Later ones are often consequences.
pub const GUARANTEES: [&str; 13] = [
    "no loss",
    "election safety",
    "no phantom",
    "no resurrection",
    "visibility exclusivity",
    "no stale read",
    "leader completeness",
    "durable votes",
    "durable before acknowledged",
    "log matching",
    "state machine safety",
    "liveness",
    "stable leader",
];

/// A guarantee of the queue or an invariant of Raft that was broken.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct BrokenGuarantee {
    /// Its name, for example `no loss`.
    pub guarantee: String,
    /// How it was broken, in one plain sentence.
    pub evidence: String,
    /// The step in which the nodes broke it, from 1; `None` if it showed afterwards.
    pub step: Option<usize>,
}

/// A recorded step of a lesson. `R` is the recording of the nodes, from whose start the times of requests count.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RecordedStep<R> {
    /// The observed result, in one sentence.
    pub seen: String,
    /// Whether the result differs from what the step expects.
    pub missed: bool,
    /// The start of its recording, in microseconds since the start of the simulation.
    pub start: u64,
    /// The messages that were sent during the step.
    pub sends: Vec<Sent>,
    /// The requests for messages during the step.
    pub receives: Vec<Asked>,
    /// The deletes and extensions during the step.
    pub changes: Vec<Change>,
    /// The links that hold messages back at the end of the step.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub held: Vec<HeldLink>,
    /// The beginnings of the logs that snapshots have replaced, ordered by time.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub snapshots: Vec<SnapshotMark>,
    /// The queue of each node at the start, and its changes, ordered by time.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub queues: Vec<QueueMark>,
    /// With a written rule for commits: its decisions, ordered by time.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub written_commits: Vec<CommitMark>,
    /// The recording of the nodes.
    pub recording: R,
}

/// One direction of a link that holds messages back.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct HeldLink {
    /// The name of the sender.
    pub from: String,
    /// The name of the receiver.
    pub to: String,
    /// The waiting messages in words, the next one first.
    pub messages: Vec<String>,
}

/// From this time on, a node has the entries up to an index only in its snapshot.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[allow(missing_docs, reason = "plain data")]
pub struct SnapshotMark {
    pub at: u64,
    /// The index of the node in the recording.
    pub node: usize,
    pub index: u64,
}

/// From this time on, the state machine of a node has these messages, the oldest first. A node that is down has none.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[allow(missing_docs, reason = "plain data")]
pub struct QueueMark {
    pub at: u64,
    /// The index of the node in the recording.
    pub node: usize,
    pub messages: Vec<QueuedMessage>,
}

/// From this time on, a leader would have this commit index under a written rule.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[allow(missing_docs, reason = "plain data")]
pub struct CommitMark {
    pub at: u64,
    /// The index of the node in the recording.
    pub node: usize,
    pub index: u64,
}

/// A message in the queue of one node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct QueuedMessage {
    /// The index of the log entry that has sent it.
    pub index: u64,
    /// Whether it has been received, and its visibility timeout had not ended at the last applied entry.
    pub is_hidden: bool,
}

/// Times in a recording are microseconds.
pub(crate) mod micros {
    use std::time::Duration;

    use serde::{Deserialize, Deserializer, Serializer};

    pub(crate) fn serialize<S: Serializer>(time: &Duration, to: S) -> Result<S::Ok, S::Error> {
        to.serialize_u64(u64::try_from(time.as_micros()).unwrap_or(u64::MAX))
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Duration, D::Error> {
        u64::deserialize(from).map(Duration::from_micros)
    }
}
