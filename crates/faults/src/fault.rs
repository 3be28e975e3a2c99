//! Definition and validation of faults.

use serde::{Deserialize, Serialize};

use crate::chaos::{Behaviour, Rule};
use crate::rules::{ClientRule, DiskRule, LinkRule};

/// The maximum number of active faults. More than this indicates a mistake in a script.
pub const MAX_FAULTS: usize = 100;
/// The maximum number of effects of one fault. It covers all links of nine nodes several times.
const MAX_EFFECTS: usize = 1000;
/// The maximum length of a description, which is enough for a list of all groups and links.
const MAX_DESCRIPTION_BYTES: usize = 1000;
/// The longest name of a topic.
const MAX_NAME_BYTES: usize = 256;
/// The highest number that a fault may have. It is far below `u64::MAX`, so that the next number cannot overflow.
const MAX_NUMBER: u64 = 1_000_000_000;
/// The longest duration in a fault, which exceeds that of any experiment.
pub const MAX_MILLIS: u64 = 24 * 60 * 60 * 1000;

/// An injected fault. Its number is needed to remove it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Fault {
    /// The fault's number, which is the same on every node. 0 requests the next free number.
    #[serde(default)]
    pub number: u64,
    /// The fault's description, such as `cut n1->n3`.
    pub words: String,
    /// The effects of the fault.
    pub effects: Vec<Effect>,
    /// The time after which the fault ends by itself.
    #[serde(default)]
    pub left_millis: Option<u64>,
    /// Whether leaders stay in a slow zone while the fault is active. Scenarios and lessons set this.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub keeps_leaders: bool,
    /// Whether nodes without queue groups take no detour around a cut link while the fault is active. Scenarios and
    /// lessons set this.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub forbids_detours: bool,
}

/// The effect of a fault on one link, disk, set of clients or service, or on queues.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "on", rename_all = "kebab-case", deny_unknown_fields)]
pub enum Effect {
    /// Affects everything that one node sends to another.
    Link {
        /// The sender.
        from: u64,
        /// The receiver.
        to: u64,
        /// What happens to the traffic on the link.
        rule: LinkRule,
    },
    /// Affects the disk of a node.
    Disk {
        /// The node.
        node: u64,
        /// What happens to the disk's operations.
        rule: DiskRule,
    },
    /// Affects requests and responses between a node and its clients.
    Clients {
        /// The node.
        node: u64,
        /// What happens to the requests and responses.
        rule: ClientRule,
    },
    /// Makes queues and topics show a rare behaviour that AWS's documentation permits, on all nodes.
    Chaos(Rule),
    /// Fails calls that nodes and routers pass on to the emulator of another AWS service.
    Service {
        /// The name of the service in signatures, such as `dynamodb`.
        service: String,
        /// The share of its calls that fail.
        share: f64,
    },
    /// Affects requests and responses between the queues and the copies of an application in a zone. Nodes only list this
    /// effect, and the supervisor of the copies applies it.
    Copies {
        /// The zone of the copies.
        zone: String,
        /// What happens to their traffic. Only the passage, the latency and the jitter apply.
        rule: LinkRule,
    },
}

impl Effect {
    /// The rule, if this is an [`Effect::Chaos`].
    pub fn chaos(&self) -> Option<&Rule> {
        match self {
            Effect::Chaos(rule) => Some(rule),
            _ => None,
        }
    }

    /// The sender and the receiver, if nothing passes between them.
    pub fn cut_link(&self) -> Option<(u64, u64)> {
        match *self {
            Effect::Link { from, to, rule } if !rule.passage.is_open() => Some((from, to)),
            _ => None,
        }
    }
}

