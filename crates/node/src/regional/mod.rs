//! The regional address: one address for the whole cluster. A router without persistent state passes each request to a
//! healthy node. This folder has that router, and the nodes' side of its probes, leases and links.

mod attempt;
pub(crate) mod caller;
mod cluster_choice;
mod forwarder;
pub(crate) mod leases;
pub(crate) mod link;
mod monitor;
mod operations;
pub(crate) mod probe;
mod ranking;
mod repeats;
mod response_memory;
pub(crate) mod router;
mod standby;
pub(crate) mod traffic;
mod upstream;
