//! The regional address: a router without state that passes each request to a node, and what nodes do for it.

pub(crate) mod caller;
mod cluster_choice;
pub(crate) mod leases;
mod monitor;
pub(crate) mod probe;
mod ranking;
pub(crate) mod router;
pub(crate) mod traffic;
mod upstream;
