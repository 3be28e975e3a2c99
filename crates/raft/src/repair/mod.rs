//! Repair: detects data that a disk has damaged or lost, and restores it from the peers.
//!
//! The scrub reads everything regularly, and peers tell a node which entries it has lost.

pub(crate) mod acknowledged_index;
pub(crate) mod disk_time_reports;
pub(crate) mod entry_repair;
pub(crate) mod log_damage;
pub(crate) mod scrub;
