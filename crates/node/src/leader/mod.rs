//! The work of a group's leader: executes commands, lets receivers wait, and runs background tasks for queues.
//!
//! `service` is the entry point for the requests of `protocol`. `receives` and `long_polling` are the path of a receive,
//! and `publishing` that of a publish.

mod alarms;
mod announcements;
pub(crate) mod arrivals;
pub(crate) mod bootstrap_barrier;
pub(crate) mod expirations;
pub(crate) mod filter_gate;
mod filter_reasons;
pub(crate) mod long_polling;
mod memory_pressure;
pub(crate) mod message_moves;
pub(crate) mod pace;
mod partitions;
mod proposals;
pub(crate) mod protocol;
mod publishing;
pub(crate) mod queue_group;
mod reads;
mod receives;
pub(crate) mod send_load;
pub(crate) mod service;
pub(crate) mod spreading;
pub(crate) mod topic_contracts;
pub(crate) mod topic_filters;
