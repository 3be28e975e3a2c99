//! Predicts the impact of faults, as functions over a view of the cluster.
//!
//! `zonemq fault` and the console show the prediction first, so that the result can be compared with it.

mod cluster_view;
mod disks;
mod election;
mod node_names;
mod predict;
mod queue_groups;
mod regional;

pub use cluster_view::{ClusterView, ClusterViewNode, ProcessState};
pub use node_names::names;
pub use predict::{ELECTION_TIMEOUT_MILLIS, Leadership, MAX_ROUND_TRIP_MILLIS, Prediction, ZoneOutlook, predict};
pub use queue_groups::{GroupView, describe_groups};
pub use regional::describe_regional;
