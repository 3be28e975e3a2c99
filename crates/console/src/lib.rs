//! The web console: its page, whose files are in `page/`, and the view of the whole cluster under `/console`, which the
//! serving node aggregates from the `/admin` paths of all nodes.
//!
//! Nothing here changes a queue or the log, except that a page may call another node as an SQS client. The node decides
//! who may use each path (`node/src/access/path_permissions.rs`).
//!
//! 1. The node checks the operator's signature or the console's cookie. `node/src/inspection/` then serves its state under
//!    `/admin`, from the applied state and the log.
//! 2. Every node records for an hour how queues change (`node/src/statistics/queue_history.rs`), and a leader also what
//!    happens to each message (`message_events.rs`). A history is merged from all nodes.
//! 3. While `/console/events` has viewers, one task queries every node over the connections between nodes. If a connection
//!    is cut, a node on the same machine is queried at its API address.
//! 4. All viewers get the changes as one view (`aggregation.rs`, `event_stream.rs`), with as much detail as they show
//!    (`viewers.rs`). Larger views are sent less often. A slow viewer skips views, and one that reads nothing is disconnected.
//! 5. The page is plain JavaScript modules without a build step, and `main.js` names the module of each view. It displays
//!    message content as text only, and changes queues through the APIs of SQS and SNS, except for single messages. All
//!    its buttons act through `actions.js`.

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
mod stopped_nodes;
mod viewers;

pub use endpoints::start;
pub use lecture::{lecture_of, lecture_page, sandbox_page};
pub use stopped_nodes::StoppedNodes;
