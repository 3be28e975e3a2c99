//! The router at the regional address: an HTTP reverse proxy without persistent state, which gives the cluster one address.
//!
//! `monitor.rs` chooses the nodes, and `forwarder.rs` answers each request. The public modules are the protocol between a
//! router and a node, whose other end is in `node/src/routers/` and `node/src/router_links.rs`.
//!
//! Each paragraph of modules below is a layer. A module imports only from later paragraphs, which `tests/conventions`
//! checks.

mod router;

// The path of a request.
mod forwarder;

mod attempt;
mod repeats;

// The choice of a node.
mod monitor;

mod cluster_choice;
mod upstream;

mod dialer;
mod ranking;
mod standby;

// The protocol between routers and nodes.
pub mod link;
pub mod probe;

pub mod caller;
mod response_memory;
mod traffic;

pub use dialer::NodeEncryption;
pub use router::{RegionalRouter, RouterConfig, StartError};
pub use traffic::{Exchange, Gate, Traffic};
