//! What a node reports about itself: its status and its health, and the same of the other nodes.

pub(crate) mod context;
pub(crate) mod health;
pub(crate) mod latest_diagnosis;
pub(crate) mod node_status;
pub(crate) mod queue_groups;
pub(crate) mod replicas;
pub(crate) mod survey;
