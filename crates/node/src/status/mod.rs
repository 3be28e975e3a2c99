//! The status and the health checks of a node, and the collection of the statuses of all nodes for a diagnosis.

pub(crate) mod context;
pub(crate) mod health;
pub(crate) mod latest_diagnosis;
pub(crate) mod node_status;
pub(crate) mod queue_groups;
pub(crate) mod replicas;
pub(crate) mod settings_check;
pub(crate) mod survey;
