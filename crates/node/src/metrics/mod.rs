//! Metrics in Prometheus' text format.

pub(crate) mod endpoint;
mod gauge;
mod memory;
mod named_queues;
mod process;
mod queues;
pub(crate) mod registry;
mod scrapes;
mod topics;
