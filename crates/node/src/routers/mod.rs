//! The node's side of the [regional routers](zonemq_regional): their encryption, probes and leases.

pub(crate) mod encryption;
pub(crate) mod leases;
pub(crate) mod probes;
