//! How much of its memory budget a node uses, and the warnings that follow from it.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::prediction::names;

/// Operators are warned once this share of the capacity is used.
pub const WARNING_PERCENT: u64 = 65;
/// From this share on, the largest queues take no messages. Smaller queues follow as the memory fills.
pub const REFUSAL_PERCENT: u64 = 80;
/// Below this share, a queue that would be refused still takes messages slowly if it is being consumed.
pub const SLOWDOWN_END_PERCENT: u64 = 95;

/// The memory of a node, in its status.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemoryUse {
    /// The total memory that the process may use.
    pub budget_bytes: u64,
    /// The part of the budget for stored messages.
    pub capacity_bytes: u64,
    /// An estimate of how much of the capacity is used.
    pub used_bytes: u64,
    /// The number of the node's queues that hold messages and take no more.
    pub refused_queues: u64,
    /// Whether even empty queues take no messages.
    pub refuses_all: bool,
    /// The followers to which this node sends no entries, because their budgets are too small.
    pub paused_nodes: BTreeSet<u64>,
    /// The queues that take the most memory. Empty below [`WARNING_PERCENT`], and on paths that need no authentication.
    pub largest_queues: Vec<LargeQueue>,
}

/// A queue with the memory of its messages. It can also be a FIFO topic, named `topic NAME`, with the memory of its
/// deduplication ids.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[allow(missing_docs, reason = "plain data")]
pub struct LargeQueue {
    pub account: String,
    pub region: String,
    pub name: String,
    pub bytes: u64,
    /// The ARN of the subscription, if the messages wait for an HTTP endpoint. Its URL could contain a password.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub subscription: Option<String>,
}

fn size(bytes: u64) -> String {
    if bytes >= 10 << 20 { format!("{} MiB", bytes >> 20) } else { format!("{} KiB", bytes >> 10) }
}

impl MemoryUse {
    /// The used part of the capacity.
    pub fn percent(&self) -> u64 {
        self.used_bytes.saturating_mul(100) / self.capacity_bytes.max(1)
    }

    /// Whether any queue takes no messages.
    pub fn refuses_sends(&self) -> bool {
        self.refuses_all || self.refused_queues > 0
    }

    /// Whether the memory use needs an operator's attention.
    pub fn needs_attention(&self) -> bool {
        self.percent() >= WARNING_PERCENT || self.refuses_sends() || !self.paused_nodes.is_empty()
    }

    /// Sentences about these nodes, if any needs attention.
    pub fn warnings<'m>(nodes: impl IntoIterator<Item = (u64, &'m MemoryUse)>) -> Vec<String> {
        let mut nodes: Vec<_> = nodes.into_iter().filter(|(_, it)| it.needs_attention()).collect();
        let paused: BTreeSet<u64> = nodes.iter().flat_map(|(_, it)| &it.paused_nodes).copied().collect();
        // Leave out paused nodes, whose figures are out of date.
        nodes.retain(|(node, _)| !paused.contains(node));
        let Some((node, fullest)) = nodes.iter().rev().max_by_key(|(_, it)| it.percent()) else {
            return Vec::new();
        };
        let mut sentences = vec![format!(
            "Messages take {} % of the memory that n{node} has for them ({} of a budget of {}).",
            fullest.percent(),
            size(fullest.capacity_bytes),
            size(fullest.budget_bytes)
        )];
        if !paused.is_empty() {
            let paused = names(&paused.into_iter().collect::<Vec<_>>());
            sentences.push(format!(
                "Replication to {paused} is paused, because they do not fit into the memory budget there."
            ));
        }
        sentences.push(match nodes.iter().map(|(_, it)| it.refused_queues).max() {
            _ if nodes.iter().any(|(_, it)| it.refuses_all) => "Sends are refused, even to empty queues.".to_owned(),
            Some(1) => "Sends to the largest queue are refused.".to_owned(),
            Some(count @ 2..) => format!("Sends to the {count} largest queues are refused."),
            _ => {
                format!("From {REFUSAL_PERCENT} % on a majority of the nodes, sends to the largest queues are refused.")
            }
        });
        if fullest.refused_queues > 0 && fullest.percent() < SLOWDOWN_END_PERCENT {
            sentences.push(format!(
                "Up to {SLOWDOWN_END_PERCENT} %, sends to a queue that is being consumed are slowed down instead."
            ));
        }
        let largest = &fullest.largest_queues;
        let queues = largest.iter().filter(|it| it.subscription.is_none());
        let queues: Vec<_> = queues.map(|it| format!("{} ({})", it.name, size(it.bytes))).collect();
        sentences.extend(largest.iter().filter_map(|it| {
            Some(format!(
                "Messages for an HTTP endpoint take {}. Repair the endpoint, or drop them with its subscription: \
                 `aws sns unsubscribe --subscription-arn {}`.",
                size(it.bytes),
                it.subscription.as_ref()?
            ))
        }));
        if !queues.is_empty() {
            sentences.push(format!("Largest queues: {}.", queues.join(", ")));
        }
        if largest.is_empty() || !queues.is_empty() {
            sentences.push(
                "Consume or purge messages, or restart the nodes with more memory (`--memory-budget`).".to_owned(),
            );
        }
        sentences
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn warning_comes_before_refusals_and_names_the_largest_queues() {
        let said = |mebibytes: u64, refused_queues| {
            let bytes = mebibytes << 20;
            let memory = MemoryUse {
                capacity_bytes: 100 << 20,
                used_bytes: bytes,
                refused_queues,
                largest_queues: vec![LargeQueue { name: "audit".to_owned(), bytes, ..LargeQueue::default() }],
                ..MemoryUse::default()
            };
            MemoryUse::warnings([(1, &MemoryUse::default()), (2, &memory)]).join(" ")
        };
        assert_eq!(said(64, 0), "");
        for part in ["65 % of the memory that n2 has", "From 80 %", "Largest queues: audit (65 MiB)."] {
            assert!(said(65, 0).contains(part), "{part}");
        }
        assert!(said(85, 3).contains("Sends to the 3 largest queues are refused."));
        assert!(said(94, 1).contains("slowed down") && !said(95, 1).contains("slowed down"));
    }

    #[test]
    fn backlog_of_an_http_endpoint_is_named_by_its_subscription_and_cannot_be_purged() {
        let memory = MemoryUse {
            refused_queues: 1,
            largest_queues: vec![LargeQueue { subscription: Some("arn:1".to_owned()), ..LargeQueue::default() }],
            ..MemoryUse::default()
        };
        let said = MemoryUse::warnings([(1, &memory)]).join(" ");
        assert!(said.contains("--subscription-arn arn:1") && !said.contains("purge"), "{said}");
    }
}
