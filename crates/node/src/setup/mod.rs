//! Features of servers for tests and development: queues from a file, and the HTTP paths of LocalStack.

pub(crate) mod endpoints;
mod leftovers;
pub(crate) mod localstack;
