//! The *link* between a regional router and a node: one connection that multiplexes the small requests of all clients.
//!
//! With an HTTP connection for each open request, each hop costs a write, a read and a signature. On a link, concurrent
//! requests share the system calls, and the router proves once that it has the cluster key. `frame.rs` has the format,
//! `client.rs` the router's end, and `node/src/router_links.rs` the node's end.
//!
//! A link has a [lease](zonemq_requests::Lease) of its own, which only its frames renew. To abandon a request, the
//! router sends a cancel frame before any later grant, or resets the link. A request that arrives late therefore never
//! gets a valid lease.

pub(crate) mod client;
pub mod frame;
pub mod handshake;
pub mod outbox;
