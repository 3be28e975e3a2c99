//! Transport: connections between nodes, and the RPCs that share them.
//!
//! A connection is opened when an RPC needs it, and given up when the peer has not responded for three seconds. A peer
//! that has not identified itself is not served.

pub(crate) mod admission;
pub(crate) mod cluster_id;
pub(crate) mod connection;
pub(crate) mod dial;
pub(crate) mod duplicate_node;
pub(crate) mod exclusion;
pub(crate) mod frame;
pub(crate) mod handshake;
pub(crate) mod identity;
pub(crate) mod leases;
pub(crate) mod link_security;
pub mod message_trace;
pub(crate) mod peer;
pub(crate) mod peers;
pub(crate) mod pending_rpcs;
pub(crate) mod probes;
mod reachability;
pub(crate) mod recent_times;
pub(crate) mod responder;
mod round_trips;
pub(crate) mod rpc_client;
pub(crate) mod send_window;
pub(crate) mod write_buffer;
