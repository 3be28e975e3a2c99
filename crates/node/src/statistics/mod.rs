//! The counts and the history of queues, topics and single messages, which a leader keeps in memory.

mod filter_reasons;
pub(crate) mod message_counts;
pub(crate) mod message_events;
pub(crate) mod partition_readings;
pub(crate) mod queue_history;
pub(crate) mod queue_samples;
pub(crate) mod topic_counts;
