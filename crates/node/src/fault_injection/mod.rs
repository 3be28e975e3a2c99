//! Fault injection, for nodes that are started with it.
//!
//! A fault is data: its effects refer to links, disks and clients of any node. Every node receives all effects and
//! applies its own. The remaining time is kept here, so that a fault ends even if its creator is gone.

pub(crate) mod active_faults;
pub(crate) mod chaos;
pub(crate) mod client_requests;
pub(crate) mod endpoints;
mod probes;
