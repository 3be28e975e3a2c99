//! Webhooks: delivers messages to HTTP endpoints that are subscribed to topics. The leader has a worker for each
//! subscription. Pending messages are part of the replicated state, so that the next leader continues.

mod concurrency_limit;
pub(crate) mod context;
mod failures;
mod given_up;
mod hosts;
mod server_address;
pub(crate) mod tls;
mod worker;
pub(crate) mod workers;
