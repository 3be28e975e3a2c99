//! Tests compatibility with AWS: requests as SDKs send them, executed on the real queue state.

mod answers;
mod arbitrary;
mod delivery_policies;
mod differences;
mod email;
mod fifo;
mod functions;
mod partitions;
mod server;
mod subscribers;
mod topics;
