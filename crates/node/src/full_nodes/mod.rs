//! The cluster's reaction to full disks and memory: nodes exchange their free space, and leaders refuse sends, pause
//! replication to full followers, or transfer their leadership.

pub(crate) mod coordination;
mod enforcement;
pub(crate) mod memory_check;
pub(crate) mod queue_groups;
