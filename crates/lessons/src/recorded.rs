//! The recording of a lesson, which the simulator makes.

use serde::{Deserialize, Serialize};

use crate::ChangeKind;

/// A run of a lesson or script. `R` is the recording of the nodes.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Story<R> {
    /// What each step did.
    pub steps: Vec<RecordedStep<R>>,
    /// The verdict, after all faults were healed and all queues were drained.
    pub broken: Vec<BrokenGuarantee>,
}

/// A guarantee of the queue or an invariant of Raft that was broken.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct BrokenGuarantee {
    /// Its name, for example `no loss`.
    pub guarantee: String,
    /// The events that prove it.
    pub evidence: String,
    /// The step in which the nodes broke it, from 1; `None` if it showed afterwards.
    pub step: Option<usize>,
}

/// A recorded step of a lesson. `R` is the recording of the nodes.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RecordedStep<R> {
    /// What was seen, in one sentence.
    pub seen: String,
    /// Whether that was not what the step expects.
    pub missed: bool,
    /// The start of its recording, in microseconds since the start of the simulation.
    pub start: u64,
    /// The messages that were sent during the step.
    pub sends: Vec<RecordedSend>,
    /// The requests for messages during the step.
    pub receives: Vec<RecordedReceive>,
    /// The deletes and extensions during the step.
    pub changes: Vec<RecordedChange>,
    /// What the nodes did.
    pub recording: R,
}

/// A message that was sent during a step. Times are microseconds since the start of its recording.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[allow(missing_docs, reason = "plain data")]
pub struct RecordedSend {
    pub queue: String,
    pub body: String,
    /// The id of the node that received the request.
    pub through: u64,
    /// `acknowledged`, `unknown`, or the error.
    pub answer: String,
    /// When the request was sent.
    pub began: u64,
    /// When the response arrived, or the client gave up.
    pub ended: u64,
}

/// A request for messages during a step. Times are microseconds since the start of its recording.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RecordedReceive {
    /// The name of the queue.
    pub queue: String,
    /// Whether the request failed.
    pub failed: bool,
    /// The id of the node that received the request.
    pub through: u64,
    /// The bodies of the received messages.
    pub bodies: Vec<String>,
    /// When the request was sent.
    pub began: u64,
    /// When the response arrived.
    pub ended: u64,
}

/// A received message was deleted, or its visibility timeout was extended.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[allow(missing_docs, reason = "plain data")]
pub struct RecordedChange {
    pub kind: ChangeKind,
    pub queue: String,
    pub body: String,
    /// When the response arrived, in microseconds since the start of the recording.
    pub ended: u64,
}
