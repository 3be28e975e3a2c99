//! The recording of a lesson, which the simulator makes.

use serde::{Deserialize, Serialize};

use crate::{Asked, Change, Sent};

/// A run of a lesson or script. `R` is the recording of the nodes.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Story<R> {
    /// What each step did.
    pub steps: Vec<RecordedStep<R>>,
    /// The verdict, after all faults were healed and all queues were drained.
    pub broken: Vec<BrokenGuarantee>,
}

impl<R> Story<R> {
    /// The number of the first step that did not have its expected result, and what it showed instead.
    pub fn first_miss(&self) -> Option<(usize, &str)> {
        let index = self.steps.iter().position(|step| step.missed)?;
        Some((index + 1, &self.steps[index].seen))
    }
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

/// A recorded step of a lesson. `R` is the recording of the nodes, from whose start the times of requests count.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RecordedStep<R> {
    /// What was seen, in one sentence.
    pub seen: String,
    /// Whether that was not what the step expects.
    pub missed: bool,
    /// The start of its recording, in microseconds since the start of the simulation.
    pub start: u64,
    /// The messages that were sent during the step.
    pub sends: Vec<Sent>,
    /// The requests for messages during the step.
    pub receives: Vec<Asked>,
    /// The deletes and extensions during the step.
    pub changes: Vec<Change>,
    /// What the nodes did.
    pub recording: R,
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
