//! The rules for links, disks and clients.

use std::collections::BTreeMap;
use std::num::NonZero;

use serde::{Deserialize, Serialize};

/// Whether data passes, from the mildest fault to the hardest.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Passage {
    /// Data passes.
    #[default]
    Open,
    /// The connections that the sender opens are reset and refused, as by a firewall that rejects packets. Those that
    /// the receiver opens work.
    Refused,
    /// Like [`Passage::Refused`], but the connections get no answer, as from a firewall that drops packets.
    Dropped,
    /// Data is held back and arrives once the link is open again, as with TCP retransmissions.
    Held,
    /// Data is lost without an error, and the connection stays dead for ever.
    Swallowed,
}

impl Passage {
    /// Whether everything passes.
    pub fn is_open(&self) -> bool {
        *self == Passage::Open
    }

    /// Whether only the connections that the sender opens are blocked.
    pub fn is_firewall(self) -> bool {
        matches!(self, Passage::Refused | Passage::Dropped)
    }
}

/// The rule for one direction of a link.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[allow(missing_docs, reason = "plain data")]
pub struct LinkRule {
    #[serde(skip_serializing_if = "Passage::is_open")]
    pub passage: Passage,
    #[serde(skip_serializing_if = "is_zero")]
    pub latency_millis: u64,
    /// The maximum additional random latency.
    #[serde(skip_serializing_if = "is_zero")]
    pub jitter_millis: u64,
    /// The share of lost packets. TCP sends them again, so they show as pauses.
    #[serde(skip_serializing_if = "is_none")]
    pub loss: f64,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bytes_per_second: Option<u64>,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde requires it")]
fn is_zero(millis: &u64) -> bool {
    *millis == 0
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde requires it")]
fn is_none(share: &f64) -> bool {
    *share <= 0.0
}

impl LinkRule {
    /// A rule that only lets data pass or blocks it.
    pub fn passing(passage: Passage) -> LinkRule {
        LinkRule { passage, ..LinkRule::default() }
    }

    /// This rule as it applies to a connection that the sender of its direction has opened.
    #[must_use]
    pub fn for_requests(self) -> LinkRule {
        LinkRule { passage: if self.passage == Passage::Dropped { Passage::Held } else { self.passage }, ..self }
    }

    /// This rule as it applies to a connection that the receiver of its direction has opened. A firewall lets such
    /// replies pass.
    #[must_use]
    pub fn for_replies(self) -> LinkRule {
        LinkRule { passage: if self.passage.is_firewall() { Passage::Open } else { self.passage }, ..self }
    }

    /// Combines two rules.
    #[must_use]
    pub fn and(self, other: LinkRule) -> LinkRule {
        let rates = [self.bytes_per_second, other.bytes_per_second];
        LinkRule {
            passage: self.passage.max(other.passage),
            latency_millis: self.latency_millis.saturating_add(other.latency_millis),
            jitter_millis: self.jitter_millis.saturating_add(other.jitter_millis),
            loss: self.loss.max(other.loss),
            bytes_per_second: rates.into_iter().flatten().min(),
        }
    }
}

/// The rule for a disk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct DiskRule {
    /// The additional duration of each fsync.
    #[serde(skip_serializing_if = "is_zero")]
    pub fsync_millis: u64,
    /// Whether the disk is full.
    pub is_full: bool,
    /// The maximum rate at which all files together can be written. An fsync waits for the writes before it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bytes_per_second: Option<NonZero<u64>>,
}

impl DiskRule {
    /// The bytes of a write that count against [`DiskRule::bytes_per_second`]. Zeros do not: they fill new segments of the
    /// log in advance, and would make each byte count twice.
    pub fn throttled_bytes(write: &[u8]) -> u64 {
        if write.iter().all(|byte| *byte == 0) { 0 } else { write.len() as u64 }
    }

    /// Combines two rules.
    #[must_use]
    pub fn and(self, other: DiskRule) -> DiskRule {
        DiskRule {
            fsync_millis: self.fsync_millis.saturating_add(other.fsync_millis),
            is_full: self.is_full || other.is_full,
            bytes_per_second: self.bytes_per_second.into_iter().chain(other.bytes_per_second).min(),
        }
    }
}

/// The rule for the clients of a node. The HTTP server applies it, not this module, because the requests that remove a
/// fault arrive on the same port.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ClientRule {
    /// Whether requests reach the node.
    #[serde(skip_serializing_if = "Passage::is_open")]
    pub requests: Passage,
    /// Whether responses reach the client.
    #[serde(skip_serializing_if = "Passage::is_open")]
    pub answers: Passage,
}

impl ClientRule {
    /// Combines two rules.
    #[must_use]
    pub fn and(self, other: ClientRule) -> ClientRule {
        ClientRule { requests: self.requests.max(other.requests), answers: self.answers.max(other.answers) }
    }
}

/// All faults around one node.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct FaultRules {
    links: BTreeMap<(u64, u64), LinkRule>,
    /// The rule for the node's own disk.
    pub disk: DiskRule,
    /// The rule for the node's own clients.
    pub clients: ClientRule,
}

impl FaultRules {
    /// The rule for everything that `from` sends to `to`.
    pub fn link(&self, from: u64, to: u64) -> LinkRule {
        self.links.get(&(from, to)).copied().unwrap_or_default()
    }

    /// Adds a rule to a link.
    pub fn add_link(&mut self, from: u64, to: u64, rule: LinkRule) {
        let rules = self.links.entry((from, to)).or_default();
        *rules = rules.and(rule);
    }

    /// The outbound and the inbound rule of a connection that `opener` opens to `listener`.
    pub fn connection(&self, opener: u64, listener: u64) -> (LinkRule, LinkRule) {
        (self.link(opener, listener).for_requests(), self.link(listener, opener).for_replies())
    }

    /// Whether `opener` can open a connection to `listener`, which needs both directions.
    pub fn can_connect(&self, opener: u64, listener: u64) -> bool {
        let (outbound, inbound) = self.connection(opener, listener);
        outbound.passage.is_open() && inbound.passage.is_open()
    }
}
