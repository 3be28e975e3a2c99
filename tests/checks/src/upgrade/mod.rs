//! Checks of a rolling upgrade from the last release.

pub mod balancer;
pub mod duplicates;
pub mod queue_groups;
pub mod rolling;
pub mod topic_settings;
