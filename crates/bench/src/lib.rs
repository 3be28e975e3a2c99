//! Benchmarks for any endpoint that supports Amazon SQS.
//!
//! [`run`] creates queues, lets clients send, receive and delete messages for a while, and deletes the queues. It
//! returns [`Results`]: throughput, latencies from an HDR histogram, a timeline, and the resources of the servers if
//! their processes are known. [`plot::svg`] draws them.
//!
//! Servers often run on the same machine, so clients use little CPU time: HTTP/1.1 with persistent connections, AWS
//! JSON 1.0 in one buffer per client, no SDK, and no signatures by default.

mod client;
mod connection;
mod dial;
mod endpoint;
mod load;
mod options;
pub mod plot;
mod processes;
mod queues;
mod request_body;
mod response_body;
mod results;
mod schedule;
mod tally;

pub use dial::{Trust, TrustError};
pub use endpoint::{Endpoint, NotAnEndpoint};
pub use load::{BenchError, Progress, run};
pub use options::{Credentials, Options, OptionsError, QueueKind, Workload};
pub use processes::{ServerUse, cpu_seconds, resident_bytes};
pub use results::{EndReason, Latency, OperationResults, Results, Timeline};
pub use schedule::Schedule;
