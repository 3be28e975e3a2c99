//! What the cluster does about full disks: nodes exchange their free space, and leaders refuse sends or hand over.

pub(crate) mod coordination;
pub(crate) mod queue_groups;
