//! Predicts the impact of faults, as functions over a view of the cluster.
//!
//! `zonemq fault` and the console show the prediction first, so that the result can be compared with it.

pub(crate) mod cluster_view;
mod disks;
pub(crate) mod node_names;
pub(crate) mod predict;
pub(crate) mod queue_groups;
mod regional;

pub use cluster_view::{ClusterView, ClusterViewNode, ProcessState};
pub use node_names::names;
pub use predict::{Leadership, Prediction, ZoneOutlook, predict};
pub use queue_groups::{GroupView, describe_groups};
pub use regional::describe_regional;
