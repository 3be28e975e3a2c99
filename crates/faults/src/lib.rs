//! Faults of a running node, as data: what `/admin/faults` takes, and the rules that follow for links, disks and clients.

pub mod chaos;
mod fault;
mod rules;

pub use fault::{Effect, Fault, FaultError, MAX_FAULTS, MAX_MILLIS, check_service};
pub use rules::{ClientRule, DiskRule, FaultRules, LinkRule, Passage};
