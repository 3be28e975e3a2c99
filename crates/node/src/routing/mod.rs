//! Routes requests to the leader of their group, on this node or on another one.
//!
//! `dispatcher` is the entry point. `groups` and `route` know where each group is, `retries` repeats a request, and
//! `forwarding` carries it to another node. The other modules handle requests that involve several groups.

mod all_groups;
mod balance;
pub(crate) mod channel_delivery;
mod channel_requests;
pub(crate) mod dispatcher;
mod fifo_sends;
pub(crate) mod forwarding;
pub(crate) mod groups;
mod lines;
mod partitions;
mod polls;
mod preference;
mod reach;
mod receives;
mod recovery_orders;
mod references;
pub(crate) mod repeatable;
pub(crate) mod reports;
mod response_memory;
pub(crate) mod resumable;
mod retries;
pub(crate) mod route;
mod routed_request;
mod spread_requests;
mod spread_sightings;
mod unfinished_batches;
pub(crate) mod ways;
