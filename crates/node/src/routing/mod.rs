//! Routes requests to the leader of their group, on this node or on another one.

mod all_groups;
pub(crate) mod forwarding;
pub(crate) mod groups;
mod recovery_orders;
mod references;
pub(crate) mod route;
mod routed_request;
pub(crate) mod router;
