//! The response of `GET /admin/chaos`, which is a stable format. It never contains the body of a message.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::behaviour::Behaviour;

/// The effects of chaos on a node since its start, and the mistakes of clients that the traffic shows.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Report {
    /// Whether the node allows chaos. Otherwise, it counts nothing.
    pub is_allowed: bool,
    /// The number of SQS and SNS requests that the node has executed.
    #[serde(default)]
    pub requests: u64,
    /// The counts of each behaviour that could have affected at least one request.
    pub behaviours: BTreeMap<Behaviour, Counts>,
    /// The mistakes of clients. There is at most one finding for each kind and value of `is_proven`.
    pub findings: Vec<Finding>,
}

/// The counts of a behaviour.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counts {
    /// The number of requests that the behaviour could have changed, whether or not it was on.
    pub chances: u64,
    /// The number of requests, entries or messages that the behaviour has changed.
    pub acted: u64,
    /// How many of those in `acted` were repeated: failed requests and entries that were sent again, deleted messages
    /// that were received again, and second calls that an HTTP endpoint has answered.
    pub repeated: u64,
    /// The first request, entry or message that the behaviour has changed.
    pub first: Option<Example>,
}

/// The request or message in which a behaviour or a finding occurred.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Example {
    /// The name of the queue or topic.
    pub queue: String,
    /// The operation, for example `SendMessage`.
    pub operation: String,
    /// The id of the message, if it has one.
    pub message_id: Option<String>,
}

/// A mistake that a client has made, or may have made.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "plain data")]
pub struct Finding {
    pub kind: FindingKind,
    /// Whether the traffic proves a mistake. Otherwise, this is a warning.
    pub is_proven: bool,
    pub count: u64,
    pub first: Example,
}

/// The kind of a client's mistake.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FindingKind {
    /// A batch with both copies of a duplicate was rejected with `BatchEntryIdsNotDistinct`, and neither receipt handle
    /// was used again. The mistake is not proven if a later delivery was handled.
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
            let total = self.behaviours.entry(behaviour).or_default();
            total.chances += counts.chances;
            total.acted += counts.acted;
            total.repeated += counts.repeated;
            total.first = total.first.take().or(counts.first);
        }
        other.findings.into_iter().for_each(|finding| self.add(finding));
    }

    /// Adds a finding, or adds its count to an existing finding of the same kind.
    pub fn add(&mut self, finding: Finding) {
        let is_alike =
            |existing: &&mut Finding| (existing.kind, existing.is_proven) == (finding.kind, finding.is_proven);
        match self.findings.iter_mut().find(is_alike) {
            Some(existing) => existing.count += finding.count,
            None => self.findings.push(finding),
        }
    }
}
