//! Routes requests to the leader of their group, on this node or on another one.

pub(crate) mod forwarding;
pub(crate) mod groups;
mod other_groups;
pub(crate) mod router;
