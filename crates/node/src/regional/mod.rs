//! The regional address: one address for the whole cluster. A router without persistent state passes each request to a
//! healthy node. This folder has that router, and the nodes' side of its probes and leases.

pub(crate) mod caller;
mod cluster_choice;
pub(crate) mod leases;
mod monitor;
mod operations;
pub(crate) mod probe;
mod ranking;
pub(crate) mod router;
pub(crate) mod traffic;
mod upstream;
