//! The HTTP server: accepts connections within limits and timeouts, reads request bodies, and checks the origin of
//! requests from browsers. Also the HTTP client of the node.

pub(crate) mod client;
pub(crate) mod connection_limit;
mod connection_memory;
pub(crate) mod connection_timeouts;
pub(crate) mod cors;
pub(crate) mod early_close;
mod empty_continue;
pub(crate) mod listener;
pub(crate) mod origin_check;
mod peeked_stream;
pub(crate) mod plain_http;
pub(crate) mod protocols;
pub(crate) mod refusal;
pub(crate) mod request_body;
pub(crate) mod server;
pub(crate) mod tls_acceptor;
pub mod url_query;
