//! Tests compatibility with AWS: requests as SDKs send them, executed on the real queue state through the crate's
//! public API.
//!
//! Most tests run over both protocols with [`server::over_both`]. They use the members of AWS's model, which `wire`
//! translates into each protocol. `json` and `query` test what is specific to one protocol.

mod addresses;
mod batches;
mod differences;
mod errors;
mod fifo;
mod json;
mod message_attributes;
mod never_panics;
mod operations;
mod query;
mod queues;
mod receipt_handles;
mod receives;
mod redrive;
mod sends;
mod server;
mod wire;
