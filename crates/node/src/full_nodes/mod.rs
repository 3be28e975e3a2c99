//! What the cluster does about full disks and memory: nodes exchange their free space, and leaders refuse sends, pause
//! followers or hand over.

pub(crate) mod coordination;
mod enforcement;
pub(crate) mod memory_check;
pub(crate) mod queue_groups;
