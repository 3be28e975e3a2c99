//! The long checks of upgrades: from programs of earlier releases, on what these have stored and beside them.

pub mod balancer;
pub mod duplicates;
pub mod format_1;
pub mod queue_groups;
pub mod rolling;
pub mod topic_settings;
