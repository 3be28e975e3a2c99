//! State of a node and of the cluster, for the console in a browser and for tools.
//!
//! Each node serves its own state under `/admin`. `/console` serves the page, and the view of the whole cluster,
//! which the serving node aggregates. Nothing here changes a queue or the log, except that a page may call another
//! node as an SQS client.

pub(crate) mod aggregation;
mod cluster_trace;
pub(crate) mod endpoints;
mod event_stream;
mod fault_broadcast;
mod groups;
mod lecture;
mod lessons;
mod page;
mod prediction;
mod recording;
mod sqs_proxy;
pub(crate) mod viewers;

pub use lecture::{lecture_of, lecture_page, sandbox_page};
