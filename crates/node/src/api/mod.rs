//! The handler of SQS and SNS requests.

mod arn_lookup;
pub(crate) mod bulk;
pub(crate) mod chaos;
mod chaos_commands;
pub(crate) mod context;
pub(crate) mod execution;
pub(crate) mod handler;
pub(crate) mod queue_file;
pub(crate) mod queue_lookup;
mod queue_metrics;
pub(crate) mod service_call;
mod template_queues;
