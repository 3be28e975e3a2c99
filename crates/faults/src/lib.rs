//! Faults of a running node, as data: the input of `/admin/faults`, and the resulting rules for links, disks and
//! clients.

pub mod chaos;
mod fault;
mod rules;

pub use fault::{Effect, Fault, FaultError, MAX_FAULTS, MAX_MILLIS, check_service};
pub use rules::{ClientRule, DiskRule, FaultRules, LinkRule, Passage};
