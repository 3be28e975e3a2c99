//! Views of queues, messages, topics, functions and the log under `/admin`, for the console and for tools.
//!
//! Nothing here counts as a receive, or changes the log.

pub(crate) mod backlog;
pub(crate) mod channel_messages;
pub(crate) mod context;
pub(crate) mod dead_letter_sources;
mod endpoint_timeline;
pub(crate) mod endpoints;
pub(crate) mod function_reports;
pub(crate) mod functions;
pub(crate) mod message_groups;
mod message_search;
mod message_timeline;
pub(crate) mod message_trace;
pub(crate) mod node_queries;
pub(crate) mod overview;
pub(crate) mod peek;
pub(crate) mod queue_endpoints;
pub(crate) mod queue_list;
pub(crate) mod queue_ranking;
pub(crate) mod queue_report;
pub(crate) mod raft_log;
pub(crate) mod recording;
pub(crate) mod shown_message;
pub(crate) mod subscriber_names;
pub(crate) mod topics;
mod undelivered;
