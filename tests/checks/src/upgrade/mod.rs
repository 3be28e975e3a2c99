//! Checks of upgrades from earlier releases: opening their data, and running in one cluster with them.

pub mod balancer;
pub mod duplicates;
pub mod format_1;
pub mod queue_groups;
pub mod rolling;
pub mod topic_settings;
