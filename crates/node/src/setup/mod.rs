//! Features of servers for tests and development: queues from a file, and the HTTP paths of LocalStack.

pub(crate) mod endpoints;
pub(crate) mod hints;
mod leftovers;
pub(crate) mod localstack;
