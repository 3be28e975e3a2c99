//! The node's side of the [regional routers](zonemq_regional): their probes and their leases.

pub(crate) mod leases;
pub(crate) mod probes;