/// Why a fault is rejected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum FaultError {
    /// Too many faults are active.
    #[error("the limit of {MAX_FAULTS} active faults is reached: remove one")]
    TooMany,
    /// The fault has no effects, or too many.
    #[error("a fault has 1 to {MAX_EFFECTS} effects")]
    Effects,
    /// A value is out of range.
    #[error("{0} is out of range: it must be {1}")]
    OutOfRange(&'static str, &'static str),
    /// The node does not allow chaos.
    #[error(
        "chaos works only in local clusters that require no signatures: use `zonemq up`, `zonemq with` or `zonemq test`, without --auth on"
    )]
    ChaosNotAllowed,
    /// The node passes no calls on to other emulators.
    #[error("fail-service needs a cluster that was started with --other-services")]
    NoOtherServices,
    /// zonemq implements the service itself.
    #[error("fail-service is not for SQS and SNS: use another fault, such as `kill majority`")]
    OwnService,
    /// A queue would have two behaviours.
    #[error("{0} is on already, and a queue has one behaviour at a time: undo that fault first")]
    OtherBehaviour(Behaviour),
}

/// Rejects an invalid [effect on a service](Effect::Service).
pub fn check_service(service: &str, share: f64) -> Result<(), FaultError> {
    if ["sqs", "sns"].contains(&service) {
        Err(FaultError::OwnService)
    } else if !(1..=MAX_NAME_BYTES).contains(&service.len()) {
        Err(FaultError::OutOfRange("the name of a service", "1 to 256 bytes"))
    } else if !(0.0..=1.0).contains(&share) {
        Err(FaultError::OutOfRange("share", "from 0 to 1"))
    } else {
        Ok(())
    }
}

impl Fault {
    /// Rejects values that are out of range.
    pub fn check(&self) -> Result<(), FaultError> {
        if self.effects.is_empty() || self.effects.len() > MAX_EFFECTS {
            return Err(FaultError::Effects);
        }
        if self.words.len() > MAX_DESCRIPTION_BYTES {
            return Err(FaultError::OutOfRange("words", "at most 1000 bytes"));
        }
        if self.number > MAX_NUMBER {
            return Err(FaultError::OutOfRange("number", "at most 1,000,000,000"));
        }
        let is_too_long = |millis: u64| millis > MAX_MILLIS;
        if self.left_millis.is_some_and(|left| left == 0 || is_too_long(left)) {
            return Err(FaultError::OutOfRange("the time of a fault", "1 ms to 24 h"));
        }
        for effect in &self.effects {
            match effect {
                Effect::Copies { zone, .. } if !(1..=MAX_NAME_BYTES).contains(&zone.len()) => {
                    return Err(FaultError::OutOfRange("the name of a zone", "1 to 256 bytes"));
                }
                Effect::Link { rule, .. } | Effect::Copies { rule, .. } => {
                    if !(0.0..=1.0).contains(&rule.loss) {
                        return Err(FaultError::OutOfRange("loss", "a share from 0 to 1"));
                    }
                    if is_too_long(rule.latency_millis) || is_too_long(rule.jitter_millis) {
                        return Err(FaultError::OutOfRange("a delay", "at most 24 h"));
                    }
                }
                Effect::Disk { rule, .. } if is_too_long(rule.fsync_millis) => {
                    return Err(FaultError::OutOfRange("the delay of an fsync", "at most 24 h"));
                }
                // These rules work below HTTP, where a single request cannot be refused.
                Effect::Clients { rule, .. } if rule.requests.is_firewall() || rule.answers.is_firewall() => {
                    let passages = "open, held or swallowed";
                    return Err(FaultError::OutOfRange("the passage of clients", passages));
                }
                Effect::Chaos(Rule { queue: Some(name), .. }) if !(1..=MAX_NAME_BYTES).contains(&name.len()) => {
                    return Err(FaultError::OutOfRange("the name of a queue or topic", "1 to 256 bytes"));
                }
                Effect::Service { service, share } => check_service(service, *share)?,
                Effect::Disk { .. } | Effect::Clients { .. } | Effect::Chaos(_) => {}
            }
        }
        Ok(())
    }
}
