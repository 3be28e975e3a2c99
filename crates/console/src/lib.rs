//! The web console: its page, whose files are in `page/`, and the view of the whole cluster under `/console`, which the
//! serving node aggregates from the `/admin` paths of all nodes.
//!
//! Nothing here changes a queue or the log, except that a page may call another node as an SQS client. The node decides
//! who may use each path (`node/src/access/path_permissions.rs`).

mod aggregation;
mod cluster_trace;
mod endpoints;
mod event_stream;
mod fault_broadcast;
mod groups;
mod lecture;
mod lessons;
mod page;
mod prediction;
mod recording;
mod sqs_proxy;
mod viewers;

pub use endpoints::start;
pub use lecture::{lecture_of, lecture_page, sandbox_page};
