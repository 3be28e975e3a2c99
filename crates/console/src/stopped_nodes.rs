//! The faults that have killed or paused nodes. No node is told of them, so the program around the node supplies them.

use zonemq_admin::stopped_nodes::Record;

/// The source of these faults.
pub trait StoppedNodes: Send + Sync {
    /// The faults as they are now. This is called for each view of the cluster, and must be quick.
    fn read(&self) -> Record;
}
