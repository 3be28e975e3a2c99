//! Statistics in a node's memory. Every replica records the history of its queues. The leader also counts the traffic of
//! queues and topics, and records the events of single messages.

pub(crate) mod endpoint_events;
pub(crate) mod message_counts;
pub(crate) mod message_events;
pub(crate) mod partition_readings;
pub(crate) mod queue_history;
pub(crate) mod queue_samples;
mod reasons;
pub(crate) mod terms;
pub(crate) mod topic_counts;
