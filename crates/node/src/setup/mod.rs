//! What servers for tests and development do in addition: the queues of a file, and the paths of LocalStack.

pub(crate) mod apply;
pub(crate) mod definitions;
pub(crate) mod endpoints;
pub(crate) mod localstack;
pub(crate) mod readiness;
