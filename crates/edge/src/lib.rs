//! The HTTP edge that nodes and regional routers share: it accepts connections within limits and timeouts, reads request
//! bodies within a memory budget, and checks the origin, the host and the encryption of each request.
//!
//! Each paragraph of modules below is a layer. A module imports only from later paragraphs, which `tests/conventions`
//! checks.

pub mod emulator;

// The server, from the listener to the body of a request.
pub mod failure;
pub mod server;

mod connection_memory;
mod empty_continue;
mod large_heads;
pub mod protocols;
pub mod request_body;

pub mod early_close;
pub mod router_tls;
pub mod tls_acceptor;

pub mod connection_timeouts;

pub mod connection_limit;
pub mod cors;
pub mod listener;
mod peeked_stream;

// Which requests are admitted.
pub mod door;

pub mod plain_http;

pub mod local_request;
pub mod origin_check;

// Building blocks.
pub mod url_query;

pub mod admission;
pub mod body_memory;
pub mod client;
pub mod file_descriptors;
pub mod memory_budget;
pub mod own_paths;
pub mod refusal;
pub mod tls;
