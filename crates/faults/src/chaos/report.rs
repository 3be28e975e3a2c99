//! The response of `GET /admin/chaos`, which is a stable format. It never contains the body of a message.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::behaviour::Behaviour;

/// What chaos has done on a node since its start, and what the traffic shows about the clients.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    /// Whether the node allows chaos. Otherwise, it counts nothing.
    pub is_allowed: bool,
    /// The requests of SQS and SNS that it has executed.
    #[serde(default)]
    pub requests: u64,
    /// The counts of each behaviour that has had a chance.
    pub behaviours: BTreeMap<Behaviour, Counts>,
    /// At most one for each kind and certainty.
    pub findings: Vec<Finding>,
}

/// The counts of a behaviour.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counts {
    /// Requests of the kind that it changes, whether or not it was on.
    pub chances: u64,
    /// Requests, entries or messages that it has changed.
    pub acted: u64,
    /// Of these, the failed requests and entries that were sent again, the deleted messages that were received
    /// again, and the second calls that an HTTP endpoint has answered.
    pub repeated: u64,
    /// The first one that it has changed.
    pub first: Option<Example>,
}

/// Where something has happened.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Example {
    /// The name of the queue or topic.
    pub queue: String,
    /// The operation, for example `SendMessage`.
    pub operation: String,
    /// The id of the message, if it has one.
    pub message_id: Option<String>,
}

/// Something that a client has done wrong, or may have.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "plain data")]
pub struct Finding {
    pub kind: FindingKind,
    /// Whether the traffic proves a mistake. Otherwise, this is a warning.
    pub is_proven: bool,
    pub count: u64,
    pub first: Example,
}

/// What a client has done.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FindingKind {
    /// A batch with both copies of a duplicate was rejected with `BatchEntryIdsNotDistinct`, and neither receipt
    /// handle was used again. It is no proof if a later delivery was handled.
    BatchIdsNotDistinct,
    /// A request was not repeated after a server error.
    RequestNotRepeated,
    /// A failed entry of a batch was not sent again.
    EntryNotRepeated,
}

impl Report {
    /// The counts of a behaviour.
    pub fn counts(&self, behaviour: Behaviour) -> Counts {
        self.behaviours.get(&behaviour).cloned().unwrap_or_default()
    }

    /// Adds the report of another node.
    pub fn merge(&mut self, other: Report) {
        self.requests += other.requests;
        for (behaviour, counts) in other.behaviours {
            let own = self.behaviours.entry(behaviour).or_default();
            own.chances += counts.chances;
            own.acted += counts.acted;
            own.repeated += counts.repeated;
            own.first = own.first.take().or(counts.first);
        }
        other.findings.into_iter().for_each(|finding| self.add(finding));
    }

    /// Adds a finding, or counts it with one of the same kind.
    pub fn add(&mut self, finding: Finding) {
        let is_alike = |known: &&mut Finding| (known.kind, known.is_proven) == (finding.kind, finding.is_proven);
        match self.findings.iter_mut().find(is_alike) {
            Some(known) => known.count += finding.count,
            None => self.findings.push(finding),
        }
    }
}
