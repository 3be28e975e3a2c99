//! The operator's view of a cluster: the requests and responses of the admin API, the diagnosis that follows from them,
//! and the predicted impact of faults. The server, the console and the command line share this crate.

pub mod diagnosis;
pub mod functions;
pub mod memory;
pub mod messages;
pub mod prediction;
pub mod refusals;
pub mod requests;
pub mod responses;
pub mod stopped_nodes;
pub mod story;
