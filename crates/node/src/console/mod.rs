//! State of a node and of the cluster, for the console in a browser and for tools.
//!
//! Each node serves its own state under `/admin`. `/console` serves the page, and the view of the whole cluster,
//! which the serving node aggregates. Nothing here changes a queue or the log, except that a page may call another
//! node as an SQS client.

pub(crate) mod aggregation;
mod backlog;
mod channel_messages;
mod cluster_trace;
mod dead_letter_sources;
pub(crate) mod endpoints;
mod event_stream;
mod fault_broadcast;
mod groups;
mod lecture;
mod lessons;
mod login;
mod message_timeline;
mod message_trace;
mod node_queries;
mod overview;
mod page;
mod peek;
pub(crate) mod peer_queries;
mod prediction;
mod queue_endpoints;
mod queue_list;
pub(crate) mod queue_ranking;
mod queue_report;
mod raft_log;
mod recording;
mod shown_message;
mod sqs_proxy;
mod topics;
pub(crate) mod viewers;

pub use lecture::{lecture_of, lecture_page, sandbox_page};
